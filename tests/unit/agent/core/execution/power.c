/* Standby and wake in plans, permits and the replicated state; and one host's own part in its
 * sleep. The whole of it, under faults, is the simulation's. */
#include "tests/lib/test.h"

#include "agent/core/driving/wake_proof.h"
#include "agent/core/execution/exec.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/hosts.h"
#include "proto/base/cause.h"
#include "tests/lib/plans.h"

#define A(x) SKEIN__ACTION_STATE__ACTION_##x

static const char *const voters[] = {"hv1"};

/* ---- bodies ---- */

static json_t *power(const char *id, const char *type, const char *host)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:{s:i}}", "id", id, "type", type, "host", host,
                     "reason", "night", "estimate", "ms", 120000);
}

/* One step each; actions are taken. */
static char *body_of(const char *class, json_t *first, json_t *second, size_t *ret_len)
{
    char digest[HASH_HEX_SIZE], *text = NULL;
    struct err err;
    snprintf(digest, sizeof digest, "%064d", 7);
    json_t *steps = json_pack("[{s:[o]}]", "actions", first);
    if (second != NULL)
        json_array_append_new(steps, json_pack("{s:[o]}", "actions", second));
    _cleanup_json_ json_t *doc =
        json_pack("{s:n, s:s, s:s, s:s, s:i, s:o}", "policy", "class", class, "reason", "r",
                  "snapshot_digest", digest, "seed", 1, "steps", steps);
    REQUIRE(canon_dump(doc, &text, ret_len, &err) == 0);
    return text;
}

static struct plan_body *parsed(const char *class, json_t *first, json_t *second)
{
    size_t len;
    struct err err;
    struct plan_body *b = NULL;
    _cleanup_(freep) char *text = body_of(class, first, second, &len);
    assert_ok(plan_body_parse((const uint8_t *)text, len, &b, &err), &err);
    return b;
}

static void bodies_have_actions_of_hosts(void **state)
{
    (void)state;
    _cleanup_(plan_body_freep) struct plan_body *b =
        parsed("drill", power("s1-1", "standby", "hv3"), power("s2-1", "wake", "hv3"));
    const struct plan_move *sleep = &b->moves[0], *wake = &b->moves[1];
    assert_int_equal(sleep->type, PLAN_STANDBY);
    assert_int_equal(wake->type, PLAN_WAKE);
    assert_string_equal(sleep->from, "hv3");
    assert_string_equal(wake->to, "hv3");
    assert_string_equal(sleep->uuid, "");
    assert_int_equal(wake->estimate_ms, 120000);
    assert_true(plan_move_same_subject(sleep, wake));
    assert_true(plan_move_permits(sleep, "hv3", "hv3"));
    assert_false(plan_move_permits(sleep, "hv1", "hv3"));
    assert_true(plan_move_permits(wake, "hv1", "hv3"));
    assert_false(plan_move_permits(wake, "hv3", "hv3"));
    assert_false(plan_move_permits(wake, "hv1", "hv2"));
    assert_true(gate_plan_matches_power_command("drill", b, "hv3"));
    assert_false(gate_plan_matches_power_command("drill", b, "hv2"));
    _cleanup_(plan_body_freep) struct plan_body *only =
        parsed("drill", power("s1-1", "standby", "hv3"), NULL);
    assert_false(gate_plan_matches_power_command("drill", only, "hv3")); /* nobody would wake it */
    _cleanup_(plan_body_freep) struct plan_body *other =
        parsed("optimise", power("s1-1", "wake", "hv3"), NULL);
    assert_false(gate_plan_matches_power_command("drill", other, "hv3"));
    _cleanup_(plan_body_freep) struct plan_body *asked =
        parsed("user", power("s1-1", "standby", "hv3"), NULL);
    assert_true(gate_plan_matches_power_command("standby", asked, "hv3"));
    assert_false(gate_plan_matches_power_command("standby", asked, "hv2"));
    assert_false(gate_plan_matches_power_command("wake", asked, "hv3"));
    assert_false(gate_plan_matches_power_command("drill", asked, "hv3"));
    assert_false(
        gate_plan_matches_power_command("wake", b, "hv3")); /* the host would enter standby first */
}

