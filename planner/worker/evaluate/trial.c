/* trial.c - calls each hook of a policy once on a small test fleet with complete data, so that
 * skein policy check finds errors that appear only at run time, such as unknown fields and results
 * of the wrong type. */
#include "planner/worker/evaluate/handlers.h"

#include "planner/core/planner.h"
#include "planner/worker/evaluate/effects.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/specimen_json.h" /* generated from specimen.json */
#include "proto/canon.h"

/* The move that the hooks are shown. */
enum { TRIAL_VM = 0, TRIAL_FROM = 0, TRIAL_TO = 2, TRIAL_EMPTY = 3 };

/* A larger difference between two similar hosts suggests a raw measurement, such as MiB. */
#define POINTS_APART_MAX ((milli)1000 * SHARED_POINT)

#define WHICH_FLEET                                                                                \
    " (the check calls each hook once on a small cluster without tags, even if the trigger "       \
    "returns false)"

/* Gives a value to each metric that specimen.json omits, so that a policy may compute with it. */
static void complete_metrics(struct model *m)
{
#define X(member, wire, type, ...)                                                                 \
    if (item->member == QUANTITY_UNKNOWN)                                                          \
        item->member = METRIC_SCALE_##type;
    for (struct model_host *item = m->hosts; item < m->hosts + m->n_hosts; item++) {
        HOST_METRICS(X)
    }
    for (struct model_vm *item = m->vms; item < m->vms + m->n_vms; item++) {
        VM_METRICS(X)
    }
#undef X
}

/* What the search asks. */
static void try_choice(struct evaluation *e)
{
    char why[FIT_TEXT_MAX];
    struct planner_verdict v;
    struct err err; /* failures are read from the health of the hooks */
    bool yes, *marks = xcalloc((size_t)MAX(e->model->n_hosts, e->model->n_vms), sizeof *marks);
    hook_trigger(&e->hooks, &yes, why, NULL);
    if (e->policy.has[HOOK_SOURCES])
        hook_sources(&e->hooks, marks, NULL);
    hook_select(&e->hooks, TRIAL_FROM, marks, NULL);
    hook_judge(&e->hooks, API_SNAPSHOT, TRIAL_VM, TRIAL_TO, JUDGE_REASON, &v);
    if (hook_objective(&e->hooks, &e->objective, &err) == 0)
        evaluation_numbers(e, NULL, &err);
    evaluation_add_rules(e, &e->hooks, &err);
    free(marks);
}

static int ignore_move(void *ctx _unused_, const struct api_move *move _unused_)
{
    return MODEL_NONE;
}

static bool ignore_power(void *ctx _unused_, const struct api_power *request _unused_)
{
    return false;
}

static bool ignore_vm_power(void *ctx _unused_, const struct api_vm_power *request _unused_)
{
    return false;
}

static void try_prefer(struct evaluation *e, json_t *warnings)
{
    milli used, empty;
    if (hook_prefer(&e->hooks, TRIAL_VM, TRIAL_TO, &used, NULL) < 0 || used == QUANTITY_UNKNOWN)
        return;
    /* This call only compares, and must not fail a policy that is already in use. */
    const struct hook_health health = e->policy.health[HOOK_PREFER];
    int rc = hook_prefer(&e->hooks, TRIAL_VM, TRIAL_EMPTY, &empty, NULL);
    e->policy.health[HOOK_PREFER] = health;
    if (rc == 0 && empty != QUANTITY_UNKNOWN && llabs(used - empty) > POINTS_APART_MAX)
        effects_say(warnings,
                    "%s:%d: prefer rates two similar hosts %lld points apart, which outweighs "
                    "other policies; divide the result so that 1 point is worth a migration",
                    e->policy.file, e->policy.line[HOOK_PREFER],
                    llabs(used - empty) / SHARED_POINT);
}

/* Calls allow, prefer and limits whatever the policy's scope and schedule are. */
static void try_shared_hooks(struct evaluation *e, const char *why, const char *goal,
                             json_t *warnings)
{
    if (!policy_has_shared_hooks(&e->policy))
        return;
    _cleanup_(evaluation_done) struct evaluation other = {
        .req = e->req, .clock = e->clock, .model = e->model};
    struct hook_limit limits[HOOK_LIMITS_MAX];
    struct hook_limit_entry entry;
    struct planner_verdict verdict;
    int n;
    if (evaluation_load(&other, &(struct err){0}) < 0)
        return;
    api_set_why(other.api, why, goal);
    hook_limits(&other.hooks, limits, &n, NULL);
    for (int i = 0; i < n; i++) {
        hook_limit_entry(&other.hooks, &limits[i], OF_HOSTS, TRIAL_TO, &entry, NULL);
        hook_limit_entry(&other.hooks, &limits[i], OF_VMS, TRIAL_VM, &entry, NULL);
    }
    api_lift(other.api, TRIAL_VM);
    hook_allow(&other.hooks, TRIAL_VM, TRIAL_TO, &verdict, NULL);
    try_prefer(&other, warnings);
    for (int h = 0; h < HOOK_COUNT; h++)
        if (other.policy.health[h].errors > 0)
            e->policy.health[h] = other.policy.health[h];
}

