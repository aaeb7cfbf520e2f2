/* The whole acting side under random schedules, and each journal write as a place to die. */
#include "agent/core/base/copy_verdict.h"
#include "agent/core/execution/action.h"
#include "agent/core/execution/proof.h"
#include "agent/core/execution/rekey_guard.h"
#include "tests/unit/agent/core/execution/acting_world.h"

static bool all_ended(struct world *w)
{
    struct plan *p = the_plan(w);
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (!plan_action_ended(plan_item_state(&p->items[i])))
            return false;
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];
        if (!h->up || exec_active(h->exec) > 0)
            return false;
        for (size_t k = 0; k < exec_count(h->exec); k++) {
            struct exec_item item;
            exec_item(h->exec, k, &item);
            if (!item.reported)
                return false;
        }
    }
    return true;
}

/* No faults any more: within bounded time everything has ended and nothing is held. */
static void heal_and_end(struct world *w)
{
    w->faults = false;
    memset(w->cut_until, 0, sizeof w->cut_until);
    for (int i = 0; i < HOSTS; i++)
        w->hosts[i].libvirt_down_until = 0;
    for (int i = 0; i < 60 && !all_ended(w); i++)
        run(w, 10000);
    if (!all_ended(w)) {
        struct plan *p = the_plan(w);
        for (size_t i = 0; i < p->body->n_moves; i++)
            if (!plan_action_ended(plan_item_state(&p->items[i])))
                WORLD_FAIL(w, "action %s has not ended: %s", p->items[i].move->id,
                           plan_action_name(plan_item_state(&p->items[i])));
        WORLD_FAIL(w, "something has not ended or is not reported");
    }
    for (size_t i = 0; i < ARRAY_SIZE(w->migrations); i++) /* what hung for good lets go */
        if (w->migrations[i].active) {
            w->migrations[i].aborted = true;
            w->migrations[i].fate = FATE_FAILS;
        }
    run(w, 90000);
    for (int i = 0; i < HOSTS; i++)
        if (reserve_count(w->hosts[i].reserve) > 0)
            WORLD_FAIL(w, "%s: a reservation stays", host_names[i]);
}

static void one_schedule(uint64_t seed, unsigned tally[EXEC_STATE_COUNT])
{
    struct world w;
    world_init(&w, seed);
    if (seed % 4 == 0)
        world_set_deadline(&w, 5);
    for (int i = 0; i < HOSTS; i++)
        w.hosts[i].skew = between(&w, -400, 400);
    w.vm_mib = chance(&w, 500) ? VM_MIB : VM_MIB / 2;
    for (int i = 0; i < HOSTS; i++) {
        w.hosts[i].conf.limit_inflow = (unsigned)between(&w, 1, 3);
        w.hosts[i].conf.limit_outflow = (unsigned)between(&w, 1, 2);
    }
    run(&w, 2000);
    world_begin(&w);
    w.faults = true;
    bool cancel = chance(&w, 300);
    run(&w, between(&w, 500, 20000));
    if (cancel)
        commit_envelope(&w, "bert", "cancel");
    run(&w, between(&w, 1000, 60000));
    heal_and_end(&w);
    for (int i = 0; i < VMS; i++)
        if (w.ended[i])
            tally[w.end_state[i]]++;
    world_done(&w);
}

/* Seeds that once found something. */
static void schedules_that_once_failed(void **state)
{
    (void)state;
    unsigned tally[EXEC_STATE_COUNT] = {0};
    one_schedule(889, tally); /* a slow release took the reservation of the action's second try */
}

static void random_schedules_keep_the_invariants(void **state)
{
    (void)state;
    unsigned tally[EXEC_STATE_COUNT] = {0};
    const char *only = getenv("SKEIN_TEST_SEED"), *many = getenv("SKEIN_TEST_RUNS");
    uint64_t from = only != NULL ? strtoull(only, NULL, 10) : 1;
    uint64_t n = only != NULL ? 1 : many != NULL ? strtoull(many, NULL, 10) : 150;
    for (uint64_t seed = from; seed < from + n; seed++)
        one_schedule(seed, tally);
    if (only != NULL)
        return;
    print_message("ended: %u done, %u undone, %u need an operator\n", tally[EXEC_DONE],
                  tally[EXEC_UNDONE], tally[EXEC_NEEDS_OPERATOR]);
    assert_true(tally[EXEC_DONE] > 0 && tally[EXEC_UNDONE] > 0 && tally[EXEC_NEEDS_OPERATOR] > 0);
}