static void a_host_is_switched_once_a_step(void **state)
{
    (void)state;
    size_t len;
    struct err err;
    struct plan_body *b = NULL;
    char *text = body_of("drill", power("s1-1", "standby", "hv3"), NULL, &len);
    _cleanup_json_ json_t *doc = json_loads(text, 0, NULL);
    free(text);
    json_t *actions = json_object_get(json_array_get(json_object_get(doc, "steps"), 0), "actions");
    json_array_append_new(actions, power("s1-2", "wake", "hv3"));
    assert_int_equal(canon_dump(doc, &text, &len, &err), 0);
    assert_true(plan_body_parse((const uint8_t *)text, len, &b, &err) < 0);
    assert_non_null(strstr(err.msg, "host hv3 is switched twice in one step"));
    free(text);
}

/* ---- the state ---- */

static const struct node_conf state_conf = {
    .host = "hv1", .voters = voters, .n_voters = 1, .trust = &test_trust, .cluster_uuid = "c"};

struct fixture {
    struct state *st;
    struct plan *p;
    uint64_t index;
    struct err err;
};

static int apply(struct fixture *f, Skein__Entry *e)
{
    int rc = state_apply(f->st, e, ++f->index, 1, &f->err);
    skein__entry__free_unpacked(e, NULL);
    return rc;
}

/* A drill that a person asked for, another approved, and that runs. */
static void begin(struct fixture *f)
{
    char nonce[HASH_HEX_SIZE];
    size_t len;
    struct plan *const *plans;
    *f = (struct fixture){.st = state_new(&state_conf)};
    _cleanup_(freep) char *body =
        body_of("drill", power("s1-1", "standby", "hv3"), power("s2-1", "wake", "hv3"), &len);
    assert_true(apply(f, test_put(NOW, body, len, "olga", NULL)) < 0); /* nobody asked */
    assert_ok(apply(f, test_said(NOW, test_envelope("olga", TRUST_OPERATOR, 1, NOW + 10 * MINUTE,
                                                    json_pack("{s:s, s:s}", "type", "drill", "host",
                                                              "hv3")))),
              &f->err);
    snprintf(nonce, sizeof nonce, "%032x", 1);
    _cleanup_(freep) char *wrong =
        body_of("drill", power("s1-1", "standby", "hv2"), power("s2-1", "wake", "hv2"), &len);
    assert_true(apply(f, test_put(NOW, wrong, strlen(wrong), "olga", nonce)) < 0);
    assert_ok(apply(f, test_put(NOW, body, strlen(body), "olga", nonce)), &f->err);
    assert_int_equal(state_plans(f->st, &plans), 1);
    f->p = plans[0];
    const char *digest = f->p->body->digest;
    assert_true(apply(f, test_said(NOW, test_envelope("olga", TRUST_ADMIN, 2, NOW + 10 * MINUTE,
                                                      test_vote("approve", digest)))) < 0);
    assert_ok(apply(f, test_said(NOW, test_envelope("anna", TRUST_APPROVER, 3, NOW + 10 * MINUTE,
                                                    test_vote("approve", digest)))),
              &f->err);
    assert_ok(apply(f, test_change(NOW, f->p->body->id, SKEIN__PLAN_STATE__PLAN_ONGOING)), &f->err);
}

