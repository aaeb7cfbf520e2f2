/* Which hosts wake and which stay up, resident memory over a plan, and the choice of the VM to
 * move. The checker verifies every plan. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "proto/base/util.h"
#include "proto/canon.h"

struct fleet {
    struct buf hosts, vms;
    int n_vms;
    const char *limits;
    char *text;
    struct model *m;
    struct planner_result *r;
};

static void fleet_done(struct fleet *f)
{
    planner_result_free(f->r);
    model_free(f->m);
    free(f->text);
    buf_done(&f->hosts);
    buf_done(&f->vms);
}

#define FLEET(f) _cleanup_(fleet_done) struct fleet f = {.limits = ""}

/* memory and power continue those objects, and more continues the host. */
static void add_host_with(struct fleet *f, const char *name, const char *state, int gib, int watts,
                          const char *memory, const char *power, const char *more)
{
    buf_addf(&f->hosts,
             "%s{'name':'%s','state':'%s','migration_mbps':10000,'cpu':{'cores':64},"
             "'memory':{'total_mib':%d%s},'power':{'can_wake':true,'standby_allowed':true,"
             "'curve_watts':[%d,900,900,900,900,900,900,900,900,900,900]%s}%s}",
             f->hosts.len > 0 ? "," : "", name, state, gib * 1024, memory, watts, power, more);
}

static void add_host(struct fleet *f, const char *name, const char *state, int gib, int watts)
{
    add_host_with(f, name, state, gib, watts, "", "", "");
}

static void add_vms(struct fleet *f, const char *host, int n, int gib, const char *more)
{
    for (int i = 0; i < n; i++, f->n_vms++)
        buf_addf(&f->vms,
                 "%s{'name':'v%02d','host':'%s','state':'running','vcpus':1,'memory_mib':%d%s}",
                 f->n_vms > 0 ? "," : "", f->n_vms, host, gib * 1024, more);
}

static void parse(struct fleet *f)
{
    struct err err;
    f->text = xasprintf("{'schema':'skein.snapshot/1','taken_at':'2026-11-24T23:30:00Z',"
                        "'limits':{%s},'hosts':[%s],'vms':[%s]}",
                        f->limits, f->hosts.data, f->vms.data);
    for (char *c = f->text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(f->text, strlen(f->text), &f->m, &err), &err);
}

/* The checker's first finding for the plan as it is now, or "". */
static const char *finding(const struct fleet *f)
{
    static char message[512];
    struct err err;
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    _cleanup_(freep) char *text = NULL;
    size_t len;
    const struct plan_origin origin = {.class = "drain", .reason = "test"};
    assert_ok(plan_body_new(f->m, f->r, &origin, &body, &err), &err);
    assert_ok(canon_dump(body, &text, &len, &err), &err);
    assert_ok(plan_check(f->text, strlen(f->text), text, len, NULL, &report, &err), &err);
    snprintf(message, sizeof message, "%s", report->ok ? "" : report->findings[0].message);
    return message;
}

/* The source, if the mode has one, is the host "old". */
static void plan(struct fleet *f, struct planner_problem p)
{
    struct err err;
    parse(f);
    int source = model_find_host(f->m, "old");
    p.model = f->m;
    p.now = f->m->taken_at;
    p.power = true;
    p.sources = &source;
    p.n_sources = source != MODEL_NONE;
    p.n_plus = QUANTITY_UNKNOWN;
    assert_ok(planner_run(&p, &f->r, &err), &err);
    assert_string_equal(finding(f), "");
}

#define MODE(name) ((struct planner_problem){.mode = PLANNER_##name})

/* The VMs that migrate, or the hosts of the other actions. */
static const char *subjects(const struct fleet *f, enum plan_action_type type)
{
    static char names[512];
    size_t n = 0;
    names[0] = '\0';
    for (const struct planner_action *a = f->r->actions; a < f->r->actions + f->r->n_actions; a++)
        if (a->type == type)
            n += (size_t)snprintf(names + n, sizeof names - n, "%s%s", n > 0 ? " " : "",
                                  a->vm != MODEL_NONE ? f->m->vms[a->vm].name
                                                      : f->m->hosts[a->to].name);
    return names;
}

