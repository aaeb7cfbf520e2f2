/* The libvirt hypervisor against libvirt's own test driver, where that can serve. */
#include "tests/lib/test.h"

#include <dlfcn.h>
#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/host/sensors/sensors.h"
#include "agent/io/hypervisor/hypervisor.h"
#include "proto/base/util.h"

static struct hypervisor *open_uri(const char *uri)
{
    struct err err = {0};
    struct hypervisor *hv = NULL;
    struct hypervisor_conf conf = {.uri = uri, .host = "here"};
    assert_ok(hypervisor_open(&conf, &hv, &err), &err);
    return hv;
}

static struct hv_result call(struct hypervisor *hv, enum hv_kind kind, const char *uuid)
{
    struct hv_job job = {.id = 9, .kind = kind};
    struct hv_result r;
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", uuid);
    snprintf(job.move.to, sizeof job.move.to, "there");
    hypervisor_call(hv, &job, &r);
    assert_int_equal(r.job, 9);
    return r;
}

static void uris_are_checked(void **state)
{
    (void)state;

    static const struct {
        const char *uri, *part;
    } bad[] = {
        {"", "unknown scheme"},
        {"xen", "unknown scheme; known: \"libvirt:...\", \"sim:...\""},
        {"vmware:x", "unknown scheme"},
        {"libvirt:", "nothing follows"},
        {"libvirt:qemu", "not a libvirt URI"},
        {"sim:", "nothing follows"},
        {"sim:world", "the path of a socket"},
    };
    struct err err = {0};
    struct hypervisor *hv;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct hypervisor_conf conf = {.uri = bad[i].uri, .host = "here"};
        assert_err(hypervisor_open(&conf, &hv, &err), &err, ERR_INVALID, bad[i].part);
    }
    struct hypervisor_conf conf = {
        .uri = "libvirt:test:///default", .host = "here", .peer_uri = "qemu+tls://x/system"};
    assert_err(hypervisor_open(&conf, &hv, &err), &err, ERR_INVALID, "lacks HOST");
}

static void test_driver_is_observed(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    for (int round = 0; round < 3; round++) {
        struct hv_result r = call(hv, HV_OBSERVE, "");
        if (r.err.code != ERR_OK)
            fail_msg("%s", r.err.msg);
        const Skein__HostDetail *d = r.detail;
        assert_int_equal(d->summary->cores, 16);
        assert_int_equal(d->summary->memory_total_mib, 3072);
        assert_true(d->summary->hypervisor_ok);
        assert_false(d->summary->has_inlet_millicelsius);
        assert_string_equal(d->capability->arch, "i686");
        assert_int_equal(d->capability->n_storage, 1);
        assert_string_equal(d->capability->storage[0]->name, "default-pool");
        assert_int_equal(d->n_vms, 1);
        assert_string_equal(d->vms[0]->name, "test");
        assert_int_equal(d->vms[0]->state, SKEIN__VM_STATE__VM_RUNNING);
        assert_int_equal(d->vms[0]->memory_mib, 8192);
        assert_string_equal(d->vms[0]->networks[0], "default");
        assert_int_equal(d->vms[0]->local_disk_mib, 1); /* its file does not exist */
        hv_result_done(&r);
    }
    hypervisor_close(hv);
}

/* The resident set of QEMU does not include huge pages, so it cannot be the measure. */
static void a_vm_on_huge_pages_uses_all_its_memory(void **state _unused_)
{
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    virConnectPtr other = virConnectOpen("test:///default");
    assert_non_null(other);
    virDomainPtr dom = virDomainCreateXML(
        other,
        "<domain type='test'><name>huge</name><uuid>00000000-0000-4000-8000-000000000002</uuid>"
        "<memory unit='MiB'>44</memory><memoryBacking><hugepages/></memoryBacking>"
        "<os><type>hvm</type></os></domain>",
        0);
    assert_non_null(dom);
    struct hv_result r = call(hv, HV_OBSERVE, "");
    assert_int_equal(r.err.code, ERR_OK);
    assert_string_equal(r.detail->vms[0]->name, "huge");
    assert_true(r.detail->vms[0]->has_memory_used_mib);
    assert_int_equal(r.detail->vms[0]->memory_used_mib, 44);
    hv_result_done(&r);
    assert_int_equal(virDomainDestroy(dom), 0);
    virDomainFree(dom);
    virConnectClose(other);
    hypervisor_close(hv);
}

/* If set, this state replaces the state in libvirt's statistics of the first VM. */
static int stats_state;

