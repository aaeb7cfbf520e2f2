/* The progress that the API reports, with the real leader, arbiter and driver. */
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "agent/core/api/progress.h"
#include "agent/core/leader/shutdown_proof.h"
#include "agent/core/progress/drains.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/hosts.h"
#include "agent/core/storage/unwanted_copies.h"
#include "proto/json_read.h"
#include "tests/lib/rules.h"

/* hv1 runs vm0, vm2 and vm4, and hv2 the other VMs. hv4 does not vote. */
static const struct test_move departures[] = {
    {0, 0, "hv1", "hv3"}, {1, 2, "hv1", "hv3"}, {2, 4, "hv1", "hv3"}};

static struct {
    const char *code; /* the drain policy refuses every VM with it; NULL: it has nothing to do */
    bool fails;
} policy;

static char *refuse(struct world *w _unused_, const struct evaluation *e, size_t *ret_len,
                    const char **ret_nothing)
{
    bool is_drain = text_is(e->policy, ADMIN_DRAIN_POLICY);
    if (is_drain && policy.fails)
        return NULL;
    if (!is_drain || policy.code == NULL) {
        *ret_nothing = "no host is being drained";
        return NULL;
    }
    json_t *refused = json_array();
    for (int vm = 0; vm < VMS; vm++)
        json_array_append_new(refused, json_pack("{s:s, s:o, s:s}", "code", policy.code, "vm",
                                                 json_sprintf("vm%d", vm), "message", "it is so"));
    _cleanup_json_ json_t *body = json_pack("{s:s, s:s, s:o, s:[]}", "class", "drain", "reason",
                                            "no moves", "refused", refused, "steps");
    char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    *ret_len = strlen(text);
    return text;
}

#define WITH_PROGRESS(seed)                                                                        \
    WITH_WORLD(seed);                                                                              \
    policy.code = NULL;                                                                            \
    policy.fails = false;                                                                          \
    w.worker = refuse

static int ask(struct world *w, const char *query, json_t **ret, struct err *err)
{
    struct voter *leader = &w->voters[w->leader];
    struct step step = {.now = {.mono = w->now, .wall = wall(w)}, .conf = &leader->conf};
    const struct api_context c = {.step = &step,
                                  .view = leader->view,
                                  .state = leader->st,
                                  .duty = leader->d,
                                  .leader = leader->conf.host};
    return api_show_progress(&c, &(struct api_request){.query = query}, ret, err);
}

static json_t *get(struct world *w, const char *query)
{
    json_t *answer = NULL;
    struct err err = {0};
    assert_ok(ask(w, query, &answer, &err), &err);
    return answer;
}

static bool has_code(struct world *w, const char *query, const char *code)
{
    _cleanup_json_ json_t *answer = get(w, query);
    return json_path_equals(answer, "progress.code", code);
}

/* `message` and `remedy` are parts of the texts. If `remedy` is NULL, there must be none. */
static void expect(struct world *w, const char *query, const char *state, const char *code,
                   const char *message, const char *remedy)
{
    _cleanup_json_ json_t *answer = get(w, query);
    _cleanup_(freep) char *text = json_dumps(answer, JSON_COMPACT);
    const json_t *progress = json_at(answer, "progress");
    bool has_remedy = remedy != NULL ? strstr(text_of(progress, "remedy"), remedy) != NULL
                                     : json_is_null(json_at(progress, "remedy"));
    CHECK(json_path_equals(progress, "state", state) && json_path_equals(progress, "code", code),
          "expected %s: %s", code, text);
    CHECK(strstr(text_of(progress, "message"), message) != NULL && has_remedy, "%s", text);
}

#define DRAIN "kind=drain&name=hv1"
#define RESTORE "kind=restore&name=hv1"

static struct plan *drain_with_plan(struct world *w)
{
    order(w, "drain", "hv1");
    return add_approved_plan(w, ADMIN_DRAIN_POLICY, WORK_DRAIN, departures, ARRAY_SIZE(departures));
}

