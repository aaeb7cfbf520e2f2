#include "agent/ctl/common/plan_args.h"

#include "agent/ctl/common/params.h"
#include "agent/ctl/common/stored_policies.h"
#include "proto/base/names.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define DEADLINE_MAX_S (30 * 86400)

static int add_name(const struct plan_args *a, struct plan_names *list, const char *word)
{
    if (word[0] == '\0')
        return cli_usage(&a->cli, "a name must not be empty");
    if (list->n == PLAN_NAMES_MAX)
        return cli_usage(&a->cli, "too many names: the limit is %d", PLAN_NAMES_MAX);
    list->items[list->n++] = word;
    return 0;
}

static json_t *split_at_commas(const char *text)
{
    return names_split(text, NAMES_COMMAS);
}

static int take_names(struct plan_args *a, struct plan_names *list, const char *const *texts,
                      json_t *(*read)(const char *text))
{
    int rc = 0;
    for (; rc == 0 && *texts != NULL; texts++) {
        _cleanup_json_ json_t *names = read(*texts);
        if (json_array_size(names) == 0)
            return add_name(a, list, "");
        json_array_extend(a->names, names);
        for (size_t i = 0; rc == 0 && i < json_array_size(names); i++)
            rc = add_name(a, list, json_string_value(json_array_get(names, i)));
    }
    return rc;
}

static int take_lists(struct plan_args *a, const struct plan_texts *t)
{
    int rc = 0;
    a->names = json_array();
    for (size_t i = 0; rc == 0 && t->params[i] != NULL; i++)
        rc = cli_param(&a->cli, t->params[i], &a->params);
    for (size_t i = 0; rc == 0 && t->add[i] != NULL; i++)
        rc = add_name(a, &a->add, t->add[i]); /* a file, which may have commas */
    if (rc != 0 || (rc = take_names(a, &a->drain, t->drain, host_list_parse)) != 0 ||
        (rc = take_names(a, &a->domains, t->domains, split_at_commas)) != 0 ||
        (rc = take_names(a, &a->fail, t->fail, host_list_parse)) != 0)
        return rc;
    return take_names(a, &a->rules, t->rules, split_at_commas);
}

static int read_memory(const struct cli *cli, const char *text, int64_t *ret)
{
    int mib = 0, rc = cli_quantity(cli, "--memory-mib", text, UNIT_MIB, INT32_MAX, &mib);
    if (mib > 0)
        *ret = mib;
    return rc;
}

static int take_numbers(struct plan_args *a, const struct plan_texts *t)
{
    const struct cli *cli = &a->cli;
    int rc;
    if ((rc = cli_seed(cli, t->seed, &a->has_seed, &a->seed)) != 0 ||
        (rc = cli_time(cli, "--at", t->at, &a->has_at, &a->at)) != 0 ||
        (rc = cli_quantity(cli, "--lua-ms", t->lua_ms, UNIT_MILLISECONDS, 600000, &a->lua_ms)) !=
            0 ||
        (rc = cli_number(cli, "--max-moves", t->max_moves, 1000000, &a->max_moves)) != 0 ||
        (rc = cli_amount(cli, "--n-plus", t->n_plus, 0, &a->n_plus)) != 0 ||
        (rc = cli_amount(cli, "--vcpus", t->vcpus, 1, &a->vcpus)) != 0 ||
        (rc = read_memory(cli, t->memory, &a->memory_mib)) != 0 ||
        (rc = cli_amount(cli, "--most", t->most, 1, &a->most)) != 0)
        return rc;
    return cli_quantity(cli, "--deadline", t->deadline, UNIT_SECONDS, DEADLINE_MAX_S,
                        &a->deadline_s);
}

int plan_args_validate_and_convert(struct plan_args *a, const struct cli *cli)
{
    a->cli = *cli;
    a->json = cli->format == CLI_JSON;
    a->n_plus = a->vcpus = a->memory_mib = a->most = QUANTITY_UNKNOWN;
    int rc;
    if ((rc = take_lists(a, &a->texts)) != 0 || (rc = take_numbers(a, &a->texts)) != 0)
        return rc;
    return a->snapshot != NULL || a->may_use_cluster ? 0 : cli_usage(cli, "--snapshot is missing");
}

void plan_args_done(struct plan_args *a)
{
    json_decref(a->params);
    json_decref(a->names);
}

void plan_args_take_policy(struct plan_args *a)
{
    if (a->policy != NULL || a->cli.n_operands == 0)
        return;
    a->policy = a->cli.operands[0];
    a->cli.operands++;
    a->cli.n_operands--;
}

static int read_policy(const char *operand, const char *snapshot, size_t len, char **ret,
                       size_t *ret_len, struct err *err)
{
    _cleanup_json_ json_t *stored = NULL;
    if (!stored_policies_is_file(operand) && stored_policies_parse(snapshot, len, &stored, err) < 0)
        return -(int)err->code;
    return stored_policies_read_source(stored, operand, ret, ret_len, err);
}

struct worker_request plan_args_make_request(const struct plan_args *a)
{
    return (struct worker_request){.task = WORKER_PLAN,
                                   .power = true,
                                   .policy_name = a->policy,
                                   .has_seed = a->has_seed,
                                   .seed = a->seed,
                                   .has_at = a->has_at,
                                   .at = a->at,
                                   .limits = {.lua_ms = a->lua_ms}};
}

int plan_args_run_policy(const struct plan_args *a, const char *snapshot, size_t len,
                         struct worker_result *ret, struct err *err)
{
    return plan_args_run_request(a, NULL, snapshot, len, ret, err);
}

int plan_args_run_request(const struct plan_args *a, const char *planning_request,
                          const char *snapshot, size_t len, struct worker_result *ret,
                          struct err *err)
{
    _cleanup_(freep) char *policy = NULL, *params = NULL;
    struct worker_request request = plan_args_make_request(a);
    request.snapshot = snapshot;
    request.snapshot_len = len;
    int rc = 0;
    if (a->expressions != NULL) {
        request.task = WORKER_CHECK;
        request.moves = a->expressions;
    } else if (planning_request != NULL) {
        request.task = WORKER_REQUEST;
        request.moves = planning_request;
    }
    if (a->policy != NULL) {
        rc = read_policy(a->policy, snapshot, len, &policy, &request.policy_len, err);
    } else {
        policy = xstrdup("policy { name = 'eval', api = 2 }.plan = function() end");
        request.policy_len = strlen(policy);
        request.policy_name = "eval";
    }
    if (rc == 0 && a->params != NULL) {
        _cleanup_json_ json_t *typed =
            params_for_policy(a->params, a->texts.params, policy, request.policy_len);
        rc = canon_dump(typed, &params, NULL, err);
    }
    request.policy = policy;
    request.params = params;
    return rc < 0 ? rc : worker_run(&request, ret, err);
}

int print_canonical_json(const json_t *doc, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    int rc = canon_dump(doc, &text, NULL, err);
    if (rc == 0)
        puts(text);
    return rc;
}
