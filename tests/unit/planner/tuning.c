/* The planner chooses the compression and the concurrency of a drain's migrations. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "proto/canon.h"

#define DEBIAN_13 "{'libvirt':'11.3.0','qemu':'10.0.2'}"

static json_t *parse(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *c = strchr(copy, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    json_t *doc = json_loads(copy, 0, NULL);
    assert_non_null(doc);
    return doc;
}

static void update_all(json_t *doc, const char *list, const char *members)
{
    for (size_t i = 0; i < json_array_size(json_object_get(doc, list)); i++)
        json_object_update_new(json_array_get(json_object_get(doc, list), i), parse(members));
}

/* Idle VMs of 256 MiB on hv0, and two empty hosts. All have Debian 12 and gigabit links. */
static json_t *fleet(int n_vms)
{
    json_t *doc = parse("{'schema':'skein.snapshot/1','taken_at':'2026-11-23T12:00:00Z',"
                        "'hosts':[],'vms':[],'limits':{'drain_concurrency':8}}");
    for (int i = 0; i < 3; i++) {
        json_t *host = parse("{'state':'up','cpu':{'cores':16,'used_cores':2},'qemu':'7.2.22',"
                             "'libvirt':'9.0.0','migration_mbps':1000,"
                             "'memory':{'total_mib':262144}}");
        json_object_set_new(host, "name", json_sprintf("hv%d", i));
        json_array_append_new(json_object_get(doc, "hosts"), host);
    }
    for (int i = 0; i < n_vms; i++) {
        json_t *vm = parse("{'state':'running','host':'hv0','vcpus':1,'memory_mib':256,"
                           "'cpu_used_cores':0.1,'dirty_mib_s':0}");
        json_object_set_new(vm, "name", json_sprintf("vm%02d", i));
        json_object_set_new(vm, "uuid", json_sprintf("00000000-0000-4000-8000-%012d", i));
        json_array_append_new(json_object_get(doc, "vms"), vm);
    }
    return doc;
}

/* Returns true if the checker finds that the plan exceeds a limit. */
static bool exceeds_limit(const json_t *doc, const json_t *body)
{
    struct err err = {0};
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    _cleanup_(freep) char *snapshot = json_dumps(doc, 0), *plan = json_dumps(body, 0);
    assert_ok(plan_check(snapshot, strlen(snapshot), plan, strlen(plan), NULL, &report, &err),
              &err);
    for (size_t i = 0; i < (size_t)report->n_findings; i++)
        if (strcmp(report->findings[i].code, "LIMIT") == 0)
            return true;
    return false;
}

struct outcome {
    int steps, first_vm;
    msec ms;
    struct migration_choice how; /* of the first action */
    bool needs_concurrency;      /* the checker refuses the plan without limits.drain_concurrency */
    bool assumes_link;           /* the plan says that the link's speed is assumed */
};

static struct outcome plan(const json_t *doc, enum planner_mode mode)
{
    static const int sources[] = {0};
    static const int64_t load[] = {1000}, room[] = {0, 9000, 9000}, relief[] = {1000, 0, 0};
    struct err err = {0};
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_json_ json_t *body = NULL, *strict = json_deep_copy(doc);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    struct planner_problem p = {
        .model = m, .mode = mode, .sources = sources, .n_sources = 1, .effort = 2000};
    if (mode == PLANNER_RELIEVE) {
        p.vm_load = load;
        p.host_room = room;
        p.host_relief = relief;
        p.load_unit = "°C";
    }
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, m->n_vms);
    const struct plan_origin origin = {.class = "drain", .reason = "test"};
    assert_ok(plan_body_new(m, r, &origin, &body, &err), &err);
    assert_false(exceeds_limit(doc, body));
    json_object_del(strict, "limits");
    return (struct outcome){
        r->n_steps,
        r->actions[0].vm,
        r->makespan_ms,
        r->actions[0].how,
        exceeds_limit(strict, body),
        json_object_get(json_object_get(body, "predicted"), "assumed_link_mbps") != NULL};
}

static struct outcome drain(const json_t *doc)
{
    return plan(doc, PLANNER_DRAIN);
}

