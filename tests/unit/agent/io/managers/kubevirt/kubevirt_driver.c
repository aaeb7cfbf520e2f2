/* The driver against answers that a real API server is not easily made to give. This file stands in
 * for rest.c: each request must be the next of a script. */
#include "tests/unit/agent/io/managers/kubevirt/objects.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/integrations/rest.h"
#include "agent/io/managers/kubevirt/kubevirt.h"

#define LOST 0 /* for a status: no answer comes */
#define KEY "0123456789abcdef0123456789abcdef"
#define OURS "virtualmachineinstancemigrations/skein-" KEY
#define OPEN "'metadata': {'uid': 'm', 'finalizers': ['kubevirt.io/migrationJobFinalize']}"
#define AIMED "'spec': {'addedNodeSelector': {'kubernetes.io/hostname': 'hv2'}}"

static struct exchange {
    const char *method, *url;
    long status;
    json_t *body;
} script[32];

static size_t n_script, n_done;
static char token_file[] = "/tmp/skein-kubevirt-token.XXXXXX", authorization[64];
static struct manager_driver *m;
static struct err err;
static const struct manager_move move = {
    .uuid = UUID(1), .from = "hv1", .to = "hv2", .key = KEY, .mark = "default/vm1"};

static void expect(const char *method, const char *url, long status, json_t *body)
{
    REQUIRE(n_script < ARRAY_SIZE(script));
    script[n_script++] = (struct exchange){method, url, status, body};
}

int rest_call(const struct rest_request *request, struct rest_answer *ret, struct err *e)
{
    if (n_done == n_script)
        fail_msg("not expected: %s %s", request->method, request->url);
    const struct exchange *x = &script[n_done++];
    assert_string_equal(request->method, x->method);
    assert_has(request->url, x->url);
    snprintf(authorization, sizeof authorization, "%s", request->headers[0]);
    *ret = (struct rest_answer){.status = x->status, .body.data = json_dumps(x->body, 0)};
    json_decref(x->body);
    return x->status == LOST ? err_set(e, ERR_UNKNOWN, "no answer") : 0;
}

json_t *rest_json(const struct rest_answer *answer)
{
    return json_loads(answer->body.data, 0, NULL);
}

void rest_answer_done(struct rest_answer *answer)
{
    free(answer->body.data);
}

