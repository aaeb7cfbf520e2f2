/* The driver against scripted responses. Each request must be the next one in the script. */
#include "tests/unit/agent/io/managers/ovirt/objects.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/managers/ovirt/access.h"
#include "agent/io/managers/ovirt/ovirt.h"

#define LOST 0 /* a status: no response arrives */
#define KEY "0123456789abcdef0123456789abcdef"
#define LOGIN "POST https://engine/ovirt-engine/sso/oauth/token"
#define API "https://engine/ovirt-engine/api"
#define MIGRATE "POST " API "/vms/" VM_ID(1) "/migrate {\"host\":{\"id\":\"" HOST_ID(2) "\"}}"
#define OWN_EVENTS "search=correlation_id%3D" KEY
#define VM_EVENTS "search=_event_vm_id%3D" VM_ID(1)
#define GET_VM "GET " API "/vms/" VM_ID(1)
#define EVENT(id, code, correlation)                                                               \
    "{'id': '" #id "', 'code': '" #code "', 'correlation_id': '" correlation                       \
    "', 'description': 'text " #code "', 'vm': " LINK(VM_ID(1)) "}"
#define EVENTS(list) "{'event': [" list "]}"
#define STARTED EVENT(10, 62, KEY)
#define HOSTS(list) "{'host': [" list "]}"

static struct exchange {
    const char *request; /* a part of "METHOD URL BODY" */
    long status;
    const char *body;
} script[64];

static size_t n_script, n_done;
static msec clock_ms;
static char file[] = "/tmp/skein-ovirt-credentials.XXXXXX";
static struct manager_driver *m;
static struct err err;
static const struct manager_move move = {
    .uuid = VM_ID(1), .from = "hv1", .to = "hv2", .key = KEY, .mark = HOST_ID(2)};

static void expect(const char *request, long status, const char *body)
{
    REQUIRE(n_script < ARRAY_SIZE(script));
    script[n_script++] = (struct exchange){request, status, body};
}

static int scripted_call(const struct rest_request *request, struct rest_answer *ret, struct err *e)
{
    _cleanup_(freep) char *line = xasprintf("%s %s %s", request->method, request->url,
                                            request->body != NULL ? request->body : "");
    if (n_done == n_script)
        fail_msg("unexpected request: %s", line);
    const struct exchange *x = &script[n_done++];
    _cleanup_(freep) char *body = requoted(x->body);
    assert_has(line, x->request);
    *ret = (struct rest_answer){.status = x->status};
    buf_adds(&ret->body, body);
    return x->status == LOST ? err_set(e, ERR_UNKNOWN, "no response") : 0;
}

static msec now(void)
{
    return clock_ms;
}

static unsigned skip_time(unsigned seconds)
{
    clock_ms += (msec)seconds * 1000;
    return 0;
}

static void write_password(const char *password)
{
    FILE *f = fopen(file, "w");
    REQUIRE(f != NULL);
    fprintf(f, "username = skein@internal\npassword = %s\n", password);
    fclose(f);
}

static int setup(void **state)
{
    (void)state;
    const struct manager_conf conf = {file, "https://engine", "", ""};
    write_password("secret");
    n_script = n_done = 0;
    expect(LOGIN, 200, "{'access_token': 'first'}");
    return ovirt_open(&conf, &(struct ovirt_io){scripted_call, now, skip_time}, &m, &err);
}

static int teardown(void **state)
{
    (void)state;
    m->ops->close(m);
    return n_done == n_script ? 0 : -1;
}

static void settings_are_read_as_people_type_them(void **state)
{
    (void)state;
    static const char *const urls[] = {"https://e:8443", "HTTPS://e:8443/",
                                       "https://e:8443/ovirt-engine/api/",
                                       "https://e:8443/ovirt-engine/webadmin/?locale=en_US#vms"};
    static const char *const files[] = {
        "username=a@b\npassword=p &=#\n",
        "\xef\xbb\xbf[engine]\r\n# password = old\r\n  Username = a@b \r\npassword: p &=#",
        "export OVIRT_PASSWORD='p &=#'\nexport OVIRT_USERNAME=\"a@b\"\n"};
    char *text = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
        assert_ok(ovirt_base_url(urls[i], &text, &err), &err);
        assert_string_equal(text, "https://e:8443/ovirt-engine");
        free(TAKE_PTR(text));
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        assert_ok(ovirt_login_form(files[i], &text, &err), &err);
        assert_has(text, "&username=a%40b&password=p%20%26%3D%23");
        free(TAKE_PTR(text));
    }
    assert_err(ovirt_base_url("http://e", &text, &err), &err, ERR_INVALID, "HTTPS");
    assert_err(ovirt_login_form("username=a@b", &text, &err), &err, ERR_INVALID, "password");
    assert_err(ovirt_login_form("username=a\npassword=b", &text, &err), &err, ERR_INVALID,
               "profile");
}