static void small_vms_move_together_unless_limits_are_configured(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(16);
    struct outcome wide = drain(doc);
    assert_int_equal(wide.steps, 1);
    assert_in_range(wide.ms, 38500, 39500); /* 4,096 MiB at 107 MiB/s, and one setup */
    assert_int_equal(wide.how.concurrent, 8);
    assert_true(wide.needs_concurrency);
    json_object_del(doc, "limits");
    struct outcome limited = drain(doc);
    assert_true(limited.steps >= 8 && limited.ms > wide.ms);
    assert_int_equal(limited.how.concurrent, 0);
}

static void large_vms_take_turns_in_fewer_places(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(6);
    update_all(doc, "vms", "{'memory_mib':8192}");
    struct outcome large = drain(doc);
    assert_int_equal(large.steps, 1);
    assert_int_equal(large.how.concurrent, 5);
    assert_in_range(large.ms, 458000, 461000); /* 49,152 MiB at 107 MiB/s */
}

static void a_rolling_step_starts_with_the_highest_priority(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(12);
    json_object_update_new(json_array_get(json_object_get(doc, "vms"), 9),
                           parse("{'priority':90}"));
    assert_int_equal(drain(doc).first_vm, 9);
}

static void a_rolling_step_has_a_bounded_size(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(130);
    update_all(doc, "hosts", "{'cpu':{'cores':256,'used_cores':20}}");
    assert_int_equal(drain(doc).steps, 2);
}

static void a_low_concurrency_keeps_the_ordinary_steps(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(6);
    json_object_set_new(doc, "limits", parse("{'total':2,'drain_concurrency':2}"));
    assert_int_equal(drain(doc).how.concurrent, 0);
    json_object_set_new(doc, "limits", parse("{'total':3,'drain_concurrency':3}"));
    assert_int_equal(drain(doc).how.concurrent, 3);
}

static void a_vm_that_needs_the_whole_link_moves_alone(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(4);
    update_all(doc, "vms", "{'dirty_mib_s':70,'wset_mib':200}");
    struct outcome busy = drain(doc);
    assert_int_equal(busy.steps, 4);
    assert_true(busy.how.xbzrle);
}

static void sharing_a_link_does_not_exceed_the_downtime_limit(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", "{'migration_mbps':200}");
    assert_int_equal(drain(doc).how.concurrent, 8);
    update_all(doc, "vms", "{'max_downtime_ms':400}");
    assert_int_equal(drain(doc).how.concurrent, 7); /* 1 MiB at a seventh of the link: 327 ms */
    update_all(doc, "vms", "{'max_downtime_ms':300}");
    assert_int_equal(drain(doc).how.concurrent, 5);
    update_all(doc, "hosts", "{'migration_mbps':50}");
    assert_int_equal(drain(doc).steps, 8);
}

static void a_queued_multifd_packet_counts_towards_the_downtime(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_mbps':200}");
    assert_int_equal(drain(doc).how.concurrent, 6); /* 1.5 MiB at a sixth of the link: 420 ms */
}

static void short_migrations_get_all_slots_that_a_slow_link_allows(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", "{'measured_out_mbps':85}");
    assert_int_equal(drain(doc).how.concurrent, 2); /* each copy takes 25 s */
    update_all(doc, "vms", "{'memory_mib':16}");
    assert_int_equal(drain(doc).how.concurrent, 4); /* 1 MiB at a quarter of the link: 395 ms */
    update_all(doc, "hosts", "{'measured_out_mbps':65}");
    assert_int_equal(drain(doc).how.concurrent, 3);
}

static void disk_copies_share_a_slow_link_less(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    json_object_set_new(doc, "storage_local", json_string("drain"));
    update_all(doc, "hosts", "{'storage':[{'name':'own','shared':false,'free_mib':90000}]}");
    update_all(doc, "vms", "{'storage':['own'],'local_disk_mib':100}");
    assert_int_equal(drain(doc).how.concurrent, 8);
    update_all(doc, "hosts", "{'migration_mbps':200}");
    assert_int_equal(drain(doc).how.concurrent, 2); /* 3 MiB at a fifth of the link: 700 ms */
    update_all(doc, "vms", "{'memory_mib':48,'local_disk_mib':48}");
    assert_int_equal(drain(doc).how.concurrent, 3); /* two slots would leave gaps */
}

