/* The API's answers: what is read, and what people sign. */
#include "tests/unit/agent/core/api/api_fixture.h"

/* ---- reading ---- */

static void test_status(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_plan(w, "safety", NULL, digest);
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_string_equal(text_in(o, "cluster"), "dc1");
    assert_string_equal(text_in(o, "cluster_uuid"), CLUSTER_UUID);
    assert_string_equal(text_in(o, "planner.host"), "hv1");
    assert_string_equal(text_in(o, "idle_reason"), "nothing is hot");
    assert_int_equal(json_integer_value(json_object_get(json_object_get(o, "hosts"), "up")), 2);
    assert_int_equal(json_integer_value(json_object_get(o, "vms")), 1);
    assert_string_equal(text_in(o, "waiting.0.class"), "safety");
    /* hv3 was never heard of, and a policy fails */
    const json_t *health = json_object_get(o, "health");
    assert_int_equal(json_array_size(health), 2);
    assert_string_equal(text_in(health, "0.code"), "SKEIN_VOTER_DOWN");
    assert_string_equal(text_in(health, "1.code"), "SKEIN_POLICY_FAILS");
    world_free(w);
}

static void test_status_of_a_blocked_policy(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    policy_is_blocked = true;
    call(w, "GET", "/v1/status", NULL, NULL);
    policy_is_blocked = false;
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_string_equal(text_in(o, "health.1.code"), "SKEIN_POLICY_BLOCKED");
    assert_string_equal(text_in(o, "health.1.about"), "thermal_relief");
    assert_non_null(strstr(text_in(o, "health.1.message"), "cannot move any VM: hv1 is hot"));
    assert_non_null(strstr(text_in(o, "health.1.remedy"), "skein policy explain"));
    world_free(w);
}

/* An alarm of the log alone would be seen by nobody. */
static void test_status_of_few_files(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    w->conf.links_max = 1;
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_string_equal(text_in(o, "health.1.code"), "SKEIN_FEW_FILES");
    assert_string_equal(text_in(o, "health.1.about"), "hv1");
    assert_non_null(strstr(text_in(o, "health.1.message"), "with 1 of 2 hosts"));
    w->conf.links_max = 2;
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *enough = answered(w, 200);
    assert_string_equal(text_in(enough, "health.1.code"), "SKEIN_POLICY_FAILS");
    world_free(w);
}

static const char *said_of_silence(const json_t *status, const char *host)
{
    const json_t *check;
    size_t i;
    json_array_foreach(json_object_get(status, "health"), i, check)
    {
        if (strcmp(text_in(check, "about"), host) == 0 &&
            strcmp(text_in(check, "code"), "SKEIN_HOST_SILENT") == 0)
            return text_in(check, "message");
    }
    return NULL;
}

/* How long it is, whether somebody stopped the agent, and no alarm where people work on the host
 * or it sleeps: this one may know their order by the host's last word alone. */
static void test_status_of_silent_hosts(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    const struct view_member left = {.gone = true, .left = true};
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    w->step.now.mono += 90000;
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *silent = answered(w, 200);
    assert_string_equal(said_of_silence(silent, "hv2"), "hv2: unreachable for 90 s");
    view_member(w->view, "hv2", &left);
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *stopped = answered(w, 200);
    assert_string_equal(said_of_silence(stopped, "hv2"),
                        "hv2: its agent was stopped; unreachable for 90 s");
    s.host = (char *)"hv2";
    s.has_incarnation = s.has_sequence = s.has_state = 1;
    s.incarnation = s.sequence = 1u << 20;
    s.state = SKEIN__HOST_STATE__HOST_MAINTENANCE;
    view_summary(w->view, &s, w->step.now, 60000);
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *restored = answered(w, 200); /* no maintenance is in force */
    assert_string_equal(said_of_silence(restored, "hv2"),
                        "hv2: its agent was stopped; unreachable for 60 s");
    s.sequence++;
    s.state = SKEIN__HOST_STATE__HOST_STANDBY;
    view_summary(w->view, &s, w->step.now, 60000);
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *asleep = answered(w, 200);
    assert_null(said_of_silence(asleep, "hv2"));
    s.sequence++;
    s.state = SKEIN__HOST_STATE__HOST_UP;
    view_member(w->view, "hv2", &(struct view_member){.gone = true});
    view_summary(w->view, &s, w->step.now, 2000); /* dead by the mesh's word: at once */
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *dead = answered(w, 200);
    assert_string_equal(said_of_silence(dead, "hv2"), "hv2: unreachable for 2 s");
    world_free(w);
}