static void a_request_is_repeated_only_after_a_401(void **state)
{
    (void)state;
    expect(MIGRATE, 401, "<html>");
    expect(LOGIN, 200, "{'access_token': 'second'}");
    expect(MIGRATE, 200, "{'status': 'complete'}");
    assert_ok(m->ops->begin(m, &move, &err), &err);
    expect(MIGRATE, LOST, "");
    assert_err(m->ops->begin(m, &move, &err), &err, ERR_UNKNOWN, "oVirt");
    expect(MIGRATE, 503, "<html>");
    assert_err(m->ops->begin(m, &move, &err), &err, ERR_UNKNOWN, "503");
    expect(MIGRATE, 409, "{'status': 'failed', 'fault': {'detail': '[Disks are locked.]'}}");
    assert_err(m->ops->begin(m, &move, &err), &err, ERR_CONFLICT, "409: Disks are locked.");
    expect(MIGRATE, 401, "");
    expect(LOGIN, LOST, "");
    assert_err(m->ops->begin(m, &move, &err), &err, ERR_UNAVAILABLE, "cannot log in");
}

static void a_rejected_password_is_not_retried_at_once(void **state)
{
    (void)state;
    script[0] = (struct exchange){LOGIN, 400, "{'error_code': 'access_denied', 'error': 'No.'}"};
    for (int i = 0; i < 4; i++, skip_time(60))
        assert_err(m->ops->begin(m, &move, &err), &err, ERR_UNAUTHENTICATED, file);
    write_password("corrected");
    expect("password=corrected", 200, "{'access_token': 'first'}");
    expect(MIGRATE, 200, "{}");
    assert_ok(m->ops->begin(m, &move, &err), &err);
}

static void vms_are_listed_in_pages(void **state)
{
    (void)state;
    _cleanup_(buf_done) struct buf page = {0};
    Skein__ManagerFacts *facts = NULL;
    for (int i = 0; i < 250; i++)
        buf_addf(&page, "%s{'id': '%08d-0000-4000-8000-0000000000ff', 'host': %s}",
                 i > 0 ? "," : "{'vm': [", i, LINK(HOST_ID(1)));
    buf_adds(&page, "]}");
    expect("/hosts", 200, HOSTS(HOST(1, 1, "up", "") "," HOST(2, 1, "up", "")));
    expect("page%201 ", 200, page.data);
    expect("page%202 ", 200, "{'vm': [" VM(1, 1, "up", "") "]}");
    expect("/clusters/" CLUSTER_ID(1) "/affinitygroups", 200,
           "{'affinity_group': [{'vm_labels': {'affinity_label': [" LINK(VM_ID(8)) "]}}]}");
    expect("/affinitylabels", 200, "{'affinity_label': [" LINK(VM_ID(7)) "," LINK(VM_ID(8)) "]}");
    expect("/affinitylabels/" VM_ID(8) "/vms", 200, "{}");
    expect("/affinitylabels/" VM_ID(8) "/hosts", 200, "{}");
    assert_ok(m->ops->look(m, &facts, &err), &err);
    assert_true(facts != NULL && facts->n_vms == 251);
    skein__manager_facts__free_unpacked(facts, NULL);
    expect("/hosts", 200, "{'message': 'from a proxy'}");
    assert_err(m->ops->look(m, &facts, &err), &err, ERR_UNAVAILABLE, "did not return a list");
    expect("/hosts", 400, "{'detail': 'Query execution failed due to insufficient permissions.'}");
    assert_err(m->ops->look(m, &facts, &err), &err, ERR_DENIED, "administrator role");
}

static int prepare(const char *hosts, const char *vm, char mark[MANAGER_TEXT_MAX])
{
    expect("/hosts", 200, hosts);
    expect(GET_VM, 200, vm);
    return m->ops->prepare(m, &move, mark, &err);
}

