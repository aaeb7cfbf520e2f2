/* all_scenarios_copies.c - a user starts an old copy of a VM on a second host.
 *
 * The copy is started paused, because a VM that runs twice breaks invariant H1. */
#include "proto/json_read.h"
#include "tests/sim/all_script.h"

static void start_old_copy(struct sim *s, int host)
{
    world_set(
        s, host, 0,
        (struct dom){.present = true, .paused_by_user = true, .state = SKEIN__VM_STATE__VM_PAUSED});
}

/* The commands that need an empty host judge it by this list. */
static bool seems_empty(struct sim *s, int host)
{
    const char *name = s->hosts[host].name;
    _cleanup_json_ json_t *list = all_get(s, "/v1/vms");
    return json_find_object_by_string(json_at(list, "vms"), "host", name) == NULL &&
           !json_list_contains(json_at(list, "unlisted_hosts"), name);
}

static void second_copy_occupies_its_host(struct sim *s)
{
    start_old_copy(s, HV3);
    run_for(s, 8000);
    EXPECT(s, !seems_empty(s, HV3) && !seems_empty(s, HV4));
    world_set(s, HV3, 0, (struct dom){0});
    EXPECT_WITHIN(s, MINUTE, seems_empty(s, HV3));
}

static void second_copy_is_reported(struct sim *s)
{
    start_old_copy(s, HV3);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_RUNS_TWICE"));
    world_set(s, HV3, 0, (struct dom){0});
    EXPECT_WITHIN(s, MINUTE, !has_finding(s, "SKEIN_RUNS_TWICE"));
}

/* Skein cannot tell which of the two copies is current. */
static void second_copy_delays_drain(struct sim *s)
{
    start_old_copy(s, HV3);
    run_for(s, MINUTE);
    send_for_hosts(s, "drain", HV4);
    run_for(s, MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    world_set(s, HV3, 0, (struct dom){0});
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV4) == 0);
}

static bool drain_names_both_hosts(const struct sim *s)
{
    const char *message = text_of(json_object_get(s->all->told, "drain hv3"), "message");
    return has_progress(s, "drain hv3", "unmovable") && strstr(message, "both hv3 and hv4") != NULL;
}

/* The model has the VM on its other host, so the drain policy finds nothing to do. */
static void second_copy_blocks_drain_of_its_host(struct sim *s)
{
    start_old_copy(s, HV3);
    send_for_hosts(s, "drain", HV3);
    for (msec until = s->now + 3 * MINUTE; s->now < until && !s->failed; step(s))
        EXPECT(s, !has_progress(s, "drain hv3", "done"));
    EXPECT(s, drain_names_both_hosts(s));
    world_set(s, HV3, 0, (struct dom){0});
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv3", "done"));
}

static void second_copy_delays_approved_plan(struct sim *s)
{
    request_migration(s, 0, HV1);
    start_old_copy(s, HV3);
    for (msec until = s->now + MINUTE; s->now < until;)
        all_wait(s); /* without an approval */
    run_for(s, 20000);
    EXPECT(s, ha_running_on(s, 0) == HV4);
    world_set(s, HV3, 0, (struct dom){0});
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV1);
}

const struct all_scenario all_copy_scenarios[] = {
    {"second-copy-occupies-its-host", 4, "", "4", .play = second_copy_occupies_its_host},
    {"second-copy-is-reported", 4, "", "4", .play = second_copy_is_reported},
    {"second-copy-delays-drain", 4, "", "4", .play = second_copy_delays_drain},
    {"second-copy-blocks-drain-of-its-host", 4, "", "4",
     .play = second_copy_blocks_drain_of_its_host},
    {"second-copy-delays-approved-plan", 4, "", "4", .play = second_copy_delays_approved_plan},
    {0},
};
