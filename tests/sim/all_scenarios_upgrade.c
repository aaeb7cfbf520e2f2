/* all_scenarios_upgrade.c - a rolling upgrade. See all_script.h.
 *
 * An old agent is today's code that reports the version of 0.7.0, so it never raises the cluster
 * version. The log is checked for anything that the real 0.7.0 would apply differently. */
#include "tests/sim/all_script.h"

#define ELECTIONS_MAX 30

static void upgrade(struct sim *s, int host)
{
    agent_crash(s, &s->hosts[host], AGENT_RESTART_MS);
    s->hosts[host].own_capability.speaks = CLUSTER_VERSION_0_8;
    run_for(s, ALL_NOTICED_MS);
}

static void elect(struct sim *s, int host)
{
    for (int i = 0; i < ELECTIONS_MAX && !s->failed; i++) {
        EXPECT_WITHIN(s, 2 * MINUTE, all_has_stable_leader(s));
        if (s->failed || s->agreement.leader == host)
            break;
        agent_crash(s, &s->hosts[s->agreement.leader], AGENT_RESTART_MS);
        run_for(s, ALL_NOTICED_MS);
    }
    EXPECT(s, s->agreement.leader == host);
}

static bool voters_agree(const struct sim *s)
{
    Skein__StateImage *expected = state_image(s->witness);
    bool agree = true;
    for (const struct sim_host *h = s->hosts; h < s->hosts + s->n_hosts; h++) {
        if (h->node == NULL || !h->voter)
            continue;
        Skein__StateImage *image = state_image(node_state(h->node));
        agree = agree && codec_equal(&image->base, &expected->base);
        skein__state_image__free_unpacked(image, NULL);
    }
    skein__state_image__free_unpacked(expected, NULL);
    return agree;
}

/* The leader commits a command, a plan, its permit and reports, and the hosts' statements. */
static void work_under(struct sim *s, int leader)
{
    elect(s, leader);
    int to = ha_running_on(s, 0) == HV1 ? HV2 : HV1;
    request_migration(s, 0, to);
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == to && !has_open_plan(s));
    EXPECT_WITHIN(s, MINUTE, voters_agree(s));
}

static int count_marks(const Skein__Entry *e)
{
    return e->with_ha_rules + e->with_disks + e->with_claims + e->with_large_tables +
           e->with_reserves + e->with_stopped_vms;
}

static void expect_entries_since(struct sim *s, size_t first, enum cluster_version version)
{
    EXPECT(s, state_cluster_version(s->witness) == version);
    EXPECT(s, first < s->agreement.n_log);
    for (size_t i = first; i < s->agreement.n_log && !s->failed; i++) {
        const struct log_entry *stored = &s->agreement.log[i];
        _cleanup_(skein_entry_freep) Skein__Entry *entry =
            skein__entry__unpack(NULL, stored->len, stored->data);
        if (version == CLUSTER_VERSION_0_8) {
            EXPECT(s, count_marks(entry) == 0);
            continue;
        }
        EXPECT(s, count_marks(entry) == 6);
        /* 0.7.0 knows no kind of entry with a higher number. */
        EXPECT(s, entry->kind_case <= SKEIN__ENTRY__KIND_FORGET_STOPPED_VMS);
    }
}

static bool only_remaining_host_is(struct sim *s, const char *host)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    _cleanup_json_ json_t *expected = json_pack("[s]", host);
    return json_equal(json_at(status, "cluster_version.remaining_hosts"), expected);
}

static void either_version_leads_while_voter_is_down(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV3], HA_FOR_GOOD);
    upgrade(s, HV2);
    work_under(s, HV1);
    work_under(s, HV2);
    upgrade(s, HV1);
    work_under(s, HV1);
    expect_entries_since(s, 0, CLUSTER_VERSION_0_7);
    EXPECT(s, only_remaining_host_is(s, "hv3") && has_finding(s, "SKEIN_UPGRADE_INCOMPLETE"));

    s->hosts[HV3].own_capability.speaks = CLUSTER_VERSION_0_8;
    ha_power_on(s, &s->hosts[HV3]);
    EXPECT_WITHIN(s, 3 * MINUTE, state_cluster_version(s->witness) == CLUSTER_VERSION_0_8);
    run_for(s, ALL_NOTICED_MS);
    size_t first = s->agreement.n_log;
    work_under(s, HV3);
    expect_entries_since(s, first, CLUSTER_VERSION_0_8);
    EXPECT(s, !has_finding(s, "SKEIN_UPGRADE_INCOMPLETE"));
}

/* After the restarts, only its record says that the sleeping host exists. */
static void upgrade_waits_for_sleeping_host(struct sim *s)
{
    put_into_standby(s, HV5);
    for (int host = HV1; host <= HV4; host++) {
        upgrade(s, host);
        json_decref(TAKE_PTR(s->all->hosts[host].known_hosts));
    }
    restart_all_agents(s);
    run_for(s, 2 * MINUTE);
    expect_entries_since(s, 0, CLUSTER_VERSION_0_7);
    EXPECT(s, only_remaining_host_is(s, "hv5"));

    send_for_host(s, "wake", HV5);
    EXPECT_WITHIN(s, s->days->wake_ms + 2 * MINUTE, !s->hosts[HV5].asleep && !has_open_plan(s));
    upgrade(s, HV5);
    EXPECT_WITHIN(s, MINUTE,
                  state_cluster_version(node_state(s->hosts[HV4].node)) ==
                      CLUSTER_VERSION_0_8); /* hv4 does not vote */
}

static void new_cluster_starts_upgraded(struct sim *s)
{
    const struct log_entry *stored = &s->agreement.log[0];
    _cleanup_(skein_entry_freep) Skein__Entry *first =
        skein__entry__unpack(NULL, stored->len, stored->data);
    EXPECT(s, first->kind_case == SKEIN__ENTRY__KIND_CLUSTER_VERSION);
    EXPECT(s, state_cluster_version(s->witness) == CLUSTER_VERSION_NEWEST);
}

static bool is_lost(const struct sim *s, const char *host)
{
    return ha_is_lost(ha_host(state_ha(s->witness), host));
}

/* Nothing but its refused handshakes shows that the host is running. */
static void refused_host_is_not_lost(struct sim *s)
{
    ha_isolate(s, HV4, 4 * MINUTE);
    for (int redial = 0; redial < 12; redial++) {
        for (struct sim_host *h = s->hosts; h <= &s->hosts[HV3]; h++) {
            struct err why;
            EXPECT(s, node_admit_peer(h->node, "hv4", "0.7.0", agent_time(s, h).mono, &why) < 0);
        }
        run_for(s, 15000);
    }
    EXPECT(s, !is_lost(s, "hv4"));
    EXPECT(s, has_finding(s, "SKEIN_AGENT_REFUSED"));
    /* Once the handshakes end, the host is lost like any other. */
    ha_power_off(s, &s->hosts[HV4], 10 * MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, is_lost(s, "hv4"));
}

const struct all_scenario all_upgrade_scenarios[] = {
    {"either-version-leads-while-voter-is-down", 3, "ha", "12",
     .play = either_version_leads_while_voter_is_down, .arrange = run_old_agents},
    {"upgrade-waits-for-sleeping-host", 5, "standby", "1234",
     .play = upgrade_waits_for_sleeping_host, .arrange = run_old_agents},
    {"new-cluster-starts-upgraded", 3, "", "1", .play = new_cluster_starts_upgraded},
    {"refused-host-is-not-lost", 4, "ha", "4", .play = refused_host_is_not_lost},
    {NULL},
};
