#include "agent/ctl/survey/survey_policy.h"

#include "agent/ctl/common/plan_args.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/standby_bound.h"
#include "planner/worker/plan/planning.h"
#include "planner/worker/worker.h"
#include "proto/base/util.h"
#include "proto/canon.h"

/* ---- running a policy ---- */

static int run_in_worker(const char *path, const struct survey_input *in, json_t **ret_body,
                         struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result r = {0};
    int rc = plan_args_run_policy(&(struct plan_args){.policy = path}, in->text, in->len, &r, err);
    if (rc == 0)
        *ret_body = json_incref(r.body);
    return rc;
}

/* Runs a shipped policy in this process, which avoids parsing the snapshot again. If the snapshot
 * has guards, which are untrusted Lua code, the policy runs in the sandboxed worker instead. */
static int run_shipped(const char *name, const struct survey_input *in, json_t **ret_body,
                       struct err *err)
{
    const struct plan_request request = {.kind = PLAN_KIND_POLICY};
    _cleanup_json_ json_t *answer = NULL;
    if (in->model->guards_json != NULL)
        return run_in_worker(name, in, ret_body, err);
    if (planning_handle_with_builtin_policy(&request, name, in->model, in->len, &answer, err) < 0)
        return -(int)err->code;
    *ret_body = json_incref(json_object_get(answer, "body"));
    return 0;
}

int survey_make_drain_plan(const struct model *m, const struct plan_request *request, json_t **ret,
                           struct err *err)
{
    _cleanup_(installed_draft_done) struct model only = installed_draft(m);
    _cleanup_json_ json_t *answer = NULL;
    for (int h = 0; h < m->n_hosts; h++) /* drains that are under way are not part of it */
        if (only.hosts[h].state == HOST_DRAINING || only.hosts[h].state == HOST_MAINTENANCE)
            only.hosts[h].state = HOST_CORDONED;
    if (planning_handle_with_builtin_policy(request, "maintenance_drain", &only, 0, &answer, err) <
        0)
        return -(int)err->code;
    *ret = json_incref(json_object_get(answer, "notes"));
    return 0;
}

/* ---- a plan as advice ---- */

static void add_moves(json_t *to, const json_t *step, size_t number)
{
    JSON_EACH (a, json_object_get(step, "actions")) {
        if (strcmp(text_or(a, "type", ""), "migrate") != 0)
            continue;
        json_array_append_new(to, json_pack("{s:O, s:O, s:O, s:O, s:O, s:I, s:O, s:O*}", "vm",
                                            json_at(a, "vm"), "uuid", json_at(a, "uuid"), "from",
                                            json_at(a, "from"), "to", json_at(a, "to"), "reason",
                                            json_at(a, "reason"), "step", (json_int_t)number, "ms",
                                            json_at(a, "estimate.ms"), "copy_storage",
                                            json_at(a, "parameters.copy_storage")));
    }
}

static json_t *unchanged_host(const struct model *m, const struct model_host *h)
{
    return json_pack("{s:s, s:o?, s:I}", "host", h->name, "used_cores",
                     h->used_cores != QUANTITY_UNKNOWN ? canon_milli(h->used_cores) : NULL,
                     "memory_mib", (json_int_t)host_sum_vm_memory_mib(m, h));
}

static json_t *hosts_after(const struct model *m, const json_t *body)
{
    json_t *after = json_array();
    for (int h = 0; h < m->n_hosts; h++)
        json_array_append_new(after, unchanged_host(m, &m->hosts[h]));
    JSON_EACH (changed, json_at(body, "predicted.hosts")) {
        json_t *host = json_array_get(after, (size_t)model_find_host(m, text_of(changed, "host")));
        json_object_update_existing(host, json_object_get(changed, "after"));
    }
    return after;
}

static int as_advice(const struct model *m, const json_t *body, json_t **ret, struct err *err)
{
    json_t *moves = json_array();
    JSON_EACH_AT (i, step, json_at(body, "steps"))
        add_moves(moves, step, i + 1);
    *ret = json_pack("{s:O, s:O, s:o, s:O, s:o}", "name", json_at(body, "policy.name"), "reason",
                     json_at(body, "reason"), "moves", moves, "ms",
                     json_at(body, "predicted.makespan_ms"), "after", hosts_after(m, body));
    return *ret != NULL ? 0 : err_set(err, ERR_INTERNAL, "the policy's plan cannot be read");
}

int survey_policy(const char *path, const struct survey_input *in, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *body = NULL;
    int rc = run_in_worker(path, in, &body, err);
    return rc < 0 ? rc : as_advice(in->model, body, ret, err);
}

int survey_balance(const struct survey_input *in, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *body = NULL;
    int rc = run_shipped("balance", in, &body, err);
    return rc < 0 ? rc : as_advice(in->model, body, ret, err);
}

/* ---- standby ---- */

/* Returns one body with the steps and predictions of consecutive plans. */
static json_t *join_plans(const json_t *plans)
{
    const json_t *first = json_array_get(plans, 0);
    json_t *steps = json_array(), *hosts = json_array();
    json_int_t ms = 0;
    JSON_EACH (body, plans) {
        json_array_extend(steps, json_at(body, "steps"));
        json_array_extend(hosts, json_at(body, "predicted.hosts"));
        ms += json_integer_at_path(body, "predicted.makespan_ms");
    }
    return json_pack("{s:{s:s}, s:s, s:o, s:{s:o, s:I}}", "policy", "name",
                     text_or(first, "policy.name", ESTIMATE_POLICY), "reason",
                     text_or(first, "reason", "no host can be spared"), "steps", steps, "predicted",
                     "hosts", hosts, "makespan_ms", ms);
}

int survey_night(const struct survey_input *in, const struct installation *installation,
                 const struct estimate_request *request, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL, *estimate = NULL;
    if (canon_parse(in->text, in->len, "snapshot", &snapshot, err) < 0)
        return -(int)err->code;
    installed_assume(in->model, installation);
    estimate_assume_installed(snapshot, in->model, installation);
    if (estimate_night(snapshot, request, &estimate, err) < 0)
        return -(int)err->code;
    size_t n = json_array_size(json_at(estimate, "hosts"));
    /* Without a standby, the moves only relieve overloaded hosts. */
    _cleanup_json_ json_t *body = join_plans(n > 0 ? json_at(estimate, "plans") : NULL);
    if (as_advice(in->model, body, ret, err) < 0)
        return -(int)err->code;
    json_object_del(estimate, "plans");
    json_object_update(*ret, estimate);
    json_object_update_new(
        *ret,
        json_pack("{s:i, s:i, s:o, s:i}", "voters", installed_count_voters(in->model), "bound",
                  standby_compute_max_standby_hosts(in->model, QUANTITY_UNKNOWN), "host_hours",
                  canon_milli((milli)n * milli_at(estimate, "hours")), "wake_ups", (int)n));
    json_object_set_new(*ret, "reserve_sleeps", json_boolean(installation->reserve_sleeps));
    json_object_set_new(*ret, "copies_disks", json_boolean(installation->copies_disks));
    return 0;
}