/* The drain, its plan and the arbiter must agree. PLAN in `remedy` stands for the plan's ID. */
static void expect_obstacle(struct world *w, const struct plan *p, const char *state,
                            const char *code, const char *message, const char *remedy)
{
    _cleanup_(freep) char *of_plan = xasprintf("kind=plan&name=%s", p->body->id);
    _cleanup_(freep) char *filled = xasprintf("%.*s%s", (int)strcspn(remedy, "P"), remedy,
                                              ends_with(remedy, "PLAN") ? p->body->id : "");
    RUN_UNTIL(w, 30000, has_code(w, DRAIN, code));
    expect(w, DRAIN, state, code, message, filled);
    expect(w, of_plan, state, code, message, filled);
    _cleanup_json_ json_t *answer = get(w, DRAIN);
    assert_string_equal(text_of(answer, "progress.plan"), p->body->id);
}

/* ---- the arbiter's reasons ---- */

static void a_drain_is_blocked_until_its_plan_is_approved(void **state _unused_)
{
    size_t len;
    WITH_PROGRESS(1);
    order(&w, "drain", "hv1");
    expect(&w, DRAIN, "waiting", "planning", "vm0, vm2, vm4 must still leave hv1", NULL);
    _cleanup_(freep) char *body =
        body_of_kind(ADMIN_DRAIN_POLICY, WORK_DRAIN, NULL, departures, 3, &len);
    assert_int_equal(apply_entry(&w, test_put(wall(&w), body, len, NULL, NULL)), ERR_OK);
    expect_obstacle(&w, newest(&w), "blocked", "approval", "waits for an approval",
                    "run: skein plan approve PLAN");

    approve(&w);
    RUN_UNTIL(&w, 10000, has_code(&w, DRAIN, "running"));
    expect(&w, DRAIN, "running", "running", "vm0 is migrating from hv1 to hv3", NULL);
    RUN_UNTIL(&w, 2 * MINUTE, has_code(&w, DRAIN, "done"));
    expect(&w, DRAIN, "succeeded", "done", "hv1 is drained", NULL);
    assert_int_equal(newest(&w)->state, S(SUCCEEDED));
    for (int vm = 0; vm < VMS; vm++)
        assert_int_not_equal(w.vm_at[vm], 0);
}

static void a_drain_names_a_pause(void **state _unused_)
{
    WITH_PROGRESS(2);
    const struct plan *p = drain_with_plan(&w);
    start_plan(&w, p);
    command_plan(&w, "pause", p);
    expect_obstacle(&w, p, "blocked", "paused", "has paused", "run: skein plan resume PLAN");
}

static void a_drain_names_a_freeze(void **state _unused_)
{
    WITH_PROGRESS(3);
    const struct plan *p = drain_with_plan(&w);
    say(&w, "olga", TRUST_OPERATOR, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 600));
    expect_obstacle(&w, p, "waiting", "frozen", "frozen by olga", "skein cluster unfreeze");
}

