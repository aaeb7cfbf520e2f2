/* Shipped policies over simulated weeks: what they promise, measured.
 *
 *   longrun balance FILE [DAYS [SEED]]   noisy load with a daily curve, at any hour
 *   longrun thermal FILE [SPOTS [SEED]]  hosts whose fans fail, one after the other
 *   longrun night FILE [NIGHTS [SEED]]   20 hosts, 200 VMs that do little at night; wake_all
 *   longrun week FILE [NIGHTS [SEED]]    the same, and the day begins earlier on weekdays than the
 *                                        window ends: what a week without moves has taught
 *   longrun weeks DIR [DAYS [SEED]]      all shipped policies of DIR, with a change to daylight
 *                                        saving time, a host failure and a rolling update
 *
 * Prints a JSON object of figures; exit status 1 where a bar is missed, with the reason on stderr
 * and the command that repeats it. Virtual time: a month takes minutes. */
#include <math.h>
#include <stdio.h>

#include "planner/core/model/shipped.h"
#include "planner/core/place.h"
#include "planner/trace/replay_parts.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/policy_file.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOSTS 12
#define VMS_PER_HOST 8
#define VMS (HOSTS * VMS_PER_HOST)
#define NIGHT_HOSTS 20
#define NIGHT_VMS_PER_HOST 10
#define NIGHT_VMS (NIGHT_HOSTS * NIGHT_VMS_PER_HOST)
#define STEP 300000 /* milliseconds */
#define DAY 86400000
#define START 1795305600000 /* 2026-11-22T00:00:00Z */
#define CORES 32
#define COOLDOWN (6 * 3600000) /* balance's */

static uint64_t rng;

static double uniform(void) /* splitmix64; from 0 to 1 */
{
    uint64_t z = rng += 0x9e3779b97f4a7c15ULL;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ULL;
    z = (z ^ z >> 27) * 0x94d049bb133111ebULL;
    return (double)((z ^ z >> 31) >> 11) / 9007199254740992.0;
}

static double between(double lo, double hi)
{
    return lo + (hi - lo) * uniform();
}

/* ---- the fleet */

static json_t *host_new(int h)
{
    json_t *curve = json_array();
    for (int i = 0; i <= 10; i++)
        json_array_append_new(curve, json_integer(120 + 28 * i));
    char name[16], rack[16];
    snprintf(name, sizeof name, "h%02d", h);
    snprintf(rack, sizeof rack, "dc/r%d", h / 4);
    /* at half load: 260 W, 40 degrees above the inlet */
    return json_pack("{s:s, s:s, s:s, s:{s:i, s:i}, s:{s:i}, s:{s:o, s:i, s:b, s:b, s:i}, "
                     "s:{s:i, s:i, s:i, s:i}, s:i, s:s}",
                     "name", name, "state", "up", "failure_domain", rack, "cpu", "cores", CORES,
                     "overcommit", 4, "memory", "total_mib", 262144, "power", "curve_watts", curve,
                     "watts", 260, "can_wake", 1, "standby_allowed", 1, "wake_seconds", 180,
                     "temperature", "inlet_celsius", 22, "inlet_max_celsius", 35, "cpu_celsius", 62,
                     "cpu_max_celsius", 90, "migration_mbps", 10000, "arch", "x86_64");
}

static json_t *vm_new(int v, int host)
{
    char name[16], uuid[UUID_SIZE], on[16];
    snprintf(name, sizeof name, "vm%03d", v);
    snprintf(on, sizeof on, "h%02d", host);
    snprintf(uuid, sizeof uuid, "00000000-0000-4000-8000-%012d", v);
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:i, s:i, s:i, s:i}", "name", name, "uuid", uuid,
                     "host", on, "state", "running", "vcpus", 4, "memory_mib", 8192,
                     "memory_used_mib", 6000, "dirty_mib_s", 20, "wset_mib", 600);
}