static int64_t vms_left(const struct fleet *f)
{
    return f->r->after[model_find_host(f->m, "old")].vms;
}

/* ---- waking ---- */

static void add_sleepers(struct fleet *f)
{
    add_host(f, "a-hungry", "standby", 64, 400);
    add_host(f, "b-tiny", "standby", 8, 40);
    add_host_with(f, "c-kept", "standby", 64, 50, "", "", ",'tags':{'standby':'keep'}");
    add_host(f, "d-medium", "standby", 64, 200);
    add_host(f, "e-thrifty", "standby", 64, 90);
}

static void a_drain_wakes_the_thriftiest_hosts_that_it_uses(void **state _unused_)
{
    static const char *const woken[] = {"", "e-thrifty", "d-medium e-thrifty",
                                        "a-hungry d-medium e-thrifty"};
    for (int i = 0; i < 4; i++) {
        FLEET(f);
        add_host(&f, "old", "draining", 512, 100);
        add_host(&f, "up", "up", 64, 100);
        add_vms(&f, "old", 4 + 4 * i, 16, "");
        add_sleepers(&f);
        plan(&f, MODE(DRAIN));
        assert_string_equal(subjects(&f, PLAN_WAKE), woken[i]);
        assert_int_equal(vms_left(&f), 0);
    }
}

/* Only one VM stays if b wakes. With little effort, the search does not find that placement. */
static void a_trial_that_ran_out_of_effort_is_reported(void **state _unused_)
{
    static const int gib[] = {40, 28, 20, 16, 12, 12};
    for (int64_t effort = 1; effort <= 5000; effort += 1 + effort / 8) {
        FLEET(f);
        add_host(&f, "old", "draining", 512, 100);
        add_host(&f, "a", "up", 64, 100);
        add_host(&f, "b", "standby", 24, 100);
        for (size_t i = 0; i < ARRAY_SIZE(gib); i++)
            add_vms(&f, "old", 1, gib[i], "");
        plan(&f, (struct planner_problem){.mode = PLANNER_DRAIN, .effort = effort});
        assert_true(vms_left(&f) == 1 || strcmp(f.r->stopped_by, "effort") == 0);
    }
}

static void no_host_wakes_for_a_vm_that_fits_on_none(void **state _unused_)
{
    FLEET(f);
    add_host(&f, "old", "draining", 512, 100);
    add_vms(&f, "old", 1, 100, "");
    add_sleepers(&f);
    plan(&f, MODE(DRAIN));
    assert_int_equal(f.r->n_actions, 0);
}

static void a_lost_reserve_wakes_a_host(void **state _unused_)
{
    for (int each = 2; each <= 3; each++) {
        FLEET(f);
        f.limits = "'n_plus':1";
        add_host(&f, "h1", "up", 64, 100);
        add_host(&f, "h2", "up", 64, 100);
        add_vms(&f, "h1", each, 16, "");
        add_vms(&f, "h2", each, 16, "");
        add_sleepers(&f);
        plan(&f, MODE(SECURE));
        assert_string_equal(subjects(&f, PLAN_WAKE), each == 3 ? "e-thrifty" : "");
        assert_int_equal(f.r->n_refusals, 0);
        assert_int_equal(f.r->n_plus_kept, 1);
    }
}

/* The VMs fit on the awake hosts, but only by using up the reserve. */
static void a_drain_wakes_a_host_to_keep_the_reserve(void **state _unused_)
{
    FLEET(f);
    f.limits = "'n_plus':1";
    add_host(&f, "old", "draining", 64, 100);
    add_host(&f, "h1", "up", 64, 100);
    add_host(&f, "h2", "up", 64, 100);
    add_vms(&f, "old", 2, 16, "");
    add_vms(&f, "h1", 2, 16, "");
    add_vms(&f, "h2", 2, 16, "");
    add_sleepers(&f);
    plan(&f, MODE(DRAIN));
    assert_string_equal(subjects(&f, PLAN_WAKE), "e-thrifty");
    assert_int_equal(vms_left(&f), 0);
}

