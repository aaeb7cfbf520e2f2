/* Moves that another manager carries out, in the acting world: hv2 holds the credentials. Whatever
 * goes wrong, the manager is asked once, no domain is touched (do_job), and the end that is told is
 * the true one (check_ends). */
#include "tests/unit/agent/core/execution/acting_world.h"

#define HOLDER 1
#define BOOKS_MS 4000 /* after the hypervisors, until the manager is through */

static const char *const holders[] = {"hv2", "hv3"}; /* the second only where a test says so */
static const char *const their_names[HOSTS] = {"hv1.cloud", "hv2.cloud", "hv3.cloud"};

/* Behaves as Nova does: an order has no id, and a second one would be a second migration. */
static struct cloud {
    struct {
        int host;
        char key[33]; /* of its last order; "": none */
        int to;
        msec queued_until, through_at;
        bool begun, aborted;
    } vms[VMS];

    msec away_until, busy_until, queue_ms;
    enum err_code begin_says; /* UNKNOWN: it is taken on, and the answer lost */
    bool drops;               /* the order never arrives */
    bool goes_on;             /* it is taken on, whatever is said */
    bool fails_check;         /* after it was taken on */
    unsigned orders, aborts, forces;
} cloud;

static int their_index(const char *name)
{
    for (int i = 0; i < HOSTS; i++)
        if (strcmp(their_names[i], name) == 0)
            return i;
    fail_msg("the manager has no host %s", name);
    return -1;
}

static Skein__ManagerFacts *cloud_facts(struct world *w)
{
    Skein__ManagerHost hosts[HOSTS], *host_list[HOSTS];
    Skein__ManagerVm vms[VMS], *vm_list[VMS];
    Skein__VmDetail details[VMS];
    Skein__ManagerFacts facts = SKEIN__MANAGER_FACTS__INIT;
    for (int i = 0; i < HOSTS; i++) {
        skein__manager_host__init(host_list[i] = &hosts[i]);
        hosts[i].name = (char *)their_names[i];
    }
    for (int i = 0; i < VMS; i++) {
        skein__manager_vm__init(vm_list[i] = &vms[i]);
        skein__vm_detail__init(vms[i].vm = &details[i]);
        details[i].uuid = w->uuids[i];
        vms[i].host = (char *)their_names[cloud.vms[i].host];
        if (cloud.vms[i].key[0] != '\0' && cloud.vms[i].through_at == 0)
            vms[i].busy = (char *)"migrating";
    }
    facts.hosts = host_list;
    facts.n_hosts = HOSTS;
    facts.vms = vm_list;
    facts.n_vms = VMS;
    return (Skein__ManagerFacts *)codec_copy(&facts.base);
}

static bool is_journaled(struct world *w, const char *key)
{
    _cleanup_(freep) char *wanted = xasprintf("carriage:%s", key);
    for (size_t i = 0; i < w->hosts[HOLDER].n_journal; i++)
        if (strcmp(w->hosts[HOLDER].journal[i].key, wanted) == 0)
            return true;
    return false;
}

static void cloud_begin(struct world *w, int vm, const struct manager_move *move, struct err *err)
{
    if (!is_journaled(w, move->key) || strcmp(move->mark, "mark") != 0)
        WORLD_FAIL(w, "%s: asked for before the journal says so", vm_names[vm]);
    if (strcmp(cloud.vms[vm].key, move->key) == 0)
        WORLD_FAIL(w, "%s: asked for twice", vm_names[vm]);
    cloud.orders++;
    if (cloud.begin_says != ERR_OK)
        err_set(err, cloud.begin_says, "the cloud says no");
    bool refused = cloud.begin_says != ERR_OK && cloud.begin_says != ERR_UNKNOWN;
    if (cloud.drops || (refused && !cloud.goes_on))
        return;
    memcpy(cloud.vms[vm].key, move->key, sizeof move->key);
    cloud.vms[vm].to = their_index(move->to);
    cloud.vms[vm].queued_until = w->now + cloud.queue_ms;
    cloud.vms[vm].through_at = 0;
    cloud.vms[vm].begun = cloud.vms[vm].aborted = false;
}

