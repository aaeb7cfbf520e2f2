/* Which fence devices the removal of the host c deletes. Each holder is a directory. */
#include "tests/lib/test.h"

#include <sys/stat.h>

#include "agent/ctl/common/run.h"
#include "agent/ctl/power/bmc_jobs.h"
#include "agent/ctl/removal/fence_forget.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define BMC(n) "[bmc]\nagent = fence_ipmilan\nip = 192.0.2.20" n "\npassword = secret\n"
#define PDU(n) "[pdu]\nagent = fence_apc\nip = 192.0.2.50\nplug = " n "\npassword = secret\n"

static const char *const holders[] = {"a", "b", "c"};
static char top[64];

static int set_up(void **state _unused_)
{
    snprintf(top, sizeof top, "/tmp/skein-fence-forget-XXXXXX");
    assert_non_null(mkdtemp(top));
    for (size_t i = 0; i < ARRAY_SIZE(holders); i++) {
        _cleanup_(freep) char *directory = xasprintf("%s/%s", top, holders[i]);
        assert_int_equal(mkdir(directory, 0700), 0);
    }
    return 0;
}

static int tear_down(void **state _unused_)
{
    return run_succeeds((const char *const[]){"rm", "-r", top, NULL}) ? 0 : -1;
}

static void store(const char *holder, const char *host, const char *text)
{
    struct err err = {0};
    _cleanup_(freep) char *path = xasprintf("%s/%s/%s.conf", top, holder, host);
    assert_ok(file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, &err), &err);
}

static bool is_stored(const char *holder, const char *host)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s/%s.conf", top, holder, host);
    return file_exists(path);
}

static json_t *run_everywhere(const char *operation, const json_t *jobs)
{
    json_t *results = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(holders); i++) {
        _cleanup_(freep) char *directory = xasprintf("%s/%s", top, holders[i]);
        const json_t *job = json_object_get(jobs, holders[i]);
        json_object_set_new(results, holders[i], bmc_job_run_here(directory, operation, job));
    }
    return results;
}

static int check(struct err *err)
{
    _cleanup_json_ json_t *stored = run_everywhere("devices", NULL);
    return fence_forget_check_copies(stored, stored, "c", err);
}

static void devices_of_every_kind_are_deleted(void **state _unused_)
{
    struct err err = {0};
    store("a", "b", BMC("2") PDU("2"));
    store("a", "c", BMC("3") PDU("3"));
    store("b", "a", PDU("1"));
    store("c", "a", PDU("1"));
    store("c", "b", BMC("2") PDU("2"));
    store("c", "removed-earlier", PDU("4"));
    assert_ok(check(&err), &err);

    _cleanup_json_ json_t *stored = run_everywhere("devices", NULL);
    _cleanup_json_ json_t *jobs = fence_forget_plan(stored, "c");
    _cleanup_json_ json_t *results = run_everywhere("forget", jobs);
    assert_true(is_stored("a", "b") && is_stored("b", "a"));
    assert_false(is_stored("a", "c"));
    assert_false(is_stored("c", "a") || is_stored("c", "b") || is_stored("c", "removed-earlier"));
    assert_true(json_path_is_true(results, "a.c.deleted"));
    assert_true(json_is_false(json_at(results, "b.c.deleted")));
}

static void the_only_copy_of_a_device_prevents_the_removal(void **state _unused_)
{
    struct err err = {0};
    store("a", "b", BMC("2") PDU("9"));
    store("c", "b", BMC("2") PDU("2"));
    assert_int_equal(check(&err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "the device pdu, which fences or wakes b"));
    store("a", "b", BMC("2") PDU("2"));
    assert_ok(check(&err), &err);
}

static void an_unreadable_file_is_no_copy(void **state _unused_)
{
    struct err err = {0};
    store("a", "b", "damaged\n");
    store("c", "b", PDU("2"));
    assert_int_equal(check(&err), -ERR_CONFLICT);
    store("a", "b", PDU("2"));
    store("c", "b", "damaged\n");
    assert_int_equal(check(&err), -ERR_CONFLICT);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(devices_of_every_kind_are_deleted),
        TEST(the_only_copy_of_a_device_prevents_the_removal),
        TEST(an_unreadable_file_is_no_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
