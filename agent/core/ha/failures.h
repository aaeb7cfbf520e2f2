/* failures.h - decides which host failures a VM is blamed for, and limits restarts after crashes.
 *
 * Pure. Voters older than 0.4.0 do not know these rules, so the rules apply only to log entries
 * that the leader has marked. For such an entry, ha_time.rules is not NULL. */
#ifndef SKEIN_AGENT_CORE_HA_FAILURES_H
#define SKEIN_AGENT_CORE_HA_FAILURES_H

#include "agent/core/ha/ha.h"
#include "agent/core/orders/settings.h"

#define HA_CRASH_RESTARTS_KEY "ha.crash_restarts"
#define HA_CRASH_RESTARTS_DEFAULT "3"
#define HA_ON_PANIC_KEY "ha.on_panic"
#define HA_ON_PANIC_DEFAULT "alert"

struct ha_rules {
    /* The number of restarts per hour on the VM's own host, after which one other host is tried. 0
     * disables restarts after a crash. */
    size_t crash_restarts;
    bool restarts_panicked;
    bool after_outage; /* the quorum has only just returned */
};

/* Returns true once a log entry has used these rules. All voters must then support the rules. */
bool ha_failure_rules_were_used(const struct ha *ha);
/* Reads the rules from the settings. An invalid setting falls back to its default. */
struct ha_rules ha_read_vm_failure_settings(const struct settings *settings);
/* Validates a value of ha.crash_restarts or ha.on_panic. */
int ha_validate_failure_setting(const char *key, const char *text, struct err *err);

/* Returns true if the VM is down because it crashed on a healthy host. */
bool ha_vm_is_down_after_crash(const Skein__VmRecord *vm);

#endif
