#include "agent/core/needs/wake_duty.h"

#include <stdio.h>

#include "agent/core/needs/needs.h"
#include "agent/core/planning/air_probe.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/planning/power_pause.h"
#include "agent/core/planning/regular_wake.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/hosts.h"
#include "proto/json_read.h"

#define PROPOSAL_KEY "wake"
#define CHECK_EVERY_MS 1000
/* The pause after a search that woke no host. A snapshot costs more in a large cluster. */
#define SEARCH_PAUSE_MS 10000
#define SEARCH_PAUSE_MS_PER_HOST 30
#define RETRY_UNDER_LOAD_MS (5 * (msec)60000) /* shortens the back-off of a host that is needed */
#define CANCELLED_MS (60 * (msec)60000)       /* a user's cancellation holds for this long */
#define VOTER_LEAD_MS (15 * (msec)60000)      /* a slow server is up when the voter is replaced */
#define ROUTINE_WAKES_MAX 4                   /* at a time, which limits the inrush current */
#define ROUND_PERCENT 150 /* of the wake time: from a saturation to its relief */
#define SPARES_MAX 2      /* hosts that wake in addition if a relief is overdue */

struct wake_duty {
    struct question question;
    json_t *request;  /* owned; the last one */
    bool is_needed;   /* the request has yet to be planned */
    msec next_check;  /* mono */
    msec next_search; /* mono: for saturated hosts */
    msec next_named;  /* mono: for all other reasons */
    size_t n_expected;
    const char *description; /* see wake_duty_describe() */
};

/* A host in standby that no user keeps there, and that no plan is waking. */
struct candidate {
    const Skein__HostPower *power;
    const struct power_log_entry *log;
};

struct round {
    struct needs *needs;
    struct step *s;
    const struct view *view;
    const struct state *state;
    struct power_log log;
    struct candidate *candidates;
    size_t n_candidates, capacity, n_in_standby;
    json_t *expected; /* [NAME] of the hosts that are booting */
};

static void round_done(struct round *r)
{
    power_log_done(&r->log);
    free(r->candidates);
    json_decref(r->expected);
}

void wake_duty_free(struct needs *needs)
{
    struct wake_duty *duty = TAKE_PTR(needs->wake_duty);
    if (duty == NULL)
        return;
    question_done(&duty->question);
    json_decref(duty->request);
    free(duty);
}

const char *wake_duty_describe(const struct needs *needs)
{
    return needs->wake_duty != NULL ? needs->wake_duty->description : NULL;
}

/* ---- the hosts in standby ---- */

static const Skein__HostCapability *get_capability(const Skein__HostPower *power)
{
    return power->detail != NULL ? power->detail->capability : NULL;
}

static bool is_kept_in_standby(const struct round *r, const struct candidate *c)
{
    if (state_check_unasked_wake(r->state, c->power->host, &(struct err){0}) < 0)
        return true;
    return c->log->wake_cancelled_at != 0 &&
           term_is_recent(r->s, c->log->wake_cancelled_at, CANCELLED_MS);
}

static void list_hosts(struct round *r)
{
    power_log_init(&r->log, r->s, r->state);
    r->expected = json_array();
    Skein__HostPower *const *powers = NULL;
    size_t n_powers = state_powers(r->state, &powers);
    for (size_t i = 0; i < n_powers; i++) {
        Skein__HostPower *power = powers[i];
        const struct candidate c = {power, power_log_get(&r->log, power->host)};
        if (!power->asleep)
            continue;
        if (c.log->progress == WAKE_EXPECTED && c.log->wakes.count == 0)
            json_array_append_new(r->expected, json_string(power->host));
        if (!planning_host_is_in_standby(r->s, r->view, r->state, power->host))
            continue;
        r->n_in_standby++;
        if (c.log->progress == WAKE_NONE && !is_kept_in_standby(r, &c))
            ARRAY_APPEND(r->candidates, r->n_candidates, r->capacity, c);
    }
}

/* ---- the reasons: each function returns a new planning request, or NULL ---- */

/* Returns true if one round of wake-ups could have ended the saturation by now. The fastest host
 * decides, because a failed attempt can inflate the wake time of another. */
