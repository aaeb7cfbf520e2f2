/* failures.h - which failures count against a VM, and how often a crashed VM is restarted. Pure.
 *
 * Voters older than 0.4.0 do not know these rules, so they apply only to log entries that the
 * leader has marked. Such an entry has a struct ha_rules in its struct ha_time. */
#ifndef SKEIN_AGENT_CORE_HA_FAILURES_H
#define SKEIN_AGENT_CORE_HA_FAILURES_H

#include "agent/core/ha/ha.h"
#include "agent/core/orders/settings.h"

#define HA_CRASH_RESTARTS_KEY "ha.crash_restarts"
#define HA_CRASH_RESTARTS_DEFAULT "3"
#define HA_ON_PANIC_KEY "ha.on_panic"
#define HA_ON_PANIC_DEFAULT "alert"

struct ha_rules {
    size_t crash_restarts; /* restarts per hour on the same host, then one elsewhere; 0: none */
    bool restarts_panicked;
    bool after_outage; /* the quorum has only just returned */
};

/* True once a log entry has used these rules. From then on, every voter must support them. */
bool ha_uses_failure_rules(const struct ha *ha);
/* Reads the rules from the settings. An invalid setting falls back to its default. */
struct ha_rules ha_read_failure_rules(const struct settings *settings);
/* Validates the value of one of the two settings above. */
int ha_check_setting(const char *key, const char *text, struct err *err);

/* True if the VM is down because it crashed on a healthy host, and its crashes were counted. */
bool ha_is_down_by_crash(const Skein__VmRecord *vm);

#endif