static void a_quiet_day_moves_what_fits(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 1);
    run(&w, 2000);
    world_begin(&w);
    run(&w, 120000);
    assert_true(all_ended(&w));
    assert_int_equal(w.end_state[1], EXEC_DONE);
    assert_true(w.doms[2][1].present && !w.doms[0][1].present);
    /* hv2 takes vm1 or vm4, not both: capacity at the destination, whatever the plan says */
    assert_int_equal((w.end_state[0] == EXEC_DONE) + (w.end_state[3] == EXEC_DONE), 1);
    world_done(&w);
}

static unsigned running_from(const struct exec *e)
{
    unsigned n = 0;
    for (size_t i = 0; i < e->n; i++)
        n += e->actions[i]->state == EXEC_RUNNING;
    return n;
}

/* Whoever is alone has all that his host allows its migrations. */
static void migrations_share_what_their_host_allows(void **state)
{
    (void)state;
    unsigned seen[3] = {0};
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct world w;
        world_init(&w, seed);
        w.vm_mib = VM_MIB / 2; /* there is room for all: two leave at once */
        w.hosts[0].conf.limit_mib_s = 100;
        run(&w, 2000);
        world_begin(&w);
        for (int i = 0; i < 1200; i++) {
            run(&w, 50);
            const struct exec *e = w.hosts[0].exec;
            unsigned n = running_from(e);
            assert_in_range(n, 0, 2);
            for (size_t k = 0; k < e->n; k++)
                if (e->actions[k]->state == EXEC_RUNNING)
                    seen[n] += e->actions[k]->move.bandwidth_mib_s == 100 / n;
        }
        world_done(&w);
    }
    assert_true(seen[1] > 0 && seen[2] > 0);
}

/* Returns the settings with which a migration that was planned with zstd starts. */
static struct hv_move start_with_zstd(uint32_t host_limit_mib_s)
{
    struct world w;
    struct hv_move move = {0};
    world_init(&w, 1);
    w.hosts[0].conf.limit_mib_s = host_limit_mib_s;
    run(&w, 2000);
    world_begin(&w);
    for (int i = 0; i < 20000 && move.bandwidth_mib_s == 0; i++) {
        const struct exec *e = w.hosts[0].exec;
        for (size_t k = 0; k < e->n; k++)
            if (e->actions[k]->state == EXEC_RUNNING)
                move = e->actions[k]->move;
            else
                e->actions[k]->move.how.zstd_level = 1;
        run(&w, 1);
    }
    world_done(&w);
    return move;
}

static void zstd_keeps_the_bandwidth_limit_of_the_host(void **state _unused_)
{
    struct hv_move fast = start_with_zstd(100), slow = start_with_zstd(3);
    assert_int_equal(fast.how.zstd_level, 1);
    assert_int_equal(fast.bandwidth_mib_s, 90);
    assert_int_equal(slow.how.zstd_level, 0);
    assert_int_equal(slow.bandwidth_mib_s, 3);
}

/* The migration is alone on its host, so its share never changes. */
static unsigned count_tune_calls(uint32_t host_limit_mib_s)
{
    struct world w;
    world_init(&w, 1);
    w.hosts[0].conf.limit_mib_s = host_limit_mib_s;
    w.hosts[0].conf.limit_outflow = 1;
    run(&w, 2000);
    world_begin(&w);
    run(&w, 120000);
    assert_int_equal(w.end_state[1], EXEC_DONE);
    unsigned n = w.tune_calls[1];
    world_done(&w);
    return n;
}

static void a_bandwidth_share_is_set_again_when_the_data_begins(void **state _unused_)
{
    assert_int_equal(count_tune_calls(100), 1);
    assert_int_equal(count_tune_calls(0), 0);
}

static const struct action *action_of(const struct world *w, int vm)
{
    for (int i = 0; i < HOSTS; i++)
        for (size_t k = 0; k < w->hosts[i].exec->n; k++)
            if (w->hosts[i].exec->actions[k]->record->uuid != NULL &&
                vm_index((struct world *)(uintptr_t)w,
                         w->hosts[i].exec->actions[k]->record->uuid) == vm)
                return w->hosts[i].exec->actions[k];
    return NULL;
}

