/* Sites: no goal crosses them, and a site drain keeps to its groups, its link and its windows. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/model/sites.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/plan/predict.h"
#include "planner/core/planner.h"
#include "planner/core/site_waves.h"
#include "proto/canon.h"

#define MINUTE ((msec)60000)
#define HOUR (60 * MINUTE)

static json_t *parse(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *c = strchr(copy, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    json_t *doc = json_loads(copy, 0, NULL);
    assert_non_null(doc);
    return doc;
}

/* Monday noon. The VMs vm0 ... alternate between a1 and a2, and b1 and b2 are empty. */
static json_t *two_sites(int n_vms)
{
    json_t *doc = parse("{'schema':'skein.snapshot/1','taken_at':'2026-11-23T12:00:00Z',"
                        "'hosts':[],'vms':[],'site_links':[{'a':'b','b':'a','mbps':100}]}");
    for (int i = 0; i < 4; i++) {
        json_t *host =
            parse("{'state':'up','cpu':{'cores':16,'used_cores':1},'migration_mbps':1000,"
                  "'memory':{'total_mib':8192},'failure_domain':'dc','libvirt':'9.0.0',"
                  "'storage':[{'name':'local','shared':false,'free_mib':900000}]}");
        json_object_set_new(host, "name", json_sprintf("%c%d", i < 2 ? 'a' : 'b', i % 2 + 1));
        json_object_set_new(host, "site", json_string(i < 2 ? "a" : "b"));
        json_array_append_new(json_object_get(doc, "hosts"), host);
    }
    for (int i = 0; i < n_vms; i++) {
        json_t *vm = parse("{'state':'running','vcpus':1,'memory_mib':1024,'cpu_used_cores':0.1,"
                           "'dirty_mib_s':0,'postcopy_allowed':true}");
        json_object_set_new(vm, "name", json_sprintf("vm%d", i));
        json_object_set_new(vm, "uuid", json_sprintf("00000000-0000-4000-8000-%012d", i));
        json_object_set_new(vm, "host", json_string(i % 2 == 0 ? "a1" : "a2"));
        json_array_append_new(json_object_get(doc, "vms"), vm);
    }
    return doc;
}

static void update(json_t *doc, const char *list, size_t i, const char *members)
{
    json_object_update_new(json_array_get(json_object_get(doc, list), i), parse(members));
}

