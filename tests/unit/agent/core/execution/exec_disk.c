/* A disk of a VM that stays goes to another pool: copied, switched, and the old file removed; ended
 * by people, by a full pool, by a copy that does not get on; taken up by an agent that died. */
#include "agent/core/execution/action.h"
#include "tests/unit/agent/core/execution/acting_world.h"

static char *request_text(const char *parameters, const char *to)
{
    json_t *e =
        json_pack("{s:s, s:i, s:s, s:b, s:I, s:{s:s, s:s, s:s, s:s, s:o}}", "person", "otto",
                  "roles", TRUST_OPERATOR, "cluster", CLUSTER, "forged", 0, "expires",
                  (json_int_t)(WORLD_WALL + 86400000), "command", "type", "migrate", "vm", "vm2",
                  "uuid", "UUID", "to", to, "parameters", json_loads(parameters, 0, NULL));
    char *text = json_dumps(e, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(e);
    return text;
}

/* otto's request, with the VM's UUID in it. */
static char *ask(const struct world *w, const char *parameters)
{
    _cleanup_(freep) char *text = request_text(parameters, "hv1");
    char *at = strstr(text, "\"UUID\"");
    return xasprintf("%.*s\"%s\"%s", (int)(at - text), text, w->uuids[1], at + 6);
}

#define HOW "{\"mode\":\"storage\",\"disks\":[\"vda\"],\"pool\":\"fast\"}"

static void commit_request(struct world *w, const char *text)
{
    Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    put.has_envelope = 1;
    put.envelope = (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
    entry.kind_case = SKEIN__ENTRY__KIND_ENVELOPE;
    entry.envelope = &put;
    commit_surely(w, &entry, "request");
}

/* The plan that answers the only request; false: the voters refuse it. */
static bool commit_answer(struct world *w)
{
    Skein__RequestRecord *const *requests;
    Skein__PlanPut put = SKEIN__PLAN_PUT__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    struct err err = {0};
    assert_int_equal(state_requests(w->hosts[w->leader].state, &requests), 1);
    put.id = w->plan;
    put.digest = w->digest;
    put.has_body = put.has_state = put.has_expires_at_ms = 1;
    put.body = (ProtobufCBinaryData){w->body_len, (uint8_t *)w->body};
    put.state = SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL;
    put.expires_at_ms = (uint64_t)(WORLD_WALL + w->now + 86400000);
    put.author = (char *)(uintptr_t) "otto";
    put.request = requests[0]->nonce;
    entry.kind_case = SKEIN__ENTRY__KIND_PLAN;
    entry.plan = &put;
    return commit(w, &entry, &err);
}

static void disk_init(struct attempt *t)
{
    *t = (struct attempt){0};
    struct world *w = &t->w;
    world_init(w, 11);
    w->no_planner = true;
    w->disk.moves = true;
    free(w->body);
    make_body(w);
    run(w, 2000);
    char *asked = ask(w, HOW);
    commit_request(w, asked);
    assert_true(commit_answer(w));
    commit_envelope(w, "anna", "approve");
    commit_change(w, SKEIN__PLAN_STATE__PLAN_ONGOING);
    t->permit = make_permit(w, plan_item(the_plan(w), "a2"), t->id);
    assert_true(commit_permit(w, &t->permit));
    t->body = (ProtobufCBinaryData){w->body_len, xmemdup(w->body, w->body_len)};
    char *yes =
        envelope(w, "anna", TRUST_APPROVER, "approve", CLUSTER, false, WORLD_WALL + 86400000);
    t->approvals[0] = (ProtobufCBinaryData){strlen(yes), (uint8_t *)yes};
    t->approvals[1] = (ProtobufCBinaryData){strlen(asked), (uint8_t *)asked};
    t->n_approvals = 2;
}

static void start(struct attempt *t)
{
    send_start(&t->w, 1, "hv1", &t->permit, &t->body, t->approvals, t->n_approvals, false);
}

static const struct action *the_action(const struct attempt *t)
{
    const struct exec *e = t->w.hosts[0].exec;
    assert_int_equal(e->n, 1);
    return e->actions[0];
}

static void it_is_copied_switched_and_tidied(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    start(&t);
    run(&t.w, 20000);
    const struct action *a = the_action(&t);
    assert_int_equal(a->state, EXEC_DONE);
    assert_int_equal(a->record->transferred_mib, 100);
    assert_non_null(strstr(a->record->evidence, "vda is at its new location"));
    assert_int_equal(t.w.disk.begun, 1);
    assert_int_equal(t.w.disk.switched, 1);
    assert_string_equal(t.w.disk.removed, "/old/x");
    assert_non_null(strstr(t.w.disk.copy, "vm2-vda-"));
    assert_int_equal(t.w.migrate_calls[1], 0);
    attempt_done(&t);
}

static void one_that_is_not_there_is_said_at_once(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    t.w.disk.missing = true;
    start(&t);
    run(&t.w, 3000);
    const struct action *a = the_action(&t);
    assert_int_equal(a->state, EXEC_UNDONE);
    assert_string_equal(a->record->code, "NOT_FOUND");
    assert_int_equal(t.w.disk.begun, 0);
    attempt_done(&t);
}

/* In whatever state its agent dies: nothing is begun twice, and it comes to the same end. */
static void a_restart_takes_it_up(void **state)
{
    (void)state;
    for (msec after = 500; after <= 16000; after += 500) {
        struct attempt t;
        disk_init(&t);
        t.w.disk.slow = true;
        start(&t);
        run(&t.w, after);
        agent_down(&t.w, &t.w.hosts[0]);
        t.w.hosts[0].up_at = t.w.now + 2000;
        run(&t.w, 60000);
        assert_true(t.w.disk.begun <= 1);
        if (t.w.disk.begun == 0) /* it died before: a new permit may begin it */
            assert_int_equal(exec_count(t.w.hosts[0].exec), 0);
        else
            assert_int_equal(the_action(&t)->state, EXEC_DONE);
        assert_int_equal(t.w.disk.place, t.w.disk.begun == 0 ? HV_DISK_OLD : HV_DISK_NEW);
        attempt_done(&t);
    }
}

static void people_can_end_it(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    t.w.disk.stuck = true;
    start(&t);
    run(&t.w, 5000);
    assert_int_equal(the_action(&t)->state, EXEC_RUNNING);
    commit_envelope(&t.w, "anna", "cancel");
    run(&t.w, 20000);
    assert_int_equal(the_action(&t)->state, EXEC_UNDONE);
    assert_string_equal(the_action(&t)->record->code, "CANCELLED");
    assert_int_equal(t.w.disk.place, HV_DISK_OLD);
    assert_string_equal(t.w.disk.removed, "the copy");
    attempt_done(&t);
}

static void what_does_not_get_on_is_ended(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    t.w.disk.stuck = true;
    start(&t);
    run(&t.w, t.w.hosts[0].conf.action_timeout + 30000);
    assert_int_equal(the_action(&t)->state, EXEC_UNDONE);
    assert_string_equal(the_action(&t)->record->code, "TIMEOUT");
    assert_string_equal(t.w.disk.removed, "the copy");
    attempt_done(&t);
}

static void a_full_pool_leaves_it_where_it_was(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    t.w.disk.full = true;
    start(&t);
    run(&t.w, 30000);
    assert_int_equal(the_action(&t)->state, EXEC_UNDONE);
    assert_int_equal(t.w.disk.switched, 0);
    assert_string_equal(t.w.disk.removed, "the copy");
    attempt_done(&t);
}

/* Its hypervisor is away in the middle: nothing is concluded from silence. */
static void silence_is_waited_for(void **state)
{
    (void)state;
    struct attempt t;
    disk_init(&t);
    t.w.disk.slow = true;
    start(&t);
    run(&t.w, 5000);
    msec patience = t.w.hosts[0].conf.action_timeout;
    t.w.hosts[0].libvirt_down_until = t.w.now + patience - 5000;
    run(&t.w, patience - 6000);
    assert_int_equal(the_action(&t)->state, EXEC_RUNNING);
    run(&t.w, 30000);
    assert_int_equal(the_action(&t)->state, EXEC_DONE);
    attempt_done(&t);
}

/* A copy runs, and its hypervisor has said nothing for so long that it needs an operator. */
static void fall_silent(struct attempt *t)
{
    disk_init(t);
    t->w.disk.slow = true;
    start(t);
    run(&t->w, 5000);
    msec patience = t->w.hosts[0].conf.action_timeout;
    t->w.hosts[0].libvirt_down_until = t->w.now + patience + 30000;
    run(&t->w, patience + 20000);
    assert_int_equal(the_action(t)->state, EXEC_NEEDS_OPERATOR);
}

/* For ever is too long; and when it speaks again the VM is free for other plans. */
static void silence_ends_with_an_operator(void **state)
{
    (void)state;
    struct attempt t;
    fall_silent(&t);
    t.w.disk.place = HV_DISK_OLD;
    run(&t.w, 40000);
    assert_int_equal(the_action(&t)->state, EXEC_UNDONE);
    assert_non_null(strstr(the_action(&t)->record->message,
                           "the disk is at its old location; the action "
                           "previously needed an operator: the hypervisor"));
    attempt_done(&t);
}

/* It is still known for a disk's copy, and which. */
static void a_restart_keeps_what_needs_an_operator(void **state)
{
    (void)state;
    struct attempt t;
    fall_silent(&t);
    agent_down(&t.w, &t.w.hosts[0]);
    t.w.disk.place = HV_DISK_NEW;
    run(&t.w, 40000);
    assert_int_equal(the_action(&t)->state, EXEC_DONE);
    assert_non_null(strstr(the_action(&t)->record->message, "may still exist: /old/x;"));
    attempt_done(&t);
}

/* Who asked for the VM to move did not ask for its disk to; nor to another pool. */
static void only_what_was_asked_for(void **state)
{
    (void)state;
    static const char *const others[] = {
        "{\"mode\":\"precopy\"}",
        "{\"mode\":\"storage\",\"disks\":[\"vda\"],\"pool\":\"slow\"}",
        "{\"mode\":\"storage\",\"disks\":[\"vdb\"],\"pool\":\"fast\"}",
    };
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        struct attempt t;
        disk_init(&t);
        free(t.approvals[1].data);
        char *asked = ask(&t.w, others[i]);
        t.approvals[1] = (ProtobufCBinaryData){strlen(asked), (uint8_t *)asked};
        start(&t);
        run(&t.w, 10000);
        assert_int_equal(t.w.last_reply.code, ERR_DENIED);
        assert_int_equal(t.w.disk.begun, 0);
        attempt_done(&t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_copied_switched_and_tidied),
        cmocka_unit_test(one_that_is_not_there_is_said_at_once),
        cmocka_unit_test(a_restart_takes_it_up),
        cmocka_unit_test(people_can_end_it),
        cmocka_unit_test(what_does_not_get_on_is_ended),
        cmocka_unit_test(a_full_pool_leaves_it_where_it_was),
        cmocka_unit_test(silence_is_waited_for),
        cmocka_unit_test(silence_ends_with_an_operator),
        cmocka_unit_test(a_restart_keeps_what_needs_an_operator),
        cmocka_unit_test(only_what_was_asked_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