static void a_drain_names_its_approval_rule(void **state _unused_)
{
    static const struct {
        const char *rule, *code, *message, *remedy;
    } cases[] = {
        {"\"windows\": [\"03:00-04:00\"]", "window", "outside the time windows",
         "skein plan show PLAN"},
        {"\"notice_seconds\": 600", "window", "notice period", "skein plan show PLAN"},
        {"\"canary\": 1, \"soak_seconds\": 600", "canary", "careful", "skein plan show PLAN"},
        {"\"hook\": \"ask\"", "hook", "does not say yes", "the service behind the hook"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *text = xasprintf("[{\"name\": \"careful\", %s}]", cases[i].rule);
        WITH_RULES(text);
        WITH_PROGRESS(4);
        w.hook_says = text_is(cases[i].code, "hook") ? ERR_UNAVAILABLE : ERR_OK;
        expect_obstacle(&w, drain_with_plan(&w), "waiting", cases[i].code, cases[i].message,
                        cases[i].remedy);
    }
}

static void a_drain_names_the_circuit_breaker(void **state _unused_)
{
    WITH_PROGRESS(5);
    w.faults.failure = 100;
    for (int vm = 0; vm < BREAKER_FAILURES; vm++) {
        const struct test_move move = {0, vm, host_names[vm % 2], host_names[2 + vm / 2 % 2]};
        const struct plan *p = add_approved_plan(&w, "beta", WORK_DRAIN, &move, 1);
        RUN_UNTIL(&w, 2 * MINUTE, plan_state_ended(p->state));
    }
    expect_obstacle(&w, drain_with_plan(&w), "waiting", "breaker", "circuit breaker is open",
                    "fix the cause of the failures");
}

/* The arbiter exempts drains from this limit. */
static void a_plan_names_the_hourly_limit(void **state _unused_)
{
    WITH_PROGRESS(6);
    w.voters[w.leader].conf.limit_per_hour = 2;
    add_approved_plan(&w, "beta", WORK_THERMAL, &(struct test_move){0, 1, "hv2", "hv4"}, 1);
    run_until(&w, S(SUCCEEDED), MINUTE);
    const struct plan *p = add_approved_plan(&w, "beta", WORK_THERMAL, departures, 3);
    _cleanup_(freep) char *query = xasprintf("kind=plan&name=%s", p->body->id);
    expect(&w, query, "waiting", "hourly-limit", "2 VMs an hour", "limits.moves_per_hour");
}

/* The other plan's slow migration is between hv2 and hv4. */
static void start_urgent_plan(struct world *w, const struct test_move *moves, size_t n)
{
    w->slowness[1] = MINUTE;
    add_approved_plan(w, "beta", WORK_EMERGENCY, moves, n);
    RUN_UNTIL(w, 10000, w->starts > 0);
}

static void a_drain_names_a_claim(void **state _unused_)
{
    WITH_PROGRESS(7);
    const struct test_move moves[] = {{0, 1, "hv2", "hv4"}, {1, 0, "hv1", "hv4"}};
    start_urgent_plan(&w, moves, ARRAY_SIZE(moves));
    const char *holder = newest(&w)->body->id;
    expect_obstacle(&w, drain_with_plan(&w), "waiting", "claimed", holder, "skein plan list");
}

static void a_drain_names_a_limit_on_concurrency(void **state _unused_)
{
    WITH_PROGRESS(8);
    start_urgent_plan(&w, &(struct test_move){0, 1, "hv2", "hv3"}, 1);
    expect_obstacle(&w, drain_with_plan(&w), "waiting", "concurrency", "vm0 is held back",
                    "raise that limit");
}

static void a_drain_names_a_source_that_does_not_start(void **state _unused_)
{
    WITH_PROGRESS(9);
    w.held_up = "the permit is from the future";
    expect_obstacle(&w, drain_with_plan(&w), "waiting", "source", w.held_up,
                    "skein plan show PLAN");
}

static void a_drain_names_a_failed_validation(void **state _unused_)
{
    WITH_PROGRESS(10);
    char first[UUID_SIZE], second[UUID_SIZE];
    w.vm_at[1] = 2;
    world_run(&w, 2000);
    const struct plan *p = drain_with_plan(&w);
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:{s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule", "name", "apart",
                  "type", "anti-affinity", "vms", test_uuid(0, first), test_uuid(1, second)));
    expect_obstacle(&w, p, "waiting", "validation", "apart", "skein plan show PLAN");
}

static void a_drain_names_an_absent_destination(void **state _unused_)
{
    WITH_PROGRESS(11);
    world_run(&w, LEADER_UNSEEN_MS);
    w.host_up[2] = false;
    world_run(&w, 11000);
    expect_obstacle(&w, drain_with_plan(&w), "waiting", "host-away",
                    "vm0 waits for hv3, which is unreachable", "the hypervisor on hv3");
}

/* ---- drains without a plan ---- */

static void a_drain_names_the_planners_refusal_at_once(void **state _unused_)
{
    WITH_PROGRESS(20);
    policy.code = "NO_HOST";
    order(&w, "drain", "hv1");
    world_run(&w, 6000);
    expect(&w, DRAIN, "blocked", "unmovable", "3 VMs cannot move for now: vm0, vm2, vm4 (vm0: it",
           "skein drain --dry-run hv1");
    policy.code = "BACKUP";
    world_run(&w, 3000);
    expect(&w, DRAIN, "waiting", "backup", "it is so", "the backup");
    policy.code = "BACK_OFF";
    world_run(&w, 3000);
    expect(&w, DRAIN, "waiting", "back-off", "it is so", "skein report");
    policy.code = "MOVES_PER_HOUR";
    world_run(&w, 3000);
    expect(&w, DRAIN, "waiting", "hourly-limit", "it is so", "raise the limit");
    policy.fails = true;
    world_run(&w, 6000);
    expect(&w, DRAIN, "blocked", "planning-failed", "attempt to index", "skein policy list");
}