/* The source takes down what it is like, the destination compares: what is set up otherwise is
 * told, another definition wants an operator. */
static void what_changed_by_the_move_is_told(void **state)
{
    (void)state;

    static const struct {
        const char *becomes, *kind, *told;
        enum exec_state end;
    } days[] = {
        {"virtio", "set", "", EXEC_DONE},
        {"e1000", "set", "changed by the migration: card was virtio, is e1000", EXEC_DONE},
        {"e1000", "def", "the definition has changed: card was virtio, is e1000",
         EXEC_NEEDS_OPERATOR},
    };

    for (size_t i = 0; i < ARRAY_SIZE(days); i++) {
        struct world w;
        world_init(&w, 1);
        w.becomes = days[i].becomes;
        w.becomes_kind = days[i].kind;
        run(&w, 2000);
        world_begin(&w);
        run(&w, 60000);
        assert_int_equal(w.end_state[1], days[i].end);
        assert_true(w.doms[2][1].present);
        const struct action *a = action_of(&w, 1);
        assert_non_null(a);
        assert_non_null(strstr(a->record->evidence, days[i].told));
        if (days[i].end == EXEC_DONE && days[i].told[0] != '\0')
            assert_string_equal(a->record->message, days[i].told);
        w.becomes = "virtio"; /* somebody puts it right */
        run(&w, 15000);
        assert_int_equal(a->state, EXEC_DONE);
        if (days[i].end == EXEC_NEEDS_OPERATOR)
            assert_string_equal(
                a->record->message,
                "the VM is now only on hv3; the action previously needed an operator: the "
                "VM was migrated, but its definition on the destination differs from the original");
        assert_int_equal(a->record->n_before, 0); /* it has served */
        world_done(&w);
    }
}

/* A destination that cannot say what the VM is like has not said that it is as before. */
static void what_is_not_compared_still_needs_an_operator(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 1);
    w.becomes = "e1000";
    w.becomes_kind = "def";
    run(&w, 2000);
    world_begin(&w);
    run(&w, 60000);
    const struct action *a = action_of(&w, 1);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    w.silent_on_cards = true;
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    world_done(&w);
}

static void lost_image_needs_an_operator_until_it_is_saved(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    w.becomes = "virtio";
    w.becomes_kind = "def";
    w.has_lost_image = true;
    run(&w, 2000);
    world_begin(&w);
    run(&w, 60000);
    const struct action *a = action_of(&w, 1);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    assert_string_equal(a->record->cause, CAUSE_LOST_IMAGE);
    assert_non_null(strstr(a->record->message, "do not shut the VM down"));
    w.has_lost_image = false; /* the image's file system hangs */
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    w.has_verified_image = true;
    w.running_reason = "booted"; /* on another file */
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    w.running_reason = HV_REASON_MIGRATED;
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(a->state, EXEC_DONE);
    world_done(&w);
}

/* The source has noticed the deleted copy, but the destination cannot examine the VM. */
static void lost_image_needs_no_confirmation(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    w.becomes = "virtio";
    w.becomes_kind = "def";
    w.silent_on_cards = w.fate_forced = true;
    w.force_fate = FATE_MOVES_SAYS_FAILED;
    w.error_cause = CAUSE_LOST_IMAGE;
    w.running_reason = HV_REASON_MIGRATED;
    run(&w, 2000);
    world_begin(&w);
    run(&w, 60000);
    assert_int_equal(action_of(&w, 1)->state, EXEC_NEEDS_OPERATOR);
    w.silent_on_cards = false; /* like 0.6.0, it compares the definition but not the images */
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(action_of(&w, 1)->state, EXEC_NEEDS_OPERATOR);
    w.has_verified_image = true;
    run(&w, EXEC_WATCH_EVERY + 5000);
    assert_int_equal(action_of(&w, 1)->state, EXEC_DONE);
    world_done(&w);
}

static const struct action *copy_disks(struct world *w, Skein__CopyVerdict writing,
                                       Skein__CopyVerdict arrived)
{
    w->fate_forced = true;
    w->force_fate = FATE_MOVES;
    w->proof.is_awaited = true;
    w->proof.writing = writing;
    w->proof.arrived = arrived;
    run(w, 2000);
    world_begin(w);
    run(w, 30000);
    return action_of(w, 1);
}

