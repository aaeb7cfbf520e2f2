/* The leader validates each action again before it proposes a permit. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/base/task.h"

#define TOO_HOT "[{\"action\":\"%s\",\"code\":\"NO_HEADROOM\",\"message\":\"hv3 is too hot\"}]"

static const struct node_policy alpha = {"alpha", "return P", 8};

/* The plan of vm0 to hv3 waits for approval, and its policy has a text that can be asked. */
static void waiting_plan_with_policy(struct world *w)
{
    for (int v = 0; v < VOTERS; v++) {
        w->voters[v].conf.sources = &alpha;
        w->voters[v].conf.n_sources = 1;
    }
    want_one(w);
    run_until(w, S(PENDING_APPROVAL), 10000);
}

static void plan_with_policy(struct world *w)
{
    waiting_plan_with_policy(w);
    approve(w);
    w->n_wanted = 0;
}

static void keep_apart(struct world *w, int a, int b)
{
    char first[UUID_SIZE], second[UUID_SIZE];
    say(w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:{s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule", "name", "apart",
                  "type", "anti-affinity", "vms", test_uuid(a, first), test_uuid(b, second)));
}

static void a_vm_that_starts_after_planning_stops_the_migration(void **state _unused_)
{
    WITH_WORLD(10);
    w.vm_at[1] = 2;
    w.stopped[1] = true;
    keep_apart(&w, 0, 1);
    world_run(&w, 2000);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.stopped[1] = false;
    world_run(&w, 2000);
    approve(&w);
    w.n_wanted = 0;
    run_until(&w, S(FAILED), MINUTE);
    assert_int_equal(w.starts, 0);
    assert_int_equal(plan_item_state(first_item(&w)), A(CANCELLED));
    assert_string_equal(first_item(&w)->report->cause, CAUSE_NO_LONGER_VALID);
    assert_string_equal(first_item(&w)->report->message,
                        "moving VM vm0 to hv3 would break placement rule apart (anti-affinity)");
}

/* The first task of the running plan, whose result is delivered by hand. Other tasks run at once.
 */
struct held_task {
    struct world *world;
    struct task_runner runner;
    struct task task;
    struct buf result;
};

static bool hold_task(void *arg, enum task_kind kind _unused_, size_t n_vms _unused_,
                      task_work *work, void *input, const struct task *task)
{
    struct held_task *held = arg;
    struct err err;
    if (held->task.finish != NULL || newest(held->world)->state != S(ONGOING))
        return false;
    assert_ok(work(input, &held->result, &err), &err);
    held->task = *task;
    return true;
}

enum change { NO_CHANGE, NEW_RULE, VM_STARTS, TASK_FAILS };

static unsigned count_starts_after(enum change change)
{
    WITH_WORLD(10);
    struct held_task held = {.world = &w,
                             .runner = {.turn_budget = 10, .start = hold_task, .arg = &held}};
    w.vm_at[1] = 2;
    w.stopped[1] = change == VM_STARTS;
    if (change == VM_STARTS)
        keep_apart(&w, 0, 1);
    world_run(&w, 2000);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.voters[w.leader].conf.tasks = &held.runner;
    approve(&w);
    w.n_wanted = 0;
    run_until(&w, S(ONGOING), 2000);
    world_run(&w, 1000);
    if (change == NEW_RULE)
        keep_apart(&w, 0, 1);
    w.stopped[1] = false;
    world_run(&w, 3000);
    assert_null(first_item(&w)->permit);
    const struct err outcome = {.code = change == TASK_FAILS ? ERR_TIMEOUT : ERR_OK};
    WITH_STEP(&w, w.leader, held.task.finish(held.task.context, s, &outcome, &held.result));
    held.task.release(held.task.context);
    buf_done(&held.result);
    world_run(&w, 3000);
    return w.starts;
}

static void a_verdict_is_discarded_if_the_fleet_changed_during_its_task(void **state _unused_)
{
    assert_int_equal(count_starts_after(NO_CHANGE), 1);
    assert_int_equal(count_starts_after(TASK_FAILS), 1);
    assert_int_equal(count_starts_after(NEW_RULE), 0);
    assert_int_equal(count_starts_after(VM_STARTS), 0);
}

static bool count_task(void *count, enum task_kind kind _unused_, size_t n_vms _unused_,
                       task_work *work _unused_, void *input _unused_,
                       const struct task *task _unused_)
{
    ++*(int *)count;
    return false; /* it runs at once */
}