static void test_status_without_planner(void **unused _unused_)
{
    struct world *w = world_new("");
    call(w, "GET", "/v1/status", NULL, NULL);
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_true(json_is_null(json_object_get(o, "planner")));
    assert_non_null(strstr(text_in(o, "idle_reason"), "hv1 reaches 2 of 3 voters, 2 are needed"));
    assert_string_equal(text_in(o, "health.0.code"), "SKEIN_NO_PLANNER");
    assert_string_equal(text_in(o, "health.0.severity"), "error");
    world_free(w);
}

static void test_hosts_and_vms(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    w->step.now.mono += 4200;
    call(w, "GET", "/v1/hosts", NULL, NULL);
    _cleanup_json_ json_t *hosts = answered(w, 200);
    const json_t *first = json_array_get(json_object_get(hosts, "hosts"), 0);
    assert_string_equal(text_in(first, "name"), "hv1");
    assert_int_equal(json_integer_value(json_object_get(first, "age_seconds")), 4);
    assert_true(json_is_true(json_object_get(first, "planner")));
    call(w, "GET", "/v1/vms", NULL, NULL);
    _cleanup_json_ json_t *vms = answered(w, 200);
    assert_string_equal(text_in(vms, "vms.0.name"), "web1");
    assert_false(json_is_true(json_object_get(vms, "partial")));
    call(w, "GET", "/v1/snapshot", NULL, NULL);
    _cleanup_json_ json_t *snapshot = answered(w, 200);
    assert_string_equal(text_in(snapshot, "schema"), "skein.snapshot/1");
    world_free(w);
}

static void test_a_viewer_gets_no_stored_definition(void **unused _unused_)
{
    static const char *const leaders[] = {"hv1", "hv2"}; /* this agent answers, or would forward */
    for (size_t i = 0; i < ARRAY_SIZE(leaders); i++) {
        struct world *w = world_new(leaders[i]);
        call(w, "GET", "/v1/vms/" UUID "/definition", API_READ_ONLY, NULL);
        assert_refused(w, 403, "DENIED", "requires the operator, approver or admin role");
        world_free(w);
    }
}

