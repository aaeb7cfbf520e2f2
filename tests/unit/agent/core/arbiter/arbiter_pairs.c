/* Every pair of kinds in the table of work competes for one VM. */
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "tests/lib/rules.h"

enum obstacle { WAITING, PAUSED, RESTING, SLOW, OBSTACLES };

/* The rules concern only the first plan, which has three actions. Both plans migrate vm2. */
static const char *const rules_for[OBSTACLES] = {
    [WAITING] = "[{\"name\": \"night\", \"min_actions\": 3, \"windows\": [\"03:00-04:00\"]}]",
    [PAUSED] = "[]",
    [RESTING] =
        "[{\"name\": \"careful\", \"min_actions\": 3, \"canary\": 1, \"soak_seconds\": 90}]",
    [SLOW] = "[]",
};
static const struct test_move first_moves[] = {
    {0, 0, "hv1", "hv3"}, {1, 2, "hv1", "hv3"}, {1, 4, "hv1", "hv3"}};
static const struct test_move second_move = {0, 2, "hv1", "hv4"};

static struct plan *add_first_plan(struct world *w, enum work_kind kind, enum obstacle obstacle)
{
    if (obstacle == SLOW)
        w->slowness[0] = 70000;
    struct plan *p = add_approved_plan(w, "first", kind, first_moves, ARRAY_SIZE(first_moves));
    if (obstacle != WAITING)
        start_plan(w, p);
    if (obstacle == PAUSED)
        command_plan(w, "pause", p);
    world_run(w, obstacle == RESTING ? 20000 : 2000);
    return p;
}

static bool second_goes_first(enum work_kind first, enum work_kind second, enum obstacle obstacle)
{
    return obstacle == WAITING || obstacle == PAUSED || work_get(second)->never_waits ||
           work_get(second)->priority < work_get(first)->priority;
}

static void set_kind(struct plan_body *body, enum work_kind kind)
{
    replace_copy(&body->class, work_get(kind)->class);
    body->emergency = kind == WORK_EMERGENCY;
    body->urgent = kind == WORK_RELIEF;
    body->vm_power = kind == WORK_VM_POWER;
    assert_int_equal(work_kind_of(body), kind);
}

/* The plans are relabelled, because the voters accept some kinds only with a request or a loss. */
static void claims_follow_the_table(void **state _unused_)
{
    for (enum obstacle obstacle = 0; obstacle < OBSTACLES; obstacle++) {
        WITH_RULES(rules_for[obstacle]);
        WITH_WORLD(1);
        struct plan *first = add_first_plan(&w, WORK_SAFETY, obstacle);
        struct plan *second = add_approved_plan(&w, "second", WORK_SAFETY, &second_move, 1);
        const struct voter *leader = &w.voters[w.leader];
        const struct step step = {.now = {.mono = w.now, .wall = wall(&w)}, .conf = &leader->conf};
        const struct arbiter a =
            planning_get_arbiter(leader_get_planning(leader->d), &step, leader->view, leader->st);
        for (enum work_kind x = 0; x < WORK_KINDS; x++)
            for (enum work_kind y = 0; y < WORK_KINDS; y++) {
                set_kind(first->body, x);
                set_kind(second->body, y);
                const struct plan *blocker = second_goes_first(x, y, obstacle) ? NULL : first;
                assert_ptr_equal(claims_find_against_plan(&a, second->body).holder, blocker);
                assert_ptr_equal(claims_find_against_action(&a, second, second->body->moves).holder,
                                 blocker);
            }
    }
}

static void run_pair(enum work_kind x, enum work_kind y, enum obstacle obstacle)
{
    WITH_RULES(rules_for[obstacle]);
    WITH_WORLD(x * 1000 + y * 10 + obstacle);
    const struct plan *first = add_first_plan(&w, x, obstacle);
    const struct plan *second = add_approved_plan(&w, "second", y, &second_move, 1);
    if ((x + y + obstacle) % 2 == 1)
        elect(&w, 1);
    RUN_UNTIL(&w, 40000, second->state == S(SUCCEEDED));
    bool goes_first = second_goes_first(x, y, obstacle);
    CHECK(w.vm_at[2] == (goes_first ? 3 : 0), "%s after %s: vm2 is on %s", work_get(y)->name,
          work_get(x)->name, host_names[w.vm_at[2]]);

    /* The first plan then completes with its original approval. */
    test_rules = NULL;
    if (obstacle == PAUSED)
        command_plan(&w, "resume", first);
    RUN_UNTIL(&w, 3 * MINUTE, plan_state_ended(first->state));
    CHECK(first->state == S(SUCCEEDED), "%s: %s", plan_state_name(first->state), first->reason);
    assert_int_equal(plan_item_state(&first->items[1]), goes_first ? A(SKIPPED) : A(SUCCEEDED));
    assert_int_equal(w.starts, 3);
}

static void urgent_work_overtakes_and_the_rest_completes(void **state _unused_)
{
    for (enum work_kind x = 0; x < WORK_KINDS; x++)
        for (enum work_kind y = 0; y < WORK_KINDS; y++) {
            if (work_get(x)->approval != APPROVAL_USER || work_get(y)->approval != APPROVAL_USER)
                continue;
            if (x == WORK_VM_POWER || y == WORK_VM_POWER)
                continue; /* these plans migrate no VM */
            for (enum obstacle obstacle = 0; obstacle < OBSTACLES; obstacle++)
                run_pair(x, y, obstacle);
        }
}

static void voters_refuse_a_second_permit_for_a_vm(void **state _unused_)
{
    WITH_WORLD(2);
    const struct test_move other = {0, 0, "hv1", "hv4"};
    add_first_plan(&w, WORK_OPTIMISE, SLOW);
    const struct plan *urgent = add_approved_plan(&w, "second", WORK_EMERGENCY, &other, 1);
    start_plan(&w, urgent);
    assert_int_equal(apply_entry(&w, test_permit(wall(&w), urgent, "s1-0", w.term, 1)),
                     ERR_CONFLICT);
}

static void an_emergency_stops_a_held_vm_but_does_not_migrate_it(void **state _unused_)
{
    WITH_WORLD(4);
    char uuid[UUID_SIZE];
    struct err err;
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:s, s:s, s:i}", "type", "hold", "vm", "vm0", "uuid", test_uuid(0, uuid),
                  "seconds", 600));
    const struct admin *admin = state_admin(leaders_state(&w));
    const struct plan_body body = {
        .class = "thermal", .policy = "cool", .emergency = true, .vm_power = true};
    struct plan_move move = {
        .type = PLAN_SHUTDOWN, .vm = "vm0", .uuid = uuid, .from = "hv1", .to = "hv1"};
    assert_ok(admin_check_move(admin, &body, &move, wall(&w) + 1, wall(&w), &err), &err);
    assert_int_equal(admin_check_move(admin, &body, &move, wall(&w) - 1, wall(&w), &err),
                     -ERR_CANCELLED);
    move.type = PLAN_MIGRATE;
    assert_int_equal(admin_check_move(admin, &body, &move, wall(&w) + 1, wall(&w), &err),
                     -ERR_CANCELLED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(claims_follow_the_table),
        cmocka_unit_test(urgent_work_overtakes_and_the_rest_completes),
        cmocka_unit_test(voters_refuse_a_second_permit_for_a_vm),
        cmocka_unit_test(an_emergency_stops_a_held_vm_but_does_not_migrate_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
