/* The shortcuts for large fleets keep the results, and keep the work proportional to the job. */
#include "tests/lib/test.h"

#include "planner/check/world.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/planner.h"

#define HOSTS (LOWER_LARGE_FLEET_HOSTS + 2)
#define VMS_PER_HOST 4

/* Each host has 16 GiB, half of it in VMs of 2 GiB. The arguments are JSON with apostrophes, for
 * more members of the hosts h0 and h1, more VMs and the rules. */
static char *make_snapshot(const char *h0, const char *h1, const char *vms, const char *rules)
{
    const char *const special[] = {h0, h1};
    struct buf b = {0};
    buf_adds(&b, "{'schema':'skein.snapshot/1','taken_at':'2026-11-22T01:30:00Z','hosts':[");
    for (int h = 0; h < HOSTS; h++)
        buf_addf(&b,
                 "%s{'name':'h%d','state':'up','cpu':{'cores':64},'memory':{'total_mib':16384}%s}",
                 h > 0 ? "," : "", h, h < 2 ? special[h] : "");
    buf_addf(&b, "],'rules':[%s],'vms':[%s", rules, vms);
    for (int v = VMS_PER_HOST; v < HOSTS * VMS_PER_HOST; v++)
        buf_addf(&b, ",{'name':'v%d','host':'h%d','state':'running','vcpus':1,'memory_mib':2048}",
                 v, v / VMS_PER_HOST);
    buf_adds(&b, "]}");
    for (char *quote = b.data; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    return buf_take(&b);
}

#define VM(name, more) "{'name':'" name "','host':'h0','state':'running','vcpus':1," more "}"

static void assert_drain(const char *vm, const char *rules, int moves)
{
    _cleanup_(freep) char *text = make_snapshot("", "", vm, rules);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    struct err err;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    int source = model_find_host(m, "h0");
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_DRAIN,
                                      .now = m->taken_at,
                                      .sources = &source,
                                      .n_sources = 1,
                                      .max_moves = VMS_PER_HOST};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, moves);
    /* Looking for a new host for every other VM would take more than this. */
    assert_in_range(r->effort, 0, (HOSTS - 2) * (HOSTS - 2) * VMS_PER_HOST);
}

static void a_drain_moves_only_vms_whose_departure_can_help(void **state _unused_)
{
    const char *vm = VM("a", "'memory_mib':2048");
    /* Clearing a host for the VM takes one move more than the plan may have. */
    assert_drain(vm, "{'name':'r','type':'exclusive','vms':['a']}", 0);
    assert_drain(vm,
                 "{'name':'on','type':'run-on','vms':['a'],'hosts':['h0','h9']},{'name':'apart','"
                 "type':'anti-affinity','vms':['a','v39']}",
                 2);
}

/* Only h1 has the network of two equal VMs on h0, so N+1 depends on h1 accepting both. */
static void assert_reserve(const char *h1, bool holds)
{
    _cleanup_(freep) char *text =
        make_snapshot(",'networks':['n']", h1,
                      VM("a", "'memory_mib':2048,'networks':['n']") "," VM(
                          "b", "'memory_mib':2048,'networks':['n']"),
                      "");
    _cleanup_(model_freep) struct model *m = NULL;
    struct world w;
    struct err err;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    const struct planner_problem p = {.model = m, .mode = PLANNER_MOVES, .now = m->taken_at};
    _cleanup_(lower_freep) struct lower *l = lower_new(&p, NULL);
    _cleanup_(search_state_freep) struct state *s = search_state_new(&l->in);
    assert_int_equal(survive_most_with_rules(l, s, 1), holds);
    assert_ok(world_read(text, strlen(text), &w, &err), &err);
    assert_int_equal(world_survives(&w, 1, true), holds);
    world_done(&w);
}

static void equal_vms_share_no_answer_that_depends_on_the_name(void **state _unused_)
{
    assert_reserve(",'networks':['n']", true);
    assert_reserve(",'networks':['other']", false);
    assert_reserve(",'networks':['n'],'saved_images':['b']", false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drain_moves_only_vms_whose_departure_can_help),
        cmocka_unit_test(equal_vms_share_no_answer_that_depends_on_the_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