/* What it does by itself, whether anybody asks or not. */
static void cloud_works(struct world *w)
{
    for (int i = 0; i < VMS; i++) {
        typeof(&cloud.vms[0]) vm = &cloud.vms[i];
        if (vm->key[0] == '\0' || w->now < vm->queued_until || vm->through_at != 0)
            continue;
        if (!vm->begun && !vm->aborted && !cloud.fails_check) {
            struct hv_job job = {0};
            memcpy(job.move.uuid, w->uuids[i], UUID_SIZE);
            snprintf(job.move.to, sizeof job.move.to, "%s", host_names[vm->to]);
            migrate_begin(w, vm->host, UINT_MAX, &job); /* no agent's life hears of its end */
            vm->begun = true;
        } else if (migration_of(w, i) == NULL) {
            vm->through_at = w->now + BOOKS_MS;
            vm->host = w->doms[vm->host][i].state == SKEIN__VM_STATE__VM_RUNNING &&
                               w->doms[vm->host][i].present
                           ? vm->host
                           : vm->to;
        }
    }
}

static Skein__CarryPhase cloud_phase(const struct world *w, int i, const char *key)
{
    if (strcmp(cloud.vms[i].key, key) != 0)
        return SKEIN__CARRY_PHASE__CARRY_NONE;
    if (cloud.vms[i].through_at == 0 || w->now < cloud.vms[i].through_at)
        return cloud.vms[i].begun ? SKEIN__CARRY_PHASE__CARRY_RUNS
                                  : SKEIN__CARRY_PHASE__CARRY_WAITS;
    return cloud.vms[i].host == cloud.vms[i].to ? SKEIN__CARRY_PHASE__CARRY_DONE
                                                : SKEIN__CARRY_PHASE__CARRY_FAILED;
}

static void cloud_abort(struct world *w, int vm)
{
    struct migration *m = migration_of(w, vm);
    cloud.aborts++;
    cloud.vms[vm].aborted = true;
    cloud.vms[vm].queued_until = 0;
    if (m != NULL) {
        m->aborted = true;
        m->ends = MIN(m->ends, w->now + 100);
    }
}

static void cloud_call(struct world *w, const struct manager_call *call, struct hv_result *ret)
{
    int vm = vm_index(w, call->move.uuid);
    if (w->now < cloud.away_until) {
        err_set(&ret->err, ERR_UNAVAILABLE, "the cloud does not answer");
    } else if (call->verb == MANAGER_LOOK) {
        ret->facts = cloud_facts(w);
    } else if (call->verb == MANAGER_PREPARE) {
        if (w->now < cloud.busy_until || cloud.vms[vm].host != their_index(call->move.from))
            err_set(&ret->err, ERR_CONFLICT, "it is being resized");
        snprintf(ret->carried.text, sizeof ret->carried.text, "mark");
    } else if (call->verb == MANAGER_BEGIN) {
        cloud_begin(w, vm, &call->move, &ret->err);
    } else if (call->verb == MANAGER_FOLLOW) {
        assert_string_equal(call->move.mark, "mark");
        ret->carried.phase = cloud_phase(w, vm, call->move.key);
        snprintf(ret->carried.text, sizeof ret->carried.text, "no valid host");
    } else if (call->verb == MANAGER_ABORT) {
        cloud_abort(w, vm);
    } else {
        cloud.forces++;
    }
}

static void go(struct world *w, msec duration)
{
    for (msec end = w->now + duration; w->now < end;) {
        cloud_works(w);
        run(w, 100);
    }
}

/* As attempt_init() has it, the VMs being the manager's. */
static void managed_init_as(struct attempt *t, unsigned deadline_s, const char *mode)
{
    static Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    attempt_init_as(t, deadline_s, mode);
    cloud = (struct cloud){.vms = {{.host = 0}, {.host = 0}, {.host = 1}, {.host = 2}}};
    t->w.manager = cloud_call;
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &t->w.hosts[i];
        agent_down(&t->w, h);
        h->own.capability = &capability;
        h->conf.action_timeout = 600000;
        h->conf.manager = (struct node_manager){
            .name = "OpenStack Nova", .holders = holders, .n_holders = 1, .every = 2000};
        agent_up(h);
    }
    go(&t->w, 2000);
}

static void managed_init(struct attempt *t)
{
    managed_init_as(t, 0, NULL);
}

static void start(struct attempt *t)
{
    send_start(&t->w, 1, "hv1", &t->permit, &t->body, t->approvals, t->n_approvals, false);
}

static void until_ordered(struct attempt *t)
{
    start(t);
    for (int i = 0; i < 50 && cloud.orders == 0; i++)
        go(&t->w, 100);
    assert_int_equal(cloud.orders, 1);
}

static struct exec_item action_of(const struct attempt *t)
{
    struct exec_item item;
    assert_int_equal(exec_count(t->w.hosts[0].exec), 1);
    exec_item(t->w.hosts[0].exec, 0, &item);
    return item;
}

