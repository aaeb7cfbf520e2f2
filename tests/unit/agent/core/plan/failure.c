/* The failure catalogue: real messages of libvirt and QEMU find their entry. */
#include "tests/lib/test.h"

#include "agent/core/plan/failure.h"

static void real_messages_find_their_kind(void **state)
{
    (void)state;

    static const struct {
        const char *code, *message, *kind;
    } table[] = {
        {"HYPERVISOR", "unable to connect to server at 'hv2:16514': Connection refused",
         "connection"},
        {"HYPERVISOR", "End of file while reading data: Input/output error", "connection"},
        {"HYPERVISOR", "internal error: client socket is closed", "connection"},
        {"UNAVAILABLE", "hv2 is not linked", "connection"},
        {"UNSUPPORTED", "hv4: power.driver is off in its configuration", "no-power-driver"},
        {"UNAVAILABLE", "hv1 went away in the middle of it, and the VM is not on hv3", "host-away"},
        {"UNAVAILABLE", "connecting to qemu+tls://hv2/system: Connection timed out", "connection"},
        {"HYPERVISOR",
         "job 'migration out' failed: Cannot write to TLS channel: Input/output error",
         "connection"},
        {"HYPERVISOR", "authentication failed: Failed to verify peer's certificate", "permission"},
        {"CONFLICT", "clock1 is not running here", "changed"},
        {"HYPERVISOR",
         "unsupported configuration: Unable to find security driver for model apparmor",
         "unsupported-configuration"},
        {"HYPERVISOR", "internal error: unable to write: No space left on device", "no-space"},
        {"TIMEOUT", "the move took longer than it may", "timed-out"},
        {"TIMEOUT", "its deadline of 300 s has passed: 40 MiB were left", "deadline"},
        {"HYPERVISOR", "operation failed: migration in post-copy phase failed", "post-copy-loss"},
        {"HYPERVISOR", "operation failed: job 'migration out' failed: post-copy failed",
         "post-copy-loss"},
        {"HYPERVISOR",
         "internal error: unable to execute QEMU command 'migrate-set-capabilities': Postcopy is "
         "not "
         "supported",
         "post-copy-refused"},
        {"CONFLICT", "the VM did not switch to post-copy: it is not running here", "changed"},
        {"HYPERVISOR", "internal error: unable to resume domain web1", "resume-failure"},
        {"HYPERVISOR", "Cannot access storage file '/x': Permission denied", "permission"},
        {"DENIED", "the permit is for hv3", "permission"},
        {"HYPERVISOR", "the CPU is incompatible with host CPU: Host CPU does not provide avx2",
         "cpu"},
        {"HYPERVISOR", "Secret not found: no secret with matching uuid '0f5b'", "storage-secret"},
        {"CAPACITY", "web1 needs 8192 MiB, 4000 of 8192 MiB are taken", "no-capacity"},
        {"TIMEOUT", "web1 was asked, and runs on", "guest-does-not-listen"},
        {"CAPACITY", "disk vda takes 4000 MiB, pool fast has 10 MiB left", "no-space"},
        {"TIMEOUT", "the copy does not get on", "timed-out"},
        {"INCOMPATIBLE", "BLOCK_JOB: a block job runs on disk vda; wait for it",
         "unsupported-configuration"},
        {"INCOMPATIBLE", "CPU: the processor of hv2 cannot run the VM's CPU; give it a model",
         "cpu"},
        {"INCOMPATIBLE", "SECRET: disk vda needs secret 0f5b, which hv2 does not know; define it",
         "storage-secret"},
        {"INCOMPATIBLE",
         "PORTS_CLOSED: 192.0.2.2:49152, where QEMU of hv2 is to receive, does not answer",
         "connection"},
        {"INCOMPATIBLE", "hv2 refuses: another VM here is called \"web1\" (0f5b)", "name-taken"},
        {"CONFLICT", "hv2 refuses: VM \"web1\" is active here already (booted)", "two-copies"},
        {"UNKNOWN",
         "it runs on hv1 and on hv2: stop one copy at once (virsh destroy); it began with: "
         "keepalive",
         "two-copies"},
        {"NOT_FOUND", "the VM has no disk vdz", "not-found"},
        {"UNAVAILABLE", "OpenStack Nova did not answer while permit 1f was good", "manager"},
        {"HYPERVISOR", "KubeVirt: the target pod timed out", "manager"},
        {"HYPERVISOR", "something new", "hypervisor"},
        {"INTERNAL", "a defect", "other"},
        {NULL, NULL, "unknown"},
    };

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        const struct failure *f = failure_find(table[i].code, table[i].message);
        if (strcmp(f->kind, table[i].kind) != 0)
            fail_msg("\"%s\": %s, wanted %s", table[i].message, f->kind, table[i].kind);
        assert_true(strlen(f->cause) > 0 && strlen(f->remedy) > 0);
    }
}

