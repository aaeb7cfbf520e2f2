/* leader/evaluate.c - when a policy is asked, and the frozen snapshot that goes with each question.
 */

#include "agent/core/arbiter/claims.h"
#include "agent/core/arbiter/scopes.h"
#include "agent/core/base/future_snapshot.h"
#include "agent/core/leader/departure.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/needed.h"
#include "agent/core/leader/protection.h"
#include "agent/core/model/snapshot.h"
#include "planner/core/model/model.h"
#include "planner/core/plan_request.h"

#define SEED_RANGE 1000000000 /* a seed is a number that JSON and Lua hold exactly */

void leader_question_forget(struct question *q)
{
    q->token = 0;
    snapshot_release(TAKE_PTR(q->snapshot), TAKE_PTR(q->snapshot_holders));
    future_snapshot_release(TAKE_PTR(q->future));
    q->check = NULL;
}

void leader_question_take_snapshot(struct question *q)
{
    if (q->future == NULL)
        return;
    snapshot_release(q->snapshot, q->snapshot_holders);
    q->snapshot = q->future->text;
    q->snapshot_len = q->future->len;
    q->snapshot_holders = snapshot_share(&q->future->holders);
    memcpy(q->snapshot_digest, q->future->digest, sizeof q->snapshot_digest);
    future_snapshot_release(TAKE_PTR(q->future));
}

void leader_question_done(struct question *q)
{
    leader_question_forget(q);
    free(q->outcome);
    free(q->health);
    json_decref(q->refused);
}

static void reset(struct question *q, const struct step *s)
{
    leader_question_forget(q);
    q->next = s->now.mono;
    q->failures = 0;
}

void leader_evaluators_reset(struct leader *d, struct step *s)
{
    for (size_t i = 0; i < d->n_evaluators; i++) {
        struct evaluator *e = &d->evaluators[i];
        reset(&e->q, s);
        e->disagreed = 0;
        e->wanted = 0;
        e->blocked = false;
        e->blocked_since = 0;
        e->digest[0] = e->broken[0] = e->heard[0] = '\0';
        e->proven = false;
    }
    reset(&d->requests.q, s);
}

void leader_evaluate_now(struct leader *d)
{
    for (size_t i = 0; i < d->n_evaluators; i++)
        d->evaluators[i].q.next = 0;
}

bool leader_time_known(const struct leader *d, const struct step *s)
{
    return !d->conf->simulated || s->now.clock.speed_milli != 0;
}

bool leader_data_fresh(const struct leader *d, const struct step *s, const struct view *view,
                       const struct state *state, size_t *ret_fresh, size_t *ret_all)
{
    size_t fresh = 0, sleep = 0, absent = 0;
    FOR_EACH_VIEW_HOST (h, view) {
        fresh += h->detail_mono != 0 && h->detail_mono >= d->trusted_since &&
                 view_fresh(h, s->now, d->conf->stale_after);
        bool sleeps = snapshot_sleeps(h, state, s);
        sleep += sleeps;
        /* Known from an earlier life alone: those that stay away must not stop all planning. */
        absent += !sleeps && !h->member && !h->linked && h->summary == NULL;
    }
    *ret_fresh = fresh;
    *ret_all = MAX(view_count(view) - sleep - absent, d->conf->n_voters);
    return 2 * fresh > *ret_all;
}

void leader_outcome(struct question *q, const struct step *s, const char *text)
{
    replace_copy(&q->outcome, text);
    q->at = s->now.wall;
}