static struct trace *trace_of(int n_hosts, int vms_per_host, int n_samples)
{
    struct trace *t = xcalloc(1, sizeof *t);
    size_t n_vms = (size_t)(n_hosts * vms_per_host);
    *t = (struct trace){
        .n_hosts = n_hosts, .n_vms = (int)n_vms, .n_samples = n_samples, .last = STEP};
    json_t *hosts = json_array(), *vms = json_array();
    for (int h = 0; h < n_hosts; h++)
        json_array_append_new(hosts, host_new(h));
    for (int v = 0; v < t->n_vms; v++)
        json_array_append_new(vms, vm_new(v, v / vms_per_host));
    t->base = json_pack("{s:s, s:s, s:i, s:o, s:o}", "schema", "skein.snapshot/1", "cluster",
                        "longrun", "seed", 1, "hosts", hosts, "vms", vms);
    t->at = xcalloc((size_t)n_samples, sizeof *t->at);
    t->used = xcalloc((size_t)n_samples * n_vms, sizeof *t->used);
    for (int s = 0; s < n_samples; s++)
        t->at[s] = START + s * (msec)STEP;
    return t;
}

static struct trace *trace_new(int n_samples)
{
    return trace_of(HOSTS, VMS_PER_HOST, n_samples);
}

/* Most VMs do little, a third is busy: hosts come to differ by chance. */
static double some_level(void)
{
    return uniform() < 0.35 ? between(2.5, 3.8) : between(0.1, 0.8);
}

/* Every VM has a level that changes on some days, a daily curve with an hour of its own, and noise
 * of 20 %. Those of one host began as one service: alike at first. */
static void load_noisy(struct trace *t)
{
    double level[VMS], peak[VMS];
    for (int v = 0; v < VMS; v++) {
        bool busy = v / VMS_PER_HOST % 3 == 0;
        level[v] = busy ? between(2, 3.8) : some_level();
        peak[v] = between(8, 18);
    }
    for (int s = 0; s < t->n_samples; s++) {
        double hour = fmod((double)s * STEP / 3600000.0, 24);
        for (int v = 0; v < VMS; v++) {
            if (uniform() < 0.3 / 288) /* a new level on three days of ten */
                level[v] = some_level();
            double curve = 1 + 0.35 * cos((hour - peak[v]) / 12 * M_PI);
            double used = level[v] * curve * between(0.8, 1.2);
            t->used[(size_t)s * VMS + (size_t)v] = (milli)(1000 * MIN(used, 4.0));
        }
    }
}

static void load_steady(struct trace *t)
{
    double level[VMS];
    for (int v = 0; v < VMS; v++)
        level[v] = between(0.5, 2.5);
    for (int s = 0; s < t->n_samples; s++)
        for (int v = 0; v < VMS; v++)
            t->used[(size_t)s * VMS + (size_t)v] = (milli)(1000 * level[v]);
}

/* ---- living */

struct life {
    struct fork_server *stem; /* owned */
    const char *file;
    char *policy; /* owned */
    size_t policy_len;
    const char *params; /* JSON, or NULL */
    int errors;
    bool gave_way; /* its last plan contradicted a running plan */
    char last_error[256];
};

static int decide(struct life *life, struct replay *r, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    struct worker_request req = {.stem = life->stem,
                                 .task = WORKER_PLAN,
                                 .power = true,
                                 .limits = {.lua_ms = 20000}, /* the machine may be busy */
                                 .policy = life->policy,
                                 .policy_len = life->policy_len,
                                 .policy_name = life->file,
                                 .params = life->params};
    int rc = replay_snapshot(r, &snapshot, &req.snapshot_len, err);
    if (rc < 0)
        return rc;
    req.snapshot = snapshot;
    _cleanup_(worker_result_done) struct worker_result result = {0};
    if ((rc = worker_run(&req, &result, err)) < 0)
        return rc;
    life->errors += json_integer_value(json_object_get(result.health, "errors")) > 0;
    _cleanup_(plan_doc_freep) struct plan_doc *plan = NULL;
    rc = plan_doc_from_json(result.body, &plan, err);
    if (rc == 0)
        life->gave_way = !replay_begin(r, plan) && plan->n_actions > 0;
    return rc;
}

static int step(struct life *life, struct replay *r, struct err *err)
{
    int rc = life == NULL || replay_busy(r) ? 0 : decide(life, r, err);
    if (rc == 0)
        replay_advance(r);
    return rc;
}