static void originals_wait_for_the_proof(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    const struct action *a = copy_disks(&w, COPY_VERDICT(INTACT), COPY_VERDICT(PENDING));
    assert_int_equal(a->state, EXEC_SETTLE);
    assert_int_equal(w.proof.n_taken, 0);
    w.proof.arrived = COPY_VERDICT(INTACT);
    run(&w, 5000);
    assert_int_equal(a->state, EXEC_DONE);
    assert_int_equal(w.proof.n_taken, 1);
    assert_int_equal(w.proof.taken, COPY_VERDICT(INTACT));
    world_done(&w);
}

static void end_of_a_comparison_is_polled_more_often(void **state _unused_)
{
    struct hv_progress p = {.is_comparing = true,
                            .copy_stage = COPY_STAGE(WRITING),
                            .checked_bytes = (uint64_t)4000 << 20,
                            .elapsed_ms = 4000,
                            .remaining_mib = 600};
    assert_int_equal(proof_choose_poll_period(&p), EXEC_PROGRESS_EVERY);
    p.remaining_mib = 400;
    assert_int_equal(proof_choose_poll_period(&p), 50);
    p.copy_stage = COPY_STAGE(NONE); /* no proof follows a prepared copy */
    assert_int_equal(proof_choose_poll_period(&p), EXEC_PROGRESS_EVERY);
}

static void originals_stay_without_a_proof(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    w.proof.is_unsupported = true;
    const struct action *a = copy_disks(&w, COPY_VERDICT(INTACT), COPY_VERDICT(INTACT));
    assert_int_equal(a->state, EXEC_DONE);
    assert_int_equal(w.proof.taken, COPY_VERDICT(UNPROVEN));
    assert_non_null(strstr(a->record->message, "the original disks stay"));
    world_done(&w);
}

static void damaged_copy_never_succeeds(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    w.becomes = "virtio";
    w.becomes_kind = "def";
    w.has_verified_image = true; /* QEMU has the truncated file open */
    w.running_reason = HV_REASON_MIGRATED;
    const struct action *a = copy_disks(&w, COPY_VERDICT(INTACT), COPY_VERDICT(DAMAGED));
    run(&w, (msec)3 * EXEC_WATCH_EVERY);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    assert_string_equal(a->record->cause, CAUSE_DAMAGED_COPY);
    assert_int_equal(w.proof.taken, COPY_VERDICT(DAMAGED));
    world_done(&w);
}

/* Nobody knows whether it has them: it is asked again, and check_ends() sees that it has. */
static void a_vm_gets_its_disks_back_before_its_move_ends(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 1);
    w.fate_forced = true;
    w.force_fate = FATE_FAILS_DISKLESS;
    w.resumes_lost = 1;
    run(&w, 2000);
    world_begin(&w);
    run(&w, 60000);
    assert_int_equal(w.resumes_lost, 0);
    assert_int_equal(w.end_state[1], EXEC_UNDONE);
    assert_false(w.doms[0][1].diskless);
    world_done(&w);
}

/* Dies right after the k-th journal write of the source, for every k, with every fate. */
static void death_at_every_journal_write(void **state)
{
    (void)state;
    for (int fate = 0; fate < FATES; fate++)
        for (unsigned k = 1; k <= 12; k++) {
            struct world w;
            world_init(&w, (uint64_t)fate * 100 + k);
            w.force_fate = (enum fate)fate;
            w.fate_forced = true;
            run(&w, 2000);
            w.only_crash_after = k;
            world_begin(&w);
            run(&w, 60000);
            heal_and_end(&w);
            if (w.migrate_calls[1] > 0 && fate_moves((enum fate)fate))
                assert_int_equal(w.end_state[1], EXEC_DONE);
            world_done(&w);
        }
}

static void run_until_state(struct world *w, enum exec_state want)
{
    for (int i = 0; i < 600; i++) {
        struct exec_item item;
        for (size_t k = 0; k < exec_count(w->hosts[0].exec); k++) {
            exec_item(w->hosts[0].exec, k, &item);
            if (item.state == want)
                return;
        }
        run(w, 100);
    }
    fail_msg("state %s was never seen", exec_state_name(want));
}

/* The plan is begun, and hv1 comes to this state. */
static void begin(struct world *w, enum exec_state want)
{
    run(w, 2000);
    world_begin(w);
    run_until_state(w, want);
}

