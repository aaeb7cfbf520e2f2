/* automation.h - whether the standing orders still approve anything, and the automation level of
 * each policy that results from them. Pure. Log entries are never judged by these functions. */
#ifndef SKEIN_AGENT_CORE_STATE_AUTOMATION_H
#define SKEIN_AGENT_CORE_STATE_AUTOMATION_H

#include "agent/core/state/state.h"

/* The expiry of an order is reported until this wall time. */
msec automation_reported_until(const Skein__Vote *order);

/* Would a source or destination host accept the order's signature? The signer may have lost the
 * admin role, or the certificate may have been revoked or have expired. 0, or the reason. */
int automation_check_signer(const struct state *st, const Skein__Vote *order, msec wall,
                            struct err *err);

/* The state of one standing order, from worst to best. */
enum automation_state {
    AUTOMATION_EXPIRED,
    AUTOMATION_INEFFECTIVE, /* it has not expired, but covers nothing */
    AUTOMATION_EXPIRING,
    AUTOMATION_OK,
};

struct automation {
    const Skein__Vote *vote; /* borrowed from the state */
    char policy[129];
    unsigned moves_per_hour; /* 0: the order only admits alerts */
    bool emergencies_only;
    bool until_revoked, has_alerts;
    enum automation_state state;
    bool certificate_expires; /* soon, and the signer's certificate ends the order early */
    msec ends_at;             /* the expiry of the order; INT64_MAX with until_revoked */
    struct err problem;       /* AUTOMATION_INEFFECTIVE: the reason */
};

/* All standing orders except those of rolling updates, oldest first. Free *ret. */
size_t automation_list(const struct state *st, msec wall, struct automation **ret);

/* The best of the orders that approve plans of this policy, or NULL. */
const struct automation *automation_of(const struct automation *list, size_t n, const char *policy);

/* Does another order do the work of list[i], and for longer? */
bool automation_is_superseded(const struct automation *list, size_t n, size_t i);

#endif
