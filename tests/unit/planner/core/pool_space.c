/* A copy leaves a reserve in its pool, and prefers a pool in which thin disks can grow. */
#include "planner/core/constraints/fit.h"
#include "planner/core/constraints/fit_storage.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/planner.h"
#include "tests/lib/test.h"

enum { SOURCE, IDLE, BUSY };

#define HOST                                                                                       \
    "{'name':'%s','state':'up','cpu':{'cores':8},'memory':{'total_mib':8192},"                     \
    "'offers':['directory:local /images'],"                                                        \
    "'storage':[{'name':'local','shared':false,'total_mib':1000,'free_mib':%d}]}"

/* The VM has 100 MiB of data. The idle host is the better one, except for its pool. */
static struct model *make_model(const char *state, int idle_free_mib, int growth_mib)
{
    struct err err;
    struct model *m = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "{'schema':'skein.snapshot/1','hosts':[" HOST "," HOST "," HOST "],'vms':["
        "{'name':'a','host':'h0','state':'%s','vcpus':1,'memory_mib':1024,'cpu_used_cores':0.1,"
        "'storage':['local'],'local_disk_mib':100,"
        "'files':[{'disk':'vda','path':'/images/a','mib':100,'growth_mib':%d}]},"
        "{'name':'b','host':'h2','state':'running','vcpus':4,'memory_mib':4096,"
        "'cpu_used_cores':2}]}",
        "h0", 900, "h1", idle_free_mib, "h2", 900, state, growth_mib);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

static int drain(int idle_free_mib, int growth_mib)
{
    struct err err;
    int source = SOURCE;
    _cleanup_(model_freep) struct model *m = make_model("running", idle_free_mib, growth_mib);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_DRAIN,
                                      .copy_storage = true,
                                      .sources = &source,
                                      .n_sources = 1,
                                      .weights = {.imbalance = 1000}};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 1);
    return r->actions[0].to;
}

/* Returns the number of moves that empty the source into the idle host. */
static int empty_source(const char *class, int idle_free_mib, int growth_mib)
{
    struct err err;
    int source = SOURCE;
    _cleanup_(model_freep) struct model *m = make_model("running", idle_free_mib, growth_mib);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_DRAIN,
                                      .copy_storage = true,
                                      .sources = &source,
                                      .n_sources = 1,
                                      .job_class = class,
                                      .destination = (const bool[]){false, true, false}};
    m->storage_local = STORAGE_LOCAL_ALWAYS;
    assert_ok(planner_run(&p, &r, &err), &err);
    if (r->n_actions == 0)
        assert_string_equal(r->refusals[0].code, "STORAGE_SPACE");
    return r->n_actions;
}

static void the_reserve_is_five_percent_up_to_a_limit(void **state _unused_)
{
    assert_int_equal(storage_usable_mib(150, 1000), 100);
    assert_int_equal(storage_usable_mib(40, 1000), 0);
    assert_int_equal(storage_usable_mib(150, QUANTITY_UNKNOWN), 150);
    assert_int_equal(storage_usable_mib(QUANTITY_UNKNOWN, 1000), 0);
    assert_int_equal(storage_reserve_mib(INT64_C(10) << 20), 51200);
}

static void a_drain_keeps_the_reserve(void **state _unused_)
{
    assert_int_equal(drain(150, 0), IDLE);
    assert_int_equal(drain(149, 0), BUSY);
}

static void a_drain_prefers_space_for_growth(void **state _unused_)
{
    assert_int_equal(drain(350, 200), IDLE);
    assert_int_equal(drain(349, 200), BUSY);
    assert_int_equal(drain(200, 2000), BUSY); /* neither pool suffices, but this one comes closer */
}

static void only_an_emergency_takes_the_headroom_of_thin_disks(void **state _unused_)
{
    assert_int_equal(empty_source("drain", 150, 0), 1);
    assert_int_equal(empty_source("drain", 180, 80), 1);
    assert_int_equal(empty_source("drain", 179, 80), 0);
    assert_int_equal(empty_source("drain", 250, 5000), 1); /* far more than any pool has */
    assert_int_equal(empty_source("drain", 249, 5000), 0);
    assert_int_equal(empty_source("thermal", 150, 5000), 1);
}

static void a_drained_shut_off_vm_leaves_the_headroom(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_model("stopped", 179, 80);
    assert_int_equal(fit_check_copy_headroom(m, &m->vms[0], &m->hosts[BUSY], NULL), FIT_OK);
    assert_int_equal(fit_check_copy_headroom(m, &m->vms[0], &m->hosts[IDLE], NULL),
                     FIT_STORAGE_SPACE);
}

static void an_offline_copy_keeps_the_reserve(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_model("stopped", 149, 0);
    assert_int_equal(fit_offline(m, 0, BUSY, false, NULL), FIT_LOCAL_DISK);
    assert_int_equal(fit_offline(m, 0, BUSY, true, NULL), FIT_OK);
    assert_int_equal(fit_offline(m, 0, IDLE, true, NULL), FIT_STORAGE_SPACE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_reserve_is_five_percent_up_to_a_limit),
        cmocka_unit_test(a_drain_keeps_the_reserve),
        cmocka_unit_test(a_drain_prefers_space_for_growth),
        cmocka_unit_test(only_an_emergency_takes_the_headroom_of_thin_disks),
        cmocka_unit_test(a_drained_shut_off_vm_leaves_the_headroom),
        cmocka_unit_test(an_offline_copy_keeps_the_reserve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
