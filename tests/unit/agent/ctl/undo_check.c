/* When skein setup --undo refuses on the host a, because other hosts or its VMs need it. */
#include "tests/lib/test.h"

#include "agent/ctl/setup/undo_check.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Each argument has one letter for each host. Returns the message, or "". */
static const char *refusal(const char *voters, const char *running, const char *leaving)
{
    static struct err err;
    _cleanup_json_ json_t *status = json_pack("{s:s, s:[]}", "host", "a", "voters");
    _cleanup_json_ json_t *hosts = json_pack("{s:[]}", "hosts"), *names = json_array();
    for (const char *c = "abcde"; *c != '\0'; c++) {
        bool is_up = strchr(running, *c) != NULL;
        if (strchr(voters, *c) != NULL)
            json_array_append_new(json_at(status, "voters"),
                                  json_pack("{s:s#, s:b}", "host", c, 1, "up", is_up));
        json_array_append_new(json_at(hosts, "hosts"),
                              json_pack("{s:s#, s:b}", "name", c, 1, "alive", is_up));
        if (strchr(leaving, *c) != NULL)
            json_array_append_new(names, json_stringn(c, 1));
    }
    return undo_check_cluster(status, hosts, names, &err) < 0 ? err.msg : "";
}

static void the_remaining_hosts_keep_their_quorum(void **state _unused_)
{
    assert_string_equal(refusal("abc", "abc", ""), "");
    assert_non_null(strstr(refusal("abc", "abc", "ab"), "start there: c;"));
    /* The packages' removal scripts search for this. */
    assert_non_null(strstr(refusal("abc", "ab", ""), "SKEIN_FORCE_REMOVAL"));
    assert_non_null(strstr(refusal("abc", "abd", ""), "start there: b, d;"));
    assert_non_null(strstr(refusal("a", "ab", ""), "start there: b;"));
    assert_non_null(strstr(refusal("bcd", "abcde", "abc"), "start there: d, e;"));
}

static void a_whole_cluster_can_be_undone(void **state _unused_)
{
    assert_string_equal(refusal("abc", "abc", "abc"), "");
    assert_string_equal(refusal("abc", "ab", "ab"), "");
}

static void a_lost_quorum_prevents_nothing(void **state _unused_)
{
    assert_string_equal(refusal("abc", "ad", ""), "");
    assert_int_equal(undo_check_cluster(NULL, NULL, NULL, &(struct err){0}), 0);
}

static void stopped_vms_and_overlays_need_the_agent(void **state _unused_)
{
    struct err err;
    _cleanup_json_ json_t *status = json_pack("{s:s, s:[]}", "host", "a", "health");
    _cleanup_json_ json_t *vms =
        json_pack("{s:[{s:s, s:s}, {s:s, s:s, s:{s:s}}]}", "vms", "name", "db", "host", "a", "name",
                  "dev", "host", "b", "desired", "state", "off-until");
    assert_ok(undo_check_vms(status, vms, &err), &err);

    json_array_append_new(json_at(status, "health"),
                          json_pack("{s:s, s:s}", "code", "SKEIN_OVERLAY_LEFT", "about", "db"));
    assert_int_equal(undo_check_vms(status, vms, &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "VM db are in an overlay"));

    json_object_set_new(status, "host", json_string("b"));
    assert_int_equal(undo_check_vms(status, vms, &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "without it: dev;"));
    assert_non_null(strstr(err.msg, "SKEIN_FORCE_REMOVAL"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_remaining_hosts_keep_their_quorum),
        cmocka_unit_test(a_whole_cluster_can_be_undone),
        cmocka_unit_test(a_lost_quorum_prevents_nothing),
        cmocka_unit_test(stopped_vms_and_overlays_need_the_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
