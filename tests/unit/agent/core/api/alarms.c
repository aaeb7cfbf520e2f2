/* The ranked list of findings: its order, routine work, and acknowledgements. */
#include "agent/core/api/alarms.h"
#include "agent/core/api/thermal_health.h"
#include "agent/core/api/unobservable.h"
#include "agent/core/base/health.h"
#include "agent/core/fleet/view_thermal.h"
#include "proto/json_read.h"
#include "tests/unit/agent/core/api/api_fixture.h"

static void add(json_t *status, enum check check, const char *about)
{
    json_array_append_new(json_at(status, "health"), health_finding(check, about, json_string("")));
}

static void assert_order(const json_t *status, const char *expected)
{
    _cleanup_(buf_done) struct buf text = {0};
    JSON_EACH (finding, json_at(status, "health"))
        buf_addf(&text, "%s%s %s;", json_at(finding, "cause") != NULL ? ">" : "",
                 text_of(finding, "code") + strlen("SKEIN_"), text_of(finding, "about"));
    assert_string_equal(or_empty(text.data), expected);
}

static void incidents_rank_by_their_worst_finding(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_json_ json_t *status = json_pack("{s:[]}", "health");
    add(status, CHECK_NO_WITNESS, "hosts");
    add(status, CHECK_HOT_CPU, "a");
    add(status, CHECK_HOT_CPU, "b");
    add(status, CHECK_HOT_CPU, "c");
    add(status, CHECK_FROZEN, "f");
    add(status, CHECK_VOTER_DOWN, "d");
    add(status, CHECK_NO_FENCER, "a");
    add(status, CHECK_VMS_DOWN, "d");
    add(status, CHECK_HOST_SILENT, "d");
    add(status, CHECK_COOLING_FAILURE, "room");
    json_object_set_new(json_array_get(json_at(status, "health"), 9), "hosts",
                        json_pack("[s]", "c"));
    alarms_triage(&w->c, status);
    assert_order(status, "COOLING_FAILURE room;>HOT_CPU c;"
                         "HOST_SILENT d;>VMS_DOWN d;>VOTER_DOWN d;>NO_FENCER a;"
                         "HOT_CPU a;FROZEN f;HOT_CPU b;NO_WITNESS hosts;");
    world_free(w);
}

/* ---- routine work ---- */

static void advance(struct world *w, msec duration)
{
    w->step.now.mono += duration;
    w->step.now.wall += duration;
}

static void report(struct world *w, msec started, bool hypervisor_ok, const char *failed_parts)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    summary.host = "hv2";
    summary.failed_parts = (char *)failed_parts;
    CODEC_SET(&summary, incarnation, (uint64_t)started);
    CODEC_SET(&summary, sequence, ++w->token);
    CODEC_SET(&summary, state, SKEIN__HOST_STATE__HOST_UP);
    CODEC_SET(&summary, hypervisor_ok, hypervisor_ok);
    view_summary(w->view, &summary, w->step.now, 0);
}

static bool is_alarm(struct world *w, enum check check, const char *about)
{
    _cleanup_json_ json_t *status = json_pack("{s:[]}", "health");
    add(status, check, about);
    alarms_triage(&w->c, status);
    return json_array_size(json_at(status, "health")) == 1;
}

static void a_boot_is_quiet_until_it_is_overdue(void **state _unused_)
{
    struct world *w = world_new("hv1");
    report(w, WALL, true, NULL);
    report(w, WALL, false, NULL);
    assert_true(is_alarm(w, CHECK_HYPERVISOR_SILENT, "hv2")); /* it had already responded */
    report(w, WALL, true, NULL);
    report(w, WALL + 1, false, NULL);
    advance(w, 119000);
    report(w, WALL + 1, false, NULL);
    assert_false(is_alarm(w, CHECK_HYPERVISOR_SILENT, "hv2"));
    report(w, w->step.now.wall, false, NULL); /* another restart gains no time */
    advance(w, 1000);
    assert_true(is_alarm(w, CHECK_HYPERVISOR_SILENT, "hv2"));

    Skein__HostSummary resumed = *view_find(w->view, "hv2")->summary;
    resumed.sequence++;
    resumed.state = SKEIN__HOST_STATE__HOST_STANDBY;
    view_summary(w->view, &resumed, w->step.now, 0);
    assert_false(is_alarm(w, CHECK_HYPERVISOR_SILENT, "hv2"));
    world_free(w);
}

