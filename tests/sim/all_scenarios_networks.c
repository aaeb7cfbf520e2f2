/* all_scenarios_networks.c - a guest migrates from hv4 to hv2, whose switch port lacks its VLAN. */
#include "agent/core/plan/guest_return.h"
#include "proto/json_read.h"
#include "tests/sim/all_script.h"

static void connect_guests(struct sim *s)
{
    static char *networks[] = {(char *)"lan"};
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].own_capability.networks = networks;
        s->hosts[i].own_capability.n_networks = 1;
    }
    for (int vm = 0; vm < s->n_vms; vm++)
        s->all->vms[vm].has_address = true;
    s->all->hosts[HV2].lacks_vlan = true;
}

static void connect_guests_with_local_disks(struct sim *s)
{
    connect_guests(s);
    s->all->vms[0].kind = KIND_LOCAL_DISK;
}

static const struct plan *find_return(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness)
        if (plan_is_guest_return(p->body))
            return p;
    return NULL;
}

static void wait_without_approvals(struct sim *s, msec duration)
{
    for (msec until = s->now + duration; s->now < until && !s->failed;)
        all_wait(s);
}

static bool remedy_has(struct sim *s, const char *text)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *finding =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_GUEST_SILENT");
    return strstr(text_of(finding, "remedy"), text) != NULL;
}

static bool try_migration(struct sim *s, int vm, bool accepts_loss)
{
    json_t *parameters = json_object();
    if (accepts_loss)
        json_object_set_new(parameters, "accept_loss", json_pack("[s]", "networks"));
    if (s->all->vms[vm].kind == KIND_LOCAL_DISK)
        json_object_set_new(parameters, "copy_storage", json_string("all"));
    return all_send_as(s, "cora",
                       json_pack("{s:s, s:s, s:s, s:o}", "type", "migrate", "uuid", s->uuids[vm],
                                 "to", "hv2", "parameters", parameters));
}

static void cut_guest_off(struct sim *s)
{
    EXPECT(s, try_migration(s, 0, false));
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV2);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_GUEST_SILENT"));
    EXPECT(s, find_return(s) == NULL);
}

static void silent_guest_returns(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "storage.local", "drain")));
    cut_guest_off(s);
    wait_without_approvals(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV4 && find_return(s)->n_votes == 0);
    run_for(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV4 && remedy_has(s, "--accept-loss networks"));
    EXPECT(s, !try_migration(s, 1, false));

    s->all->hosts[HV2].lacks_vlan = false;
    EXPECT(s, try_migration(s, 1, true));
    EXPECT_WITHIN(s, 2 * MINUTE, !has_finding(s, "SKEIN_GUEST_SILENT"));
}

static void silent_guest_answers_again(struct sim *s)
{
    cut_guest_off(s);
    s->all->hosts[HV2].lacks_vlan = false;
    wait_without_approvals(s, 2 * MINUTE);
    EXPECT(s, find_return(s) == NULL && !has_finding(s, "SKEIN_GUEST_SILENT"));
}

static void silent_guest_is_rolled_back(struct sim *s)
{
    cut_guest_off(s);
    const struct plan_body *first = (*state_plans_begin(s->witness))->body;
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:s, s:s, s:[{s:s, s:s}]}", "type", "rollback", "plan",
                                    first->id, "digest", first->digest, "moves", "uuid",
                                    s->uuids[0], "to", "hv4")));
    send_about_newest_plan(s, "anna", "approve");
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    EXPECT(s, !try_migration(s, 1, false));
    s->all->hosts[HV2].lacks_vlan = false;
    EXPECT(s, try_migration(s, 1, true));
    EXPECT_WITHIN(s, 2 * MINUTE, !has_finding(s, "SKEIN_GUEST_SILENT"));
}

static bool drain_waits_for_guest(struct sim *s)
{
    _cleanup_json_ json_t *drains = all_get(s, "/v1/maintenance");
    return json_path_equals(json_array_get(json_at(drains, "hosts"), 0), "progress.code",
                            "guest-silent");
}

/* The drain then takes the guest to a host whose port works. */
static void silent_guest_returns_to_drained_host(struct sim *s)
{
    cut_guest_off(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s]}", "type", "drain", "hosts", "hv4")));
    EXPECT_WITHIN(s, MINUTE, drain_waits_for_guest(s));
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
    EXPECT(s, find_return(s)->n_votes == 0);
    EXPECT_WITHIN(s, 10 * MINUTE, ha_running_on(s, 0) == HV1 || ha_running_on(s, 0) == HV3);
    EXPECT_WITHIN(s, MINUTE, !has_open_plan(s));
    s->all->hosts[HV2].lacks_vlan = false;
    EXPECT(s, try_migration(s, 0, true));
    EXPECT_WITHIN(s, 2 * MINUTE, !has_finding(s, "SKEIN_GUEST_SILENT"));
}

static void silent_guest_is_to_stay(struct sim *s)
{
    cut_guest_off(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s]}", "type", "cordon", "hosts", "hv4")));
    run_for(s, 3 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV2 && remedy_has(s, "skein restore hv4"));
    s->all->hosts[HV2].lacks_vlan = false;
}

const struct all_scenario all_network_scenarios[] = {
    {"silent-guest-returns", 4, "", "44", .play = silent_guest_returns, .arrange = connect_guests},
    {"silent-guest-returns-with-disks", 4, "", "44", .play = silent_guest_returns,
     .arrange = connect_guests_with_local_disks},
    {"silent-guest-answers-again", 4, "", "44", .play = silent_guest_answers_again,
     .arrange = connect_guests},
    {"silent-guest-is-rolled-back", 4, "", "44", .play = silent_guest_is_rolled_back,
     .arrange = connect_guests},
    {"silent-guest-returns-to-drained-host", 4, "", "41",
     .play = silent_guest_returns_to_drained_host, .arrange = connect_guests},
    {"silent-guest-is-to-stay", 4, "", "44", .play = silent_guest_is_to_stay,
     .arrange = connect_guests},
    {0},
};