static void prepare_checks_the_vm_and_both_hosts(void **state)
{
    (void)state;
    const char *both_up = HOSTS(HOST(1, 1, "up", "") "," HOST(2, 1, "up", ""));
    char mark[MANAGER_TEXT_MAX];
    assert_ok(prepare(both_up, VM(1, 1, "up", ""), mark), &err);
    assert_string_equal(mark, HOST_ID(2));
    assert_err(prepare(both_up, VM(1, 1, "migrating", ""), mark), &err, ERR_CONFLICT, "migrating");
    assert_err(prepare(both_up, VM(1, 2, "up", ""), mark), &err, ERR_CONFLICT, "on host hv1");
    assert_err(
        prepare(HOSTS(HOST(1, 1, "up", "") "," HOST(2, 2, "up", "")), VM(1, 1, "up", ""), mark),
        &err, ERR_INCOMPATIBLE, "different oVirt clusters");
    assert_err(prepare(HOSTS(HOST(1, 1, "up", "")), VM(1, 1, "up", ""), mark), &err,
               ERR_INCOMPATIBLE, "no host hv2");
}

/* `later` is NULL if the VM's other events must not be requested. */
static void expect_events(const char *own, const char *later)
{
    expect(OWN_EVENTS, 200, own);
    if (later != NULL)
        expect(VM_EVENTS, 200, later);
}

static struct manager_progress followed(void)
{
    struct manager_progress progress = {0};
    assert_ok(m->ops->follow(m, &move, &progress, &err), &err);
    return progress;
}