static bool is_relief_overdue(const struct round *r, msec saturated_for)
{
    for (size_t i = 0; i < r->n_candidates; i++) {
        msec wake_time = power_log_get_wake_time(r->state, r->candidates[i].power->host);
        msec least = timer_timeout(&r->s->now, SATURATION_LASTING_MS);
        msec round = MAX(wake_time * ROUND_PERCENT / 100, least);
        if (saturated_for >= hv_clock_span(&r->s->now.clock, round))
            return true;
    }
    return false;
}

/* A restarted agent cannot know when a saturation began, so it assumes that relief is overdue. */
static bool may_predate_agent(const struct round *r, const struct saturated_host *host)
{
    return host->duration >= SATURATION_LASTING_MS &&
           host->began - r->needs->planning->saturation.first_update <=
               r->needs->term->conf->stale_after;
}

/* An overdue relief shows that a wake-up has failed, that the saturation has hidden some demand, or
 * that a policy's limits exclude the hosts in use. Lists the hosts that no longer count, so that
 * spares wake now instead of in a third round. Empty running hosts always count, so a relief that
 * fails for another reason does not wake the whole cluster. */
static json_t *list_doubtful_hosts(const struct round *r)
{
    json_t *hosts = json_array();
    for (size_t i = 0; i < MIN(json_array_size(r->expected), (size_t)SPARES_MAX); i++)
        json_array_append(hosts, json_array_get(r->expected, i));
    _cleanup_(freep) struct automation *orders = NULL;
    if (automation_list(r->state, r->s->now.wall, &orders) == 0)
        return hosts; /* the relief may only be waiting for an approval */
    FOR_EACH_VIEW_HOST (host, r->view)
        if (view_active_vm(host) != NULL)
            json_array_append_new(hosts, json_string(host->name));
    return hosts;
}

static json_t *request_for_load(const struct round *r)
{
    const struct saturation *saturation = &r->needs->planning->saturation;
    _cleanup_json_ json_t *saturated = json_array(), *hosts = json_array();
    _cleanup_json_ json_t *unreliable = json_array();
    bool is_confirmed = false;
    msec longest = 0;
    for (size_t i = 0; i < saturation->n_hosts; i++) {
        if (saturation->hosts[i].kind != SATURATION_CPU)
            continue;
        json_array_append_new(saturated, json_string(saturation->hosts[i].name));
        longest = MAX(longest, saturation->hosts[i].duration);
        if (may_predate_agent(r, &saturation->hosts[i]))
            longest = INT64_MAX;
        is_confirmed = is_confirmed || saturation_is_confirmed(&saturation->hosts[i], r->s);
    }
    for (size_t i = 0; is_confirmed && i < r->n_candidates; i++) {
        const struct candidate *c = &r->candidates[i];
        if (c->log->wakes.count == 0)
            json_array_append_new(hosts, json_string(c->power->host));
        else if (!term_is_recent(r->s, (msec)c->log->wakes.last->ended_at_ms, RETRY_UNDER_LOAD_MS))
            json_array_append_new(unreliable, json_string(c->power->host));
    }
    if (json_array_size(hosts) + json_array_size(unreliable) == 0)
        return NULL;
    const char *first = json_string_value(json_array_get(saturated, 0));
    size_t n_others = json_array_size(saturated) - 1;
    json_t *reason = n_others == 0 ? json_sprintf("%s is saturated", first)
                                   : json_sprintf("%s and %zu more are saturated", first, n_others);
    json_t *ignored = is_relief_overdue(r, longest) ? list_doubtful_hosts(r) : json_array();
    return json_pack("{s:s, s:O, s:O, s:O, s:o, s:O, s:o}", "kind", "wake", "hosts", hosts,
                     "unreliable", unreliable, "booting", r->expected, "ignored", ignored,
                     "saturated", saturated, "reason", reason);
}

/* Takes ownership of reason. */
static json_t *request_named_host(const struct candidate *c, json_t *reason)
{
    return json_pack("{s:s, s:[s], s:o}", "kind", "wake", "hosts", c->power->host, "reason",
                     reason);
}

