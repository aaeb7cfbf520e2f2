/* The snapshot from which the leader plans a drain during a rolling update. */
#include "tests/lib/test.h"

#include "agent/core/base/future_snapshot.h"
#include "agent/core/leader/leader_priv.h"
#include "tests/lib/placement_cluster.h"

static void advance(struct cluster *c, const char *host, Skein__RollStage stage)
{
    Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    struct err err = {0};
    step.roll = state_roll(c->state)->id;
    step.hosts = (char **)(uintptr_t)&host;
    step.n_hosts = 1;
    step.has_stage = entry.has_at_ms = 1;
    step.stage = stage;
    entry.kind_case = SKEIN__ENTRY__KIND_ROLL;
    entry.roll = &step;
    entry.at_ms = (uint64_t)c->step.now.wall;
    assert_ok(state_apply(c->state, &entry, ++c->sequence, 1, &err), &err);
}

static void vms_avoid_hosts_that_await_their_update(void **state _unused_)
{
    struct cluster *c = cluster_new(3, 4, 1, NULL);
    struct question q = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err = {0};
    cluster_command(c,
                    "{\"type\":\"roll\",\"program\":\"patch\",\"hosts\":[\"hv0001\",\"hv0002\"]}");
    advance(c, "hv0001", ROLL_STAGE(WAITS));
    advance(c, "hv0002", ROLL_STAGE(WAITS));
    advance(c, "hv0001", ROLL_STAGE(DRAINS));
    struct evaluation *e = question_make(leader_get_planning(c->leader), &q, &c->step, c->view,
                                         c->state, ADMIN_DRAIN_POLICY, false);
    assert_ok(model_parse(e->future->text, e->future->len, &m, &err), &err);
    assert_int_equal(m->n_rules, 1);
    assert_int_equal(m->rules[0].type, RULE_NOT_ON);
    assert_int_equal(m->rules[0].n_vms, 4);
    assert_int_equal(m->rules[0].n_hosts, 1);
    assert_string_equal(m->hosts[m->rules[0].hosts[0]].name, "hv0002");
    evaluation_free(e);
    cluster_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(vms_avoid_hosts_that_await_their_update)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
