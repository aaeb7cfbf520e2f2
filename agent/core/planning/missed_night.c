#include "agent/core/planning/missed_night.h"

#include "agent/core/state/hosts.h"
#include "proto/json_write.h"

#define SAMPLE_EVERY_MS 60000
#define HOUR_MS ((msec)3600000)
/* In a shorter time, the ordinary delays and the end of the window leave no room for a standby. */
#define NIGHT_MIN_MS (3 * HOUR_MS)
#define NIGHT_MAX_MS (24 * HOUR_MS) /* a weekend counts as several nights */
#define MISSED_PERCENT 75
/* A change of the leader loses at most this much of the count. An ordinary night stores nothing. */
#define STORE_EVERY_MS (HOUR_MS / 4)
#define PROPOSAL_KEY "night"

struct cause {
    msec duration;
    json_t *reason; /* owned; the newest with this code, and its "host" */
};

struct missed_night {
    uint64_t term;       /* in which this agent has counted */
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
    *night = (struct missed_night){.term = night->term, .sampled_at = night->sampled_at};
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

static const struct cause *find_longest_cause(const struct missed_night *night)
{
    const struct cause *longest = night->causes;
    for (const struct cause *c = night->causes; c < night->causes + AWAKE_N_CODES; c++)
        if (c->duration > longest->duration)
            longest = c;
    return longest;
}

static void judge(struct missed_night *night)
{
    msec length = night->ends_at - night->began;
    if (length >= NIGHT_MIN_MS && night->awake >= length * MISSED_PERCENT / 100)
        night->verdict = json_incref(find_longest_cause(night)->reason);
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

/* ---- the stored record ---- */

Skein__NightRecord *missed_night_make_record(const struct missed_night *night)
{
    Skein__NightRecord *record = codec_new_message(&skein__night_record__descriptor);
    const struct cause *longest = find_longest_cause(night);
    const json_t *reason = night->verdict != NULL ? night->verdict : longest->reason;
    if (reason == NULL)
        return record;
    char *text = json_dumps(reason, JSON_COMPACT | JSON_SORT_KEYS);
    record->has_cause = true;
    record->cause = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    CODEC_SET(record, cause_ms, (uint64_t)longest->duration);
    CODEC_SET(record, began_ms, (uint64_t)night->began);
    CODEC_SET(record, ends_ms, (uint64_t)night->ends_at);
    CODEC_SET(record, awake_ms, (uint64_t)night->awake);
    CODEC_SET(record, missed, night->verdict != NULL);
    return record;
}

static json_t *parse_reason(const Skein__NightRecord *record)
{
    if (record == NULL || record->cause.len == 0)
        return NULL;
    return json_loadb((const char *)record->cause.data, record->cause.len, 0, NULL);
}

/* A reason describes one moment of the night, but its remedy is read on the next day. */
static void adapt_remedy(json_t *cause)
{
    if (text_at(cause, "until") != NULL)
        awake_reason_advise(cause, "check that this delay ends before the next night",
                            "skein vm holds");
    else if (text_at(cause, "remedy") == NULL)
        awake_reason_advise(cause, "see whether a host can sleep in the next night",
                            "skein power enable --dry-run");
}

json_t *missed_night_read_cause(const Skein__NightRecord *record)
{
    json_t *cause = record != NULL && record->missed ? parse_reason(record) : NULL;
    if (json_is_object(cause))
        adapt_remedy(cause);
    return cause;
}

void missed_night_resume(struct missed_night *night, const Skein__NightRecord *record, msec now)
{
    forget(night);
    night->sampled_at = now;
    json_t *reason = parse_reason(record);
    if (reason == NULL)
        return;
    night->began = sat_signed(record->began_ms);
    night->ends_at = sat_signed(record->ends_ms);
    night->awake = sat_signed(record->awake_ms);
    night->causes[awake_reason_code(reason)] = (struct cause){sat_signed(record->cause_ms), reason};
    if (record->missed)
        night->verdict = json_incref(reason);
}

static bool is_stored(const struct missed_night *night, const Skein__NightRecord *stored)
{
    if (stored == NULL)
        return night->awake < STORE_EVERY_MS;
    if (stored->missed != (night->verdict != NULL))
        return false;
    return sat_signed(stored->awake_ms) / STORE_EVERY_MS == night->awake / STORE_EVERY_MS;
}

static void store(const struct planning *planning, struct step *s, const struct state *state)
{
    if (is_stored(planning->missed_night, state_night(state)) ||
        term_is_busy(planning->term, PROPOSAL_KEY))
        return;
    Skein__NightRecord *record = missed_night_make_record(planning->missed_night);
    term_propose(planning->term, s, PROPOSAL_KEY, LEADER_ENTRY(NIGHT, night, record));
    skein__night_record__free_unpacked(record, NULL);
}

/* ---- the leader's samples ---- */

static void take_sample(const struct planning *planning, const struct step *s,
                        const struct state *state)
{
    struct night_sample sample = {.at = moment_world(&s->now)};
    Skein__HostPower *const *records;
    size_t n = state_powers(state, &records);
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
    missed_night_add_sample(planning->missed_night, &sample);
}

void missed_night_tick(const struct planning *planning, struct step *s, const struct state *state)
{
    struct missed_night *night = planning->missed_night;
    msec now = moment_world(&s->now);
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8 || !term_time_known(planning->term, s))
        return;
    if (night->term != planning->term->number) {
        missed_night_resume(night, state_night(state), now);
        night->term = planning->term->number;
    }
    if (now >= night->sampled_at && now - night->sampled_at < SAMPLE_EVERY_MS)
        return;
    take_sample(planning, s, state);
    store(planning, s, state);
}
