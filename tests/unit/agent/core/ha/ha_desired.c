/* Which reports change the desired state of a VM, and which do not. */
#include "tests/lib/test.h"

#include "agent/core/ha/actions.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/single_copy.h"
#include "agent/core/ha/whole.h"

#define DEV "00000001-0000-4000-8000-000000000000"
#define ACTION(state) SKEIN__ACTION_STATE__ACTION_##state

struct fixture {
    struct ha *ha;
    struct ha_rules rules;
    struct ha_time now;
    uint64_t boot;
};

static const Skein__VmRecord *dev(const struct fixture *f)
{
    return ha_vm(f->ha, DEV);
}

static void send_report(struct fixture *f, const char *host, Skein__VmReport r)
{
    struct err err = {0};
    Skein__VmReport *reports[] = {&r};
    Skein__HostStatement m = SKEIN__HOST_STATEMENT__INIT;
    const Skein__HostRecord *known = ha_host(f->ha, host);
    r.uuid = (char *)DEV;
    m.vms = reports;
    m.n_vms = 1;
    m.boot = f->boot;
    m.sequence = known != NULL ? known->sequence + 1 : 1;
    f->now.index++;
    f->now.at++;
    assert_ok(ha_apply_statement(f->ha, host, &m, f->now, &err), &err);
}

static void report(struct fixture *f, const char *host, Skein__VmPresence presence)
{
    Skein__VmReport r = SKEIN__VM_REPORT__INIT;
    r.presence = presence;
    send_report(f, host, r);
}

static void report_unexplained_absence(struct fixture *f, const char *host)
{
    Skein__VmReport r = SKEIN__VM_REPORT__INIT;
    r.presence = HA_PRESENCE(ABSENT);
    r.unexplained = true;
    send_report(f, host, r);
}

static void permit_shutdown(struct fixture *f)
{
    const Skein__DesiredState stop = desired_make(DESIRED(OFF_UNTIL), DECIDED_BY(POLICY), "p");
    ha_permit_shutdown(f->ha, DEV, "dev", "hv1", stop, f->now);
}

static void stop_by_policy(struct fixture *f)
{
    permit_shutdown(f);
    report(f, "hv1", HA_PRESENCE(STOPPED));
}

static void expect(const struct fixture *f, Skein__DesiredTarget target, bool is_down,
                   const char *host)
{
    assert_int_equal(dev(f)->desired->target, target);
    assert_int_equal(ha_vm_is_down(dev(f)), is_down);
    assert_string_equal(dev(f)->host, host);
}

static int set_up(void **arg)
{
    struct fixture *f = *arg = xcalloc(1, sizeof *f);
    f->ha = ha_new();
    f->boot = 1;
    f->now = (struct ha_time){.at = 1000000,
                              .rules = &f->rules,
                              .with_disks = true,
                              .records_lost_protection = true,
                              .keeps_desired = true};
    report(f, "hv1", HA_PRESENCE(RUNS));
    return 0;
}

static int tear_down(void **arg)
{
    struct fixture *f = *arg;
    ha_free(f->ha);
    free(f);
    return 0;
}

static void a_shutdown_changes_the_wish_and_a_crash_does_not(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(OFF), false, "hv1");
    report(f, "hv1", HA_PRESENCE(RUNS));
    report(f, "hv1", HA_PRESENCE(CRASHED));
    expect(f, DESIRED(RUNNING), true, "hv1");
}

static void only_an_observed_deletion_ends_the_record(void **arg)
{
    struct fixture *f = *arg;
    report_unexplained_absence(f, "hv1");
    expect(f, DESIRED(RUNNING), true, "hv1");
    report(f, "hv2", HA_PRESENCE(RUNS));
    expect(f, DESIRED(RUNNING), false, "hv2");
    report(f, "hv2", HA_PRESENCE(ABSENT));
    assert_null(dev(f));
    report(f, "hv2", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(OFF), false, "hv2");
}

