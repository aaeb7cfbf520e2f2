/* all_restrictions.c - plays each cell of proto/restrictions.h as a scenario.
 *
 * A scenario imposes one restriction, gives Skein a reason for one activity, and watches the
 * machines. Each activity is also played without a restriction, so that "stops" proves something.
 * hv4 has the first two VMs unless it is asleep, and they are the ones that are held or pinned. */
#include <ctype.h>

#include "planner/core/energy.h"
#include "proto/restrictions.h"
#include "tests/sim/all.h"

#define UNRESTRICTED RESTRICTION_COUNT
#define N_COLUMNS (RESTRICTION_COUNT + 1)
#define N_SCENARIOS (ACTIVITY_COUNT * N_COLUMNS)
#define LASTS_S 3600
#define N_RESTRICTED_VMS 2
#define NAME_BYTES 96

enum { HV1, HV2, HV3, HV4, N_HOSTS };

static void step(struct sim *s)
{
    all_approve_plans(s, 100);
    all_wait(s);
}

static void run_for(struct sim *s, msec duration)
{
    for (msec until = s->now + duration; s->now < until && !s->failed;)
        step(s);
}

static void must_send(struct sim *s, json_t *command)
{
    if (!all_send(s, command))
        sim_fail(s, "a command of the scenario was refused: %s",
                 text_of(s->all->answer, "message"));
}

/* ---- the activities: a refusal of their commands is one way to be stopped ---- */

static void overload_hv4(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = vm < N_RESTRICTED_VMS ? (milli)s->vm_vcpus[vm] * 1000 : 100;
}

static void lose_cooling(struct sim *s)
{
    all_get_room(s, HV4)->rise = 2500; /* millicelsius per minute */
}

static void let_night_pass(struct sim *s _unused_)
{
}

static void drain_hv4(struct sim *s)
{
    all_send(s, json_pack("{s:s, s:[s]}", "type", "drain", "hosts", "hv4"));
}

static void request_spread(struct sim *s)
{
    all_send_as(s, "cora",
                json_pack("{s:s, s:[{s:s, s:s}]}", "type", "spread", "moves", "uuid", s->uuids[0],
                          "to", "hv1"));
}

static void request_migration(struct sim *s)
{
    all_send_as(s, "cora",
                json_pack("{s:s, s:s, s:s}", "type", "migrate", "uuid", s->uuids[0], "to", "hv1"));
}

static void lose_hv4(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
}

static void crash_vm(struct sim *s)
{
    ha_kill_vm(s, 0);
}

static void request_wake(struct sim *s)
{
    all_send(s, json_pack("{s:s, s:s}", "type", "wake", "host", "hv4"));
}

static bool has_vm_left(const struct sim *s)
{
    for (int vm = 0; vm < N_RESTRICTED_VMS; vm++)
        if (ha_running_on(s, vm) >= 0 && ha_running_on(s, vm) != HV4)
            return true;
    return false;
}

static bool runs_again(const struct sim *s)
{
    return ha_running_on(s, 0) == HV4;
}

static bool is_asleep(const struct sim *s)
{
    return s->hosts[HV4].asleep;
}

static bool is_waking(const struct sim *s)
{
    return !s->hosts[HV4].asleep || s->days->hosts[HV4].is_booting;
}

static void replace_night_by_balance(struct sim *s)
{
    s->days->n_policies = 0;
    days_add_policy(s->days, "balance", NULL, DAYS_MANUAL);
    days_add_policy(s->days, ADMIN_DRAIN_POLICY, NULL, DAYS_MANUAL);
}

static const struct trial {
    const char *features, *vms;
    msec minutes; /* for how long the machines are watched */
    void (*provoke)(struct sim *s);
    bool (*has_happened)(const struct sim *s);
    void (*arrange)(struct sim *s);
} trials[ACTIVITY_COUNT] = {
    [ACTIVITY_BALANCE] = {"api-1", "44", 8, overload_hv4, has_vm_left, replace_night_by_balance},
    [ACTIVITY_EVACUATION] = {"cooling", "44", 8, lose_cooling, has_vm_left},
    [ACTIVITY_STANDBY] = {"standby api-1", "44123", 8, let_night_pass, is_asleep},
    [ACTIVITY_DRAIN] = {"", "44", 2, drain_hv4, has_vm_left},
    [ACTIVITY_SPREAD] = {"", "44", 2, request_spread, has_vm_left},
    [ACTIVITY_MIGRATE] = {"", "44", 2, request_migration, has_vm_left},
    [ACTIVITY_RESTART_ELSEWHERE] = {"ha", "44", 2, lose_hv4, has_vm_left},
    [ACTIVITY_RESTART_IN_PLACE] = {"ha", "44", 2, crash_vm, runs_again},
    [ACTIVITY_WAKE_FOR_LOAD] = {"standby", "111222333", 5, all_overload_running_hosts, is_waking},
    [ACTIVITY_WAKE_BY_USER] = {"standby", "111222333", 2, request_wake, is_waking},
};

/* ---- the restrictions ---- */

