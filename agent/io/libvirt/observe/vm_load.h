/* vm_load.h - a running VM's disk and network throughput, CPU steal, pressure and dirty rate. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_OBSERVE_VM_LOAD_H
#define SKEIN_AGENT_IO_LIBVIRT_OBSERVE_VM_LOAD_H

#include <libvirt/libvirt.h>

#include "agent/io/host/load/counter_rate.h"
#include "proto/skein.pb-c.h"

/* The samples of one QEMU process. Initialise it with {0}. */
struct vm_load {
    struct counter_rate disk_bytes, disk_requests, net_bytes, steal_ns;
    unsigned vcpus; /* that steal_ns counts */
    bool sampled;
    milli pressure_cpu, pressure_memory, pressure_io;
    uint64_t swapped_mib;
    msec dirty_interval, dirty_due_at; /* both 0 before the first dirty rate measurement */
    bool has_dirty_rate;
    milli dirty_mib_s;
};

/* The record must have the groups VCPU, INTERFACE and DIRTYRATE. ask_qemu: disk statistics may be
 * requested. local: libvirt runs on this machine, so the VM's cgroup can be read. */
void vm_load_sample(struct vm_load *load, const virDomainStatsRecord *record, bool ask_qemu,
                    bool local, msec now);

/* Stores the result of a completed measurement. Returns true if the next one should start now. */
bool vm_load_read_dirty_rate(struct vm_load *load, const virDomainStatsRecord *record, msec now);

/* Call this when a measurement starts. The interval begins short and then doubles, because the rate
 * during a boot says little about the running guest. */
void vm_load_schedule_dirty_rate(struct vm_load *load, msec now);

/* QEMU measures the dirty rate by reading random pages. Returns false if that would allocate unused
 * pages of the VM with this XML, as it does for shared or file-backed memory. The mode dirty-bitmap
 * is no substitute for a routine measurement, because it write-protects all of the guest's memory.
 */
bool vm_load_may_sample_pages(const char *domain_xml);

/* Sets the metrics that are known. */
void vm_load_fill(const struct vm_load *load, Skein__VmDetail *vm);

/* The VM's own cgroup according to the text of /proc/PID/cgroup, to be freed. NULL if the VM has no
 * cgroup v2 of its own. */
char *vm_load_cgroup(const char *text);

/* Reads the swapped memory from the text of /proc/PID/status, which may be NULL. */
uint64_t vm_load_parse_swapped_mib(const char *status);

#endif
