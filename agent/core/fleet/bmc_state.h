/* bmc_state.h - combines the hosts' checks of one BMC into its state. Pure.
 *
 * The hosts that store a BMC's record check it, so the state is also known while its own host is in
 * standby. One successful check suffices, because a wake-up tries these hosts in turn. */
#ifndef SKEIN_AGENT_CORE_FLEET_BMC_STATE_H
#define SKEIN_AGENT_CORE_FLEET_BMC_STATE_H

#include "agent/core/fleet/view.h"
#include "agent/core/sensors/bmc_result.h"

/* The reachable hosts that check BMCs, usually five. Borrows from the view. */
struct bmc_checkers {
    const struct view_host **hosts;
    size_t n;
    const struct view *view;
};

struct bmc_checkers bmc_checkers_list(const struct view *view);
void bmc_checkers_done(struct bmc_checkers *checkers);

/* Returns the result of the checker's checks of the host's BMC, or NULL. `checker` may be NULL. */
const Skein__BmcStatus *bmc_state_find_status(const struct view_host *checker, const char *host);

struct bmc_refusals {
    uint32_t count;
    msec last_at;       /* wall clock */
    uint64_t record_ms; /* of the newest record that was refused */
};

/* Counts the logins to the host's BMC that have been refused since the last success, on all hosts.
 * Records from before record_ms do not count, because they may have an older password. */
struct bmc_refusals bmc_state_count_refusals(const struct bmc_checkers *checkers, const char *host,
                                             uint64_t record_ms);

struct bmc_state {
    const char *checker;    /* the host whose result this is; NULL: no host checks the BMC */
    enum bmc_result result; /* BMC_OK without a checker, because older agents do not check */
    bool lasting;           /* the failure needs an operator */
    bool verified;          /* the BMC has proved that it belongs to the host */
    struct err why;         /* unless the result is BMC_OK */
};

/* `capability` is the last known one of `host`, or NULL. */
struct bmc_state bmc_state_get(const struct bmc_checkers *checkers, const char *host,
                               const Skein__HostCapability *capability);

/* Fails if a host that should have powered off long ago still has power. It hangs, so it saves
 * nothing, and a wake-up would have no effect. `record` may be NULL. */
int bmc_state_check_power_is_off(const struct view *view, const Skein__HostPower *record, msec wall,
                                 struct err *err);

/* ERR_CONFLICT: the host depends on a BMC that could not wake it. ERR_STALE: that is not known yet.
 */
int bmc_state_check_wake(const struct bmc_checkers *checkers, const struct view_host *host,
                         struct err *err);

#endif