/* ---- balance */

/* Moves of a VM within its cooldown, and moves undone within a day. */
static void count_unrest(const struct replay *r, int *ret_early, int *ret_undone)
{
    int n;
    const struct replay_move *moves = replay_moves(r, &n);
    *ret_early = *ret_undone = 0;
    for (int i = 0; i < n; i++)
        for (int k = i - 1; k >= 0 && moves[i].at - moves[k].at < DAY; k--) {
            if (moves[k].vm != moves[i].vm)
                continue;
            *ret_early += moves[i].at - moves[k].at < COOLDOWN;
            *ret_undone += moves[i].to == moves[k].from;
            break;
        }
}

static double time_below(const struct replay *r, double limit)
{
    int n, below = 0;
    const struct replay_row *rows = replay_rows(r, &n);
    for (int i = 0; i < n; i++)
        below += rows[i].imbalance < limit;
    return 100.0 * below / MAX(n, 1);
}

static bool missed(bool met, const char *bar)
{
    if (!met)
        fprintf(stderr, "longrun: missed: %s\n", bar);
    return !met;
}

static int balance(struct life *life, int days, struct err *err)
{
    _cleanup_(trace_freep) struct trace *t = trace_new(days * (int)(DAY / STEP));
    _cleanup_(replay_freep) struct replay *r = NULL, *idle = NULL;
    load_noisy(t);
    int rc = replay_new(t, &r, err);
    if (rc == 0)
        rc = replay_new(t, &idle, err);
    while (rc == 0 && !replay_ended(r))
        if ((rc = step(life, r, err)) == 0)
            rc = step(NULL, idle, err);
    if (rc < 0)
        return rc;
    int early, undone;
    count_unrest(r, &early, &undone);
    double even = time_below(r, 15), moves = (double)replay_totals(r)->migrations / days;
    printf("{\"days\":%d,\"imbalance_under_15_pct_of_time\":%.2f,\"without_moves\":%.2f,"
           "\"moves_a_day\":%.2f,\"moves_within_cooldown\":%d,\"moves_undone_within_a_day\":%d,"
           "\"policy_errors\":%d}\n",
           days, even, time_below(idle, 15), moves, early, undone, life->errors);
    bool bad = missed(even >= 95, "imbalance under 15 % for 95 % of the time");
    bad |= missed(moves >= 1, "at least one move a day");
    bad |= missed(early == 0, "no VM moves twice within its cooldown");
    bad |= missed(undone == 0, "no move is undone within a day");
    bad |= missed(life->errors == 0, "no hook fails");
    return bad;
}

/* ---- thermal */

#define SPOT_SAMPLES 24 /* two hours: one of failure, one in which all recovers */
#define SPOT_STEP 60000
#define LIMIT 75.0 /* the policy's parameter */

/* The fewest VMs whose departure brings the host to the limit in the end, heaviest first. */
static int fewest(const struct replay *r, int host)
{
    struct replay_host h;
    double watts_per_core = 280.0 / CORES, taken = 0;
    bool gone[VMS] = {false};
    replay_host(r, host, &h);
    for (int n = 0; n < VMS; n++) {
        double watts = 120 + (h.asked - taken) * watts_per_core;
        if (h.inlet_celsius + h.celsius_per_watt * watts < LIMIT)
            return n;
        int best = -1;
        for (int v = 0; v < VMS; v++)
            if (replay_vm_host(r, v) == host && !gone[v] &&
                (best < 0 || replay_vm_asked(r, v) > replay_vm_asked(r, best)))
                best = v;
        if (best < 0)
            return n;
        gone[best] = true;
        taken += replay_vm_asked(r, best);
    }
    return VMS;
}

/* Seconds that processors spent above the limit, and hosts that an arrival pushed over theirs. */
struct heat {
    double over_s;
    int pushed;
};

static void heat_add(const struct replay *r, int spot, const bool *was_over, struct heat *sum)
{
    for (int h = 0; h < HOSTS; h++) {
        struct replay_host host;
        replay_host(r, h, &host);
        sum->over_s += host.celsius > LIMIT ? SPOT_STEP / 1000.0 : 0;
        sum->pushed += h != spot && host.celsius > LIMIT && !was_over[h];
    }
}

