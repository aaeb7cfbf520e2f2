/* For any size, link, version and option, a planned migration avoids QEMU's TLS key update, and
 * its speed follows the link. */
#include "tests/lib/test.h"

#include "planner/core/model/defects.h"
#include "planner/core/model/rekey.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "proto/canon.h"
#include "tests/lib/rng.h"

#define PICK(rng, list) ((list)[rng_below(rng, ARRAY_SIZE(list))])

struct situation {
    json_int_t memory_mib, mbps, dirty_mib_s, host_limit_mib_s;
    const char *link_key, *qemu, *libvirt, *machine, *tag, *class;
    const char *running_qemu, *offer;
    bool allows_postcopy, has_old_agent, crosses_sites;
    const struct migration_choice *request;
};

static const struct situation usual = {.memory_mib = 131072,
                                       .mbps = 10000,
                                       .link_key = "interface_mbps",
                                       .qemu = "7.2.22",
                                       .libvirt = "9.0.0",
                                       .machine = "pc-q35-7.2",
                                       .class = "thermal"};

static json_t *make_host(const struct situation *x, const char *name)
{
    return json_pack(
        "{s:s, s:s, s:{s:i, s:i}, s:{s:i}, s:I, s:I, s:s*, s:s*, s:[s], s:b, s:s, s:[s*]}", "name",
        name, "state", "up", "cpu", "cores", 64, "used_cores", 8, "memory", "total_mib", 1 << 23,
        x->link_key, x->mbps, "migration_limit_mib_s", x->host_limit_mib_s, "qemu", x->qemu,
        "libvirt", x->libvirt, "machines", x->machine, "counts_tls_records", !x->has_old_agent,
        "site", x->crosses_sites ? name : "a", "offers", x->offer);
}

/* Returns the plan that moves the VM from host a to host b. */
static json_t *plan(const struct situation *x, struct planner_action *ret)
{
    struct err err = {0};
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:{s:i}, s:[o, o], s:[{s:s, s:s, s:s, s:s, s:i, s:I, s:I, s:s, s:b, "
                  "s:{s:s*}, s:s*}]}",
                  "schema", "skein.snapshot/1", "taken_at", "2026-11-23T12:00:00Z", "limits",
                  "drain_concurrency", 8, "hosts", make_host(x, "a"), make_host(x, "b"), "vms",
                  "name", "db1", "uuid", "00000000-0000-4000-8000-000000000001", "host", "a",
                  "state", "running", "vcpus", 2, "memory_mib", x->memory_mib, "dirty_mib_s",
                  x->dirty_mib_s, "machine", x->machine, "postcopy_allowed", x->allows_postcopy,
                  "tags", "skein.migration", x->tag, "qemu", x->running_qemu);
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    m->vms[0].reach = REACH_ANY_SITE;
    const struct planner_move move = {.vm = 0, .to = 1};
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_MOVES,
                                      .moves = &move,
                                      .n_moves = 1,
                                      .job_class = x->class,
                                      .how = x->request,
                                      .effort = 10};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 1);
    *ret = r->actions[0];
    assert_ok(migration_check(&ret->how, &err), &err);
    json_t *body = NULL;
    const struct plan_origin origin = {.class = x->class, .reason = "test"};
    assert_ok(plan_body_new(m, r, &origin, &body, &err), &err);
    return body;
}

static struct planner_action plan_with_note(const struct situation *x, const char *part)
{
    struct planner_action a;
    _cleanup_json_ json_t *body = plan(x, &a);
    _cleanup_(freep) char *notes =
        json_dumps(json_object_get(json_object_get(body, "predicted"), "transfer_notes"), 0);
    if (notes == NULL || strstr(notes, part) == NULL)
        fail_msg("no note has \"%s\": %s", part, notes != NULL ? notes : "");
    return a;
}

static void a_hopeless_migration_has_a_warning_and_a_valid_estimate(void **state _unused_)
{
    struct situation x = usual;
    struct planner_action a;
    x.memory_mib = 1 << 20;
    x.dirty_mib_s = 100;
    x.tag = "bandwidth=1,no-auto-converge";
    plan_with_note(&x, "db1 writes memory too fast");
    _cleanup_json_ json_t *body = plan(&x, &a);
    json_int_t ms = 0;
    json_unpack(body, "{s:[{s:[{s:{s:I}}]}]}", "steps", "actions", "estimate", "ms", &ms);
    assert_int_equal(ms, 30 * INT64_C(86400000));
}

