#include "agent/core/planning/sleeping_reserve.h"

#include "agent/core/fleet/bmc_state.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/state/hosts.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/texts.h"

#define WAKERS_NEEDED 2 /* one of them may be the host that fails */

/* ---- wake paths ---- */

int sleeping_reserve_check_waker(const struct departures *d, const char *waker, const char *host,
                                 struct err *err)
{
    const struct view_host *h = view_find(d->view, waker);
    const Skein__HostCapability *sleeper = departure_find_capability(d->view, d->state, host);
    if (!departure_host_remains(d, waker))
        return err_set(err, ERR_UNAVAILABLE, "%s is not running, or is about to leave", waker);
    if (h->capability == NULL || sleeper == NULL)
        return err_set(err, ERR_STALE, "%s has not reported yet", sleeper == NULL ? host : waker);
    bool uses_bmc = text_is(sleeper->power, "bmc");
    if (!departure_can_wake(h->capability, host, sleeper))
        return err_set(err, ERR_CONFLICT, "%s cannot wake %s; %s", waker, host,
                       uses_bmc ? "give it the BMC with skein bmc add"
                                : "wake-on-LAN needs both in the same subnet or power.segment");
    if (!uses_bmc)
        return 0;
    struct bmc_state bmc = bmc_state_get(&(struct bmc_checkers){&h, 1, d->view}, host, sleeper);
    if (bmc.result == BMC_OK)
        return bmc_state_check_power_is_off(d->view, state_power(d->state, host), d->step->now.wall,
                                            err);
    return err_set(err, bmc.why.code, "%s might not reach the BMC of %s: %s", waker, host,
                   bmc.why.msg);
}

/* A restart of the waker's agent does not make the BMC worse than it was. */
static bool is_waker(const struct departures *d, const char *waker, const char *host)
{
    if (text_is(waker, host) ||
        admin_host_state(state_admin(d->state), waker) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return false;
    int rc = sleeping_reserve_check_waker(d, waker, host, &(struct err){0});
    return rc == 0 || rc == -ERR_STALE;
}

/* Lists the hosts that do not enter standby while another host depends on them. To be freed. */
static const char **list_lasting_hosts(const struct departures *d, size_t *ret_n)
{
    const struct node_conf *conf = d->step->conf;
    const char **names = xcalloc(conf->n_voters + view_count(d->view) + 1, sizeof *names);
    size_t n = 0;
    for (size_t i = 0; i < conf->n_voters; i++)
        names[n++] = conf->voters[i];
    FOR_EACH_VIEW_HOST (h, d->view) {
        if (h->capability == NULL || step_votes(conf, h->name))
            continue;
        bool has_means = h->capability->n_bmcs > 0 || h->capability->broadcast_network != NULL ||
                         !text_is(h->capability->power, "off");
        if (has_means && departure_host_stays_awake(d->state, h))
            names[n++] = h->name;
    }
    *ret_n = n;
    return names;
}

static int check_host(const struct departures *d, const char *host, const char *const *lasting,
                      size_t n_lasting, struct err *err)
{
    if (d->step->conf->n_voters < SLEEPING_RESERVE_VOTERS)
        return err_set(err, ERR_CONFLICT, SLEEPING_RESERVE_FEW_VOTERS);
    if (step_votes(d->step->conf, host)) {
        int rc = sleeping_voter_check_conditions(d, host, DEPARTURE_STANDBY, err);
        return rc == -ERR_STALE ? 0 : rc;
    }
    if (admin_host_state(state_admin(d->state), host) != SKEIN__HOST_STATE__HOST_UP)
        return err_set(err, ERR_CONFLICT, "it is cordoned, drained or in maintenance");
    size_t n = 0;
    for (size_t i = 0; i < n_lasting && n < WAKERS_NEEDED; i++)
        n += is_waker(d, lasting[i], host);
    if (n < WAKERS_NEEDED)
        return err_set(err, ERR_CONFLICT, "fewer than two hosts that stay up can wake it");
    return 0;
}

/* ---- the fleet ---- */

static bool stores_all_bmcs(const struct departures *d, const char *host)
{
    const Skein__HostCapability *own = departure_find_capability(d->view, d->state, host);
    if (own == NULL || own->n_bmcs == 0)
        return false;
    FOR_EACH_VIEW_HOST (other, d->view) {
        const Skein__HostCapability *c = departure_find_capability(d->view, d->state, other->name);
        if (c == NULL || !text_is(c->power, "bmc") || text_is(other->name, host))
            continue;
        if (!departure_can_wake(own, other->name, c))
            return false;
    }
    return true;
}

void sleeping_reserve_mark_fleet(const struct step *s, const struct view *view,
                                 const struct state *state, struct fleet_model *fleet)
{
    if (FIND_BY_VALUE(fleet->hosts, fleet->n_hosts, standby_allowed, TRI_YES) == NULL)
        return;
    _cleanup_(departures_done) struct departures d = departures_open(s, view, state);
    size_t n_lasting;
    _cleanup_(freep) const char **lasting = list_lasting_hosts(&d, &n_lasting);
    FOR_EACH_FLEET_HOST (h, fleet) {
        struct err why;
        if (stores_all_bmcs(&d, h->name))
            h->stores_bmcs = TRI_YES;
        if (h->standby_allowed == TRI_YES && check_host(&d, h->name, lasting, n_lasting, &why) < 0)
            h->reserve_obstacle = fleet_copy_text(fleet, why.msg);
    }
}