/* Two migrations of one step start a tick apart. Returns true if the second needed no task. */
static bool is_verdict_reused(const char *rule_scope, bool other_host_fails)
{
    WITH_WORLD(10);
    int n_tasks = 0;
    char first[UUID_SIZE], second[UUID_SIZE];
    struct task_runner runner = {.turn_budget = 10, .start = count_task, .arg = &n_tasks};
    world_run(&w, 2000);
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:{s:s, s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule", "name", "apart",
                  "type", "anti-affinity", "scope", rule_scope, "vms", test_uuid(2, first),
                  test_uuid(1, second)));
    struct node_conf *conf = &w.voters[w.leader].conf;
    conf->sources = &alpha; /* the worker makes the validation take some time */
    conf->n_sources = 1;
    want(&w, 1, (const struct test_move[]){{0, 0, "hv1", "hv3"}, {0, 2, "hv1", "hv4"}}, 2);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    conf->tasks = &runner;
    conf->limit_outflow = 1;
    approve(&w);
    w.n_wanted = 0;
    for (int i = 0; i < 40 && first_item(&w)->permit == NULL; i++)
        world_tick(&w);
    assert_null(newest(&w)->items[1].permit);
    conf->limit_outflow = 2;
    n_tasks = 0;
    WITH_STEP(&w, w.leader, view_peer(me->view, "hv2", !other_host_fails, s->now));
    WITH_STEP(&w, w.leader,
              driver_start_next_migration(leader_get_driver(me->d), s, me->view, me->st));
    bool is_reused = n_tasks == 0;
    world_run(&w, 1000);
    assert_non_null(newest(&w)->items[1].permit);
    return is_reused;
}

static void a_verdict_is_not_reused_if_other_hosts_matter(void **state _unused_)
{
    assert_true(is_verdict_reused("host", false));
    assert_false(is_verdict_reused("host", true));
    assert_false(is_verdict_reused("failure_domain", false));
}

static void a_lasting_refusal_by_the_policy_cancels(void **state _unused_)
{
    WITH_WORLD(10);
    plan_with_policy(&w);
    _cleanup_(freep) char *refusals = xasprintf(TOO_HOT, first_item(&w)->move->id);
    w.refusals = refusals;
    run_until(&w, S(FAILED), MINUTE);
    assert_int_equal(w.starts, 0);
    assert_string_equal(
        first_item(&w)->report->message,
        "policy alpha no longer allows moving VM vm0 to hv3: hv3 is too hot (NO_HEADROOM)");
}

static void a_brief_refusal_only_delays(void **state _unused_)
{
    WITH_WORLD(10);
    plan_with_policy(&w);
    _cleanup_(freep) char *refusals = xasprintf(TOO_HOT, first_item(&w)->move->id);
    w.refusals = refusals;
    world_run(&w, LEADER_INVALID_MS / 2);
    assert_int_equal(w.starts, 0);
    assert_non_null(strstr(leader_idle_reason(w.voters[w.leader].d), "hv3 is too hot"));
    w.refusals = NULL;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

static void a_policy_that_cannot_answer_allows_nothing(void **state _unused_)
{
    WITH_WORLD(10);
    plan_with_policy(&w);
    w.refusals = "not JSON";
    run_until(&w, S(FAILED), MINUTE);
    assert_int_equal(w.starts, 0);
    assert_non_null(strstr(first_item(&w)->report->message, "policy alpha could not validate"));
}

static bool reader_waits(struct world *w)
{
    bool waits = false;
    WITH_STEP(w, w->leader,
              waits = driver_preview(leader_get_driver(me->d), s, me->view, me->st, newest(w)));
    return waits;
}

static void a_waiting_plan_is_validated_only_for_a_reader(void **state _unused_)
{
    WITH_WORLD(10);
    waiting_plan_with_policy(&w);
    world_run(&w, 4000);
    assert_int_equal(w.validations, 0);
    assert_true(reader_waits(&w));
    assert_true(reader_waits(&w));
    world_run(&w, 1000);
    assert_false(reader_waits(&w));
    assert_int_equal(w.validations, 1);
}

static void a_backup_is_waited_for(void **state _unused_)
{
    WITH_WORLD(10);
    want_one(&w);
    run_until(&w, S(PENDING_APPROVAL), 10000);
    w.blocker[0] = "BACKUP: a backup of the VM is in progress; wait for it";
    world_run(&w, 2000);
    approve(&w);
    w.n_wanted = 0;
    world_run(&w, 2 * MINUTE);
    assert_int_equal(w.starts, 0);
    assert_non_null(strstr(leader_idle_reason(w.voters[w.leader].d), "a backup of the VM"));
    w.blocker[0] = NULL;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(first_item(&w)->permit->attempt, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vm_that_starts_after_planning_stops_the_migration),
        cmocka_unit_test(a_verdict_is_discarded_if_the_fleet_changed_during_its_task),
        cmocka_unit_test(a_verdict_is_not_reused_if_other_hosts_matter),
        cmocka_unit_test(a_lasting_refusal_by_the_policy_cancels),
        cmocka_unit_test(a_brief_refusal_only_delays),
        cmocka_unit_test(a_policy_that_cannot_answer_allows_nothing),
        cmocka_unit_test(a_waiting_plan_is_validated_only_for_a_reader),
        cmocka_unit_test(a_backup_is_waited_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