static void test_a_viewer_gets_a_plan_without_its_definition(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    _cleanup_(freep) char *migration_text = body_text("safety"), *text = NULL;
    _cleanup_json_ json_t *body = json_loads(migration_text, 0, NULL);
    json_t *step = json_array_get(json_object_get(body, "steps"), 0);
    json_t *action = json_array_get(json_object_get(step, "actions"), 0);
    json_object_set_new(action, "type", json_string("start"));
    json_object_set_new(action, "definition", json_string("<cmdline>password=hunter2</cmdline>"));
    size_t len;
    struct err err = {0};
    assert_ok(canon_dump(body, &text, &len, &err), &err);
    add_plan_with_body(w, text, NULL, digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s", digest);
    for (int is_viewer = 0; is_viewer <= 1; is_viewer++) {
        call(w, "GET", path, is_viewer ? API_READ_ONLY : NULL, NULL);
        _cleanup_json_ json_t *plan = answered(w, 200);
        _cleanup_(freep) char *shown = json_dumps(plan, JSON_COMPACT);
        assert_int_equal(strstr(shown, "hunter2") == NULL, is_viewer);
        assert_int_equal(json_is_true(json_object_get(plan, "definitions_withheld")), is_viewer);
    }
    world_free(w);
}

static void test_plans(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    call(w, "GET", "/v1/plans", "limit=5", NULL);
    _cleanup_json_ json_t *list = answered(w, 200);
    assert_string_equal(text_in(list, "plans.0.state"), "PENDING_APPROVAL");
    snprintf(path, sizeof path, "/v1/plans/%.6s", digest);
    call(w, "GET", path, NULL, NULL);
    _cleanup_json_ json_t *plan = answered(w, 200);
    assert_string_equal(text_in(plan, "digest"), digest);
    assert_non_null(strstr(text_in(plan, "gate.message"), "0 of 1 approvals"));
    snprintf(path, sizeof path, "/v1/plans/%.12s/report", digest);
    call(w, "GET", path, NULL, NULL);
    _cleanup_json_ json_t *report = answered(w, 200);
    assert_string_equal(text_in(report, "moves.0.vm"), "web1");
    world_free(w);
}

/* Whoever is to approve a plan sees what has changed of what it stands on, and nothing else. */
static void test_what_differs(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s", digest);
    w->step.now.mono += 1000;
    add_host(w, "hv4", false); /* no concern of it */
    call(w, "GET", path, NULL, NULL);
    _cleanup_json_ json_t *before = answered(w, 200);
    assert_int_equal(json_array_size(json_object_get(before, "differs")), 0);
    assert_true(json_is_array(json_object_get(before, "differs")));
    add_host(w, "hv3", true); /* web1 is there now */
    call(w, "GET", path, NULL, NULL);
    _cleanup_json_ json_t *after = answered(w, 200);
    assert_string_equal(text_in(after, "differs.0"), "VM web1 is on hv3, not on hv1");
    assert_int_equal(json_array_size(json_object_get(after, "differs")), 1);
    world_free(w);
}

static void test_a_plan_is_shown_after_its_preview(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s", digest);
    preview_is_pending = true;
    call(w, "GET", path, NULL, NULL);
    api_tick(w->api, &w->c);
    assert_null(find_effect(w, EFFECT_ANSWER));
    preview_is_pending = false;
    api_tick(w->api, &w->c);
    _cleanup_json_ json_t *plan = answered(w, 200);
    assert_string_equal(text_in(plan, "digest"), digest);
    assert_false(api_waits(w->api));
    world_free(w);
}

static void test_progress_of_a_running_move(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    _cleanup_(freep) char *text = approval("anna", TRUST_APPROVER, "approve", digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s/approvals", digest);
    call(w, "POST", path, NULL, text);
    commit_proposal(w);
    char id[PLAN_ID_SIZE];
    snprintf(id, sizeof id, "%.12s", digest);
    Skein__PlanChange change = SKEIN__PLAN_CHANGE__INIT;
    change.plan = id;
    change.has_state = 1;
    change.state = SKEIN__PLAN_STATE__PLAN_ONGOING;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_CHANGE;
    entry.change = &change;
    apply(w, &entry);
    call(w, "GET", "/v1/report", NULL, NULL);
    assert_refused(w, 404, "NOT_FOUND", "no plan has been carried out yet");
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    permit.id = (char *)NONCE;
    permit.plan = id;
    permit.digest = digest;
    permit.action = (char *)"s1-1";
    permit.source = (char *)"hv1";
    permit.destination = (char *)"hv2";
    permit.has_term = permit.has_issued_at_ms = permit.has_expires_at_ms = permit.has_attempt = 1;
    permit.term = 4;
    permit.issued_at_ms = WALL;
    permit.expires_at_ms = WALL + 15000;
    permit.attempt = 1;
    Skein__Entry second = SKEIN__ENTRY__INIT;
    second.kind_case = SKEIN__ENTRY__KIND_PERMIT;
    second.permit = &permit;
    apply(w, &second);
    progress.has_percent = progress.has_remaining_mib = progress.has_bandwidth_milli_mib_s = 1;
    progress.percent = 40;
    progress.remaining_mib = 4800;
    progress.bandwidth_milli_mib_s = 600000;
    snprintf(path, sizeof path, "/v1/plans/%s", id);
    call(w, "GET", path, NULL, NULL);
    _cleanup_json_ json_t *plan = answered(w, 200);
    assert_string_equal(text_in(json_array_get(json_object_get(plan, "results"), 0), "state"),
                        "RUNNING");
    call(w, "GET", "/v1/status", NULL, NULL);
    progress = (Skein__Progress)SKEIN__PROGRESS__INIT;
    _cleanup_json_ json_t *o = answered(w, 200);
    const json_t *flight = json_array_get(json_object_get(o, "in_flight"), 0);
    assert_string_equal(text_in(flight, "vm"), "web1");
    assert_int_equal(json_integer_value(json_object_get(flight, "percent")), 40);
    assert_int_equal(json_integer_value(json_object_get(flight, "eta_ms")), 8000);
    call(w, "GET", "/v1/vms", NULL, NULL);
    _cleanup_json_ json_t *migrating = answered(w, 200);
    const json_t *arrivals = json_object_get(migrating, "arrivals");
    assert_int_equal(json_array_size(arrivals), 1);
    assert_string_equal(text_in(json_array_get(arrivals, 0), "host"), "hv2");
    add_host(w, "hv2", true); /* both hosts now report the VM */
    call(w, "GET", "/v1/vms", NULL, NULL);
    _cleanup_json_ json_t *arrived = answered(w, 200);
    assert_int_equal(json_array_size(json_object_get(arrived, "arrivals")), 0);
    _cleanup_json_ json_t *switching = api_status(&w->c);
    assert_int_equal(json_integer_value(json_object_get(switching, "vms")), 1);
    call(w, "GET", "/v1/report", NULL, NULL);
    _cleanup_json_ json_t *report = answered(w, 200);
    assert_string_equal(text_in(report, "digest"), digest);
    world_free(w);
}

static void test_wrong_paths(void **unused _unused_)
{
    static const struct {
        const char *method, *path, *query;
        unsigned status;
        const char *code, *part;
    } cases[] = {
        {"GET", "/v1/staus", NULL, 404, "NOT_FOUND", "try /v1/status"},
        {"GET", "/v1/plan", NULL, 404, "NOT_FOUND", "try /v1/plans"},
        {"GET", "/v1/pl\xff", NULL, 400, "INVALID", "printable ASCII"},
        {"GET", "/v1/plans", "limit=\n", 400, "INVALID", "printable ASCII"},
        {"GET", "/", NULL, 404, "NOT_FOUND", "there is no /"},
        {"GET", "/v1/plans/", NULL, 404, "NOT_FOUND", "there is no /v1/plans/"},
        {"GET", "/v1/plans/abc/report/x", NULL, 404, "NOT_FOUND", "there is no"},
        {"POST", "/v1/status", NULL, 405, "UNSUPPORTED", "try GET"},
        {"GET", "/v1/migrations", NULL, 405, "UNSUPPORTED", "try POST"},
        {"POST", "/v1/audit", NULL, 405, "UNSUPPORTED", "try GET"},
        {"DELETE", "/v1/plans/abc", NULL, 405, "UNSUPPORTED", "try GET"},
        {"GET", "/v1/plans/abc", NULL, 404, "NOT_FOUND", "there is no plan \"abc\""},
        {"GET", "/v1/plans", "limit=0", 400, "INVALID", "a number from 1"},
        {"GET", "/v1/plans", "limit=-1", 400, "INVALID", "a number from 1"},
        {"GET", "/v1/plans", "limit=5x", 400, "INVALID", "a number from 1"},
        {"GET", "/v1/plans", "limt=5", 400, "INVALID", "parameter is limit"},
        {"GET", "/v1/plans", "limit=99999999999999999999999", 400, "INVALID", "a number from 1"},
    };

    struct world *w = world_new("hv1");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        call(w, cases[i].method, cases[i].path, cases[i].query, NULL);
        assert_refused(w, cases[i].status, cases[i].code, cases[i].part);
    }
    world_free(w);
}

/* ---- signed commands ---- */

static void test_approve(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    _cleanup_(freep) char *text = approval("anna", TRUST_APPROVER, "approve", digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s/approvals", digest);
    call(w, "POST", path, NULL, text);
    assert_null(find_effect(w, EFFECT_ANSWER)); /* not before it is committed */
    commit_proposal(w);
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_string_equal(text_in(o, "state"), "APPROVED");
    assert_string_equal(text_in(o, "person"), "anna");
    assert_string_equal(text_in(o, "verdict"), "approve");
    call(w, "POST", path, NULL, text); /* the same again */
    commit_proposal(w);
    assert_refused(w, 409, "EXISTS", "already submitted");
    world_free(w);
}

static void test_refused_commands(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], approvals[128], cancel[128];
    add_plan(w, "safety", NULL, digest);
    snprintf(approvals, sizeof approvals, "/v1/plans/%.12s/approvals", digest);
    snprintf(cancel, sizeof cancel, "/v1/plans/%.12s/cancel", digest);
    _cleanup_(freep) char *viewer = approval("vera", TRUST_VIEWER, "approve", digest);
    _cleanup_(freep) char *good = approval("anna", TRUST_APPROVER, "approve", digest);
    _cleanup_(freep) char *large = xmalloc(GATE_ENVELOPE_MAX + 2);
    memset(large, ' ', GATE_ENVELOPE_MAX + 1);
    large[GATE_ENVELOPE_MAX + 1] = '\0';
    _cleanup_(freep) char *nowhere = migration(UUID2, "hv2");
    _cleanup_(freep) char *no_host = migration(UUID, "hv9");
    _cleanup_(freep) char *stays = migration(UUID, "hv1");
    assert_refused_here(w, approvals, NULL, 400, "INVALID", "body is empty");
    assert_refused_here(w, approvals, "{", 400, "INVALID", "envelope");
    assert_refused_here(w, approvals, "{}", 401, "UNAUTHENTICATED", "does not fit");
    assert_refused_here(w, approvals, viewer, 403, "DENIED", "vera has no role that may approve");
    assert_refused_here(w, approvals, large, 413, "LIMIT", "too large");
    assert_refused_here(w, cancel, good, 400, "INVALID", "cannot be sent to");
    assert_refused_here(w, "/v1/migrations", good, 400, "INVALID", "cannot be sent to");
    assert_refused_here(w, "/v1/plans/abcdef/approvals", good, 400, "INVALID", "is for plan");
    assert_refused_here(w, "/v1/migrations", nowhere, 404, "NOT_FOUND", "is not on any known host");
    assert_refused_here(w, "/v1/migrations", no_host, 404, "NOT_FOUND", "no host \"hv9\"");
    assert_refused_here(w, "/v1/migrations", stays, 409, "CONFLICT", "runs on hv1 already");
    world_free(w);
}

/* The digest of something else: the voters refuse it, and nothing changes. */
static void test_other_digest(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE], path[128];
    add_plan(w, "safety", NULL, digest);
    snprintf(path, sizeof path, "/v1/plans/%.12s/approvals", digest);
    char other[HASH_HEX_SIZE];
    memcpy(other, digest, sizeof other);
    other[20] = other[20] == '0' ? '1' : '0';
    _cleanup_(freep) char *text = approval("anna", TRUST_APPROVER, "approve", other);
    call(w, "POST", path, NULL, text);
    commit_proposal(w);
    assert_refused(w, 403, "DENIED", "different digest");
    assert_int_equal(state_plan(w->state, digest)->state, SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL);
    world_free(w);
}

