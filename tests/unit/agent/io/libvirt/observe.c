/* Observations of libvirt's test driver while single calls hang. */
#include "tests/lib/test.h"

#include <dlfcn.h>
#include <stdatomic.h>
#include <unistd.h>

#include "agent/io/libvirt/libvirt.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

#define EVENTUALLY_MS 60000

/* ---- wrappers of libvirt's functions ---- */

enum call { CALL_NONE, CALL_LIST, CALL_DESCRIBE, CALL_POOLS };

static _Atomic enum call hanging;
static atomic_int n_hung;
static atomic_int forced_state, forced_reason; /* of all domains, unless the state is 0 */
static atomic_int monitor_busy_ms;
static atomic_bool hangs_in_job; /* QEMU does not answer a command of a migration */

#define REAL(function) ((__typeof__(&(function)))dlsym(RTLD_NEXT, #function))

static void hang_if(enum call call)
{
    if (hanging != call)
        return;
    n_hung++;
    while (hanging == call)
        usleep(10000);
    n_hung--;
}

int virConnectGetAllDomainStats(virConnectPtr conn, unsigned stats,
                                virDomainStatsRecordPtr **retStats, unsigned flags)
{
    int n = REAL(virConnectGetAllDomainStats)(conn, stats, retStats, flags);
    for (int i = 0; i < n && forced_state != 0; i++) {
        const virDomainStatsRecord *r = (*retStats)[i];
        virTypedParamsGet(r->params, r->nparams, "state.state")->value.i = forced_state;
        virTypedParamsGet(r->params, r->nparams, "state.reason")->value.i = forced_reason;
    }
    hang_if(CALL_LIST); /* the result is out of date by the time it arrives */
    return n;
}

int virDomainGetControlInfo(virDomainPtr domain, virDomainControlInfoPtr info,
                            unsigned flags _unused_)
{
    *info = (virDomainControlInfo){.state = VIR_DOMAIN_CONTROL_OK};
    if (strcmp(virDomainGetName(domain), "test") != 0)
        return 0;
    hang_if(CALL_DESCRIBE);
    if (monitor_busy_ms > 0)
        *info = (virDomainControlInfo){.state = VIR_DOMAIN_CONTROL_OCCUPIED,
                                       .stateTime = (unsigned)monitor_busy_ms};
    if (hangs_in_job)
        *info = (virDomainControlInfo){.state = VIR_DOMAIN_CONTROL_JOB, .stateTime = 3600000};
    return 0;
}

int virDomainGetJobStats(virDomainPtr domain, int *type, virTypedParameterPtr *params, int *nparams,
                         unsigned flags)
{
    int rc = REAL(virDomainGetJobStats)(domain, type, params, nparams, flags);
    if (rc < 0 && hangs_in_job) /* the test driver does not support the call */
        virGetLastError()->code = VIR_ERR_OPERATION_TIMEOUT;
    return rc;
}

int virConnectListAllStoragePools(virConnectPtr conn, virStoragePoolPtr **pools, unsigned flags)
{
    hang_if(CALL_POOLS);
    return REAL(virConnectListAllStoragePools)(conn, pools, flags);
}

virStoragePoolPtr virStoragePoolLookupByName(virConnectPtr conn, const char *name)
{
    hang_if(CALL_POOLS);
    return REAL(virStoragePoolLookupByName)(conn, name);
}

/* ---- a host with the driver's VM "test" ---- */

static struct hypervisor *hv;
static virConnectPtr other_client;
static Skein__HostDetail *seen;

static int open_host(void **state _unused_)
{
    struct err err;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    other_client = virConnectOpen("test:///default");
    return 0;
}

static int close_host(void **state _unused_)
{
    hanging = CALL_NONE;
    forced_state = monitor_busy_ms = 0;
    hangs_in_job = false;
    skein__host_detail__free_unpacked(TAKE_PTR(seen), NULL);
    hv->ops->close(hv);
    LIBVIRT_EACH (virDomain, dom, virConnectListAllDomains, other_client,
                  VIR_CONNECT_LIST_DOMAINS_TRANSIENT)
        virDomainDestroy(dom);
    virConnectClose(other_client);
    return 0;
}

static void observe(void)
{
    struct err err;
    skein__host_detail__free_unpacked(TAKE_PTR(seen), NULL);
    assert_ok(hv->ops->observe(hv, &seen, &(struct hv_clock){0}, &err), &err);
}

#define OBSERVE_UNTIL(condition)                                                                   \
    for (msec end = clock_mono() + EVENTUALLY_MS; observe(), !(condition); usleep(100000))         \
    assert_true(clock_mono() < end)

static const Skein__VmDetail *vm(const char *name)
{
    return FIND_POINTER_BY_TEXT(seen->vms, seen->n_vms, name, name);
}

static void start_other_vm(void)
{
    _cleanup_dom_ virDomainPtr dom =
        virDomainCreateXML(other_client,
                           "<domain type='test'><name>other</name><memory "
                           "unit='MiB'>48</memory><os><type>hvm</type></os></domain>",
                           0);
    assert_non_null(dom);
}

/* ---- the tests ---- */

static void a_slow_domain_is_listed_at_once_and_described_later(void **state _unused_)
{
    start_other_vm();
    hanging = CALL_DESCRIBE;
    OBSERVE_UNTIL(!vm("other")->pending && n_hung > 0);
    hv->ops->reset(hv); /* as after a timeout */
    observe();
    assert_int_equal(n_hung, 1);
    assert_false(seen->partial);
    assert_int_equal(vm("other")->n_blockers, 0);
    assert_true(vm("test")->pending);
    assert_int_equal(vm("test")->state, SKEIN__VM_STATE__VM_RUNNING);
    assert_int_equal(vm("test")->memory_mib, 8192);
    assert_int_equal(vm("test")->n_blockers, 1);
    assert_true(starts_with(vm("test")->blockers[0], "UNKNOWN_VM_STATE"));
    hanging = CALL_NONE;
    OBSERVE_UNTIL(!vm("test")->pending);
    assert_int_equal(vm("test")->local_disk_mib, 1);
}