static void an_answer_counts_only_for_the_order_and_the_vms_that_it_saw(void **state _unused_)
{
    WITH_PROGRESS(21);
    policy.code = "NO_HOST";
    order(&w, "drain", "hv1");
    world_run(&w, 6000);
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1", "fallback", "skip"));
    expect(&w, DRAIN, "waiting", "planning", "must still leave", NULL);
    world_run(&w, 3000);
    expect(&w, DRAIN, "succeeded", "skipped", "vm0, vm2, vm4", NULL);

    w.vm_at[1] = 0;
    show_host(&w, 0);
    expect(&w, DRAIN, "waiting", "planning", "vm1 must still leave", NULL);
}

static char *propose_departure(struct world *w _unused_, const struct evaluation *e,
                               size_t *ret_len, const char **ret_nothing)
{
    if (text_is(e->policy, ADMIN_DRAIN_POLICY))
        return body_of_kind(e->policy, WORK_DRAIN, e->snapshot_digest, departures, 1, ret_len);
    *ret_nothing = "nothing to do";
    return NULL;
}

static void a_drain_names_the_postponement_of_its_plan(void **state _unused_)
{
    WITH_PROGRESS(26);
    w.slowness[0] = MINUTE;
    const struct plan *rival =
        add_approved_plan(&w, "beta", WORK_EMERGENCY, &(struct test_move){0, 0, "hv1", "hv4"}, 1);
    RUN_UNTIL(&w, 10000, w.starts > 0);
    w.worker = propose_departure;
    order(&w, "drain", "hv2");
    world_run(&w, 6000);
    expect(&w, "kind=drain&name=hv2", "waiting", "claimed", rival->body->id, "skein plan list");
}

static void a_host_that_has_just_failed_is_not_drained(void **state _unused_)
{
    for (int hypervisor = 0; hypervisor <= 1; hypervisor++) {
        WITH_PROGRESS(22);
        world_run(&w, LEADER_UNSEEN_MS);
        w.hypervisor_down[3] = hypervisor;
        w.host_up[3] = hypervisor;
        order(&w, "drain", "hv4");
        expect(&w, "kind=drain&name=hv4", "waiting", "unconfirmed", "hv4 has not confirmed", NULL);
        for (msec end = w.now + 30000; w.now < end; world_tick(&w))
            assert_false(has_code(&w, "kind=drain&name=hv4", "done"));
        expect(&w, "kind=drain&name=hv4", "blocked", "host-silent", "may still be running on hv4",
               "the hypervisor on hv4");
        _cleanup_json_ json_t *answer = get(&w, "kind=drain&name=hv4");
        assert_non_null(
            json_find_object_by_string(json_at(answer, "warnings"), "code", "host-silent"));
        const char *status = leader_idle_reason(w.voters[w.leader].d);
        assert_non_null(strstr(status, "maintenance_drain: the drain of hv4 waits"));
    }
}

static void a_drain_leaves_a_silent_host_in_maintenance(void **state _unused_)
{
    for (int is_upgraded = 0; is_upgraded <= 1; is_upgraded++) {
        WITH_PROGRESS(23);
        order(&w, "maintenance", "hv4");
        world_run(&w, LEADER_UNSEEN_MS);
        w.host_up[3] = false;
        world_run(&w, MINUTE);
        json_t *drain = json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv4", "hv3");
        Skein__Entry *entry = test_said(
            wall(&w), test_envelope("olga", TRUST_OPERATOR, ++w.nonce, wall(&w) + MINUTE, drain));
        if (!is_upgraded)
            test_replay_old_log(leaders_state(&w));
        assert_int_equal(apply_entry(&w, entry), ERR_OK);

        const struct admin *admin = state_admin(leaders_state(&w));
        assert_string_equal(admin_state_name(admin_host_state(admin, "hv3")), "draining");
        assert_string_equal(admin_state_name(admin_host_state(admin, "hv4")),
                            is_upgraded ? "maintenance" : "draining");
        assert_int_equal(has_code(&w, "kind=drain&name=hv4", "done"), is_upgraded);
    }
}

