/* skein policy auto, manual: the automation level of a policy. The level "auto" is a standing order
 * that lasts until it is revoked. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/policy/policy_values.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "proto/plan_classes.h"

void policy_print_automation(const json_t *policy)
{
    const char *name = text_or(policy, "name", "?");
    const char *problem = text_at(policy, "automation.problem");
    const char *until = text_at(policy, "automation.expires_at");
    if (problem != NULL)
        printf("\n%s: automation is suspended: %s; to resume it, run: %s\n", name, problem,
               SHELL("skein policy auto %s", name));
    else if (text_at(policy, "automation.order") != NULL)
        local_time_printf(
            stdout, "\n%s: automatic%s until %s, up to %lld migrations per hour, signed by %s\n",
            name, json_path_is_true(policy, "automation.emergencies_only") ? " in emergencies" : "",
            until != NULL ? until : "revoked",
            (long long)number_at(policy, "automation.moves_per_hour"),
            text_or(policy, "automation.person", "?"));
    if (!json_is_true(json_object_get(policy, "shipped_differs")))
        return;
    printf("\n%s: the shipped version differs from the active version; to activate it, run: ",
           name);
    if (text_at(policy, "automation.order") != NULL && until == NULL)
        puts(SHELL("skein policy auto --upgrade %s", name));
    else
        puts(SHELL("skein policy manual --upgrade %s", name));
}

/* A rolling update is listed as an order too, but names no version. */
static bool is_order_of(const json_t *order, const char *policy)
{
    return json_path_equals(order, "policy", policy) && text_at(order, "policy_digest") != NULL;
}

/* ---- auto ---- */

struct auto_args {
    bool force;
    struct sign_args sign;
    struct order_limits limits;
    struct policy_params typed; /* the --param values as typed */
    struct policy_params *params;
    bool upgrade, reset, emergencies;
    json_t *steps; /* of another command, which are signed with the order; or NULL */
};

/* Returns the version that switching the policy on would use: "active", "shadow" or "retired". */
static const char *last_stage(const json_t *record)
{
    if (strcmp(text_of(record, "mode"), "shadow") == 0 && text_at(record, "shadow.digest") != NULL)
        return "shadow";
    if (text_at(record, "active.digest") != NULL)
        return "active";
    return text_at(record, "shadow.digest") != NULL ? "shadow" : "retired";
}

static int choose_version(const json_t *record, const char *name, const struct auto_args *args,
                          struct policy_version *ret, struct err *err)
{
    size_t len;
    const json_t *last = json_at(record, last_stage(record));
    if (!args->upgrade && json_is_string(json_at(last, "source"))) {
        ret->len = json_string_length(json_at(last, "source"));
        ret->source = xmemdup(text_at(last, "source"), ret->len);
        return policy_version_check(name, args->params, ret, err);
    }
    if (!args->upgrade)
        return order_limits_version(record, name, args->params, ret, err);
    if (shipped_policy(name, &len) == NULL)
        return err_set(err, ERR_NOT_FOUND, "--upgrade: %s is not a shipped policy", name);
    _cleanup_(policy_params_done) struct policy_params params = *args->params;
    params.all = json_deep_copy(json_at(last, "params"));
    if (params.all == NULL)
        params.all = json_incref(args->params->all);
    else
        json_object_update(params.all, args->params->all);
    return order_limits_version(NULL, name, &params, ret, err);
}

/* The order that lasts until revoked, or else the newest that approves plans, or else the newest.
 */
static const json_t *current_order(const json_t *orders, const char *policy)
{
    const json_t *best = NULL;
    int best_rank = 0;
    JSON_EACH (o, orders) {
        int rank = json_path_is_true(o, "until_revoked") ? 2 : number_at(o, "moves_per_hour") > 0;
        if (is_order_of(o, policy) && rank >= best_rank) {
            best = o;
            best_rank = rank;
        }
    }
    return best;
}

/* An approval for emergencies is carried over to a new version. Only a plain skein policy auto for
 * a version that it already covers extends the approval to all plans. */