static void ends(struct attempt *t, enum exec_state state, const char *words, unsigned orders)
{
    struct exec_item item = action_of(t);
    if (item.state != state || strstr(item.message, words) == NULL)
        fail_msg("%s \"%s\" wanted, got %s \"%s\"", exec_state_name(state), words,
                 exec_state_name(item.state), item.message);
    assert_int_equal(cloud.orders, orders);
    assert_int_equal(cloud.forces, 0);
    attempt_done(t);
}

static void it_ends_when_the_manager_is_through(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    t.w.fate_forced = true;
    t.w.force_fate = FATE_LEAVES_DEFINITION; /* which is the manager's to remove */
    until_ordered(&t);
    while (cloud.vms[1].through_at == 0 || t.w.now < cloud.vms[1].through_at) {
        assert_true(action_of(&t).active);
        go(&t.w, 100);
    }
    go(&t.w, 3000);
    ends(&t, EXEC_DONE, "", 1);
}

static void refusals_end_it(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.begin_says = ERR_CONFLICT;
    start(&t);
    go(&t.w, 5000);
    ends(&t, EXEC_UNDONE, "the cloud says no", 1);

    managed_init(&t);
    cloud.begin_says = ERR_CONFLICT;
    cloud.goes_on = true;
    start(&t);
    go(&t.w, 15000);
    ends(&t, EXEC_DONE, "the VM was migrated despite an error: the cloud says no", 1);

    managed_init(&t);
    cloud.fails_check = true;
    start(&t);
    go(&t.w, 15000);
    ends(&t, EXEC_UNDONE, "OpenStack Nova: no valid host", 1);
}

static void a_lost_answer_is_looked_into(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.begin_says = ERR_UNKNOWN;
    start(&t);
    go(&t.w, 20000);
    ends(&t, EXEC_DONE, "", 1);

    managed_init(&t);
    cloud.begin_says = ERR_UNKNOWN;
    cloud.drops = true;
    start(&t);
    go(&t.w, 55000);
    assert_true(action_of(&t).active);
    go(&t.w, 15000);
    ends(&t, EXEC_UNDONE, "has no record of the migration request", 1);
}

static void what_the_manager_is_busy_with_is_waited_for(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.busy_until = t.w.now + 5000;
    start(&t);
    go(&t.w, 25000);
    ends(&t, EXEC_DONE, "", 1);

    managed_init(&t);
    cloud.busy_until = t.w.now + 15000; /* longer than the permit is good */
    start(&t);
    go(&t.w, 25000);
    ends(&t, EXEC_UNDONE, "it is being resized", 0);
}

/* While it is queued the VM runs where it was: that proves nothing. */
static void silence_is_no_end(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.queue_ms = 200000;
    until_ordered(&t);
    cloud.away_until = t.w.now + 230000;
    go(&t.w, 199000);
    assert_true(action_of(&t).active);
    go(&t.w, 20000);
    ends(&t, EXEC_DONE, "manager has not confirmed", 1);

    managed_init(&t);
    until_ordered(&t);
    cloud.away_until = t.w.now + 60000;
    go(&t.w, 59000);
    assert_true(action_of(&t).active);
    go(&t.w, 5000);
    assert_string_equal(action_of(&t).message, "");
    ends(&t, EXEC_DONE, "", 1);
}

static void room_is_kept_while_it_is_queued(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.queue_ms = 100000; /* five times a reservation's life */
    until_ordered(&t);
    go(&t.w, 99000);
    assert_int_equal(reserve_count(t.w.hosts[2].reserve), 1);
    go(&t.w, 20000);
    assert_int_equal(reserve_count(t.w.hosts[2].reserve), 0);
    ends(&t, EXEC_DONE, "", 1);
}

static void what_may_be_queued_is_aborted_however_late(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.queue_ms = 900000;
    until_ordered(&t);
    cloud.away_until = t.w.now + 800000;
    go(&t.w, 10000);
    agent_down(&t.w, &t.w.hosts[HOLDER]);
    t.w.hosts[HOLDER].up_at = t.w.now + 785000;
    go(&t.w, 780000);
    assert_int_equal(action_of(&t).state, EXEC_NEEDS_OPERATOR);
    go(&t.w, 130000);
    assert_false(cloud.vms[1].begun);
    ends(&t, EXEC_UNDONE, "the VM is now only on hv1", 1);
}