static int spot(struct life *life, int host, double warming, struct heat *with,
                struct heat *without, int *moves, int *needed, struct err *err)
{
    _cleanup_(trace_freep) struct trace *t = trace_new(SPOT_SAMPLES);
    _cleanup_(replay_freep) struct replay *r = NULL, *idle = NULL;
    load_steady(t);
    t->warming = xcalloc((size_t)SPOT_SAMPLES * HOSTS, sizeof *t->warming);
    t->last = SPOT_STEP;
    for (int s = 0; s < SPOT_SAMPLES; s++) {
        t->at[s] = START + s * (msec)SPOT_STEP;
        for (int h = 0; h < HOSTS; h++)
            t->warming[s * HOSTS + h] = h == host && s > 0 ? (milli)(1000 * warming) : 1000;
    }
    int rc = replay_new(t, &r, err);
    if (rc == 0)
        rc = replay_new(t, &idle, err);
    for (int s = 0; rc == 0 && !replay_ended(r); s++) {
        bool over[HOSTS] = {false};
        if ((rc = step(life, r, err)) == 0)
            rc = step(NULL, idle, err);
        if (rc == 0 && s == 1)
            *needed += fewest(idle, host);
        if (rc < 0)
            break;
        heat_add(r, host, over, with);
        heat_add(idle, host, over, without);
    }
    if (rc == 0)
        *moves += (int)replay_totals(r)->migrations;
    return rc;
}

static int thermal(struct life *life, int spots, struct err *err)
{
    struct heat with = {0}, without = {0};
    int moves = 0, needed = 0;
    life->params = "{\"limit\":75,\"look_ahead\":\"5m\"}";
    for (int i = 0; i < spots; i++) {
        int rc = spot(life, (int)between(0, HOSTS - 0.001), between(1.35, 1.9), &with, &without,
                      &moves, &needed, err);
        if (rc < 0)
            return rc;
    }
    printf("{\"hot_spots\":%d,\"over_limit_s\":%.0f,\"without_moves_s\":%.0f,\"moves\":%d,"
           "\"fewest\":%d,\"pushed_over\":%d,\"policy_errors\":%d}\n",
           spots, with.over_s, without.over_s, moves, needed, with.pushed, life->errors);
    bool bad = missed(with.over_s <= without.over_s / 4, "a quarter of the time over the limit");
    bad |= missed(moves <= 1.5 * needed, "moves at most 1.5 times the fewest");
    bad |= missed(with.pushed == 0, "no host is pushed over its limit by an arrival");
    bad |= missed(life->errors == 0, "no hook fails");
    return bad;
}

/* ---- night */

#define WINDOW_FROM 22.0 /* night_consolidation's */
#define WINDOW_TO 5.5
#define NIGHT_START (START + DAY / 2) /* noon */
#define VM_MIB 8192
#define HOST_MIB 262144
#define VM_VCPUS 4

/* `week`: the window is open until ten, the load comes at four, on weekends at half past eight. */
#define WEEK_WINDOW "10:00"
#define WEEKDAY_RAMP 4.0
#define WEEKEND_RAMP 8.5

static double hour_of(msec at)
{
    return (double)(at % DAY) / 3600000.0;
}

/* The hour at which the day's load comes. */
static double ramp_at(msec at, bool week)
{
    int day = (int)((at / DAY + 3) % 7); /* 0: Monday */
    return !week ? WINDOW_TO : day < 5 ? WEEKDAY_RAMP : WEEKEND_RAMP;
}

/* From 0 at night to 1 by day: the ramp takes two hours. */
static double of_day(msec at, bool week)
{
    double up = (hour_of(at) - ramp_at(at, week)) / 2, down = (21.5 - hour_of(at)) / 3;
    return MAX(MIN(MIN(up, down), 1.0), 0.0);
}