static bool is_for_emergencies(const struct auto_args *args, const json_t *current,
                               const struct policy_version *v)
{
    bool renews = args->upgrade || args->params->all != NULL ||
                  text_at(current, "problem") != NULL ||
                  !json_path_equals(current, "policy_digest", v->digest);
    return args->emergencies ||
           (renews && !args->reset &&
            json_list_contains(json_at(current, "classes"), PLAN_CLASS_EMERGENCY));
}

static int set_limits(const struct cli *cli, const struct auto_args *args, const json_t *current,
                      const struct policy_version *v, json_t *command, struct err *err)
{
    static const char *const copied[] = {"moves_per_hour", "hosts",    "max_actions",
                                         "windows",        "rollback", "alerts_from"};
    _cleanup_json_ json_t *status = NULL;
    if (!args->reset)
        JSON_COPY_MEMBERS(command, current, copied);
    if (is_for_emergencies(args, current, v)) {
        if (strcmp(v->class, "thermal") != 0)
            return err_set(
                err, ERR_INVALID,
                "--emergencies requires a policy of the class thermal, such as thermal_relief");
        if (memmem(v->source, v->len, "emergency", strlen("emergency")) == NULL)
            return err_set(
                err, ERR_INVALID,
                "this version of %s handles no emergencies; for the shipped version, add --upgrade",
                v->name);
        json_object_set_new(command, "classes", json_pack("[s]", PLAN_CLASS_EMERGENCY));
        if (number_at(command, "moves_per_hour") <= 0)
            json_object_set_new(command, "moves_per_hour", json_integer(ORDER_LIMITS_MOVES_MAX));
    } else if (json_list_contains(json_at(current, "classes"), PLAN_CLASS_EMERGENCY)) {
        json_object_del(command, "moves_per_hour"); /* too high for everyday plans */
    }
    int rc = order_limits_apply(&args->limits, command, err);
    if (rc < 0 || number_at(command, "moves_per_hour") > 0)
        return rc;
    if ((rc = cli_call(cli, "/v1/status", NULL, &status, err)) < 0)
        return rc;
    int64_t moves = order_limits_default_moves(v->class, status);
    json_object_set_new(command, "moves_per_hour", json_integer(moves));
    return 0;
}

static int promote(const struct cli *cli, const struct signer *signer,
                   const struct policy_version *v, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = json_pack("{s:s, s:s, s:s, s:s%}", "type", "policy-promote", "policy",
                                v->name, "digest", v->digest, "source", v->source, v->len);
    if (command == NULL)
        return err_set(err, ERR_INVALID, "policy %s: the source is not UTF-8", v->name);
    int rc = sign_post(cli, signer, command, "/v1/policies", &answer, err);
    if (rc == 0 && cli->format != CLI_JSON)
        printf("%s %.12s is active\n", v->name, v->digest);
    return rc;
}

static void print_list(const char *label, const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        printf("%s%s", i == 0 ? label : ", ", json_string_value(json_array_get(list, i)));
}

static void print_level(const json_t *command, const json_t *orders)
{
    const char *policy = text_or(command, "policy", "?");
    printf("%s %.12s is automatic until you run: %s\n", policy,
           text_or(command, "policy_digest", "?"), SHELL("skein policy manual %s", policy));
    printf("limits: %lld migrations per hour", (long long)number_at(command, "moves_per_hour"));
    if (number_at(command, "max_actions") > 0)
        printf("; %lld actions per plan", (long long)number_at(command, "max_actions"));
    if (json_list_contains(json_at(command, "classes"), PLAN_CLASS_EMERGENCY))
        printf("; only in emergencies");
    print_list("; hosts ", json_object_get(command, "hosts"));
    print_list("; windows (in UTC by default) ", json_object_get(command, "windows"));
    if (text_at(command, "alerts_from") != NULL)
        printf("; alerts from %s", text_at(command, "alerts_from"));
    printf("\n");
    JSON_EACH (o, orders) {
        if (!json_path_is_true(o, "until_revoked") && number_at(o, "moves_per_hour") > 0 &&
            json_equal(json_object_get(o, "policy_digest"),
                       json_object_get(command, "policy_digest")))
            local_time_printf(
                stdout, "standing order %s also approves plans, within its own limits, until %s\n",
                text_or(o, "id", "?"), text_or(o, "expires_at", "?"));
    }
}