/* Only the host in maintenance could run the large VM, so no wake-up restores the whole reserve. */
static void a_vm_that_cannot_restart_does_not_disable_the_reserve(void **state _unused_)
{
    for (int n = 0; n <= 3; n += 3) {
        FLEET(f);
        f.limits = "'n_plus':1";
        add_host(&f, "h1", "up", 64, 100);
        add_host(&f, "h2", "maintenance", 384, 100);
        add_host(&f, "h4", "up", 384, 100);
        add_host(&f, "h5", "standby", 64, 100);
        add_vms(&f, "h4", 1, 370, "");
        add_vms(&f, "h1", n, 16, "");
        plan(&f, MODE(SECURE));
        assert_string_equal(subjects(&f, PLAN_WAKE), n > 0 ? "h5" : "");
        assert_string_equal(f.r->refusals[0].why.relax,
                            "add a host, or return h2 to service: skein restore h2");
    }
}

/* v00 is the cheapest relief, but only the host in standby has the CPU headroom for it. */
static void no_host_wakes_if_another_vm_brings_the_relief(void **state _unused_)
{
    const int64_t load[] = {4000, 1000}, relief[] = {1000, 0, 0}, room[] = {0, 2000, 64000};
    FLEET(f);
    add_host(&f, "old", "up", 64, 100);
    add_host(&f, "up", "up", 64, 100);
    add_host(&f, "zzz", "standby", 64, 100);
    add_vms(&f, "old", 1, 1, "");
    add_vms(&f, "old", 1, 32, "");
    plan(&f,
         (struct planner_problem){
             .mode = PLANNER_RELIEVE, .vm_load = load, .host_relief = relief, .host_room = room});
    assert_string_equal(subjects(&f, PLAN_WAKE), "");
    assert_string_equal(subjects(&f, PLAN_MIGRATE), "v01");
}

/* v00 needs 32 GiB, and each of the two other hosts has 24 GiB free. */
static void a_relief_makes_room_before_a_host_wakes(void **state _unused_)
{
    const int64_t load[] = {4000, 0, 0, 0}, relief[] = {4000, 0, 0, 0};
    const bool candidate[] = {true, true, true, true};
    FLEET(f);
    add_host(&f, "old", "up", 64, 100);
    add_host(&f, "up1", "up", 64, 100);
    add_host(&f, "up2", "up", 64, 100);
    add_host(&f, "zzz", "standby", 64, 100);
    add_vms(&f, "old", 1, 32, "");
    add_vms(&f, "up1", 1, 16, "");
    add_vms(&f, "up1", 1, 24, "");
    add_vms(&f, "up2", 1, 40, "");
    plan(&f, (struct planner_problem){.mode = PLANNER_RELIEVE,
                                      .vm_load = load,
                                      .host_relief = relief,
                                      .candidate = candidate});
    assert_string_equal(subjects(&f, PLAN_WAKE), "");
    assert_string_equal(subjects(&f, PLAN_MIGRATE), "v01 v00");
}

/* Room for v00 would take three more moves, because the VMs of the other hosts are small. */
static void a_host_wakes_if_making_room_takes_more_moves(void **state _unused_)
{
    const int64_t load[21] = {4000}, relief[] = {4000, 0, 0, 0};
    bool candidate[ARRAY_SIZE(load)];
    memset(candidate, true, sizeof candidate);
    FLEET(f);
    add_host(&f, "old", "up", 64, 100);
    add_host(&f, "up1", "up", 64, 100);
    add_host(&f, "up2", "up", 64, 100);
    add_host(&f, "zzz", "standby", 64, 100);
    add_vms(&f, "old", 1, 36, "");
    add_vms(&f, "up1", 10, 4, "");
    add_vms(&f, "up2", 10, 4, "");
    plan(&f, (struct planner_problem){.mode = PLANNER_RELIEVE,
                                      .job_class = "optimise",
                                      .vm_load = load,
                                      .host_relief = relief,
                                      .candidate = candidate});
    assert_string_equal(subjects(&f, PLAN_WAKE), "zzz");
    assert_string_equal(subjects(&f, PLAN_MIGRATE), "v00");
}