static void a_guessed_link_is_shared_only_by_quiet_vms(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(4);
    update_all(doc, "vms", "{'memory_mib':64,'dirty_mib_s':6,'wset_mib':64}");
    assert_int_equal(drain(doc).steps, 1);
    update_all(doc, "hosts", "{'migration_mbps':null}");
    assert_int_equal(drain(doc).how.concurrent, 2);
    update_all(doc, "vms", "{'dirty_mib_s':0}");
    assert_int_equal(drain(doc).how.concurrent, 8);
}

/* QEMU often reports 4 MiB/s for a guest that writes 6 MiB/s, more than a quarter of the link. */
static void a_shared_link_has_room_for_an_underestimated_dirty_rate(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(4);
    update_all(doc, "hosts", "{'migration_mbps':null,'interface_mbps':200}");
    update_all(doc, "vms", "{'memory_mib':64,'dirty_mib_s':4}");
    assert_int_equal(drain(doc).how.concurrent, 2);
    update_all(doc, "vms", "{'dirty_mib_s':0}");
    assert_int_equal(drain(doc).how.concurrent, 8);
}

static void busy_vms_copy_one_at_a_time(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "vms", "{'memory_mib':4096,'dirty_mib_s':15,'wset_mib':4096}");
    struct outcome busy = drain(doc); /* they would converge in five slots, but resend more */
    assert_int_equal(busy.steps, 1);
    assert_int_equal(busy.how.concurrent, 2);
    assert_in_range(busy.ms, 350000, 360000); /* 32,768 MiB at 107 - 15 MiB/s */
}

static void short_migrations_of_busy_vms_still_overlap(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "vms", "{'dirty_mib_s':15,'wset_mib':256,'memory_mib':200}");
    assert_true(drain(doc).how.concurrent > 2); /* each copy would take only 2 s */
}

static int steps_with_two_busy_vms(int n_vms)
{
    _cleanup_json_ json_t *doc = fleet(n_vms);
    for (size_t i = 0; i < 2; i++)
        json_object_update_new(
            json_array_get(json_object_get(doc, "vms"), i),
            parse("{'memory_mib':4096,'wset_mib':4096,'dirty_mib_s':30,'priority':90}"));
    struct outcome mixed = drain(doc);
    assert_int_equal(mixed.how.concurrent, 2);
    return mixed.steps;
}

static void busy_vms_do_not_slow_down_many_idle_ones(void **state _unused_)
{
    assert_int_equal(steps_with_two_busy_vms(6), 1);
    assert_int_equal(steps_with_two_busy_vms(20), 2);
}

static void a_rolling_step_lasts_as_long_as_its_data_needs(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    json_object_update_new(json_array_get(json_object_get(doc, "vms"), 0),
                           parse("{'memory_mib':768}"));
    struct outcome mixed = drain(doc);
    assert_int_equal(mixed.steps, 1);
    assert_in_range(mixed.ms, 24000, 25500); /* 2,560 MiB at 107 MiB/s, and the setup */
}

static void an_assumed_link_speed_is_no_limit(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    assert_int_equal(drain(doc).how.bandwidth_mib_s, 120);
    update_all(doc, "hosts", "{'migration_mbps':null}");
    assert_int_equal(drain(doc).how.bandwidth_mib_s, 0);
}

static void zstd_needs_both_hosts_and_a_safe_qemu(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "vms", "{'memory_mib':8192}");
    struct outcome plain = drain(doc);
    assert_int_equal(plain.how.zstd_level, 0);
    update_all(doc, "hosts", DEBIAN_13);
    struct outcome compressed = drain(doc);
    assert_true(compressed.how.zstd_level > 0 && compressed.how.parallel > 1);
    assert_true(compressed.ms < plain.ms / 2);
    update_all(doc, "hosts", "{'machines':['pc-q35-9.2','pc-q35-10.0']}");
    update_all(doc, "vms", "{'machine':'pc-q35-9.2'}"); /* it may still run in QEMU 9 */
    assert_int_equal(drain(doc).how.zstd_level, 0);
    update_all(doc, "vms", "{'machine':'pc-q35-10.0'}");
    assert_true(drain(doc).how.zstd_level > 0);
    json_t *source = json_array_get(json_object_get(doc, "hosts"), 0);
    json_object_update_new(source, parse("{'libvirt':'9.3.0'}"));
    assert_int_equal(drain(doc).how.zstd_level, 0);
    json_object_update_new(source, parse("{'libvirt':'10.10.0','qemu':'9.1.0'}"));
    assert_int_equal(drain(doc).how.zstd_level, 0);
}