static void events_and_the_vm_decide_the_phase(void **state)
{
    (void)state;

    static const struct {
        const char *own, *later, *vm;
        Skein__CarryPhase phase;
        bool cancelled;
    } cases[] = {
        {"{}", NULL, VM(1, 1, "up", ""), SKEIN__CARRY_PHASE__CARRY_NONE, false},
        {EVENTS(EVENT(9, 63, "other")), NULL, VM(1, 1, "migrating", ""),
         SKEIN__CARRY_PHASE__CARRY_WAITS, false},
        {EVENTS(EVENT(11, 63, KEY) "," STARTED), NULL, VM(1, 2, "up", ""),
         SKEIN__CARRY_PHASE__CARRY_DONE, false},
        {EVENTS(EVENT(11, 120, KEY) "," STARTED), NULL, VM(1, 1, "up", ""),
         SKEIN__CARRY_PHASE__CARRY_FAILED, false},
        /* after an engine restart */
        {EVENTS(STARTED), "{}", VM(1, 1, "unknown", ""), SKEIN__CARRY_PHASE__CARRY_WAITS, false},
        {EVENTS(STARTED), "{}", VM(1, 2, "up", ""), SKEIN__CARRY_PHASE__CARRY_DONE, false},
        /* cancelled in time, and too late */
        {EVENTS(STARTED), EVENTS(EVENT(11, 161, "x")), VM(1, 1, "up", ""),
         SKEIN__CARRY_PHASE__CARRY_FAILED, true},
        {EVENTS(STARTED), EVENTS(EVENT(11, 161, "x")), VM(1, 2, "up", ""),
         SKEIN__CARRY_PHASE__CARRY_DONE, false},
        /* followed by another migration, which was cancelled */
        {EVENTS(STARTED), EVENTS(EVENT(12, 161, "y") "," EVENT(11, 67, "x")),
         VM(1, 1, "migrating", ""), SKEIN__CARRY_PHASE__CARRY_FAILED, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        expect_events(cases[i].own, cases[i].later);
        expect(GET_VM, 200, cases[i].vm);
        struct manager_progress progress = followed();
        if (progress.phase != cases[i].phase || progress.cancelled != cases[i].cancelled)
            fail_msg("case %zu: phase %d, cancelled %d", i, progress.phase, progress.cancelled);
    }
}

static void progress_is_a_share_of_the_memory(void **state)
{
    (void)state;
    expect_events(EVENTS(STARTED), EVENTS(STARTED "," EVENT(9, 161, "earlier")));
    expect(GET_VM, 200, VM(1, 1, "migrating", ", 'memory': '1073741824'"));
    expect("/statistics", 200,
           "{'statistic': [{'name': 'migration.progress', 'values': {'value': [{'datum': 25}]}}]}");
    struct manager_progress progress = followed();
    assert_int_equal(progress.phase, SKEIN__CARRY_PHASE__CARRY_RUNS);
    assert_int_equal(progress.transferred_mib, 256);
    assert_int_equal(progress.remaining_mib, 768);
}

static void a_late_failure_event_gives_the_reason(void **state)
{
    (void)state;
    expect_events(EVENTS(STARTED), "{}");
    expect(GET_VM, 200, VM(1, 1, "up", ""));
    expect_events(EVENTS(EVENT(11, 120, KEY) "," STARTED), NULL);
    struct manager_progress progress = followed();
    assert_string_equal(progress.text, "text 120");
    expect(OWN_EVENTS, 404, "");
    assert_err(m->ops->follow(m, &move, &progress, &err), &err, ERR_UNAVAILABLE, "starting");
}

static void only_the_own_migration_is_cancelled(void **state)
{
    (void)state;
    expect_events("{}", NULL);
    expect_events(EVENTS(STARTED), EVENTS(EVENT(11, 62, "other")));
    expect_events(EVENTS(STARTED), "{}");
    expect("/cancelmigration", 200, "{}");
    expect_events(EVENTS(STARTED), EVENTS(EVENT(11, 161, "x")));
    for (int i = 0; i < 4; i++)
        assert_ok(m->ops->abort(m, &move, &err), &err);
}

static void only_an_empty_host_enters_maintenance(void **state)
{
    (void)state;
    assert_int_equal(m->ops->close_host(m, "hv1", "draining", &err), MANAGER_CLOSE_DEFERRED);
    expect("/hosts", 200, HOSTS(HOST(1, 1, "up", ", 'summary': {'total': '1'}")));
    assert_int_equal(m->ops->close_host(m, "hv1", "maintenance", &err), MANAGER_CLOSE_DEFERRED);
    expect("/hosts", 200, HOSTS(HOST(1, 1, "up", ", 'summary': {'total': '0'}")));
    expect("/deactivate {\"reason\":\"Skein: maintenance\"}", 200, "{}");
    assert_int_equal(m->ops->close_host(m, "hv1", "maintenance", &err), 0);
    expect("/hosts", 200, HOSTS(HOST(1, 1, "maintenance", ", 'status_detail': 'bad DIMM'")));
    assert_int_equal(m->ops->close_host(m, "hv1", "", &err), 0);
    expect("/hosts", 200, HOSTS(HOST(1, 1, "maintenance", ", 'status_detail': 'Skein: standby'")));
    expect("/activate", 200, "{}");
    assert_int_equal(m->ops->close_host(m, "hv1", "", &err), 0);
}

static int untrusted_call(const struct rest_request *request, struct rest_answer *ret,
                          struct err *e)
{
    (void)request;
    (void)ret;
    return err_set(e, ERR_TLS, "SSL peer certificate or SSH remote key was not OK");
}

static void a_tls_failure_names_the_setting_to_correct(void **state)
{
    (void)state;
    const char *const cases[][2] = {{"", "set manager.ca"},
                                    {"/nonexistent/ca.pem", "CA file /nonexistent/ca.pem"},
                                    {file, "manager.url has the certificate's host name"}};
    const struct ovirt_io io = {untrusted_call, now, skip_time};
    write_password("secret");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct manager_conf conf = {
            .credentials = file, .url = "https://engine", .ca = cases[i][0]};
        assert_ok(ovirt_open(&conf, &io, &m, &err), &err);
        assert_err(m->ops->begin(m, &move, &err), &err, ERR_TLS, cases[i][1]);
        m->ops->close(m);
    }
}

#define WITH_DRIVER(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_are_read_as_people_type_them),
        cmocka_unit_test(a_tls_failure_names_the_setting_to_correct),
        WITH_DRIVER(a_request_is_repeated_only_after_a_401),
        WITH_DRIVER(a_rejected_password_is_not_retried_at_once),
        WITH_DRIVER(vms_are_listed_in_pages),
        WITH_DRIVER(prepare_checks_the_vm_and_both_hosts),
        WITH_DRIVER(events_and_the_vm_decide_the_phase),
        WITH_DRIVER(progress_is_a_share_of_the_memory),
        WITH_DRIVER(a_late_failure_event_gives_the_reason),
        WITH_DRIVER(only_the_own_migration_is_cancelled),
        WITH_DRIVER(only_an_empty_host_enters_maintenance),
    };
    int fd = mkstemp(file);
    REQUIRE(fd >= 0);
    close(fd);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    unlink(file);
    return failed;
}