static void test_migrate(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(freep) char *text = migration(UUID, "hv2");
    call(w, "POST", "/v1/migrations", NULL, text);
    commit_proposal(w);
    assert_null(find_effect(w, EFFECT_ANSWER)); /* there is no plan yet */
    w->step.now.mono += 500;
    api_tick(w->api, &w->c);
    assert_null(find_effect(w, EFFECT_ANSWER));
    char digest[HASH_HEX_SIZE];
    add_plan(w, "user", NONCE, digest);
    api_tick(w->api, &w->c);
    _cleanup_json_ json_t *o = answered(w, 200);
    assert_memory_equal(text_in(o, "plan"), digest, PLAN_ID_SIZE - 1);
    assert_string_equal(text_in(o, "state"), "PENDING_APPROVAL");
    effects_clear(&w->out);
    w->step.now.mono += API_TIMEOUT_MS;
    api_tick(w->api, &w->c);
    assert_int_equal(w->out.n, 0); /* answered once */
    world_free(w);
}

/* What its host would refuse once people have approved it. */
static void test_migrate_in_a_way_that_it_cannot(void **unused _unused_)
{
    static const struct {
        const char *how;
        unsigned status;
        const char *code, *said;
    } cases[] = {
        {"{\"mode\":\"offline\"}", 409, "CONFLICT", "is not shut off"},
        {"{\"mode\":\"postcopy\"}", 403, "DENIED", "does not allow post-copy"},
    };
    struct world *w = world_new("hv1");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *text = xasprintf(
            "{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
            "\"migrate\",\"uuid\":\"" UUID "\",\"to\":\"hv2\",\"parameters\":%s}}",
            TRUST_OPERATOR, cases[i].how);
        assert_refused_here(w, "/v1/migrations", text, cases[i].status, cases[i].code,
                            cases[i].said);
    }
    world_free(w);
}

