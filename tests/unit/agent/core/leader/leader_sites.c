/* When a source host may start its next migration over a link with a budget. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/leader/leader_priv.h"

/* At 11 MiB/s, the 8.5 s of an overlap carry 93 MiB. */
#define BANDWIDTH_MIB_S 11
#define MEMORY_MIB 1000

static json_int_t estimate_mib;

/* Two migrations from hv1, and one from hv2. */
static char *plan_crossings(struct world *w _unused_, const struct evaluation *e, size_t *ret_len,
                            const char **ret_nothing _unused_)
{
    const struct test_move moves[] = {
        {0, 0, "hv1", "hv3"}, {0, 2, "hv1", "hv4"}, {0, 1, "hv2", "hv4"}};
    _cleanup_(freep) char *plain = test_body(e->policy, "safety", e->seed, e->snapshot_digest,
                                             moves, ARRAY_SIZE(moves), ret_len);
    _cleanup_json_ json_t *doc = json_loads(plain, 0, NULL);
    JSON_EACH (action,
               json_object_get(json_array_get(json_object_get(doc, "steps"), 0), "actions")) {
        json_object_update_new(json_object_get(action, "parameters"),
                               json_pack("{s:b, s:i, s:i}", "between_sites", 1, "link_mbps", 100,
                                         "bandwidth_mib_s", BANDWIDTH_MIB_S));
        json_object_update_new(json_object_get(action, "estimate"),
                               json_pack("{s:I, s:I}", "mib", estimate_mib, "ms",
                                         estimate_mib * 1000 / BANDWIDTH_MIB_S));
    }
    char *text = NULL;
    struct err err;
    assert_ok(canon_dump(doc, &text, ret_len, &err), &err);
    return text;
}

/* Returns the leader's record of the VM that is migrating. */
static Skein__VmDetail *start_first_migration(struct world *w, json_int_t mib)
{
    char uuid[UUID_SIZE];
    estimate_mib = mib;
    say(w, "anna", TRUST_ADMIN,
        json_pack("{s:s, s:{s:s, s:s, s:s}}", "type", SETTINGS_VERB, "values", "sites.old.hosts",
                  "hv1,hv2", "sites.new.hosts", "hv3,hv4", "links.old.new.mbps", "100"));
    w->worker = plan_crossings;
    run_to_start(w);
    Skein__VmDetail *vm = (Skein__VmDetail *)view_vm(w->voters[0].view, test_uuid(0, uuid), NULL);
    vm->memory_mib = MEMORY_MIB;
    return vm;
}

static void report(struct world *w, uint32_t iteration, uint64_t total_mib,
                   uint64_t transferred_mib, uint64_t remaining_mib)
{
    Skein__Progress p = SKEIN__PROGRESS__INIT;
    p.plan = newest(w)->body->id;
    p.action = first_item(w)->move->id;
    CODEC_SET(&p, shaped, true);
    CODEC_SET(&p, iteration, iteration);
    CODEC_SET(&p, total_mib, total_mib);
    CODEC_SET(&p, transferred_mib, transferred_mib);
    CODEC_SET(&p, remaining_mib, remaining_mib);
    WITH_STEP(w, 0, driver_progress(leader_get_driver(me->d), s, me->st, "hv1", &p));
}

static bool may_start(struct world *w, size_t item)
{
    bool has_room = false;
    struct voter *leader = &w->voters[0];
    struct drive v = {.driver = leader_get_driver(leader->d),
                      .view = leader->view,
                      .state = leader->st,
                      .p = newest(w),
                      .i = &newest(w)->items[item]};
    WITH_STEP(w, 0, v.s = s; has_room = driver_link_has_room(&v));
    return has_room;
}

static void the_next_migration_waits_for_progress_not_for_time(void **state _unused_)
{
    WITH_WORLD(1);
    start_first_migration(&w, 520)->local_disk_mib = 500;
    w.now += 10 * MINUTE;
    w.voters[0].conf.stale_after = 20 * MINUTE; /* the hosts send no reports here */
    report(&w, 0, 2000, 426, 1574);             /* 1,500 MiB of the disk are holes */
    assert_false(may_start(&w, 1));
    report(&w, 0, 2000, 427, 1573);
    assert_true(may_start(&w, 1));
    assert_false(may_start(&w, 2)); /* another host has its own shaper */
}

static void holes_do_not_count_as_memory(void **state _unused_)
{
    WITH_WORLD(2);
    start_first_migration(&w, 600)->local_disk_mib = 100;
    report(&w, 0, 2000, 1999, 1);
    assert_false(may_start(&w, 1));
    report(&w, 1, 2000 + MEMORY_MIB, 2000 + 406, 594);
    assert_false(may_start(&w, 1));
    report(&w, 1, 2000 + MEMORY_MIB, 2000 + 407, 593); /* the estimate expects 500 MiB of zeros */
    assert_true(may_start(&w, 1));
    report(&w, 1, 2000 + MEMORY_MIB, 2000 + 10, 93); /* there were more zeros */
    assert_true(may_start(&w, 1));
}

static void a_long_migration_does_not_overlap(void **state _unused_)
{
    WITH_WORLD(3);
    start_first_migration(&w, MEMORY_MIB);
    report(&w, 1, MEMORY_MIB, 950, 50);
    assert_false(may_start(&w, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_next_migration_waits_for_progress_not_for_time),
        cmocka_unit_test(holes_do_not_count_as_memory),
        cmocka_unit_test(a_long_migration_does_not_overlap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