static bool voter_needs_replacement(const struct round *r, const char *voter)
{
    if (admin_host_state(state_admin(r->state), voter) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return true;
    if (voter_safety_loses_cooling(view_find(r->view, voter)))
        return true;
    const struct leader_absence *absence =
        FIND_BY_TEXT(r->needs->term->absences, r->needs->term->n_absences, host, voter);
    msec timeout = r->needs->term->conf->voters_patience;
    return absence != NULL &&
           r->s->now.mono - absence->since >= MAX(timeout / 2, timeout - VOTER_LEAD_MS);
}

static size_t count_possible_voters(const struct round *r)
{
    size_t n = json_array_size(r->expected);
    FOR_EACH_VIEW_HOST (host, r->view)
        n += !step_votes(r->needs->term->conf, host->name) && view_reachable(host) &&
             host->summary != NULL && host->summary->state == SKEIN__HOST_STATE__HOST_UP &&
             !voter_safety_is_in_hot_air(host);
    return n;
}

static bool shares_domain_with_voter(const struct round *r, const struct candidate *c)
{
    const Skein__HostCapability *capability = get_capability(c->power);
    const char *own = voter_safety_get_domain(view_find(r->view, c->power->host));
    if (own == NULL && capability != NULL)
        own = capability->failure_domain;
    for (size_t i = 0; i < r->needs->term->conf->n_voters; i++) {
        const struct view_host *voter = view_find(r->view, r->needs->term->conf->voters[i]);
        const char *domain = voter_safety_get_domain(voter);
        if (domain != NULL && text_is(own, domain) && !voter_needs_replacement(r, voter->name))
            return true;
    }
    return false;
}

static size_t count_bmcs(const struct candidate *c)
{
    const Skein__HostCapability *capability = get_capability(c->power);
    return capability != NULL ? capability->n_bmcs : 0;
}

static bool is_better_voter(const struct round *r, const struct candidate *a,
                            const struct candidate *b)
{
    bool is_crowded = shares_domain_with_voter(r, a);
    if (is_crowded != shares_domain_with_voter(r, b))
        return !is_crowded;
    return count_bmcs(a) > count_bmcs(b);
}

static json_t *request_for_voter(const struct round *r)
{
    const struct node_conf *conf = r->needs->term->conf;
    const char *leaving = NULL;
    size_t n_leaving = 0;
    if (conf->group.number == 0) /* the voters are fixed */
        return NULL;
    for (size_t i = 0; i < conf->n_voters; i++) {
        if (!voter_needs_replacement(r, conf->voters[i]))
            continue;
        leaving = conf->voters[i];
        n_leaving++;
    }
    const struct candidate *best = NULL;
    size_t n_awake = count_possible_voters(r), n_wakeable = 0;
    for (size_t i = 0; i < r->n_candidates; i++) {
        const struct candidate *c = &r->candidates[i];
        if (c->log->wakes.count > 0 ||
            voter_safety_is_in_hot_air(view_find(r->view, c->power->host)))
            continue;
        n_wakeable++;
        if (best == NULL || is_better_voter(r, c, best))
            best = c;
    }
    if (best == NULL)
        return NULL;
    /* Voters are added until their number is odd, so a host wakes only if that can be reached. */
    size_t n_next = conf->n_voters % 2 == 0 ? 1 : 2;
    bool should_grow = conf->voters_wanted >= conf->n_voters + n_next;
    if (should_grow && n_awake < n_next && n_awake + n_wakeable >= n_next)
        return request_named_host(
            best, json_sprintf("the cluster should have %u voters", conf->voters_wanted));
    if (n_leaving <= n_awake)
        return NULL;
    return request_named_host(best, json_sprintf("voter %s needs a replacement", leaving));
}

static json_t *request_for_sleeping_voter(const struct round *r)
{
    for (size_t i = 0; i < r->n_candidates; i++) {
        const struct candidate *c = &r->candidates[i];
        const char *host = c->power->host;
        if (!step_votes(r->s->conf, host) || power_log_avoids_wake(c->log, r->s))
            continue;
        if (r->needs->term->voter_change_waits)
            return request_named_host(c, json_sprintf("a change of the voters needs %s", host));
        _cleanup_(departures_done) struct departures d = departures_open(r->s, r->view, r->state);
        struct err why;
        int rc = sleeping_voter_check_may_stay(&d, host, &why);
        if (rc == 0 || rc == -ERR_STALE)
            continue;
        _cleanup_(freep) char *text = term_clean_text(why.msg);
        return request_named_host(c, json_sprintf("voter %s must be up: %s", host, text));
    }
    return NULL;
}

/* A placement is not signed, so it does not undo a standby that a user has asked for. */
static json_t *request_for_placement(const struct round *r)
{
    for (size_t i = 0; i < r->n_candidates; i++) {
        const struct candidate *c = &r->candidates[i];
        if (c->log->wakes.count == 0 &&
            reservations_host_standby_is_blocked(r->needs->planning->reservations, c->power->host,
                                                 r->s->now.mono) &&
            !text_is(state_get_standby_policy(r->state, c->power->host), ""))
            return request_named_host(c, json_sprintf("a placement needs %s", c->power->host));
    }
    return NULL;
}

static json_t *request_for_routine(const struct round *r)
{
    struct err pause;
    bool is_paused = power_pause_check(r->state, r->s->now.wall, &pause) < 0;
    struct power_night night = {0};
    if (r->n_candidates > 0)
        night = regular_wake_find_night(r->needs->planning);
    size_t n_waking = 0;
    for (size_t i = 0; i < r->log.n_entries; i++)
        n_waking += r->log.entries[i].progress != WAKE_NONE;
    for (size_t i = 0; i < r->n_candidates && n_waking < ROUTINE_WAKES_MAX; i++) {
        const struct candidate *c = &r->candidates[i];
        if (power_log_avoids_wake(c->log, r->s))
            continue;
        if (c->log->wakes.count > 0)
            return request_named_host(
                c, json_sprintf("the last wake-up of %s failed, and is repeated", c->power->host));
        if (c->power->retest == SKEIN__WAKE_RETEST__RETEST_BEGUN)
            return request_named_host(
                c, json_sprintf("the wake test of %s is repeated", c->power->host));
        if (air_probe_is_due(r->s, r->view, r->state, c->power))
            return request_named_host(
                c, json_sprintf("%s wakes to measure whether its air has cooled", c->power->host));
        /* A woken host would add heat to a room without cooling. */
        if (is_paused && !voter_safety_is_in_hot_air(view_find(r->view, c->power->host)))
            return request_named_host(c, json_string(pause.msg));
        if (regular_wake_is_due(r->s, c->power, &night))
            return request_named_host(
                c, json_sprintf("regular wake-up of %s for certificates, updates and a wake test",
                                c->power->host));
    }
    return NULL;
}

static json_t *choose_request(const struct round *r)
{
    const struct wake_duty *duty = r->needs->wake_duty;
    json_t *request = NULL;
    if (r->s->now.mono >= duty->next_search)
        request = request_for_load(r);
    if (request != NULL || r->s->now.mono < duty->next_named)
        return request;
    request = request_for_sleeping_voter(r);
    if (request == NULL)
        request = request_for_voter(r);
    if (request == NULL)
        request = request_for_placement(r);
    if (request == NULL)
        request = request_for_routine(r);
    return request;
}

/* ---- the plan ---- */

static void pause_requests(struct wake_duty *duty, const struct step *s, const struct view *view)
{
    msec until = s->now.mono + timer_period(&s->now, SEARCH_PAUSE_MS) +
                 (msec)view_count(view) * SEARCH_PAUSE_MS_PER_HOST;
    if (json_object_get(duty->request, "saturated") != NULL)
        duty->next_search = until;
    else
        duty->next_named = until;
}

static const char *describe(const struct round *r, const char *obstacle)
{
    if (r->n_in_standby == 0)
        return NULL;
    if (obstacle != NULL)
        return obstacle;
    if (json_array_size(r->expected) > 0)
        return "a host is being woken";
    if (r->needs->wake_duty->question.failures > 0)
        return "the leader cannot plan a wake-up, and its log has the cause";
    for (size_t i = 0; i < r->n_candidates; i++)
        if (r->candidates[i].log->wakes.count == 0)
            return "waking another host would not help";
    return "no host in standby can be woken";
}

static void note_failure(struct wake_duty *duty, struct step *s, const struct view *view,
                         const struct err *err)
{
    if (duty->question.failures++ == 0)
        effect_notice(s, "cannot plan a wake-up: %s", err->msg);
    pause_requests(duty, s, view);
}

/* The worker is not trusted. The parser allows only wake actions in this class, so the hosts are
 * all that is left to check. */
static int propose(struct needs *needs, struct step *s, const struct view *view,
                   const struct state *state, const struct evaluated *answer, struct err *err)
{
    const struct wake_duty *duty = needs->wake_duty;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    if (plan_body_parse((const uint8_t *)answer->body, answer->body_len, &body, err) < 0)
        return -(int)err->code;
    if (work_kind_of(body) != WORK_WAKE ||
        strcmp(body->snapshot_digest, duty->question.snapshot_digest) != 0)
        return err_set(err, ERR_INVALID, "plan %s does not answer the request", body->id);
    for (size_t i = 0; i < body->n_moves; i++) {
        const char *host = body->moves[i].to;
        if (!json_list_contains(json_object_get(duty->request, "hosts"), host) &&
            !json_list_contains(json_object_get(duty->request, "unreliable"), host))
            return err_set(err, ERR_INVALID, "plan %s may not wake %s", body->id, host);
    }
    return needs_store_plan(needs, s, view, state, &duty->question, answer, body,
                            &(struct leader_origin){.key = PROPOSAL_KEY, .author = "planner"}, err);
}

static void take_reply(void *owner, const struct job_reply *reply)
{
    struct needs *needs = owner;
    struct wake_duty *duty = needs->wake_duty;
    struct err failure = *reply->err;
    question_take_snapshot(&duty->question);
    if (reply->answer != NULL && reply->answer->body != NULL)
        propose(needs, reply->s, reply->view, reply->state, reply->answer, &failure);
    else
        pause_requests(duty, reply->s, reply->view);
    if (failure.code != ERR_OK)
        note_failure(duty, reply->s, reply->view, &failure);
    else
        duty->question.failures = 0;
    question_forget(&duty->question);
}

static void look_for_need(struct needs *needs, struct step *s, const struct view *view,
                          const struct state *state)
{
    Skein__HostPower *const *powers;
    if (state_powers(state, &powers) == 0)
        return;
    if (needs->wake_duty == NULL)
        needs->wake_duty = xcalloc(1, sizeof *needs->wake_duty);
    struct wake_duty *duty = needs->wake_duty;
    if (s->now.mono < duty->next_check || !term_knows_fleet(needs->term, s, view))
        return;
    duty->is_needed = false;
    duty->next_check = s->now.mono + CHECK_EVERY_MS;

    _cleanup_(round_done) struct round r = {.needs = needs, .s = s, .view = view, .state = state};
    list_hosts(&r);
    if (json_array_size(r.expected) < duty->n_expected) { /* a host has come, or is late */
        duty->next_search = 0;
        if (needs->planning->saturation.n_hosts > 0)
            planning_evaluate_now(needs->planning);
    }
    duty->n_expected = json_array_size(r.expected);
    const char *obstacle = planning_find_wake_obstacle(s, state);
    duty->description = describe(&r, obstacle);

    if (obstacle != NULL || duty->question.token != 0 || term_is_busy(needs->term, PROPOSAL_KEY))
        return;
    json_decref(duty->request);
    duty->request = choose_request(&r);
    duty->is_needed = duty->request != NULL;
}

static msec plan_wake(struct needs_pass *pass, const struct need *need _unused_)
{
    struct needs *needs = pass->needs;
    struct wake_duty *duty = needs->wake_duty;
    struct evaluation *job;
    struct err err;
    duty->is_needed = false;
    if (planning_build_job(needs->planning, pass->s, pass->view, pass->state, duty->request, &job,
                           &err) < 0)
        note_failure(duty, pass->s, pass->view, &err);
    else
        question_ask(&duty->question, needs->term, pass->s, job,
                     (struct job_recipient){take_reply, needs});
    return 0;
}

void wake_duty_state_needs(struct needs_pass *pass)
{
    static const struct producer producer = {PROPOSAL_KEY, plan_wake};
    struct needs *needs = pass->needs;
    look_for_need(needs, pass->s, pass->view, pass->state);
    if (needs->wake_duty != NULL && needs->wake_duty->is_needed)
        need_queue_state(&needs->queue, &producer, WORK_WAKE, NULL, NULL);
}