static void an_election_and_a_restart_are_quiet_but_a_failure_is_not(void **state _unused_)
{
    struct world *w = world_new("");
    w->c.leader_changed_mono = w->step.now.mono;
    assert_false(is_alarm(w, CHECK_NO_PLANNER, ""));
    advance(w, 15000);
    assert_true(is_alarm(w, CHECK_NO_PLANNER, ""));

    w->c.leader_changed_mono = w->step.now.mono;
    report(w, WALL, true, NULL);
    view_peer(w->view, "hv2", false, w->step.now);
    view_member(w->view, "hv2", &(struct view_member){.gone = true});
    assert_true(is_alarm(w, CHECK_NO_PLANNER, "")); /* there is no quorum */
    assert_true(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    view_member(w->view, "hv2", &(struct view_member){.gone = true, .left = true});
    assert_false(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    advance(w, 15000);
    assert_true(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    world_free(w);
}

static void the_leaders_own_hypervisor_has_time_to_start(void **state _unused_)
{
    struct world *w = world_new("hv3");
    w->conf.host = "hv3"; /* which has not reported yet */
    w->conf.incarnation = WALL;
    advance(w, 119000);
    report(w, WALL + 1, false, NULL);
    assert_false(is_alarm(w, CHECK_HOST_SILENT, "hv3"));
    advance(w, 1000);
    assert_true(is_alarm(w, CHECK_HOST_SILENT, "hv3"));
    world_free(w);
}

static void a_vacated_host_has_time_for_a_slow_boot(void **state _unused_)
{
    struct world *w = world_new("hv1");
    report(w, WALL, true, NULL);
    Skein__HostSummary last = *view_find(w->view, "hv2")->summary;
    last.sequence++;
    CODEC_SET(&last, shuts_down, true);
    CODEC_SET(&last, vms, 0);
    view_summary(w->view, &last, w->step.now, 0);
    view_peer(w->view, "hv2", false, w->step.now);
    view_member(w->view, "hv2", &(struct view_member){.gone = true, .left = true});
    advance(w, 1199000);
    assert_false(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    advance(w, 1000);
    assert_true(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    w->c.state = NULL; /* as on a host that does not vote */
    assert_true(is_alarm(w, CHECK_HOST_SILENT, "hv2"));
    world_free(w);
}

/* ---- acknowledgements ---- */

static void post_for_alarm(struct world *w, const char *code, const char *about, int extent)
{
    _cleanup_json_ json_t *envelope = json_pack(
        "{s:s, s:i, s:o, s:{s:s, s:s, s:s, s:i, s:i}}", "person", "olga", "roles", TRUST_OPERATOR,
        "nonce", json_sprintf("%032d", (int)++w->token), "command", "type", "alarm-acknowledge",
        "code", code, "about", about, "seconds", 600, "extent", extent);
    _cleanup_(freep) char *text = json_dumps(envelope, 0);
    call(w, "POST", "/v1/alarms", NULL, text);
}

static void post_acknowledgement(struct world *w, int extent)
{
    post_for_alarm(w, "SKEIN_PART_FAILED", "hv2", extent);
}

static void run_with_parts(struct world *w, msec duration, const char *failed_parts)
{
    advance(w, duration);
    report(w, WALL, true, failed_parts);
    effects_clear(&w->out);
    api_tick(w->api, &w->c);
    if (find_effect(w, EFFECT_PROPOSE) != NULL)
        commit_proposal(w);
}

static void assert_alarm(struct world *w, const char *acknowledged_by, const char *returned_because)
{
    _cleanup_json_ json_t *status = api_status(&w->c);
    const json_t *alarm =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_PART_FAILED");
    assert_non_null(alarm);
    assert_string_equal(text_of(alarm, "acknowledged.person"), acknowledged_by);
    assert_string_equal(text_of(alarm, "returned.because"), returned_because);
}

static void an_acknowledgement_ends_in_three_ways(void **state _unused_)
{
    struct world *w = world_new("hv1");
    struct err err = {0};
    post_acknowledgement(w, 1);
    assert_refused(w, 404, "NOT_FOUND", "no alarm");
    run_with_parts(w, 0, "Fan 1");
    post_acknowledgement(w, 0);
    assert_refused(w, 409, "CONFLICT", "worse");

    post_acknowledgement(w, 1);
    commit_proposal(w);
    Skein__StateImage *image = state_image(w->state);
    assert_ok(state_restore(w->state, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    run_with_parts(w, 599000, "Fan 1");
    assert_alarm(w, "olga", "");
    run_with_parts(w, 1000, "Fan 1");
    assert_alarm(w, "", "expired");

    post_acknowledgement(w, 1);
    commit_proposal(w);
    run_with_parts(w, 5000, "Fan 1, Fan 2");
    run_with_parts(w, 5000, "Fan 1");
    assert_alarm(w, "", "worse");

    post_acknowledgement(w, 1);
    commit_proposal(w);
    run_with_parts(w, 5000, NULL);
    run_with_parts(w, 5000, "Fan 1");
    assert_alarm(w, "olga", "");
    run_with_parts(w, 5000, NULL);
    run_with_parts(w, 20000, NULL);
    run_with_parts(w, 5000, "Fan 1");
    assert_alarm(w, "", "");
    world_free(w);
}

/* Returns a new reference to the cooling failure after two minutes at this temperature. */
static json_t *heat_room(struct world *w, int celsius)
{
    for (size_t i = 0; i < 24; i++) {
        Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
        summary.host = i % 2 == 0 ? "hv2" : "hv3";
        CODEC_SET(&summary, incarnation, WALL);
        CODEC_SET(&summary, sequence, ++w->token);
        CODEC_SET(&summary, state, SKEIN__HOST_STATE__HOST_UP);
        CODEC_SET(&summary, hypervisor_ok, true);
        CODEC_SET(&summary, inlet_millicelsius, celsius * 1000);
        CODEC_SET(&summary, inlet_max_millicelsius, 32000);
        advance(w, 5000);
        view_summary(w->view, &summary, w->step.now, 0);
    }
    _cleanup_json_ json_t *status = api_status(&w->c);
    json_t *alarm =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_COOLING_FAILURE");
    assert_non_null(alarm);
    return json_incref(alarm);
}

static void a_cooling_failure_returns_if_any_figure_gets_worse(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_json_ json_t *first = heat_room(w, 35);
    post_for_alarm(w, "SKEIN_COOLING_FAILURE", "cooling",
                   (int)json_integer_at_path(first, "extent"));
    commit_proposal(w);
    _cleanup_json_ json_t *similar = heat_room(w, 38);
    assert_string_equal(text_of(similar, "acknowledged.person"), "olga");
    _cleanup_json_ json_t *hotter = heat_room(w, 41);
    assert_string_equal(text_of(hotter, "returned.because"), "worse");
    world_free(w);

    assert_true(thermal_incident_is_worse(30030, 21035)); /* cooler, but on more hosts */
    assert_true(thermal_incident_is_worse(21035, 30034)); /* on fewer hosts, but at the limit */
    assert_true(thermal_incident_is_worse(21039, 31035)); /* on fewer hosts, but hotter */
    assert_false(thermal_incident_is_worse(20034, 31035));
}

/* ---- alarms that cannot be observed ---- */

static bool is_unobservable(struct world *w, const char *key)
{
    const struct alarm_observer observer = {w->view, &w->conf, w->step.now,
                                            w->c.leader_changed_mono};
    return alarm_is_unobservable(&observer, key);
}

/* The host still has the CPU's own sensor. */
static void report_failed_bmc(struct world *w)
{
    Skein__BmcStatus failure = SKEIN__BMC_STATUS__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    capability.host = summary.host = "hv2";
    capability.bmc_sensors = &failure;
    CODEC_SET(&summary, incarnation, WALL);
    CODEC_SET(&summary, sequence, ++w->token);
    CODEC_SET(&summary, hypervisor_ok, true);
    CODEC_SET(&summary, cpu_millicelsius, 50000);
    detail.summary = &summary;
    detail.capability = &capability;
    view_detail(w->view, &detail, w->step.now, false);
}

static void a_missing_reading_resolves_nothing(void **state _unused_)
{
    struct world *w = world_new("hv1");
    report(w, WALL, true, NULL);
    assert_false(is_unobservable(w, "SKEIN_HOT_CPU hv2"));
    assert_false(is_unobservable(w, "SKEIN_PART_FAILED hv2"));
    assert_false(is_unobservable(w, "SKEIN_PART_FAILED removed"));

    report(w, WALL, false, NULL);
    assert_true(is_unobservable(w, "SKEIN_HOT_CPU hv2"));
    assert_true(is_unobservable(w, "SKEIN_PART_FAILED hv2"));
    assert_false(is_unobservable(w, "SKEIN_HOST_SILENT hv2"));

    advance(w, 60000); /* as in standby */
    assert_false(is_unobservable(w, "SKEIN_HOT_CPU hv2"));
    assert_true(is_unobservable(w, "SKEIN_PART_FAILED hv2"));

    report_failed_bmc(w);
    assert_false(is_unobservable(w, "SKEIN_HOT_CPU hv2"));
    assert_true(is_unobservable(w, "SKEIN_HOT_INLET hv2"));
    assert_true(is_unobservable(w, "SKEIN_PART_FAILED hv2"));
    world_free(w);
}

/* The sensor of hv2 had lagged behind its neighbours, and only a wake-up ends that doubt. */
static void a_strained_host_in_standby_is_to_be_woken(void **state _unused_)
{
    struct world *w = world_new("hv1");
    json_decref(heat_room(w, 35));
    view_thermal_clear(view_find(w->view, "hv3"));
    struct view_thermal *thermal = view_thermal_of(view_find(w->view, "hv2"), false);
    thermal->presence = THERMAL_IN_STANDBY;
    thermal->verdict.cause = THERMAL_BY_ZONE;

    _cleanup_json_ json_t *health = json_array();
    api_check_thermal(&w->c, health);
    const json_t *finding = json_find_object_by_string(health, "code", "SKEIN_HOT_INLET");
    assert_non_null(strstr(text_of(finding, "remedy"), "skein host wake hv2"));
    world_free(w);
}

static void a_sensor_that_disappears_resolves_nothing(void **state _unused_)
{
    struct world *w = world_new("hv1");
    json_decref(heat_room(w, 35));
    assert_false(is_unobservable(w, "SKEIN_HOT_INLET hv2"));
    report(w, WALL, true, NULL);
    assert_true(is_unobservable(w, "SKEIN_HOT_INLET hv2"));
    assert_false(is_unobservable(w, "SKEIN_HOT_CPU hv2")); /* it never had that sensor */

    report(w, WALL + 1, true, NULL); /* the agent may have been configured differently */
    assert_false(is_unobservable(w, "SKEIN_HOT_INLET hv2"));
    world_free(w);
}

static void a_new_leader_resolves_nothing_before_its_timers_have_run(void **state _unused_)
{
    struct world *w = world_new("hv1");
    w->c.leader_changed_mono = w->step.now.mono;
    advance(w, 4 * 60000);
    assert_true(is_unobservable(w, "SKEIN_PLAN_STALLED 0123456789ab"));
    assert_false(is_unobservable(w, "SKEIN_FROZEN f"));
    advance(w, 30 * 60000);
    assert_false(is_unobservable(w, "SKEIN_PLAN_STALLED 0123456789ab"));
    assert_true(is_unobservable(w, "SKEIN_POLICY_BLOCKED balance"));
    advance(w, 3 * 60000);
    assert_false(is_unobservable(w, "SKEIN_POLICY_BLOCKED balance"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(incidents_rank_by_their_worst_finding),
        cmocka_unit_test(a_boot_is_quiet_until_it_is_overdue),
        cmocka_unit_test(an_election_and_a_restart_are_quiet_but_a_failure_is_not),
        cmocka_unit_test(the_leaders_own_hypervisor_has_time_to_start),
        cmocka_unit_test(a_vacated_host_has_time_for_a_slow_boot),
        cmocka_unit_test(an_acknowledgement_ends_in_three_ways),
        cmocka_unit_test(a_cooling_failure_returns_if_any_figure_gets_worse),
        cmocka_unit_test(a_missing_reading_resolves_nothing),
        cmocka_unit_test(a_strained_host_in_standby_is_to_be_woken),
        cmocka_unit_test(a_sensor_that_disappears_resolves_nothing),
        cmocka_unit_test(a_new_leader_resolves_nothing_before_its_timers_have_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