/* The one that was chosen dies before it is asked, and stays away. */
static void another_holder_tells_that_nothing_is_queued(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    for (int i = 0; i < HOSTS; i++) {
        agent_down(&t.w, &t.w.hosts[i]);
        t.w.hosts[i].conf.manager.n_holders = 2;
        agent_up(&t.w.hosts[i]);
    }
    go(&t.w, 1000);
    agent_down(&t.w, &t.w.hosts[HOLDER]);
    t.w.hosts[HOLDER].up_at = t.w.now + 1000000;
    start(&t);
    go(&t.w, 760000);
    ends(&t, EXEC_UNDONE, "the VM is now only on hv1", 0);
}

static void a_cancel_aborts_it(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    t.w.fate_forced = true;
    t.w.force_fate = FATE_STUCK;
    until_ordered(&t);
    go(&t.w, 100000); /* nothing is sent, and nobody minds */
    assert_int_equal(cloud.aborts, 0);
    commit_envelope(&t.w, "anna", "cancel");
    go(&t.w, 15000);
    assert_int_equal(action_of(&t).code, ERR_CANCELLED);
    ends(&t, EXEC_UNDONE, "cancelled", 1);
}

static void a_deadline_aborts_it_and_postcopy_forces_it(void **state)
{
    (void)state;
    struct attempt t;
    managed_init_as(&t, 20, NULL);
    t.w.fate_forced = true;
    t.w.force_fate = FATE_STUCK;
    start(&t);
    go(&t.w, 35000);
    ends(&t, EXEC_UNDONE, "its deadline of 20 s has passed", 1);

    managed_init_as(&t, 0, "postcopy");
    t.w.fate_forced = true;
    t.w.force_fate = FATE_STUCK;
    start(&t);
    go(&t.w, 29000);
    assert_int_equal(cloud.forces, 0);
    go(&t.w, 5000);
    assert_true(cloud.forces > 0 && cloud.aborts == 0);
    attempt_done(&t);
}

/* It had answered that it verifies the move, and has nothing of it on its disk. */
static void a_holder_that_forgot_is_told_again(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.busy_until = t.w.now + 2500;
    start(&t);
    go(&t.w, 2000);
    agent_down(&t.w, &t.w.hosts[HOLDER]);
    agent_up(&t.w.hosts[HOLDER]);
    go(&t.w, 25000);
    ends(&t, EXEC_DONE, "", 1);
}

/* That it knows of no such move does not prove that there was none. */
static void a_holder_without_its_journal_decides_nothing(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    until_ordered(&t);
    struct host *holder = &t.w.hosts[HOLDER];
    agent_down(&t.w, holder);
    holder->up_at = INT64_MAX;
    go(&t.w, 30000);
    size_t written = holder->n_journal;
    holder->n_journal = 0;
    agent_up(holder);
    holder->n_journal = written;
    go(&t.w, 10000);
    ends(&t, EXEC_DONE, "", 1);
}

/* Source and holder die after each of their writes. */
static void restarts_ask_no_second_time(void **state)
{
    (void)state;
    struct attempt t;
    unsigned moved = 0;
    for (int host = 0; host <= HOLDER; host++)
        for (unsigned writes = 1; writes <= 6; writes++) {
            managed_init(&t);
            t.w.crashes = host;
            t.w.only_crash_after = writes;
            start(&t);
            go(&t.w, 80000);
            assert_true(cloud.orders <= 1);
            assert_int_equal(exec_active(t.w.hosts[0].exec), 0);
            if (cloud.orders == 1)
                assert_int_equal(action_of(&t).state, EXEC_DONE);
            moved += cloud.orders;
            attempt_done(&t);
        }
    assert_in_range(moved, 6, 11);
}

static void send_carry(struct attempt *t, int from, int vm, Skein__CarryWish wish)
{
    Skein__VmDetail detail = SKEIN__VM_DETAIL__INIT;
    Skein__Reserve move = SKEIN__RESERVE__INIT;
    Skein__Carry carry = SKEIN__CARRY__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    size_t len;
    detail.uuid = t->w.uuids[vm];
    move.has_body = carry.has_wish = request.has_id = 1;
    move.body = t->body;
    move.approvals = t->approvals;
    move.n_approvals = t->n_approvals;
    move.permit = &t->permit;
    move.vm = &detail;
    carry.move = &move;
    carry.wish = wish;
    request.id = ++t->w.planner_token << OWNER_BITS | OWNER_LEADER;
    request.kind_case = SKEIN__REQUEST__KIND_CARRY;
    request.carry = &carry;
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = &request;
    _cleanup_(freep) uint8_t *data = codec_pack(&frame.base, &len);
    post(&t->w, from, HOLDER, data, len);
    go(&t->w, 500);
}