static void zstd_is_used_only_if_it_is_faster(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "vms", "{'memory_mib':8192,'moved_zstd_mib':8190}");
    assert_int_equal(drain(doc).how.zstd_level, 0); /* its memory did not shrink last time */
    update_all(doc, "vms", "{'moved_zstd_mib':6000}");
    assert_true(drain(doc).how.zstd_level > 0);
    assert_int_equal(plan(doc, PLANNER_RELIEVE).how.zstd_level, 0); /* not clearly faster */
    update_all(doc, "vms", "{'moved_zstd_mib':2000}");
    assert_int_equal(plan(doc, PLANNER_RELIEVE).how.zstd_level, 1);
    update_all(doc, "hosts", "{'migration_mbps':25000}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
    update_all(doc, "hosts", "{'migration_mbps':1000}");
    json_object_update_new(json_array_get(json_object_get(doc, "hosts"), 0),
                           parse("{'cpu':{'cores':16,'used_cores':16}}"));
    assert_int_equal(drain(doc).how.zstd_level, 0);
}

static void a_busy_source_uses_the_lowest_level(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_mbps':100}");
    assert_int_equal(drain(doc).how.zstd_level, 3);
    json_object_update_new(json_array_get(json_object_get(doc, "hosts"), 0),
                           parse("{'cpu':{'cores':16,'used_cores':14}}"));
    assert_int_equal(drain(doc).how.zstd_level, 1);
    update_all(doc, "hosts", "{'cpu':{'cores':2,'used_cores':0.1}}");
    assert_int_equal(drain(doc).how.zstd_level, 3);
    _cleanup_json_ json_t *rolling = fleet(8);
    json_object_set(rolling, "hosts", json_object_get(doc, "hosts"));
    update_all(rolling, "hosts", "{'cpu':{'cores':4,'used_cores':0.8}}");
    assert_int_equal(drain(rolling).how.zstd_level, 1);
    update_all(rolling, "hosts", "{'cpu':{'cores':2,'used_cores':0.2,'overcommit':4}}");
    update_all(rolling, "hosts", "{'migration_mbps':200,'zstd_mib_s':50}");
    assert_int_equal(drain(rolling).how.zstd_level, 1);
    update_all(rolling, "hosts", "{'zstd_mib_s':120}");
    assert_int_equal(drain(rolling).how.zstd_level, 3);
}

/* At 200 Mbit/s, level 3 must compress 71 MiB/s, and may use one of the two cores. */
static void the_level_depends_on_the_measured_compression_speed(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_mbps':200,'cpu':{'cores':2,'used_cores':0.1}}");
    update_all(doc, "hosts", "{'zstd_mib_s':50}");
    assert_int_equal(drain(doc).how.zstd_level, 1);
    update_all(doc, "hosts", "{'zstd_mib_s':100}");
    assert_int_equal(drain(doc).how.zstd_level, 3);
    update_all(doc, "hosts", "{'zstd_mib_s':5}"); /* slower than the link on both cores */
    assert_int_equal(drain(doc).how.zstd_level, 0);
}

static void each_migration_gets_a_share_of_a_saturated_source(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", DEBIAN_13);
    json_object_update_new(json_array_get(json_object_get(doc, "hosts"), 0),
                           parse("{'cpu':{'cores':16,'used_cores':16}}"));
    assert_int_equal(drain(doc).how.zstd_level, 1);
}

static void a_tag_overrides_the_choice(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "vms", "{'tags':{'skein.migration':'zstd=7'}}");
    assert_int_equal(drain(doc).how.zstd_level, 0); /* these hosts cannot */
    update_all(doc, "hosts", DEBIAN_13);
    assert_int_equal(drain(doc).how.zstd_level, 7);
    update_all(doc, "vms", "{'tags':{'skein.migration':'precopy'}}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
}

