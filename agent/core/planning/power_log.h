/* power_log.h - what became of each host's recent wake-ups and standbys. Pure.
 *
 * The failures come from the hosts' records, and the wake-ups in progress from the plans.
 * The log borrows from the state, and is valid until the next log entry. */
#ifndef SKEIN_AGENT_CORE_PLANNING_POWER_LOG_H
#define SKEIN_AGENT_CORE_PLANNING_POWER_LOG_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

enum wake_progress {
    WAKE_NONE,     /* no plan is waking the host */
    WAKE_EXPECTED, /* its capacity can be counted on */
    WAKE_LATE,     /* it may still come, but another host is woken in its place */
    WAKE_OVERDUE,  /* it is reported, and no other action waits for it */
};

struct power_failures {
    unsigned count;                  /* since the last success */
    const Skein__ActionReport *last; /* NULL if count is 0 */
};

struct power_log_entry {
    const char *host;
    enum wake_progress progress;
    struct power_failures wakes, standbys;
    msec wake_cancelled_at; /* wall: a user stopped the leader's wake-up; 0: never */
};

struct power_log {
    struct power_log_entry *entries; /* owned; sorted by host */
    size_t n_entries, capacity;
};

void power_log_init(struct power_log *log, const struct step *s, const struct state *state);
void power_log_done(struct power_log *log);
/* Returns an empty entry for a host without power actions. */
const struct power_log_entry *power_log_get(const struct power_log *log, const char *host);

/* These return when the back-off after a failure ends, in the world's time. */
msec power_log_get_wake_retry_time(const struct power_log_entry *entry, const struct step *s);
msec power_log_get_standby_retry_time(const struct power_log_entry *entry, const struct step *s);
/* Returns true while the host's last failed wake-up is too recent to repeat. */
bool power_log_wake_backs_off(const struct power_log_entry *entry, const struct step *s);
/* Returns true while policies must not use the host, because its wake-up has failed or is late. */
bool power_log_avoids_wake(const struct power_log_entry *entry, const struct step *s);
/* Returns true while policies must not repeat a failed standby. */
bool power_log_avoids_standby(const struct power_log_entry *entry, const struct step *s);

/* Returns the measured duration of the host's wake-up, or a default. */
msec power_log_get_wake_time(const struct state *state, const char *host);
/* Returns the time after which a wake-up of the host is overdue. */
msec power_log_get_wake_timeout(const struct state *state, const char *host);
enum wake_progress power_log_get_progress(const struct step *s, const struct state *state,
                                          const struct plan *p, const struct plan_item *wake);

#endif