static struct situation draw(struct rng *rng)
{
    static const char *const versions[] = {NULL, "7.2.22", "8.2.2", "9.1.0", "10.0.13", "10.1.0"};
    static const char *const libvirts[] = {"9.0.0", "11.3.0", "12.9.0"};
    static const char *const tags[] = {NULL,
                                       NULL,
                                       NULL,
                                       "precopy",
                                       "xbzrle",
                                       "postcopy",
                                       "postcopy-after-precopy",
                                       "zstd",
                                       "parallel=1",
                                       "no-auto-converge",
                                       "bandwidth=20"};
    static const char *const classes[] = {"drain", "thermal", "optimise", "restore", "safety"};
    static const char *const link_keys[] = {"interface_mbps", "migration_mbps",
                                            "measured_out_mbps"};
    static const json_int_t links[] = {100, 1000, 2500, 10000, 25000, 100000};
    struct situation x = usual;
    json_int_t size = (json_int_t)64 << rng_below(rng, 16);
    x.memory_mib = rng_between(rng, size, 2 * size);
    x.mbps = PICK(rng, links);
    x.dirty_mib_s = ((json_int_t)1 << rng_below(rng, 13)) - 1;
    x.link_key = PICK(rng, link_keys);
    x.qemu = PICK(rng, versions);
    x.tag = PICK(rng, tags);
    x.class = PICK(rng, classes);
    x.allows_postcopy = rng_below(rng, 2) == 0;
    x.has_old_agent = rng_below(rng, 4) == 0;
    x.crosses_sites = rng_below(rng, 4) == 0;
    x.libvirt = PICK(rng, libvirts);
    return x;
}

static void no_plan_comes_near_the_key_update(void **state _unused_)
{
    unsigned single = 0;
    for (uint64_t seed = 1; seed <= by_form(1000, 3000, 100000); seed++) {
        struct rng rng = {seed};
        const struct situation x = draw(&rng);
        struct planner_action a;
        json_decref(plan(&x, &a));
        assert_false(a.how.plain);
        assert_false(migrate_is_postcopy(a.how.mode) && strcmp(x.libvirt, "11.3.0") == 0);
        if (a.how.parallel > 1)
            continue;
        single++;
        if (a.estimate.mib > 24576 || x.memory_mib > (x.has_old_agent ? 256 : 12288))
            fail_msg("seed %llu: a VM of %lld MiB sends %lld MiB on one connection",
                     (unsigned long long)seed, x.memory_mib, (long long)a.estimate.mib);
    }
    assert_true(single > 100); /* small VMs keep post-copy and xbzrle */
}

static void postcopy_of_a_large_vm_requires_a_fixed_qemu(void **state _unused_)
{
    struct situation x = usual;
    x.tag = "postcopy";
    x.allows_postcopy = true;
    x.qemu = "10.1.0"; /* the VM may have been started before the upgrade */
    assert_int_equal(plan_with_note(&x, "without post-copy").how.mode, MIGRATE_PRECOPY);
    x.machine = "pc-q35-10.1";
    assert_int_equal(plan_with_note(&x, "link").how.mode, MIGRATE_POSTCOPY);
    x.machine = "pc-q35-rhel9.8.0";
    assert_int_equal(plan_with_note(&x, "link").how.mode, MIGRATE_POSTCOPY);
    x.machine = "pc-q35-noble";
    assert_int_equal(plan_with_note(&x, "without post-copy").how.mode, MIGRATE_PRECOPY);
    x.running_qemu = "10.0.2";
    assert_int_equal(plan_with_note(&x, "without post-copy").how.mode, MIGRATE_PRECOPY);
    x.running_qemu = "10.1.0";
    assert_int_equal(plan_with_note(&x, "link").how.mode, MIGRATE_POSTCOPY);
}

static void zstd_depends_on_the_process_and_the_build(void **state _unused_)
{
    struct situation x = usual;
    x.tag = "zstd";
    x.libvirt = "11.3.0";
    x.machine = "pc-q35-9.1";
    x.qemu = "10.0.2";
    x.running_qemu = "9.1.0";
    assert_int_equal(plan_with_note(&x, "link").how.zstd_level, 0);
    x.running_qemu = x.qemu;
    assert_int_equal(plan_with_note(&x, "link").how.zstd_level, 1);
    x.offer = QEMU_OFFER_LISTED;
    assert_int_equal(plan_with_note(&x, "link").how.zstd_level, 0);
}

static void a_declared_fix_does_not_cover_an_older_process(void **state _unused_)
{
    const char *const fixed[] = {"mirror-writes"};
    const struct defect_host host = {.qemu = "9.1.0", .fixed = fixed, .n_fixed = 1};
    const struct defect_host older = defect_host_running(&host, "8.2.2");
    const struct defect_host current = defect_host_running(&host, "9.1.0");
    assert_true(defect_affects(QEMU_MIRROR_LOSES_WRITES, &older));
    assert_false(defect_affects(QEMU_MIRROR_LOSES_WRITES, &current));
}

