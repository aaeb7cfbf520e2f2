/* The judgement of a host's reports. */
#include "tests/lib/test.h"

#include "agent/core/fleet/reports.h"
#include "proto/codec.h"

#define WALL 1800000000000
#define UUID "6f1d2c3b-0000-4000-8000-000000000001"
#define OTHER_UUID "6f1d2c3b-0000-4000-8000-000000000002"

struct fixture {
    struct node_conf conf;
    struct step s;
    struct view *view;
    Skein__HostSummary summary; /* the next one of hv2 */
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    f->conf = (struct node_conf){.host = "hv1", .stale_after = 15000, .clock_skew_limit = 2000};
    f->s = (struct step){.now = {.mono = 1000000, .wall = WALL}, .conf = &f->conf};
    f->view = view_new();
    skein__host_summary__init(&f->summary);
    f->summary.host = "hv2";
    CODEC_SET(&f->summary, incarnation, 1);
    CODEC_SET(&f->summary, state, SKEIN__HOST_STATE__HOST_UP);
    CODEC_SET(&f->summary, hypervisor_ok, true);
    reports_set_leading(f->view, &f->s, true);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    view_free(f->view);
    free(f);
    return 0;
}

static void advance(struct fixture *f, msec duration)
{
    f->s.now.mono += duration;
    f->s.now.wall += duration;
}

/* The host's clock is a day behind. Its poll began `age` ago. */
static void stamp(struct fixture *f, msec age)
{
    uint64_t host_time = (uint64_t)f->s.now.wall - 86400000;
    CODEC_SET(&f->summary, sequence, f->summary.sequence + 1);
    CODEC_SET(&f->summary, told_at_ms, host_time);
    CODEC_SET(&f->summary, observed_at_ms, host_time - (uint64_t)age);
}

static void send_summary(struct fixture *f, msec age)
{
    stamp(f, age);
    view_summary(f->view, &f->summary, f->s.now, 0);
}

static void send_list(struct fixture *f, msec age, Skein__VmState state, bool is_partial)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    vm.uuid = UUID;
    CODEC_SET(&vm, state, state);
    stamp(f, age);
    detail.summary = &f->summary;
    detail.vms = vms;
    detail.n_vms = 1;
    CODEC_SET(&detail, partial, is_partial);
    view_detail(f->view, &detail, f->s.now, false);
}

static void send_running_vm(struct fixture *f)
{
    send_list(f, 0, SKEIN__VM_STATE__VM_RUNNING, false);
}

static const struct view_host *hv2(const struct fixture *f)
{
    return view_find(f->view, "hv2");
}

static enum host_condition condition(const struct fixture *f)
{
    return reports_judge_by_name(f->view, NULL, &f->s, "hv2");
}

static void only_a_current_host_answers_for_its_vms(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(condition(f), CONDITION_UNREACHABLE);
    send_summary(f, 0);
    assert_int_equal(condition(f), CONDITION_UNREPORTED);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, UUID, REPORTS_ANY_TIME), TRI_UNKNOWN);

    send_running_vm(f);
    assert_int_equal(condition(f), CONDITION_CURRENT);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, UUID, REPORTS_ANY_TIME), TRI_YES);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, OTHER_UUID, REPORTS_ANY_TIME), TRI_NO);

    f->summary.hypervisor_ok = false;
    send_summary(f, 0);
    assert_int_equal(condition(f), CONDITION_HYPERVISOR_SILENT);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, OTHER_UUID, REPORTS_ANY_TIME), TRI_UNKNOWN);
}

static void silence_or_death_makes_a_host_unreachable(void **state)
{
    struct fixture *f = *state;
    send_running_vm(f);
    view_member(f->view, "hv2", &(struct view_member){.suspected = true});
    advance(f, 15000);
    assert_int_equal(condition(f), CONDITION_CURRENT);
    advance(f, 1);
    assert_int_equal(condition(f), CONDITION_UNREACHABLE);

    send_running_vm(f);
    view_member(f->view, "hv2", &(struct view_member){.gone = true});
    assert_int_equal(condition(f), CONDITION_UNREACHABLE);
}