static Skein__Entry *report(const struct fixture *f, const char *action, Skein__ActionState s,
                            const char *host)
{
    Skein__Entry *e = test_report(NOW, f->p->body->id, action, s);
    if (host == NULL)
        return e;
    Skein__HostDetail *d = xmalloc(sizeof *d);
    skein__host_detail__init(d);
    d->summary = xmalloc(sizeof *d->summary);
    skein__host_summary__init(d->summary);
    d->summary->host = xstrdup(host);
    d->summary->has_cores = 1;
    d->summary->cores = 32;
    d->capability = xmalloc(sizeof *d->capability);
    skein__host_capability__init(d->capability);
    d->capability->has_can_wake = d->capability->can_wake = 1;
    e->report->host = d;
    return e;
}

/* The leader has received `summary`, unless it is NULL. */
static json_t *snapshot_with(const struct state *st, const char *host,
                             const Skein__HostSummary *summary)
{
    const struct step s = {.now = {.mono = 100000, .wall = NOW + MINUTE}, .conf = &state_conf};
    struct view *view = view_new();
    if (summary != NULL)
        view_summary(view, summary, s.now, 0);
    json_t *doc = snapshot_make(view, st, &s, 1), *found = NULL, *h;
    size_t i;
    json_array_foreach(json_object_get(doc, "hosts"), i, h)
    {
        if (strcmp(json_string_value(json_object_get(h, "name")), host) == 0)
            found = json_incref(h);
    }
    json_decref(doc);
    view_free(view);
    return found;
}

static json_t *snapshot_of(const struct state *st, const char *host)
{
    return snapshot_with(st, host, NULL);
}

static void a_woken_host_stays_in_standby_until_its_hypervisor_responds(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    summary.host = (char *)"hv3";
    CODEC_SET(&summary, state, SKEIN__HOST_STATE__HOST_UP);
    CODEC_SET(&summary, hypervisor_ok, 0);

    _cleanup_json_ json_t *waking = snapshot_with(f.st, "hv3", &summary);
    assert_string_equal(json_string_value(json_object_get(waking, "state")), "standby");
    assert_int_equal(json_integer_value(json_object_get(json_object_get(waking, "cpu"), "cores")),
                     32);

    summary.hypervisor_ok = 1;
    _cleanup_json_ json_t *awake = snapshot_with(f.st, "hv3", &summary);
    assert_string_equal(json_string_value(json_object_get(awake, "state")), "up");
    state_free(f.st);
}

static void a_drill_proves_that_a_host_wakes(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_false(state_power(f.st, "hv3")->asleep);
    assert_null(plan_item(f.p, "s1-1")->report->host); /* it is kept once */
    assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
    const Skein__HostPower *p = state_power(f.st, "hv3");
    assert_true(p->asleep);
    assert_int_equal(p->proof_ms, 0);

    /* Who plans since then has never heard of it, and can wake it all the same. */
    json_t *h = snapshot_of(f.st, "hv3");
    assert_string_equal(json_string_value(json_object_get(h, "state")), "standby");
    assert_true(json_is_true(json_object_get(json_object_get(h, "power"), "can_wake")));
    assert_int_equal(json_integer_value(json_object_get(json_object_get(h, "cpu"), "cores")), 32);
    json_decref(h);

    Skein__Entry *wake = test_permit(NOW, f.p, "s2-1", 1, 1);
    assert_true(apply(&f, wake) < 0); /* by itself */
    wake = test_permit(NOW, f.p, "s2-1", 1, 1);
    free(wake->permit->source);
    wake->permit->source = xstrdup("hv2");
    assert_ok(apply(&f, wake), &f.err);
    assert_ok(apply(&f, report(&f, "s2-1", A(SUCCEEDED), NULL)), &f.err);
    p = state_power(f.st, "hv3");
    assert_false(p->asleep);
    assert_int_equal(p->proof_ms, NOW);
    assert_null(snapshot_of(f.st, "hv3")); /* it is awake, and speaks for itself or not at all */

    Skein__StateImage *image = state_image(f.st);
    struct state *other = state_new(&state_conf);
    assert_ok(state_restore(other, image, &f.err), &f.err);
    assert_int_equal(state_power(other, "hv3")->proof_ms, NOW);
    free(image->power[0]->host);
    image->power[0]->host = xstrdup("hv9"); /* its detail is of another */
    assert_true(state_restore(other, image, &f.err) < 0);
    skein__state_image__free_unpacked(image, NULL);
    state_free(other);
    state_free(f.st);
}