static void several_hosts_show_the_least_advanced_one(void **state _unused_)
{
    WITH_PROGRESS(24);
    policy.code = "NO_HOST";
    order(&w, "drain", "hv3");
    order(&w, "drain", "hv4");
    order(&w, "drain", "hv1");
    world_run(&w, 6000);
    expect(&w, "kind=drain&name=hv3%2Chv4", "succeeded", "done", "hv3, hv4", NULL);
    expect(&w, "kind=drain&name=hv3,hv1,hv4", "blocked", "unmovable", "vm0", "hv1");
    expect(&w, "kind=drain&name=hv1,hv2", "failed", "not-ordered", "hv2", "skein drain --list");
}

static void a_wrong_query_is_refused(void **state _unused_)
{
    WITH_PROGRESS(25);
    json_t *answer = NULL;
    struct err err;
    assert_int_equal(ask(&w, "", &answer, &err), -ERR_INVALID);
    assert_int_equal(ask(&w, "kind=drain", &answer, &err), -ERR_INVALID);
    assert_int_equal(ask(&w, "kind=drain&name=hv1,", &answer, &err), -ERR_INVALID);
    assert_int_equal(ask(&w, "kind=restore&name=hv9", &answer, &err), -ERR_NOT_FOUND);
    assert_int_equal(ask(&w, "kind=plan&name=abc", &answer, &err), -ERR_NOT_FOUND);
}

/* ---- other work ---- */

static void a_restore_succeeds_when_the_vms_are_back_or_held(void **state _unused_)
{
    char uuid[UUID_SIZE];
    WITH_PROGRESS(30);
    drain_with_plan(&w);
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    expect(&w, RESTORE, "failed", "not-ordered", "draining", "skein restore hv1");
    order(&w, "restore", "hv1");
    expect(&w, RESTORE, "waiting", "planning", "vm0, vm2, vm4", NULL);
    world_run(&w, 15000);
    expect(&w, RESTORE, "blocked", "unmovable", "cannot return now", "--no-return hv1");

    add_approved_plan(&w, "beta", WORK_SAFETY,
                      (struct test_move[]){{0, 0, "hv3", "hv1"}, {1, 2, "hv3", "hv1"}}, 2);
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    expect(&w, RESTORE, "blocked", "unmovable", "but vm4 cannot return", "--no-return hv1");
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:s, s:s, s:i}", "type", "hold", "vm", "vm4", "uuid", test_uuid(4, uuid),
                  "seconds", 600));
    world_run(&w, 15000);
    expect(&w, RESTORE, "succeeded", "held", "vm4", "skein vm release");

    w.vm_at[4] = 0; /* with virsh */
    world_run(&w, 2000);
    expect(&w, RESTORE, "succeeded", "done", "hv1 is in service", NULL);
}

static void a_restore_fails_if_its_plan_is_rejected(void **state _unused_)
{
    size_t len;
    WITH_PROGRESS(35);
    order(&w, "drain", "hv1");
    add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN, departures, 1);
    run_until(&w, S(SUCCEEDED), MINUTE);
    order(&w, "restore", "hv1");
    _cleanup_(freep) char *body =
        body_of_kind("", WORK_RESTORE, NULL, &(struct test_move){0, 0, "hv3", "hv1"}, 1, &len);
    assert_int_equal(apply_entry(&w, test_put(wall(&w), body, len, NULL, NULL)), ERR_OK);
    expect(&w, RESTORE, "blocked", "approval", newest(&w)->body->id, "skein plan approve");
    say(&w, "anna", TRUST_APPROVER, test_vote("reject", newest(&w)->body->digest));
    /* The voters do this themselves once they have an inventory, which this world lacks. */
    admin_moved((struct admin *)state_admin(leaders_state(&w)), newest(&w),
                newest(&w)->body->moves);
    expect(&w, RESTORE, "failed", "rejected", "anna", NULL);

    world_run(&w, 1000);
    order(&w, "cordon", "hv1");
    say(&w, "olga", TRUST_OPERATOR,
        json_pack("{s:s, s:[s], s:b}", "type", "restore", "hosts", "hv1", "no_return", true));
    expect(&w, RESTORE, "succeeded", "done", "hv1 is in service", NULL);
}