static void a_tag_does_not_limit_a_drain_to_the_assumed_speed(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", "{'migration_mbps':null,'interface_mbps':25000}");
    update_all(doc, "vms", "{'tags':{'skein.migration':'precopy'}}");
    assert_int_equal(drain(doc).how.bandwidth_mib_s, 0);
    assert_int_equal(drain(doc).how.parallel, 0);
    update_all(doc, "vms", "{'tags':{'skein.migration':'parallel=2,bandwidth=500'}}");
    assert_int_equal(drain(doc).how.bandwidth_mib_s, 500);
    assert_int_equal(drain(doc).how.parallel, 2);
    update_all(doc, "hosts", "{'migration_mbps':1000}");
    assert_int_equal(drain(doc).how.bandwidth_mib_s, 120);
}

static void a_very_small_vm_is_not_considered_incompressible(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_mbps':40}");
    update_all(doc, "vms", "{'memory_used_mib':4,'moved_zstd_mib':7}");
    assert_true(drain(doc).how.zstd_level > 0);
}

static void the_forecast_uses_the_speed_of_the_interface(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", "{'migration_mbps':null}");
    assert_true(drain(doc).assumes_link);
    update_all(doc, "hosts", "{'interface_mbps':200}");
    struct outcome slow = drain(doc);
    assert_false(slow.assumes_link);
    assert_in_range(slow.ms, 95000, 97000); /* 2,048 MiB at 21.5 MiB/s */
    assert_int_equal(slow.how.bandwidth_mib_s, 0);
    assert_int_equal(slow.how.concurrent, 8);
    update_all(doc, "hosts", "{'interface_mbps':10000}");
    assert_in_range(drain(doc).ms, 2600, 2800);
    update_all(doc, "hosts", "{'measured_out_mbps':900}");
    assert_in_range(drain(doc).ms, 19500, 20500); /* the path is slower than the interface */
    update_all(doc, "hosts", "{'measured_out_mbps':null,'migration_mbps':1000}");
    assert_in_range(drain(doc).ms, 19500, 20500);
}

static void a_fast_interface_promises_no_convergence(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(4);
    update_all(doc, "hosts", "{'migration_mbps':null,'interface_mbps':25000}");
    update_all(doc, "vms", "{'memory_mib':64,'dirty_mib_s':6,'wset_mib':64}");
    assert_int_equal(drain(doc).how.concurrent, 2);
    update_all(doc, "vms", "{'memory_mib':256,'dirty_mib_s':70,'wset_mib':200}");
    assert_int_equal(drain(doc).steps, 4);
}

static void relief_uses_the_speed_of_the_interface(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", "{'migration_mbps':null,'interface_mbps':25000}");
    assert_in_range(plan(doc, PLANNER_RELIEVE).ms, 900, 1000); /* 256 MiB at 2,682 MiB/s */
    update_all(doc, "hosts", "{'interface_mbps':200}");
    struct outcome slow = plan(doc, PLANNER_RELIEVE);
    assert_in_range(slow.ms, 12700, 12900);
    assert_int_equal(slow.how.bandwidth_mib_s, 0);
    update_all(doc, "hosts",
               "{'interface_mbps':10000,'measured_out_mbps':8400,'measured_in_mbps':8400}");
    assert_in_range(plan(doc, PLANNER_RELIEVE).ms, 1050, 1150); /* 256 MiB at 1,001 MiB/s */
}

