/* The driver against a script: every request that it makes stands there, in its order. */
#include "agent/io/managers/nova/nova.h"

#include <stdio.h>
#include <unistd.h>

#include "tests/unit/agent/io/managers/nova/answers.h"

#define LOST (-ERR_UNKNOWN)
#define REFUSED (-ERR_UNAVAILABLE)

static struct {
    struct {
        char *request; /* "METHOD URL [BODY]" */
        long status;   /* or an error */
        char *body;
    } steps[16];

    size_t n, at;
    unsigned tokens; /* given so far; the last one is the one to use */
    int version;
    msec now, undated; /* our date, while answers have none */
    char file[32];
    struct manager_driver *m;
} cloud;

static const struct manager_ops *const ops = &manager_nova_ops;
static struct manager_move move = {.uuid = ID(1), .from = "hv1", .to = "hv2", .mark = "7 skein"};
static struct err err;

static void expect(const char *request, long status, const char *body)
{
    if (cloud.at == cloud.n)
        cloud.at = cloud.n = 0;
    assert_true(cloud.n < ARRAY_SIZE(cloud.steps));
    cloud.steps[cloud.n].request = quoted(request);
    cloud.steps[cloud.n].status = status;
    cloud.steps[cloud.n++].body = quoted(body);
}

static int call(const struct rest_request *r, struct rest_answer *ret, struct err *e)
{
    bool keystone = strstr(r->url, "/auth/") != NULL;
    const char *root = "https://cloud/v2.1";
    _cleanup_(freep) char *got =
        keystone ? xasprintf("%s %s", r->method, r->url)
                 : xasprintf("%s %s%s%s", r->method, r->url + strlen(root),
                             r->body != NULL ? " " : "", r->body != NULL ? r->body : "");
    if (cloud.at == cloud.n)
        fail_msg("unexpected: %s", got);
    _cleanup_(freep) char *wanted = cloud.steps[cloud.at].request,
                          *body = cloud.steps[cloud.at].body;
    _cleanup_(freep) char *token = xasprintf("X-Auth-Token: t%u", cloud.tokens);
    _cleanup_(freep) char *version =
        xasprintf("OpenStack-API-Version: compute 2.%d", cloud.version);
    *ret = (struct rest_answer){.status = cloud.steps[cloud.at++].status};
    assert_string_equal(got, wanted);
    if (!keystone) {
        assert_memory_equal(r->url, root, strlen(root));
        assert_string_equal(r->headers[0], token);
        if (strcmp(got, "GET /") != 0)
            assert_string_equal(r->headers[1], version);
    }
    if (ret->status < 0)
        return err_set(e, (enum err_code)(-ret->status), "no answer");
    buf_adds(&ret->headers, "HTTP/1.1\r\n");
    if (cloud.undated == 0)
        buf_adds(&ret->headers, "Date: Tue, 01 Dec 2026 12:00:05 GMT\r\n");
    if (ret->status == 201)
        buf_addf(&ret->headers, "x-subject-token: t%u\r\n", ++cloud.tokens);
    buf_adds(&ret->body, body);
    return 0;
}

static msec now(void)
{
    return cloud.now;
}

static msec wall(void)
{
    return cloud.undated;
}

static unsigned pass_time(unsigned seconds)
{
    cloud.now += seconds * 1000L;
    return 0;
}

#define TOKENS "POST https://cloud/v3/auth/tokens"
#define GRANT(url)                                                                                 \
    "{'token': {'user': {'id': 'skein'}, 'issued_at': '" NOON "Z', "                               \
    "'expires_at': '2026-12-01T13:00:00Z', 'catalog': [{'type': 'compute', "                       \
    "'endpoints': [{'interface': 'public', 'url': '" url "'}]}]}}"
#define THE_SERVER "/servers/" ID(1)
#define RECORDS "GET /os-migrations?instance_uuid=" ID(1)
#define MIGRATE                                                                                    \
    "POST " THE_SERVER "/action {'os-migrateLive':{'host':'hv2','block_migration':'auto'}}"
#define SERVICES "GET /os-services?binary=nova-compute"

static void expect_token(void)
{
    expect(TOKENS, 201, GRANT("https://cloud/v2.1"));
}

static void expect_versions(int newest)
{
    _cleanup_(freep) char *body =
        xasprintf("{'version': {'min_version': '2.1', 'version': '2.%d'}}", newest);
    expect("GET /", 200, body);
    cloud.version = MIN(newest, 87);
}

static void expect_login(int newest)
{
    expect_token();
    expect_versions(newest);
}

