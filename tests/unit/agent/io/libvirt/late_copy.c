/* How an outdated copy that has started with its host is stopped, on libvirt's test driver. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/io/host/boot.h"
#include "agent/io/host/last_run.h"
#include "agent/io/libvirt/vm/late_copy.h"

#define MINUTE ((msec)60000)

struct outcome {
    int rc;
    struct hv_seen seen;
    bool is_saved, has_last_run;
};

static struct outcome stop(struct late_copy_facts facts)
{
    char state_dir[] = "/tmp/skein-late-copy-XXXXXX";
    struct hv_move move = {.vm = "wiki"};
    struct outcome o;
    struct err err;
    assert_non_null(mkdtemp(state_dir));
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr dom = virDomainDefineXML(conn, "<domain type='test'><name>wiki</name><memory>65536"
                                                "</memory><os><type>hvm</type></os></domain>");
    assert_int_equal(virDomainGetUUIDString(dom, move.uuid), 0);
    assert_int_equal(virDomainSetAutostart(dom, 1), 0);
    assert_int_equal(virDomainCreate(dom), 0);
    last_run_record_vm_running_now(state_dir, move.uuid);

    o.rc = late_copy_stop(&(struct libvirt){.state_dir = state_dir}, dom, &move, facts, &err);
    assert_ok(libvirt_seen(dom, &o.seen, &err), &err);
    o.is_saved = virDomainHasManagedSaveImage(dom, 0) == 1;
    o.has_last_run = last_run_get_time(state_dir, move.uuid) != 0;

    if (virDomainIsActive(dom) == 1)
        assert_int_equal(virDomainDestroy(dom), 0);
    assert_int_equal(virDomainUndefineFlags(dom, VIR_DOMAIN_UNDEFINE_MANAGED_SAVE), 0);
    virDomainFree(dom);
    virConnectClose(conn);
    last_run_delete(state_dir, move.uuid);
    _cleanup_(freep) char *directory = xasprintf("%s/last-run", state_dir);
    assert_int_equal(rmdir(directory), 0);
    assert_int_equal(rmdir(state_dir), 0);
    return o;
}

static void a_young_copy_is_destroyed_and_an_old_one_saved(void **state _unused_)
{
    static const msec ages[] = {MINUTE, 600 * MINUTE};
    for (size_t i = 0; i < ARRAY_SIZE(ages); i++) {
        struct outcome o = stop((struct late_copy_facts){
            .boot_age = ages[i], .boot_age_at_start = MINUTE, .can_save = true});
        assert_int_equal(o.rc, 0);
        assert_int_equal(o.seen.state, SKEIN__VM_STATE__VM_STOPPED);
        assert_int_equal(o.is_saved, i == 1);
        assert_false(o.seen.autostart);
        assert_false(o.has_last_run);
    }
}

static void a_copy_that_cannot_be_saved_is_paused(void **state _unused_)
{
    struct outcome o = stop((struct late_copy_facts){
        .boot_age = 600 * MINUTE, .boot_age_at_start = MINUTE, .can_save = false});
    assert_int_equal(o.rc, -ERR_UNAVAILABLE);
    assert_int_equal(o.seen.state, SKEIN__VM_STATE__VM_PAUSED);
}

static void a_later_start_is_a_users_decision(void **state _unused_)
{
    struct outcome o = stop((struct late_copy_facts){
        .boot_age = 600 * MINUTE, .boot_age_at_start = 20 * MINUTE, .can_save = true});
    assert_int_equal(o.rc, -ERR_CONFLICT);
    assert_int_equal(o.seen.state, SKEIN__VM_STATE__VM_RUNNING);
    assert_true(o.seen.autostart);
    assert_in_range(boot_get_age_at_start_of(getpid()), 0, INT64_MAX - 1);
}

static void a_slow_boot_does_not_hide_the_start_with_the_host(void **state _unused_)
{
    const struct late_copy_facts late = {
        .boot_age = 600 * MINUTE, .boot_age_at_start = 60 * MINUTE, .can_save = true};
    struct late_copy_facts by_autostart = late, by_libvirt_guests = late;
    by_autostart.had_autostart = true;
    by_libvirt_guests.libvirt_began = 50 * MINUTE;
    assert_true(stop(by_autostart).is_saved);
    assert_true(stop(by_libvirt_guests).is_saved);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_young_copy_is_destroyed_and_an_old_one_saved),
        cmocka_unit_test(a_copy_that_cannot_be_saved_is_paused),
        cmocka_unit_test(a_later_start_is_a_users_decision),
        cmocka_unit_test(a_slow_boot_does_not_hide_the_start_with_the_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
