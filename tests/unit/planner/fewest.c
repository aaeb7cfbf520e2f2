/* Small cases, each with one thing that makes the obvious plan too long, or no plan obvious. */
#include "planner/core/planner.h"
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"
#include "tests/lib/small_clusters.h"

struct scene {
    char *snapshot;
    struct model *m;
    struct planner_result *r;
    int on[SMALL_HOSTS]; /* VMs afterwards */
};

static void scene_done(struct scene *x)
{
    planner_result_free(x->r);
    model_free(x->m);
    free(x->snapshot);
}

/* Three hosts of 16 GiB; VMs of 1 GiB on the first. */
static struct small plain(int n_vms)
{
    struct small c = {.n_hosts = 3, .n_vms = n_vms, .total = 4, .inflow = 2, .outflow = 2};
    for (int h = 0; h < c.n_hosts; h++)
        c.gib[h] = c.vcpus[h] = 16;
    for (int v = 0; v < n_vms; v++)
        c.vm_gib[v] = c.vm_vcpus[v] = 1;
    return c;
}

static bool is_safe(const struct scene *x)
{
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    _cleanup_(freep) char *text = NULL;
    struct err err;
    assert_ok(plan_body_new(x->m, x->r, &(struct plan_origin){.class = "user"}, &body, &err), &err);
    assert_ok(canon_dump(body, &text, NULL, &err), &err);
    assert_ok(plan_check(x->snapshot, strlen(x->snapshot), text, strlen(text), NULL, &report, &err),
              &err);
    return report->ok;
}

/* The first host is the source. */
static struct scene plan(const struct small *c, struct planner_problem p)
{
    static const int first = 0;
    struct scene x = {.snapshot = small_snapshot(c, -1)};
    struct err err;
    assert_ok(model_parse(x.snapshot, strlen(x.snapshot), &x.m, &err), &err);
    p.model = x.m;
    p.sources = &first;
    p.n_sources = 1;
    assert_ok(planner_run(&p, &x.r, &err), &err);
    assert_true(is_safe(&x));
    for (int h = 0; h < c->n_hosts; h++)
        x.on[h] = (int)x.r->after[h].vms;
    return x;
}

static void six_replicas_on_three_hosts_end_as_2_2_2(void **state)
{
    (void)state;
    for (int must = 0; must < 2; must++) {
        struct small c = plain(6);
        c.rules[c.n_rules++] = (struct small_rule){.type = APART, .must = must, .vms = 077};
        _cleanup_(scene_done) struct scene x =
            plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
        assert_int_equal(x.r->n_actions, 4);
        assert_true(x.on[0] == 2 && x.on[1] == 2 && x.on[2] == 2);
        assert_true(x.r->proven);
    }
}

/* 4-1-1: one may come beside another, but not two at once; and 2-2-2 stays as it is. */
static void the_checker_lets_a_broken_rule_even_out_and_no_more(void **state)
{
    (void)state;
    struct small c = plain(6);
    c.rules[c.n_rules++] = (struct small_rule){.type = APART, .must = true, .vms = 077};
    c.home[4] = 1;
    c.home[5] = 2;
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
    assert_int_equal(x.r->n_actions, 2);
    x.r->actions[1].to = x.r->actions[0].to; /* 3-2-1 to 2-3-1 */
    assert_false(is_safe(&x));
    x.r->actions[1].to = 3 - x.r->actions[0].to;
    x.r->actions[1].step = 0;
    assert_false(is_safe(&x));
}

static void a_wish_for_a_host_is_met_or_told(void **state)
{
    (void)state;
    struct small c = plain(2);
    c.rules[c.n_rules++] = (struct small_rule){.type = RUN_ON, .vms = 1, .hosts = 4};
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
    assert_true(x.r->n_actions == 1 && x.r->actions[0].to == 2);
    c.vm_gib[0] = 4;
    c.gib[2] = 2;
    _cleanup_(scene_done) struct scene y =
        plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
    assert_int_equal(y.r->n_actions, 0);
    assert_non_null(strstr(y.r->reason, "of the should rules 1 cannot be kept"));
}

static void a_repair_moves_the_vms_that_fill_its_host(void **state _unused_)
{
    struct small c = plain(3);
    c.rules[c.n_rules++] = (struct small_rule){.type = RUN_ON, .must = true, .vms = 1, .hosts = 2};
    c.vm_gib[0] = c.gib[1] = 4;
    c.home[1] = c.home[2] = 1;
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
    assert_true(x.r->n_actions == 3 && x.on[1] == 1 && x.r->violations_after == 0);
    assert_true(is_safe(&x));
}