static void a_reinstalled_host_leaves_the_record_of_a_shut_off_vm(void **arg)
{
    struct fixture *f = *arg;
    const struct ha_command command = {.verb = HA_ACKNOWLEDGE, .uuids = {DEV, DEV}, .n_uuids = 2};
    struct err err = {0};
    report(f, "hv1", HA_PRESENCE(STOPPED));
    report_unexplained_absence(f, "hv1");
    expect(f, DESIRED(OFF), false, "hv1");
    assert_true(dev(f)->missing);
    assert_ok(ha_apply_command(f->ha, &command, NULL, f->now, &err), &err);
    assert_null(dev(f));
}

static void a_missing_vm_keeps_its_stop(void **arg)
{
    struct fixture *f = *arg;
    stop_by_policy(f);
    report_unexplained_absence(f, "hv1");
    assert_true(dev(f)->missing);
    report(f, "hv2", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(OFF_UNTIL), false, "hv2");
    assert_false(dev(f)->missing);
}

static void a_stop_outlasts_a_new_definition_only_for_minutes(void **arg)
{
    struct fixture *f = *arg;
    stop_by_policy(f);
    report(f, "hv1", HA_PRESENCE(REMOVED));
    report(f, "hv2", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(OFF_UNTIL), false, "hv2");
    report(f, "hv2", HA_PRESENCE(REMOVED));
    f->now.at += DESIRED_PENDING_MS;
    report(f, "hv2", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(OFF), false, "hv2");
}

static void a_down_vm_follows_its_offline_migration(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv1", HA_PRESENCE(CRASHED));
    ha_set_destination(f->ha, DEV, "hv2", f->now);
    report(f, "hv1", HA_PRESENCE(REMOVED));
    expect(f, DESIRED(RUNNING), true, "hv2");
    assert_null(dev(f)->destination);
}

static void a_vm_is_down_if_its_destination_finds_it_shut_off(void **arg)
{
    struct fixture *f = *arg;
    ha_set_destination(f->ha, DEV, "hv2", f->now);
    report_unexplained_absence(f, "hv1");
    expect(f, DESIRED(RUNNING), false, "hv2");
    report(f, "hv2", HA_PRESENCE(STOPPED));
    expect(f, DESIRED(RUNNING), true, "hv2");
}

static void a_reboot_during_the_shutdown_is_no_outage(void **arg)
{
    struct fixture *f = *arg;
    permit_shutdown(f);
    f->boot++;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    ha_end_shutdown(f->ha, DEV, ACTION(SKIPPED), f->now);
    expect(f, DESIRED(OFF_UNTIL), false, "hv1");
}

static void a_guest_that_ignores_the_request_is_released(void **arg)
{
    struct fixture *f = *arg;
    Skein__VmRelease release = SKEIN__VM_RELEASE__INIT;
    release.uuid = (char *)DEV;
    permit_shutdown(f);
    ha_end_shutdown(f->ha, DEV, ACTION(FAILED), f->now);
    ha_release_vm(f->ha, &release, f->now);
    expect(f, DESIRED(OFF_UNTIL), false, "hv1");
    release.changed_ms = dev(f)->desired->changed_ms;
    ha_release_vm(f->ha, &release, f->now);
    expect(f, DESIRED(RUNNING), false, "hv1");
}

static void a_failed_start_changes_no_wish(void **arg)
{
    struct fixture *f = *arg;
    const Skein__DesiredState start = desired_make(DESIRED(RUNNING), DECIDED_BY(USER), "ada");
    stop_by_policy(f);
    ha_permit_start(f->ha, DEV, start, f->now);
    ha_end_start(f->ha, DEV, ACTION(FAILED), f->now);
    expect(f, DESIRED(OFF_UNTIL), false, "hv1");
    ha_permit_start(f->ha, DEV, start, f->now);
    report(f, "hv1", HA_PRESENCE(RUNS));
    expect(f, DESIRED(RUNNING), false, "hv1");
    assert_string_equal(dev(f)->desired->by, "ada");
}

static void a_vm_that_does_not_start_with_the_cluster_is_down(void **arg)
{
    struct fixture *f = *arg;
    ha_stop_vms_with_cluster(f->ha, "ada", f->now);
    report(f, "hv1", HA_PRESENCE(STOPPED));
    ha_give_cluster_turn(f->ha, DEV, CLUSTER_TURN(START), "ada", f->now);
    expect(f, DESIRED(OFF_UNTIL), false, "hv1");
    ha_end_cluster_stop(f->ha, DEV, f->now);
    expect(f, DESIRED(RUNNING), true, "hv1");
}