static void limit_plan_size(json_t *doc)
{
    json_t *limits = json_object_get(doc, "limits");
    json_object_set_new(limits, "plan_actions", json_integer(PLAN_MOVES_MAX));
    json_object_set_new(limits, "plan_bytes", json_integer(PLAN_BODY_MAX));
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
void leader_drop_back_off(json_t *snapshot)
{
    json_t *rules = json_object_get(snapshot, "rules");
    for (size_t i = json_array_size(rules); i-- > 0;)
        if (starts_with(text_of(json_array_get(rules, i), "name"), MODEL_BACK_OFF))
            json_array_remove(rules, i);
}

struct fleet_model *leader_build_fleet(const struct leader *d, const struct step *s,
                                       const struct view *view, const struct state *state,
                                       const struct purpose *purpose, uint64_t seed,
                                       struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_build(view, state, s, seed);
    leader_guards(d, state, fleet->terms);
    reservations_put(d->reservations, view, s->now.mono, fleet->terms);
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    leader_add_reservations_to_snapshot(&a, purpose, fleet->terms);
    leader_add_host_power_info(d, s, state, fleet);
    FOR_EACH_FLEET_HOST (h, fleet)
        if (purpose->terms.without_wakes && h->state == HOST_STANDBY)
            h->can_wake = TRI_NO;
    departure_mark_fleet(s, view, state, fleet);
    if (purpose->policy != NULL)
        leader_forbid_failed_standbys(s, state, fleet);
    if (purpose->request != NULL && leader_apply_what_if_changes(fleet, purpose->request, err) < 0)
        return NULL;
    if (purpose->asked)
        leader_drop_back_off(fleet->terms);
    if (purpose->policy != NULL)
        fleet_add_alerts(fleet, state, purpose->policy, &s->now);
    if (purpose->policy != NULL || purpose->drains)
        limit_plan_size(fleet->terms);
    if (purpose->terms.priority != 0)
        claims_mark_fleet(&a, purpose->terms.priority, fleet);
    bool previews_drain = purpose->request != NULL && purpose->request->kind == PLAN_KIND_DRAIN;
    if (purpose->policy != NULL && (purpose->terms.priority != 0 || previews_drain))
        scopes_mark_fleet(&a, purpose->policy, purpose->terms.priority, fleet);
    if (purpose->drains) {
        limit_drain(fleet, state);
        leader_roll_prefer(state, fleet);
    }
    return TAKE_PTR(fleet);
}

static int freeze(const struct leader *d, struct step *s, const struct view *view,
                  const struct state *state, const struct purpose *purpose, struct evaluation *e,
                  struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        leader_build_fleet(d, s, view, state, purpose, e->seed, err);
    if (fleet == NULL)
        return -(int)err->code;
    if (snapshot_text(fleet, view, s->now, &e->snapshot, &e->snapshot_len, err) < 0)
        return err_wrap(err, "snapshot");
    hash_domain_hex(SNAPSHOT_SCHEMA, e->snapshot, e->snapshot_len, e->snapshot_digest);
    return 0;
}

struct freeze_input {
    const struct leader *d;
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
        leader_add_protected_vms_to_request(in->state, completed);
        if (plan_request_parse(completed, &request, err) < 0)
            return -(int)err->code;
        purpose.request = &request;
    }
    return freeze(in->d, in->s, in->view, in->state, &purpose, e, err);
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

/* Creates an evaluation with a new snapshot. Returns NULL if the snapshot cannot be built. */
static struct evaluation *new_evaluation(const struct leader *d, struct step *s,
                                         const struct view *view, const struct state *state,
                                         const struct purpose *purpose, json_t *doc,
                                         struct err *err)
{
    const struct plan_request *request = purpose->request;
    struct evaluation *e = xcalloc(1, sizeof *e);
    e->seed = step_random(s) % SEED_RANGE;
    if (purpose->drains || (request != NULL && request->kind == PLAN_KIND_WAVE))
        e->seed = PLAN_REQUEST_SEED;
    e->at = moment_world(&s->now);
    e->class = "user";
    e->request = json_incref(doc);
    struct freeze_input input = {d, s, view, state, purpose, e};
    size_t n_vms = MAX(view_count_vms(view), ha_count_vms(state_ha(state)));
    if (task_is_worthwhile(s, n_vms)) {
        e->future = future_snapshot_start(s, n_vms, freeze_in_task, &input);
        return e;
    }
    if (complete_and_freeze(&input, e, err) == 0)
        return e;
    evaluation_free(e);
    return NULL;
}

struct evaluation *leader_question_make(const struct leader *d, struct question *q, struct step *s,
                                        const struct view *view, const struct state *state,
                                        const char *policy, bool asked)
{
    const struct purpose purpose = {.policy = policy,
                                    .drains = leader_is_drain_policy(d, policy),
                                    .asked = asked,
                                    .terms = q->terms};
    struct err err;
    struct evaluation *question = new_evaluation(d, s, view, state, &purpose, NULL, &err);
    if (question == NULL) {
        leader_outcome(q, s, err.msg);
        q->failures++;
    }
    return question;
}

static void put_policy(const struct leader *d, const struct evaluator *e, const struct state *state,
                       struct evaluation *question)
{
    size_t len;
    char digest[HASH_HEX_SIZE];
    const char *source = leader_source(d, e, state, &len, digest);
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
    if (request->preview || request->class == NULL || request->kind != PLAN_KIND_MOVES)
        return 0;
    return work_get(work_kind_of_class(request->class))->priority;
}

int leader_build_planning_job(const struct leader *d, struct step *s, const struct view *view,
                              const struct state *state, json_t *doc, struct evaluation **ret,
                              struct err *err)
{
    struct plan_request request;
    if (plan_request_parse(doc, &request, err) < 0)
        return -(int)err->code;
    const struct evaluator *drainer = leader_get_drain_policy_evaluator(d);
    bool drains = plan_request_uses_drain_policy(&request);
    const struct purpose purpose = {.policy = drains ? drainer->policy : NULL,
                                    .request = &request,
                                    .drains = drains,
                                    .asked = is_asked_by_name(&request),
                                    .terms.priority = get_request_priority(&request)};
    struct evaluation *e = new_evaluation(d, s, view, state, &purpose, doc, err);
    if (e == NULL)
        return -(int)err->code;
    if (drains)
        put_policy(d, drainer, state, e);
    *ret = e;
    return 0;
}

int leader_build_policy_preview(const struct leader *d, struct step *s, const struct view *view,
                                const struct state *state, json_t *request,
                                const struct evaluation *version, struct evaluation **ret,
                                struct err *err)
{
    const struct purpose purpose = {.policy = version->policy,
                                    .drains = leader_is_drain_policy(d, version->policy)};
    struct evaluation *e = new_evaluation(d, s, view, state, &purpose, request, err);
    if (e == NULL)
        return -(int)err->code;
    e->policy = xstrdup(version->policy);
    e->source = xmemdup(version->source, version->source_len);
    e->source_len = version->source_len;
    *ret = e;
    return 0;
}

void leader_question_ask(struct question *q, struct step *s, struct evaluation *question)
{
    q->snapshot = question->snapshot;
    q->snapshot_holders = snapshot_share(&question->snapshot_holders);
    q->snapshot_len = question->snapshot_len;
    q->future = future_snapshot_share(question->future);
    q->seed = question->seed;
    memcpy(q->snapshot_digest, question->snapshot_digest, sizeof q->snapshot_digest);
    q->asked = s->now.mono;
    q->token = effect_evaluate(s, OWNER_LEADER, question);
}

static bool sees_alerts(const struct state *state, const char *policy, msec wall)
{
    Skein__Alert *const *alerts = NULL;
    for (size_t i = state_alerts(state, &alerts); i-- > 0;)
        if (state_alert_fires(alerts[i], wall) &&
            state_admits_alerts(state, alerts[i]->person, alerts[i]->host, policy, wall))
            return true;
    return false;
}

/* A new evaluation of q's snapshot. */
static struct evaluation *copy_question(struct question *q, const struct step *s)
{
    struct evaluation *question = xcalloc(1, sizeof *question);
    *question = (struct evaluation){.snapshot = q->snapshot,
                                    .snapshot_holders = snapshot_share(&q->snapshot_holders),
                                    .snapshot_len = q->snapshot_len,
                                    .future = future_snapshot_share(q->future),
                                    .class = "user",
                                    .seed = q->seed,
                                    .at = moment_world(&s->now)};
    memcpy(question->snapshot_digest, q->snapshot_digest, sizeof question->snapshot_digest);
    return question;
}

static bool has_binding_plan(const struct arbiter *a, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state)
        if (claims_bind_capacity(a, p, WORK_PRIORITY_FIRST) && strcmp(p->body->policy, policy) == 0)
            return true;
    return false;
}