static void only_a_working_command_passes_a_drill(void **state _unused_)
{
    static const struct {
        const char *cause;
        Skein__ActionState reported, recorded;
        bool is_proof, is_failure;
    } cases[] = {
        {"", A(SUCCEEDED), A(SUCCEEDED), true, false},
        {CAUSE_WAKE_COMMAND_FAILED, A(SUCCEEDED), A(FAILED), false, true},
        {CAUSE_WAKE_UNPROVEN, A(SUCCEEDED), A(FAILED), false, false},
        {"", A(FAILED), A(FAILED), false, true},
        {CAUSE_HOST_AWAY, A(FAILED), A(FAILED), false, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture f;
        begin(&f);
        assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
        assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
        Skein__Entry *permit = test_permit(NOW, f.p, "s2-1", 1, 1);
        free(permit->permit->source);
        permit->permit->source = xstrdup("hv2");
        assert_ok(apply(&f, permit), &f.err);

        Skein__Entry *entry = report(&f, "s2-1", cases[i].reported, NULL);
        Skein__ActionReport *original = entry->report, judged = *original;
        judged.cause = (char *)cases[i].cause;
        CODEC_SET(&judged, started_at_ms, NOW);
        wake_proof_judge_report(f.p, plan_item(f.p, "s2-1"), &judged);
        entry->report = CODEC_COPY(&judged);
        skein__action_report__free_unpacked(original, NULL);
        assert_ok(apply(&f, entry), &f.err);
        assert_int_equal(plan_item_state(plan_item(f.p, "s2-1")), cases[i].recorded);
        assert_int_equal(state_power(f.st, "hv3")->proof_ms != 0, cases[i].is_proof);
        assert_int_equal(state_power(f.st, "hv3")->wake_failed_ms != 0, cases[i].is_failure);
        state_free(f.st);
    }
}

/* hv3 returns from a wake test with this capability, and a clock that is `ahead`. */
static void expect_wake_test(Skein__HostCapability *before, Skein__HostCapability *after,
                             msec ahead, const char *difference)
{
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    Skein__Entry *announcement = report(&f, "s1-1", A(RUNNING), "hv3");
    skein__host_capability__free_unpacked(announcement->report->host->capability, NULL);
    announcement->report->host->capability = CODEC_COPY(before);
    assert_ok(apply(&f, announcement), &f.err);

    struct node_conf conf = state_conf;
    conf.stale_after = 15000;
    conf.clock_skew_limit = 2000;
    struct step s = {.now = {.mono = 100000, .wall = NOW + 10000}, .conf = &conf};
    const struct plan_item *wake = plan_item(f.p, "s2-1");
    struct view *view = view_new();
    Skein__ActionReport end = SKEIN__ACTION_REPORT__INIT;
    CODEC_SET(&end, state, A(SUCCEEDED));
    CODEC_SET(&end, started_at_ms, NOW);
    CODEC_SET(&end, ended_at_ms, (uint64_t)s.now.wall);
    assert_true(wake_proof_awaits_host(&s, view, f.st, f.p, wake, &end));

    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    summary.host = after->host = (char *)"hv3";
    CODEC_SET(&summary, told_at_ms, (uint64_t)(s.now.wall + ahead));
    detail.summary = &summary;
    detail.capability = after;
    view_peer(view, "hv3", true, s.now);
    view_detail(view, &detail, s.now, false);
    assert_int_equal(wake_proof_awaits_host(&s, view, f.st, f.p, wake, &end), difference != NULL);
    end.ended_at_ms -= MINUTE;
    assert_false(wake_proof_awaits_host(&s, view, f.st, f.p, wake, &end));

    char text[ERR_MSG_MAX] = "";
    wake_proof_compare_host(&s, view, f.st, f.p, wake, &end, text);
    wake_proof_judge_report(f.p, wake, &end);
    assert_int_equal(end.state, difference != NULL ? A(FAILED) : A(SUCCEEDED));
    assert_int_equal(end.wake == SKEIN__WAKE_OUTCOME__WAKE_PROVEN, difference == NULL);
    assert_non_null(strstr(text, or_empty(difference)));
    view_free(view);
    state_free(f.st);
}

static void a_host_that_returns_changed_fails_its_wake_test(void **state _unused_)
{
    char *networks[] = {(char *)"br0", (char *)"docker0"}, *mount = (char *)"/srv";
    char *fault = (char *)"fault:ssd/it has stopped; start it";
    Skein__Pool pool = SKEIN__POOL__INIT, *pools = &pool;
    Skein__HostNetwork up = SKEIN__HOST_NETWORK__INIT, down, *ups = &up, *downs = &down;
    Skein__HostCapability before = SKEIN__HOST_CAPABILITY__INIT, after;
    pool.name = (char *)"ssd";
    up.name = networks[0];
    up.uplink = (char *)"up";
    down = up;
    down.uplink = (char *)"none";
    before.storage = &pools;
    before.mounts = &mount;
    before.connectivity = &ups;
    before.n_storage = before.n_mounts = before.n_connectivity = 1;
    before.networks = networks;
    before.n_networks = 2;

    after = before;
    after.n_networks = 1;
    expect_wake_test(&before, &after, 1000, NULL);
    expect_wake_test(&before, &after, -120 * MINUTE, "its clock is 7200 s slow");
    after.connectivity = &downs;
    expect_wake_test(&before, &after, 0, "network br0 has lost its uplink");
    after.n_networks = after.n_mounts = 0;
    after.offers = &fault;
    after.n_offers = 1;
    expect_wake_test(&before, &after, 0,
                     "storage pool ssd is unusable (it has stopped), the mount at /srv is missing, "
                     "network br0 is missing");
    expect_wake_test(&after, &after, 0, NULL);
}

static void what_a_host_says_of_others_is_not_kept(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv7")), &f.err);
    assert_null(state_power(f.st, "hv3"));
    assert_null(state_power(f.st, "hv7"));
    assert_ok(apply(&f, report(&f, "s1-1", A(FAILED), NULL)), &f.err);
    assert_null(state_power(f.st, "hv3")); /* it never slept */
    state_free(f.st);
}

static int correct(struct fixture *f, Skein__HostPhase from, Skein__HostPhase to)
{
    Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
    Skein__HostChange change = SKEIN__HOST_CHANGE__INIT, *list = &change;
    Skein__HostChanges changes = SKEIN__HOST_CHANGES__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    CODEC_SET(&status, phase, to);
    CODEC_SET(&change, from, from);
    CODEC_SET(&entry, at_ms, NOW);
    change.host = (char *)"hv3";
    change.status = &status;
    changes.changes = &list;
    changes.n_changes = 1;
    entry.kind_case = SKEIN__ENTRY__KIND_HOST_CHANGES;
    entry.host_changes = &changes;
    return apply(f, CODEC_COPY(&entry));
}

static bool sleeps_for_new_leader(const struct fixture *f)
{
    const struct step s = {.now = {.mono = 100000, .wall = NOW}, .conf = &state_conf};
    return reports_judge(&(struct view_host){.name = "hv3"}, f->st, &s) == CONDITION_ASLEEP;
}

static void only_an_announcement_leads_to_standby(void **state _unused_)
{
    struct fixture f;
    begin(&f);
    assert_ok(correct(&f, HOST_PHASE(UNKNOWN), HOST_PHASE(ON)), &f.err);
    assert_int_equal(correct(&f, HOST_PHASE(ON), HOST_PHASE(STANDBY)), -ERR_DENIED);
    assert_ok(correct(&f, HOST_PHASE(BOOTING), HOST_PHASE(STANDBY)), &f.err); /* void */
    assert_false(sleeps_for_new_leader(&f));

    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_true(sleeps_for_new_leader(&f));
    assert_string_equal(state_get_standby_policy(f.st, "hv3"), "");
    state_free(f.st);
}

static void a_standby_of_an_older_version_ends_with_a_manual_power_on(void **state _unused_)
{
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
    assert_false(state_has_host_statuses(f.st));
    assert_ok(correct(&f, HOST_PHASE(STANDBY), HOST_PHASE(STANDBY)), &f.err);
    assert_true(sleeps_for_new_leader(&f));
    assert_string_equal(state_power(f.st, "hv3")->origin->plan, f.p->body->id);

    assert_ok(correct(&f, HOST_PHASE(STANDBY), HOST_PHASE(ON)), &f.err);
    assert_false(sleeps_for_new_leader(&f));
    assert_false(state_power(f.st, "hv3")->asleep);
    state_free(f.st);
}

static void a_late_report_does_not_bring_a_removed_host_back(void **state _unused_)
{
    struct fixture f;
    begin(&f);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_ok(correct(&f, HOST_PHASE(UNKNOWN), HOST_PHASE(REMOVED)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
    assert_null(snapshot_of(f.st, "hv3"));
    assert_null(state_power(f.st, "hv3")->detail);
    assert_err(state_check_power_on(f.st, "hv3", f.p, &f.err), &f.err, ERR_CANCELLED, "removed");
    state_free(f.st);
}

static unsigned count_failed_standbys(const struct state *st)
{
    const struct step s = {.now = {.mono = 100000, .wall = NOW}, .conf = &state_conf};
    _cleanup_(power_log_done) struct power_log log;
    power_log_init(&log, &s, st);
    return power_log_get(&log, "hv3")->standbys.count;
}

static void a_failure_counts_once_and_ends_with_the_membership(void **state _unused_)
{
    struct fixture f;
    begin(&f);
    assert_ok(correct(&f, HOST_PHASE(UNKNOWN), HOST_PHASE(ON)), &f.err);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    for (int repeat = 0; repeat < 2; repeat++)
        assert_ok(apply(&f, report(&f, "s1-1", A(FAILED), NULL)), &f.err);
    const Skein__HostPower *record = state_power(f.st, "hv3");
    assert_non_null(record->standby_failures);
    assert_int_equal(count_failed_standbys(f.st), 1);
    assert_ok(correct(&f, host_record_phase(record), HOST_PHASE(REMOVED)), &f.err);
    assert_int_equal(count_failed_standbys(f.st), 0);
    state_free(f.st);
}

/* Returns the number of recorded failures after a wake-up has failed with this code. */
static unsigned count_failures_after_wake(enum err_code code)
{
    struct fixture f;
    begin(&f);
    assert_ok(correct(&f, HOST_PHASE(UNKNOWN), HOST_PHASE(ON)), &f.err);
    assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(RUNNING), "hv3")), &f.err);
    assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
    Skein__Entry *wake = test_permit(NOW, f.p, "s2-1", 1, 1);
    replace_copy(&wake->permit->source, "hv2");
    assert_ok(apply(&f, wake), &f.err);
    Skein__Entry *end = report(&f, "s2-1", A(FAILED), NULL);
    replace_copy(&end->report->code, err_name(code));
    assert_ok(apply(&f, end), &f.err);
    const Skein__PowerFailures *failures = state_power(f.st, "hv3")->wake_failures;
    unsigned count = failures != NULL ? failures->count : 0;
    state_free(f.st);
    return count;
}

