/* What a node finds in its cgroups, and makes of it with what it is told. */
#include "tests/unit/agent/io/managers/kubevirt/objects.h"

#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/hypervisor/pods/residents.h"
#include "agent/io/managers/facts.h"
#include "agent/io/managers/kubevirt/kubevirt.h"
#include "planner/core/model/manager.h"
#include "proto/codec.h"

#define SLICE(last) "00000000_0000_4000_8000_00000000000" #last ".slice"

static char root[64], proc[80];
static struct err err;

static void put(const char *folder, const char *name, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s/%s", root, folder, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = '\0';
        mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static int begin(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/skein-cgroup.XXXXXX");
    snprintf(proc, sizeof proc, "%s/proc", mkdtemp(root));
    put("proc", "10/comm", "virt-launcher-m\n");
    put("proc", "11/comm", "qemu-kvm\n");
    return 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

static int end(void **state)
{
    (void)state;
    return nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void v2_by_systemd(void **state)
{
    const char *pod = "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod" SLICE(1);
    _cleanup_(cgroup_node_done) struct cgroup_node n = {0};
    (void)state;
    put(".", "cgroup.controllers", "cpu memory\n");
    put(".", "cpuset.cpus.effective", "0-3,8,10-11\n");
    put(".", "cpu.pressure", "some avg10=1.50 avg60=0.00 avg300=0.00 total=1\n");
    put("kubepods.slice", "memory.max", "268435456\n");
    put(pod, "crio-a.scope/container/cgroup.procs", "10\n99\n11\n");
    put(pod, "cpu.stat", "usage_usec 7\nuser_usec 5\n");
    put(pod, "memory.current", "5242880\n");
    put(pod, "memory.stat", "active_file 9\ninactive_file 2097152\n");
    /* a VM that has not arrived yet, and a QEMU that is not KubeVirt's */
    put("kubepods.slice/kubepods-pod" SLICE(2), "a.scope/cgroup.procs", "10\n");
    put("kubepods.slice/kubepods-pod" SLICE(3), "a.scope/cgroup.procs", "11\n");
    assert_int_equal(cgroup_read(root, proc, &n, &err), 0);
    assert_int_equal(n.cores, 7);
    assert_int_equal(n.memory_mib, 256);
    assert_int_equal(n.pressure_cpu, 1500);
    assert_int_equal(n.use.cpu_us, QUANTITY_UNKNOWN);
    assert_int_equal(n.n_pods, 1);
    assert_string_equal(n.pods[0].uid, UUID(1));
    assert_int_equal(n.pods[0].use.cpu_us, 7);
    assert_int_equal(n.pods[0].use.memory_mib, 3);
}

static void v1_by_cgroupfs(void **state)
{
    _cleanup_(cgroup_node_done) struct cgroup_node n = {0};
    (void)state;
    put("cpu,cpuacct/kubepods/pod" UUID(1), "a/cgroup.procs", "10\n11\n");
    put("cpu,cpuacct/kubepods/pod" UUID(1), "cpuacct.usage", "9000\n");
    put("cpu,cpuacct/kubepods/besteffort/pod" UUID(2), "a/cgroup.procs", "10\n11\n");
    put("memory/kubepods", "memory.limit_in_bytes", "9223372036854771712\n");
    put("memory/kubepods", "memory.usage_in_bytes", "5242880\n");
    put("memory/kubepods", "memory.stat", "inactive_file 0\ntotal_inactive_file 1048576\n");
    assert_int_equal(cgroup_read(root, proc, &n, &err), 0);
    assert_int_equal(n.n_pods, 2);
    assert_int_equal(MAX(n.pods[0].use.cpu_us, n.pods[1].use.cpu_us), 9);
    assert_int_equal(n.use.memory_mib, 4);
    assert_in_range(n.memory_mib, 1, 1 << 26);
}

static void a_node_that_cannot_see_is_not_empty(void **state)
{
    struct cgroup_node n = {0};
    (void)state;
    put(".", "cgroup.controllers", "cpu memory\n");
    assert_int_equal(cgroup_read(root, proc, &n, &err), -ERR_UNAVAILABLE);
    assert_has(err.msg, "kubepods");
    put("kubepods/pod" UUID(1), "a/cgroup.procs", "0\n0\n");
    assert_int_equal(cgroup_read(root, proc, &n, &err), -ERR_UNAVAILABLE);
    assert_has(err.msg, "hostPID");
}

static void nor_is_one_under_v1(void **state)
{
    _cleanup_(cgroup_node_done) struct cgroup_node n = {0};
    (void)state;
    put("cpu,cpuacct/kubepods/pod" UUID(1), "a/cgroup.procs", "");
    put("pids/kubepods/pod" UUID(1), "pids.current", "31\n");
    put("cpu,cpuacct/kubepods/pod" UUID(2), "a/cgroup.procs", "1\n");
    assert_int_equal(cgroup_read(root, proc, &n, &err), -ERR_UNAVAILABLE);
    assert_has(err.msg, "hostPID");
    put("cpu,cpuacct/kubepods/pod" UUID(3), "a/cgroup.procs", "99\n"); /* so the first one ends */
    assert_int_equal(cgroup_read(root, proc, &n, &err), 0);
}

/* hv1 is told that VM 1, with pod 5 here, is on host (NULL: nothing), and runs so many pods. */
static int look(struct residents *r, const char *host, const char *to, size_t pods,
                struct hv_seen *ret)
{
    struct cgroup_pod pod = {.uid = UUID(5)};
    const struct cgroup_node n = {.pods = &pod, .n_pods = pods};
    Skein__ManagerFacts *facts = facts_new();
    if (host != NULL) {
        Skein__ManagerVm *vm = facts_add_vm(facts, UUID(1), host);
        vm->vm->has_state = 1;
        vm->vm->state = SKEIN__VM_STATE__VM_RUNNING;
        vm->to = to != NULL ? xstrdup(to) : NULL;
        vm->busy = to != NULL ? xstrdup("migrating") : NULL;
        facts_add_tag(&vm->places, &vm->n_places, "hv1", UUID(5));
    }
    residents_update(r, &n, facts, "hv1", 1000);
    skein__manager_facts__free_unpacked(facts, NULL);
    return residents_look(r, UUID(1), ret, &err);
}

static void a_vm_is_where_its_qemu_runs(void **state)
{
    _cleanup_(residents_done) struct residents r = {0};
    struct hv_seen seen;
    (void)state;
    assert_int_equal(look(&r, "hv1", NULL, 0, &seen), 0);
    assert_false(seen.present);
    assert_int_equal(look(&r, NULL, NULL, 1, &seen), -ERR_UNAVAILABLE);
    look(&r, "hv2", "hv1", 1, &seen);
    assert_int_equal(seen.state, SKEIN__VM_STATE__VM_INCOMING);
    look(&r, NULL, NULL, 1, &seen); /* that failed, and its QEMU has not ended yet */
    assert_int_equal(seen.state, SKEIN__VM_STATE__VM_INCOMING);
    look(&r, "hv1", "hv2", 1, &seen);
    assert_true(seen.present && seen.job && seen.state == SKEIN__VM_STATE__VM_RUNNING);
    look(&r, NULL, NULL, 1, &seen); /* it is said to have left */
    assert_true(seen.present && !seen.job && seen.state == SKEIN__VM_STATE__VM_RUNNING);
    assert_int_equal(look(&r, NULL, NULL, 0, &seen), 0);
    assert_false(seen.present);
}

static Skein__HostDetail *told_of(const struct residents *r)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    detail.summary = &summary;
    Skein__HostDetail *copy = (Skein__HostDetail *)codec_copy(&detail.base);
    residents_tell(r, copy);
    return copy;
}

static void what_the_api_does_not_list_counts_and_is_kubevirts(void **state)
{
    _cleanup_(residents_done) struct residents r = {0};
    struct hv_seen seen;
    (void)state;
    look(&r, NULL, NULL, 1, &seen);
    Skein__HostDetail *unnamed = told_of(&r);
    assert_int_equal(unnamed->summary->vms, 1);
    skein__host_detail__free_unpacked(unnamed, NULL);
    look(&r, "hv1", NULL, 1, &seen);
    look(&r, NULL, NULL, 1, &seen);
    Skein__HostDetail *left = told_of(&r);
    assert_int_equal(left->summary->vms, 1);
    assert_non_null(left->vms[0]->manager);
    assert_string_equal(left->vms[0]->manager, MANAGER_KUBEVIRT);
    skein__host_detail__free_unpacked(left, NULL);
}

static void a_host_that_is_no_node_is_not_empty(void **state)
{
    const struct hypervisor_ops *ops = &hypervisor_kubevirt_ops;
    struct hypervisor *hv = NULL;
    struct hv_seen seen;
    Skein__ManagerFacts *facts = facts_new();
    (void)state;
    put(".", "cgroup.controllers", "cpu memory\n");
    put("kubepods", "memory.max", "max\n");
    assert_int_equal(ops->open(&(struct hypervisor_conf){0}, root, &hv, &err), 0);
    ops->told(hv, facts);
    assert_int_equal(ops->look(hv, UUID(1), &seen, &err), -ERR_UNAVAILABLE);
    assert_has(err.msg, "manager.hosts");
    facts_add_host(facts, "hv1");
    ops->told(hv, facts);
    assert_int_equal(ops->look(hv, UUID(1), &seen, &err), 0);
    ops->close(hv);
    skein__manager_facts__free_unpacked(facts, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(v2_by_systemd, begin, end),
        cmocka_unit_test_setup_teardown(v1_by_cgroupfs, begin, end),
        cmocka_unit_test_setup_teardown(a_node_that_cannot_see_is_not_empty, begin, end),
        cmocka_unit_test_setup_teardown(nor_is_one_under_v1, begin, end),
        cmocka_unit_test(a_vm_is_where_its_qemu_runs),
        cmocka_unit_test(what_the_api_does_not_list_counts_and_is_kubevirts),
        cmocka_unit_test_setup_teardown(a_host_that_is_no_node_is_not_empty, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