/* Sends the policy to the worker for evaluation. Snapshots are slow to build, so the policies of
 * one tick share *shared, except those that use alerts, plan drains or have terms of their own. */
static void ask(const struct leader *d, struct evaluator *e, struct step *s,
                const struct view *view, const struct state *state, struct question **shared)
{
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    bool shares = !e->q.is_replanning && !leader_is_drain_policy(d, e->policy) &&
                  !sees_alerts(state, e->policy, s->now.wall) && !has_binding_plan(&a, e->policy);
    if (!e->q.is_replanning)
        e->q.terms = proposal_get_first_terms(&a, e->policy);
    e->q.is_replanning = false;
    struct evaluation *question =
        shares && *shared != NULL
            ? copy_question(*shared, s)
            : leader_question_make(d, &e->q, s, view, state, e->policy, false);
    if (shares && question != NULL)
        *shared = &e->q;
    if (question == NULL)
        return;
    put_policy(d, e, state, question);
    leader_question_ask(&e->q, s, question);
}

/* A drain measures nothing that has to settle: only what was seen before the moves must be gone. */
static msec settle_time(const struct leader *d, const char *policy)
{
    return leader_is_drain_policy(d, policy) ? 0 : LEADER_SETTLE_MS;
}

static bool anything_drains(const struct state *state)
{
    Skein__HostAdmin *const *hosts = NULL;
    for (size_t i = admin_hosts(state_admin(state), &hosts); i-- > 0;)
        if (admin_drains(state_admin(state), hosts[i]->host))
            return true;
    return false;
}

