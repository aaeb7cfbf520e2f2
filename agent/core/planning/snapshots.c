/* snapshots.c - adjusts the fleet for each purpose, and builds the jobs of the worker from it. */
#include "agent/core/arbiter/approval_rules.h"
#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/scopes.h"
#include "agent/core/base/future_snapshot.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/departure.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/planning.h"
#include "agent/core/planning/schedules.h"
#include "agent/core/state/automation.h"
#include "planner/core/model/model.h"
#include "planner/core/plan_request.h"

#define SEED_RANGE 1000000000 /* a seed is a number that JSON and Lua hold exactly */

static void limit_plan_size(json_t *doc)
{
    json_t *limits = json_object_get(doc, "limits");
    json_object_set_new(limits, "plan_actions", json_integer(PLAN_MOVES_MAX));
    json_object_set_new(limits, "plan_bytes", json_integer(PLAN_BODY_MAX));
}

/* A standing order approves a plan only as a whole, so shutdowns and starts come in parts. */
static void add_order_budgets(const struct step *s, const struct state *state, json_t *doc)
{
    _cleanup_(freep) struct automation *orders = NULL;
    _cleanup_json_ json_t *budgets = json_object();
    size_t n = automation_list(state, s->now.wall, &orders);
    for (const struct automation *a = orders; a < orders + n; a++) {
        if (a != automation_of(orders, n, a->policy) || a->state < AUTOMATION_EXPIRING)
            continue;
        unsigned used = state_count_order_actions(state, a->vote->key, s->now.wall);
        json_object_set_new(budgets, a->policy,
                            json_integer(a->moves_per_hour - MIN(used, a->moves_per_hour)));
    }
    if (json_object_size(budgets) > 0)
        json_object_set(json_object_get(doc, "decision_state"), "order_budgets", budgets);
}

/* Adds a drain's own limit on concurrent migrations. */
static void limit_drain(struct fleet_model *fleet, const struct state *state)
{
    json_t *limits = json_object_get(fleet->terms, "limits");
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(state_admin(state), &hosts); i-- > 0;) {
        Skein__HostAdmin *host = hosts[i];
        const struct model_host *planned = fleet_find_host(fleet, host->host);
        if (planned != NULL && planned->state == HOST_CORDONED)
            continue; /* another plan is draining it */
        if (host->has_concurrency && admin_drains(state_admin(state), host->host) &&
            host->concurrency < json_integer_value(json_object_get(limits, "total")))
            json_object_set_new(limits, "total", json_integer(host->concurrency));
    }
}

/* Who asks for a move by name knows that the last one failed. */
void planning_drop_back_off(json_t *snapshot)
{
    json_t *rules = json_object_get(snapshot, "rules");
    for (size_t i = json_array_size(rules); i-- > 0;)
        if (starts_with(text_of(json_array_get(rules, i), "name"), MODEL_BACK_OFF))
            json_array_remove(rules, i);
}

void planning_mark_unknown_hosts(const struct step *s, const struct view *view,
                                 const json_t *drained, struct fleet_model *fleet)
{
    FOR_EACH_FLEET_HOST (h, fleet) {
        if (h->state != HOST_UP && h->state != HOST_CORDONED && h->state != HOST_DRAINING)
            continue;
        const struct view_host *host = view_find(view, h->name);
        if (reports_leader_lacks_list(host))
            h->state = HOST_UNKNOWN;
        /* No VM can leave such a host, and a drain's fallback must not stop its VMs for that. */
        bool drains = h->state == HOST_DRAINING || json_list_contains(drained, h->name);
        if (drains && reports_hypervisor_is_down(host, s))
            h->state = HOST_UNKNOWN;
    }
}

static void keep_moved_vms(const struct step *s, const struct state *state,
                           struct fleet_model *fleet)
{
    FOR_EACH_PLAN (p, state) {
        json_t *uuids = json_array();
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (!plan_move_is_power(i->move) && term_has_just_acted(s, i, LEADER_COOLDOWN_MS))
                json_array_append_new(uuids, json_string(i->move->uuid));
        claims_keep_vms(fleet, p, uuids);
    }
}

