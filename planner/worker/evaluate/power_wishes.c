#include "planner/worker/evaluate/power_wishes.h"

#include "planner/core/awake.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/policy_traits.h"
#include "planner/core/standby_bound.h"
#include "planner/core/wake.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/unmet.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* If an exchange of the sleeping voter did not last, the same host is not woken again so soon. */
#define EXCHANGE_PAUSE_MS ((msec)6 * 3600000)

/* ---- collecting ---- */

static bool has_other_spare_voter(const struct model *m, int host)
{
    for (int h = 0; h < m->n_hosts; h++)
        if (h != host && m->hosts[h].voter == TRI_YES && !host_vote_keeps_it_up(&m->hosts[h]))
            return true;
    return false;
}

/* Returns true if the host would be the voter that may sleep, once it has passed its wake test and
 * all voters run. */
static bool could_be_spare_voter(const struct model *m, int host)
{
    struct model woken = *m;
    _cleanup_(freep) struct model_host *hosts =
        xmemdup(m->hosts, (size_t)m->n_hosts * sizeof *m->hosts);
    for (int h = 0; h < m->n_hosts; h++)
        if (hosts[h].voter == TRI_YES && hosts[h].state == HOST_STANDBY)
            hosts[h].state = HOST_UP;
    if (hosts[host].can_wake != TRI_YES)
        hosts[host].reserve_obstacle = NULL;
    hosts[host].can_wake = TRI_YES;
    woken.hosts = hosts;
    return sleeping_reserve_find_spare_voter(&woken) == host;
}

static char *describe_lasting_obstacle(const struct model *m, int host)
{
    _cleanup_json_ json_t *reason = awake_find_obstacle(m, host);
    const char *remedy = text_at(reason, "remedy");
    return xasprintf("%s%s%s", text_of(reason, "message"), remedy != NULL ? "; " : "",
                     or_empty(remedy));
}

/* Advises the wake test only if nothing else would keep the host up. */
static char *explain_untested(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    struct fit_refusal pin;
    if (sleeping_reserve_host_has_pinned_vm(m, host, &pin))
        return xstrdup(pin.message);
    if (h->voter != TRI_YES)
        return xstrdup("it has not passed a wake test; run: skein power enable");
    if (h->has_standby_wish && !could_be_spare_voter(m, host))
        return xstrdup("it is a voter, and the other hosts cannot do without it");
    return xasprintf("it has not passed a wake test; run: %s, and then: skein power enable",
                     SHELL("skein host tag %s standby=prefer", h->name));
}

/* Returns NULL if the host may enter standby. The caller frees the text. */
static char *explain_no_standby(const struct evaluation *e, int host)
{
    const struct model *m = e->model;
    switch (standby_find_cause(m, &m->hosts[host])) {
    case STANDBY_OUT_OF_SERVICE:
        return xstrdup("it is not in service");
    case STANDBY_VOTER:
        if (has_other_spare_voter(m, host))
            return xstrdup("only one voter may sleep, and that is another one");
        if (!sleeping_reserve_is_on(m))
            return describe_lasting_obstacle(m, host);
        return xstrdup("it is a voter");
    case STANDBY_NOT_ALLOWED:
        return describe_lasting_obstacle(m, host);
    case STANDBY_UNTESTED:
        return explain_untested(m, host);
    case STANDBY_POSSIBLE:
    case STANDBY_OBSTACLES:
        break;
    }
    if (wake_host_must_stay_up(m, host, e->now))
        return xstrdup("it has woken recently, or other work needs it");
    return NULL;
}

static const char *explain_no_wake(const struct model *m, int host)
{
    if (wake_host_may_be_woken(m, host))
        return NULL;
    if (m->hosts[host].state != HOST_STANDBY)
        return "it is not in standby";
    if (m->hosts[host].can_wake != TRI_YES)
        return "it has not passed a wake test";
    return "it has the tag standby=keep, is in hot air, or reports implausible data";
}

static void add_to_objective(struct evaluation *e, int host, bool wakes)
{
    struct objective *o = &e->objective;
    size_t size = (size_t)e->model->n_hosts * sizeof(bool);
    if (wakes) {
        if (o->wake == NULL)
            o->wake = xcalloc(1, size);
        o->wake[host] = true;
    } else {
        if (o->awake == NULL)
            o->awake = memset(xmalloc(size), true, size);
        o->awake[host] = false;
    }
}