static void warn_if_none_sleeps(const struct cli *cli, const char *policy)
{
    _cleanup_json_ json_t *list = json_pack("[{s:s}]", "name", policy);
    policy_values_add(cli, list);
    if (!policy_consolidates(json_array_get(list, 0)))
        return;
    _cleanup_json_ json_t *power = fetch_optional(cli, "/v1/power");
    const char *why = text_at(power, "no_saving");
    if (why != NULL)
        fprintf(stderr, "warning: %s saves no power yet, because %s\n", policy, why);
}

static int read_file_operand(const char *path, const struct auto_args *args,
                             struct policy_version *ret, struct err *err)
{
    if (args->upgrade)
        return err_set(err, ERR_INVALID, "--upgrade requires a policy name, not a file");
    return policy_version_of_file(path, args->params, ret, err);
}

/* A file has its default parameters, which is also the way to return to them. */
static void report_reset_params(const json_t *record, const struct auto_args *args)
{
    JSON_EACH_MEMBER (key, value, json_at(json_at(record, last_stage(record)), "params")) {
        if (json_object_get(args->params->all, key) != NULL)
            continue;
        _cleanup_(freep) char *text = json_dumps(value, JSON_ENCODE_ANY);
        _cleanup_(freep) char *option =
            xasprintf("%s=%s", key, json_is_string(value) ? json_string_value(value) : text);
        text_tidy(option);
        fprintf(stderr, "warning: the file resets a parameter to its default; to keep it, add %s\n",
                SHELL("--param %s", option));
    }
}

/* Switches on a policy that was off or in shadow mode, for skein policy auto and manual. */
static int switch_on(const struct cli *cli, const struct signer *signer, const json_t *record,
                     const struct policy_version *v, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    /* Drop the old shadow version, or its parameters would be used again later. */
    const char *shadow = text_of(record, "shadow.digest");
    if (v->name != NULL && strcmp(last_stage(record), "shadow") == 0 &&
        strcmp(shadow, v->digest) != 0 &&
        sign_post(cli, signer,
                  json_pack("{s:s, s:s, s:s, s:b}", "type", "policy-revert", "policy", v->name,
                            "digest", shadow, "shadow", true),
                  "/v1/policies", &answer, err) < 0)
        return -(int)err->code;
    if (text_at(record, "switched.person") != NULL &&
        policy_send_automation_level_command(cli, signer, text_of(record, "name"), "on", err) < 0)
        return -(int)err->code;
    return 0;
}

/* Returns true if the policy is on, with this version. v is empty if any version will do. */
static bool is_running(const json_t *record, const struct policy_version *v)
{
    return text_at(record, "switched.person") == NULL &&
           (v->name == NULL || json_path_equals(record, "active.digest", v->digest));
}

/* Sends a command that also activates the version v, if that is new. Unless `steps` is NULL, the
 * command ends that batch, and *ret is not set. Takes command. */
static int send_whole(const struct cli *cli, const struct signer *signer, const json_t *record,
                      const struct policy_version *v, json_t *steps, json_t *command, json_t **ret,
                      struct err *err)
{
    bool is_new = v->name != NULL && !json_path_equals(record, "active.digest", v->digest);
    bool is_order = json_path_equals(command, "type", "order");
    _cleanup_json_ json_t *source = is_new ? json_stringn(v->source, v->len) : NULL;
    if (is_new && source == NULL) {
        json_decref(command);
        return err_set(err, ERR_INVALID, "policy %s: the source is not UTF-8", v->name);
    }
    json_put_text(command, "expected", text_at(record, "revision"));
    if (is_order)
        json_put_flag(command, "activate", true);
    else if (is_new)
        json_put_string(command, "digest", v->digest);
    const char *route = is_order ? "/v1/orders" : "/v1/policies";
    if (steps != NULL) {
        json_object_set(batch_add(steps, route, command), "source", source);
        return batch_post_changes(cli, signer, steps, err);
    }
    int rc = command_post_with_source(cli, signer, command, source, route, ret, err);
    if (rc == 0 && is_new && cli->format != CLI_JSON)
        printf("%s %.12s is active\n", v->name, v->digest);
    return rc;
}

