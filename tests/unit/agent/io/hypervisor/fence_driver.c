/* The fence driver with real fence agents. fence_dummy keeps the state of an outlet in a file. */
#include "agent/io/hypervisor/fence_driver.h"

#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "proto/fence.pb-c.h"
#include "tests/lib/test.h"
#include "tls/pki/file.h"

static char directory[] = "/tmp/skein-fence.XXXXXX";

static void put(const char *name, const char *text, mode_t mode)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    struct err err = {0};
    assert_ok(file_write(path, text, strlen(text), mode, FILE_ANY_GROUP, &err), &err);
}

static void assert_outlet(const char *name, const char *state)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    struct err err = {0};
    assert_ok(file_read(path, 16, &text, NULL, &err), &err);
    assert_string_equal(text, state);
}

/* Runs the operation on the only device of hv1. */
static int call(enum fence_op op, struct fence_result *ret, struct err *err)
{
    struct fence_call job = {.op = FENCE_OP_LIST};
    assert_ok(fence_driver_call(directory, "", &job, ret, err), err);
    assert_int_equal(ret->devices->n_devices, 1);
    assert_string_equal(ret->devices->devices[0]->name, "pdu");
    snprintf(job.device, sizeof job.device, "%s", ret->devices->devices[0]->id);
    skein__fence_report__free_unpacked(TAKE_PTR(ret->devices), NULL);
    job.op = op;
    return fence_driver_call(directory, "hv1", &job, ret, err);
}

static void a_device_is_off_only_if_all_parts_are(void **state _unused_)
{
    struct fence_result result = {0};
    struct err err = {0};
    _cleanup_(freep) char *text = xasprintf("[pdu/a]\nagent=fence_dummy\nstatus_file=%s/a\n"
                                            "[pdu/b]\nagent=fence_dummy\nstatus_file=%s/b\n",
                                            directory, directory);
    put("hv1.conf", text, 0600);
    put("a", "on", 0600);
    put("b", "off", 0600);
    assert_ok(call(FENCE_OP_STATUS, &result, &err), &err);
    assert_true(result.on);

    put("b", "on", 0600);
    assert_ok(call(FENCE_OP_OFF, &result, &err), &err);
    assert_outlet("a", "off");
    assert_outlet("b", "off");
    assert_ok(call(FENCE_OP_STATUS, &result, &err), &err);
    assert_false(result.on);
}

static void a_failing_part_prevents_the_proof_but_not_the_power_on(void **state _unused_)
{
    struct fence_result result = {0};
    struct err err = {0};
    _cleanup_(freep) char *text = xasprintf(
        "[pdu/a]\nagent=/bin/false\n[pdu/b]\nagent=fence_dummy\nstatus_file=%s/b\n", directory);
    put("hv1.conf", text, 0600);
    put("b", "off", 0600);
    assert_err(call(FENCE_OP_STATUS, &result, &err), &err, ERR_IO, "part pdu/a");
    assert_err(call(FENCE_OP_ON, &result, &err), &err, ERR_IO, "part pdu/a");
    assert_outlet("b", "on");
}

/* A script stands in for net-snmp and the PDU. APC's PDUs report 1 for on, 2 for off, and 4 for
 * unknown. */
static void an_unknown_outlet_state_is_not_off(void **state _unused_)
{
    struct fence_result result = {0};
    struct err err = {0};
    _cleanup_(freep) char *text = xasprintf("[pdu]\nagent=fence_apc_snmp\nip=127.0.0.1\nplug=7\n"
                                            "snmpwalk_path=/bin/true\nsnmpget_path=/bin/sh %s/get",
                                            directory);
    put("hv1.conf", text, 0600);
    put("get", "echo .1.3.6.1.4.1.318.1.1.4.4.2.1.3.7 2", 0600);
    assert_ok(call(FENCE_OP_STATUS, &result, &err), &err);
    assert_false(result.on);
    put("get", "echo .1.3.6.1.4.1.318.1.1.4.4.2.1.3.7 4", 0600);
    assert_err(call(FENCE_OP_STATUS, &result, &err), &err, ERR_IO, "'4', which is neither on nor");
}

static int remove_directory(void **state _unused_)
{
    static const char *const names[] = {"hv1.conf", "a", "b", "get"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, names[i]);
        unlink(path);
    }
    return rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_device_is_off_only_if_all_parts_are),
        cmocka_unit_test(a_failing_part_prevents_the_proof_but_not_the_power_on),
        cmocka_unit_test(an_unknown_outlet_state_is_not_off),
    };
    if (access("/usr/sbin/fence_dummy", X_OK) < 0) {
        puts("the package fence-agents is not installed");
        return 77;
    }
    if (mkdtemp(directory) == NULL)
        return 1;
    return cmocka_run_group_tests(tests, NULL, remove_directory);
}