static int set_up(void **state _unused_)
{
    memset(&cloud, 0, sizeof cloud);
    snprintf(cloud.file, sizeof cloud.file, "/tmp/skein-openrc.XXXXXX");
    int fd = mkstemp(cloud.file);
    dprintf(fd, "\xef\xbb\xbfOS_AUTH_URL=https://cloud\nOS_APPLICATION_CREDENTIAL_ID=i\n"
                "OS_APPLICATION_CREDENTIAL_SECRET=hush\n");
    close(fd);
    cloud.now = 1;
    return nova_open(&(struct manager_conf){cloud.file, "", "", ""},
                     &(struct nova_outside){call, now, wall, pass_time}, &cloud.m, &err);
}

static int tear_down(void **state _unused_)
{
    ops->close(cloud.m);
    unlink(cloud.file);
    return cloud.at == cloud.n ? 0 : -1;
}

static void a_move_is_marked_asked_for_and_followed(void **state _unused_)
{
    char mark[MANAGER_TEXT_MAX];
    struct manager_progress p;
    expect_login(103);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(7, "completed", "") "]}");
    expect("GET " THE_SERVER, 200, "{'server': " SERVER(1, "hv1", "") "}");
    assert_ok(ops->prepare(cloud.m, &move, mark, &err), &err);
    assert_string_equal(mark, move.mark);

    expect(MIGRATE, 202, "");
    assert_ok(ops->begin(cloud.m, &move, &err), &err);

    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "running", "") "]}");
    expect("GET " THE_SERVER "/migrations/8", 200,
           "{'migration': {'memory_total_bytes': 4194304, 'disk_total_bytes': 1048576, "
           "'memory_remaining_bytes': 2097152, 'disk_remaining_bytes': null}}");
    assert_ok(ops->follow(cloud.m, &move, &p, &err), &err);
    assert_int_equal(p.phase, SKEIN__CARRY_PHASE__CARRY_RUNS);
    assert_int_equal(p.total_mib, 5);
    assert_int_equal(p.remaining_mib, 2);

    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "error", "") "]}");
    expect("GET " THE_SERVER, 200, "{'server': " SERVER(1, "hv1", "") "}");
    expect("GET " THE_SERVER "/os-instance-actions", 200,
           "{'instanceActions': [{'action': 'live_migration_cancel', 'user_id': 'skein'}, "
           "{'action': 'live-migration', 'user_id': 'skein', 'request_id': 'req-" ID(5) "'}]}");
    expect("GET " THE_SERVER "/os-instance-actions/req-" ID(5), 200,
           "{'instanceAction': {'events': [{'result': 'Error', 'details': 'No valid host'}]}}");
    assert_ok(ops->follow(cloud.m, &move, &p, &err), &err);
    assert_int_equal(p.phase, SKEIN__CARRY_PHASE__CARRY_FAILED);
    assert_non_null(strstr(p.text, "No valid host"));

    expect(RECORDS "&limit=50", 200, "<html>Maintenance</html>"); /* is no "never arrived" */
    assert_err(ops->follow(cloud.m, &move, &p, &err), &err, ERR_UNAVAILABLE, "no \"migrations\"");
}

static void not_prepared(const char *answer, enum err_code code, const char *why)
{
    char mark[MANAGER_TEXT_MAX];
    expect(RECORDS, 200, "{'migrations': []}");
    expect("GET " THE_SERVER, 200, answer);
    assert_err(ops->prepare(cloud.m, &move, mark, &err), &err, code, why);
}

static void the_server_is_looked_at_right_before(void **state _unused_)
{
    expect_login(30);
    not_prepared("{'server': " SERVER(1, "hv1", ", 'locked': true") "}", ERR_INCOMPATIBLE,
                 "locked");
    not_prepared("{'server': " SERVER(1, "hv1", MIGRATING) "}", ERR_CONFLICT, "migrating");
    not_prepared("{'server': " SERVER(1, "hv3", "") "}", ERR_CONFLICT, "on \"hv3\"");
}

static void a_request_is_sent_once(void **state _unused_)
{
    static const struct {
        long status;
        enum err_code code;
    } cases[] = {{LOST, ERR_UNKNOWN},        {504, ERR_UNKNOWN},     {500, ERR_UNKNOWN},
                 {REFUSED, ERR_UNAVAILABLE}, {429, ERR_UNAVAILABLE}, {409, ERR_CONFLICT},
                 {400, ERR_INCOMPATIBLE},    {403, ERR_DENIED},      {404, ERR_NOT_FOUND},
                 {307, ERR_INCOMPATIBLE}};

    expect_login(93);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        expect(MIGRATE, cases[i].status, "{'some': {'message': 'its words\\n<class>'}}");
        assert_err(ops->begin(cloud.m, &move, &err), &err, cases[i].code,
                   cases[i].status < 0 ? "Nova: no answer" : ": its words");
    }
}