/* ---- staying up ---- */

static void add_empty_hosts(struct fleet *f)
{
    add_host(f, "used", "up", 64, 100);
    add_vms(f, "used", 1, 8, "");
    add_host(f, "idle", "up", 64, 100);
    add_host_with(f, "long-up", "up", 64, 100, "", ",'woken_at':'2026-11-24T22:30:00Z'", "");
    add_host_with(f, "needed", "up", 64, 100, "", ",'needed_for':'plan'", "");
    add_host_with(f, "never", "up", 64, 100, "", "", ",'tags':{'standby':'never'}");
    add_host_with(f, "never-too", "up", 64, 100, "", "", ",'tags':{'standby':'Never'}");
    add_host_with(f, "once", "up", 64, 100, "", ",'wakes_24h':1", "");
    add_host_with(f, "twice", "up", 64, 100, "", ",'wakes_24h':2", "");
    add_host_with(f, "woken", "up", 64, 100, "", ",'woken_at':'2026-11-24T22:31:00Z'", "");
}

static void woken_and_needed_hosts_stay_up(void **state _unused_)
{
    FLEET(f);
    add_empty_hosts(&f);
    plan(&f, MODE(CONSOLIDATE));
    assert_string_equal(subjects(&f, PLAN_STANDBY),
                        "idle long-up once twice used"); /* "never" takes its VM */
    FLEET(shorter);
    shorter.limits = "'min_up_seconds':600";
    add_empty_hosts(&shorter);
    plan(&shorter, MODE(CONSOLIDATE));
    assert_string_equal(subjects(&shorter, PLAN_STANDBY), "idle long-up once twice woken used");
}

/* Each host in use has 12 GiB free, which suffices in sum, but not for the VM with 20 GiB.
 * Two small VMs have to move before the spare host can enter standby. */
static void small_vms_move_so_that_the_reserve_needs_no_empty_host(void **state _unused_)
{
    static const bool awake[] = {true, true, true, true, true, true, false};
    FLEET(f);
    f.limits = "'n_plus':1";
    for (char name[] = "h1"; name[1] <= '5'; name[1]++) {
        add_host(&f, name, "up", 40, 100);
        add_vms(&f, name, 7, 4, "");
    }
    add_host(&f, "h6", "up", 40, 100);
    add_vms(&f, "h6", 1, 20, "");
    add_vms(&f, "h6", 2, 4, "");
    add_host(&f, "spare", "up", 40, 100);
    plan(&f, (struct planner_problem){.mode = PLANNER_CONSOLIDATE, .awake = awake});
    assert_string_equal(subjects(&f, PLAN_STANDBY), "spare");
    assert_int_equal(f.r->n_actions, 3);
}

/* Three full hosts need a fourth for N+1. `more` continues the first VM, and
 * `own` continues its host. */
static void add_tied_vm(struct fleet *f, const char *own, const char *more)
{
    f->limits = "'n_plus':1";
    add_host_with(f, "a-own", "up", 1, 100, "", "", own);
    add_vms(f, "a-own", 1, 1, more);
    for (char name[] = "h1"; name[1] <= '5'; name[1]++) {
        add_host(f, name, "up", 16, 100 + name[1]);
        add_vms(f, name, name[1] <= '3', 16, "");
    }
}

static void the_checker_keeps_the_reserve_for_the_vms_that_are_not_tied(void **state _unused_)
{
    static const char *const ties[][2] = {{",'networks':['own']", ",'networks':['own']"},
                                          {",'site':'edge'", ""}};
    for (size_t i = 0; i < ARRAY_SIZE(ties); i++) {
        FLEET(f);
        add_tied_vm(&f, ties[i][0], ties[i][1]);
        plan(&f, MODE(CONSOLIDATE));
        assert_string_equal(subjects(&f, PLAN_STANDBY), "h5");
        f.r->actions = xrealloc(f.r->actions, 2, sizeof *f.r->actions);
        f.r->actions[f.r->n_actions] = f.r->actions[0];
        f.r->actions[f.r->n_actions++].to = model_find_host(f.m, "h4");
        assert_string_equal(finding(&f),
                            "after the step, the cluster would not have its N+1 reserve");
    }
}