static void events_update_the_list_while_a_domain_is_locked(void **state _unused_)
{
    observe();
    hanging = CALL_LIST;
    observe();
    assert_true(seen->partial && seen->summary->hypervisor_ok);
    start_other_vm();
    OBSERVE_UNTIL(vm("other") != NULL && !vm("other")->pending);
    _cleanup_dom_ virDomainPtr dom = virDomainLookupByName(other_client, "other");
    virDomainDestroy(dom);
    OBSERVE_UNTIL(vm("other") == NULL);
    assert_false(vm("test")->pending);
    libvirt_note_event((struct libvirt *)hv, vm("test")->uuid, LIBVIRT_EVENT_CHANGED);
    observe();
    assert_true(vm("test")->pending);
    assert_int_equal(n_hung, 1);
    start_other_vm();
    hanging = CALL_NONE;
    OBSERVE_UNTIL(!seen->partial);
    assert_int_equal(seen->n_vms, 2); /* the late list lacks the new VM */
}

static void an_occupied_monitor_is_a_finding(void **state _unused_)
{
    start_other_vm();
    monitor_busy_ms = 2000;
    observe();
    assert_int_equal(seen->capability->n_unresponsive, 0);
    monitor_busy_ms = 74000;
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 1);
    assert_string_equal(seen->capability->unresponsive[0]->code, "SKEIN_VM_UNRESPONSIVE");
    assert_string_equal(seen->capability->unresponsive[0]->about, "test");
    assert_non_null(strstr(vm("test")->blockers[vm("test")->n_blockers - 1], "does not respond"));
    assert_int_equal(vm("other")->n_blockers, 0);
    monitor_busy_ms = 0;
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 0);
}

static void a_qemu_that_hangs_during_a_migration_is_a_finding(void **state _unused_)
{
    observe();
    hangs_in_job = true;
    libvirt_note_event((struct libvirt *)hv, vm("test")->uuid, LIBVIRT_EVENT_LEAVES);
    usleep(600000); /* the next measurement is due */
    observe();
    assert_int_equal(seen->capability->n_unresponsive, 0); /* only the job is old */
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 1);
    assert_string_equal(seen->capability->unresponsive[0]->code, "SKEIN_VM_UNRESPONSIVE");
    assert_true(vm("test")->leaving);
    forced_reason = VIR_DOMAIN_PAUSED_MIGRATION; /* a switchover may take long */
    forced_state = VIR_DOMAIN_PAUSED;
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 0);
}

static void a_job_query_that_times_out_does_not_mean_no_job(void **state _unused_)
{
    struct hv_seen answer;
    struct err err;
    _cleanup_dom_ virDomainPtr dom = virDomainLookupByName(other_client, "test");
    assert_ok(libvirt_seen(dom, &answer, &err), &err);
    hangs_in_job = true;
    assert_int_equal(libvirt_seen(dom, &answer, &err), -(int)ERR_TIMEOUT);
}

static void a_hung_pool_is_a_finding(void **state _unused_)
{
    start_other_vm();
    observe();
    hanging = CALL_POOLS;
    libvirt_note_event((struct libvirt *)hv, NULL, LIBVIRT_EVENT_CHANGED);
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 1);
    assert_string_equal(seen->capability->unresponsive[0]->code, "SKEIN_POOL_UNRESPONSIVE");
    assert_string_equal(seen->capability->unresponsive[0]->about, "default-pool");
    assert_int_equal(n_hung, 2); /* one list and one lookup */
    assert_non_null(FIND_POINTER_BY_TEXT(seen->capability->storage, seen->capability->n_storage,
                                         name, "default-pool"));
    assert_int_equal(vm("other")->n_blockers, 0);
    hanging = CALL_NONE;
    OBSERVE_UNTIL(seen->capability->n_unresponsive == 0);
}

static void a_starting_vm_is_not_queried(void **state _unused_)
{
    forced_state = VIR_DOMAIN_PAUSED;
    forced_reason = VIR_DOMAIN_PAUSED_STARTING_UP;
    hanging = CALL_DESCRIBE;
    observe();
    assert_int_equal(n_hung, 0);
    assert_int_equal(vm("test")->memory_mib, 8192);
}

static void a_vm_that_libvirt_has_killed_counts_as_crashed(void **state _unused_)
{
    forced_state = VIR_DOMAIN_SHUTOFF;
    forced_reason = VIR_DOMAIN_SHUTOFF_DAEMON;
    observe();
    assert_true(vm("test")->crashed);
    forced_reason =
        VIR_DOMAIN_SHUTOFF_UNKNOWN; /* as for every shut-off VM after a restart of libvirtd */
    observe();
    assert_false(vm("test")->crashed);
}

#define HOST_TEST(name) cmocka_unit_test_setup_teardown(name, open_host, close_host)

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOST_TEST(a_slow_domain_is_listed_at_once_and_described_later),
        HOST_TEST(events_update_the_list_while_a_domain_is_locked),
        HOST_TEST(a_hung_pool_is_a_finding),
        HOST_TEST(an_occupied_monitor_is_a_finding),
        HOST_TEST(a_qemu_that_hangs_during_a_migration_is_a_finding),
        HOST_TEST(a_job_query_that_times_out_does_not_mean_no_job),
        HOST_TEST(a_starting_vm_is_not_queried),
        HOST_TEST(a_vm_that_libvirt_has_killed_counts_as_crashed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
