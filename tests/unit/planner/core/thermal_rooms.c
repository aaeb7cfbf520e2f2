/* Random rooms with one bad inlet sensor, and a policy that does everything that the thermal state
 * justifies. SKEIN_SEED=N repeats one seed, and prints its course. */
#include <stdio.h>

#include "planner/core/model/thermal_assess.h"
#include "proto/base/util.h"
#include "tests/lib/rng.h"
#include "tests/lib/test.h"

#define SEEDS 200
#define ROOM_MAX 30
#define OTHER_ROOM 3 /* hosts; their cooling always works */
#define MINUTES 70
#define FAILS_AT 15
#define VMS_EACH 6
#define MOVES_PER_MINUTE 2
#define CRITICAL 42000
#define BMC_POWERS_OFF 44000

enum fault { STICKS, DRIFTS, SPIKES, FREEZES, SOUND };

struct machine {
    char zone[32];
    milli offset, air;
    int vms;
};

struct world {
    struct rng rng;
    size_t n, n_in_room, faulty;
    bool fails, has_exhaust;
    milli supply, excess, final_excess, resolution;
    enum fault fault;
    int fault_at;
    milli wrong_celsius, drift;
    struct machine machines[ROOM_MAX + OTHER_ROOM];
    struct thermal_host hosts[ROOM_MAX + OTHER_ROOM];
};

struct outcome {
    int lost, power_offs, stops;
};

static milli draw(struct world *w, milli least, milli most)
{
    return rng_between(&w->rng, least, most);
}

static void draw_world(struct world *w)
{
    w->n_in_room = (size_t)draw(w, 3, draw(w, 3, ROOM_MAX));
    w->n = w->n_in_room + (w->fails || draw(w, 0, 1) ? OTHER_ROOM : 0);
    w->supply = draw(w, 18000, 24000);
    w->final_excess = w->fails ? draw(w, 32000, 38000) : draw(w, 0, 7000);
    w->resolution = draw(w, 0, 1) ? 1000 : 100;
    w->has_exhaust = draw(w, 0, 1);
    w->faulty = (size_t)draw(w, 0, (milli)w->n_in_room - 1);
    w->fault = (enum fault)draw(w, STICKS, FREEZES);
    w->fault_at = (int)draw(w, 0, FAILS_AT + 15);
    w->wrong_celsius = draw(w, 2, 68) * 1000;
    w->drift = draw(w, -600, 1000);
    bool has_domains = draw(w, 0, 1);
    size_t rack_size = (size_t)draw(w, 1, 6);
    milli warning = draw(w, 35, 42) * 1000;
    for (size_t i = 0; i < w->n; i++) {
        struct machine *m = &w->machines[i];
        *m = (struct machine){.offset = draw(w, 0, 3000), .vms = VMS_EACH};
        snprintf(m->zone, sizeof m->zone, "dc/%c/%zu", i < w->n_in_room ? 'a' : 'b', i / rack_size);
        w->hosts[i] =
            (struct thermal_host){.name = "hv",
                                  .zone = has_domains ? m->zone : NULL,
                                  .cpu_limit = 89000,
                                  .cpu_throttle = 97000,
                                  .inlet_limits = thermal_inlet_limits(warning, CRITICAL, NULL),
                                  .fan_percent = 60000,
                                  .cores = 100000,
                                  .earlier_baseline = QUANTITY_UNKNOWN};
    }
}

static milli distort(const struct world *w, milli reading, int minutes)
{
    switch (w->fault) {
    case STICKS:
        return w->wrong_celsius;
    case DRIFTS:
        return MIN(MAX(reading + minutes * w->drift, (milli)1000), (milli)69000);
    case SPIKES:
        return minutes % 7 == 0 ? w->wrong_celsius : reading;
    case FREEZES:
        return w->hosts[w->faulty].inlet;
    case SOUND:
        break;
    }
    return reading;
}

static void measure(struct world *w, size_t i, int minute)
{
    struct machine *m = &w->machines[i];
    struct thermal_host *h = &w->hosts[i];
    m->air = w->supply + m->offset + (i < w->n_in_room ? w->excess : 0);
    milli reading = m->air + draw(w, -200, 200), cpu_noise = draw(w, -1500, 1500);
    if (h->presence != THERMAL_RUNNING)
        return;
    if (i == w->faulty && minute >= w->fault_at)
        reading = distort(w, reading, minute - w->fault_at);
    h->inlet = reading / w->resolution * w->resolution;
    h->used_cores = MIN((milli)m->vms * 6000, h->cores);
    h->used_mib = (int64_t)m->vms * 16384;
    h->cpu = m->air + 20000 + h->used_cores / 4 + cpu_noise;
    h->outlet = w->has_exhaust ? m->air + 8000 + h->used_cores / 10 : QUANTITY_UNKNOWN;
}