static void a_wake_up_that_maintenance_ends_is_not_a_failure_of_the_host(void **state _unused_)
{
    assert_int_equal(count_failures_after_wake(ERR_TIMEOUT), 1);
    assert_int_equal(count_failures_after_wake(ERR_CANCELLED), 0); /* state_check_power_on() */
}

static void a_site_is_not_empty_until_its_hosts_say_so(void **state _unused_)
{
    struct fixture f;
    struct view *view = view_new();
    const struct moment now = {.mono = 100000, .wall = NOW};
    const struct step s = {.now = now, .conf = &state_conf};
    _cleanup_json_ json_t *drain = json_pack("{s:[s]}", "hosts", "hv3");
    begin(&f);
    assert_ok(correct(&f, HOST_PHASE(UNKNOWN), HOST_PHASE(ON)), &f.err);
    assert_int_equal(sites_vms_left(drain, view, f.st, &s), 1);
    for (unsigned responds = 0; responds < 2; responds++) {
        Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
        summary.host = (char *)"hv3";
        CODEC_SET(&summary, sequence, responds + 1);
        CODEC_SET(&summary, hypervisor_ok, responds != 0);
        view_summary(view, &summary, now, 0);
        assert_int_equal(sites_vms_left(drain, view, f.st, &s), !responds);
    }
    view_free(view);
    state_free(f.st);
}

