#include "agent/ctl/plan/placement.h"

#include "agent/ctl/common/shipped.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "agent/survey/domain_file.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_list.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/model/way.h"
#include "planner/core/place.h"
#include "planner/worker/worker.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"

#define HOSTS_SHOWN 20 /* of each list, without -o wide */
/* The signed request arrives within this time. The leader then renews the reservation. */
#define MIGRATE_RESERVE_S 30

static void warn(const char *text)
{
    text_print_line(stderr, "warning: %s", text);
}

int placement_read_xml(const char *path, json_t **ret, struct err *err)
{
    int rc = domain_file_read(path, ret, err);
    if (rc == 0 && text_at(*ret, "warning") != NULL)
        warn(text_at(*ret, "warning"));
    if (rc == 0 && json_object_get(*ret, "host_devices") != NULL)
        warn("the VM uses a passed-through device, and Skein does not know which hosts have that "
             "device; use a run-on rule to select these hosts");
    return rc;
}

int placement_add_tags_to_request(json_t *request, const char *const *lists, struct err *err)
{
    _cleanup_json_ json_t *tags = json_object();
    if (*lists == NULL)
        return 0;
    for (; *lists != NULL; lists++)
        if (tag_list_parse_into_object(*lists, tags, err) < 0)
            return err_wrap(err, "--tag");
    JSON_EACH_MEMBER (key, value, tags) {
        if (tag_check(key, json_string_value(value), err) < 0)
            return err_wrap(err, "--tag");
        if (way_check_tag(key, json_string_value(value), err) < 0 ||
            tag_value_check(TAG_VM, key, json_string_value(value), err) < 0 ||
            tag_key_check_spelling(TAG_VM, key, err) < 0)
            warn(err->msg);
    }
    json_object_update_missing(tags, json_object_get(request, "tags"));
    return json_object_set(request, "tags", tags);
}

int placement_ask(const struct cli *cli, const json_t *request, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    return cli_call(cli, "/v1/placements", body, ret, err);
}

void placement_release(const struct cli *cli, const json_t *placed)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err ignored; /* the reservation then expires */
    if (text_at(placed, "reservation") != NULL && !json_is_true(json_at(placed, "renewed")))
        reservations_ask_release(cli, text_at(placed, "reservation"), &answer, &ignored);
}

/* The file's name without its directory and extension. */
static int add_policy(json_t *list, const char *path, struct err *err)
{
    _cleanup_(freep) char *source = NULL;
    size_t len;
    int rc = policy_source_read(path, &source, &len, err);
    if (rc < 0)
        return rc;
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    json_t *policy =
        json_pack("{s:s%, s:s%}", "name", name, strcspn(name, "."), "source", source, len);
    if (policy == NULL)
        return err_set(err, ERR_INVALID, "%s is not valid UTF-8", path);
    return json_array_append_new(list, policy);
}

static int ask_worker(const char *text, size_t len, json_t *policies, const msec *at,
                      const json_t *request, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *task = json_pack("{s:O, s:O}", "request", request, "policies", policies);
    _cleanup_(freep) char *moves = json_dumps(task, JSON_COMPACT);
    _cleanup_(worker_result_done) struct worker_result result = {0};
    const struct worker_request req = {.task = WORKER_PLACE,
                                       .snapshot = text,
                                       .snapshot_len = len,
                                       .policy = "",
                                       .policy_name = "placement",
                                       .moves = moves,
                                       .has_at = at != NULL,
                                       .at = at != NULL ? *at : 0};
    int rc = worker_run(&req, &result, err);
    if (rc < 0)
        return rc;
    *ret = json_incref(json_object_get(result.notes, "answer"));
    return *ret != NULL ? 0 : err_set(err, ERR_POLICY, "the policy worker returned no placement");
}

int placement_ask_offline(const char *snapshot, const char *const *policies, const msec *at,
                          const json_t *request, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    _cleanup_(place_job_done) struct place_job job = {0};
    size_t len;
    int rc = file_read_text(snapshot, SNAPSHOT_MAX, &text, &len, err);
    if (rc < 0 || (rc = model_base_parse(text, len, &base, err)) < 0 ||
        (rc = place_job_init(base, request, NULL, &job, err)) < 0)
        return rc;
    for (int i = 0; i < job.base->n_warnings && i < 5; i++)
        if (strstr(job.base->warnings[i], "rules[") == NULL) /* a rule may await the new VM */
            warn(job.base->warnings[i]);
    const char *guards = job.base->guards_json;
    _cleanup_json_ json_t *list = json_loads(guards != NULL ? guards : "[]", 0, NULL);
    if (!json_is_array(list))
        return err_set(err, ERR_INVALID, "snapshot: \"guards\" must be a list");
    for (; *policies != NULL; policies++)
        if ((rc = add_policy(list, *policies, err)) < 0)
            return rc;
    if (json_array_size(list) > 0 && !job.skip_policies)
        return ask_worker(text, len, list, at, request, ret, err);
    *ret = place_run(&job, &(struct place_policies){0});
    return 0;
}