static void tokens_are_renewed(void **state _unused_)
{
    expect(TOKENS, LOST, ""); /* Nova was not asked */
    assert_err(ops->begin(cloud.m, &move, &err), &err, ERR_UNAVAILABLE, "Keystone");
    assert_err(ops->begin(cloud.m, &move, &err), &err, ERR_UNAVAILABLE, "Keystone");

    cloud.now += 5000;
    expect_login(93);
    expect(MIGRATE, 401, "");
    expect_token();
    expect(MIGRATE, 202, "");
    msec refused = cloud.now;
    assert_ok(ops->begin(cloud.m, &move, &err), &err);
    assert_true(cloud.now >= refused + 1000); /* else the new one is revoked, too */

    cloud.now += 41 * 60000L; /* the old one serves while Keystone is away */
    expect(TOKENS, REFUSED, "");
    expect_versions(93);
    expect(MIGRATE, 202, "");
    assert_ok(ops->begin(cloud.m, &move, &err), &err);

    cloud.now += 60000;
    expect_login(93);
    expect(MIGRATE, 401, "");
    expect_token();
    expect(MIGRATE, 401, "");
    assert_err(ops->begin(cloud.m, &move, &err), &err, ERR_UNAUTHENTICATED, "access rules");
}

static void no_token_leaves_tls(void **state _unused_)
{
    expect(TOKENS, 201, GRANT("http://cloud/v2.1"));
    assert_err(ops->begin(cloud.m, &move, &err), &err, ERR_INVALID, "sent unencrypted");
}

static void only_our_own_is_aborted_or_forced(void **state _unused_)
{
    expect_login(93);
    expect(RECORDS "&limit=50", 200,
           "{'migrations': [" RECORD(8, "running", ", 'dest_compute': 'hv3'") "]}");
    assert_err(ops->abort(cloud.m, &move, &err), &err, ERR_CONFLICT, "not recorded");
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "queued", "") "]}");
    expect("DELETE " THE_SERVER "/migrations/8", 202, "");
    assert_ok(ops->abort(cloud.m, &move, &err), &err);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "queued", "") "]}");
    assert_err(ops->force(cloud.m, &move, &err), &err, ERR_CONFLICT, "queued");
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "running", "") "]}");
    expect("POST " THE_SERVER "/migrations/8/action {'force_complete':null}", 202, "");
    assert_ok(ops->force(cloud.m, &move, &err), &err);

    cloud.now += 41 * 60000L;
    expect_login(90);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "queued", "") "]}");
    assert_err(ops->abort(cloud.m, &move, &err), &err, ERR_CONFLICT, "queued");
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "preparing", "") "]}");
    expect("DELETE " THE_SERVER "/migrations/8", 202, "");
    assert_ok(ops->abort(cloud.m, &move, &err), &err);

    cloud.now += 41 * 60000L;
    expect_login(64);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "preparing", "") "]}");
    assert_err(ops->abort(cloud.m, &move, &err), &err, ERR_CONFLICT, "preparing");
}

static void a_stranded_move_ends_without_novas_clock(void **state _unused_)
{
    struct manager_progress p;
    assert_ok(time_parse("2026-12-01T12:10:00Z", &cloud.undated, &err), &err);
    expect_login(93);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "queued", "") "]}");
    expect("GET " THE_SERVER, 200, "{'server': " SERVER(1, "hv1", "") "}");
    expect("GET " THE_SERVER "/os-instance-actions", 200, "{'instanceActions': []}");
    assert_ok(ops->follow(cloud.m, &move, &p, &err), &err);
    assert_int_equal(p.phase, SKEIN__CARRY_PHASE__CARRY_FAILED);
}

static void a_cell_that_is_away_ends_no_move(void **state _unused_)
{
    struct manager_progress p;
    expect_login(93);
    expect(RECORDS "&limit=50", 200, "{'migrations': []}");
    expect("GET " THE_SERVER, 200, "{'server': {'id': '" ID(1) "', 'status': 'UNKNOWN'}}");
    assert_err(ops->follow(cloud.m, &move, &p, &err), &err, ERR_UNAVAILABLE, "cell");
}

static void post_copy_still_runs(void **state _unused_)
{
    struct manager_progress p;
    expect_login(93);
    expect(RECORDS "&limit=50", 200, "{'migrations': [" RECORD(8, "running (post-copy)", "") "]}");
    assert_ok(ops->follow(cloud.m, &move, &p, &err), &err);
    assert_int_equal(p.phase, SKEIN__CARRY_PHASE__CARRY_RUNS);
}

