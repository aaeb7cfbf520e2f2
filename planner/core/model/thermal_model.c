#include "planner/core/model/thermal_model.h"

#include "planner/core/model/json_scan.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/thermal_assess.h"
#include "proto/base/util.h"

#define SAMPLE_MAX 1e6 /* keeps a sample within 32 bits */

#define PROBE_FIRST_DELAY_MS ((msec)15 * 60000)
#define PROBE_DOUBLINGS_MAX 4

const char *host_cooling_zone(const struct model_host *h)
{
    const char *zone = model_tag(&h->tags, TAG_COOLING_ZONE);
    return zone != NULL ? zone : h->failure_domain;
}

milli host_cpu_limit(const struct model_host *h)
{
    return thermal_cpu_limit(h->cpu_max_celsius, h->cpu_throttle_celsius,
                             model_tag(&h->tags, TAG_CPU_LIMIT));
}

const char *host_thermal_reason(const struct model_host *h)
{
    return h->thermal.reason != NULL ? h->thermal.reason : "no reason is recorded";
}

msec host_probe_delay(const struct model_host *h)
{
    return PROBE_FIRST_DELAY_MS << MIN(MAX(h->wakes_24h, (int64_t)0), (int64_t)PROBE_DOUBLINGS_MAX);
}

bool host_may_probe_air(const struct model_host *h, msec now)
{
    if (h->state != HOST_STANDBY || h->thermal.air != THERMAL_AIR_HOT || h->observed_at <= 0)
        return true;
    return now >= h->observed_at + host_probe_delay(h);
}

int host_thermal_rank(const struct model_host *h)
{
    if (h->thermal.state == THERMAL_FAILING)
        return 4;
    if (h->thermal.air == THERMAL_AIR_HOT)
        return 3;
    if (h->thermal.state == THERMAL_OVERHEATING)
        return 2;
    return h->thermal.state != THERMAL_OK;
}

/* Reads the last hour of a JSON list that has one sample in `every_s` seconds. */
static void read_series(const char *list, int64_t every_s, struct thermal_series *ret)
{
    if (list == NULL || list[0] != '[' || list[1] == ']')
        return;
    int64_t n_later = 0;
    for (const char *at = json_scan_skip(list + 1); *at == ','; at = json_scan_skip(at + 1))
        n_later++;
    ret->n = THERMAL_SAMPLES;
    for (size_t i = 0; i < ret->n; i++)
        ret->values[i] = THERMAL_NO_SAMPLE;
    for (const char *at = list; n_later >= 0; at = json_scan_skip(at + 1), n_later--) {
        int64_t age_minutes = sat_mul(n_later, every_s) / 60;
        char *end;
        double value = strtod(at + 1, &end);
        if (age_minutes < THERMAL_SAMPLES && end > at + 1 && value >= 0 && value < SAMPLE_MAX)
            ret->values[THERMAL_SAMPLES - 1 - age_minutes] = (int32_t)((value + 0.0005) * 1000);
    }
}

/* subject_of has an entry for each host of the model, which is NULL if it needs no history. */
static void read_history(const struct model *m, struct thermal_host *const *subject_of)
{
    const char *every = json_scan_find(m->history_json, "every_s");
    int64_t every_s = every != NULL ? strtoll(every, NULL, 10) : 60;
    struct json_scan_member member = {0};
    const char *at = json_scan_find(m->history_json, "hosts");
    if (at == NULL || at[0] != '{' || every_s <= 0)
        return;
    for (; json_scan_member(at, &member); at = json_scan_skip(member.value)) {
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)member.key_len, member.key);
        int host = model_find_host(m, name);
        if (host == MODEL_NONE || subject_of[host] == NULL)
            continue;
        struct thermal_host *subject = subject_of[host];
        read_series(json_scan_find(member.value, "temp.cpu"), every_s, &subject->cpu_past);
        read_series(json_scan_find(member.value, "temp.inlet"), every_s, &subject->inlet_past);
        read_series(json_scan_find(member.value, "temp.outlet"), every_s, &subject->outlet_past);
        read_series(json_scan_find(member.value, "cpu.util"), every_s, &subject->util_past);
    }
}

static enum thermal_presence presence_of(const struct model_host *h)
{
    if (h->state == HOST_STANDBY)
        return THERMAL_IN_STANDBY;
    return h->state == HOST_OFFLINE ? THERMAL_ABSENT : THERMAL_RUNNING;
}

static struct thermal_host evidence_of(const struct model_host *h, msec now)
{
    bool has_age = h->observed_at > 0 && now > h->observed_at;
    return (struct thermal_host){
        .name = h->name,
        .zone = host_cooling_zone(h),
        .presence = presence_of(h),
        .cpu = h->cpu_celsius,
        .cpu_limit = host_cpu_limit(h),
        .cpu_throttle = h->cpu_throttle_celsius,
        .inlet = h->inlet_celsius,
        .outlet = h->outlet_celsius,
        .inlet_limits = thermal_inlet_limits(h->inlet_max_celsius, h->inlet_critical_celsius,
                                             model_tag(&h->tags, TAG_INLET_LIMIT)),
        .ignores_inlet = thermal_tag_disables_sensor(model_tag(&h->tags, TAG_SENSOR_INLET)),
        .reading_age = has_age ? now - h->observed_at : 0,
        .throttled_percent = h->throttled_percent,
        .fan_percent = h->fan_percent,
        .failed_parts = h->failed_parts,
        .cores = h->cores,
        .used_cores = h->used_cores,
        .used_mib = h->used_mib,
        .migration_mbps = h->migration_mbps > 0 ? h->migration_mbps : h->interface_mbps,
        .earlier_baseline = QUANTITY_UNKNOWN};
}

static bool needs_assessment(const struct model_host *h)
{
    return !h->thermal.is_assessed && h->thermal.state == THERMAL_OK;
}

void thermal_assess_model(struct model *m, struct arena *arena)
{
    size_t n = 0;
    for (int h = 0; h < m->n_hosts; h++)
        n += needs_assessment(&m->hosts[h]);
    if (n == 0)
        return;
    _cleanup_(freep) struct thermal_host *subjects = xcalloc(n, sizeof *subjects);
    _cleanup_(freep) struct thermal_host **subject_of =
        xcalloc((size_t)m->n_hosts, sizeof(struct thermal_host *));
    for (int h = 0, next = 0; h < m->n_hosts; h++)
        if (needs_assessment(&m->hosts[h])) {
            subject_of[h] = &subjects[next++];
            *subject_of[h] = evidence_of(&m->hosts[h], m->taken_at);
        }
    read_history(m, subject_of);
    thermal_assess(subjects, n);
    for (int h = 0; h < m->n_hosts; h++) {
        struct thermal *verdict = &m->hosts[h].thermal;
        if (subject_of[h] == NULL)
            continue;
        *verdict = subject_of[h]->verdict;
        if (verdict->reason != NULL)
            verdict->reason = arena_copy(arena, verdict->reason, strlen(verdict->reason));
    }
}
