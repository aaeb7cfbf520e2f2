/* Answers must not rest on a report or a copy of the state that events have overtaken. */
#include "agent/core/fleet/occupancy.h"
#include "agent/core/progress/arrivals.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "tests/unit/agent/core/api/metrics_fixture.h"

static void add_start_plan(struct world *w, char digest[HASH_HEX_SIZE])
{
    _cleanup_(freep) char *migration_text = body_text("safety");
    _cleanup_json_ json_t *body = json_loads(migration_text, 0, NULL);
    json_t *action =
        json_array_get(json_at(json_array_get(json_at(body, "steps"), 0), "actions"), 0);
    json_object_set_new(action, "type", json_string("start"));
    json_object_set_new(action, "from", json_string("hv2"));
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    add_plan_with_body(w, text, NULL, digest);
}

/* Approves and starts the plan, and reports the result of its only action. */
static void run_plan(struct world *w, char *digest, char *source, Skein__ActionState result)
{
    _cleanup_(freep) char *id = xasprintf("%.12s", digest);
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s/approvals", id);
    _cleanup_(freep) char *vote = approval("anna", TRUST_APPROVER, "approve", digest);
    call(w, "POST", path, NULL, vote);
    commit_proposal(w);

    Skein__PlanChange change = SKEIN__PLAN_CHANGE__INIT;
    change.plan = id;
    CODEC_SET(&change, state, SKEIN__PLAN_STATE__PLAN_ONGOING);
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_CHANGE;
    entry.change = &change;
    apply(w, &entry);

    Skein__Permit permit = SKEIN__PERMIT__INIT;
    permit.id = NONCE;
    permit.plan = id;
    permit.digest = digest;
    permit.action = "s1-1";
    permit.source = source;
    permit.destination = "hv2";
    CODEC_SET(&permit, term, 4);
    CODEC_SET(&permit, issued_at_ms, WALL);
    CODEC_SET(&permit, expires_at_ms, WALL + 15000);
    CODEC_SET(&permit, attempt, 1);
    entry.kind_case = SKEIN__ENTRY__KIND_PERMIT;
    entry.permit = &permit;
    apply(w, &entry);

    Skein__ActionReport report = SKEIN__ACTION_REPORT__INIT;
    report.plan = id;
    report.action = "s1-1";
    report.reporter = source;
    CODEC_SET(&report, state, result);
    CODEC_SET(&report, ended_at_ms, WALL);
    entry.kind_case = SKEIN__ENTRY__KIND_REPORT;
    entry.report = &report;
    apply(w, &entry);
}

static size_t count_arrivals(struct world *w)
{
    _cleanup_json_ json_t *arrivals = arrivals_list(&w->step, w->view, w->state, "hv2");
    return json_array_size(arrivals);
}

static void end_plan(struct world *w, const char *digest)
{
    Skein__PlanChange change = SKEIN__PLAN_CHANGE__INIT;
    _cleanup_(freep) char *id = xasprintf("%.12s", digest);
    change.plan = id;
    CODEC_SET(&change, state, SKEIN__PLAN_STATE__PLAN_SUCCEEDED);
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_CHANGE;
    entry.change = &change;
    apply(w, &entry);
}

/* After `delay`, the leader receives an empty list of VMs from hv2. */
static void report_no_vms(struct world *w, msec delay, msec observed_at, bool is_partial)
{
    w->step.now.wall += delay;
    w->step.now.mono += delay;
    Skein__HostSummary summary = *view_find(w->view, "hv2")->summary;
    summary.host = "hv2";
    summary.sequence++;
    CODEC_SET(&summary, observed_at_ms, (uint64_t)observed_at);
    CODEC_SET(&summary, told_at_ms, (uint64_t)w->step.now.wall);
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    detail.summary = &summary;
    CODEC_SET(&detail, partial, is_partial);
    view_detail(w->view, &detail, w->step.now, false);
}

static void assert_arrival_lasts_until_a_newer_list(struct world *w, const char *digest)
{
    assert_int_equal(count_arrivals(w), 1);
    end_plan(w, digest);
    assert_int_equal(count_arrivals(w), 1);

    report_no_vms(w, 20000, WALL - 100, false); /* a slow listing that began earlier */
    assert_int_equal(count_arrivals(w), 1);
    report_no_vms(w, 3000, WALL + 21000, true);
    assert_int_equal(count_arrivals(w), 1);
    report_no_vms(w, 3000, WALL + 24000, false);
    assert_int_equal(count_arrivals(w), 0);
}