static void a_restore_without_vms_waits_for_its_host(void **state _unused_)
{
    WITH_PROGRESS(36);
    order(&w, "maintenance", "hv4");
    w.host_up[3] = false;
    world_run(&w, MINUTE);
    order(&w, "restore", "hv4");
    expect(&w, "kind=restore&name=hv4", "blocked", "host-silent", "hv4 is unreachable", "hv4");
    w.host_up[3] = true;
    world_run(&w, 5000);
    expect(&w, "kind=restore&name=hv4", "succeeded", "done", "hv4 is in service", NULL);
}

static void another_drain_withdraws_a_waiting_return(void **state _unused_)
{
    size_t len;
    WITH_PROGRESS(37);
    order(&w, "drain", "hv1");
    add_approved_plan(&w, ADMIN_DRAIN_POLICY, WORK_DRAIN, departures, 1);
    run_until(&w, S(SUCCEEDED), MINUTE);
    order(&w, "restore", "hv1");
    _cleanup_(freep) char *body =
        body_of_kind("", WORK_RESTORE, NULL, &(struct test_move){0, 0, "hv3", "hv1"}, 1, &len);
    Skein__PlanOrigin origin = SKEIN__PLAN_ORIGIN__INIT;
    origin.host = (char *)"hv1";
    Skein__Entry *put = test_put(wall(&w), body, len, NULL, NULL);
    put->plan->origins = xcalloc(1, sizeof *put->plan->origins);
    put->plan->origins[put->plan->n_origins++] = CODEC_COPY(&origin);
    assert_int_equal(apply_entry(&w, put), ERR_OK);
    const struct plan *p = newest(&w);
    world_run(&w, 5000);
    assert_int_equal(p->state, S(PENDING_APPROVAL));
    order(&w, "drain", "hv1");
    world_run(&w, 5000);
    assert_int_equal(p->state, S(SUPERSEDED));
}

/* This world's hosts stop no VM, so the test edits the leader's copy of hv1's report. */
static void a_cluster_shutdown_does_not_wait_for_crashed_domains(void **state _unused_)
{
    WITH_PROGRESS(38);
    say(&w, "anna", TRUST_APPROVER,
        json_pack("{s:s, s:i, s:b, s:b}", "type", "cluster-shutdown", "timeout_seconds", 300,
                  "power_off", false, "force", false));
    world_run(&w, 5000);
    const struct voter *leader = &w.voters[w.leader];
    const struct step step = {.now = {.mono = w.now, .wall = wall(&w)}, .conf = &leader->conf};
    const struct view_host *hv1 = view_find(leader->view, "hv1");
    assert_int_equal(hv1->n_vms, 3);
    for (size_t i = 0; i < hv1->n_vms; i++) {
        ((Skein__VmDetail *)hv1->vms[i])->state = SKEIN__VM_STATE__VM_CRASHED;
        _cleanup_json_ json_t *unconfirmed =
            shutdown_proof_list_unconfirmed_hosts(leader->d, &step, leader->view, leader->st);
        assert_int_equal(json_object_get(unconfirmed, "hv1") != NULL, i + 1 < hv1->n_vms);
    }
}

static void a_wake_up_succeeds_only_when_the_hypervisor_works(void **state _unused_)
{
    WITH_PROGRESS(31);
    w.hypervisor_down[3] = true;
    world_run(&w, 2000);
    assert_false(has_code(&w, "kind=wake&name=hv4", "done"));
    w.hypervisor_down[3] = false;
    world_run(&w, 2000);
    expect(&w, "kind=wake&name=hv4", "succeeded", "done", "hv4 is awake", NULL);
}

static void a_removal_waits_for_the_drain_and_the_revocation(void **state _unused_)
{
    WITH_PROGRESS(33);
    expect(&w, "kind=removal&name=hv3", "failed", "not-ordered", "hv3", NULL);
    order(&w, "maintenance", "hv3");
    order(&w, "maintenance", "hv2");
    expect(&w, "kind=removal&name=hv3", "waiting", "unconfirmed", "hv3", NULL);
    world_run(&w, 3000);
    expect(&w, "kind=removal&name=hv2", "blocked", "unmovable", "vm1", "hv2");
    /* skein host remove revokes a host's certificates as soon as it is only a member. */
    expect(&w, "kind=removal&name=hv3", "blocked", "voter", "hv3", "skein host remove hv3");
    order(&w, "maintenance", "hv4");
    world_run(&w, 3000);
    expect(&w, "kind=removal&name=hv4", "waiting", "member", "hv4", "skein host remove hv4");
    expect(&w, "kind=removal&name=hv9", "succeeded", "done", "not a member", NULL);
}