/* The order goes first: if the cluster refuses it, nothing has changed. Takes order. */
static int automate_in_steps(const struct cli *cli, const struct signer *signer,
                             const json_t *record, const struct policy_version *v, json_t *order,
                             json_t **ret, struct err *err)
{
    if (command_post_if_changed(cli, signer, order, "/v1/orders", ret, err) < 0)
        return -(int)err->code;
    if (!json_path_equals(record, "active.digest", v->digest) && promote(cli, signer, v, err) < 0)
        return err_wrap(err,
                        "cannot activate version %.12s, so the automation of %s is suspended; "
                        "run this command again",
                        v->digest, v->name);
    return switch_on(cli, signer, record, v, err);
}

/* Returns the standing order whose limits apply: the current one, or the one that manual ended. */
static json_t *find_limits(const json_t *orders, const json_t *record, const char *name)
{
    const json_t *current = current_order(orders, name);
    if (current != NULL)
        return json_deep_copy(current);
    json_t *kept = json_deep_copy(json_at(record, "limits"));
    json_put_text(kept, "policy_digest", text_at(record, "active.digest"));
    return kept;
}

static int make_automatic(const struct cli *cli, const char *name, const struct auto_args *args,
                          struct err *err)
{
    _cleanup_json_ json_t *record = NULL, *doc = NULL, *command = NULL, *answer = NULL;
    _cleanup_(policy_version_done) struct policy_version v = {0};
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc;
    bool is_file = policy_operand_is_file(name);
    if (is_file && read_file_operand(name, args, &v, err) < 0)
        return -(int)err->code;
    name = is_file ? v.name : name;
    if ((rc = order_limits_record(cli, name, &record, err)) < 0 ||
        (!is_file && (rc = choose_version(record, name, args, &v, err)) < 0) ||
        (rc = cli_get(cli, "/v1/orders", &doc, err)) < 0)
        return rc;
    if (is_file)
        report_reset_params(record, args);
    const json_t *orders = json_object_get(doc, "orders");
    if (strcmp(v.name, name) != 0 || (command = order_limits_command(name, &v)) == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the policy's source declares the name \"%s\", not \"%s\"", v.name, name);
    json_object_set_new(command, "until_revoked", json_true());
    _cleanup_json_ json_t *limits = find_limits(orders, record, name);
    if ((rc = set_limits(cli, args, limits, &v, command, err)) < 0 ||
        (rc = sign_open(cli, &args->sign, &signer, err)) < 0)
        return rc;
    json_t *order = json_deep_copy(command);
    if (args->steps == NULL && cluster_is_upgrading(cli))
        rc = automate_in_steps(cli, signer, record, &v, order, &answer, err);
    else
        rc = send_whole(cli, signer, record, &v, args->steps, order, &answer, err);
    if (rc < 0 || args->steps != NULL) /* the other command reports the result */
        return rc;
    bool is_new_order = json_path_is_true(answer, "changed");
    bool changed = is_new_order || !is_running(record, &v);
    if (!is_new_order)
        json_object_set(answer, "order", json_at(current_order(orders, name), "digest"));
    if (cli->format == CLI_JSON) {
        json_object_set_new(command, "changed", json_boolean(changed));
        json_object_del(command, "type");
        json_object_set(command, "order", json_object_get(answer, "order"));
        cli_print_json(command);
    } else {
        print_level(command, orders);
        if (!changed)
            puts("The policy is unchanged, and nothing was signed.");
    }
    warn_if_none_sleeps(cli, name);
    return 0;
}

int policy_automate_in_batch(const struct cli *cli, const struct sign_args *sign, const char *name,
                             struct policy_params *params, json_t *steps, struct err *err)
{
    const struct auto_args args = {.sign = *sign, .params = params, .steps = steps};
    return make_automatic(cli, name, &args, err);
}

CLI_COMMAND(
    cmd_policy_auto, struct auto_args, args,
    (.name = "policy auto", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy auto [OPTION]... NAME|FILE.lua\n\n"
    "Let the active version of a policy act without approval, until you run skein policy manual.\n"
    "A policy that is off or in shadow mode is switched on with its parameters. If the cluster\n"
    "does not have the policy, the shipped policy of this name is activated first.\n"
    "With the path of a policy file, that version is activated first. Requires the admin role.\n\n"
    "The command signs a standing order that does not expire. The order survives package upgrades\n"
    "and the renewal of your certificate. It ends if your key or your admin role is removed from\n"
    "the roster, or if one of your certificates is revoked. skein status then reports that.\n\n"
    "The order covers one version. After skein policy revert, run this command again.\n"
    "Limits that you do not give are copied from the policy's last standing order. The default\n"
    "is 60 migrations per hour (200 for drains), or the number of VMs if that is higher.\n"
    "That default is at most 1000.\n\n",
    OPTION("--param NAME=VALUE", args.typed.texts,
           "first change this parameter of the active version (repeatable)"),
    OPTION("--upgrade", args.upgrade,
           "first activate the shipped version, with the stored parameters"),
    OPTION("--emergencies", args.emergencies,
           "approve only the plans that respond to a cooling failure\n"
           "(default limit: 1000 migrations per hour)"),
    OPTION("--reset-limits", args.reset, "do not copy the limits of the last standing order"),
    ORDER_LIMITS_OPTIONS(args.limits), SIGNING_OPTIONS(args.sign),
    EXAMPLES("  skein policy auto thermal_relief\n"
             "  skein policy auto --param limit=70 --moves-per-hour 20 thermal_relief\n"
             "  skein policy auto --emergencies thermal_relief\n"
             "  skein policy auto --upgrade thermal_relief\n"))
{
    _cleanup_(policy_params_done) struct policy_params params = args.typed;
    args.params = &params;
    int rc;
    if (args.sign.lifetime != NULL)
        return cli_usage(cli, "an automation level does not expire; for a time limit, use skein "
                              "order add --lifetime");
    if ((rc = policy_params_take(cli, &params)) != 0 || (rc = sign_check(cli, &args.sign)) != 0)
        return rc;
    return make_automatic(cli, cli->operands[0], &args, err) < 0 ? cli_failed(err) : 0;
}

/* ---- manual ---- */

static bool approves_plans_of(const json_t *order, const char *policy)
{
    return is_order_of(order, policy) && number_at(order, "moves_per_hour") > 0;
}

static int make_manual_in_steps(const struct cli *cli, const struct signer *signer,
                                const json_t *record, const struct policy_version *v,
                                const json_t *ending, struct err *err)
{
    _cleanup_json_ json_t *steps = json_array();
    JSON_EACH (order, ending)
        batch_add_order_removal(steps, order);
    if (batch_post(cli, signer, steps, err) < 0)
        return -(int)err->code;
    if (v->name != NULL && !json_path_equals(record, "active.digest", v->digest) &&
        promote(cli, signer, v, err) < 0)
        return -(int)err->code;
    return switch_on(cli, signer, record, v, err);
}

/* Switches the policy to manual mode. Sets *v if a version has to be activated for that.
 * Returns 1 if anything has changed. */
static int make_manual(const struct cli *cli, const struct auto_args *args,
                       struct policy_version *v, json_t *removed, struct err *err)
{
    const char *name = cli->operands[0];
    if (policy_operand_is_file(name) && read_file_operand(name, args, v, err) < 0)
        return -(int)err->code;
    name = v->name != NULL ? v->name : name;
    _cleanup_json_ json_t *record = NULL, *doc = NULL;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc;
    if ((rc = order_limits_record(cli, name, &record, err)) < 0 ||
        (rc = cli_get(cli, "/v1/orders", &doc, err)) < 0 ||
        (rc = sign_open(cli, &args->sign, &signer, err)) < 0)
        return rc;
    if (v->name != NULL)
        report_reset_params(record, args);
    /* For a retired policy with a standing order, the command only removes the order. */
    bool has_order = current_order(json_object_get(doc, "orders"), name) != NULL;
    bool activates = strcmp(last_stage(record), "active") != 0 &&
                     (!has_order || strcmp(last_stage(record), "shadow") == 0);
    size_t len;
    if (record == NULL && !has_order && v->name == NULL && shipped_policy(name, &len) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no policy \"%.64s\"; try: skein policy list",
                       name);
    if (strcmp(name, "maintenance_drain") == 0) /* built in, so it needs no stored version */
        activates = false;
    if (v->name == NULL && (activates || args->upgrade || args->params->all != NULL) &&
        (rc = choose_version(record, name, args, v, err)) < 0)
        return rc;
    _cleanup_json_ json_t *ending = json_array(), *answer = NULL;
    JSON_EACH (o, json_object_get(doc, "orders"))
        if (approves_plans_of(o, name))
            json_array_append(ending, o);
    JSON_EACH (o, ending)
        if (!args->force && order_check_removal(o, err) < 0)
            return -(int)err->code;
    /* A policy without a stored version has only its standing orders. */
    if (cluster_is_upgrading(cli) || (record == NULL && v->name == NULL))
        rc = make_manual_in_steps(cli, signer, record, v, ending, err);
    else
        rc = send_whole(
            cli, signer, record, v, NULL,
            json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy", name, "to", "manual"),
            &answer, err);
    if (rc < 0)
        return rc;
    JSON_EACH (o, ending) {
        json_array_append(removed, json_object_get(o, "id"));
        if (cli->format != CLI_JSON)
            printf("standing order %s is removed%s\n", text_or(o, "id", "?"),
                   text_at(o, "alerts_from") != NULL ? "; it also passed alerts to the policy"
                                                     : "");
    }
    return json_array_size(removed) > 0 || !is_running(record, v);
}

CLI_COMMAND(
    cmd_policy_manual, struct auto_args, args,
    (.name = "policy manual", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein policy manual [--param NAME=VALUE]... [--reason TEXT] NAME|FILE.lua\n\n"
    "Let a policy propose plans that need a user's approval. This removes every standing order\n"
    "that approves the policy's plans, including time-limited ones. Plans that these orders\n"
    "approved start no further migrations. Requires the approver or admin role, and the admin\n"
    "role to activate a new policy, file or parameter.\n\n",
    OPTION("--param NAME=VALUE", args.typed.texts, "first change this parameter (repeatable)"),
    OPTION("--upgrade", args.upgrade,
           "first activate the shipped version, with the stored parameters"),
    OPTION("--force", args.force,
           "also end the approval of drains, so that a host's shutdown\nstops its VMs"),
    SIGNED_BY(args.sign),
    EXAMPLES("  skein policy manual --reason \"change freeze\" thermal_relief\n"))
{
    _cleanup_json_ json_t *removed = json_array();
    _cleanup_(policy_params_done) struct policy_params params = args.typed;
    _cleanup_(policy_version_done) struct policy_version v = {0};
    args.params = &params;
    if (policy_params_take(cli, &params) != 0)
        return 2;
    int changed = make_manual(cli, &args, &v, removed, err);
    if (changed < 0)
        return cli_failed(err);
    if (v.name != NULL && changed > 0 && cli->format != CLI_JSON)
        policy_print_drain_role(&v);
    const char *name = v.name != NULL ? v.name : cli->operands[0];
    _cleanup_json_ json_t *answer =
        json_pack("{s:s, s:O, s:b}", "policy", name, "removed", removed, "changed", changed);
    return cli_print_result(cli, answer, "%s is manual: its plans need approval%s\n", name,
                            changed ? "" : " (unchanged)");
}