static void cordon(struct sim *s, const struct trial *trial)
{
    json_t *hosts = json_pack("[s]", "hv4");
    if (trial->has_happened == has_vm_left) { /* every destination */
        json_decref(hosts);
        hosts = json_pack("[s, s, s]", "hv1", "hv2", "hv3");
    }
    must_send(s, json_pack("{s:s, s:o}", "type", "cordon", "hosts", hosts));
}

static void impose(struct sim *s, enum restriction restriction, const struct trial *trial)
{
    switch (restriction) {
    case RESTRICTION_HOLD:
        for (int vm = 0; vm < N_RESTRICTED_VMS; vm++)
            must_send(s, json_pack("{s:s, s:s, s:i}", "type", "hold", "uuid", s->uuids[vm],
                                   "seconds", LASTS_S));
        break;
    case RESTRICTION_KEEP:
        must_send(s, json_pack("{s:s, s:{s:s, s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule",
                               "name", "pinned", "type", "keep", "enforcement", "must", "vms",
                               s->uuids[0], s->uuids[1]));
        break;
    case RESTRICTION_RUN_ON:
        must_send(s,
                  json_pack("{s:s, s:{s:s, s:s, s:s, s:[s, s], s:[s]}}", "type", "rule-add", "rule",
                            "name", "pinned", "type", "run-on", "enforcement", "must", "vms",
                            s->uuids[0], s->uuids[1], "hosts", s->hosts[ha_running_on(s, 0)].name));
        break;
    case RESTRICTION_CORDON:
        cordon(s, trial);
        break;
    case RESTRICTION_POLICY_PAUSE:
        must_send(s, json_pack("{s:s}", "type", "policy-pause"));
        break;
    case RESTRICTION_POWER_PAUSE:
        must_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values", ENERGY_PAUSE_KEY,
                               TIME_TEXT(all_wall(s) + (msec)LASTS_S * 1000)));
        break;
    case RESTRICTION_FREEZE_KEEP_HA:
    case RESTRICTION_FREEZE:
        must_send(s, json_pack("{s:s, s:i, s:b}", "type", "freeze", "seconds", LASTS_S, "keep_ha",
                               restriction == RESTRICTION_FREEZE_KEEP_HA));
        break;
    case UNRESTRICTED:
        break;
    }
}

/* ---- the scenarios ---- */

static struct all_scenario scenarios[N_SCENARIOS];
static char names[N_SCENARIOS][NAME_BYTES];

static void put_hv4_into_standby(struct sim *s)
{
    must_send(s, json_pack("{s:s, s:s}", "type", "standby", "host", "hv4"));
    run_for(s, ALL_MINUTE_MS);
    if (!is_asleep(s))
        sim_fail(s, "hv4 has not entered standby");
}

static void play(struct sim *s)
{
    size_t index = (size_t)(s->conf.all_scenario - scenarios);
    enum activity activity = (enum activity)(index / N_COLUMNS);
    enum restriction restriction = (enum restriction)(index % N_COLUMNS);
    const struct trial *trial = &trials[activity];
    if (trial->has_happened == is_waking)
        put_hv4_into_standby(s);
    impose(s, restriction, trial);
    trial->provoke(s);
    msec until = s->now + trial->minutes * ALL_MINUTE_MS;
    while (s->now < until && !s->failed && !trial->has_happened(s))
        step(s);

    bool must_stop = restriction != UNRESTRICTED && restriction_stops(restriction, activity);
    if (trial->has_happened(s) == must_stop)
        sim_fail(s, "the table says that it %s, but it does not", must_stop ? "stops" : "runs");
    if (restriction == RESTRICTION_KEEP || restriction == RESTRICTION_RUN_ON)
        must_send(s, json_pack("{s:s, s:s}", "type", "rule-remove", "rule", "pinned"));
}

/* Writes a name that needs no quotes, such as "drains-with-keep-rule". */
static void write_name(char ret[NAME_BYTES], enum activity activity, enum restriction restriction)
{
    _cleanup_(freep) char *words =
        xasprintf("%s with %s", activity_get_title(activity),
                  restriction == UNRESTRICTED ? "nothing" : restriction_get_title(restriction));
    size_t n = 0;
    for (const char *c = words; *c != '\0' && n + 1 < NAME_BYTES; c++) {
        if (isalpha((unsigned char)*c))
            ret[n++] = (char)tolower((unsigned char)*c);
        else if (*c != '`' && n > 0 && ret[n - 1] != '-')
            ret[n++] = '-';
    }
    ret[n] = '\0';
}

const struct all_scenario *all_restriction_scenario_at(size_t i)
{
    if (i >= N_SCENARIOS)
        return NULL;
    enum activity activity = (enum activity)(i / N_COLUMNS);
    enum restriction restriction = (enum restriction)(i % N_COLUMNS);
    const struct trial *trial = &trials[activity];
    write_name(names[i], activity, restriction);
    scenarios[i] = (struct all_scenario){.name = names[i],
                                         .hosts = N_HOSTS,
                                         .features = trial->features,
                                         .vms = trial->vms,
                                         .play = play,
                                         .arrange = trial->arrange};
    return &scenarios[i];
}
