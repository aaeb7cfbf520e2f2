/* The result of skein check for each kind of status. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/ctl/inspect/check_line.h"
#include "proto/base/util.h"
#include "proto/canon.h"

static void expect(const char *changes, enum check_state want, const char *start)
{
    _cleanup_json_ json_t *status =
        json_pack("{s:s, s:s, s:{s:s}, s:{s:i, s:i}, s:[{s:b}, {s:b}, {s:b}], s:[]}", "cluster",
                  "dc1", "host", "hv1", "planner", "host", "hv1", "hosts", "up", 2, "standby", 1,
                  "voters", "up", 1, "up", 1, "up", 0, "health");
    _cleanup_(freep) char *text = xstrdup(changes);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    assert_int_equal(json_object_update_new(status, json_loads(text, 0, NULL)), 0);
    enum check_state state;
    _cleanup_(freep) char *line = check_line_from_status(status, &state);
    assert_int_equal(state, want);
    assert_null(strchr(line, '\n'));
    assert_ptr_equal(strchr(line, '|'), strrchr(line, '|'));
    line[MIN(strlen(start), strlen(line))] = '\0';
    assert_string_equal(line, start);
}

static void a_healthy_cluster_is_ok(void **state _unused_)
{
    expect("{}", CHECK_STATE_OK,
           "SKEIN OK - cluster dc1: 2 of 3 hosts are up | critical=0;;0;0 warning=0;0;;0 "
           "acknowledged=0;;;0 hosts=3;;;0 hosts_up=2;;;0 hosts_standby=1;;;0 voters_up=2;;;0");
    expect("{'hosts': {'up': 3}}", CHECK_STATE_OK,
           "SKEIN OK - cluster dc1: 3 of 3 hosts are up | critical=0;;0;0 warning=0;0;;0 "
           "acknowledged=0;;;0 hosts=3;;;0 hosts_up=3;;;0 hosts_standby=0;;;0 ");
    expect("{'health': [{'severity': 'info', 'code': 'A'}, "
           "{'severity': 'error', 'code': 'B', 'acknowledged': {'person': 'x'}}]}",
           CHECK_STATE_OK, "SKEIN OK - cluster dc1: 2 of 3 hosts are up; acknowledged alarms: 1 |");
}

static void the_most_urgent_alarm_decides(void **state _unused_)
{
    expect("{'health': [{'severity': 'warning', 'code': 'A', 'message': 'vm a|b'}]}",
           CHECK_STATE_WARNING, "SKEIN WARNING - A: vm a/b | critical=0;;0;0 warning=1;");
    expect("{'health': [{'severity': 'error', 'code': 'A', 'message': 'a\\nb'}]}",
           CHECK_STATE_CRITICAL, "SKEIN CRITICAL - A: a");
    expect("{'health': [{'severity': 'warning', 'code': 'A'}, "
           "{'severity': 'warning', 'code': 'SKEIN_HOST_SILENT', 'message': 'hv3'}]}",
           CHECK_STATE_CRITICAL, "SKEIN CRITICAL - SKEIN_HOST_SILENT: hv3 (and 1 more");
}

static void a_cluster_without_a_leader_is_never_ok(void **state _unused_)
{
    expect("{'planner': null, 'stale': true}", CHECK_STATE_UNKNOWN, "SKEIN UNKNOWN - no leader");
    expect("{'planner': null, 'voters': [{'up': true}, {'up': false}, {'up': false}]}",
           CHECK_STATE_CRITICAL, "SKEIN CRITICAL - no quorum: hv1 reaches 1 of 3 voters |");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_healthy_cluster_is_ok),
        cmocka_unit_test(the_most_urgent_alarm_decides),
        cmocka_unit_test(a_cluster_without_a_leader_is_never_ok),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