/* That host's agent dies, and is away for so long. */
static void agent_away(struct world *w, int host, msec away)
{
    agent_down(w, &w->hosts[host]);
    w->hosts[host].up_at = w->now + away;
}

static void a_migration_is_aborted_only_after_its_last_advance(void **state _unused_)
{
    struct world w;
    world_init(&w, 7);
    w.fate_forced = true;
    w.force_fate = FATE_STUCK;
    begin(&w, EXEC_RUNNING);
    msec timeout = w.hosts[0].conf.action_timeout;
    w.advances_until = w.now + 4 * timeout;
    run(&w, 5 * timeout - 2000);
    assert_int_equal(w.abort_calls, 0);
    run(&w, 5000);
    assert_true(w.abort_calls > 0);
    world_done(&w);
}

static void a_migration_at_the_tls_budget_is_repeated_in_parallel(void **state _unused_)
{
    struct attempt t;
    attempt_init(&t);
    t.w.fate_forced = true;
    t.w.force_fate = FATE_STUCK;
    t.w.advances_until = t.w.now + 60000;
    t.w.tls_records = REKEY_RECORD_BUDGET;
    t.w.tries_again = true;
    send_start(&t.w, 1, "hv1", &t.permit, &t.body, t.approvals, t.n_approvals, false);
    run(&t.w, 15000);
    const struct exec *e = t.w.hosts[0].exec;
    assert_string_equal(e->actions[0]->record->code, "HYPERVISOR");
    assert_string_equal(e->actions[0]->record->cause, CAUSE_TLS_KEY_UPDATE);
    t.w.migrate_calls[1] = 0;
    attempt_permit(&t);
    send_start(&t.w, 1, "hv1", &t.permit, &t.body, t.approvals, t.n_approvals, false);
    run(&t.w, 10000);
    assert_int_equal(e->actions[0]->state, EXEC_RUNNING);
    assert_true(e->actions[0]->move.how.parallel >= 2);
    attempt_done(&t);
}

static void a_stopping_agent_aborts_a_migration_on_one_connection(void **state _unused_)
{
    for (int is_parallel = 0; is_parallel < 2; is_parallel++) {
        struct attempt t;
        attempt_init(&t);
        t.w.fate_forced = true;
        t.w.force_fate = FATE_STUCK;
        t.w.advances_until = t.w.now + 60000;
        send_start(&t.w, 1, "hv1", &t.permit, &t.body, t.approvals, t.n_approvals, false);
        run(&t.w, 10000);
        struct host *h = &t.w.hosts[0];
        struct action *a = h->exec->actions[0];
        assert_int_equal(a->state, EXEC_RUNNING);
        a->move.how.parallel = is_parallel ? 2 : 0;
        struct effects out = {0};
        struct step s = step_of(&t.w, h, &out);
        exec_leave(h->exec, &s);
        perform(&t.w, h, &out);
        run(&t.w, 1000);
        assert_int_equal(t.w.abort_calls, is_parallel ? 0 : 1);
        attempt_done(&t);
    }
}

static void cancel_works_in_every_state(void **state)
{
    (void)state;

    static const enum exec_state where[] = {EXEC_CONFIRM, EXEC_RUNNING, EXEC_SETTLE};

    for (size_t i = 0; i < ARRAY_SIZE(where); i++) {
        struct world w;
        world_init(&w, 7);
        w.fate_forced = true;
        w.force_fate = where[i] == EXEC_SETTLE ? FATE_FAILS : FATE_STUCK;
        run(&w, 2000);
        world_begin(&w);
        if (where[i] == EXEC_CONFIRM) /* hv1 gets no voter's word */
            w.cut_until[1][0] = w.cut_until[2][0] = w.now + 4000;
        run_until_state(&w, where[i]);
        commit_envelope(&w, "bert", "cancel");
        msec before = w.now;
        while (!all_ended(&w) && w.now - before < 60000)
            run(&w, 100);
        assert_true(all_ended(&w));
        assert_true(w.now - before < 40000);
        assert_true(w.doms[0][0].present && w.doms[0][1].present);
        world_done(&w);
    }
}