static void write_token(const char *text)
{
    FILE *file = fopen(token_file, "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static int begin(void **state)
{
    const struct manager_conf conf = {token_file, "https://api.invalid:6443/", "", ""};
    (void)state;
    n_script = n_done = 0;
    write_token("first\n");
    return manager_kubevirt_ops.open(&conf, &m, &err);
}

static int end(void **state)
{
    (void)state;
    m->ops->close(m);
    return n_done == n_script ? 0 : -1;
}

static json_t *page(json_t *item, const char *next)
{
    return json_pack("{s:[o*], s:{s:s}}", "items", item, "metadata", "continue", next);
}

static json_t *not_found(void)
{
    return parse("{'reason': 'NotFound', 'message': 'kind \\'name\\' not found'}");
}

static void expect_first_pages(const char *next)
{
    expect("GET", ":6443/api/v1/nodes?limit=", 200, page(node("hv1", "{}"), ""));
    expect("GET", "migrations?limit=", 200, page(NULL, ""));
    expect("GET", "instances?limit=", 200, page(vmi(1, "{}"), next));
}

static size_t look(void)
{
    Skein__ManagerFacts *facts = NULL;
    if (m->ops->look(m, &facts, &err) < 0)
        return 0;
    size_t n = facts->n_vms;
    skein__manager_facts__free_unpacked(facts, NULL);
    return n;
}

static void a_list_that_expires_is_begun_anew(void **state)
{
    (void)state;
    expect_first_pages("old");
    expect("GET", "continue=old", 410, parse("{'reason': 'Expired'}"));
    expect_first_pages("a+b=&");
    expect("GET", "continue=a%2Bb%3D%26", 200, page(vmi(2, "{}"), ""));
    assert_int_equal(look(), 2);

    expect_first_pages("more"); /* half a list is none */
    expect("GET", "continue=more", LOST, NULL);
    assert_int_equal(look(), 0);
    assert_int_equal(err.code, ERR_UNAVAILABLE);
}

static void the_token_is_read_for_each_request(void **state)
{
    (void)state;
    expect("GET", "nodes", 401, parse("{}"));
    assert_int_equal(look(), 0);
    assert_int_equal(err.code, ERR_UNAUTHENTICATED);
    assert_has(err.msg, token_file);
    write_token("\xef\xbb\xbf second\r\n\r\n");
    expect_first_pages("");
    assert_int_equal(look(), 1);
    assert_string_equal(authorization, "Authorization: Bearer second");
    write_token("apiVersion: v1\nkind: Config\n");
    assert_int_equal(look(), 0);
    assert_has(err.msg, "not a kubeconfig");
    write_token("\xff\xfe"
                "e"); /* as PowerShell redirects */
    assert_int_equal(look(), 0);
    assert_has(err.msg, "UTF-16");
    write_token("ZXlKaGJHY2lPaUpTVXpJMU5pSjku\n"); /* as a Secret has it */
    assert_int_equal(look(), 0);
    assert_has(err.msg, "base64");
    write_token("\"third\"\n");
    expect_first_pages("");
    assert_int_equal(look(), 1);
    assert_string_equal(authorization, "Authorization: Bearer third");
}

static void the_token_goes_over_tls_only(void **state)
{
    const struct manager_conf conf = {token_file, "http://api.invalid:8080", "", ""};
    struct manager_driver *plain = NULL;
    (void)state;
    assert_int_equal(manager_kubevirt_ops.open(&conf, &plain, &err), -ERR_INVALID);
}

static void expect_checks(const char *more)
{
    expect("GET", "instances/vm1", 200, vmi(1, more));
    expect("GET", "migrations?limit=", 200, page(NULL, ""));
    expect("GET", "nodes/hv1", 200, node("hv1", "{}"));
    expect("GET", "nodes/hv2", 200, node("hv2", "{}"));
}

static void no_move_is_prepared_that_could_go_elsewhere(void **state)
{
    char mark[MANAGER_TEXT_MAX];
    (void)state;
    expect_first_pages("");
    look();

    expect_checks("{'spec': {'nodeSelector': {'kubernetes.io/hostname': 'hv3'}}}");
    assert_int_equal(m->ops->prepare(m, &move, mark, &err), -ERR_INCOMPATIBLE);

    expect_checks("{}"); /* two nodes have the label */
    expect("GET", "nodes?", 200, parse("{'items': [{}, {}]}"));
    assert_int_equal(m->ops->prepare(m, &move, mark, &err), -ERR_INCOMPATIBLE);

    expect_checks("{}"); /* the field is dropped without a word */
    expect("GET", "nodes?", 200, parse("{'items': [{}]}"));
    expect("POST", "dryRun=All", 201, parse("{'spec': {'vmiName': 'vm1'}}"));
    assert_int_equal(m->ops->prepare(m, &move, mark, &err), -ERR_INCOMPATIBLE);
    assert_has(err.msg, "1.6");

    expect_checks("{'status': {'nodeName': 'hv3'}}");
    assert_int_equal(m->ops->prepare(m, &move, mark, &err), -ERR_CONFLICT);

    expect_checks("{}");
    expect("GET", "nodes?", 200, parse("{'items': [{}]}"));
    expect("POST", "dryRun=All", 201, parse("{" AIMED "}"));
    assert_int_equal(m->ops->prepare(m, &move, mark, &err), 0);
    assert_string_equal(mark, "default/vm1");
}

static void expect_create(long status, const char *body)
{
    expect("GET", "nodes/hv2", 200, node("hv2", "{}"));
    expect("POST", "migrations?fieldValidation=Strict", status, parse(body));
}

static void a_create_is_taken_on_refused_or_unknown(void **state)
{
    static const struct {
        long status;
        const char *body;
        int rc;
    } cases[] = {
        {201, "{}", 0},
        {409, "{'reason': 'AlreadyExists'}", 0},
        {LOST, "{}", -ERR_UNKNOWN},
        {504, "{}", -ERR_UNKNOWN},
        {500, "{'message': 'failed calling webhook'}", -ERR_UNAVAILABLE},
        {429, "{}", -ERR_UNAVAILABLE},
        {403, "{}", -ERR_DENIED},
        {400, "{'message': 'Cannot migrate VMI'}", -ERR_INCOMPATIBLE},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        expect_create(cases[i].status, cases[i].body);
        assert_int_equal(m->ops->begin(m, &move, &err), cases[i].rc);
    }
    expect_create(400, "{'message': 'in-flight migration detected'}");
    expect("GET", OURS, 200, parse("{" OPEN "}"));
    assert_int_equal(m->ops->begin(m, &move, &err), 0);
    expect_create(400, "{'message': 'in-flight migration detected'}");
    expect("GET", OURS, 404, not_found());
    assert_int_equal(m->ops->begin(m, &move, &err), -ERR_CONFLICT);
    expect("GET", "nodes/hv2", LOST, NULL);
    assert_int_equal(m->ops->begin(m, &move, &err), -ERR_UNAVAILABLE);
}

static struct manager_progress progress;

/* migration, more: NULL where there is no migration, no instance. */
static void expect_objects(const char *migration, const char *more)
{
    expect("GET", OURS, migration != NULL ? 200 : 404,
           migration != NULL ? parse(migration) : not_found());
    expect("GET", "instances/vm1", more != NULL ? 200 : 404,
           more != NULL ? vmi(1, more) : not_found());
}

static Skein__CarryPhase follow(const char *migration, const char *more)
{
    expect_objects(migration, more);
    assert_int_equal(m->ops->follow(m, &move, &progress, &err), 0);
    return progress.phase;
}

#define assert_phase(phase, migration, more)                                                       \
    assert_int_equal(follow(migration, more), SKEIN__CARRY_PHASE__CARRY_##phase)

static void phases_are_followed_to_the_end(void **state)
{
    (void)state;
    assert_phase(NONE, NULL, "{}");
    assert_phase(WAITS, "{" OPEN "," AIMED "}", "{}");
    assert_phase(RUNS, "{" OPEN "," AIMED ", 'status': {'phase': 'Running'}}", "{}");
    assert_phase(RUNS, "{" OPEN "," AIMED ", 'status': {'phase': 'Failed'}}", "{}");
    assert_phase(FAILED,
                 "{" AIMED
                 ", 'status': {'phase': 'Failed', 'migrationState': {'failureReason': 'broke'}}}",
                 "{}");
    assert_string_equal(progress.text, "broke");
    assert_phase(
        FAILED, "{" AIMED ", 'status': {'phase': 'Failed'}}",
        "{'status': {'migrationState': {'migrationUid': 'earlier', 'failureReason': 'old'}}}");
    assert_has(progress.text, "could not be scheduled");
    assert_phase(DONE, "{" AIMED ", 'status': {'phase': 'Succeeded'}}", "{}");
    assert_phase(FAILED,
                 "{" AIMED
                 ", 'status': {'phase': 'Succeeded', 'migrationState': {'targetNode': 'hv3'}}}",
                 "{}");
    assert_phase(FAILED, "{" OPEN "," AIMED ", 'status': {'phase': 'Running'}}", NULL);
    assert_has(progress.text, "stopped");
}

static void one_that_vanished_was_aborted_in_time_or_not(void **state)
{
    (void)state;
    expect("GET", OURS, 200, parse("{" OPEN "}"));
    expect("DELETE", OURS, 200, parse("{}"));
    assert_int_equal(m->ops->abort(m, &move, &err), 0);
    assert_phase(RUNS, NULL, "{'status': {'migrationState': {'targetNode': 'hv2'}}}");
    assert_phase(DONE, NULL, "{'status': {'nodeName': 'hv2'}}");
    assert_phase(FAILED, NULL, "{}");
    assert_true(progress.cancelled);

    expect("GET", OURS, 404, NULL); /* of a proxy's */
    assert_int_equal(m->ops->follow(m, &move, &progress, &err), -ERR_UNAVAILABLE);
}

static void one_that_strays_is_aborted(void **state)
{
    (void)state;
    expect_objects("{" OPEN "," AIMED "}",
                   "{'status': {'migrationState': {'migrationUid': 'm', 'targetNode': 'hv3'}}}");
    expect("GET", OURS, 200, parse("{" OPEN "}"));
    expect("DELETE", OURS, 200, parse("{}"));
    assert_int_equal(m->ops->follow(m, &move, &progress, &err), 0);
    assert_phase(FAILED, NULL, "{}");
    assert_false(progress.cancelled);
    assert_has(progress.text, "another node");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_list_that_expires_is_begun_anew),
        TEST(the_token_is_read_for_each_request),
        TEST(the_token_goes_over_tls_only),
        TEST(no_move_is_prepared_that_could_go_elsewhere),
        TEST(a_create_is_taken_on_refused_or_unknown),
        TEST(phases_are_followed_to_the_end),
        TEST(one_that_vanished_was_aborted_in_time_or_not),
        TEST(one_that_strays_is_aborted),
    };
    close(mkstemp(token_file));
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    unlink(token_file);
    return failed;
}