static int check_boot_start(struct fixture *f, const char *host)
{
    struct err err;
    Skein__VmClaim claim = {.uuid = (char *)DEV, .kind = HA_CLAIM(START), .at_boot = true};
    const Skein__HostStatement m = {.claims = (Skein__VmClaim *[]){&claim}, .n_claims = 1};
    return single_copy_check_claims(f->ha, host, &m, &err);
}

static void an_interrupted_vm_awaits_its_own_host(void **arg)
{
    struct fixture *f = *arg;
    f->boot++;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_true(desired_awaits_own_host(dev(f)));
    assert_int_equal(check_boot_start(f, "hv1"), 0);
    ha_count_failed_start(f->ha, DEV, "the pool is missing", f->now);
    assert_int_equal(dev(f)->desired->failed_starts, 1);
    report(f, "hv1", HA_PRESENCE(RUNS));
    assert_int_equal(dev(f)->desired->failed_starts, 0);
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_false(desired_awaits_own_host(dev(f)));
}

static void a_crashed_vm_awaits_its_own_host_within_the_limit(void **arg)
{
    struct fixture *f = *arg;
    f->rules.crash_restarts = 2;
    for (int crashes = 1; crashes <= 3; crashes++) {
        report(f, "hv1", HA_PRESENCE(CRASHED));
        assert_int_equal(desired_awaits_own_host(dev(f)), crashes <= 2);
        report(f, "hv1", HA_PRESENCE(RUNS));
    }
    f->now.at += 2 * 3600000;
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_true(desired_awaits_own_host(dev(f)));
}

static void a_returning_host_starts_no_vm_that_was_taken_over(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv2", HA_PRESENCE(RUNS));
    assert_int_equal(check_boot_start(f, "hv1"), -ERR_CONFLICT);
    report(f, "hv2", HA_PRESENCE(STOPPED));
    f->boot++;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_false(desired_awaits_own_host(dev(f)));
}

static void lose_and_restore(struct fixture *f)
{
    _cleanup_(ha_freep) struct ha *backup = f->ha;
    f->ha = ha_new();
    ha_import_backup(f->ha, backup, NULL, f->now);
}

static void a_restored_record_follows_a_vm_that_has_moved_and_stopped(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    report(f, "hv2", HA_PRESENCE(STOPPED));
    assert_string_equal(dev(f)->host, "hv1");
    report_unexplained_absence(f, "hv1");
    expect(f, DESIRED(OFF), false, "hv2");
}

static void a_restored_vm_that_runs_forgets_other_definitions(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    report(f, "hv2", HA_PRESENCE(STOPPED));
    report(f, "hv1", HA_PRESENCE(RUNS));
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_null(dev(f));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_shutdown_changes_the_wish_and_a_crash_does_not),
        TEST(only_an_observed_deletion_ends_the_record),
        TEST(a_reinstalled_host_leaves_the_record_of_a_shut_off_vm),
        TEST(a_missing_vm_keeps_its_stop),
        TEST(a_stop_outlasts_a_new_definition_only_for_minutes),
        TEST(a_down_vm_follows_its_offline_migration),
        TEST(a_vm_is_down_if_its_destination_finds_it_shut_off),
        TEST(a_reboot_during_the_shutdown_is_no_outage),
        TEST(a_guest_that_ignores_the_request_is_released),
        TEST(a_failed_start_changes_no_wish),
        TEST(a_vm_that_does_not_start_with_the_cluster_is_down),
        TEST(an_interrupted_vm_awaits_its_own_host),
        TEST(a_crashed_vm_awaits_its_own_host_within_the_limit),
        TEST(a_returning_host_starts_no_vm_that_was_taken_over),
        TEST(a_restored_record_follows_a_vm_that_has_moved_and_stopped),
        TEST(a_restored_vm_that_runs_forgets_other_definitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
