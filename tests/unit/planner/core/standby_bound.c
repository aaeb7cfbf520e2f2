/* What keeps a host awake, and which hosts a placement spares. */
#include "planner/core/standby_bound.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/place.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/test.h"

/* The first three hosts vote, and all but `empty` have a VM. All have passed their wake test. */
static struct model_base *make_fleet(int n_hosts, int empty, const char *reserve)
{
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:[], s:[], s:{s:s*}}", "schema", "skein.snapshot/1", "hosts", "vms",
                  "limits", "reserve", reserve);
    for (int i = 0; i < n_hosts; i++) {
        json_array_append_new(json_at(doc, "hosts"),
                              json_pack("{s:o, s:s, s:b, s:{s:i, s:i}, s:{s:i}, s:{s:b, s:b}}",
                                        "name", json_sprintf("hv%02d", i), "state", "up", "voter",
                                        i < 3, "cpu", "cores", 16, "used_cores", i != empty ? 4 : 0,
                                        "memory", "total_mib", 16000, "power", "can_wake", true,
                                        "standby_allowed", true));
        if (i == empty)
            continue;
        json_array_append_new(json_at(doc, "vms"),
                              json_pack("{s:o, s:o, s:s, s:i, s:i, s:i}", "name",
                                        json_sprintf("vm%02d", i), "host",
                                        json_sprintf("hv%02d", i), "state", "running", "vcpus", 4,
                                        "cpu_used_cores", 4, "memory_mib", 4000));
    }
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    struct model_base *base = NULL;
    struct err err;
    assert_ok(model_base_parse(text, strlen(text), &base, &err), &err);
    return base;
}

static void a_vote_is_the_cause_only_if_no_voter_could_sleep(void **state _unused_)
{
    _cleanup_(model_base_freep) struct model_base *base = make_fleet(3, 2, SLEEPING_RESERVE_VALUE);
    struct model *m = model_base_model(base);
    struct model_host *h = m->hosts;
    h[0].can_wake = h[1].can_wake = TRI_UNKNOWN;
    h[2].spare_voter = true;
    assert_int_equal(standby_find_cause(m, &h[0]), STANDBY_VOTER);
    assert_int_equal(standby_find_cause(m, &h[2]), STANDBY_POSSIBLE);

    /* A pause forbids the standby of all hosts. */
    h[2].spare_voter = false;
    h[0].standby_allowed = h[1].standby_allowed = h[2].standby_allowed = TRI_NO;
    assert_int_equal(standby_find_cause(m, &h[0]), STANDBY_VOTER);
    assert_int_equal(standby_find_cause(m, &h[2]), STANDBY_NOT_ALLOWED);

    /* A failed wake-up withdraws the only proof. */
    h[2].standby_allowed = TRI_YES;
    h[2].can_wake = TRI_UNKNOWN;
    assert_int_equal(standby_find_cause(m, &h[2]), STANDBY_UNTESTED);

    m->limits.reserve = NULL;
    assert_int_equal(standby_find_cause(m, &h[2]), STANDBY_VOTER);
}

/* The terms cover only this host, like those of a shortlist. */
static bool places_on(struct model_base *base, bool is_packing, const char *host)
{
    _cleanup_json_ json_t *request = json_pack("{s:i, s:i}", "vcpus", 1, "memory_mib", 1000);
    _cleanup_json_ json_t *terms = json_pack("{s:[s], s:[s*]}", "hosts", host, "packing_policies",
                                             is_packing ? "night" : NULL);
    _cleanup_(place_job_done) struct place_job job = {0};
    struct err err;
    assert_ok(place_job_init(base, request, NULL, &job, &err), &err);
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){.terms = terms});
    assert_non_null(text_at(answer, "host"));
    return json_path_equals(answer, "host", host);
}

static void a_placement_spares_an_emptied_host_in_a_large_cluster(void **state _unused_)
{
    _cleanup_(model_base_freep) struct model_base *base = make_fleet(40, 39, NULL);
    assert_true(places_on(base, false, "hv39"));
    assert_false(places_on(base, true, "hv39"));
}

static void a_placement_spares_the_voter_that_may_sleep(void **state _unused_)
{
    _cleanup_(model_base_freep) struct model_base *awake = make_fleet(3, 2, NULL);
    _cleanup_(model_base_freep) struct model_base *base = make_fleet(3, 2, SLEEPING_RESERVE_VALUE);
    assert_true(places_on(awake, true, "hv02"));
    assert_true(places_on(base, false, "hv02"));
    assert_false(places_on(base, true, "hv02"));
}

static bool places_by_day_on(struct model_base *base, json_t *tags, const char *host)
{
    _cleanup_json_ json_t *request =
        json_pack("{s:i, s:i, s:o*}", "vcpus", 1, "memory_mib", 1000, "tags", tags);
    _cleanup_json_ json_t *terms = json_pack("{s:[s]}", "waking_policies", "night");
    _cleanup_(place_job_done) struct place_job job = {0};
    struct err err;
    assert_ok(place_job_init(base, request, NULL, &job, &err), &err);
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){.terms = terms});
    assert_non_null(text_at(answer, "host"));
    return json_path_equals(answer, "host", host);
}

static void by_day_only_a_vm_that_need_not_be_copied_goes_to_the_spare_host(void **state _unused_)
{
    _cleanup_(model_base_freep) struct model_base *shared =
        make_fleet(3, 2, SLEEPING_RESERVE_VALUE);
    _cleanup_(model_base_freep) struct model_base *local = make_fleet(3, 2, SLEEPING_RESERVE_VALUE);
    model_base_model(local)->vms[0].local_disk_mib = 1024;
    assert_true(places_by_day_on(shared, NULL, "hv02"));
    assert_false(places_by_day_on(local, NULL, "hv02"));
    assert_true(places_by_day_on(
        local, json_pack("{s:s, s:s}", "power_policy", "office_hours", "hours", "08-18"), "hv02"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vote_is_the_cause_only_if_no_voter_could_sleep),
        cmocka_unit_test(a_placement_spares_an_emptied_host_in_a_large_cluster),
        cmocka_unit_test(a_placement_spares_the_voter_that_may_sleep),
        cmocka_unit_test(by_day_only_a_vm_that_need_not_be_copied_goes_to_the_spare_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