/* Our job has failed, the destination does not answer, and a person moves the VM by hand. */
static void a_job_that_a_person_began_is_left_alone(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 7);
    w.fate_forced = true;
    w.force_fate = FATE_FAILS;
    begin(&w, EXEC_RUNNING);
    for (int i = 1; i < HOSTS; i++) {
        w.hosts[i].libvirt_down_until = w.now + 20000;
        w.cut_until[0][i] = w.cut_until[i][0] = w.now + 20000;
    }
    run_until_state(&w, EXEC_SETTLE);
    run(&w, 11000);
    w.doms[0][0].job = w.doms[0][1].job = true;
    commit_envelope(&w, "bert", "cancel");
    run(&w, 6000);
    assert_int_equal(w.abort_calls, 0);
    w.doms[0][0].job = w.doms[0][1].job = false;
    run(&w, 30000);
    assert_true(all_ended(&w));
    world_done(&w);
}

/* hv1's agent dies as soon as vm2's move to hv3 runs, and is away for so long. */
static void die_while_it_moves(struct world *w, enum fate fate, msec away)
{
    world_init(w, 3);
    w->fate_forced = true;
    w->force_fate = fate;
    run(w, 2000);
    world_begin(w);
    for (int i = 0; i < 600 && !w->doms[0][1].job; i++)
        run(w, 100);
    assert_true(w->doms[0][1].job);
    agent_away(w, 0, away);
}

/* vm2's own job has ended, and a person's begins; cancelled, before hv1's agent is back. */
static void a_person_moves_it(struct world *w, int to)
{
    assert_false(w->doms[0][1].job);
    w->doms[0][1].job = true;
    w->doms[0][1].job_began = w->now;
    w->doms[to][1] = (struct dom){.present = true, .state = SKEIN__VM_STATE__VM_INCOMING};
    commit_envelope(w, "bert", "cancel");
    run(w, 20000);
    assert_non_null(w->hosts[0].exec);
    assert_int_equal(w->abort_calls, 0);
    w->doms[0][1].job = false;
    w->doms[to][1] = (struct dom){0};
    run(w, 30000);
    assert_true(all_ended(w));
    world_done(w);
}

/* It began when ours may have, and goes elsewhere; or where ours went, and began too late. */
static void a_restarted_agent_leaves_a_persons_job_alone(void **state)
{
    (void)state;
    struct world w;
    die_while_it_moves(&w, FATE_FAILS, 12000);
    run(&w, 10000);
    a_person_moves_it(&w, 1);
    die_while_it_moves(&w, FATE_FAILS, 42000);
    run(&w, 40000);
    a_person_moves_it(&w, 2);
}

static void a_restarted_agent_aborts_its_own_job(void **state)
{
    (void)state;
    struct world w;
    die_while_it_moves(&w, FATE_STUCK, 40000);
    commit_envelope(&w, "bert", "cancel");
    run(&w, 50000);
    assert_true(w.abort_calls > 0);
    heal_and_end(&w);
    assert_int_equal(w.end_state[1], EXEC_UNDONE);
    world_done(&w);
}

static void an_agent_that_died_adopts_its_job(void **state)
{
    (void)state;
    for (int silent = 0; silent < 2; silent++) {
        struct world w;
        die_while_it_moves(&w, FATE_STUCK, 0);
        w.silent_on_age = silent;
        run(&w, 1000);
        run_until_state(&w, EXEC_ADOPTED);
        for (size_t i = 0; i < ARRAY_SIZE(w.migrations); i++)
            w.migrations[i].fate = FATE_MOVES;
        heal_and_end(&w);
        assert_int_equal(w.end_state[1], EXEC_DONE);
        world_done(&w);
    }
}

static void the_report_has_the_time_before_the_first_data(void **state _unused_)
{
    struct attempt t = {0};
    attempt_init(&t);
    t.w.fate_forced = true;
    t.w.force_fate = FATE_STUCK;
    t.w.no_data_until = INT64_MAX;
    send_start(&t.w, 1, "hv1", &t.permit, &t.body, t.approvals, t.n_approvals, false);
    for (int i = 0; i < 100 && !t.w.doms[0][1].job; i++)
        run(&t.w, 100);
    t.w.no_data_until = t.w.now + 3000;
    run(&t.w, 6000);
    t.w.no_data_until = INT64_MAX; /* libvirt reports no data after the switchover either */
    run(&t.w, 2000);
    const struct step step = {.conf = &t.w.hosts[0].conf};
    assert_in_range(action_report(t.w.hosts[0].exec->actions[0], &step).setup_ms, 2900, 3700);
    attempt_done(&t);
}