static bool add_host(struct wishes *w, int host, const struct api_power *request)
{
    struct evaluation *e = w->e;
    const struct model_host *h = &e->model->hosts[host];
    const char *verb = request->wakes ? "wake" : "enter standby";
    const json_t *kept = json_object_get(e->kept_awake, h->name);
    if (kept != NULL && !request->wakes) {
        sandbox_text(w->remark, sizeof w->remark,
                     "%s cannot enter standby, because policy %s keeps it awake", h->name,
                     text_of(kept, "policy"));
        return false;
    }
    _cleanup_(freep) char *obstacle = request->wakes ? copy_or_null(explain_no_wake(e->model, host))
                                                     : explain_no_standby(e, host);
    if (obstacle != NULL) {
        sandbox_text(w->remark, sizeof w->remark, "%s cannot %s, because %s", h->name, verb,
                     obstacle);
        return false;
    }
    add_to_objective(e, host, request->wakes);
    free(w->power_why[host]);
    w->power_why[host] = xasprintf("%s should %s%s%s", h->name, verb,
                                   request->why[0] != '\0' ? ": " : "", request->why);
    return true;
}

/* The policy's hosts come first in the choice of the voter that may sleep. A voter that an earlier
 * call has been granted stays the only one. */
static void choose_spare_voter(struct evaluation *e, const bool *wished)
{
    struct model *m = e->model;
    bool is_granted = false;
    /* The hosts may be borrowed from the caller's model. */
    if (FIND_BY_VALUE(m->hosts, m->n_hosts, has_standby_wish, true) == NULL)
        m->hosts = arena_copy_array(&m->arena, m->hosts, m->n_hosts, 0, sizeof *m->hosts);
    bool names_voter = false;
    for (int h = 0; h < m->n_hosts; h++) {
        m->hosts[h].has_standby_wish |= wished[h];
        names_voter |= wished[h] && m->hosts[h].voter == TRI_YES;
        is_granted |=
            m->hosts[h].spare_voter && e->objective.awake != NULL && !e->objective.awake[h];
    }
    if (names_voter && !is_granted)
        sleeping_reserve_mark_spare_voter(m);
}

/* Returns true if a policy has put the host into standby that would have taken any host. */
static bool sleeps_without_wish(const struct evaluation *e, const struct model_host *h)
{
    if (h->standby_by == NULL || text_is(h->standby_by, e->policy.name))
        return false;
    const char *text = e->model->guards_json;
    _cleanup_json_ json_t *active = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const json_t *other = json_find_object_by_string(active, "name", h->standby_by);
    return other == NULL || !policy_traits_from_json(other).has_plan;
}

/* Only one voter may sleep. Returns the voter in standby that should wake so that `host` can take
 * its place, or MODEL_NONE. */
static int find_voter_to_exchange(const struct evaluation *e, int host)
{
    const struct model *m = e->model;
    int sleeper = MODEL_NONE;
    if (!sleeping_reserve_is_on(m) || m->hosts[host].voter != TRI_YES)
        return MODEL_NONE;
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].voter == TRI_YES && wake_host_may_be_woken(m, h))
            sleeper = h;
    if (sleeper == MODEL_NONE || wake_host_must_stay_up(m, host, e->now))
        return MODEL_NONE;
    const struct model_host *h = &m->hosts[sleeper];
    if (h->has_standby_wish || !sleeps_without_wish(e, h))
        return MODEL_NONE;
    if (h->woken_at != QUANTITY_UNKNOWN && sat_sub(e->now, h->woken_at) < EXCHANGE_PAUSE_MS)
        return MODEL_NONE;
    bool may_follow = m->hosts[host].can_wake == TRI_YES && could_be_spare_voter(m, host);
    return may_follow ? sleeper : MODEL_NONE;
}

/* This runs after the hook plan, because a later call may want the sleeping voter to stay off. */
void power_wishes_exchange_voter(struct wishes *w)
{
    struct evaluation *e = w->e;
    for (int h = 0; h < e->model->n_hosts; h++) {
        const struct model_host *host = &e->model->hosts[h];
        if (!host->has_standby_wish || json_object_get(e->kept_awake, host->name) != NULL)
            continue;
        int sleeper = find_voter_to_exchange(e, h);
        if (sleeper == MODEL_NONE)
            continue;
        json_object_del(e->unmet, host->name);
        add_to_objective(e, sleeper, true);
        if (w->power_why[sleeper] == NULL)
            w->power_why[sleeper] = xasprintf("%s should wake, so that %s can enter standby",
                                              e->model->hosts[sleeper].name, host->name);
        return;
    }
}

