#include "agent/io/libvirt/observe/vm_load.h"

#include <stdio.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "proto/base/texts.h"

#define BYTES_PER_MIB 1048576.0
#define NS_PER_PERCENT 1e7 /* of one second */
#define DIRTY_INTERVAL_MIN_MS 10000
#define DIRTY_INTERVAL_MAX_MS 600000

/* The sum of the counters PREFIX<number>SUFFIX, or QUANTITY_UNKNOWN if there is none. */
static int64_t sum_of(const virDomainStatsRecord *r, const char *prefix, const char *suffix,
                      unsigned *ret_n)
{
    int64_t sum = 0;
    *ret_n = 0;
    for (const virTypedParameter *p = r->params; p < r->params + r->nparams; p++) {
        if (p->type != VIR_TYPED_PARAM_ULLONG ||
            !(starts_with(p->field, prefix) && ends_with(p->field, suffix)))
            continue;
        sum = sat_add(sum, (int64_t)MIN(p->value.ul, (unsigned long long)INT64_MAX));
        (*ret_n)++;
    }
    return *ret_n > 0 ? sum : QUANTITY_UNKNOWN;
}

static int64_t both(int64_t a, int64_t b)
{
    return a >= 0 && b >= 0 ? sat_add(a, b) : QUANTITY_UNKNOWN;
}

/* The bulk statistics would make QEMU and libvirt stat every image, which blocks on a file server
 * that is down. This call only reads QEMU's counters. The empty name selects all disks. */
static void sample_disks(struct vm_load *load, const virDomainStatsRecord *r, bool ask_qemu,
                         msec now)
{
    virDomainBlockStatsStruct s = {0};
    int status;
    /* The dirty rate is present only if QEMU's monitor has just responded. */
    bool known =
        ask_qemu &&
        virTypedParamsGetInt(r->params, r->nparams, "dirtyrate.calc_status", &status) == 1 &&
        virDomainBlockStats(r->dom, "", &s, sizeof s) == 0;
    counter_rate_add(&load->disk_bytes, known ? both(s.rd_bytes, s.wr_bytes) : QUANTITY_UNKNOWN,
                     now);
    counter_rate_add(&load->disk_requests, known ? both(s.rd_req, s.wr_req) : QUANTITY_UNKNOWN,
                     now);
}

/* libvirt names the cgroup "machine-qemu...scope" with systemd, and "...libvirt-qemu" without. */
char *vm_load_cgroup(const char *text)
{
    const char *line = strncmp(text, "0::/", 4) == 0 ? text : strstr(text, "\n0::/");
    if (line == NULL)
        return NULL;
    const char *path = strchr(line, '/');
    for (const char *at = path; *at == '/';) {
        size_t len = strcspn(at + 1, "/\n");
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)len, at + 1);
        at += len + 1;
        if ((starts_with(name, "machine-qemu") && ends_with(name, ".scope")) ||
            ends_with(name, ".libvirt-qemu"))
            return xasprintf("%.*s", (int)(at - path), path);
    }
    return NULL;
}

static char *read_process_file(const char *vm_name, const char *file)
{
    _cleanup_(freep) char *pid_file = xasprintf("/run/libvirt/qemu/%s.pid", vm_name);
    _cleanup_(freep) char *pid = probe_read_text(pid_file);
    if (pid == NULL)
        return NULL;
    _cleanup_(freep) char *path = xasprintf("/proc/%ld/%s", strtol(pid, NULL, 10), file);
    return probe_read_text(path);
}

uint64_t vm_load_parse_swapped_mib(const char *status)
{
    static const char key[] = "\nVmSwap:";
    const char *at = status != NULL ? strstr(status, key) : NULL;
    return at != NULL ? strtoull(at + strlen(key), NULL, 10) >> 10 : 0;
}

static char *find_cgroup(const char *vm_name)
{
    _cleanup_(freep) char *text = read_process_file(vm_name, "cgroup");
    return text != NULL ? vm_load_cgroup(text) : NULL;
}

static milli read_pressure(const char *cgroup, const char *resource)
{
    if (cgroup == NULL)
        return QUANTITY_UNKNOWN;
    _cleanup_(freep) char *path = xasprintf("/sys/fs/cgroup%s/%s.pressure", cgroup, resource);
    return probe_read_psi(path);
}