static void an_order_still_on_its_way_is_waited_for(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 3);
    w.order_delay = 900; /* written to the hypervisor's socket; then the agent dies */
    begin(&w, EXEC_RUNNING);
    agent_away(&w, 0, 0);
    heal_and_end(&w);
    assert_int_equal(w.end_state[1], EXEC_DONE);
    world_done(&w);
}

static void a_silent_destination_is_asked_through_its_hypervisor(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 4);
    begin(&w, EXEC_RUNNING);
    for (int i = 1; i < HOSTS; i++) {
        agent_away(&w, i, 3600000);
    }
    run(&w, 20000);
    for (size_t k = 0; k < exec_count(w.hosts[0].exec); k++) { /* what began has ended */
        struct exec_item item;
        exec_item(w.hosts[0].exec, k, &item);
        assert_true(item.state != EXEC_RUNNING && item.state != EXEC_SETTLE);
    }
    assert_true(w.ended[0] || w.ended[1]);
    for (int i = 0; i < 2; i++)
        assert_true(!w.ended[i] || w.end_state[i] == EXEC_DONE);
    world_done(&w);
}

/* What is left of a post-copy that broke goes on only where there is a copy to send it to. */
static void a_broken_postcopy_needs_its_destination(void **state)
{
    (void)state;

    static const struct {
        bool present;
        Skein__VmState state;
        enum settled want;
    } there[] = {
        {true, SKEIN__VM_STATE__VM_RUNNING, SETTLED_BROKEN},
        {true, SKEIN__VM_STATE__VM_PAUSED, SETTLED_BROKEN},
        {true, SKEIN__VM_STATE__VM_INCOMING, SETTLED_BROKEN},
        {true, SKEIN__VM_STATE__VM_STOPPED, SETTLED_LOST},
        {true, SKEIN__VM_STATE__VM_CRASHED, SETTLED_LOST},
        {false, SKEIN__VM_STATE__VM_STOPPED, SETTLED_LOST},
    };

    Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT;
    record.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    for (size_t i = 0; i < ARRAY_SIZE(there); i++) {
        struct action a = {.record = &record, .journaled = true};
        a.here = (struct glance){.done = true,
                                 .known = true,
                                 .seen = {.present = true,
                                          .state = SKEIN__VM_STATE__VM_PAUSED,
                                          .persistent = true,
                                          .job = true}};
        snprintf(a.here.seen.reason, sizeof a.here.seen.reason, "%s", HV_REASON_POSTCOPY_FAILED);
        a.there = (struct glance){.done = true,
                                  .known = true,
                                  .seen = {.present = there[i].present, .state = there[i].state}};
        assert_int_equal(settle_decide(&a), there[i].want);
    }
}

static void lose_destinations(struct world *w, bool unlocked)
{
    world_init(w, 4);
    begin(w, EXEC_RUNNING);
    for (size_t k = 0; k < w->hosts[0].exec->n; k++) {
        w->hosts[0].exec->actions[k]->move.unlocked = unlocked;
        w->hosts[0].exec->actions[k]->move.how.storage = MIGRATE_STORAGE_ALL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(w->migrations); i++)
        w->migrations[i].fate = FATE_FAILS;
    for (int i = 1; i < HOSTS; i++) {
        agent_away(w, i, 3600000);
        w->hosts[i].libvirt_down_until = w->now + 3600000;
    }
    run(w, 60000);
    assert_true(w->ended[0] || w->ended[1]);
}

/* It is not said to have moved, nor waited for for ever: it runs here. Where nothing keeps the
 * destination from letting it run there, too, when it comes back, a person has to see to that. */
static void a_destination_that_is_gone_ends_the_attempt(void **state)
{
    (void)state;
    for (int unlocked = 0; unlocked < 2; unlocked++) {
        struct world w;
        lose_destinations(&w, unlocked);
        for (size_t k = 0; k < exec_count(w.hosts[0].exec); k++) {
            struct exec_item item;
            exec_item(w.hosts[0].exec, k, &item);
            if (item.started_at_ms == 0)
                continue;
            assert_int_equal(item.state, unlocked ? EXEC_NEEDS_OPERATOR : EXEC_UNDONE);
            assert_int_equal(strstr(item.message, "without disk locks") != NULL, unlocked);
            assert_int_equal(strstr(item.message, "incomplete disk copy that remains on") != NULL,
                             !unlocked);
            assert_non_null(strstr(item.evidence, "hv1: running, defined;"));
            assert_non_null(strstr(item.evidence, "not known ("));
        }
        world_done(&w);
    }
}

