#include "agent/core/planning/regular_wake.h"

#include "planner/core/plan/decision.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOUR_MS ((msec)3600000)
#define DAY_MS (24 * HOUR_MS)

/* A woken host stays up for an hour, so it returns to standby at the same time of day. */
#define LONGEST_STANDBY_MS (7 * DAY_MS - HOUR_MS)
#define LONGEST_STANDBY_WITH_OLD_TRUST_MS (DAY_MS - HOUR_MS)
#define BEFORE_NIGHT_MS HOUR_MS

static msec read_time(const json_t *decision, const char *key)
{
    return text_at(decision, key) != NULL ? time_at(decision, key) : 0;
}

struct power_night regular_wake_find_night(const struct planning *planning)
{
    for (size_t i = 0; i < planning->n_evaluators; i++) {
        const struct evaluator *e = &planning->evaluators[i];
        if (e->in_shadow || e->q.health == NULL)
            continue;
        const json_t *decision = json_at(e->q.health, "decision");
        const struct power_night night = {read_time(decision, "window_opens_at"),
                                          read_time(decision, "window_ends_at")};
        bool has_schedule = night.begins_at != 0 || night.ends_at != 0;
        if (has_schedule && json_path_equals(decision, "purpose", PURPOSE_POWER))
            return night;
    }
    return (struct power_night){0};
}

/* A certificate is renewed in the last third of its life. Halving the remaining time at each
 * standby therefore reaches that period, whatever the lifetime is. */
static msec get_longest_standby(const Skein__HostPower *power)
{
    const Skein__HostCapability *capability =
        power->detail != NULL ? power->detail->capability : NULL;
    if (capability == NULL || !capability->has_certificate_expires_ms)
        return LONGEST_STANDBY_MS;
    msec remaining = sat_sub((msec)capability->certificate_expires_ms, (msec)power->since_ms);
    return MIN(LONGEST_STANDBY_MS, MAX(remaining / 2, HOUR_MS));
}

/* A new roster, revocation list or root CA reaches only running hosts. */
static bool has_old_trust(const struct step *s, const Skein__HostPower *power)
{
    return power->detail != NULL && power->detail->summary->has_trust &&
           power->detail->summary->trust < s->conf->trust_number;
}

bool regular_wake_is_due(const struct step *s, const Skein__HostPower *power,
                         const struct power_night *night)
{
    msec asleep = sat_sub(s->now.wall, (msec)power->since_ms), now = moment_world(&s->now);
    msec longest = get_longest_standby(power);
    if (asleep >= longest)
        return true;
    /* A window of several days is a weekend, whose end is too late. */
    if (night->ends_at > now && night->ends_at - now < DAY_MS)
        return false;
    if (has_old_trust(s, power) && asleep >= LONGEST_STANDBY_WITH_OLD_TRUST_MS)
        return true;
    bool is_evening = night->begins_at > now && night->begins_at - now <= BEFORE_NIGHT_MS;
    /* The next evening would be too late. */
    return is_evening && asleep + DAY_MS > longest && asleep > BEFORE_NIGHT_MS;
}