bool power_wishes_add(void *wishes, const struct api_power *request)
{
    struct wishes *w = wishes;
    const struct model *m = w->e->model;
    bool is_accepted = false;
    if (request->unknown_host[0] != '\0') {
        sandbox_text(w->remark, sizeof w->remark, "there is no host named \"%s\"",
                     request->unknown_host);
        unmet_add(w->e, request->unknown_host, "%s", w->remark);
    }
    /* Some hosts always stay on, so a wish for all of them means as many as possible. */
    bool wants_any = !request->wakes && !ARRAY_CONTAINS(request->hosts, m->n_hosts, false);
    if (wants_any && FIND_BY_VALUE(m->hosts, m->n_hosts, state, HOST_STANDBY) != NULL)
        w->has_enough_standby = true;
    if (!request->wakes && !wants_any)
        choose_spare_voter(w->e, request->hosts);
    for (int h = 0; h < m->n_hosts; h++) {
        if (!request->hosts[h] || m->hosts[h].state == (request->wakes ? HOST_UP : HOST_STANDBY))
            continue;
        if (add_host(w, h, request))
            is_accepted = true;
        else if (!wants_any && (!request->wakes || m->hosts[h].state == HOST_STANDBY))
            unmet_add(w->e, m->hosts[h].name, "%s", w->remark);
    }
    if (wants_any && !is_accepted && !w->has_enough_standby)
        unmet_add(w->e, "c:standby", "no host can enter standby; for example, %s", w->remark);
    return is_accepted;
}

const char *power_wishes_reason(const struct wishes *w)
{
    for (int h = 0; h < w->e->model->n_hosts; h++)
        if (w->power_why[h] != NULL)
            return w->power_why[h];
    return NULL;
}

void power_wishes_spare_hosts(const struct wishes *w, int from, bool *hosts)
{
    const struct model *m = w->e->model;
    const bool *awake = w->e->objective.awake;
    bool has_other = false;
    for (int h = 0; awake != NULL && h < m->n_hosts; h++)
        has_other |= hosts[h] && awake[h] && h != from && m->hosts[h].state == HOST_UP;
    for (int h = 0; has_other && h < m->n_hosts; h++)
        hosts[h] = hosts[h] && awake[h];
}

/* ---- planning ---- */

static void select_hosts_to_empty(struct evaluation *e)
{
    const struct model *m = e->model;
    e->n_sources = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        e->is_source[h] = e->objective.awake != NULL && !e->objective.awake[h];
        if (e->is_source[h])
            e->sources[e->n_sources++] = h;
    }
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        e->candidate[v] =
            vm->host != MODEL_NONE && e->is_source[vm->host] && policy_in_scope(&e->policy, vm);
    }
}

static int plan_power_only(struct wishes *w, struct err *err)
{
    struct evaluation *e = w->e;
    w->is_power_only = true;
    w->need = NEED_OPTIONAL;
    select_hosts_to_empty(e);
    e->objective.goal = e->n_sources > 0 ? PLANNER_CONSOLIDATE : PLANNER_MOVES;
    e->objective.max_moves = WISHES_MOVES_MAX;
    /* That setting lets every plan that empties a host for standby copy disks. */
    if (e->model->storage_local == STORAGE_LOCAL_POWER && !e->model->policy_copies)
        e->model->saves_power = e->n_sources > 0;
    /* The hooks are loaded again, because they may answer differently for this c.goal. */
    struct shared *first = TAKE_PTR(e->shared);
    evaluation_load_shared(e);
    int rc = evaluation_plan(e, err);
    if (e->guard_errors == NULL)
        e->guard_errors = json_object();
    shared_list_errors(e->shared, e->guard_errors);
    shared_free(e->shared);
    e->shared = first;
    return rc;
}

/* A host that wakes only because the plan needs it keeps the planner's reason. */
static void copy_reasons(const struct wishes *w)
{
    struct evaluation *e = w->e;
    for (int i = e->result->n_actions - 1; i >= 0; i--) {
        struct planner_action *a = &e->result->actions[i];
        if (is_move(a) || w->power_why[a->to] == NULL)
            continue;
        sandbox_text(a->reason, sizeof a->reason, "%s", w->power_why[a->to]);
        if (w->is_power_only)
            sandbox_text(e->reason, sizeof e->reason, "%s", a->reason);
    }
}

int power_wishes_plan(struct wishes *w, struct err *err)
{
    struct evaluation *e = w->e;
    if (power_wishes_reason(w) == NULL)
        return 0;
    if (e->result == NULL || e->result->n_actions == 0) {
        _cleanup_(planner_result_freep) struct planner_result *stuck = TAKE_PTR(e->result);
        if (plan_power_only(w, err) < 0)
            return -(int)err->code;
        if (e->result->n_actions == 0 && e->result->n_refusals == 0 && e->n_sources > 0 &&
            !e->none_moves)
            sandbox_text(e->result->reason, sizeof e->result->reason,
                         "the other hosts cannot take its VMs, or lack the N+1 reserve without it");
        /* Without any action, the refusals of the VMs that must move matter most. */
        if (stuck != NULL && e->result->n_actions == 0) {
            planner_result_free(e->result);
            e->result = TAKE_PTR(stuck);
        }
    }
    copy_reasons(w);
    return 0;
}