static void a_preview_warns_of_a_freeze_and_of_the_end_of_maintenance(void **state _unused_)
{
    WITH_PROGRESS(34);
    order(&w, "maintenance", "hv4");
    say(&w, "olga", TRUST_OPERATOR, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 600));
    world_run(&w, 3000);
    const struct voter *leader = &w.voters[w.leader];
    const struct step step = {.now = {.mono = w.now, .wall = wall(&w)}, .conf = &leader->conf};
    const struct progress_context c =
        leader_get_progress_context(leader->d, &step, leader->view, leader->st);
    _cleanup_json_ json_t *warnings = json_array();
    progress_add_preview_warnings(&c, "hv3", warnings); /* no VM has to leave it */
    assert_int_equal(json_array_size(warnings), 0);
    for (int host = 0; host < HOSTS; host++)
        progress_add_preview_warnings(&c, host_names[host], warnings);
    assert_int_equal(json_array_size(warnings), 2);
    assert_string_equal(text_of(json_array_get(warnings, 0), "code"), "frozen");
    assert_string_equal(text_of(json_array_get(warnings, 1), "remedy"),
                        "before you power it off, run: skein host maintenance hv4");
}

static void a_rolling_update_calls_no_healthy_host_unreachable(void **state _unused_)
{
    WITH_PROGRESS(32);
    expect(&w, "kind=roll", "failed", "not-ordered", "no rolling update", NULL);
    say(&w, "ada", TRUST_ADMIN,
        json_pack("{s:s, s:s, s:[s]}", "type", "roll", "program", "patch", "hosts", "hv4"));
    Skein__RollStep step = SKEIN__ROLL_STEP__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    step.roll = state_roll(leaders_state(&w))->id;
    step.hosts = (char *[]){"hv4"};
    step.n_hosts = 1;
    CODEC_SET(&step, stage, ROLL_STAGE(WAITS));
    CODEC_SET(&entry, at_ms, (uint64_t)wall(&w));
    entry.kind_case = SKEIN__ENTRY__KIND_ROLL;
    entry.roll = &step;
    assert_int_equal(apply_entry(&w, CODEC_COPY(&entry)), ERR_OK);

    /* The new leader has just started, and no host has reported to it. */
    catch_up(&w, 1);
    view_free(w.voters[1].view);
    w.voters[1].view = view_new();
    w.views_frozen = true;
    elect(&w, 1);
    world_run(&w, 3000);
    expect(&w, "kind=roll", "waiting", "unconfirmed", "hv4 has not reported", NULL);
    assert_non_null(strstr(leader_roll_news(w.voters[1].d, NULL, leaders_state(&w), "hv4"),
                           "has not reported"));
    world_run(&w, LEADER_UNSEEN_MS);
    expect(&w, "kind=roll", "waiting", "host-away", "hv4 is unreachable", "hv4");
}

static void record_as_off(struct world *w, const char *host)
{
    Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
    Skein__HostChange change = SKEIN__HOST_CHANGE__INIT, *list = &change;
    Skein__HostChanges changes = SKEIN__HOST_CHANGES__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    CODEC_SET(&status, phase, HOST_PHASE(OFF));
    CODEC_SET(&change, from, host_record_phase(state_power(leaders_state(w), host)));
    CODEC_SET(&entry, at_ms, (uint64_t)wall(w));
    change.host = (char *)host;
    change.status = &status;
    changes.changes = &list;
    changes.n_changes = 1;
    entry.kind_case = SKEIN__ENTRY__KIND_HOST_CHANGES;
    entry.host_changes = &changes;
    assert_int_equal(apply_entry(w, CODEC_COPY(&entry)), ERR_OK);
}

/* The leader reads the flag from the stored envelope, so this one also has a real one's payload. */
static void order_retirement(struct world *w, const char *host)
{
    char *text = NULL;
    struct err err;
    json_t *drain =
        json_pack("{s:s, s:[s], s:b}", "type", "drain", "hosts", host, "delete_copies", true);
    _cleanup_(freep) char *plain =
        test_envelope("olga", TRUST_OPERATOR, ++w->nonce, wall(w) + MINUTE, json_incref(drain));
    _cleanup_json_ json_t *envelope = json_loads(plain, 0, NULL);
    json_object_set_new(envelope, "payload", json_pack("{s:o}", "command", drain));
    assert_ok(canon_dump(envelope, &text, NULL, &err), &err);
    assert_int_equal(apply_entry(w, test_said(wall(w), text)), ERR_OK);
}