static void record(const struct thermal_host *h, struct thermal_series *series, milli value)
{
    if (series->n == THERMAL_SAMPLES)
        memmove(series->values, series->values + 1, --series->n * sizeof *series->values);
    bool is_known = h->presence == THERMAL_RUNNING && value != QUANTITY_UNKNOWN;
    series->values[series->n++] = is_known ? (int32_t)value : THERMAL_NO_SAMPLE;
}

/* Returns the emptiest of the healthiest hosts that seem to be in normal air, or NULL. */
static struct machine *find_refuge(struct world *w)
{
    struct machine *best = NULL;
    int best_cost = INT32_MAX;
    for (size_t i = 0; i < w->n; i++) {
        const struct thermal_host *h = &w->hosts[i];
        int cost = w->machines[i].vms + (h->verdict.state != THERMAL_OK ? 1000 : 0);
        if (h->presence == THERMAL_RUNNING && h->verdict.air != THERMAL_AIR_HOT &&
            cost < best_cost) {
            best = &w->machines[i];
            best_cost = cost;
        }
    }
    return best;
}

static void respond(struct world *w, size_t i, struct outcome *outcome)
{
    struct machine *m = &w->machines[i];
    struct thermal_host *h = &w->hosts[i];
    h->earlier_baseline = thermal_baseline_to_keep(h);
    if (h->presence != THERMAL_RUNNING)
        return;
    if (m->air >= BMC_POWERS_OFF) {
        outcome->lost += m->vms;
        h->presence = THERMAL_ABSENT;
        return;
    }
    for (int k = 0; k < MOVES_PER_MINUTE && m->vms > 0 && h->verdict.state == THERMAL_FAILING;
         k++) {
        struct machine *refuge = find_refuge(w);
        if (refuge == NULL)
            break;
        refuge->vms++;
        m->vms--;
    }
    outcome->stops += h->verdict.justifies == THERMAL_STOP_VMS;
    outcome->power_offs += h->verdict.justifies >= THERMAL_POWER_OFF;
    bool is_voter = i == 0;
    if (h->verdict.justifies >= THERMAL_POWER_OFF && m->vms == 0 && !is_voter)
        h->presence = THERMAL_IN_STANDBY;
}

static void print_minute(const struct world *w, int minute)
{
    const struct thermal_host *h = &w->hosts[w->faulty];
    const struct machine *m = &w->machines[w->faulty];
    printf("%d min: %.1f °C, reads %.1f, %d VMs, %s: %s\n", minute, thermal_units(m->air),
           thermal_units(h->inlet), m->vms, thermal_state_names[h->verdict.state],
           h->verdict.reason != NULL ? h->reason : "");
}

static struct outcome run(uint64_t seed, bool fails, bool is_sound)
{
    struct world w = {.rng = {seed}, .fails = fails};
    struct outcome outcome = {0};
    draw_world(&w);
    if (is_sound)
        w.fault = SOUND;
    for (int minute = -THERMAL_SAMPLES; minute < MINUTES; minute++) {
        if (minute >= FAILS_AT)
            w.excess += (w.final_excess - w.excess) / 32;
        for (size_t i = 0; i < w.n; i++)
            measure(&w, i, minute);
        if (minute >= 0)
            thermal_assess(w.hosts, w.n);
        if (minute >= 0 && !is_sound && getenv("SKEIN_SEED") != NULL)
            print_minute(&w, minute);
        for (size_t i = 0; i < w.n; i++) {
            struct thermal_host *h = &w.hosts[i];
            record(h, &h->inlet_past, h->inlet);
            record(h, &h->outlet_past, h->outlet);
            record(h, &h->cpu_past, h->cpu);
            record(h, &h->util_past, h->used_cores);
            respond(&w, i, &outcome);
        }
    }
    return outcome;
}

static void check_seeds(bool (*holds)(uint64_t seed))
{
    const char *only = getenv("SKEIN_SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1, n = only != NULL ? 1 : SEEDS;
    int n_failed = 0;
    for (uint64_t seed = first; seed < first + n; seed++)
        if (!holds(seed)) {
            printf("fails with SKEIN_SEED=%llu\n", (unsigned long long)seed);
            n_failed++;
        }
    assert_int_equal(n_failed, 0);
}

static bool does_no_harm(uint64_t seed)
{
    struct outcome outcome = run(seed, false, false);
    return outcome.power_offs == 0 && outcome.stops == 0;
}

static bool loses_no_more(uint64_t seed)
{
    struct outcome sound = run(seed, true, true), faulty = run(seed, true, false);
    return sound.lost == 0 && sound.power_offs > 0 && faulty.lost == 0;
}

static void a_healthy_room_loses_no_host_and_no_vm(void **state _unused_)
{
    check_seeds(does_no_harm);
}

static void a_failing_room_is_saved_as_with_a_sound_sensor(void **state _unused_)
{
    check_seeds(loses_no_more);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_healthy_room_loses_no_host_and_no_vm),
        cmocka_unit_test(a_failing_room_is_saved_as_with_a_sound_sensor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