static void load_nightly(struct trace *t, bool week)
{
    double level[NIGHT_VMS], night[NIGHT_VMS];
    for (int v = 0; v < NIGHT_VMS; v++) {
        level[v] = between(0.6, 2.6);
        night[v] = between(0.1, 0.4);
    }
    for (int s = 0; s < t->n_samples; s++) {
        t->at[s] = NIGHT_START + s * (msec)STEP;
        double day = of_day(t->at[s], week);
        for (int v = 0; v < NIGHT_VMS; v++) {
            double used = level[v] * (night[v] + (1 - night[v]) * day);
            t->used[(size_t)s * NIGHT_VMS + (size_t)v] =
                (milli)(1000 * MIN(used * between(0.8, 1.2), (double)VM_VCPUS));
        }
    }
}

/* Would the VMs of any one host fit on the others that are awake? All VMs are of one size. */
static bool survives(const struct replay *r)
{
    struct replay_host h[NIGHT_HOSTS];
    int room = 0, free_of[NIGHT_HOSTS] = {0};
    for (int i = 0; i < NIGHT_HOSTS; i++) {
        replay_host(r, i, &h[i]);
        int most = MIN(HOST_MIB / VM_MIB, CORES * 4 / VM_VCPUS);
        free_of[i] = h[i].awake ? most - h[i].vms : 0;
        room += free_of[i];
    }
    for (int i = 0; i < NIGHT_HOSTS; i++)
        if (h[i].vms > room - free_of[i])
            return false;
    return true;
}

struct nights {
    long in_window, asleep; /* samples of hosts */
    long overloaded, unsafe;
    long late; /* hosts asleep, or still holding what a full day needs elsewhere, at the ramp */
};

static void night_add(const struct replay *r, msec at, bool week, struct nights *sum)
{
    double hour = hour_of(at);
    bool window = hour >= WINDOW_FROM || hour < ramp_at(at, week);
    for (int i = 0; i < NIGHT_HOSTS; i++) {
        struct replay_host h;
        replay_host(r, i, &h);
        sum->in_window += window;
        sum->asleep += window && !h.awake;
        sum->overloaded += h.asked > h.cores;
        sum->late += !window && !h.awake;
    }
    sum->unsafe += !survives(r);
}

static int night(struct life *life, int nights, bool week, struct err *err)
{
    int learn = week ? 7 : 0; /* days */
    _cleanup_(trace_freep) struct trace *t =
        trace_of(NIGHT_HOSTS, NIGHT_VMS_PER_HOST, (learn + nights) * (int)(DAY / STEP));
    _cleanup_(replay_freep) struct replay *r = NULL, *idle = NULL;
    struct nights with = {0}, without = {0};
    life->params = week ? "{\"wake_all\":true,\"to\":\"" WEEK_WINDOW "\"}" : "{\"wake_all\":true}";
    load_nightly(t, week);
    int rc = replay_new(t, &r, err);
    if (rc == 0)
        rc = replay_new(t, &idle, err);
    while (rc == 0 && !replay_ended(r)) {
        msec at = replay_now(r);
        bool learns = at < NIGHT_START + learn * (msec)DAY;
        if ((rc = step(learns ? NULL : life, r, err)) < 0 || (rc = step(NULL, idle, err)) < 0)
            break;
        if (learns)
            continue;
        night_add(r, at, week, &with);
        night_add(idle, at, week, &without);
    }
    if (rc < 0)
        return rc;
    double saved = 100.0 * (double)with.asleep / (double)MAX(with.in_window, 1L);
    printf(
        "{\"nights\":%d,\"host_hours_saved_pct_of_window\":%.1f,\"kwh\":%.0f,"
        "\"kwh_without\":%.0f,\"moves_a_night\":%.0f,\"overloaded_host_samples\":%ld,"
        "\"without_moves\":%ld,\"not_n_plus_1\":%ld,\"asleep_by_day\":%ld,\"policy_errors\":%d}\n",
        nights, saved, replay_totals(r)->joules / 3.6e6, replay_totals(idle)->joules / 3.6e6,
        (double)replay_totals(r)->migrations / nights, with.overloaded, without.overloaded,
        with.unsafe, with.late, life->errors);
    bool bad = missed(saved >= 40, "40 % of the host hours of the window are saved");
    bad |= missed(with.overloaded == 0, "no host is overloaded");
    bad |= missed(with.unsafe == 0, "any host may fail at any time");
    bad |= missed(with.late == 0, "all hosts are awake when the day's load comes");
    bad |= missed(life->errors == 0, "no hook fails");
    return bad;
}