/* Full NUMA nodes do not tie a VM to its host, because VMs come and go. */
static void a_vm_is_not_tied_by_the_load_of_other_hosts(void **state _unused_)
{
    FLEET(f);
    f.limits = "'n_plus':1";
    for (char name[] = "h1"; name[1] <= '3'; name[1]++) {
        add_host_with(&f, name, "up", 64, 100, "", "",
                      ",'numa':[{'cores':64,'memory_mib':65536,'free_mib':1024}]");
        add_vms(&f, name, name[1] == '1', 8, ",'numa':1");
    }
    plan(&f, MODE(CONSOLIDATE));
    assert_int_equal(f.r->n_plus_kept, 0);
    assert_string_equal(subjects(&f, PLAN_STANDBY), "");
}

static void no_host_enters_standby_before_a_drain_has_run(void **state _unused_)
{
    FLEET(f);
    add_empty_hosts(&f);
    add_host(&f, "drained", "draining", 64, 100);
    add_vms(&f, "drained", 1, 8, "");
    plan(&f, MODE(CONSOLIDATE));
    assert_string_equal(subjects(&f, PLAN_STANDBY), "");
}

/* ---- resident memory ---- */

static void add_overcommitted_drain(struct fleet *f, const char *resident)
{
    add_host(f, "old", "draining", 128, 100);
    add_host_with(f, "dense", "up", 32, 100, ",'used_mib':12288,'overcommit':4", "", "");
    add_vms(f, "dense", 1, 16, ",'memory_used_mib':10240");
    add_vms(f, "old", 6, 8, resident);
}

static void resident_memory_adds_up_over_a_plan(void **state _unused_)
{
    FLEET(light);
    add_overcommitted_drain(&light, ",'memory_used_mib':1024");
    plan(&light, MODE(DRAIN));
    assert_int_equal(vms_left(&light), 0);
    FLEET(f);
    add_overcommitted_drain(&f, ",'memory_used_mib':7168");
    plan(&f, MODE(DRAIN));
    assert_int_equal(vms_left(&f), 4);
    /* The plan for the light VMs is wrong for these. */
    planner_result_free(f.r);
    f.r = TAKE_PTR(light.r);
    assert_string_equal(finding(&f), "the VMs on dense would use 31744 MiB, but the host has 30720 "
                                     "MiB of physical memory for VMs");
}

/* Either host has the capacity for all VMs, but not the physical memory. */
static void resident_memory_adds_up_in_the_reserve(void **state _unused_)
{
    FLEET(f);
    f.limits = "'n_plus':1";
    add_host_with(&f, "h1", "up", 64, 100, ",'used_mib':43008,'overcommit':2", "", "");
    add_host_with(&f, "h2", "up", 64, 100, ",'used_mib':43008,'overcommit':2", "", "");
    add_vms(&f, "h1", 3, 16, ",'memory_used_mib':14336");
    add_vms(&f, "h2", 3, 16, ",'memory_used_mib':14336");
    add_sleepers(&f);
    plan(&f, MODE(SECURE));
    assert_string_equal(subjects(&f, PLAN_WAKE), "e-thrifty");
}

/* ---- which VM moves ---- */

static void expect_relief(struct fleet *f, int64_t relief, const char *moved)
{
    const int64_t load[] = {2000, 1000, 1000}, reliefs[] = {relief, 0};
    const bool urgent[] = {true, false};
    add_host(f, "old", "up", 128, 100);
    add_host(f, "up", "up", 128, 100);
    plan(f, (struct planner_problem){.mode = PLANNER_RELIEVE,
                                     .vm_load = load,
                                     .host_relief = reliefs,
                                     .urgent = urgent,
                                     .cooldown_ms = 3600000});
    assert_string_equal(subjects(f, PLAN_MIGRATE), moved);
}