static void a_host_is_not_empty_right_after_a_start(void **state _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_start_plan(w, digest);
    run_plan(w, digest, "hv2", SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    assert_arrival_lasts_until_a_newer_list(w, digest);
    world_free(w);
}

static void a_host_is_not_empty_right_after_a_migration(void **state _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_plan(w, "safety", NULL, digest);
    run_plan(w, digest, "hv1", SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    assert_arrival_lasts_until_a_newer_list(w, digest);
    world_free(w);
}

static void an_arrival_waits_at_most_five_minutes_for_a_newer_list(void **state _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_start_plan(w, digest);
    run_plan(w, digest, "hv2", SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    end_plan(w, digest);
    report_no_vms(w, 299000, WALL - 3600000, false);
    assert_int_equal(count_arrivals(w), 1);
    report_no_vms(w, 2000, WALL - 3598000, false);
    assert_int_equal(count_arrivals(w), 0);
    world_free(w);
}

static void the_leaders_own_host_has_arrivals_too(void **state _unused_)
{
    struct world *w = world_new("hv1");
    Skein__HostSummary summary = *view_find(w->view, "hv1")->summary;
    summary.host = "hv1";
    summary.sequence++;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    vm.uuid = UUID2;
    CODEC_SET(&vm, state, SKEIN__VM_STATE__VM_INCOMING);
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    detail.summary = &summary;
    detail.vms = vms;
    detail.n_vms = 1;
    view_detail(w->view, &detail, w->step.now, true);

    _cleanup_json_ json_t *arrivals = arrivals_list(&w->step, w->view, w->state, "hv1");
    assert_int_equal(json_array_size(arrivals), 1);
    world_free(w);
}

static void a_host_without_a_hypervisor_is_not_known_to_be_empty(void **state _unused_)
{
    struct world *w = world_new("hv1");
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 0);

    Skein__HostSummary summary = *view_find(w->view, "hv2")->summary;
    summary.sequence++;
    summary.has_vms = false;
    CODEC_SET(&summary, hypervisor_ok, false);
    view_summary(w->view, &summary, w->step.now, 0);
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 1);
    world_free(w);
}

static void drain_hv2(struct world *w)
{
    _cleanup_(freep) char *drain =
        xasprintf("{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":"
                  "{\"type\":\"drain\",\"hosts\":[\"hv2\"]}}",
                  TRUST_OPERATOR);
    call(w, "POST", "/v1/maintenance", NULL, drain);
    commit_proposal(w);
}

static void a_drain_ends_only_on_a_poll_that_began_after_it(void **state _unused_)
{
    struct world *w = world_new("hv1");
    drain_hv2(w);
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 1);
    report_no_vms(w, 1000, WALL - 500, false);
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 1);
    report_no_vms(w, 1000, WALL + 1500, false);
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 0);

    w->step.now.mono += 60000; /* the host is switched off afterwards */
    w->step.now.wall += 60000;
    assert_int_equal(occupancy_count_vms(w->view, w->state, &w->step, "hv2"), 0);
    world_free(w);
}

static void a_restarted_leader_does_not_end_the_drain_of_a_silent_host(void **state _unused_)
{
    struct world *w = world_new("hv1");
    struct view *view_after_restart = view_new();
    assert_int_equal(occupancy_count_vms(view_after_restart, w->state, &w->step, "hv2"), 0);

    drain_hv2(w);
    assert_int_equal(occupancy_count_vms(view_after_restart, w->state, &w->step, "hv2"), 1);
    view_free(view_after_restart);
    world_free(w);
}

static bool needs_operator(struct world *w)
{
    _cleanup_json_ json_t *status = api_status(&w->c);
    const json_t *health = json_at(status, "health");
    return json_find_object_by_string(health, "code", "SKEIN_NEEDS_OPERATOR") != NULL;
}

static void a_former_voter_reports_nothing_from_its_old_state(void **state _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_plan(w, "safety", NULL, digest);
    run_plan(w, digest, "hv1", SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR);
    assert_true(needs_operator(w));
    assert_true(has_metric(w, "skein_actions_needing_operator 1\n"));

    w->conf.voters = voters + 1;
    w->conf.n_voters = 2;
    w->c.leader = "hv2";
    assert_false(needs_operator(w));
    assert_true(has_metric(w, "skein_actions_needing_operator 0\n"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_is_not_empty_right_after_a_start),
        cmocka_unit_test(a_host_is_not_empty_right_after_a_migration),
        cmocka_unit_test(an_arrival_waits_at_most_five_minutes_for_a_newer_list),
        cmocka_unit_test(the_leaders_own_host_has_arrivals_too),
        cmocka_unit_test(a_host_without_a_hypervisor_is_not_known_to_be_empty),
        cmocka_unit_test(a_drain_ends_only_on_a_poll_that_began_after_it),
        cmocka_unit_test(a_restarted_leader_does_not_end_the_drain_of_a_silent_host),
        cmocka_unit_test(a_former_voter_reports_nothing_from_its_old_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
