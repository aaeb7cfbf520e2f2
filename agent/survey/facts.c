#include "agent/survey/facts.h"

#include <errno.h>
#include <string.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/sensors/hwmon.h"
#include "agent/io/host/storage/served_storage.h"
#include "agent/survey/facts_sensors.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define NETWORKS_MAX 512

/* Each line of an answer is "PATH:LINE" or "process:NAME". Names with a slash are kernel threads.
 */
const char facts_script[] =
    "grep -hsv / /proc/[0-9]*/comm | sort -u | sed 's/^/process:/';"
    " grep -Hsm 1 . /var/lib/nfs/etab;"
    " ls -d /sys/kernel/config/target/iscsi/*.* 2>/dev/null;"
    " LC_ALL=C exec grep -Hs '' /proc/mounts /proc/meminfo /proc/spl/kstat/zfs/arcstats"
    " /proc/pressure/cpu /proc/pressure/memory /proc/pressure/io"
    " /sys/class/net/*/bridge/stp_state /sys/class/net/*/device/uevent"
    " /sys/class/hwmon/hwmon*/name /sys/class/hwmon/hwmon*/temp*_*"
    " /sys/class/hwmon/hwmon*/power*_* /sys/class/hwmon/hwmon*/device/name"
    " /sys/class/hwmon/hwmon*/device/temp[0-9]*_* /sys/class/hwmon/hwmon*/device/power[0-9]*_*\n";

const char *facts_next(const char *answer, const char *start, size_t *ret_len)
{
    size_t n = strlen(start);
    for (const char *at = answer; at != NULL && *at != '\0';) {
        size_t len = strcspn(at, "\n");
        if (len >= n && memcmp(at, start, n) == 0) {
            *ret_len = len - n;
            return at + n;
        }
        at += len + (at[len] == '\n');
    }
    return NULL;
}

char *facts_file(const char *answer, const char *path)
{
    _cleanup_(freep) char *start = xasprintf("%s:", path);
    struct buf text = {0};
    size_t len;
    for (const char *at = answer; (at = facts_next(at, start, &len)) != NULL; at += len)
        buf_addf(&text, "%.*s\n", (int)len, at);
    return buf_take(&text);
}

/* ---- memory, pressure ---- */

static void add_memory(const char *answer, Skein__HostSummary *s)
{
    _cleanup_(freep) char *memory = facts_file(answer, "/proc/meminfo");
    _cleanup_(freep) char *arc = facts_file(answer, "/proc/spl/kstat/zfs/arcstats");
    int64_t available = probe_available_parse(memory);
    if (available == QUANTITY_UNKNOWN || !s->has_memory_total_mib)
        return;
    available += probe_arc_parse(arc);
    s->has_memory_used_mib = 1;
    s->memory_used_mib = s->memory_total_mib - MIN((uint64_t)available, s->memory_total_mib);
}

static void add_pressure(const char *answer, const char *path, protobuf_c_boolean *has,
                         uint32_t *ret)
{
    _cleanup_(freep) char *text = facts_file(answer, path);
    milli value = probe_psi_parse(text);
    *has = value != QUANTITY_UNKNOWN;
    *ret = *has ? (uint32_t)value : 0;
}

/* ---- networks ---- */

static void add_network(Skein__HostCapability *c, const char *name, size_t len)
{
    _cleanup_(freep) char *text = xasprintf("%.*s", (int)len, name);
    if (texts_contain_n(c->networks, c->n_networks, text))
        return;
    if (len == 0 || c->n_networks >= NETWORKS_MAX || !codec_text_ok(text, CODEC_NAME_MAX))
        return;
    ARRAY_PUSH(c->networks, c->n_networks, TAKE_PTR(text));
}

/* Bridges and cards; and what running VMs are on is there, whoever else may know of it. */
static void add_networks(const char *answer, Skein__HostDetail *detail)
{
    static const char start[] = "/sys/class/net/";
    Skein__HostCapability *c = detail->capability;
    size_t len;
    for (const char *at = answer; (at = facts_next(at, start, &len)) != NULL; at += len)
        add_network(c, at, MIN(strcspn(at, "/"), len));
    for (size_t i = 0; i < detail->n_vms; i++) {
        const Skein__VmDetail *vm = detail->vms[i];
        for (size_t k = 0; k < vm->n_networks && vm->state == SKEIN__VM_STATE__VM_RUNNING; k++)
            add_network(c, vm->networks[k], strlen(vm->networks[k]));
    }
    ARRAY_SORT(c->networks, c->n_networks, compare_texts);
}

/* ---- storage for other machines ---- */

static void add_service(Skein__HostCapability *c, const char *service)
{
    if (service != NULL && !texts_contain_n(c->serves, c->n_serves, service))
        ARRAY_PUSH(c->serves, c->n_serves, xstrdup(service));
}

static void add_served_storage(const char *answer, Skein__HostCapability *c)
{
    size_t len;
    bool has_exports = facts_next(answer, "/var/lib/nfs/etab:", &len) != NULL;
    for (const char *at = answer; (at = facts_next(at, "process:", &len)) != NULL; at += len) {
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)len, at);
        add_service(c, served_storage_of_process(name, has_exports));
    }
    if (facts_next(answer, "/sys/kernel/config/target/iscsi/", &len) != NULL)
        add_service(c, "iSCSI");
}

/* ---- processors ---- */

/* Who may only read hears of the processor itself, not of what QEMU adds to it ("hypervisor"): what
 * the VM has here without the processor, it has elsewhere, too. */
static void drop_features_of_qemu(const Skein__HostCapability *c, Skein__VmDetail *vm)
{
    size_t kept = 0;
    for (size_t i = 0; i < vm->n_cpu_features; i++)
        if (texts_contain_n(c->cpu_features, c->n_cpu_features, vm->cpu_features[i]))
            vm->cpu_features[kept++] = vm->cpu_features[i];
        else
            free(vm->cpu_features[i]);
    vm->n_cpu_features = kept;
}

void facts_add(const char *answer, Skein__HostDetail *detail)
{
    Skein__HostSummary *s = detail->summary;
    add_memory(answer, s);
    add_pressure(answer, "/proc/pressure/cpu", &s->has_pressure_cpu_milli, &s->pressure_cpu_milli);
    add_pressure(answer, "/proc/pressure/memory", &s->has_pressure_memory_milli,
                 &s->pressure_memory_milli);
    add_pressure(answer, "/proc/pressure/io", &s->has_pressure_io_milli, &s->pressure_io_milli);
    facts_add_sensors(answer, s);
    add_networks(answer, detail);
    add_served_storage(answer, detail->capability);
    for (size_t i = 0; i < detail->n_vms && detail->capability->n_usable_models == 0; i++)
        drop_features_of_qemu(detail->capability, detail->vms[i]);
}