void vm_load_sample(struct vm_load *load, const virDomainStatsRecord *record, bool ask_qemu,
                    bool local, msec now)
{
    unsigned n;
    int64_t steal = sum_of(record, "vcpu.", ".delay", &n);
    if (n != load->vcpus)
        load->steal_ns = (struct counter_rate){0};
    load->vcpus = n;
    counter_rate_add(&load->steal_ns, steal, now);
    int64_t received = sum_of(record, "net.", ".rx.bytes", &n);
    counter_rate_add(&load->net_bytes, both(received, sum_of(record, "net.", ".tx.bytes", &n)),
                     now);
    sample_disks(load, record, ask_qemu, now);
    const char *name = virDomainGetName(record->dom);
    _cleanup_(freep) char *cgroup = local && name != NULL ? find_cgroup(name) : NULL;
    _cleanup_(freep) char *status =
        local ? read_process_file(virDomainGetName(record->dom), "status") : NULL;
    load->swapped_mib = vm_load_parse_swapped_mib(status);
    load->pressure_cpu = read_pressure(cgroup, "cpu");
    load->pressure_memory = read_pressure(cgroup, "memory");
    load->pressure_io = read_pressure(cgroup, "io");
    load->sampled = true;
}

/* libvirt omits the rate during a measurement and while QEMU's monitor is busy. A result from
 * before the agent's first request is ignored, because its age is unknown. */
bool vm_load_read_dirty_rate(struct vm_load *load, const virDomainStatsRecord *record, msec now)
{
    long long mib_s = -1;
    int status = VIR_DOMAIN_DIRTYRATE_MEASURING;
    virTypedParamsGetInt(record->params, record->nparams, "dirtyrate.calc_status", &status);
    virTypedParamsGetLLong(record->params, record->nparams, "dirtyrate.megabytes_per_second",
                           &mib_s);
    if (load->dirty_interval > 0 && mib_s >= 0) {
        load->has_dirty_rate = true;
        load->dirty_mib_s = sat_mul(mib_s, 1000);
    }
    return status != VIR_DOMAIN_DIRTYRATE_MEASURING && now >= load->dirty_due_at;
}

bool vm_load_may_sample_pages(const char *domain_xml)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct err ignored;
    if (xml_parse("domain", domain_xml, "domain", &doc, &ignored) < 0)
        return false;
    node_t root = xmlDocGetRootElement(doc), backing = xml_child(root, "memoryBacking");
    if (xml_child(backing, "hugepages") != NULL || xml_child(backing, "locked") != NULL ||
        xml_attr_is(xml_child(backing, "allocation"), "mode", "immediate"))
        return true; /* all pages are allocated already */
    foreach (cell, xml_child(xml_child(root, "cpu"), "numa"), "cell")
        if (xml_attr_is(cell, "memAccess", "shared"))
            return false;
    foreach (module, xml_child(root, "devices"), "memory")
        if (xml_attr_is(module, "access", "shared"))
            return false;
    node_t source = xml_child(backing, "source");
    return !xml_attr_is(source, "type", "memfd") && !xml_attr_is(source, "type", "file") &&
           !xml_attr_is(xml_child(backing, "access"), "mode", "shared");
}

void vm_load_schedule_dirty_rate(struct vm_load *load, msec now)
{
    msec interval = MAX(2 * load->dirty_interval, (msec)DIRTY_INTERVAL_MIN_MS);
    load->dirty_interval = MIN(interval, (msec)DIRTY_INTERVAL_MAX_MS);
    load->dirty_due_at = now + load->dirty_interval;
}

static void set(protobuf_c_boolean *has, uint32_t *field, milli value)
{
    *has = value != QUANTITY_UNKNOWN;
    *field = *has ? (uint32_t)MIN(value, (milli)UINT32_MAX) : 0;
}

void vm_load_fill(const struct vm_load *load, Skein__VmDetail *vm)
{
    if (load->has_dirty_rate)
        set(&vm->has_dirty_milli_mib_s, &vm->dirty_milli_mib_s, load->dirty_mib_s);
    if (!load->sampled)
        return;
    set(&vm->has_io_milli_mib_s, &vm->io_milli_mib_s,
        counter_rate_milli(&load->disk_bytes, BYTES_PER_MIB));
    set(&vm->has_iops_milli, &vm->iops_milli, counter_rate_milli(&load->disk_requests, 1));
    set(&vm->has_net_kbps, &vm->net_kbps, counter_rate_milli(&load->net_bytes, BYTES_PER_MEGABIT));
    set(&vm->has_cpu_steal_milli, &vm->cpu_steal_milli,
        counter_rate_milli(&load->steal_ns, NS_PER_PERCENT * MAX(load->vcpus, 1U)));
    set(&vm->has_pressure_cpu_milli, &vm->pressure_cpu_milli, load->pressure_cpu);
    set(&vm->has_pressure_memory_milli, &vm->pressure_memory_milli, load->pressure_memory);
    set(&vm->has_pressure_io_milli, &vm->pressure_io_milli, load->pressure_io);
}
