/* What skein why and the VM lists say about a VM that is down or held. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "agent/core/api/ha.h"
#include "agent/core/api/vm_run_reasons.h"
#include "agent/core/ha/desired.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "proto/json_read.h"

static const struct ha_rules rules = {.crash_restarts = 3}; /* the default */

static struct ha *get_inventory(const struct world *w)
{
    return (struct ha *)state_ha(w->state);
}

static struct ha_time at_minute(msec minute)
{
    return (struct ha_time){.at = WALL + minute * 60000, .keeps_desired = true, .rules = &rules};
}

static Skein__VmRecord *begin_run(struct world *w, const char *host, const char *obstacle,
                                  struct ha_time now)
{
    Skein__VmRecord *vm = ha_edit(get_inventory(w), UUID, host, now);
    free(vm->obstacle);
    vm->obstacle = xstrdup(obstacle);
    ha_set_state(vm, HA_RECORD(RUNNING), now.at);
    desired_set(vm, desired_make(DESIRED(RUNNING), DECIDED_BY(HOST), NULL), now);
    return vm;
}

static void crash(struct world *w, msec minute)
{
    Skein__VmRecord *vm = begin_run(w, "hv1", HA_OBSTACLE_DISABLED, at_minute(minute));
    ha_set_state(vm, HA_RECORD(CRASHED), at_minute(minute).at);
    ha_restart_unprotected_after_crash(vm, at_minute(minute));
    ha_commit(get_inventory(w), vm, at_minute(minute));
}

/* Returns the explanation, with the VM's item of the list as the member "item". */
static json_t *explain(struct world *w, const char *host)
{
    _cleanup_json_ json_t *vms =
        json_pack("[{s:s, s:s, s:s}]", "uuid", UUID, "host", host, "state", "stopped");
    api_mark_vms(&w->c, vms);
    json_t *vm = json_array_get(vms, 0);
    json_t *answer = json_pack("{s:s, s:s, s:O}", "vm", "web1", "uuid", UUID, "item", vm);
    vm_reasons_add_outage(&w->c, &(struct vm_question){.vm = vm}, answer);
    return answer;
}

static const char *get_reason(const json_t *answer, const char *code)
{
    return text_of(json_find_object_by_string(json_at(answer, "reasons"), "code", code), "message");
}

static void the_limit_on_crash_restarts_is_named(void **state _unused_)
{
    struct world *w = world_new("hv1");
    for (msec minute = 1; minute <= 3; minute++) {
        crash(w, minute);
        _cleanup_json_ json_t *answer = explain(w, "hv1");
        assert_non_null(strstr(get_reason(answer, "starts-later"), "as soon as hv1 can run it"));
        assert_string_equal(text_of(answer, "item.desired.next.code"), "start-due");
    }
    crash(w, 4);
    _cleanup_json_ json_t *answer = explain(w, "hv1");
    assert_non_null(strstr(get_reason(answer, "unprotected"),
                           "within an hour (4) exceed the setting ha.crash_restarts"));
    assert_string_equal(get_reason(answer, "starts-later"), "");
    assert_string_equal(text_of(answer, "command"), "skein vm start web1");
    assert_string_equal(text_of(answer, "item.desired.next.code"), "stays-down");
    world_free(w);
}

static void a_freeze_that_delays_the_restart_is_named(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(freep) char *freeze =
        xasprintf("{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"" NONCE "\","
                  "\"command\":{\"type\":\"freeze\",\"seconds\":600}}",
                  TRUST_ADMIN);
    call(w, "POST", "/v1/freezes", NULL, freeze);
    commit_proposal(w);
    crash(w, 1);
    _cleanup_json_ json_t *answer = explain(w, "hv1");
    assert_non_null(strstr(get_reason(answer, "frozen"), "ada has frozen the cluster"));
    world_free(w);
}

/* Skein cannot start such a VM, so it must not suggest that. */
static void a_dead_host_has_a_way_back_for_each_vm(void **state _unused_)
{
    static const char *const cases[][3] = {
        {HA_OBSTACLE_LOCAL_DISK, "local-disk", "skein why hv2"},
        {HA_OBSTACLE_NOT_SELECTED, "define-elsewhere", "skein ha definition " UUID},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world *w = world_new("hv1");
        Skein__VmRecord *vm = begin_run(w, "hv2", cases[i][0], at_minute(0));
        ha_set_state(vm, HA_RECORD(INTERRUPTED), WALL);
        ha_commit(get_inventory(w), vm, at_minute(0));
        view_member(w->view, "hv2", &(struct view_member){.gone = true});
        view_peer(w->view, "hv2", false, w->step.now);
        _cleanup_json_ json_t *answer = explain(w, "hv2");
        assert_non_null(strstr(get_reason(answer, cases[i][1]), "hv2"));
        assert_string_equal(text_of(answer, "command"), cases[i][2]);
        world_free(w);
    }
}

static void the_list_has_the_end_of_a_local_hold(void **state _unused_)
{
    static const char nightly[] = "BACKUP: the VM has a local hold until 2030-12-24T22:00:00Z (a)";
    static const char *const cases[][3] = {
        {nightly, NULL, "2030-12-24T22:00:00"},
        {nightly, "2031-01-01T00:00:00Z", NULL},
        {"BACKUP: disk vda got an overlay", NULL, "the backup ends"},
    };
    struct world *w = world_new("hv1");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *vms = json_pack("[{s:s, s:[s], s:s*}]", "uuid", UUID, "blockers",
                                               cases[i][0], "hold_until", cases[i][1]);
        api_mark_vms(&w->c, vms);
        const char *end = text_at(json_array_get(vms, 0), "held_locally_until");
        assert_true(cases[i][2] != NULL ? starts_with(or_empty(end), cases[i][2]) : end == NULL);
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_limit_on_crash_restarts_is_named),
        cmocka_unit_test(a_freeze_that_delays_the_restart_is_named),
        cmocka_unit_test(a_dead_host_has_a_way_back_for_each_vm),
        cmocka_unit_test(the_list_has_the_end_of_a_local_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
