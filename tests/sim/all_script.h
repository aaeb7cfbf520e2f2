/* all_script.h - the building blocks of regression tests in the world of all.h.
 *
 * Every change of the code deals the random seeds again, so a fault that a seed has found gets a
 * scenario. A scenario states what it expects. All invariants apply as well, and it ends like
 * a seed, with the way to rest. Hosts with odd numbers are in room 1, and hv1 to hv3 vote. All
 * policies are automatic, and the users approve every other plan. */
#ifndef SKEIN_TESTS_SIM_ALL_SCRIPT_H
#define SKEIN_TESTS_SIM_ALL_SCRIPT_H

#include "tests/sim/all.h"

/* The lists of all_scenarios_*.c, each of which ends with an entry without a name. */
extern const struct all_scenario all_voter_scenarios[], all_disk_scenarios[],
    all_unattended_scenarios[], all_copy_scenarios[], all_preparation_scenarios[],
    all_policy_scenarios[], all_cooling_scenarios[], all_cluster_scenarios[],
    all_fallback_scenarios[], all_rule_scenarios[], all_upgrade_scenarios[], all_rival_scenarios[],
    all_start_scenarios[], all_record_scenarios[], all_network_scenarios[];

#define MINUTE ALL_MINUTE_MS
#define COOLING_LOSS 2500 /* millicelsius per minute */
#define AGENT_RESTART_MS 4000

enum { HV1, HV2, HV3, HV4, HV5, HV6, HV7, HV8, HV9 };

static inline void step(struct sim *s)
{
    all_continue_burst(s);
    all_approve_plans(s, 100);
    all_wait(s);
}

static inline void run_for(struct sim *s, msec duration)
{
    for (msec until = s->now + duration; s->now < until && !s->failed;)
        step(s);
}

#define EXPECT(s, condition)                                                                       \
    do {                                                                                           \
        if (!(condition))                                                                          \
            sim_fail((s), "%s expects: %s", __func__, #condition);                                 \
    } while (0)

/* Runs the cluster until the condition holds. */
#define EXPECT_WITHIN(s, limit, condition)                                                         \
    do {                                                                                           \
        for (msec until_ = (s)->now + (limit); !(condition) && (s)->now < until_;)                 \
            step(s);                                                                               \
        EXPECT(s, condition);                                                                      \
    } while (0)

static inline void send_for_hosts(struct sim *s, const char *type, int host)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s]}", "type", type, "hosts", s->hosts[host].name)));
}

static inline bool try_for_hosts(struct sim *s, const char *type, int host)
{
    return all_send(s, json_pack("{s:s, s:[s]}", "type", type, "hosts", s->hosts[host].name));
}

static inline void force_for_hosts(struct sim *s, const char *type, int host)
{
    EXPECT(s, all_force(s, json_pack("{s:s, s:[s]}", "type", type, "hosts", s->hosts[host].name)));
}

static inline void send_for_host(struct sim *s, const char *type, int host)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:s}", "type", type, "host", s->hosts[host].name)));
}

static inline void send_about_newest_plan(struct sim *s, const char *user, const char *type)
{
    struct plan *const *plans;
    size_t n = state_plans(s->witness, &plans);
    EXPECT(s, n > 0 && all_send_about_plan(s, user, type, plans[n - 1]->body->id));
}

static inline void request_migration(struct sim *s, int vm, int to)
{
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:s, s:s}", "type", "migrate", "uuid", s->uuids[vm],
                                    "to", s->hosts[to].name)));
}

static inline void request_offline_migration(struct sim *s, int vm, int to)
{
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:s, s:s, s:{s:s}}", "type", "migrate", "uuid",
                                    s->uuids[vm], "to", s->hosts[to].name, "parameters", "mode",
                                    "offline")));
}

static inline bool has_finding(struct sim *s, const char *code)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    return json_find_object_by_string(json_at(status, "health"), "code", code) != NULL;
}

/* `work` is a name that all_told.c uses. */
static inline bool has_progress(const struct sim *s, const char *work, const char *code)
{
    return json_path_equals(json_object_get(s->all->told, work), "code", code);
}

static inline bool has_open_plan(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p))
            return true;
    return false;
}

static inline int count_arrivals(const struct sim *s, int host)
{
    int n = 0;
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        n += m->active && m->to == host;
    return n;
}

static inline bool is_in_action(const struct sim *s, enum plan_action_type type, int *ret_actor)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        if (at.item->move->type != type || plan_item_state(at.item) != ALL_ACTION(RUNNING))
            continue;
        *ret_actor = sim_host_index(s, at.item->report->reporter);
        return true;
    }
    return false;
}

static inline void restart_all_agents(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        agent_crash(s, &s->hosts[i], AGENT_RESTART_MS);
}

static inline void put_into_standby(struct sim *s, int host)
{
    send_for_host(s, "standby", host);
    EXPECT_WITHIN(s, 2 * MINUTE, s->hosts[host].asleep && !has_open_plan(s));
}

static inline void shut_cluster_down(struct sim *s)
{
    EXPECT(s,
           all_send(s, json_pack("{s:s, s:i}", "type", "cluster-shutdown", "timeout_seconds", 60)));
}

static inline void disable_crash_restarts(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "ha.crash_restarts", "0")));
}

static inline void run_old_agents(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        s->hosts[i].own_capability.speaks = CLUSTER_VERSION_0_7;
}

static inline void pin_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        s->all->vms[vm].kind = KIND_IMMOVABLE;
}

static inline void slow_migrations(struct sim *s)
{
    s->all->longest_migration = 40000;
}

#endif
