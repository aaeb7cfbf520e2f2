/* When skein setup --undo refuses on the host a, because its VMs need it. */
#include "tests/lib/test.h"

#include "agent/ctl/setup/undo_check.h"
#include "proto/canon.h"
#include "proto/json_read.h"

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
        cmocka_unit_test(stopped_vms_and_overlays_need_the_agent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