/* ---- weeks: all shipped policies together ---- */

#define WEEKS_HOSTS 12
#define WEEKS_VMS (WEEKS_HOSTS * 10)
#define WEEKS_STEP (3 * STEP)
#define WEEKS_POLICIES_MAX 16
#define HOUR ((msec)3600000)
#define WAKE_MS 180000
#define EVALUATE_MS 30000 /* the default of policies.evaluate_interval_s */
#define HOST_SLOTS (HOST_MIB / VM_MIB)
#define CLOCKS_CHANGE 1806195600000 /* Sunday 2027-03-28T01:00:00Z, in Europe/Berlin */
#define FAILS_AT (CLOCKS_CHANGE - DAY)
#define REPAIRED_AT (FAILS_AT + 10 * HOUR)
#define ROLLS_AT (CLOCKS_CHANGE + 21 * HOUR)
#define WEEKS_END (CLOCKS_CHANGE + 2 * DAY + 11 * HOUR)

struct weeks {
    struct trace *t;
    struct replay *r;
    uint8_t state[WEEKS_HOSTS]; /* an enum host_state for each host that is awake */
    int failed, rolled;         /* the host that fails; the hosts that are updated */
    int unsafe, starts, starts_after_wake, starts_refused, lost_vms;
    bool reserve_was_lost;
};

/* Working days from 07:00 to 19:00 local time. A sample follows the failure by one wake time. */
static struct trace *weeks_trace(int days)
{
    struct trace *t = trace_of(WEEKS_HOSTS, 10, days * (int)(DAY / WEEKS_STEP));
    double level[WEEKS_VMS];
    for (int v = 0; v < WEEKS_VMS; v++)
        level[v] = between(0.6, 2.6);
    for (size_t h = 0; h < 3; h++)
        json_object_set_new(json_array_get(json_object_get(t->base, "hosts"), h), "voter",
                            json_true());
    json_object_set_new(t->base, "limits", json_pack("{s:i}", "n_plus", 1));
    t->ordered = xcalloc((size_t)t->n_samples, WEEKS_HOSTS);
    for (int s = 0; s < t->n_samples; s++) {
        msec at = WEEKS_END - days * (msec)DAY + s * (msec)WEEKS_STEP;
        msec local = at + (at < CLOCKS_CHANGE ? HOUR : 2 * HOUR);
        double busy = MAX(MIN(MIN(hour_of(local) - 7, 19 - hour_of(local)) / 2, 1.0), 0.0);
        if ((local / DAY + 3) % 7 >= 5)
            busy = 0;
        t->at[s] = at == FAILS_AT + WEEKS_STEP ? FAILS_AT + WAKE_MS : at;
        for (int v = 0; v < WEEKS_VMS; v++)
            t->used[s * WEEKS_VMS + v] =
                (milli)(1000 * level[v] * (0.2 + 0.8 * busy) * between(0.8, 1.2));
    }
    return t;
}

static bool serves(const struct weeks *w, int host)
{
    return w->r->hosts[host].power == FLEET_ON && w->state[host] == HOST_UP;
}

/* The host in service with the fewest VMs, or with the most. */
static int extreme_host(const struct weeks *w, int sign)
{
    int best = -1;
    fleet_count(w->r);
    for (int h = 0; h < WEEKS_HOSTS; h++)
        if (serves(w, h) &&
            (best < 0 || sign * w->r->hosts[h].n_vms > sign * w->r->hosts[best].n_vms))
            best = h;
    return best;
}

/* The fullest host fails, and its VMs restart at once, as high availability would do it. */
static void fail_host(struct weeks *w)
{
    w->failed = extreme_host(w, 1);
    w->state[w->failed] = HOST_OFFLINE;
    for (int v = 0; v < WEEKS_VMS; v++) {
        if (w->r->vms[v].host != w->failed)
            continue;
        int to = extreme_host(w, -1);
        w->lost_vms += w->r->hosts[to].n_vms >= HOST_SLOTS;
        w->r->vms[v].host = to;
    }
}