static void a_retiring_drain_needs_the_word_of_its_host(void **state _unused_)
{
    static const char query[] = "kind=drain&name=hv4";
    for (int is_up = 0; is_up <= 1; is_up++) {
        WITH_PROGRESS(24);
        world_run(&w, LEADER_UNSEEN_MS);
        order(&w, "drain", "hv4");
        RUN_UNTIL(&w, MINUTE, has_code(&w, query, "done"));
        w.host_up[3] = is_up;
        world_run(&w, MINUTE);
        if (!is_up)
            record_as_off(&w, "hv4");
        assert_true(has_code(&w, query, "done"));
        order_retirement(&w, "hv4");
        if (is_up)
            RUN_UNTIL(&w, MINUTE, has_code(&w, query, "done"));
        else
            expect(&w, query, "blocked", "copies-unknown", "may remain on hv4", "wake hv4");
    }
}

static void a_host_must_have_searched_all_pools_for_copies(void **state _unused_)
{
    static const struct {
        const char *offer;
        bool has_none;
    } cases[] = {{"hung:nfs", true},
                 {"fault:images/it is not mounted; mount it", false},
                 {OFFER_COPIES_UNLISTED, false}};

    Skein__Pool nfs = {.name = (char *)"nfs", .shared = true}, *pools = &nfs;
    assert_false(unwanted_copies_host_has_none(NULL));
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char *offer = (char *)cases[i].offer;
        const Skein__HostCapability host = {
            .storage = &pools, .n_storage = 1, .offers = &offer, .n_offers = 1};
        assert_int_equal(unwanted_copies_host_has_none(&host), cases[i].has_none);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drain_is_blocked_until_its_plan_is_approved),
        cmocka_unit_test(a_drain_names_a_pause),
        cmocka_unit_test(a_drain_names_a_freeze),
        cmocka_unit_test(a_drain_names_its_approval_rule),
        cmocka_unit_test(a_drain_names_the_circuit_breaker),
        cmocka_unit_test(a_plan_names_the_hourly_limit),
        cmocka_unit_test(a_drain_names_a_claim),
        cmocka_unit_test(a_drain_names_a_limit_on_concurrency),
        cmocka_unit_test(a_drain_names_a_source_that_does_not_start),
        cmocka_unit_test(a_drain_names_a_failed_validation),
        cmocka_unit_test(a_drain_names_an_absent_destination),
        cmocka_unit_test(a_drain_names_the_planners_refusal_at_once),
        cmocka_unit_test(an_answer_counts_only_for_the_order_and_the_vms_that_it_saw),
        cmocka_unit_test(a_drain_names_the_postponement_of_its_plan),
        cmocka_unit_test(a_host_that_has_just_failed_is_not_drained),
        cmocka_unit_test(a_retiring_drain_needs_the_word_of_its_host),
        cmocka_unit_test(a_host_must_have_searched_all_pools_for_copies),
        cmocka_unit_test(a_drain_leaves_a_silent_host_in_maintenance),
        cmocka_unit_test(several_hosts_show_the_least_advanced_one),
        cmocka_unit_test(a_wrong_query_is_refused),
        cmocka_unit_test(a_restore_succeeds_when_the_vms_are_back_or_held),
        cmocka_unit_test(a_restore_fails_if_its_plan_is_rejected),
        cmocka_unit_test(a_restore_without_vms_waits_for_its_host),
        cmocka_unit_test(another_drain_withdraws_a_waiting_return),
        cmocka_unit_test(a_cluster_shutdown_does_not_wait_for_crashed_domains),
        cmocka_unit_test(a_wake_up_succeeds_only_when_the_hypervisor_works),
        cmocka_unit_test(a_removal_waits_for_the_drain_and_the_revocation),
        cmocka_unit_test(a_preview_warns_of_a_freeze_and_of_the_end_of_maintenance),
        cmocka_unit_test(a_rolling_update_calls_no_healthy_host_unreachable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