int virConnectGetAllDomainStats(virConnectPtr conn, unsigned stats, virDomainStatsRecordPtr **ret,
                                unsigned flags)
{
    int (*real)(virConnectPtr, unsigned, virDomainStatsRecordPtr **, unsigned) = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, "virConnectGetAllDomainStats");
    int n = real(conn, stats, ret, flags);
    if (n > 0 && stats_state != 0)
        virTypedParamsGet((*ret)[0]->params, (*ret)[0]->nparams, "state.state")->value.i =
            stats_state;
    return n;
}

/* libvirt reports "in shutdown" while it destroys a paused or panicked guest. If that state counted
 * as running, the voters would take the guest's end for a shutdown and would not restart the VM. */
static void a_vm_whose_qemu_is_exiting_is_in_transition(void **state _unused_)
{
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    for (int exits = 1; exits >= 0; exits--) {
        stats_state = exits ? VIR_DOMAIN_SHUTDOWN : 0;
        struct hv_result r = call(hv, HV_OBSERVE, "");
        assert_int_equal(r.err.code, ERR_OK);
        assert_int_equal(r.detail->vms[0]->state, SKEIN__VM_STATE__VM_RUNNING);
        assert_int_equal(r.detail->vms[0]->in_transition, exits);
        hv_result_done(&r);
    }
    hypervisor_close(hv);
}

