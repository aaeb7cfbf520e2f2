#include "agent/core/planning/power_log.h"

#include "agent/core/planning/planning.h"
#include "agent/core/state/hosts.h"
#include "proto/base/sorted.h"

#define MINUTE_MS ((msec)60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

#define UNMEASURED_WAKE_MS (5 * MINUTE_MS)
#define LATE_PERCENT 125     /* of the measured wake time */
#define LATE_MARGIN_MS 10000 /* for the permit and the host's first report */
#define OVERDUE_FACTOR 2
#define OVERDUE_MARGIN_MS 30000
#define OVERDUE_LEAST_MS MINUTE_MS

/* The first back-offs. Each further failure doubles them, up to DOUBLINGS_MAX times. */
#define WAKE_BACK_OFF_MS (15 * MINUTE_MS)
#define STANDBY_BACK_OFF_MS HOUR_MS
#define DOUBLINGS_MAX 4u

/* ---- a wake-up in progress ---- */

msec power_log_get_wake_time(const struct state *state, const char *host)
{
    const Skein__HostPower *power = state_power(state, host);
    return power != NULL && power->has_wake_ms ? (msec)power->wake_ms : UNMEASURED_WAKE_MS;
}

msec power_log_get_wake_timeout(const struct state *state, const char *host)
{
    return MAX(OVERDUE_FACTOR * power_log_get_wake_time(state, host) + OVERDUE_MARGIN_MS,
               OVERDUE_LEAST_MS);
}

enum wake_progress power_log_get_progress(const struct step *s, const struct state *state,
                                          const struct plan *p, const struct plan_item *wake)
{
    if (plan_state_ended(p->state) || plan_action_ended(plan_item_state(wake)))
        return WAKE_NONE;
    if (p->state != SKEIN__PLAN_STATE__PLAN_ONGOING && !plan_item_live(wake))
        /* If an approval rule delays the leader's own plan, a second plan would wait as well. */
        return work_kind_of(p->body) == WORK_WAKE ? WAKE_EXPECTED : WAKE_NONE;
    msec began = wake->permit != NULL ? (msec)wake->permit->issued_at_ms : p->changed_at;
    msec elapsed = sat_sub(s->now.wall, began);
    if (elapsed >= power_log_get_wake_timeout(state, wake->move->to) &&
        wake->move->step == plan_step(p))
        return WAKE_OVERDUE;
    bool has_failed_twice = plan_item_returned(wake) && wake->permit->attempt > 1;
    if (has_failed_twice || (wake->permit != NULL && wake->permit->attempt > 2))
        return WAKE_LATE;
    if (elapsed >=
        power_log_get_wake_time(state, wake->move->to) * LATE_PERCENT / 100 + LATE_MARGIN_MS)
        return WAKE_LATE;
    return WAKE_EXPECTED;
}

/* ---- the log ---- */

static size_t find_position(const struct power_log *log, const char *host)
{
    return LOWER_BOUND(i, log->n_entries, strcmp(log->entries[i].host, host) < 0);
}

const struct power_log_entry *power_log_get(const struct power_log *log, const char *host)
{
    static const struct power_log_entry empty;
    size_t at = find_position(log, host);
    if (at == log->n_entries || strcmp(log->entries[at].host, host) != 0)
        return &empty;
    return &log->entries[at];
}

static struct power_log_entry *find_or_add_entry(struct power_log *log, const char *host)
{
    size_t at = find_position(log, host);
    if (at < log->n_entries && strcmp(log->entries[at].host, host) == 0)
        return &log->entries[at];
    const struct power_log_entry entry = {.host = host};
    return ARRAY_INSERT(log->entries, log->n_entries, log->capacity, at, entry);
}

static bool was_stopped_by_user(const struct plan *p)
{
    for (size_t i = 0; i < p->n_votes; i++)
        if (text_is(p->votes[i]->verdict, gate_verb_name(GATE_CANCEL)) ||
            text_is(p->votes[i]->verdict, gate_verb_name(GATE_REJECT)))
            return true;
    return false;
}

static struct power_failures read_failures(const Skein__PowerFailures *recorded)
{
    if (recorded == NULL || recorded->last == NULL)
        return (struct power_failures){0};
    return (struct power_failures){recorded->count, recorded->last};
}

static void add_record(struct power_log *log, const Skein__HostPower *record)
{
    if (record->wake_failures == NULL && record->standby_failures == NULL)
        return;
    struct power_log_entry *entry = find_or_add_entry(log, record->host);
    entry->wakes = read_failures(record->wake_failures);
    entry->standbys = read_failures(record->standby_failures);
}

static void add_action(struct power_log *log, const struct step *s, const struct state *state,
                       const struct plan *p, const struct plan_item *item)
{
    struct power_log_entry *entry = find_or_add_entry(log, item->move->to);
    if (item->move->type == PLAN_WAKE)
        entry->progress = MAX(entry->progress, power_log_get_progress(s, state, p, item));
    if (work_kind_of(p->body) == WORK_WAKE && was_stopped_by_user(p))
        entry->wake_cancelled_at = p->changed_at;
}

void power_log_init(struct power_log *log, const struct step *s, const struct state *state)
{
    *log = (struct power_log){0};
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++)
        add_record(log, records[i]);
    FOR_EACH_PLAN (p, state)
        for (size_t i = 0; i < p->body->n_moves; i++)
            if (plan_move_is_power(p->items[i].move))
                add_action(log, s, state, p, &p->items[i]);
}

void power_log_done(struct power_log *log)
{
    free(log->entries);
}

static msec get_retry_time(const struct power_failures *failures, const struct step *s, msec first)
{
    if (failures->count == 0)
        return INT64_MIN;
    msec failed_at = hv_clock_at(&s->now.clock, (msec)failures->last->ended_at_ms);
    return sat_add(failed_at, first << MIN(failures->count - 1, DOUBLINGS_MAX));
}

msec power_log_get_wake_retry_time(const struct power_log_entry *entry, const struct step *s)
{
    return get_retry_time(&entry->wakes, s, WAKE_BACK_OFF_MS);
}

msec power_log_get_standby_retry_time(const struct power_log_entry *entry, const struct step *s)
{
    return get_retry_time(&entry->standbys, s, STANDBY_BACK_OFF_MS);
}

bool power_log_wake_backs_off(const struct power_log_entry *entry, const struct step *s)
{
    return moment_world(&s->now) < power_log_get_wake_retry_time(entry, s);
}

bool power_log_avoids_wake(const struct power_log_entry *entry, const struct step *s)
{
    bool is_retried = entry->wakes.count > 0 && entry->progress != WAKE_NONE;
    return is_retried || entry->progress >= WAKE_LATE || power_log_wake_backs_off(entry, s);
}

bool power_log_avoids_standby(const struct power_log_entry *entry, const struct step *s)
{
    return moment_world(&s->now) < power_log_get_standby_retry_time(entry, s);
}