struct fleet_model *planning_build_fleet(const struct planning *planning, const struct step *s,
                                         const struct view *view, const struct state *state,
                                         const struct purpose *purpose, uint64_t seed,
                                         struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_build(view, state, s, seed);
    bool previews_drain = purpose->request != NULL && purpose->request->kind == PLAN_KIND_DRAIN;
    planning_mark_unknown_hosts(s, view, previews_drain ? purpose->request->hosts : NULL, fleet);
    planning_add_guards(planning, state, fleet->terms);
    add_order_budgets(s, state, fleet->terms);
    reservations_put(planning->reservations, view, s->now.mono, fleet->terms);
    const struct arbiter a = planning_get_arbiter(planning, s, view, state);
    planning_add_reservations_to_snapshot(&a, purpose, fleet->terms);
    if (purpose->policy != NULL)
        planning_allow_wake_retests(state, fleet);
    planning_add_host_power_info(planning, s, state, fleet);
    FOR_EACH_FLEET_HOST (h, fleet)
        if (purpose->terms.without_wakes && h->state == HOST_STANDBY)
            h->can_wake = TRI_NO;
    departure_mark_fleet(s, view, state, fleet);
    if (purpose->policy != NULL && planning_is_drain_policy(planning, purpose->policy))
        planning_mark_late_hosts(s, state, fleet);
    if (purpose->policy != NULL)
        planning_forbid_failed_standbys(s, state, fleet);
    if (purpose->request != NULL &&
        planning_apply_what_if_changes(fleet, purpose->request, err) < 0)
        return NULL;
    if (purpose->asked)
        planning_drop_back_off(fleet->terms);
    else if (purpose->policy != NULL)
        schedules_add_stopping_vms(planning, s, fleet);
    /* The hosts and the voters of 0.7.0 refuse such plans. */
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8) {
        json_t *decision_state = json_object_get(fleet->terms, "decision_state");
        json_object_set_new(decision_state, "starts_copy_no_disks", json_true());
        json_object_set_new(decision_state, "starts_obey_cordons", json_true());
    }
    if (purpose->policy != NULL)
        fleet_add_alerts(fleet, state, purpose->policy, &s->now);
    if (purpose->policy != NULL || purpose->drains)
        limit_plan_size(fleet->terms);
    if (purpose->terms.priority != 0)
        claims_mark_fleet(&a, purpose->terms.priority, fleet);
    if (purpose->terms.without_moved_vms)
        keep_moved_vms(s, state, fleet);
    if (purpose->policy != NULL && (purpose->terms.priority != 0 || previews_drain))
        scopes_mark_fleet(&a, purpose->policy, purpose->terms.priority, fleet);
    if (purpose->policy != NULL)
        approval_rules_add_to_snapshot(&a, fleet->terms);
    if (purpose->drains) {
        limit_drain(fleet, state);
        planning_roll_prefer(state, fleet);
    }
    return TAKE_PTR(fleet);
}

static int freeze(const struct planning *planning, struct step *s, const struct view *view,
                  const struct state *state, const struct purpose *purpose, struct evaluation *e,
                  struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_build_fleet(planning, s, view, state, purpose, e->seed, err);
    if (fleet == NULL)
        return -(int)err->code;
    if (snapshot_text(fleet, view, s->now, &e->snapshot, &e->snapshot_len, err) < 0)
        return err_wrap(err, "snapshot");
    hash_domain_hex(SNAPSHOT_SCHEMA, e->snapshot, e->snapshot_len, e->snapshot_digest);
    return 0;
}

struct freeze_input {
    const struct planning *planning;
    struct step *s;
    const struct view *view;
    const struct state *state;
    const struct purpose *purpose;
    const struct evaluation *evaluation;
};

/* Freezes the fleet. First replaces a preview's request with a copy that lists the protected VMs,
 * which requires reading the definition of every VM. */
static int complete_and_freeze(const struct freeze_input *in, struct evaluation *e, struct err *err)
{
    struct purpose purpose = *in->purpose;
    struct plan_request request;
    if (purpose.request != NULL && purpose.request->preview && purpose.request->vms == NULL) {
        json_t *completed = json_copy(e->request);
        json_decref(e->request);
        e->request = completed;
        planning_add_protected_vms_to_request(in->state, completed);
        if (plan_request_parse(completed, &request, err) < 0)
            return -(int)err->code;
        purpose.request = &request;
    }
    return freeze(in->planning, in->s, in->view, in->state, &purpose, e, err);
}