static void a_host_sleeps_boots_and_reports_again(void **state)
{
    struct fixture *f = *state;
    f->summary.state = SKEIN__HOST_STATE__HOST_STANDBY;
    send_running_vm(f);
    assert_false(reports_is_awake(hv2(f), &f->s, REPORTS_ANY_TIME));
    advance(f, 60000);
    assert_int_equal(condition(f), CONDITION_ASLEEP);

    f->summary.state = SKEIN__HOST_STATE__HOST_UP;
    f->summary.incarnation = (uint64_t)f->s.now.wall;
    f->summary.hypervisor_ok = false;
    send_summary(f, 0);
    assert_int_equal(condition(f), CONDITION_BOOTING);
    advance(f, VIEW_BOOT_MS);
    send_summary(f, 0);
    assert_int_equal(condition(f), CONDITION_HYPERVISOR_SILENT);

    f->summary.hypervisor_ok = true;
    send_summary(f, 0);
    assert_int_equal(condition(f), CONDITION_UNREPORTED); /* its list is from before the boot */
    assert_true(reports_is_awake(hv2(f), &f->s, f->s.now.mono));
}

static void a_report_dates_from_the_start_of_its_poll(void **state)
{
    struct fixture *f = *state;
    send_running_vm(f);
    msec since = reports_since_wall(&f->s, f->s.now.wall);
    advance(f, 2000);

    /* While a poll hangs, the agent repeats the result of the previous one. */
    send_list(f, 2500, SKEIN__VM_STATE__VM_RUNNING, false);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, OTHER_UUID, since), TRI_UNKNOWN);
    assert_false(reports_has_counted_vms(hv2(f), since));
    assert_false(reports_is_awake(hv2(f), &f->s, since));

    send_summary(f, 1500);
    assert_true(reports_has_counted_vms(hv2(f), since));
    assert_false(reports_has_listed_vms(hv2(f), since));
    send_list(f, 1500, SKEIN__VM_STATE__VM_RUNNING, false);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, OTHER_UUID, since), TRI_NO);
}

static void a_partial_list_proves_no_absence(void **state)
{
    struct fixture *f = *state;
    msec since = f->s.now.mono;
    send_list(f, 0, SKEIN__VM_STATE__VM_STOPPED, true);
    send_summary(f, 0);
    assert_int_equal(reports_has_vm(hv2(f), &f->s, OTHER_UUID, REPORTS_ANY_TIME), TRI_UNKNOWN);
    assert_int_equal(reports_has_active_vm(hv2(f), &f->s, UUID, REPORTS_ANY_TIME), TRI_UNKNOWN);
    assert_false(reports_has_counted_vms(hv2(f), since));

    send_list(f, 0, SKEIN__VM_STATE__VM_STOPPED, false);
    assert_int_equal(reports_has_active_vm(hv2(f), &f->s, UUID, since), TRI_NO);
    assert_true(reports_has_counted_vms(hv2(f), since));
}

static void a_list_outlasts_only_a_short_gap_in_the_leadership(void **state)
{
    struct fixture *f = *state;
    send_running_vm(f);
    for (msec gap = 15000; gap <= 15001; gap++) {
        reports_set_leading(f->view, &f->s, false);
        assert_int_equal(condition(f), CONDITION_UNREPORTED);
        advance(f, gap);
        reports_set_leading(f->view, &f->s, true);
        send_summary(f, 0);
        assert_int_equal(condition(f), gap == 15000 ? CONDITION_CURRENT : CONDITION_UNREPORTED);
        assert_int_equal(reports_leader_lacks_list(hv2(f)), gap != 15000);
    }
}

static void a_list_may_arrive_just_before_the_leadership(void **state)
{
    struct fixture *f = *state;
    reports_set_leading(f->view, &f->s, false);
    advance(f, 60000);
    send_running_vm(f);
    advance(f, 10);
    reports_set_leading(f->view, &f->s, true);
    assert_int_equal(condition(f), CONDITION_CURRENT);
}

static void a_clock_that_was_set_back_accepts_a_recent_report(void **state)
{
    struct fixture *f = *state;
    send_running_vm(f);
    assert_false(reports_has_counted_vms(hv2(f), reports_since_wall(&f->s, WALL + 1000)));
    assert_true(reports_has_counted_vms(hv2(f), reports_since_wall(&f->s, WALL + 3600000)));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_current_host_answers_for_its_vms),
        TEST(silence_or_death_makes_a_host_unreachable),
        TEST(a_host_sleeps_boots_and_reports_again),
        TEST(a_report_dates_from_the_start_of_its_poll),
        TEST(a_partial_list_proves_no_absence),
        TEST(a_list_outlasts_only_a_short_gap_in_the_leadership),
        TEST(a_list_may_arrive_just_before_the_leadership),
        TEST(a_clock_that_was_set_back_accepts_a_recent_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