static void a_fast_interface_gets_connections_instead_of_zstd(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(4);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_mbps':null,'cpu':{'cores':16,'used_cores':6}}");
    update_all(doc, "vms", "{'memory_mib':8192}");
    assert_true(drain(doc).how.zstd_level > 0);
    update_all(doc, "hosts", "{'interface_mbps':25000}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
    assert_int_equal(drain(doc).how.parallel, 4);
}

static void zstd_on_a_fast_link_needs_spare_cpus(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "vms", "{'memory_mib':8192}");
    update_all(doc, "hosts",
               "{'migration_mbps':null,'interface_mbps':10000,'measured_out_mbps':1400}");
    assert_true(drain(doc).how.zstd_level > 0);
    update_all(doc, "hosts", "{'cpu':{'cores':2,'used_cores':0.1}}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
}

static void tiny_vms_are_not_compressed_in_a_rolling_step(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(8);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "vms", "{'memory_mib':64}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
    update_all(doc, "hosts", "{'migration_mbps':200}");
    assert_true(drain(doc).how.zstd_level > 0);
    update_all(doc, "hosts",
               "{'migration_mbps':null,'interface_mbps':10000,'measured_out_mbps':350}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
    update_all(doc, "vms", "{'memory_mib':1024}");
    assert_true(drain(doc).how.zstd_level > 0);
}

static void a_low_bandwidth_limit_rules_out_zstd(void **state _unused_)
{
    _cleanup_json_ json_t *doc = fleet(1);
    update_all(doc, "hosts", DEBIAN_13);
    update_all(doc, "hosts", "{'migration_limit_mib_s':21}");
    assert_true(drain(doc).how.zstd_level > 0);
    update_all(doc, "hosts", "{'migration_limit_mib_s':20}");
    assert_int_equal(drain(doc).how.zstd_level, 0);
    update_all(doc, "vms", "{'tags':{'skein.migration':'zstd'}}");
    struct outcome tagged = drain(doc);
    assert_int_equal(tagged.how.zstd_level, 0);
    assert_in_range(tagged.ms, 13500, 13800); /* 256 MiB at 20 MiB/s */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_vms_move_together_unless_limits_are_configured),
        cmocka_unit_test(large_vms_take_turns_in_fewer_places),
        cmocka_unit_test(a_rolling_step_starts_with_the_highest_priority),
        cmocka_unit_test(a_rolling_step_has_a_bounded_size),
        cmocka_unit_test(a_low_concurrency_keeps_the_ordinary_steps),
        cmocka_unit_test(a_vm_that_needs_the_whole_link_moves_alone),
        cmocka_unit_test(sharing_a_link_does_not_exceed_the_downtime_limit),
        cmocka_unit_test(a_queued_multifd_packet_counts_towards_the_downtime),
        cmocka_unit_test(short_migrations_get_all_slots_that_a_slow_link_allows),
        cmocka_unit_test(disk_copies_share_a_slow_link_less),
        cmocka_unit_test(a_guessed_link_is_shared_only_by_quiet_vms),
        cmocka_unit_test(a_shared_link_has_room_for_an_underestimated_dirty_rate),
        cmocka_unit_test(busy_vms_copy_one_at_a_time),
        cmocka_unit_test(short_migrations_of_busy_vms_still_overlap),
        cmocka_unit_test(busy_vms_do_not_slow_down_many_idle_ones),
        cmocka_unit_test(a_rolling_step_lasts_as_long_as_its_data_needs),
        cmocka_unit_test(an_assumed_link_speed_is_no_limit),
        cmocka_unit_test(zstd_needs_both_hosts_and_a_safe_qemu),
        cmocka_unit_test(zstd_is_used_only_if_it_is_faster),
        cmocka_unit_test(zstd_on_a_fast_link_needs_spare_cpus),
        cmocka_unit_test(a_busy_source_uses_the_lowest_level),
        cmocka_unit_test(the_level_depends_on_the_measured_compression_speed),
        cmocka_unit_test(each_migration_gets_a_share_of_a_saturated_source),
        cmocka_unit_test(a_tag_overrides_the_choice),
        cmocka_unit_test(a_tag_does_not_limit_a_drain_to_the_assumed_speed),
        cmocka_unit_test(a_very_small_vm_is_not_considered_incompressible),
        cmocka_unit_test(the_forecast_uses_the_speed_of_the_interface),
        cmocka_unit_test(a_fast_interface_promises_no_convergence),
        cmocka_unit_test(relief_uses_the_speed_of_the_interface),
        cmocka_unit_test(a_fast_interface_gets_connections_instead_of_zstd),
        cmocka_unit_test(tiny_vms_are_not_compressed_in_a_rolling_step),
        cmocka_unit_test(a_low_bandwidth_limit_rules_out_zstd),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