static void the_table_of_transitions_has_no_way_back(void **state)
{
    (void)state;
    for (int to = 0; to < EXEC_STATE_COUNT; to++) {
        assert_false(exec_transition_allowed(EXEC_DONE, (enum exec_state)to));
        assert_false(exec_transition_allowed(EXEC_UNDONE, (enum exec_state)to));
        assert_int_equal(exec_transition_allowed(EXEC_NEEDS_OPERATOR, (enum exec_state)to),
                         to == EXEC_DONE || to == EXEC_UNDONE); /* somebody put it right */
        assert_false(exec_transition_allowed((enum exec_state)to, EXEC_CONFIRM));
    }
    assert_false(exec_transition_allowed(EXEC_RUNNING, EXEC_DONE)); /* never without looking */
    assert_false(exec_transition_allowed(EXEC_RUNNING, EXEC_UNDONE));
}

static void the_source_replaces_a_postcopy_that_could_not_recover(void **state _unused_)
{
    struct world w;
    world_init(&w, 4);
    w.mode = "postcopy";
    free(w.body);
    make_body(&w);
    w.vm_mib = 1024;
    begin(&w, EXEC_RESERVE);
    const struct action *a = w.hosts[0].exec->actions[0];
    assert_int_equal(a->move.how.mode, MIGRATE_POSTCOPY);
    Skein__HostCapability upgraded = SKEIN__HOST_CAPABILITY__INIT;
    upgraded.host = a->record->to;
    upgraded.libvirt = (char *)"11.3.0";
    view_capability(w.hosts[0].view, &upgraded, (struct moment){.mono = w.now});
    for (int i = 0; i < 1000 && a->state != EXEC_RUNNING; i++)
        run(&w, 10);
    assert_int_equal(a->state, EXEC_RUNNING);
    assert_int_equal(a->move.how.mode, MIGRATE_PRECOPY);
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_source_replaces_a_postcopy_that_could_not_recover),
        cmocka_unit_test(the_table_of_transitions_has_no_way_back),
        cmocka_unit_test(a_quiet_day_moves_what_fits),
        cmocka_unit_test(migrations_share_what_their_host_allows),
        cmocka_unit_test(a_bandwidth_share_is_set_again_when_the_data_begins),
        cmocka_unit_test(zstd_keeps_the_bandwidth_limit_of_the_host),
        cmocka_unit_test(what_changed_by_the_move_is_told),
        cmocka_unit_test(what_is_not_compared_still_needs_an_operator),
        cmocka_unit_test(lost_image_needs_an_operator_until_it_is_saved),
        cmocka_unit_test(lost_image_needs_no_confirmation),
        cmocka_unit_test(originals_wait_for_the_proof),
        cmocka_unit_test(end_of_a_comparison_is_polled_more_often),
        cmocka_unit_test(originals_stay_without_a_proof),
        cmocka_unit_test(damaged_copy_never_succeeds),
        cmocka_unit_test(a_vm_gets_its_disks_back_before_its_move_ends),
        cmocka_unit_test(cancel_works_in_every_state),
        cmocka_unit_test(a_migration_at_the_tls_budget_is_repeated_in_parallel),
        cmocka_unit_test(a_stopping_agent_aborts_a_migration_on_one_connection),
        cmocka_unit_test(a_migration_is_aborted_only_after_its_last_advance),
        cmocka_unit_test(a_job_that_a_person_began_is_left_alone),
        cmocka_unit_test(an_agent_that_died_adopts_its_job),
        cmocka_unit_test(the_report_has_the_time_before_the_first_data),
        cmocka_unit_test(a_restarted_agent_leaves_a_persons_job_alone),
        cmocka_unit_test(a_restarted_agent_aborts_its_own_job),
        cmocka_unit_test(an_order_still_on_its_way_is_waited_for),
        cmocka_unit_test(a_silent_destination_is_asked_through_its_hypervisor),
        cmocka_unit_test(a_broken_postcopy_needs_its_destination),
        cmocka_unit_test(a_destination_that_is_gone_ends_the_attempt),
        cmocka_unit_test(death_at_every_journal_write),
        cmocka_unit_test(schedules_that_once_failed),
        cmocka_unit_test(random_schedules_keep_the_invariants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
