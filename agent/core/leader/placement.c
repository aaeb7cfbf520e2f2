#include "agent/core/leader/placement.h"

#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/needed.h"
#include "agent/core/model/fleet.h"
#include "planner/core/model/shipped.h"

struct reservations *leader_reservations(const struct leader *d)
{
    return d->reservations;
}

/* Renews the reservations of pending migration requests, and of unfinished start plans and user
 * plans. Releases the reservations of a plan that has ended without any successful action. */
static void hold_reservations(struct reservations *r, const struct state *state, msec now)
{
    if (reservations_count(r) == 0)
        return;
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_ended(p->state) && plan_count(p, SKEIN__ACTION_STATE__ACTION_SUCCEEDED) == 0)
            reservations_release_for_plan(r, p->body->id);
    reservations_unhold(r);
    Skein__RequestRecord *const *requests = NULL;
    for (size_t i = state_requests(state, &requests); i-- > 0;) {
        Skein__RequestRecord *q = requests[i];
        if (state_request_open(q) && q->uuid != NULL && q->to != NULL)
            reservations_hold(r, q->uuid, q->to, "", now + RESERVATION_HOLD_MS);
    }
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        const struct plan_body *body = p->body;
        bool by_user = work_kind_of(body) == WORK_USER;
        for (size_t k = 0; !plan_state_ended(p->state) && k < body->n_moves; k++) {
            const struct plan_move *m = &body->moves[k];
            if (m->type == PLAN_START || (m->type == PLAN_MIGRATE && by_user))
                reservations_hold(r, m->uuid, m->to, body->id, now + RESERVATION_HOLD_MS);
        }
    }
}

void leader_load_reservations(const struct leader *d, const struct step *s,
                              const struct state *state)
{
    Skein__Reservation *const *stored;
    size_t n = state_reservations(state, &stored);
    reservations_load(d->reservations, d->term, stored, n, s->now);
    hold_reservations(d->reservations, state, s->now.mono);
}

uint64_t leader_replicate_reservations(const struct leader *d, struct step *s,
                                       const struct view *view, enum owner owner)
{
    if (!view_voters_speak(view, d->conf, VIEW_SPEAKS_RESERVATIONS))
        return 0;
    Skein__Reservations *changes = reservations_take_changes(d->reservations, view, s->now);
    if (changes == NULL)
        return 0;
    uint64_t token = effect_propose(s, owner, LEADER_ENTRY(RESERVATIONS, reservations, changes));
    skein__reservations__free_unpacked(changes, NULL);
    return token;
}

void leader_tend_reservations(const struct leader *d, struct step *s, const struct view *view,
                              const struct state *state)
{
    leader_load_reservations(d, s, state);
    leader_reserve_capacity_for_plans(d, view, state);
    leader_replicate_reservations(d, s, view, OWNER_LEADER);
}

bool leader_has_report(const struct leader *d, const struct view_host *host)
{
    return host != NULL && host->detail_mono != 0 && host->detail_mono >= d->trusted_since;
}

int leader_placement_ready(const struct leader *d, const struct step *s, const struct view *view,
                           const struct state *state, struct err *err)
{
    size_t fresh, all;
    bool enough = leader_data_fresh(d, s, view, state, &fresh, &all);
    if (!enough || !leader_time_known(d, s) ||
        (fresh < all && s->now.mono - d->began < LEADER_SEEN_MS))
        return err_set(err, ERR_UNAVAILABLE,
                       "only %zu of %zu hosts have reported their VMs to the leader; try again",
                       fresh, all);
    return 0;
}

struct fleet_model *leader_placement_fleet(const struct leader *d, const struct step *s,
                                           const struct view *view, const struct state *state)
{
    struct fleet_model *fleet = fleet_build(view, state, s, 0);
    json_object_del(fleet->terms, "guards"); /* all active policies are consulted anyway */
    leader_add_policy_memory(d, fleet->terms);
    leader_drop_back_off(fleet->terms);
    fleet_add_alerts(fleet, state, NULL, &s->now);
    FOR_EACH_FLEET_HOST (h, fleet)
        if (h->state == HOST_UP && !leader_has_report(d, view_find(view, h->name)))
            h->state = HOST_UNKNOWN;
    leader_add_host_power_info(d, s, state, fleet);
    return fleet;
}

json_t *leader_placement_policies(const struct leader *d, const struct state *state)
{
    json_t *list = json_array();
    for (const struct evaluator *e = d->evaluators; e < d->evaluators + d->n_evaluators; e++) {
        char digest[HASH_HEX_SIZE];
        size_t len, shipped_len;
        const char *source =
            e->in_shadow || e->implicit ? NULL : leader_source(d, e, state, &len, digest);
        if (source == NULL)
            continue;
        const char *shipped = shipped_policy(e->policy, &shipped_len);
        if (shipped != NULL && len == shipped_len && memcmp(source, shipped, len) == 0)
            json_array_append_new(list, json_pack("{s:s}", "name", e->policy));
        else
            json_array_append_new(
                list, json_pack("{s:s, s:s%}", "name", e->policy, "source", source, len));
    }
    return list;
}