static void the_speed_follows_the_link(void **state _unused_)
{
    struct situation x = usual;
    struct planner_action a = plan_with_note(&x, "by the link of 10000 Mbit/s");
    assert_int_equal(a.how.bandwidth_mib_s, 0);
    assert_int_equal(a.how.parallel, 2);
    assert_in_range(a.estimate.ms, 122000, 124000); /* 128 GiB at 1,073 MiB/s */
    x.class = "optimise"; /* 80 % of 1,193 MiB/s, less the 15 MiB/s that two connections add */
    assert_int_equal(plan_with_note(&x, "80 % of the link").how.bandwidth_mib_s, 939);
    x.tag = "bandwidth=200";
    assert_int_equal(plan_with_note(&x, "by the tag").how.bandwidth_mib_s, 200);
    x = usual;
    x.memory_mib = 4096;
    x.host_limit_mib_s = 30; /* which parallel connections would exceed */
    assert_int_equal(plan_with_note(&x, "30 MiB/s").how.parallel, 0);
}

static void a_request_raises_the_limit_up_to_the_cap(void **state _unused_)
{
    const struct migration_choice request = {.bandwidth_mib_s = 900, .parallel = 2};
    struct situation x = usual;
    x.request = &request;
    assert_int_equal(plan_with_note(&x, "900 MiB/s by the request").how.bandwidth_mib_s, 900);
    x.host_limit_mib_s = 500;
    assert_int_equal(plan_with_note(&x, "migration.bandwidth_mib_s on a").how.bandwidth_mib_s, 500);
}

static void defects_follow_the_stable_branches(void **state _unused_)
{
    static const char *const affected[] = {"8.2.0", "9.2.4", "10.0.8", "10.1.0", "10.2.1"};
    static const char *const safe[] = {NULL, "7.2.22", "10.0.9", "10.0.13", "10.1.5", "11.0.0"};
    for (size_t i = 0; i < ARRAY_SIZE(affected); i++)
        assert_true(defect_is_in_version(QEMU_MIRROR_LOSES_WRITES, affected[i]));
    for (size_t i = 0; i < ARRAY_SIZE(safe); i++)
        assert_false(defect_is_in_version(QEMU_MIRROR_LOSES_WRITES, safe[i]));
    assert_true(defect_is_in_version(QEMU_TLS_KEY_UPDATE, "10.0.13"));
    assert_false(defect_is_in_version(QEMU_TLS_KEY_UPDATE, "10.1.0"));
}

static void records_are_counted_by_pages(void **state _unused_)
{
    uint64_t pages = UINT64_C(8) << 20; /* 32 GiB */
    assert_int_equal(rekey_count_records(pages * 4096, pages, 4096), REKEY_RECORDS);
    /* A zero page takes 9 buffered bytes. */
    assert_int_equal(rekey_count_records(pages * 9, 0, 4096), 9216);
}

static void postcopy_requires_a_libvirt_that_recovers(void **state _unused_)
{
    struct situation x = usual;
    x.memory_mib = 4096;
    x.tag = "postcopy-after-precopy";
    x.allows_postcopy = true;
    x.libvirt = "11.2.0";
    struct planner_action a = plan_with_note(&x, "to b do not use post-copy: with libvirt 11.2.0");
    assert_int_equal(a.how.mode, MIGRATE_PRECOPY);
    assert_true(a.how.auto_converge);
    x.libvirt = NULL;
    assert_int_equal(plan_with_note(&x, "version is unknown").how.mode, MIGRATE_PRECOPY);
    x.libvirt = "11.10.0";
    assert_int_equal(plan_with_note(&x, "link").how.mode, MIGRATE_POSTCOPY_AFTER_PRECOPY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(postcopy_requires_a_libvirt_that_recovers),
        cmocka_unit_test(a_hopeless_migration_has_a_warning_and_a_valid_estimate),
        cmocka_unit_test(no_plan_comes_near_the_key_update),
        cmocka_unit_test(postcopy_of_a_large_vm_requires_a_fixed_qemu),
        cmocka_unit_test(zstd_depends_on_the_process_and_the_build),
        cmocka_unit_test(a_declared_fix_does_not_cover_an_older_process),
        cmocka_unit_test(the_speed_follows_the_link),
        cmocka_unit_test(a_request_raises_the_limit_up_to_the_cap),
        cmocka_unit_test(defects_follow_the_stable_branches),
        cmocka_unit_test(records_are_counted_by_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