/* ---- output ---- */

enum { COLUMN_RANK, COLUMN_HOST, COLUMN_CPU, COLUMN_MEMORY, COLUMN_REASON };

static void set_percent(struct table *t, size_t column, const json_t *row, const char *key)
{
    _cleanup_(freep) char *text = xasprintf("%lld %%", (long long)number_at(row, key));
    table_set(t, column, text);
}

void placement_print_hosts(const json_t *answer, bool all, FILE *to)
{
    static const struct table_column columns[] = {{.name = "RANK", .right = true},
                                                  {.name = "HOST"},
                                                  {.name = "CPU", .right = true},
                                                  {.name = "MEMORY", .right = true},
                                                  {.name = "REASON", .wrap = true}};
    _cleanup_json_ json_t *tidy = text_sanitize_json_copy(answer);
    const json_t *ranking = json_at(tidy, "ranking"), *rejected = json_at(tidy, "rejected");
    size_t most = all ? SIZE_MAX : HOSTS_SHOWN, shown = 0;
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    for (size_t i = 0; i < MIN(json_array_size(ranking), most); i++, shown++) {
        const json_t *row = json_array_get(ranking, i);
        table_line(t);
        table_set(t, COLUMN_RANK, NUMBER_TEXT((int64_t)i + 1));
        table_set(t, COLUMN_HOST, text_or(row, "host", ""));
        set_percent(t, COLUMN_CPU, row, "cpu_percent");
        set_percent(t, COLUMN_MEMORY, row, "memory_percent");
        table_set(t, COLUMN_REASON, text_or(row, "drawback", ""));
    }
    for (size_t i = 0; i < MIN(json_array_size(rejected), most); i++, shown++) {
        const json_t *row = json_array_get(rejected, i);
        _cleanup_(freep) char *why =
            xasprintf("%s: %s", text_or(row, "code", ""), text_or(row, "message", ""));
        table_line(t);
        table_set(t, COLUMN_RANK, "-");
        table_set(t, COLUMN_HOST, text_or(row, "host", ""));
        table_set(t, COLUMN_REASON, why);
    }
    table_print(t, to);
    size_t total = json_array_size(ranking) + json_array_size(rejected);
    if (shown < total)
        fprintf(to, "%zu more hosts are not shown; skein vm place -o wide lists all hosts.\n",
                total - shown);
}

static bool is_start_from_lost_host(const json_t *answer)
{
    return json_path_equals(answer, "kind", "start") &&
           json_find_object_by_string(json_at(answer, "rejected"), "code", "SOURCE_STATE") != NULL;
}

/* Such as "no host can take web1 (MEMORY on 2 hosts, RULE_RUN_ON on 1 host)". Tools such as
 * Ansible may show only this line. To be freed. */
static char *refusal_text(const json_t *answer)
{
    const json_t *rejected = json_at(answer, "rejected");
    _cleanup_json_ json_t *counts = json_object();
    struct buf text = {0};
    const char *separator = " (";
    JSON_EACH (item, rejected)
        json_count_up(counts, text_of(item, "code"));
    buf_adds(&text, text_or(answer, "message", "no host was found"));
    JSON_EACH_MEMBER (code, count, counts) {
        long long n = json_integer_value(count);
        buf_addf(&text, "%s%s on %lld host%s", separator, code, n, n == 1 ? "" : "s");
        separator = ", ";
    }
    buf_adds(&text, json_object_size(counts) > 0 ? ")" : "");
    const char *copy = text_at(json_find_object_by_string(rejected, "code", "LOCAL_DISK"), "relax");
    /* A policy that refuses the VM's own host may refuse the others after a copy too. */
    if (copy != NULL && json_object_get(counts, "POLICY") == NULL)
        buf_addf(&text, "; possible if you %s", copy);
    const char *sleeper = json_string_value(json_array_get(json_at(answer, "wake.hosts"), 0));
    _cleanup_(freep) char *sleepers = json_join(json_at(answer, "wake.hosts"), ", ");
    if (text_at(answer, "wake.plan") != NULL)
        buf_addf(&text, "; a plan to wake %s from standby has not finished; try: %s", sleepers,
                 SHELL("skein plan show %s", text_at(answer, "wake.plan")));
    else if (sleeper != NULL && json_path_equals(answer, "kind", "exists"))
        buf_addf(&text, "; try: %s", SHELL("skein host wake %s", sleeper));
    else if (sleeper != NULL)
        buf_addf(&text, "; it fits if you wake %s from standby; try: %s", sleepers,
                 SHELL("skein host wake %s", sleeper));
    else if (is_start_from_lost_host(answer))
        buf_addf(
            &text, "; if its host has failed and the VM is protected, try: %s",
            SHELL("skein ha restart %s", shell_choose_vm_name_or_uuid(text_at(answer, "vm.name"),
                                                                      text_at(answer, "vm.uuid"))));
    return buf_take(&text);
}