static void never_asked(struct attempt *t, int from, int vm, enum err_code code)
{
    send_carry(t, from, vm, SKEIN__CARRY_WISH__WISH_MOVE);
    go(&t->w, 15000);
    assert_int_equal(t->w.last_reply.code, code);
    assert_int_equal(t->w.audits_refused, code != ERR_OK);
    assert_int_equal(cloud.orders, 0);
    attempt_done(t);
}

static void the_holder_believes_no_source(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    replace_approval(&t, envelope(&t.w, "anna", TRUST_APPROVER, "approve", CLUSTER, true,
                                  WORLD_WALL + 86400000));
    never_asked(&t, 0, 1, ERR_DENIED);

    managed_init(&t);
    never_asked(&t, 2, 1, ERR_DENIED); /* another host's permit */

    managed_init(&t);
    never_asked(&t, 0, 0, ERR_INVALID); /* another VM */

    managed_init(&t);
    t.permit.destination = (char *)"hv2";
    never_asked(&t, 0, 1, ERR_DENIED);

    managed_init(&t);
    go(&t.w, 10000);
    never_asked(&t, 0, 1, ERR_EXPIRED);

    managed_init(&t);
    t.id[0] ^= 1; /* no voter knows it */
    never_asked(&t, 0, 1, ERR_OK);
}

static void only_the_source_steers_it_and_within_the_plan(void **state)
{
    (void)state;
    struct attempt t;
    managed_init(&t);
    cloud.queue_ms = 5000;
    until_ordered(&t);
    go(&t.w, 500);
    send_carry(&t, 2, 1, SKEIN__CARRY_WISH__WISH_ABORT);
    assert_int_equal(t.w.last_reply.code, ERR_DENIED);
    send_carry(&t, 0, 1, SKEIN__CARRY_WISH__WISH_FORCE); /* no post-copy was approved */
    go(&t.w, 25000);
    assert_int_equal(cloud.aborts, 0);
    ends(&t, EXEC_DONE, "", 1);
}

static void vms_of_a_manager_that_is_not_configured_stay(void **state)
{
    (void)state;
    struct attempt t;
    attempt_init(&t);
    cloud = (struct cloud){0};
    t.w.manager = cloud_call;
    go(&t.w, 3500);
    start(&t);
    go(&t.w, 3000);
    ends(&t, EXEC_UNDONE, "MANAGED", 0);

    managed_init(&t);
    agent_down(&t.w, &t.w.hosts[2]);
    t.w.hosts[2].conf.manager = (struct node_manager){0};
    agent_up(&t.w.hosts[2]);
    start(&t);
    go(&t.w, 5000);
    ends(&t, EXEC_UNDONE, "OTHER_MANAGER", 0);
}

/* Messages are lost, doubled and late, and agents die, while the whole plan is carried out. */
static void with_every_fault(void **state)
{
    (void)state;
    unsigned orders = 0;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct attempt t;
        managed_init(&t);
        t.w.seed = t.w.rng = seed;
        t.w.no_planner = false;
        t.w.faults = t.w.fate_forced = true;
        t.w.force_fate = seed % 3 == 0 ? FATE_FAILS : FATE_MOVES;
        go(&t.w, 90000);
        t.w.faults = false;
        go(&t.w, 240000);
        for (int i = 0; i < HOSTS; i++)
            if (exec_active(t.w.hosts[i].exec) > 0)
                WORLD_FAIL(&t.w, "%s has an action that does not end", host_names[i]);
        orders += cloud.orders;
        attempt_done(&t);
    }
    assert_true(orders >= 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ends_when_the_manager_is_through),
        cmocka_unit_test(refusals_end_it),
        cmocka_unit_test(a_lost_answer_is_looked_into),
        cmocka_unit_test(what_the_manager_is_busy_with_is_waited_for),
        cmocka_unit_test(silence_is_no_end),
        cmocka_unit_test(room_is_kept_while_it_is_queued),
        cmocka_unit_test(what_may_be_queued_is_aborted_however_late),
        cmocka_unit_test(another_holder_tells_that_nothing_is_queued),
        cmocka_unit_test(a_cancel_aborts_it),
        cmocka_unit_test(a_deadline_aborts_it_and_postcopy_forces_it),
        cmocka_unit_test(a_holder_that_forgot_is_told_again),
        cmocka_unit_test(a_holder_without_its_journal_decides_nothing),
        cmocka_unit_test(restarts_ask_no_second_time),
        cmocka_unit_test(the_holder_believes_no_source),
        cmocka_unit_test(only_the_source_steers_it_and_within_the_plan),
        cmocka_unit_test(vms_of_a_manager_that_is_not_configured_stay),
        cmocka_unit_test(with_every_fault),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