static void test_migrate_without_plan(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(freep) char *text = migration(UUID, "hv2");
    call(w, "POST", "/v1/migrations", NULL, text);
    commit_proposal(w);
    Skein__RequestClose close = SKEIN__REQUEST_CLOSE__INIT;
    close.nonce = (char *)NONCE;
    close.reason = (char *)"hv2 lacks 2 GiB";
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_CLOSE;
    entry.close = &close;
    apply(w, &entry);
    api_tick(w->api, &w->c);
    assert_refused(w, 409, "CONFLICT", "hv2 lacks 2 GiB");
    world_free(w);
}

static void test_migrate_too_slow(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(freep) char *text = migration(UUID, "hv2");
    call(w, "POST", "/v1/migrations", NULL, text);
    commit_proposal(w);
    w->step.now.mono += API_TIMEOUT_MS;
    api_tick(w->api, &w->c);
    assert_refused(w, 504, "TIMEOUT", "no plan for it yet; try: skein plan list");
    world_free(w);
}

/* ---- tokens ---- */

#define USE "{\"proof\":\"%s\",\"request\":\"%s\",\"host\":\"hv9\",\"role\":\"agent\"}"
#define SECRET "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100"

/* A host that is there is not replaced by mistake. */
static void test_tokens_that_are_not_given(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    static const char form[] =
        "{\"person\":\"anna\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
        "\"token-create\",\"host\":\"%s\",\"role\":\"agent\",\"hash\":\"" SECRET "\"%s}}";
    _cleanup_(freep) char *member = xasprintf(form, TRUST_ADMIN, "hv2", "");
    _cleanup_(freep) char *voter = xasprintf(form, TRUST_ADMIN, "hv3", "");
    _cleanup_(freep) char *replaced = xasprintf(form, TRUST_ADMIN, "hv3", ",\"replace\":true");
    _cleanup_(freep) char *odd = xasprintf(form, TRUST_ADMIN, "hv9", ",\"replace\":1");
    assert_refused_here(w, "/v1/tokens", member, 409, "CONFLICT", "--replace");
    assert_refused_here(w, "/v1/tokens", voter, 409, "CONFLICT", "--replace");
    assert_refused_here(w, "/v1/tokens", odd, 400, "INVALID", "replace");
    call(w, "POST", "/v1/tokens", NULL, replaced);
    commit_proposal(w);
    json_decref(answered(w, 200));
    world_free(w);
}