int placement_check(const json_t *answer, bool explain, struct err *err)
{
    JSON_EACH (warning, json_at(answer, "warnings"))
        if (json_is_string(warning))
            warn(json_string_value(warning));
    if (text_at(answer, "host") != NULL)
        return 0;
    if (explain)
        placement_print_hosts(answer, false, stderr);
    _cleanup_(freep) char *why = refusal_text(answer);
    return err_set(err, ERR_CAPACITY, "%s", why);
}

/* Would a named destination be accepted? A guard's own code is not a known refusal. */
static bool can_override(const json_t *answer)
{
    JSON_EACH (item, json_at(answer, "rejected")) {
        const char *code = text_or(item, "code", "");
        enum fit_code known = fit_code_from_name(code);
        if (strcmp(code, "NO_HEADROOM") == 0 || known == FIT_POLICY || known == FIT_COUNT)
            return true;
    }
    return false;
}

static int ask_for_migration(const struct cli *cli, const char *uuid, bool copy_storage,
                             int reserve_s, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *request = json_pack("{s:s, s:b, s:i}", "vm", uuid, "copy_storage",
                                               copy_storage, "reserve_seconds", reserve_s);
    return placement_ask(cli, request, ret, err);
}

int placement_destination(const struct cli *cli, const json_t *vm, bool copy_storage, bool reserves,
                          char **ret, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    const char *uuid = text_or(vm, "uuid", ""), *state = text_or(vm, "state", "");
    bool runs = strcmp(state, "running") == 0 || strcmp(state, "paused") == 0;
    int seconds = runs && reserves ? MIGRATE_RESERVE_S : 0;
    int rc = ask_for_migration(cli, uuid, copy_storage, seconds, &answer, err);
    if (rc == -ERR_DENIED &&
        seconds > 0) /* the connection may have a lesser role than the signing key */
        rc = ask_for_migration(cli, uuid, copy_storage, 0, &answer, err);
    if (rc < 0)
        return rc;
    const char *plan = text_at(answer, "plan");
    if (plan != NULL)
        return err_set(
            err, ERR_EXISTS,
            "plan %s has already chosen a host for VM %s; approve or cancel that plan; try: %s",
            plan, text_or(answer, "vm.name", uuid), SHELL("skein plan show %s", plan));
    const json_t *of_source =
        json_find_object_by_string(json_at(answer, "rejected"), "code", "SOURCE_STATE");
    if (of_source != NULL) /* no destination is to blame */
        return err_set(err, ERR_UNAVAILABLE, "VM %s cannot migrate, because %s; try: skein status",
                       text_or(answer, "vm.name", uuid), text_of(of_source, "message"));
    if ((rc = placement_check(answer, true, err)) < 0) {
        if (!can_override(answer))
            return rc;
        _cleanup_(freep) char *why = xstrdup(err->msg);
        return err_set(err, ERR_CAPACITY,
                       "%s; to override a policy or a temperature limit, name the destination: "
                       "skein migrate VM HOST",
                       why);
    }
    JSON_EACH (item, json_at(answer, "ranking")) { /* a shut-off VM's host may be first */
        const char *host = text_or(item, "host", "");
        if (strcmp(host, text_or(answer, "vm.host", "")) != 0) {
            *ret = xstrdup(host);
            return 0;
        }
    }
    placement_print_hosts(answer, false, stderr);
    const char *relax = text_at(json_array_get(json_at(answer, "rejected"), 0), "relax");
    return err_set(err, ERR_CAPACITY, "no other host can take %s%s%s",
                   text_or(answer, "vm.name", uuid), relax != NULL ? "; possible if you " : "",
                   or_empty(relax));
}

void placement_warn_of_rules(const struct cli *cli, const char *uuid, const char *host)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *request = json_pack("{s:s, s:s, s:b, s:i}", "vm", uuid, "host", host,
                                               "ignore_policies", true, "reserve_seconds", 0);
    struct err err;
    if (request == NULL || placement_ask(cli, request, &answer, &err) < 0)
        return;
    const json_t *why = json_array_get(json_at(answer, "rejected"), 0);
    if (strncmp(text_or(why, "code", ""), "RULE_", strlen("RULE_")) != 0)
        return;
    text_print_line(stderr, "warning: do not start the VM on %s: %s", host,
                    text_of(why, "message"));
}