static int freeze_in_task(void *input, struct buf *result, struct err *err)
{
    const struct freeze_input *in = input;
    struct evaluation e = {.seed = in->evaluation->seed,
                           .request = json_incref(in->evaluation->request)};
    int rc = complete_and_freeze(in, &e, err);
    if (rc == 0)
        future_snapshot_pack(&e, result);
    json_decref(e.request);
    return rc;
}

static bool has_fixed_seed(const struct plan_request *request)
{
    return request->kind == PLAN_KIND_WAVE || request->kind == PLAN_KIND_SPREAD;
}

/* Creates an evaluation with a new snapshot. If that fails, so does the evaluation. */
static struct evaluation *new_evaluation(const struct planning *planning, struct step *s,
                                         const struct view *view, const struct state *state,
                                         const struct purpose *purpose, json_t *doc)
{
    const struct plan_request *request = purpose->request;
    struct evaluation *e = xcalloc(1, sizeof *e);
    e->seed = step_random(s) % SEED_RANGE;
    if (purpose->drains || (request != NULL && has_fixed_seed(request)))
        e->seed = PLAN_REQUEST_SEED;
    e->at = moment_world(&s->now);
    e->class = "user";
    e->request = json_incref(doc);
    struct freeze_input input = {planning, s, view, state, purpose, e};
    size_t n_vms = MAX(view_count_vms(view), ha_count_vms(state_ha(state)));
    e->future = future_snapshot_start(s, n_vms, freeze_in_task, &input);
    return e;
}

struct evaluation *question_make(const struct planning *planning, struct question *q,
                                 struct step *s, const struct view *view, const struct state *state,
                                 const char *policy, bool asked)
{
    const struct purpose purpose = {.policy = policy,
                                    .drains = planning_is_drain_policy(planning, policy),
                                    .asked = asked,
                                    .terms = q->terms};
    return new_evaluation(planning, s, view, state, &purpose, NULL);
}

void planning_put_policy(const struct planning *planning, const struct evaluator *e,
                         const struct state *state, struct evaluation *question)
{
    size_t len;
    char digest[HASH_HEX_SIZE];
    const char *source = planning_get_source(planning, e, state, &len, digest);
    question->policy = xstrdup(e->policy);
    question->source = source != NULL ? xmemdup(source, len) : NULL;
    question->source_len = source != NULL ? len : 0;
    question->shadow = e->in_shadow;
}

static bool is_asked_by_name(const struct plan_request *request)
{
    return request->kind == PLAN_KIND_MOVES &&
           (request->class == NULL || work_kind_of_class(request->class) != WORK_RESTORE);
}

/* Returns the priority with which the request is planned around claims, or 0 if it is not. */
static unsigned get_request_priority(const struct plan_request *request)
{
    bool moves_vms = request->kind == PLAN_KIND_MOVES || request->kind == PLAN_KIND_WAVE ||
                     request->kind == PLAN_KIND_START || request->kind == PLAN_KIND_SPREAD;
    if (request->preview || request->class == NULL || !moves_vms)
        return 0;
    return work_get(work_kind_of_class(request->class))->priority;
}

int planning_build_job(const struct planning *planning, struct step *s, const struct view *view,
                       const struct state *state, json_t *doc, struct evaluation **ret,
                       struct err *err)
{
    struct plan_request request;
    if (plan_request_parse(doc, &request, err) < 0)
        return -(int)err->code;
    const struct evaluator *drainer = planning_get_drain_policy_evaluator(planning);
    bool drains = plan_request_uses_drain_policy(&request);
    const struct purpose purpose = {.policy = drains ? drainer->policy : NULL,
                                    .request = &request,
                                    .drains = drains,
                                    .asked = is_asked_by_name(&request),
                                    .terms.priority = get_request_priority(&request)};
    struct evaluation *e = new_evaluation(planning, s, view, state, &purpose, doc);
    if (drains)
        planning_put_policy(planning, drainer, state, e);
    *ret = e;
    return 0;
}

struct evaluation *planning_build_policy_preview(const struct planning *planning, struct step *s,
                                                 const struct view *view, const struct state *state,
                                                 json_t *request, const struct evaluation *version)
{
    const struct purpose purpose = {.policy = version->policy,
                                    .drains = planning_is_drain_policy(planning, version->policy)};
    struct evaluation *e = new_evaluation(planning, s, view, state, &purpose, request);
    e->policy = xstrdup(version->policy);
    e->source = xmemdup(version->source, version->source_len);
    e->source_len = version->source_len;
    return e;
}