static void only_a_host_in_standby_can_fail_a_wake_up(void **state _unused_)
{
    static const struct {
        enum err_code code;
        Skein__ActionState reported, excused;
    } cases[] = {
        {ERR_TIMEOUT, A(FAILED), A(CANCELLED)},
        {ERR_HYPERVISOR, A(PENDING), A(PENDING)}, /* the program says "already on" */
        {ERR_HYPERVISOR, A(FAILED), A(CANCELLED)},
    };

    for (size_t i = 0; i < 2 * ARRAY_SIZE(cases); i++) {
        bool is_in_standby = i % 2 == 1;
        char text[ERR_MSG_MAX];
        struct fixture f;
        begin(&f);
        assert_ok(apply(&f, test_permit(NOW, f.p, "s1-1", 1, 1)), &f.err);
        if (is_in_standby)
            assert_ok(apply(&f, report(&f, "s1-1", A(SUCCEEDED), NULL)), &f.err);
        Skein__ActionReport end = SKEIN__ACTION_REPORT__INIT;
        CODEC_SET(&end, state, cases[i / 2].reported);
        CODEC_SET(&end, started_at_ms, NOW);
        end.code = (char *)err_name(cases[i / 2].code);
        wake_proof_excuse_running_host(f.st, plan_item(f.p, "s2-1"), &end, text);
        wake_proof_judge_report(f.p, plan_item(f.p, "s2-1"), &end);
        assert_int_equal(end.state, is_in_standby ? cases[i / 2].reported : cases[i / 2].excused);
        assert_int_equal(end.wake == SKEIN__WAKE_OUTCOME__WAKE_FAILED, is_in_standby);
        state_free(f.st);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_host_in_standby_can_fail_a_wake_up),
        cmocka_unit_test(only_an_announcement_leads_to_standby),
        cmocka_unit_test(a_standby_of_an_older_version_ends_with_a_manual_power_on),
        cmocka_unit_test(a_late_report_does_not_bring_a_removed_host_back),
        cmocka_unit_test(a_failure_counts_once_and_ends_with_the_membership),
        cmocka_unit_test(a_wake_up_that_maintenance_ends_is_not_a_failure_of_the_host),
        cmocka_unit_test(a_site_is_not_empty_until_its_hosts_say_so),
        cmocka_unit_test(bodies_have_actions_of_hosts),
        cmocka_unit_test(a_host_is_switched_once_a_step),
        cmocka_unit_test(a_drill_proves_that_a_host_wakes),
        cmocka_unit_test(a_woken_host_stays_in_standby_until_its_hypervisor_responds),
        cmocka_unit_test(only_a_working_command_passes_a_drill),
        cmocka_unit_test(a_host_that_returns_changed_fails_its_wake_test),
        cmocka_unit_test(what_a_host_says_of_others_is_not_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
