/* What people sign with skein, against a canned agent: approvals and moves that they ask for. */
#include "tests/unit/agent/ctl/canned_plan.h"

static void test_approve(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_status();
    can_plan(plan_json(body_json("hot"), "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *to = xasprintf("%s/approvals", path);
    _cleanup_(freep) char *answer =
        xasprintf("{\"plan\":\"%.12s\",\"state\":\"APPROVED\",\"person\":\"anna\"}", digest);
    answer_with("POST", to, 200, answer);
    _cleanup_(freep) char *line =
        xasprintf("plan approve %.12s --yes --key @anna.key --reason urgent", digest);
    assert_int_equal(skein(line), 0);
    assert_says("web1  hv3 -> hv7  8 GiB  ~14 s  downtime ~60 ms");
    assert_says("approved by anna: plan ");
    _cleanup_json_ json_t *command = posted_command("anna");
    assert_string_equal(text_at(command, "type"), "approve");
    assert_string_equal(text_at(command, "digest"), digest);
    assert_memory_equal(text_at(command, "plan"), digest, 12);
    assert_string_equal(text_at(command, "reason"), "urgent");
    assert_true(json_is_false(json_object_get(command, "rollback")));
}

/* Of a drain, that is not the end: what to do is said. What people cancelled is said once. */
static void test_cancel(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *body = body_json("draining hv3");
    can_status();
    json_object_set_new(body, "class", json_string("drain"));
    json_t *doc = plan_json(body, "CANCELLING", digest);
    json_object_set_new(doc, "results",
                        json_pack("[{s:s, s:s, s:s, s:s}]", "action", "s1-1", "state", "CANCELLED",
                                  "code", "CANCELLED", "message", "the plan was cancelled"));
    can_plan(doc, digest, path);
    _cleanup_(freep) char *to = xasprintf("%s/cancel", path);
    answer_with("POST", to, 200, "{\"plan\":\"x\",\"state\":\"CANCELLED\",\"person\":\"anna\"}");
    answer_with("POST", "/v1/commands/check", 200,
                "{\"warnings\":[{\"message\":\"hv3 is still being drained\"}]}");
    _cleanup_(freep) char *line = xasprintf("plan cancel %.12s --yes --key @anna.key", digest);
    assert_int_equal(skein(line), 0);
    assert_says("  CANCELLED  the plan was cancelled");
    assert_says("cancelled by anna: plan x is CANCELLED\n");
    assert_string_equal(complained, "warning: hv3 is still being drained\n");
}

/* Who cancels has what was wanted when the plan has ended so. */
static void test_cancel_and_wait(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_status();
    can_plan(plan_json(body_json("hot"), "CANCELLED", digest), digest, path);
    _cleanup_(freep) char *to = xasprintf("%s/cancel", path);
    answer_with("POST", to, 200, "{\"plan\":\"x\",\"state\":\"CANCELLING\",\"person\":\"anna\"}");
    _cleanup_(freep) char *line =
        xasprintf("plan cancel %.12s --yes --wait=5 --key @anna.key", digest);
    assert_int_equal(skein(line), 0);
    assert_says("cancelled by anna: plan x\nplan "); /* the wait prints the state */
}

static void test_approve_with_passphrase_and_wait(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_status();
    can_plan(plan_json(body_json("hot"), "FAILED", digest), digest, path);
    _cleanup_(freep) char *to = xasprintf("%s/approvals", path);
    answer_with("POST", to, 200, "{\"plan\":\"x\",\"state\":\"APPROVED\",\"person\":\"paul\"}");
    write_text(&world, "phrase", PERSONS_PASSPHRASE "\n");
    write_text(&world, "wrong", "incorrect horse\n");
    _cleanup_(freep) char *good = xasprintf("plan approve %.12s --yes --wait=5 --key @paul.key "
                                            "--passphrase-file @phrase",
                                            digest);
    assert_int_equal(skein(good), 1); /* it was signed, and the plan failed */
    assert_non_null(strstr(complained, "ended as FAILED"));
    assert_non_null(posted);
    _cleanup_(freep) char *wrong =
        xasprintf("plan approve %.12s --yes --key @paul.key --passphrase-file @wrong", digest);
    assert_int_equal(skein(wrong), 1);
    assert_non_null(strstr(complained, "error: UNAUTHENTICATED: "));
}

static void test_approve_refuses(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_status();
    json_t *doc = plan_json(body_json("hot"), "PENDING_APPROVAL", digest);
    json_object_set_new(json_object_get(doc, "body"), "reason", json_string("hut"));
    can_plan(doc, digest, path);
    _cleanup_(freep) char *line = xasprintf("plan approve %.12s --yes --key @anna.key", digest);
    expect_error(line, 1, "was altered: its content has the digest");
    assert_null(posted);

    /* another plan than the one asked for, sound in itself */
    char other[HASH_HEX_SIZE];
    _cleanup_json_ json_t *another = plan_json(body_json("cold"), "PENDING_APPROVAL", other);
    _cleanup_(freep) char *text = json_dumps(another, 0);
    answer_with("GET", path, 200, text);
    expect_error(line, 1, "but the agent returned plan");
    assert_null(posted);

    _cleanup_(freep) char *ask = xasprintf("plan approve %.12s --key @anna.key", digest);
    expect_error(ask, 2, "without a terminal; use --yes");
    expect_error("plan approve abc --yes", 2, "--key (or SKEIN_KEY) is missing");
    expect_error("plan approve --yes --key x --wait=soon abc", 2, "--wait");
    expect_error("plan approve --yes --key x --lifetime 0 abc", 2, "--lifetime");
    expect_error("plan approve --yes --key x --lifetime 32d abc", 2,
                 "between 1 second and 31 days");
    expect_error("plan reject --rollback --yes --key x abc", 2,
                 "--rollback and --ticket can only be used with skein plan approve");
}

static void test_approve_refuses_keys(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_plan(plan_json(body_json("hot"), "PENDING_APPROVAL", digest), digest, path);
    can_status();
    _cleanup_(freep) char *none = xasprintf("plan approve %.12s --yes --key @nobody.key", digest);
    assert_int_equal(skein(none), 1);
    assert_non_null(strstr(complained, "nobody.key"));
    _cleanup_(freep) char *mixed =
        xasprintf("plan approve %.12s --yes --key @anna.key --cert @olga.pem", digest);
    assert_int_equal(skein(mixed), 1);
    assert_non_null(strstr(complained, "error: CONFLICT: "));
    /* the agent serves another cluster than the certificate is of */
    answer_with("GET", "/v1/status", 200,
                "{\"cluster\":\"dc9\",\"cluster_uuid\":\"" UUID_TWO "\"}");
    _cleanup_(freep) char *line = xasprintf("plan approve %.12s --yes --key @anna.key", digest);
    assert_int_equal(skein(line), 1);
    assert_non_null(strstr(complained, "error: UNAUTHENTICATED: "));
    assert_null(posted);
}

static void can_find_web1(void)
{
    can_status();
    answer_with("GET", "/v1/vms", 200, "{\"vms\":[{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\"}]}");
}

static void test_timeout_prints_the_plan(void **unused _unused_)
{
    can_find_web1();
    answer_with("POST", "/v1/migrations", 200, "{\"plan\":\"123456789abc\"}");
    answer_with("GET", "/v1/plans/123456789abc", 200, "{\"state\":\"ONGOING\"}");
    assert_int_equal(skein("migrate --yes --wait=1 -o json --key @olga.key web1 hv7"), 1);
    _cleanup_json_ json_t *plan = json_loads(printed, 0, NULL);
    assert_string_equal(text_of(plan, "state"), "ONGOING");
}

static void test_migrate_blames_an_offline_source(void **unused _unused_)
{
    can_find_web1();
    answer_with("POST", "/v1/placements", 200,
                "{\"vm\":{\"name\":\"web1\"},\"rejected\":[{\"host\":\"hv2\","
                "\"code\":\"SOURCE_STATE\",\"message\":\"hv1 is offline\"}]}");
    expect_error("migrate --yes --key @olga.key web1", 1,
                 "UNAVAILABLE: VM web1 cannot migrate, because hv1 is offline");
}

static void test_migrate(void **unused _unused_)
{
    can_status();
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\"},"
                "{\"name\":\"twin\",\"uuid\":\"" UUID_ONE "\"},"
                "{\"name\":\"twin\",\"uuid\":\"" UUID_TWO "\"}]}");
    answer_with("POST", "/v1/migrations", 200, "{\"plan\":\"123456789abc\"}");
    expect("migrate --yes --key @olga.key web1 hv7", 0, "123456789abc\n",
           "the plan is waiting for approval; try: skein plan show 123456789abc\n");
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "type"), "migrate");
    assert_string_equal(text_at(command, "uuid"), UUID_WEB);
    assert_string_equal(text_at(command, "to"), "hv7");
    expect_error("migrate --key @nobody.key web1 hv7", 1, "nobody.key: there is no such file");
    expect_error("migrate --key @olga.pem web1 hv7", 1, "specify the certificate with --cert");
    expect_error("migrate --key @olga.key --passphrase-file @none web1 hv7", 1,
                 "NOT_FOUND: --passphrase-file: ");
    expect_error("migrate --key @olga.key web9 hv7", 1, "NOT_FOUND: there is no VM \"web9\"");
    expect_error("migrate --key @olga.key twin hv7", 1, "2 VMs are named twin");
    assert_int_equal(skein("migrate --key @olga.key " UUID_TWO " hv7"), 0);
    expect_error("migrate --key @olga.key --accept-loss snapshots web1", 2,
                 "the destination host is missing");
    assert_int_equal(skein("migrate --key @olga.key --deadline 5m web1 hv7"), 0);
    _cleanup_json_ json_t *timed = posted_command("olga");
    assert_int_equal(number_at(timed, "parameters.deadline_s"), 300);
    expect_error("migrate --key @olga.key --deadline soon web1 hv7", 2, "90s, 30m, 2h or 7d");
    expect_error("migrate --key @olga.key --deadline 8d web1 hv7", 2,
                 "between 1 second and 7 days");
    expect_error("migrate --key @olga.key --deadline 5m --storage vda=fast web1", 2, "--storage");
    answer_with("POST", "/v1/migrations", 409,
                "{\"error\":{\"code\":\"CONFLICT\",\"message\":\"no plan: hv7 lacks 2 GiB\"}}");
    expect_error("migrate --key @olga.key web1 hv7", 1, "CONFLICT: no plan: hv7 lacks 2 GiB");
    answer_with("POST", "/v1/migrations", 200, "{\"plan\":\"123456789abc\"}");
    _cleanup_(freep) char *certificate = path_in(&world, "olga.pem"),
                          *key = path_in(&world, "olga.key");
    _cleanup_(identity_freep) struct identity *olga = NULL;
    assert_int_equal(identity_load(certificate, key, NULL, NULL, &olga, &(struct err){0}), 0);
    _cleanup_(freep) char *users =
        xasprintf("{\"users\":[{\"name\":\"olga\",\"key\":\"%s\"}]}", identity_key(olga));
    answer_with("GET", "/v1/users", 200, users);
    answer_with(
        "POST", "/v1/commands/check", 200,
        "{\"changed\":true,\"warnings\":[{\"message\":\"your request overrides the hold\"}]}");
    expect("migrate --yes --key @olga.key web1 hv7", 0, "123456789abc\n",
           "warning: your request overrides the hold\n"
           "the plan is waiting for approval; try: skein plan show 123456789abc\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_approve),
        TEST(test_cancel),
        TEST(test_cancel_and_wait),
        TEST(test_approve_with_passphrase_and_wait),
        TEST(test_approve_refuses),
        TEST(test_approve_refuses_keys),
        TEST(test_migrate),
        TEST(test_timeout_prints_the_plan),
        TEST(test_migrate_blames_an_offline_source),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
