#include "agent/core/planning/missed_night.h"

#include "agent/core/state/hosts.h"
#include "proto/json_write.h"

#define SAMPLE_EVERY_MS 60000
#define HOUR_MS ((msec)3600000)
/* In a shorter time, the ordinary delays and the end of the window leave no room for a standby. */
#define NIGHT_MIN_MS (3 * HOUR_MS)
#define NIGHT_MAX_MS (24 * HOUR_MS) /* a weekend counts as several nights */
#define MISSED_PERCENT 75

struct cause {
    msec duration;
    json_t *reason; /* owned; the newest with this code, and its "host" */
};

struct missed_night {
    msec sampled_at;     /* of the world, as are the next two */
    msec began, ends_at; /* 0: no night has begun */
    msec awake;          /* the time without any host in standby */
    struct cause causes[AWAKE_N_CODES];
    json_t *verdict; /* owned; NULL unless the night was missed */
};

struct missed_night *missed_night_new(void)
{
    return xcalloc(1, sizeof(struct missed_night));
}

static void forget(struct missed_night *night)
{
    for (size_t i = 0; i < AWAKE_N_CODES; i++)
        json_decref(night->causes[i].reason);
    json_decref(night->verdict);
    *night = (struct missed_night){.sampled_at = night->sampled_at};
}

void missed_night_free(struct missed_night *night)
{
    forget(night);
    free(night);
}

static void count_awake_time(struct missed_night *night, const struct night_sample *sample,
                             msec duration)
{
    struct cause *cause = &night->causes[awake_reason_code(sample->reason)];
    night->awake += duration;
    cause->duration += duration;
    json_decref(cause->reason);
    cause->reason = json_deep_copy(sample->reason);
    json_put_string(cause->reason, "host", sample->host);
}

static void judge(struct missed_night *night)
{
    msec length = night->ends_at - night->began;
    if (length < NIGHT_MIN_MS || night->awake < length * MISSED_PERCENT / 100)
        return;
    const struct cause *longest = night->causes;
    for (const struct cause *c = night->causes; c < night->causes + AWAKE_N_CODES; c++)
        if (c->duration > longest->duration)
            longest = c;
    night->verdict = json_incref(longest->reason);
}

void missed_night_add_sample(struct missed_night *night, const struct night_sample *sample)
{
    msec duration = MAX(sat_sub(sample->at, night->sampled_at), (msec)0);
    enum awake_code code = awake_reason_code(sample->reason);
    night->sampled_at = sample->at;
    if (sample->is_any_asleep) {
        json_decref(TAKE_PTR(night->verdict));
    } else if (sample->host == NULL || code == AWAKE_NO_POLICY) {
        forget(night); /* nobody expects a saving */
        return;
    }
    if (sample->window_ends_at <= sample->at)
        return;
    if (sample->at >= night->ends_at) {
        forget(night);
        night->began = sample->at;
        duration = 0;
    }
    /* A user can change the hours during the night. */
    night->ends_at = MIN(sample->window_ends_at, sat_add(night->began, NIGHT_MAX_MS));
    /* A user has chosen a pause or a freeze. */
    if (sample->is_any_asleep || code == AWAKE_PAUSED || code == AWAKE_FROZEN)
        return;
    count_awake_time(night, sample, duration);
    if (night->verdict == NULL)
        judge(night);
}

void missed_night_tick(const struct planning *planning, const struct step *s,
                       const struct state *state)
{
    struct missed_night *night = planning->missed_night;
    struct night_sample sample = {.at = moment_world(&s->now)};
    Skein__HostPower *const *records;
    size_t n = state_powers(state, &records);
    if (n == 0 ||
        (sample.at >= night->sampled_at && sample.at - night->sampled_at < SAMPLE_EVERY_MS))
        return;
    _cleanup_(awake_hosts_done) struct awake_hosts awake;
    awake_hosts_init(&awake, planning, s, state);
    sample.window_ends_at = awake.window_ends_at;
    for (size_t i = 0; i < n; i++) {
        const Skein__HostPower *record = records[i];
        if (record->asleep)
            sample.is_any_asleep = true;
        if (record->proof_ms == 0 && record->wake_failed_ms == 0)
            continue; /* it has never taken a wake test */
        const json_t *reason = awake_hosts_get_last(&awake, record->host);
        if (sample.host != NULL && awake_reason_code(reason) <= awake_reason_code(sample.reason))
            continue;
        sample.host = record->host;
        sample.reason = reason;
    }
    missed_night_add_sample(night, &sample);
}

const json_t *missed_night_get_cause(const struct missed_night *night)
{
    return night->verdict;
}

const json_t *missed_night_find_last(const struct planning *planning)
{
    return missed_night_get_cause(planning->missed_night);
}