/* As in leader/roll.c, the hosts that await their update are needed, so the drain policy wakes
 * them. When all of them are up, each host in turn is drained, updated and restored. */
static void roll_on(struct weeks *w)
{
    uint8_t *state = &w->state[w->rolled];
    bool all_awake = true;
    for (int h = w->rolled; h < WEEKS_HOSTS; h++) {
        json_object_set_new(json_object_get(w->r->hosts[h].doc, "power"), "needed_for",
                            json_string("roll"));
        all_awake = all_awake && w->r->hosts[h].power == FLEET_ON;
    }
    fleet_count(w->r);
    if (*state == HOST_MAINTENANCE) {
        *state = HOST_UP;
        json_object_del(json_object_get(w->r->hosts[w->rolled++].doc, "power"), "needed_for");
    } else if (*state == HOST_UP && all_awake) {
        *state = HOST_DRAINING;
    } else if (*state == HOST_DRAINING && w->r->hosts[w->rolled].n_vms == 0) {
        *state = HOST_MAINTENANCE;
    }
}

/* All VMs are of one size, so N+1 holds if the hosts in service but one have a slot for each. */
static bool has_reserve(const struct weeks *w)
{
    int hosts = 0;
    for (int h = 0; h < WEEKS_HOSTS; h++)
        hosts += serves(w, h) || (w->state[h] == HOST_DRAINING && w->r->hosts[h].n_vms > 0);
    return (hosts - 1) * HOST_SLOTS >= WEEKS_VMS;
}

/* Asks for a host for a VM that needs an empty one. */
static int try_start(struct weeks *w, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_json_ json_t *request =
        json_pack("{s:i, s:i}", "vcpus", 16, "memory_mib", HOST_MIB - 4096);
    size_t len;
    int asleep = 0;
    for (int h = 0; h < WEEKS_HOSTS; h++)
        asleep += w->r->hosts[h].power == FLEET_STANDBY;
    if (asleep < 2) /* one host for the VM, and one for its reserve */
        return 0;
    if (replay_snapshot(w->r, &snapshot, &len, err) < 0 ||
        model_base_parse(snapshot, len, &base, err) < 0 ||
        place_job_init(base, request, NULL, &job, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){0});
    w->starts++;
    w->starts_after_wake += text_at(answer, "wake.host") != NULL;
    w->starts_refused += text_at(answer, "host") == NULL && text_at(answer, "wake.host") == NULL;
    return 0;
}

/* A leader evaluates a policy whose plan gave way again long before the next sample. */
static int evaluate_again(struct weeks *w, struct life *lives, struct err *err)
{
    for (struct life *life = lives; life->file != NULL; life++)
        while (life->gave_way && replay_wait(w->r, EVALUATE_MS))
            if (decide(life, w->r, err) < 0)
                return -(int)err->code;
    return 0;
}

static int weeks_step(struct weeks *w, struct life *lives, struct err *err)
{
    msec now = replay_now(w->r);
    int rc = 0;
    if (now == FAILS_AT)
        fail_host(w);
    if (now == REPAIRED_AT)
        w->state[w->failed] = HOST_UP;
    if (now >= ROLLS_AT && w->rolled < WEEKS_HOSTS)
        roll_on(w);
    memcpy(&w->t->ordered[w->r->sample * WEEKS_HOSTS], w->state, sizeof w->state);
    fleet_count(w->r);
    if (now == FAILS_AT)
        w->reserve_was_lost = !has_reserve(w);
    else
        w->unsafe += !has_reserve(w);
    if (now % (2 * HOUR) == 0)
        rc = try_start(w, err);
    for (struct life *life = lives; life->file != NULL && rc == 0; life++)
        if (!replay_runs_plan_of(w->r, life->file))
            rc = decide(life, w->r, err);
    if (rc == 0)
        rc = evaluate_again(w, lives, err);
    replay_advance(w->r);
    return rc;
}