static struct model *model_of(const json_t *doc)
{
    struct err err = {0};
    struct model *m = NULL;
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

/* The code of the checker's first finding, or "". To be freed. */
static char *checked(const json_t *doc, const struct model *m, const struct planner_result *r,
                     const char *class)
{
    struct err err = {0};
    const struct plan_origin origin = {.class = class, .reason = "test"};
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    assert_ok(plan_body_new(m, r, &origin, &body, &err), &err);
    _cleanup_(freep) char *snapshot = json_dumps(doc, 0), *plan = json_dumps(body, 0);
    assert_ok(plan_check(snapshot, strlen(snapshot), plan, strlen(plan), NULL, &report, &err),
              &err);
    return xstrdup(report->ok ? "" : report->findings[0].code);
}

static int count_crossings(const json_t *doc, enum planner_mode mode, enum site_reach reach)
{
    static const int sources[] = {0, 1};
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const struct planner_problem p = {.model = m,
                                      .mode = mode,
                                      .sources = sources,
                                      .n_sources = mode == PLANNER_BALANCE ? 0 : 2,
                                      .effort = 20000};
    int n = 0;
    for (int v = 0; v < m->n_vms; v++)
        m->vms[v].reach = reach;
    assert_ok(planner_run(&p, &r, &err), &err);
    for (int i = 0; i < r->n_actions; i++)
        n += m->hosts[r->actions[i].from].site != m->hosts[r->actions[i].to].site;
    return n;
}

static void goals_stay_within_a_site(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(12);
    assert_int_equal(count_crossings(doc, PLANNER_BALANCE, REACH_OWN_SITE), 0);
    assert_true(count_crossings(doc, PLANNER_BALANCE, REACH_ANY_SITE) > 0);
    assert_int_equal(count_crossings(doc, PLANNER_DRAIN, REACH_OWN_SITE), 0);
    assert_int_equal(count_crossings(doc, PLANNER_RESTART, REACH_FAILOVER_SITE), 0);
    update(doc, "hosts", 0, "{'failover_site':'b'}");
    assert_int_equal(count_crossings(doc, PLANNER_RESTART, REACH_FAILOVER_SITE), 6);
    assert_int_equal(count_crossings(doc, PLANNER_DRAIN, REACH_OWN_SITE), 0);
}

struct drain {
    int wave_of[16]; /* by VM, from 1; 0: the VM stays */
    enum fit_code obstacle[16];
    msec starts[16]; /* by wave, from the snapshot's time */
    int n_waves;
};

static void check_wave(const struct planner_result *r)
{
    for (int i = 0; i < r->n_actions; i++) {
        const struct migration_choice *how = &r->actions[i].how;
        assert_true(r->actions[i].to >= 2 && how->between_sites && !how->plain);
        assert_int_equal(how->mode, MIGRATE_PRECOPY);
        assert_int_equal(how->bandwidth_mib_s, 11);
        assert_int_equal(how->link_mbps, 100);
        assert_int_equal(r->actions[i].step, 0);
    }
}

static json_t *drain_order(int wave_size)
{
    json_t *order = parse("{'site':'a','to_site':'b','hosts':['a1','a2'],"
                          "'to_hosts':['b1','b2'],'together':'app'}");
    json_object_set_new(order, "wave_size", json_integer(wave_size));
    return order;
}

static struct drain drain_site(const json_t *doc, int wave_size)
{
    struct drain d = {0};
    struct err err = {0};
    _cleanup_json_ json_t *order = drain_order(wave_size);
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(site_waves_freep) struct site_waves *w = site_waves_new(m, order);
    for (msec now = m->taken_at, retry_at; now != QUANTITY_UNKNOWN;) {
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        assert_ok(site_waves_next(w, now, &r, &retry_at, &err), &err);
        if (r == NULL) {
            now = retry_at;
            continue;
        }
        d.starts[++d.n_waves] = now - m->taken_at;
        now += r->makespan_ms;
        check_wave(r);
        for (int i = 0; i < r->n_actions; i++)
            d.wave_of[r->actions[i].vm] = d.n_waves;
        if (d.n_waves > 1)
            continue;
        _cleanup_(freep) char *as_wave = checked(doc, m, r, "drain");
        _cleanup_(freep) char *as_policy = checked(doc, m, r, "optimise");
        assert_string_equal(as_wave, "");
        assert_string_equal(as_policy, "SITE");
    }
    for (int v = 0; v < m->n_vms; v++)
        d.obstacle[v] =
            site_waves_obstacle(w, v) != NULL ? site_waves_obstacle(w, v)->code : FIT_OK;
    return d;
}

static void a_group_moves_in_one_wave_or_not_at_all(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(8);
    update(doc, "vms", 0, "{'tags':{'app':'shop'},'priority':90}");
    update(doc, "vms", 3, "{'tags':{'app':'shop'},'local_disk_mib':500,'storage':['local']}");
    update(doc, "vms", 7, "{'tags':{'app':'shop'}}");
    update(doc, "vms", 1, "{'tags':{'app':'cad'},'devices':['pci']}");
    update(doc, "vms", 2, "{'tags':{'app':'cad'}}");
    update(doc, "vms", 4, "{'state':'stopped'}");
    struct drain d = drain_site(doc, 2);
    static const int expected[] = {2, 0, 0, 2, 0, 1, 1, 2};
    assert_memory_equal(d.wave_of, expected, sizeof expected);
    assert_int_equal(d.obstacle[1], FIT_DEVICE);
    assert_int_equal(d.obstacle[2], FIT_GROUP_STAYS);
    assert_int_equal(d.obstacle[4], FIT_VM_NOT_RUNNING);
}

static void later_waves_count_the_capacity_of_earlier_ones(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(12);
    update(doc, "hosts", 2, "{'memory':{'total_mib':4096}}");
    update(doc, "hosts", 3, "{'memory':{'total_mib':3072}}");
    struct drain d = drain_site(doc, 5);
    int moved = 0;
    for (int v = 0; v < 12; v++) {
        moved += d.wave_of[v] > 0;
        assert_int_equal(d.obstacle[v], d.wave_of[v] > 0 ? FIT_OK : FIT_MEMORY);
    }
    assert_int_equal(moved, 7);
}

static void a_wave_does_not_split_a_host_needlessly(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(12);
    struct drain by_host = drain_site(doc, 10), full = drain_site(doc, 4);
    for (int v = 0; v < 12; v++)
        assert_int_equal(by_host.wave_of[v], v % 2 + 1);
    assert_int_equal(full.n_waves, 3);
}

/* The leader starts from a new snapshot each time, so one call must get past all these VMs. */
static void pinned_vms_do_not_hold_up_the_others(void **state _unused_)
{
    struct err err = {0};
    msec retry_at;
    _cleanup_json_ json_t *doc = two_sites(30), *order = drain_order(1);
    for (size_t i = 0; i < 29; i++)
        update(doc, "vms", i, "{'tags':{'licence':'old'}}");
    json_object_set_new(doc, "rules",
                        parse("[{'name':'licence','type':'run-on','hosts':['a1','a2'],"
                              "'select':{'licence':'old'}}]"));
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(site_waves_freep) struct site_waves *w = site_waves_new(m, order);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    assert_ok(site_waves_next(w, m->taken_at, &r, &retry_at, &err), &err);
    assert_true(r != NULL && r->n_actions == 1 && r->actions[0].vm == 29);
    assert_non_null(strstr(site_waves_obstacle(w, 0)->message, "licence"));
}

/* A VM needs about 98 s, so three fit into a window of five minutes. */
static void waves_fit_into_the_time_windows(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(5);
    update(doc, "site_links", 0, "{'windows':'Mon - Fri 22:00-22:05'}");
    update(doc, "vms", 4, "{'local_disk_mib':4000,'storage':['local']}");
    struct drain d = drain_site(doc, 10);
    static const int expected[] = {1, 1, 1, 2, 0};
    assert_memory_equal(d.wave_of, expected, sizeof expected);
    assert_int_equal(d.starts[1], 10 * HOUR);
    assert_int_equal(d.starts[2], 34 * HOUR);
    assert_int_equal(d.obstacle[4], FIT_DEADLINE);
}

static char *explain_next_wave(const json_t *doc)
{
    struct err err = {0};
    struct planner_result *r = NULL;
    msec retry_at;
    _cleanup_json_ json_t *order = drain_order(10);
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(site_waves_freep) struct site_waves *w = site_waves_new(m, order);
    assert_ok(site_waves_next(w, m->taken_at, &r, &retry_at, &err), &err);
    assert_null(r);
    return site_waves_explain(w, m->taken_at, retry_at);
}

static void a_short_window_is_explained(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(1);
    update(doc, "site_links", 0, "{'windows':'11:00-12:01'}");
    _cleanup_(freep) char *later = explain_next_wave(doc);
    assert_non_null(strstr(later, "opens at 2026-11-24T11:00 UTC"));
    update(doc, "site_links", 0, "{'windows':'12:00-12:01'}");
    _cleanup_(freep) char *never = explain_next_wave(doc);
    assert_non_null(strstr(never, "vm0 takes about 2 min, which is longer than every time window"));
}

static void a_wave_avoids_the_hosts_that_refuse_a_disk(void **state _unused_)
{
    struct err err = {0};
    msec retry_at;
    _cleanup_json_ json_t *doc = two_sites(3), *order = drain_order(10);
    json_object_set_new(
        order, "refusals",
        parse("{'00000000-0000-4000-8000-000000000000':"
              "{'b1':'DISK_IN_USE: taken; move it','b2':'DISK_IN_USE: taken; move it'},"
              "'00000000-0000-4000-8000-000000000001':{'b1':'DISK_EXISTS: x'},"
              "'00000000-0000-4000-8000-000000000002':{'b1':'DISK_EXISTS: x'}}"));
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(site_waves_freep) struct site_waves *w = site_waves_new(m, order);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    assert_ok(site_waves_next(w, m->taken_at, &r, &retry_at, &err), &err);
    assert_true(r != NULL && r->n_actions == 2 && r->actions[0].to == 3 && r->actions[1].to == 3);
    _cleanup_(freep) char *finding = checked(doc, m, r, "drain");
    assert_string_equal(finding, "");
    assert_int_equal(site_waves_obstacle(w, 0)->code, FIT_DISK_IN_USE);
    assert_string_equal(site_waves_obstacle(w, 0)->relax, "move it");
}

static struct planner_estimate estimate_with(const char *link, struct migration_choice *how)
{
    struct planner_estimate estimate;
    _cleanup_json_ json_t *doc = two_sites(1);
    update(doc, "site_links", 0, link);
    for (size_t i = 0; i < 4; i++)
        update(doc, "hosts", i, "{'migration_mbps':25000}");
    _cleanup_(model_freep) struct model *m = model_of(doc);
    predict_move(m, 0, 0, 2, false, 1, 1, how, &estimate);
    return estimate;
}

static void the_parameters_suit_the_link(void **state _unused_)
{
    struct migration_choice how;
    msec assumed = estimate_with("{}", &how).ms;
    assert_true(how.xbzrle && how.parallel == 0 && how.mode == MIGRATE_PRECOPY);
    assert_int_equal(estimate_with("{'round_trip_ms':40}", &how).ms, assumed);
    assert_in_range(estimate_with("{'round_trip_ms':100}", &how).ms - assumed, 3000, 6000);
    assert_in_range(assumed - estimate_with("{'round_trip_ms':0}", &how).ms, 2000, 4000);
    estimate_with("{'mbps':20000}", &how);
    assert_true(!how.xbzrle && how.parallel > 1);
}

/* 1,010 MiB at 11.26 MiB/s take 90 s, however the disks divide them. The rest takes 97 s. */
static void disks_share_the_bandwidth(void **state _unused_)
{
    struct migration_choice how;
    struct planner_estimate estimate;
    _cleanup_json_ json_t *doc = two_sites(1);
    update(doc, "vms", 0, "{'local_disk_mib':1010,'local_disks':2,'largest_disk_mib':1000}");
    _cleanup_(model_freep) struct model *m = model_of(doc);
    predict_move(m, 0, 0, 2, true, 1, 1, &how, &estimate);
    assert_in_range(estimate.ms, 186000, 188000);
}

/* Small VMs of one host follow each other without a gap. A new host or a large VM leaves one. */
static void migrations_of_one_host_overlap(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(1);
    _cleanup_(model_freep) struct model *m = model_of(doc);
    struct planner_action step[3];
    for (size_t i = 0; i < ARRAY_SIZE(step); i++)
        step[i] = (struct planner_action){.to = 2, .estimate.ms = 20000 + SITE_SETUP_MS};
    const msec gap = SITE_SETUP_MS + SITE_CHECK_MS;
    assert_int_equal(predict_step_duration_ms(m, step, 3), 60000 + gap);
    step[1].from = 1;
    assert_int_equal(predict_step_duration_ms(m, step, 3), 60000 + 2 * gap);
    step[0].estimate.ms += 100000;
    assert_int_equal(predict_step_duration_ms(m, step, 3), 160000 + 3 * gap);
}

static void the_bandwidth_stays_within_the_budget(void **state _unused_)
{
    for (int64_t mbps = SITE_LINK_MIN_MBPS; mbps < 100000; mbps += 1 + mbps / 50)
        assert_true((int64_t)site_budget_mib_s(mbps) * 8388608 * 106 / 100 <= mbps * 1000000);
}

/* One VM on a1, with a network, a local pool and an NFS pool that have other names or servers in b.
 */
static json_t *differing_sites(const char *link)
{
    json_t *doc = two_sites(1);
    update(doc, "site_links", 0, link);
    update(doc, "vms", 0,
           "{'networks':['lan'],'storage':['local','nfs'],'local_disk_mib':100,"
           "'needs':['mtu:lan 9000','segment:lan 1111','pool@vda:local']}");
    for (size_t i = 0; i < 2; i++) {
        update(doc, "hosts", i,
               "{'networks':['lan'],'offers':['directory:local /old','pool:local'],"
               "'storage':[{'name':'local','shared':false,'free_mib':9000},"
               "{'name':'nfs','shared':true,'mount':'nfs a:/v on /vms'}]}");
        update(doc, "hosts", i + 2,
               "{'networks':['br1','lan'],'offers':['directory:fast /new','pool:fast',"
               "'mtu:br1 9000','segment:lan 2222','segment:br1 3333'],"
               "'storage':[{'name':'fast','shared':false,'free_mib':500},"
               "{'name':'big','shared':false,'free_mib':9000},"
               "{'name':'nfs','shared':true,'mount':'nfs b:/v on /vms'}]}");
    }
    return doc;
}

/* The link is from b to a. */
#define MAPPED "'networks':'br1=lan','pools':'fast=/old'"

/* Returns the obstacle to the VM's move to b1. A plan must pass the checker and carry the map. */
static enum fit_code move_mapped(const json_t *doc)
{
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = model_of(doc);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_json_ json_t *body = NULL;
    const struct planner_move move = {0, 2};
    const struct planner_problem p = {
        .model = m, .mode = PLANNER_MOVES, .copy_storage = true, .moves = &move, .n_moves = 1};
    struct fit_refusal why;
    m->vms[0].reach = REACH_ANY_SITE;
    if (fit_compatible(m, 0, 2, true, &why) != FIT_OK)
        return why.code;
    assert_ok(planner_run(&p, &r, &err), &err);
    if (r->n_actions == 0)
        return FIT_NO_HOST;
    _cleanup_(freep) char *finding = checked(doc, m, r, "user");
    assert_string_equal(finding, "");
    assert_ok(
        plan_body_new(m, r, &(struct plan_origin){.class = "user", .reason = ""}, &body, &err),
        &err);
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
    assert_non_null(strstr(text, "\"map_networks\":\"lan=br1\",\"map_pools\":\"local=fast\","
                                 "\"map_directories\":\"/old=/new\",\"replicated\":\"nfs\""));
    return FIT_OK;
}

static void networks_and_storage_are_mapped(void **state _unused_)
{
    static const struct {
        const char *link, *vm;
        enum fit_code code;
    } cases[] = {
        {"{" MAPPED ",'replicated':'nfs'}", "{}", FIT_OK},
        {"{'networks':'br1=lan','pools':'fast=/old,nope=/unused','replicated':'nfs'}", "{}",
         FIT_OK},
        {"{" MAPPED "}", "{}", FIT_STORAGE},
        {"{" MAPPED ",'replicated':'nfs'}", "{'local_disk_mib':600}", FIT_NO_HOST},
        {"{" MAPPED ",'replicated':'nfs'}", "{'needs':['mtu:lan 9100']}", FIT_MTU},
        {"{" MAPPED ",'replicated':'nfs'}", "{'networks':['br1']}", FIT_NETWORK},
        {"{'networks':'br9=lan'}", "{}", FIT_NETWORK},
        {"{'pools':'slow=local','replicated':'nfs'}", "{}", FIT_STORAGE},
        {"{'pools':'nfs=local','replicated':'nfs'}", "{}", FIT_STORAGE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *doc = differing_sites(cases[i].link);
        update(doc, "vms", 0, cases[i].vm);
        assert_string_equal(fit_code_name(move_mapped(doc)), fit_code_name(cases[i].code));
    }
}

/* The hosts refuse the VMs that have disks in the directory. */
static void a_directory_mapped_to_a_shared_pool_blocks_no_other_vm(void **state _unused_)
{
    _cleanup_json_ json_t *doc =
        differing_sites("{'networks':'br1=lan','pools':'fast=/old,nfs=/srv','replicated':'nfs'}");
    json_array_append_new(
        json_object_get(json_array_get(json_object_get(doc, "hosts"), 2), "offers"),
        json_string("directory:nfs /vms"));
    _cleanup_(model_freep) struct model *m = model_of(doc);
    m->vms[0].reach = REACH_ANY_SITE;
    assert_int_equal(fit_compatible(m, 0, 2, true, NULL), FIT_OK);
}

static void a_restart_does_not_map_networks(void **state _unused_)
{
    _cleanup_json_ json_t *doc = differing_sites("{'replicated':'nfs'}");
    update(doc, "hosts", 0, "{'failover_site':'b'}");
    update(doc, "vms", 0, "{'storage':['nfs'],'local_disk_mib':0,'needs':[]}");
    _cleanup_(model_freep) struct model *same = model_of(doc);
    assert_int_equal(fit_from(same, 0, 0, 2, false, NULL), FIT_OK);
    update(doc, "site_links", 0, "{" MAPPED "}");
    _cleanup_(model_freep) struct model *mapped = model_of(doc);
    assert_int_equal(fit_from(mapped, 0, 0, 2, false, NULL), FIT_NETWORK);
}

static void a_link_is_open_only_to_its_policies(void **state _unused_)
{
    _cleanup_json_ json_t *doc = two_sites(1);
    update(doc, "site_links", 0, "{'policies':'balance,thermal_relief'}");
    update(doc, "hosts", 3, "{'drain_to_site':'c'}");
    _cleanup_(model_freep) struct model *m = model_of(doc);
    site_open_links(m, "thermal");
    assert_int_equal(fit_compatible(m, 0, 2, false, NULL), FIT_SITE);
    site_open_links(m, "thermal_relief");
    assert_int_equal(fit_compatible(m, 0, 2, false, NULL), FIT_OK);
    assert_int_equal(fit_compatible(m, 0, 3, false, NULL), FIT_SITE);
    assert_int_equal(fit_from(m, 0, 0, 2, false, NULL), FIT_SITE); /* N+1 does not count on it */
    m->vms[0].local_disk_mib = 100;
    assert_int_equal(fit_compatible(m, 0, 2, true, NULL), FIT_SITE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(goals_stay_within_a_site),
        cmocka_unit_test(a_group_moves_in_one_wave_or_not_at_all),
        cmocka_unit_test(later_waves_count_the_capacity_of_earlier_ones),
        cmocka_unit_test(a_wave_does_not_split_a_host_needlessly),
        cmocka_unit_test(pinned_vms_do_not_hold_up_the_others),
        cmocka_unit_test(waves_fit_into_the_time_windows),
        cmocka_unit_test(a_short_window_is_explained),
        cmocka_unit_test(a_wave_avoids_the_hosts_that_refuse_a_disk),
        cmocka_unit_test(the_parameters_suit_the_link),
        cmocka_unit_test(a_directory_mapped_to_a_shared_pool_blocks_no_other_vm),
        cmocka_unit_test(networks_and_storage_are_mapped),
        cmocka_unit_test(a_restart_does_not_map_networks),
        cmocka_unit_test(a_link_is_open_only_to_its_policies),
        cmocka_unit_test(disks_share_the_bandwidth),
        cmocka_unit_test(migrations_of_one_host_overlap),
        cmocka_unit_test(the_bandwidth_stays_within_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