static void a_repair_moves_a_vm_that_another_rule_keeps_apart(void **state _unused_)
{
    struct small c = plain(2);
    c.rules[c.n_rules++] = (struct small_rule){.type = RUN_ON, .must = true, .vms = 1, .hosts = 2};
    c.rules[c.n_rules++] = (struct small_rule){.type = APART, .must = true, .vms = 3};
    c.home[1] = 1;
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_ENFORCE});
    assert_true(x.r->n_actions == 2 && x.on[1] == 1 && x.on[2] == 1);
    assert_true(x.r->violations_after == 0 && is_safe(&x));
}

static void a_vm_leaves_with_the_one_it_depends_on(void **state)
{
    (void)state;
    struct small c = plain(2);
    c.rules[c.n_rules++] = (struct small_rule){.type = DEPENDS, .must = true, .vms = 3};
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_DRAIN});
    assert_true(x.on[0] == 0 && x.r->n_steps == 1 && x.r->n_refusals == 0);
    c.inflow = 1;
    _cleanup_(scene_done) struct scene y =
        plan(&c, (struct planner_problem){.mode = PLANNER_DRAIN});
    assert_true(y.on[0] == 0 && y.r->n_steps == 1 && y.r->n_refusals == 0);
}

static void two_make_way_for_one(void **state)
{
    (void)state;
    struct small c = plain(3);
    c.vm_gib[0] = c.gib[1] = 4;
    c.gib[2] = 3;
    c.home[1] = c.home[2] = 1;
    _cleanup_(scene_done) struct scene x =
        plan(&c, (struct planner_problem){.mode = PLANNER_DRAIN});
    assert_true(x.on[0] == 0 && x.r->n_actions == 3 && x.r->n_refusals == 0);
    _cleanup_(scene_done) struct scene y =
        plan(&c, (struct planner_problem){.mode = PLANNER_DRAIN, .max_moves = 2});
    assert_true(y.r->n_actions == 0 && y.r->n_refusals > 0);
}

static void relief_takes_the_fewest_unless_the_policy_has_costs(void **state)
{
    (void)state;
    static const int64_t load[] = {2000, 1000, 1000}, relief[] = {2000, 0, 0};
    static const int64_t cost[] = {1000000, 0, 0};
    struct planner_problem p = {.mode = PLANNER_RELIEVE, .vm_load = load, .host_relief = relief};
    struct small c = plain(3);
    c.vm_gib[0] = 14;
    _cleanup_(scene_done) struct scene x = plan(&c, p);
    assert_int_equal(x.r->n_actions, 1);
    p.vm_cost = cost;
    _cleanup_(scene_done) struct scene y = plan(&c, p);
    assert_int_equal(y.r->n_actions, 2);
}

static bool from_the_nth_time(void *ctx)
{
    return --*(int *)ctx < 0;
}

static void a_search_that_the_clock_ends_is_replayed_by_its_effort(void **state)
{
    (void)state;
    struct rng rng = {7};
    struct small c;
    small_make(&rng, SMALL_HOSTS, SMALL_VMS, &c);
    c.n_rules = c.n_plus = 0;
    int times = 30;
    struct planner_problem p = {.mode = PLANNER_BALANCE, .stop = from_the_nth_time};
    p.stop_ctx = &times;
    _cleanup_(scene_done) struct scene x = plan(&c, p);
    _cleanup_(scene_done) struct scene y =
        plan(&c, (struct planner_problem){.mode = p.mode, .effort = x.r->effort});
    assert_string_equal(x.r->stopped_by, "clock");
    assert_int_equal(x.r->effort, y.r->effort);
    assert_int_equal(x.r->cost_after, y.r->cost_after);
    assert_false(x.r->proven || y.r->proven);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(six_replicas_on_three_hosts_end_as_2_2_2),
        cmocka_unit_test(the_checker_lets_a_broken_rule_even_out_and_no_more),
        cmocka_unit_test(a_wish_for_a_host_is_met_or_told),
        cmocka_unit_test(a_repair_moves_the_vms_that_fill_its_host),
        cmocka_unit_test(a_repair_moves_a_vm_that_another_rule_keeps_apart),
        cmocka_unit_test(a_vm_leaves_with_the_one_it_depends_on),
        cmocka_unit_test(two_make_way_for_one),
        cmocka_unit_test(relief_takes_the_fewest_unless_the_policy_has_costs),
        cmocka_unit_test(a_search_that_the_clock_ends_is_replayed_by_its_effort),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