static void looks_and_refusals(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    struct hv_result r = call(hv, HV_LOOK, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_int_equal(r.err.code, ERR_OK);
    assert_true(r.seen.present && r.seen.persistent && !r.seen.job);
    assert_int_equal(r.seen.state, SKEIN__VM_STATE__VM_RUNNING);
    r = call(hv, HV_LOOK, "00000000-0000-4000-8000-000000000001");
    assert_int_equal(r.err.code, ERR_OK);
    assert_false(r.seen.present);
    r = call(hv, HV_TIDY, "00000000-0000-4000-8000-000000000001");
    assert_int_equal(r.err.code, ERR_OK); /* tidy already */
    r = call(hv, HV_TIDY, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_int_equal(r.err.code, ERR_CONFLICT); /* it runs */
    r = call(hv, HV_PRECHECK, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_int_equal(r.err.code, ERR_INCOMPATIBLE);
    if (strstr(r.err.msg, "on this host only") == NULL)
        fail_msg("%s", r.err.msg);
    const struct hv_job rdma = {
        .kind = HV_PRECHECK,
        .move = {.uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f", .to = "there", .how.rdma = true}};
    hypervisor_call(hv, &rdma, &r);
    assert_string_equal(r.err.cause, "NO_RDMA");
    assert_non_null(strstr(r.err.msg, "has no hard memory limit"));
    r = call(hv, HV_PRECHECK, "00000000-0000-4000-8000-000000000001");
    assert_int_equal(r.err.code, ERR_NOT_FOUND);
    r = call(hv, HV_ADMIT, "00000000-0000-4000-8000-000000000001");
    assert_int_equal(r.err.code, ERR_INVALID);
    r = call(hv, HV_MIGRATE, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_true(r.err.code != ERR_OK); /* the test driver cannot */
    r = call(hv, HV_LOOK, "no uuid");
    assert_int_equal(r.err.code, ERR_INVALID);
    hypervisor_close(hv);
}

/* Somebody shut it off between the last look and the order: a move that was to be live is not made
 * without its memory. */
static void what_was_to_move_live_does_not_move_shut_off(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    virConnectPtr other = virConnectOpen("test:///default");
    assert_non_null(other);
    virDomainPtr dom = virDomainLookupByName(other, "test");
    assert_non_null(dom);
    assert_int_equal(virDomainDestroy(dom), 0);
    struct hv_result r = call(hv, HV_MIGRATE, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_int_equal(r.err.code, ERR_CONFLICT);
    assert_non_null(strstr(r.err.msg, "is shut off"));
    assert_int_equal(virDomainCreate(dom), 0);
    virDomainFree(dom);
    virConnectClose(other);
    hypervisor_close(hv);
}

static const struct hv_finding *find(const struct hv_result *r, const char *code)
{
    assert_int_equal(r->err.code, ERR_OK);
    for (size_t i = 0; i < r->findings->n; i++)
        if (strcmp(r->findings->items[i].code, code) == 0)
            return &r->findings->items[i];
    return NULL;
}

/* libvirt's own, until the VM is to have no state, or is to be paused for the given reason. */
static bool stateless;
static int paused_reason;

int virDomainGetState(virDomainPtr dom, int *state, int *reason, unsigned flags)
{
    int (*real)(virDomainPtr, int *, int *, unsigned) = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, "virDomainGetState");
    if (paused_reason == 0)
        return stateless ? -1 : real(dom, state, reason, flags);
    *state = VIR_DOMAIN_PAUSED;
    *reason = paused_reason;
    return 0;
}

/* The agent resumes or removes a paused source only if a migration has paused it. */
static void a_source_that_failed_to_resume_is_paused_by_migration(void **state _unused_)
{
    static const struct {
        int reason;
        const char *text;
    } cases[] = {
        {VIR_DOMAIN_PAUSED_MIGRATION, HV_REASON_MIGRATING},
        {14, HV_REASON_MIGRATING}, /* VIR_DOMAIN_PAUSED_API_ERROR, since libvirt 9.2 */
        {VIR_DOMAIN_PAUSED_USER, HV_REASON_USER},
        {VIR_DOMAIN_PAUSED_IOERROR, "I/O error"},
    };
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        paused_reason = cases[i].reason;
        struct hv_result r = call(hv, HV_LOOK, "6695eb01-f6a4-8304-79aa-97f2502e193f");
        paused_reason = 0;
        assert_int_equal(r.err.code, ERR_OK);
        assert_int_equal(r.seen.state, SKEIN__VM_STATE__VM_PAUSED);
        assert_string_equal(r.seen.reason, cases[i].text);
        hv_result_done(&r);
    }
    hypervisor_close(hv);
}

static void the_doctor_examines(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    struct hv_result r = call(hv, HV_EXAMINE, "");
    const struct hv_finding *f = find(&r, "NO_KVM"); /* it runs VMs of type "test" */
    assert_non_null(f);
    assert_true(f->advice);
    hv_result_done(&r);
    r = call(hv, HV_EXAMINE, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    assert_non_null(find(&r, "LOCAL_DISK"));
    assert_null(find(&r, "UNKNOWN_VM_STATE"));
    hv_result_done(&r);
    stateless = true;
    r = call(hv, HV_EXAMINE, "6695eb01-f6a4-8304-79aa-97f2502e193f");
    stateless = false;
    f = find(&r, "UNKNOWN_VM_STATE");
    assert_non_null(f);
    assert_false(f->advice);
    assert_non_null(strstr(f->evidence, "the VM's state"));
    hv_result_done(&r);
    hypervisor_close(hv);
}

static void names_never_become_uris(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    static const char *const bad[] = {"",    "-x",  "a/b", "a b", "a?no_verify=1",
                                      "a@b", "a:1", "\xc3"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        struct hv_job job = {.kind = HV_LOOK_REMOTE};
        struct hv_result r;
        snprintf(job.move.uuid, sizeof job.move.uuid, "6695eb01-f6a4-8304-79aa-97f2502e193f");
        snprintf(job.move.to, sizeof job.move.to, "%s", bad[i]);
        hypervisor_call(hv, &job, &r);
        assert_int_equal(r.err.code, ERR_INVALID);
        job.kind = HV_MIGRATE;
        hypervisor_call(hv, &job, &r);
        assert_int_equal(r.err.code, ERR_INVALID);
    }
    hypervisor_close(hv);
}

static void absent_libvirt_is_unavailable(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:qemu:///system?socket=/nonexistent/libvirt-sock");
    struct hv_result r = call(hv, HV_OBSERVE, "");
    assert_int_equal(r.err.code, ERR_UNAVAILABLE);
    assert_non_null(strstr(r.err.msg, "libvirt error"));
    assert_null(strchr(r.err.msg, '\n'));
    assert_null(r.detail);
    r = call(hv, HV_OBSERVE, ""); /* within the pause: the same answer, at once */
    assert_int_equal(r.err.code, ERR_UNAVAILABLE);
    hypervisor_close(hv);
}

static unsigned changes;

static void on_changed(void *arg)
{
    (void)arg;
    __atomic_add_fetch(&changes, 1, __ATOMIC_SEQ_CST);
}

static bool told_of_change(void)
{
    for (int i = 0; i < 300 && __atomic_load_n(&changes, __ATOMIC_SEQ_CST) == 0; i++)
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    return __atomic_load_n(&changes, __ATOMIC_SEQ_CST) > 0;
}

static const Skein__VmDetail *first_vm(const struct hv_result *r)
{
    assert_int_equal(r->err.code, ERR_OK);
    assert_int_equal(r->detail->n_vms, 1);
    return r->detail->vms[0];
}

/* Another client of the same libvirt changes the VM: we are told, and the next observation has it.
 */
static void events_bring_changes(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    hv->ops->watch(hv, on_changed, NULL);
    struct hv_result r = call(hv, HV_OBSERVE, "");
    hv_result_done(&r);
    virConnectPtr other = virConnectOpen("test:///default");
    assert_non_null(other);
    virDomainPtr dom = virDomainLookupByName(other, "test");
    __atomic_store_n(&changes, 0, __ATOMIC_SEQ_CST);
    assert_int_equal(virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT,
                                          "<vm><owner>shop</owner></vm>", "skein",
                                          "https://skein.dev/domain/1", VIR_DOMAIN_AFFECT_LIVE),
                     0);
    assert_true(told_of_change());
    r = call(hv, HV_OBSERVE, "");
    assert_string_equal(first_vm(&r)->owner, "shop");
    hv_result_done(&r);
    assert_int_equal(virDomainSuspend(dom), 0);
    r = call(hv, HV_OBSERVE, "");
    assert_int_equal(first_vm(&r)->state, SKEIN__VM_STATE__VM_PAUSED);
    hv_result_done(&r);
    assert_int_equal(virDomainResume(dom), 0);
    hv->ops->watch(hv, NULL, NULL);
    hypervisor_close(hv);
    virDomainFree(dom);
    virConnectClose(other);
}

static void a_look_tells_that_a_deleted_vm_was_stopped(void **state _unused_)
{
    static const char uuid[] = "00000000-0000-4000-8000-000000000003";
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    struct hv_result r = call(hv, HV_OBSERVE, "");
    hv_result_done(&r);
    virConnectPtr other = virConnectOpen("test:///default");
    virDomainPtr dom = virDomainCreateXML(
        other,
        "<domain type='test'><name>brief</name><uuid>00000000-0000-4000-8000-000000000003</uuid>"
        "<memory unit='MiB'>44</memory><os><type>hvm</type></os></domain>",
        0);
    assert_int_equal(virDomainDestroy(dom), 0);
    /* The event arrives in another thread. */
    for (int i = 0; i < 3000 && call(hv, HV_LOOK, uuid).seen.reason[0] == '\0'; i++)
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    r = call(hv, HV_LOOK, uuid);
    assert_false(r.seen.present);
    assert_string_equal(r.seen.reason, HV_REASON_SHUT_DOWN);
    hypervisor_close(hv);
    virDomainFree(dom);
    virConnectClose(other);
}

static void *observe_often(void *arg)
{
    for (int i = 0; i < 20; i++) {
        struct hv_result r = call(arg, HV_OBSERVE, "");
        assert_int_equal(r.err.code, ERR_OK);
        hv_result_done(&r);
        r = call(arg, HV_LOOK, "6695eb01-f6a4-8304-79aa-97f2502e193f");
        assert_true(r.seen.present);
    }
    return NULL;
}

static void threads_may_call_at_once(void **state)
{
    (void)state;
    struct hypervisor *hv = open_uri("libvirt:test:///default");
    pthread_t threads[4];
    for (size_t i = 0; i < ARRAY_SIZE(threads); i++)
        pthread_create(&threads[i], NULL, observe_often, hv);
    for (int i = 0; i < 20; i++) { /* as if calls hung meanwhile */
        hv->ops->reset(hv);
        nanosleep(&(struct timespec){.tv_nsec = 2000000}, NULL);
    }
    for (size_t i = 0; i < ARRAY_SIZE(threads); i++)
        pthread_join(threads[i], NULL);
    hypervisor_close(hv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uris_are_checked),
        cmocka_unit_test(test_driver_is_observed),
        cmocka_unit_test(a_vm_on_huge_pages_uses_all_its_memory),
        cmocka_unit_test(a_vm_whose_qemu_is_exiting_is_in_transition),
        cmocka_unit_test(looks_and_refusals),
        cmocka_unit_test(a_source_that_failed_to_resume_is_paused_by_migration),
        cmocka_unit_test(the_doctor_examines),
        cmocka_unit_test(what_was_to_move_live_does_not_move_shut_off),
        cmocka_unit_test(names_never_become_uris),
        cmocka_unit_test(absent_libvirt_is_unavailable),
        cmocka_unit_test(events_bring_changes),
        cmocka_unit_test(a_look_tells_that_a_deleted_vm_was_stopped),
        cmocka_unit_test(threads_may_call_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