static int weeks(struct fork_server *stem, const char *directory, int days, struct err *err)
{
    struct life lives[WEEKS_POLICIES_MAX] = {0};
    _cleanup_(trace_freep) struct trace *t = weeks_trace(days);
    _cleanup_(replay_freep) struct replay *r = NULL;
    int rc = replay_new(t, &r, err), errors = 0;
    struct weeks w = {.t = t, .r = r};
    memset(w.state, HOST_UP, sizeof w.state);
    for (size_t i = 0; rc == 0 && shipped_name(i) != NULL; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s.lua", directory, shipped_name(i));
        lives[i] = (struct life){.stem = stem, .file = shipped_name(i)};
        if (strcmp(shipped_name(i), "night_consolidation") == 0)
            lives[i].params = "{\"zone\":\"Europe/Berlin\"}";
        rc = policy_file_read(path, (size_t)1 << 20, &lives[i].policy, &lives[i].policy_len, err);
    }
    while (rc == 0 && !replay_ended(r))
        rc = weeks_step(&w, lives, err);
    for (struct life *life = lives; life->file != NULL; life++) {
        errors += life->errors;
        free(life->policy);
    }
    if (rc < 0)
        return rc;
    const struct replay_totals *sum = replay_totals(r);
    double standby = 100 * sum->standby_s / (WEEKS_HOSTS * days * 86400.0);
    printf(
        "{\"days\":%d,\"standby_pct\":%.1f,\"wake_ups\":%ld,\"most_power_changes\":%d,"
        "\"moves_per_vm_and_day\":%.2f,\"overloaded_minutes\":%.1f,\"samples_without_reserve\":%d,"
        "\"starts\":%d,\"starts_after_wake\":%d,\"starts_refused\":%d,\"hosts_updated\":%d}\n",
        days, standby, sum->wakes, sum->most_power_changes,
        (double)sum->migrations / WEEKS_VMS / days, sum->overloaded_s / 60, w.unsafe, w.starts,
        w.starts_after_wake, w.starts_refused, w.rolled);
    bool bad = missed(sum->most_power_changes <= 4,
                      "no host changes its power state more than four times a day");
    bad |= missed(w.reserve_was_lost && w.lost_vms == 0,
                  "the failure uses up the reserve, which suffices");
    bad |= missed(w.unsafe == 0, "the reserve returns within one wake time, and holds otherwise");
    bad |= missed(w.starts_after_wake > 0 && w.starts_refused == 0,
                  "no start is refused while a suitable host sleeps");
    bad |= missed(w.rolled == WEEKS_HOSTS, "the rolling update ends");
    bad |= missed(standby >= 35, "hosts are in standby for 35 % of the time");
    bad |=
        missed(sum->overloaded_s / 60 <= 5.0 * days, "at most five overloaded host minutes a day");
    bad |= missed(errors == 0, "no hook fails");
    return bad;
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    if (argc < 3 || argc > 5) {
        fprintf(stderr,
                "usage: %s balance|thermal|night|week|weeks FILE [DAYS|SPOTS|NIGHTS [SEED]]\n",
                argv[0]);
        return 2;
    }
    bool is_balance = strcmp(argv[1], "balance") == 0, week = strcmp(argv[1], "week") == 0,
         is_night = week || strcmp(argv[1], "night") == 0;
    int n = argc > 3 ? atoi(argv[3]) : is_balance ? 30 : is_night ? 14 : 100;
    rng = argc > 4 ? strtoull(argv[4], NULL, 10) : 1;
    struct life life = {.stem = fork_server_new(), .file = argv[2]};
    struct err err = {0};
    int rc;
    if (strcmp(argv[1], "weeks") == 0)
        rc = weeks(life.stem, argv[2], argc > 3 ? n : 28, &err);
    else if ((rc = policy_file_read(argv[2], (size_t)1 << 20, &life.policy, &life.policy_len,
                                    &err)) == 0)
        rc = is_balance ? balance(&life, n, &err)
             : is_night ? night(&life, n, week, &err)
                        : thermal(&life, n, &err);
    fork_server_free(life.stem);
    free(life.policy);
    if (rc < 0)
        fprintf(stderr, "longrun: %s\n", err.msg);
    if (rc != 0)
        fprintf(stderr, "again: %s %s %s %d %s\n", argv[0], argv[1], argv[2], n,
                argc > 4 ? argv[4] : "1");
    return rc != 0;
}