static void test_tokens(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char proof[HASH_HEX_SIZE], hash[HASH_HEX_SIZE];
    strcpy(proof, SECRET);
    assert_true(token_hash(proof, hash));
    _cleanup_(freep) char *create =
        xasprintf("{\"person\":\"anna\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
                  "\"token-create\",\"host\":\"hv9\",\"role\":\"agent\",\"hash\":\"%s\"}}",
                  TRUST_ADMIN, hash);
    _cleanup_(freep) char *use = xasprintf(USE, proof, hash);
    call(w, "POST", "/v1/tokens/use", NULL, use); /* there is none yet: nothing is proposed */
    assert_null(find_effect(w, EFFECT_PROPOSE));
    assert_refused(w, 404, "NOT_FOUND", "no such token");
    assert_string_equal(text_in(find_effect(w, EFFECT_AUDIT)->record, "event"), "token.refused");
    call(w, "POST", "/v1/tokens/use", NULL, use); /* guesses fill no audit */
    assert_refused(w, 404, "NOT_FOUND", "no such token");
    assert_null(find_effect(w, EFFECT_AUDIT));
    w->step.now.mono += 60000;
    call(w, "POST", "/v1/tokens/use", NULL, use);
    assert_int_equal(
        json_integer_value(json_object_get(find_effect(w, EFFECT_AUDIT)->record, "untold")), 1);
    w->step.now.mono -= 60000;
    assert_refused_here(w, "/v1/rules", create, 400, "INVALID", "cannot be sent to");
    call(w, "POST", "/v1/tokens", NULL, create);
    commit_proposal(w);
    _cleanup_json_ json_t *made = answered(w, 200);
    assert_memory_equal(text_in(made, "token"), hash, 12);
    call(w, "POST", "/v1/tokens/use", NULL, "{\"proof\":\"x\"}");
    assert_refused(w, 400, "INVALID", "proof and request");
    call(w, "POST", "/v1/tokens/use", NULL, use);
    assert_null(find_effect(w, EFFECT_ANSWER)); /* not before it is committed */
    commit_proposal(w);
    _cleanup_json_ json_t *used = answered(w, 200);
    assert_string_equal(text_in(used, "hash"), hash);
    assert_string_equal(text_in(used, "envelope"), create);
    call(w, "POST", "/v1/tokens/use", NULL, use);
    assert_refused(w, 409, "CONFLICT", "used already");
    call(w, "GET", "/v1/tokens", NULL, NULL);
    _cleanup_json_ json_t *list = answered(w, 200);
    assert_string_equal(text_in(list, "tokens.0.status"), "used");
    assert_string_equal(text_in(list, "tokens.0.used.issuer"), "hv1");
    assert_string_equal(text_in(list, "tokens.0.created.person"), "anna");
    _cleanup_(freep) char *shown = json_dumps(list, 0);
    assert_null(strstr(shown, proof));
    world_free(w);
}