static void a_migration_that_hardly_converges_is_the_last_choice(void **state _unused_)
{
    for (int relief = 2000; relief <= 4000; relief += 2000) {
        FLEET(f);
        f.limits = "'inflow_per_host':3,'outflow_per_host':3";
        add_vms(&f, "old", 1, 8, ",'dirty_mib_s':1050,'wset_mib':7000");
        add_vms(&f, "old", 2, 24, ",'dirty_mib_s':2");
        expect_relief(&f, relief, relief == 2000 ? "v01 v02" : "v00 v01 v02");
    }
}

static void a_rested_vm_moves_before_one_in_its_cooldown(void **state _unused_)
{
    FLEET(f);
    add_vms(&f, "old", 2, 8, ",'last_move':'2026-11-24T23:00:00Z'");
    add_vms(&f, "old", 1, 16, "");
    expect_relief(&f, 1000, "v02");
}

/* ---- the sleeping reserve ---- */

/* Three hosts of 64 GiB with 32 GiB of VMs each: two can carry them, but not with N+1. */
static void plan_three_hosts(struct fleet *f, const char *power, const char *more)
{
    struct err err;
    static const char *const names[] = {"a", "b", "c"};
    for (int i = 0; i < 3; i++) {
        add_host_with(f, names[i], "up", 64, i == 1 ? 200 : 100, "", power, more);
        add_vms(f, names[i], 4, 8, ",'cpu_used_cores':0.1");
    }
    parse(f);
    sleeping_reserve_mark_spare_voter(f->m);
    const struct planner_problem p = {.model = f->m,
                                      .mode = PLANNER_CONSOLIDATE,
                                      .now = f->m->taken_at,
                                      .power = true,
                                      .n_plus = QUANTITY_UNKNOWN};
    assert_ok(planner_run(&p, &f->r, &err), &err);
    assert_string_equal(finding(f), "");
}

static void a_host_in_standby_counts_only_with_the_setting_and_a_wake_path(void **state _unused_)
{
    static const struct {
        const char *limits, *power, *more, *standby;
    } cases[] = {
        {"'n_plus':1", "", "", ""},
        {"'n_plus':1,'reserve':'standby'", "", "", "b"},
        {"'n_plus':1,'reserve':'standby'", ",'reserve_obstacle':'one waker'", "", ""},
        {"'n_plus':0", "", ",'voter':true", ""},
        {"'n_plus':1,'reserve':'standby'", "", ",'voter':true", "b"},
        {"'n_plus':0,'reserve':'standby'", ",'reserve_obstacle':'one waker'", ",'voter':true", ""},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        FLEET(f);
        f.limits = cases[i].limits;
        plan_three_hosts(&f, cases[i].power, cases[i].more);
        assert_string_equal(subjects(&f, PLAN_STANDBY), cases[i].standby);
    }
}

static void the_reserve_wakes_when_it_no_longer_counts(void **state _unused_)
{
    for (int counts = 0; counts < 2; counts++) {
        FLEET(f);
        f.limits = "'n_plus':1,'reserve':'standby'";
        add_host(&f, "a", "up", 64, 100);
        add_host(&f, "b", "up", 64, 100);
        add_host_with(&f, "c", "standby", 64, 100, "",
                      counts ? "" : ",'reserve_obstacle':'one waker'", "");
        add_vms(&f, "a", 6, 8, "");
        add_vms(&f, "b", 6, 8, "");
        plan(&f, MODE(SECURE));
        assert_string_equal(subjects(&f, PLAN_WAKE), counts ? "" : "c");
    }
}

static void no_second_voter_sleeps(void **state _unused_)
{
    FLEET(f);
    f.limits = "'reserve':'standby'";
    add_host_with(&f, "a", "up", 64, 100, "", "", ",'voter':true");
    add_host_with(&f, "b", "up", 64, 100, "", "", ",'voter':true");
    add_host_with(&f, "c", "standby", 64, 100, "", "", ",'voter':true");
    add_vms(&f, "a", 1, 8, "");
    parse(&f);
    assert_int_equal(sleeping_reserve_find_spare_voter(f.m), MODEL_NONE);
    f.m->hosts[1].spare_voter = true; /* a faulty planner */
    const struct planner_problem p = {.model = f.m, .mode = PLANNER_CONSOLIDATE, .power = true};
    struct err err;
    assert_ok(planner_run(&p, &f.r, &err), &err);
    assert_string_equal(finding(&f), "b is a voter, and voter c is not running");
}

