/* If nothing has changed, validation refuses nothing that the planner planned, at any point of the
 * plan's execution. Otherwise a policy would plan the same cancelled migration again and again. */
#include "tests/lib/test.h"

#include <inttypes.h>

#include "planner/check/recheck.h"
#include "planner/core/plan/rule_changes.h"
#include "planner/core/planner.h"
#include "proto/canon.h"
#include "tests/lib/small_clusters.h"

static json_t *snapshot_with_uuids(const struct small *c)
{
    _cleanup_(freep) char *text = small_snapshot(c, -1);
    json_t *doc = json_loads(text, 0, NULL), *vms = json_object_get(doc, "vms");
    for (size_t i = 0; i < json_array_size(vms); i++)
        json_object_set(json_array_get(vms, i), "uuid",
                        json_object_get(json_array_get(vms, i), "name"));
    return doc;
}

static void assert_allowed(const struct small *c, const struct planner_result *r, int64_t kept,
                           struct recheck_action *actions, uint64_t seed)
{
    struct err err;
    const struct recheck_options options = {
        .n_plus = kept, .n_plus_asked = r->n_plus, .needs_full_reserve = true, .with_fit = true};
    _cleanup_json_ json_t *snapshot = snapshot_with_uuids(c);
    assert_ok(plan_recheck(snapshot, &options, actions, (size_t)r->n_actions, &err), &err);
    for (int i = 0; i < r->n_actions; i++)
        if (actions[i].verdict == RECHECK_REFUSED)
            fail_msg("seed %" PRIu64 ", action %d: %s", seed, i, actions[i].message);
}

/* Returns the number of migrations. They finish one after the other. */
static int try_seed(uint64_t seed)
{
    struct rng rng = {seed};
    struct small c;
    struct err err;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    small_make(&rng, small_draw(&rng, 3, SMALL_HOSTS), small_draw(&rng, 4, SMALL_VMS), &c);
    _cleanup_(freep) char *text = small_snapshot(&c, -1);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);

    static const enum planner_mode modes[] = {PLANNER_DRAIN, PLANNER_BALANCE, PLANNER_CONSOLIDATE,
                                              PLANNER_ENFORCE};

    int source = c.home[0];
    struct planner_problem p = {.model = m,
                                .mode = modes[seed % ARRAY_SIZE(modes)],
                                .sources = &source,
                                .effort = 2000,
                                .n_plus = QUANTITY_UNKNOWN};
    p.n_sources = p.mode == PLANNER_DRAIN;
    assert_ok(planner_run(&p, &r, &err), &err);
    bool skips_tied;
    int64_t kept = rule_changes_n_plus(m, r, &skips_tied);
    assert_false(skips_tied); /* no host can enter standby */
    _cleanup_(freep) struct recheck_action *list = xcalloc((size_t)r->n_actions + 1, sizeof *list);
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        list[i] = (struct recheck_action){.vm = m->vms[a->vm].name,
                                          .uuid = m->vms[a->vm].name,
                                          .from = m->hosts[a->from].name,
                                          .to = m->hosts[a->to].name,
                                          .step = (unsigned)a->step};
    }
    for (int i = 0; i < r->n_actions; i++) {
        assert_allowed(&c, r, kept, list, seed);
        list[i].phase = RECHECK_UNDER_WAY;
        assert_allowed(&c, r, kept, list, seed);
        list[i].phase = RECHECK_DONE;
        c.home[r->actions[i].vm] = r->actions[i].to;
    }
    return r->n_actions;
}

static void an_unchanged_fleet_refuses_nothing(void **state _unused_)
{
    uint64_t seeds = by_form(200, 1000, 20000), moves = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++)
        moves += (uint64_t)try_seed(seed);
    try_seed(15724); /* a group moves together while a spread rule for its VMs is broken */
    assert_true(moves > seeds / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_unchanged_fleet_refuses_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