bool leader_lately(const struct step *s, msec wall, msec world_time)
{
    msec world = hv_clock_at(&s->now.clock, wall);
    return is_within(moment_world(&s->now), world, world_time) ||
           is_within(s->now.wall, wall, LEADER_SEEN_MS);
}

/* A policy whose plan ran until just now waits for what the plan does: a host cools for
 * minutes after its guests left, and what is measured meanwhile would ask for too much. That takes
 * the world's time; that agents see it and say so takes real time, too. The plan, or NULL. */
static const struct plan *settling(const struct leader *d, const struct step *s,
                                   const struct state *state, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        bool carried_out = p->state == SKEIN__PLAN_STATE__PLAN_SUCCEEDED ||
                           p->state == SKEIN__PLAN_STATE__PLAN_PARTIAL ||
                           p->state == SKEIN__PLAN_STATE__PLAN_FAILED;
        if (carried_out && strcmp(p->body->policy, policy) == 0 &&
            leader_lately(s, p->changed_at, settle_time(d, policy)))
            return p;
    }
    return NULL;
}

const struct plan_move *leader_find_unreported_migration(const struct step *s,
                                                         const struct view *view,
                                                         const struct state *state)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (leader_has_just_migrated(s, item) && view_vm(view, item->move->uuid, NULL) == NULL)
                return item->move;
        }
    return NULL;
}

/* A host that is drained and has told this planner nothing of its VMs yet: what was heard of it
 * before is old, and the plan would leave some behind. NULL: none, or it takes too long. */
static const char *untold(const struct leader *d, const struct step *s, const struct view *view,
                          const struct state *state)
{
    Skein__HostAdmin *const *hosts;
    size_t n = admin_hosts(state_admin(state), &hosts);
    for (size_t i = 0; i < n && s->now.mono - d->began < 2 * LEADER_SEEN_MS; i++) {
        const struct view_host *h = view_find(view, hosts[i]->host);
        if (admin_drains(state_admin(state), hosts[i]->host) && h != NULL && view_reachable(h) &&
            h->detail_mono < d->began)
            return h->name;
    }
    return NULL;
}

const struct plan *leader_find_waiting(const struct state *state, const char *policy)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_waits(p->state) && strcmp(p->body->policy, policy) == 0)
            return p;
    return NULL;
}

/* A version that is new here starts with a clean record, and what the one before it proposed does
 * not stand any more: an approval or a standing order is for one version's plans. */