/* It is found by the move that fails, and not before. */
static void a_refused_connection_leads_to_the_firewall(void **state)
{
    (void)state;
    const struct failure *f =
        failure_find("HYPERVISOR", "unable to connect to server at '192.0.2.2:49152': Connection "
                                   "refused");
    assert_non_null(strstr(f->remedy, "migration ports"));
}

static const char *kind_of(const char *vm, const char *code, const char *cause, const char *message)
{
    Skein__ActionReport report = SKEIN__ACTION_REPORT__INIT;
    const struct plan_move move = {.vm = (char *)vm, .from = "hv1", .to = "hv2"};
    report.code = (char *)code;
    report.cause = (char *)cause;
    report.message = (char *)message;
    return failure_of_report(&report, &move)->kind;
}

static void the_name_of_a_vm_does_not_change_the_diagnosis(void **state _unused_)
{
    static const char *const names[] = {"web1",       "tls-proxy",         "tls",
                                        "lockserver", "timeout-test",      "lock",
                                        "KubeVirt",   "permission denied", "certificate"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_(freep) char *libvirt = xasprintf(
            "domain '%s': cannot set up guest memory 'pc.ram': Cannot allocate memory", names[i]);
        _cleanup_(freep) char *old = xasprintf("%s needs 9 MiB, 4 of 8 MiB are taken", names[i]);
        assert_string_equal(cause_of_hypervisor_text(libvirt), CAUSE_NO_CAPACITY);
        assert_string_equal(kind_of(names[i], "HYPERVISOR", NULL, libvirt), "no-capacity");
        assert_string_equal(kind_of(names[i], "CAPACITY", NULL, old), "no-capacity");
    }
}

static void a_broken_handshake_is_a_lost_connection(void **state _unused_)
{
    assert_string_equal(
        cause_of_hypervisor_text(
            "authentication failed: TLS handshake failed Error in the pull function."),
        CAUSE_CONNECTION);
    assert_string_equal(
        cause_of_hypervisor_text(
            "authentication failed: TLS handshake failed A TLS fatal alert has been received."),
        CAUSE_PERMISSION);
}

static void the_wording_of_a_coded_report_does_not_matter(void **state _unused_)
{
    assert_string_equal(kind_of("a", "TIMEOUT", CAUSE_DEADLINE, "any text"), "deadline");
    assert_string_equal(kind_of("a", "CONFLICT", "", "its deadline of 3 s; no space left"),
                        "changed");
    assert_string_equal(kind_of("a", "INCOMPATIBLE", "CPU_FEATURE", "any text"), "cpu");
    assert_string_equal(kind_of("a", "CAPACITY", "from-a-newer-agent", ""), "no-capacity");
    assert_string_equal(kind_of("a", "CONFLICT", CAUSE_UNCODED, "a is active here already"),
                        "two-copies");
}

static void wrapping_keeps_the_cause_and_setting_clears_it(void **state _unused_)
{
    struct err err;
    err_set_cause(&err, ERR_TIMEOUT, CAUSE_DEADLINE, "late");
    err_wrap(&err, "hv1");
    err_set_cause(&err, err.code, err.cause, "%s again", err.msg);
    assert_string_equal(err.cause, CAUSE_DEADLINE);
    err_set(&err, ERR_IO, "other");
    assert_string_equal(err.cause, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(real_messages_find_their_kind),
        cmocka_unit_test(a_refused_connection_leads_to_the_firewall),
        cmocka_unit_test(the_name_of_a_vm_does_not_change_the_diagnosis),
        cmocka_unit_test(a_broken_handshake_is_a_lost_connection),
        cmocka_unit_test(the_wording_of_a_coded_report_does_not_matter),
        cmocka_unit_test(wrapping_keeps_the_cause_and_setting_clears_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