/* put NULL: nothing is changed. */
static void closes(const char *host, const char *reason, const char *put)
{
    expect(SERVICES, 200,
           "{'services': [" SERVICE(1, "") "," SERVICE(2, DISABLED("Skein: drain")) "," SERVICE(
               3, DISABLED("bad DIMM")) "]}");
    if (put != NULL)
        expect(put, 200, "{}");
    assert_ok(ops->close_host(cloud.m, host, reason, &err), &err);
}

static void only_what_skein_disabled_is_enabled(void **state _unused_)
{
    expect_login(53);
    closes("hv1", "drain",
           "PUT /os-services/" ID(1) " {'status':'disabled','disabled_reason':'Skein: drain'}");
    closes("hv2", "", "PUT /os-services/" ID(2) " {'status':'enabled'}");
    closes("hv1", "", NULL);
    closes("hv2", "drain", NULL);
    closes("hv3", "drain", NULL);
    closes("hv3", "", NULL);

    cloud.now += 41 * 60000L;
    expect_login(52);
    closes("hv1", "drain",
           "PUT /os-services/disable-log-reason "
           "{'host':'hv1','binary':'nova-compute','disabled_reason':'Skein: drain'}");
    closes("hv2", "", "PUT /os-services/enable {'host':'hv2','binary':'nova-compute'}");
}

#define SERVERS "GET /servers/detail?all_tenants=1&limit=500"
#define GROUPS "GET /os-server-groups?all_projects=1&offset="

static void looks(size_t vms, size_t rules)
{
    Skein__ManagerFacts *facts;
    assert_ok(ops->look(cloud.m, &facts, &err), &err);
    assert_int_equal(facts->n_vms, vms);
    assert_int_equal(facts->n_rules, rules);
    skein__manager_facts__free_unpacked(facts, NULL);
}

static void lists_are_paged_and_then_only_changes_are_read(void **state _unused_)
{
    expect_login(93);
    expect(SERVICES, 200, "{'services': [" SERVICE(1, "") "]}");
    expect(SERVERS, 200,
           "{'servers': [" SERVER(
               1, "hv1", "") "], "
                             "'servers_links': [{'rel': 'next', 'href': 'http://elsewhere'}]}");
    expect(SERVERS "&marker=" ID(1), 200, "{'servers': [" SERVER(2, "hv1", "") "]}");
    expect(GROUPS "0", 200, "{'server_groups': [{'id': 'a'}]}");
    expect(GROUPS "1", 200,
           "{'server_groups': [{'id': 'b', 'policy': 'affinity', "
           "'members': ['" ID(1) "', '" ID(2) "']}]}");
    expect(GROUPS "2", 200, "{'server_groups': []}");
    expect("GET /os-aggregates", 200, "{'aggregates': []}");
    looks(2, 1);

    cloud.now += 10000; /* a member's cell is away: the groups of before hold */
    expect(SERVICES, 200, "{'services': [" SERVICE(1, "") "]}");
    expect(SERVERS "&changes-since=2026-12-01T11:59:05Z", 200, "{'servers': []}");
    expect(GROUPS "0", 500, "{}");
    expect("GET /os-aggregates", 200, "{'aggregates': []}");
    looks(2, 1);

    expect(SERVICES, 200, "{'services': [" SERVICE(1, "") "]}");
    expect(SERVERS "&changes-since=2026-12-01T11:59:05Z", 200,
           "{'servers': [" SERVER(2, "hv1", ", 'status': 'DELETED'") "," SERVER(3, "hv1",
                                                                                MIGRATING) "]}");
    expect("GET /os-migrations?limit=200", 200, "{'migrations': []}");
    looks(2, 0);

    cloud.now += 11 * 60000L;
    expect(SERVICES, 200, "{'services': []}");
    expect(SERVERS, 200, "{'servers': []}");
    expect(GROUPS "0", 200, "{'server_groups': []}");
    expect("GET /os-aggregates", 200, "{'aggregates': []}");
    looks(0, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_move_is_marked_asked_for_and_followed),
        TEST(the_server_is_looked_at_right_before),
        TEST(a_request_is_sent_once),
        TEST(tokens_are_renewed),
        TEST(no_token_leaves_tls),
        TEST(only_our_own_is_aborted_or_forced),
        TEST(a_stranded_move_ends_without_novas_clock),
        TEST(a_cell_that_is_away_ends_no_move),
        TEST(post_copy_still_runs),
        TEST(only_what_skein_disabled_is_enabled),
        TEST(lists_are_paged_and_then_only_changes_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