static void take_version(struct leader *d, struct step *s, struct evaluator *e,
                         const struct state *state)
{
    size_t len;
    char digest[HASH_HEX_SIZE];
    if (leader_source(d, e, state, &len, digest) == NULL || strcmp(digest, e->digest) == 0)
        return;
    memcpy(e->digest, digest, sizeof e->digest);
    json_decref(TAKE_PTR(e->memory));
    e->q.failures = e->disagreed = 0;
    e->guard_error.code = ERR_OK;
    e->wanted = 0;
    e->proven = false;
    const struct plan *waiting = e->in_shadow ? NULL : leader_find_waiting(state, e->policy);
    if (waiting == NULL || strcmp(waiting->body->policy_digest, digest) == 0)
        return;
    _cleanup_(freep) char *reason =
        xasprintf("policy %s has changed to version %.12s", e->policy, digest);
    leader_change(d, s, waiting, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
}

/* The version in shadow answers the same question as the active one has just been asked. */
static void ask_shadow(struct leader *d, struct step *s, struct evaluator *active,
                       const struct state *state)
{
    struct evaluator *e = leader_find_evaluator(d, active->policy, true);
    if (e == NULL || e->q.token != 0 || active->q.token == 0)
        return;
    take_version(d, s, e, state);
    struct evaluation *question = copy_question(&active->q, s);
    put_policy(d, e, state, question);
    leader_question_ask(&e->q, s, question);
}

/* Why this policy is not asked now; NULL: it is. To be freed. */
static char *waits_for(const struct leader *d, const struct step *s, const struct evaluator *e,
                       const struct view *view, const struct state *state)
{
    const Skein__Vote *pause = library_get_policy_pause_command(state_library(state));
    if (pause != NULL && !leader_is_drain_policy(d, e->policy))
        return xasprintf("paused by %s", pause->person);
    const struct plan_move *moved = leader_find_unreported_migration(s, view, state);
    if (moved != NULL)
        return xasprintf("%s has not reported VM %s yet, which has just arrived", moved->to,
                         moved->vm);
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    const struct plan *plan = scopes_find_plan_occupying_policy(&a, e->policy);
    if (plan != NULL)
        return xasprintf("plan %s is running", plan->body->id);
    plan = settling(d, s, state, e->policy);
    if (plan != NULL)
        return xasprintf("settling after plan %s", plan->body->id);
    const char *silent = leader_is_drain_policy(d, e->policy) ? untold(d, s, view, state) : NULL;
    return silent != NULL ? xasprintf("%s has not reported its VMs yet", silent) : NULL;
}

/* Each evaluation reads the whole fleet, so the interval grows to 12.5 s at 50,000 VMs. */
static msec get_drain_interval(const struct view *view)
{
    return MAX((msec)LEADER_RESEND_MS, (msec)view_count_vms(view) / 4);
}

static void tick_policy(struct leader *d, struct step *s, struct evaluator *e,
                        const struct view *view, const struct state *state,
                        struct question **shared)
{
    take_version(d, s, e, state);
    bool drains = anything_drains(state) || leader_rolling_update_awaits_wakeup(s, view, state);
    e->resting = (e->implicit && !drains) || leader_is_unused_drain_policy(d, e);
    e->q.next = s->now.mono + (e->resting ? LEADER_RESEND_MS : d->conf->evaluate_every);
    if (drains && leader_is_drain_policy(d, e->policy)) /* people wait for it */
        e->q.next = s->now.mono + MIN(d->conf->evaluate_every, get_drain_interval(view));
    if (e->resting) {
        e->q.failures = 0;
        return;
    }
    /* A host reports a surge before its VMs do. With their old loads, a relief moves too many. */
    msec reports_due = saturation_get_reports_due(&d->saturation, s);
    if (s->now.mono < reports_due && !leader_is_drain_policy(d, e->policy)) {
        e->q.next = reports_due;
        return;
    }
    _cleanup_(freep) char *waits = waits_for(d, s, e, view, state);
    if (waits != NULL) {
        leader_outcome(&e->q, s, waits);
        return;
    }
    ask(d, e, s, view, state, shared);
    ask_shadow(d, s, e, state);
}

/* An answer that never came. */
static void expire(struct question *q, const struct step *s)
{
    if (q->token == 0 || s->now.mono - q->asked < LEADER_EVALUATION_MS)
        return;
    leader_question_forget(q);
    q->failures++;
    leader_outcome(q, s, "the evaluation timed out");
}

void leader_evaluate(struct leader *d, struct step *s, const struct view *view,
                     const struct state *state)
{
    struct question *shared = NULL;
    size_t n_fresh, n_all;
    bool fresh = leader_data_fresh(d, s, view, state, &n_fresh, &n_all) && leader_time_known(d, s);
    for (size_t i = 0; i < d->n_evaluators; i++) {
        struct evaluator *e = &d->evaluators[i];
        expire(&e->q, s);
        if (e->in_shadow &&
            leader_find_evaluator(d, e->policy, false) != NULL) /* asked with the active version */
            continue;
        bool awaits_trial = e->trial.token != 0 || (leader_is_drain_policy(d, e->policy) &&
                                                    !leader_has_chosen_drain_policy(d));
        if (fresh && !awaits_trial && e->q.token == 0 && s->now.mono >= e->q.next) {
            tick_policy(d, s, e, view, state, &shared);
            d->explain_at = 0;
        }
    }
    expire(&d->requests.q, s);
    leader_requests_tick(d, s, view, state, fresh);
}
