/* fleet_hosts.c - the fleet's hosts, from their reports and the replicated state. */
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/woken_host.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/model/reported.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/state.h"
#include "planner/core/model/network.h"
#include "proto/canon.h"

/* ---- states ---- */

static enum host_state state_from_wire(Skein__HostState state)
{
    static const enum host_state states[] = {
        [SKEIN__HOST_STATE__HOST_UP] = HOST_UP,
        [SKEIN__HOST_STATE__HOST_CORDONED] = HOST_CORDONED,
        [SKEIN__HOST_STATE__HOST_DRAINING] = HOST_DRAINING,
        [SKEIN__HOST_STATE__HOST_MAINTENANCE] = HOST_MAINTENANCE,
        [SKEIN__HOST_STATE__HOST_QUARANTINE] = HOST_QUARANTINE,
        [SKEIN__HOST_STATE__HOST_STANDBY] = HOST_STANDBY,
        [SKEIN__HOST_STATE__HOST_OFFLINE] = HOST_OFFLINE,
    };

    return (size_t)state < ARRAY_SIZE(states) ? states[state] : HOST_UNKNOWN;
}

const char *snapshot_host_state_name(Skein__HostState state)
{
    enum host_state known = state_from_wire(state);
    return known != HOST_UNKNOWN ? host_state_name(known) : NULL;
}

static const Skein__HostAdmin *order_for(const struct view_host *host, const struct state *state)
{
    return state != NULL ? admin_host(state_admin(state), host->name) : NULL;
}

/* A signed order overrides the host's own report, because the host may not have received it yet. */
static enum host_state state_of(const struct view_host *host, const struct state *state,
                                const struct step *s)
{
    if (!reports_are_recent(host, s))
        return reports_judge(host, state, s) == CONDITION_ASLEEP ? HOST_STANDBY : HOST_OFFLINE;
    if (view_is_cloned(host))
        return HOST_QUARANTINE;
    const Skein__HostAdmin *order = order_for(host, state);
    if (order != NULL && order->state != SKEIN__HOST_STATE__HOST_UP)
        return state_from_wire(order->state);
    if (!host->summary->has_state)
        return HOST_UNKNOWN;
    enum host_state reported = state_from_wire(host->summary->state);
    bool needs_order =
        reported == HOST_CORDONED || reported == HOST_DRAINING || reported == HOST_MAINTENANCE;
    if (needs_order && step_votes(s->conf, s->conf->host))
        reported = HOST_UP; /* a voter has every order, so this one was withdrawn */
    return reported == HOST_UP && host->summary->closed ? HOST_CORDONED : reported;
}

/* Returns the report that the host stored when it entered standby, or NULL. */
static const Skein__HostDetail *report_before_standby(const struct view_host *host,
                                                      const struct state *state)
{
    const Skein__HostPower *power = state != NULL ? state_power(state, host->name) : NULL;
    return power != NULL && host_phase_explains_silence(host_record_phase(power)) ? power->detail
                                                                                  : NULL;
}

/* A woken host's agent reports before its hypervisor responds, so the host's size is unknown. The
 * host counts as in standby meanwhile, so that placements keep waiting for it. */
static bool awaits_hypervisor_after_wake(const struct view_host *host, const struct state *state)
{
    if (reports_get_hypervisor_state(host->summary) != TRI_NO ||
        report_before_standby(host, state) == NULL)
        return false;
    const struct plan *p = state_find_wake_plan(state, host->name);
    return p != NULL && plan_state_running(p->state);
}

enum host_state fleet_host_state(const struct view_host *host, const struct state *state,
                                 const struct step *s)
{
    return awaits_hypervisor_after_wake(host, state) ? HOST_STANDBY : state_of(host, state, s);
}

/* ---- one host ---- */

/* A wake test with wake-on-LAN proves nothing about a BMC or another card, and vice versa. c may be
 * NULL. */
static bool has_wake_proof(const Skein__HostPower *p, const Skein__HostCapability *c)
{
    if (p == NULL || p->proof_ms == 0)
        return false;
    const Skein__HostCapability *tested = p->detail != NULL ? p->detail->capability : NULL;
    if (c == NULL || tested == NULL)
        return true;
    bool suspends = text_is(c->power, "suspend");
    if (suspends != text_is(tested->power, "suspend"))
        return false;
    return !suspends || strcasecmp(or_empty(tested->wake_mac), or_empty(c->wake_mac)) == 0;
}

/* c may be NULL. */
static void set_power(struct model_host *h, const Skein__HostCapability *c,
                      const struct state *state, const struct moment *now)
{
    const Skein__HostPower *p = state != NULL ? state_power(state, h->name) : NULL;
    bool has_proof = has_wake_proof(p, c);
    if (p != NULL && has_proof)
        h->last_wake_proof = reported_time(in_world(now, p->proof_ms));
    if (p != NULL && p->wake_ms > 0 && p->wake_ms < p->proof_ms) {
        uint64_t wake_ms = in_world(now, p->proof_ms) - in_world(now, p->proof_ms - p->wake_ms);
        h->wake_seconds = (int64_t)((wake_ms + 999) / 1000);
    }
    if (p != NULL && h->state == HOST_STANDBY)
        h->standby_by = reported_text(state_get_standby_policy(state, h->name));
    if (c == NULL && p != NULL && p->detail != NULL && h->state == HOST_OFFLINE)
        c = p->detail->capability; /* a user may still ask to wake it */
    if (c == NULL)
        return;
    /* Waking must have worked once. A host that is already in standby is tried in any case. */
    bool is_proven = has_proof || (p != NULL && p->asleep && h->state == HOST_STANDBY);
    if (c->has_can_wake)
        h->can_wake = tri_of(c->can_wake && is_proven);
    h->standby_allowed = REPORTED_FLAG(c, standby_allowed);
    for (size_t i = 0; c->n_curve_milliwatts == MODEL_CURVE && i < MODEL_CURVE; i++)
        h->curve_watts[i] = c->curve_milliwatts[i];
}

