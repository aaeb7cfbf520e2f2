/* xml_pins.c - the host CPUs that a definition dedicates to its VM
 * (https://libvirt.org/formatdomain.html#cpu-tuning). */
#include "agent/io/definition/xml_priv.h"
#include "proto/codec.h"

#define CPUS_MAX 4096
#define RANGE_TEXT_MAX sizeof ",4094-4095"

/* Adds a cpuset such as "1-4,^3,6", in which "^" excludes a CPU from the earlier items. */
static void add_cpuset(node_t node, bool cpus[CPUS_MAX])
{
    _xml_text_ text = xml_attr(node, "cpuset");
    if (text == NULL)
        return;
    bool listed[CPUS_MAX] = {0};
    for (char *rest = text, *item; (item = strsep(&rest, ",")) != NULL;) {
        bool is_excluded = item[0] == '^';
        char *end;
        unsigned long first = strtoul(item + is_excluded, &end, 10);
        unsigned long last = *end == '-' ? strtoul(end + 1, NULL, 10) : first;
        for (unsigned long cpu = first; cpu <= last && cpu < CPUS_MAX; cpu++)
            listed[cpu] = !is_excluded;
    }
    for (size_t cpu = 0; cpu < CPUS_MAX; cpu++)
        cpus[cpu] |= listed[cpu];
}

/* A list that is too long for a report loses its highest CPUs. */
static char *format_ranges(const bool cpus[CPUS_MAX])
{
    struct buf text = {0};
    for (size_t cpu = 0; cpu < CPUS_MAX && text.len + RANGE_TEXT_MAX < CODEC_NAME_MAX; cpu++) {
        if (!cpus[cpu])
            continue;
        size_t first = cpu;
        while (cpu + 1 < CPUS_MAX && cpus[cpu + 1])
            cpu++;
        buf_addf(&text, "%s%zu", text.len > 0 ? "," : "", first);
        if (cpu > first)
            buf_addf(&text, "-%zu", cpu);
    }
    return buf_take(&text);
}

char *xml_read_dedicated_cpus(node_t domain, uint32_t vcpus)
{
    bool cpus[CPUS_MAX] = {0};
    uint32_t n_pinned = 0, n_cpus = 0;
    foreach (pin, xml_child(domain, "cputune"), "vcpupin") {
        add_cpuset(pin, cpus);
        n_pinned++;
    }
    _xml_text_ fallback = xml_attr(xml_child(domain, "vcpu"), "cpuset");
    if (n_pinned < vcpus && fallback != NULL) { /* it applies to the vCPUs without a <vcpupin> */
        add_cpuset(xml_child(domain, "vcpu"), cpus);
        n_pinned = vcpus;
    }
    if (n_pinned == 0)
        return NULL;
    for (size_t cpu = 0; cpu < CPUS_MAX; cpu++)
        n_cpus += cpus[cpu];
    return n_cpus > 0 && n_cpus <= n_pinned ? format_ranges(cpus) : NULL;
}