static void power_saving_copies_disks_with_consent(void **state _unused_)
{
    static const struct {
        enum storage_local rule;
        bool saves_power;
        const char *moved, *standby;
    } cases[] = {
        {STORAGE_LOCAL_DRAIN, true, "", ""},
        {STORAGE_LOCAL_POWER, false, "", ""},
        {STORAGE_LOCAL_POWER, true, "", "b"},
        {STORAGE_LOCAL_POWER, true, ",'last_move':'2026-11-24T12:00:00Z'", "b"},
    };

    static const char pool[] = ",'storage':[{'name':'p','shared':false,'free_mib':99999}]";

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        FLEET(f);
        struct err err;
        _cleanup_(freep) char *voter = xasprintf("%s,'voter':true", pool);
        _cleanup_(freep) char *disk = xasprintf(
            ",'cpu_used_cores':0.1,'storage':['p'],'local_disk_mib':4096%s", cases[i].moved);
        add_host_with(&f, "a", "up", 64, 100, "", "", voter);
        add_host_with(&f, "b", "up", 64, 100, "", "", pool);
        add_vms(&f, "a", 1, 8, disk);
        add_vms(&f, "b", 1, 8, disk);
        parse(&f);
        f.m->storage_local = cases[i].rule;
        f.m->saves_power = cases[i].saves_power;
        const struct planner_problem p = {
            .model = f.m, .mode = PLANNER_CONSOLIDATE, .now = f.m->taken_at, .power = true};
        assert_ok(planner_run(&p, &f.r, &err), &err);
        assert_string_equal(subjects(&f, PLAN_STANDBY), cases[i].standby);

        const struct planner_problem relief = {
            .model = f.m, .mode = PLANNER_RELIEVE, .now = f.m->taken_at};
        assert_int_equal(copy_rule_allows_disk_copy(&relief, 0),
                         cases[i].rule == STORAGE_LOCAL_POWER && cases[i].saves_power);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_in_standby_counts_only_with_the_setting_and_a_wake_path),
        cmocka_unit_test(the_reserve_wakes_when_it_no_longer_counts),
        cmocka_unit_test(no_second_voter_sleeps),
        cmocka_unit_test(power_saving_copies_disks_with_consent),
        cmocka_unit_test(a_drain_wakes_the_thriftiest_hosts_that_it_uses),
        cmocka_unit_test(a_trial_that_ran_out_of_effort_is_reported),
        cmocka_unit_test(no_host_wakes_for_a_vm_that_fits_on_none),
        cmocka_unit_test(a_lost_reserve_wakes_a_host),
        cmocka_unit_test(a_drain_wakes_a_host_to_keep_the_reserve),
        cmocka_unit_test(a_vm_that_cannot_restart_does_not_disable_the_reserve),
        cmocka_unit_test(no_host_wakes_if_another_vm_brings_the_relief),
        cmocka_unit_test(a_relief_makes_room_before_a_host_wakes),
        cmocka_unit_test(a_host_wakes_if_making_room_takes_more_moves),
        cmocka_unit_test(woken_and_needed_hosts_stay_up),
        cmocka_unit_test(small_vms_move_so_that_the_reserve_needs_no_empty_host),
        cmocka_unit_test(the_checker_keeps_the_reserve_for_the_vms_that_are_not_tied),
        cmocka_unit_test(a_vm_is_not_tied_by_the_load_of_other_hosts),
        cmocka_unit_test(no_host_enters_standby_before_a_drain_has_run),
        cmocka_unit_test(resident_memory_adds_up_over_a_plan),
        cmocka_unit_test(resident_memory_adds_up_in_the_reserve),
        cmocka_unit_test(a_migration_that_hardly_converges_is_the_last_choice),
        cmocka_unit_test(a_rested_vm_moves_before_one_in_its_cooldown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