/* Two joiners at once: both are proposed before either is committed. */
static void test_a_token_used_twice_at_once(void **unused _unused_)
{
    struct world *w = world_new("hv1");
    char proof[HASH_HEX_SIZE], hash[HASH_HEX_SIZE];
    strcpy(proof, SECRET);
    assert_true(token_hash(proof, hash));
    _cleanup_(freep) char *create =
        xasprintf("{\"person\":\"anna\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
                  "\"token-create\",\"host\":\"hv9\",\"role\":\"agent\",\"hash\":\"%s\"}}",
                  TRUST_ADMIN, hash);
    _cleanup_(freep) char *use = xasprintf(USE, proof, hash);
    call(w, "POST", "/v1/tokens", NULL, create);
    commit_proposal(w);
    struct effects first = {0};
    call(w, "POST", "/v1/tokens/use", NULL, use);
    first = w->out;
    w->out = (struct effects){0};
    call(w, "POST", "/v1/tokens/use", NULL, use);
    struct effects second = w->out;
    w->out = first;
    commit_proposal(w);
    json_decref(answered(w, 200));
    effects_clear(&w->out);
    w->out = second;
    commit_proposal(w);
    assert_refused(w, 409, "CONFLICT", "used already");
    world_free(w);
}

static void test_postcopy_to_a_libvirt_that_cannot_recover(void **state _unused_)
{
    struct world *w = world_new("hv1");
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    capability.host = (char *)"hv2";
    capability.libvirt = (char *)"11.3.0";
    view_capability(w->view, &capability, w->step.now);
    _cleanup_(freep) char *text = xasprintf(
        "{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
        "\"migrate\",\"uuid\":\"" UUID "\",\"to\":\"hv2\",\"parameters\":{\"mode\":\"postcopy\"}}}",
        TRUST_OPERATOR);
    assert_refused_here(w, "/v1/migrations", text, 409, "INCOMPATIBLE",
                        "on hv2 with libvirt 11.3.0");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_postcopy_to_a_libvirt_that_cannot_recover),
        cmocka_unit_test(test_status),
        cmocka_unit_test(test_status_of_a_blocked_policy),
        cmocka_unit_test(test_status_of_few_files),
        cmocka_unit_test(test_status_of_silent_hosts),
        cmocka_unit_test(test_status_without_planner),
        cmocka_unit_test(test_hosts_and_vms),
        cmocka_unit_test(test_plans),
        cmocka_unit_test(test_a_viewer_gets_no_stored_definition),
        cmocka_unit_test(test_a_viewer_gets_a_plan_without_its_definition),
        cmocka_unit_test(test_what_differs),
        cmocka_unit_test(test_a_plan_is_shown_after_its_preview),
        cmocka_unit_test(test_progress_of_a_running_move),
        cmocka_unit_test(test_wrong_paths),
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_tokens_that_are_not_given),
        cmocka_unit_test(test_a_token_used_twice_at_once),
        cmocka_unit_test(test_approve),
        cmocka_unit_test(test_refused_commands),
        cmocka_unit_test(test_other_digest),
        cmocka_unit_test(test_migrate),
        cmocka_unit_test(test_migrate_in_a_way_that_it_cannot),
        cmocka_unit_test(test_migrate_without_plan),
        cmocka_unit_test(test_migrate_too_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