/* What is asked about a plan. */
static int try_plan(struct evaluation *e, struct err *err)
{
    const struct planner_move move = {TRIAL_VM, TRIAL_TO};
    struct planner_problem p = {.model = e->model,
                                .mode = PLANNER_MOVES,
                                .now = e->now,
                                .moves = &move,
                                .n_moves = 1,
                                .n_plus = QUANTITY_UNKNOWN,
                                .seed = e->seed};
    int rc = planner_run(&p, &e->result, err);
    if (rc < 0)
        return rc;
    REQUIRE(e->result->n_actions == 1);
    char why[FIT_TEXT_MAX];
    bool yes;
    struct permit permit;
    struct planner_refusal refusal = {.vm = TRIAL_VM, .host = MODEL_NONE, .code = "NO_HOST"};
    hook_permit(&e->hooks, &e->result->actions[0], &permit);
    hook_migration(&e->hooks, &e->result->actions[0]);
    if (e->policy.has[HOOK_ACCEPT])
        hook_accept(&e->hooks, e->result, &yes, why, NULL);
    if (e->policy.has[HOOK_UNPLACEABLE])
        hook_unplaceable(&e->hooks, &refusal);
    json_decref(hook_verify(&e->hooks, e->result));
    return 0;
}

/* May it come of what this fleet lacks? So say Lua itself and its library of a nil, but for one
 * that is called: functions are no data. */
static bool is_perhaps_nil(const char *message)
{
    if (strstr(message, ": the VM is ") != NULL || strstr(message, "c:move: ") != NULL ||
        strstr(message, ": the host is ") != NULL)
        return strstr(message, " is nil;") != NULL;
    if (strstr(message, ": attempt to ") != NULL)
        return strstr(message, "nil") != NULL && strstr(message, ": attempt to call ") == NULL;
    if (strstr(message, ": bad argument ") != NULL)
        return strstr(message, "(no value)") == NULL;
    return strstr(message, "assertion failed") != NULL;
}

/* A schedule only says when c.window is open: what follows from it is the policy's to say. */
static bool never_looks_at_window(const struct evaluation *e)
{
    return e->policy.has_schedule && e->policy.has[HOOK_TRIGGER] &&
           strstr(e->req->policy, "window") == NULL;
}

/* Returns true if the policy triggers and selects the test host as a source when that host has this
 * state. Each call uses a new sandbox, because a policy could remember an earlier call. */
static bool takes_source(const struct worker_request *req, struct sandbox_clock *clock,
                         enum host_state state)
{
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err;
    if (model_parse(req->snapshot, req->snapshot_len, &m, &err) < 0)
        return false;
    complete_metrics(m);
    m->hosts[TRIAL_FROM].state = state;
    _cleanup_(evaluation_done) struct evaluation e = {.req = req, .clock = clock, .model = m};
    _cleanup_(freep) bool *is_source = xcalloc((size_t)m->n_hosts, sizeof *is_source);
    char why[FIT_TEXT_MAX];
    bool triggered = false;
    return evaluation_load(&e, &err) == 0 && hook_trigger(&e.hooks, &triggered, why, &err) == 0 &&
           triggered && e.policy.has[HOOK_SOURCES] &&
           hook_sources(&e.hooks, is_source, &err) == 0 && is_source[TRIAL_FROM];
}

int policy_trial(const struct worker_request *req, struct sandbox_clock *clock, json_t **ret,
                 struct err *err)
{
    struct worker_request with = *req;
    with.snapshot = (const char *)specimen_json;
    with.snapshot_len = specimen_json_len;
    _cleanup_(evaluation_done) struct evaluation e = {.req = &with, .clock = clock};
    int rc = evaluation_load(&e, err);
    if (rc < 0)
        return rc;
    complete_metrics(e.model);
    try_choice(&e);
    hook_plan(&e.hooks, &(struct api_mover){ignore_move, ignore_power, ignore_vm_power, NULL, NULL},
              NULL);
    if (!sandbox_is_spent(e.sandbox) && (rc = api_save_memory(e.api, &e.memory, err)) < 0)
        return rc;
    _cleanup_json_ json_t *of_hooks = json_array();
    try_shared_hooks(&e, "policy", "consolidate", of_hooks);
#define X(name, text) try_shared_hooks(&e, text, NULL, of_hooks);
    SHARED_WHYS(X)
#undef X
    if ((rc = try_plan(&e, err)) < 0)
        return rc;
    _cleanup_json_ json_t *warnings = evaluation_warnings(&e);
    json_array_extend(warnings, of_hooks);
    for (int h = 0; h < HOOK_COUNT; h++) {
        const char *message = e.policy.health[h].last_error;
        if (message[0] == '\0')
            continue;
        if (!is_perhaps_nil(message))
            return err_set(err, ERR_POLICY, "%s", message);
        json_array_append_new(warnings, json_sprintf("%s" WHICH_FLEET, message));
    }
    if (never_looks_at_window(&e))
        json_array_append_new(
            warnings,
            json_sprintf(
                "%s: the policy has a schedule but never reads c.window, so it can act at any time",
                req->policy_name));
    effects_find_idle_hooks(&e, warnings);
    effects_find_pitfalls(&e.policy, warnings);
    effects_find_slips(&e.policy, warnings);
    _cleanup_json_ json_t *manifest = policy_manifest(&e.policy);
    json_t *affects = json_array();
    effects_describe(&e, affects);
    json_object_set_new(manifest, "affects", affects);
    if (e.policy.description[0] != '\0')
        json_object_set_new(manifest, "description", json_string(e.policy.description));
    json_object_set_new(manifest, "parameters", policy_parameters(&e.policy));
    if (effects_check_time_zones(&e.policy, manifest, err) < 0)
        return -(int)err->code;
    if (strcmp(e.policy.class, "drain") == 0)
        json_object_set_new(manifest, "empties_draining_hosts",
                            json_boolean(takes_source(&with, clock, HOST_DRAINING) &&
                                         !takes_source(&with, clock, HOST_UP)));
    *ret = json_pack("{s:O, s:O}", "manifest", manifest, "warnings", warnings);
    return 0;
}