/* A failure lasts until the host reports again. */
static void set_last_failure(struct model_host *h, const struct state *state,
                             const struct moment *now)
{
    const Skein__HostStatus *status = state_host_status(state, h->name);
    if (status == NULL || !status->has_failed_ms)
        return;
    bool has_recovered = status->recovered_ms >= status->failed_ms;
    h->last_failure =
        has_recovered ? reported_time(in_world(now, status->recovered_ms)) : moment_world(now);
}

void fleet_add_host(struct fleet_model *fleet, const struct view_host *host,
                    const struct state *state, const struct step *s)
{
    struct model_host *h = fleet_put_host(fleet, host->name);
    h->state = fleet_host_state(host, state, s);
    h->voter = tri_of(step_votes(s->conf, host->name));
    const Skein__HostAdmin *order = order_for(host, state);
    if (order != NULL && order->state == SKEIN__HOST_STATE__HOST_DRAINING)
        h->drain_fallback = reported_text(order->fallback);
    if (host->summary != NULL && host->summary->shuts_down)
        h->shuts_down = TRI_YES;

    const Skein__HostDetail *stored = report_before_standby(host, state);
    const struct view_host unseen = {.name = host->name};
    if (awaits_hypervisor_after_wake(host, state))
        host = &unseen;
    const Skein__HostSummary *summary =
        host->summary == NULL && stored != NULL ? stored->summary : host->summary;
    const Skein__HostCapability *capability =
        host->capability == NULL && stored != NULL ? stored->capability : host->capability;
    if (summary != NULL)
        fleet_set_summary(h, summary);
    if (summary != NULL && summary->has_observed_at_ms)
        h->observed_at = reported_time(in_world(&s->now, summary->observed_at_ms));
    if (capability != NULL)
        fleet_set_capability(fleet, h, capability);
    else
        h->failure_domain = reported_text(host->failure_domain);
    struct err change;
    if (reports_get_hypervisor_state(summary) == TRI_NO)
        h->cannot_receive = "its hypervisor is not responding";
    else if (state != NULL && woken_host_check(host, state, s, &change) < 0)
        h->cannot_receive = fleet_copy_text(fleet, change.msg);
    else if (reports_clock_is_wrong(host, s))
        h->cannot_receive = "its clock is wrong, so it refuses permits";
    set_power(h, capability, state, &s->now);
    set_last_failure(h, state, &s->now);
}

/* ---- all hosts ---- */

static void set_sites(struct fleet_model *fleet, const struct settings *settings,
                      const struct state *state, msec wall)
{
    _cleanup_json_ json_t *sites = sites_read(settings);
    if (json_object_size(sites) == 0)
        return;
    _cleanup_json_ json_t *drains = sites_drains(state, wall);
    FOR_EACH_FLEET_HOST (h, fleet) {
        const char *site = sites_find(sites, h->name, or_empty(h->failure_domain));
        if (site == NULL)
            continue;
        h->site = fleet_copy_text(fleet, site);
        h->failover_site =
            fleet_copy_text(fleet, text_at(json_object_get(sites, site), "failover"));
        h->drain_to_site =
            fleet_copy_text(fleet, text_at(sites_drain_of(drains, h->name), "to_site"));
    }
}

void fleet_apply_host_settings(struct fleet_model *fleet, const struct settings *settings,
                               const struct state *state, msec wall)
{
    struct model_strings on_demand =
        fleet_split_names(fleet, settings_get(settings, NETWORK_ON_DEMAND_KEY));
    FOR_EACH_FLEET_HOST (h, fleet) {
        if (h->hooks.n > 0)
            h->on_demand_networks = on_demand;
        fleet_set_signed_tags(fleet, &h->tags, settings, TAG_HOST, h->name);
        _cleanup_(freep) char *domain = tags_copy_failure_domain(settings, h->name);
        if (domain != NULL)
            h->failure_domain = fleet_copy_text(fleet, domain);
    }
    set_sites(fleet, settings, state, wall);
}

void fleet_add_hosts(struct fleet_model *fleet, const struct view *view, const struct state *state,
                     const struct step *s)
{
    FOR_EACH_VIEW_HOST (host, view)
        if (host->summary == NULL || !host->summary->witness)
            fleet_add_host(fleet, host, state, s);
    /* A host may have entered standby before this agent started, with a record that has no status
     * yet. */
    if (state != NULL) {
        Skein__HostPower *const *powers = NULL;
        for (size_t i = state_powers(state, &powers); i-- > 0;)
            if (powers[i]->asleep && view_find(view, powers[i]->host) == NULL)
                fleet_add_host(fleet, &(struct view_host){.name = powers[i]->host}, state, s);
        fleet_apply_host_settings(fleet, state_settings(state), state, s->now.wall);
    }
    fleet_add_thermal(fleet, view, state, s);
}
