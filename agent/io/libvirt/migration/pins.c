/* pins.c - processors that a VM has for itself, and who has them at the other host. libvirt
 * pins a VM there as it was here, whoever is there already. */
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/util.h"

#define CPUS_MAX 1024
#define MAP_SIZE (CPUS_MAX / 8)
#define VCPUS_MAX 256

struct pins {
    unsigned char map[MAP_SIZE];
};

/* The processors that its vCPUs are pinned to, if no more than it has vCPUs: those are meant for it
 * alone. False: it may run anywhere, or on a part of the host with others. */
static bool has_its_own(virDomainPtr dom, int cpus, struct pins *ret)
{
    _cleanup_(freep) unsigned char *maps = xcalloc(VCPUS_MAX, MAP_SIZE);
    int n = virDomainGetVcpuPinInfo(dom, VCPUS_MAX, maps, MAP_SIZE, VIR_DOMAIN_AFFECT_LIVE);
    int count = 0;
    *ret = (struct pins){0};
    for (int i = 0; i < n; i++)
        for (int k = 0; k < MAP_SIZE; k++)
            ret->map[k] |= maps[i * MAP_SIZE + k];
    for (int cpu = 0; cpu < CPUS_MAX; cpu++)
        count += VIR_CPU_USED(ret->map, cpu) != 0;
    return n > 0 && count <= n && count < cpus;
}

static int first_shared(const struct pins *a, const struct pins *b)
{
    for (int cpu = 0; cpu < CPUS_MAX; cpu++)
        if (VIR_CPU_USED(a->map, cpu) && VIR_CPU_USED(b->map, cpu))
            return cpu;
    return -1;
}

void libvirt_compare_pins(virDomainPtr dom, const char *to, virConnectPtr there,
                          struct hv_findings *f)
{
    struct pins mine, other;
    int cpus = virNodeGetCPUMap(virDomainGetConnect(dom), NULL, NULL, 0);
    if (!has_its_own(dom, cpus, &mine))
        return;
    int cpus_there = virNodeGetCPUMap(there, NULL, NULL, 0), shared = -1;
    LIBVIRT_EACH (virDomain, vm, virConnectListAllDomains, there, VIR_CONNECT_LIST_DOMAINS_ACTIVE)
        if (shared < 0 && has_its_own(vm, cpus_there, &other) &&
            (shared = first_shared(&mine, &other)) >= 0)
            finding_advise(
                f, "PINNING", "choose another host, or pin the VM to other CPUs (virsh vcpupin)",
                "CPU %d of host %s is dedicated to VM %s, and this VM is pinned to the same CPU",
                shared, to, virDomainGetName(vm));
}
