#include "agent/survey/facts.h"

#include <errno.h>
#include <string.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/sensors/hwmon.h"
#include "agent/io/host/sensors/sensors.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define NETWORKS_MAX 512
#define SENSORS_MAX 512
#define HWMON "/sys/class/hwmon/"

/* Each line of an answer is "PATH:LINE". */
const char facts_script[] =
    "LC_ALL=C exec grep -Hs '' /proc/mounts /proc/meminfo /proc/spl/kstat/zfs/arcstats"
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

/* ---- sensors ---- */

/* The host's hwmon is read as an agent reads it: agent/core/sensors decides which sensor counts. */

/* The first line of HWMON/FOLDER/KINDn_WHAT; "" where there is none. The caller frees it. */
static char *line_of(const char *answer, const char *channel, const char *what)
{
    _cleanup_(freep) char *path = xasprintf("%s_%s", channel, what);
    char *text = facts_file(answer, path);
    text[strcspn(text, "\n")] = '\0';
    return text;
}

static milli number_of(const char *answer, const char *channel, const char *what, int unit)
{
    char *end;
    _cleanup_(freep) char *text = line_of(answer, channel, what);
    errno = 0;
    long long value = strtoll(text, &end, 10);
    return errno == 0 && end != text && *end == '\0' ? value / unit : QUANTITY_UNKNOWN;
}

/* channel: "/sys/class/hwmon/hwmon3/temp1" */
static void add_channel(const char *answer, const char *channel, struct sensor_list *list)
{
    const char *name = strrchr(channel, '/') + 1;
    const char *folder = channel + sizeof HWMON - 1; /* "hwmon3/temp1" */
    bool watts = strncmp(name, "power", 5) == 0;
    _cleanup_(freep) char *file = xasprintf("%.*s/name", (int)(name - 1 - channel), channel);
    _cleanup_(freep) char *chip = facts_file(answer, file);
    _cleanup_(freep) char *label = line_of(answer, channel, "label");
    chip[strcspn(chip, "\n")] = '\0';
    _cleanup_(freep) char *whole = xasprintf("%s-%.*s", chip, (int)(name - 1 - folder), folder);
    struct sensor s = {.chip = whole,
                       .label = label[0] != '\0' ? label : name,
                       .kind = watts ? SENSOR_WATTS : SENSOR_CELSIUS,
                       .max = QUANTITY_UNKNOWN,
                       .crit = QUANTITY_UNKNOWN};
    s.value = number_of(answer, channel, watts ? "average" : "input", watts ? 1000 : 1);
    if (s.value == QUANTITY_UNKNOWN && watts)
        s.value = number_of(answer, channel, "input", 1000);
    if (s.value == QUANTITY_UNKNOWN)
        return;
    if (!watts) {
        s.max = number_of(answer, channel, "max", 1);
        s.crit = number_of(answer, channel, "crit", 1);
    }
    s.fault = number_of(answer, channel, "fault", 1) > 0;
    sensor_list_add(list, &s);
}

/* A sensor has one line that gives its value, or two, of which the average counts. */
static bool is_value(const char *answer, const char *path, const char *what)
{
    if (strcmp(what, "average") == 0)
        return true;
    if (strcmp(what, "input") != 0)
        return false;
    _cleanup_(freep) char *average = line_of(answer, path, "average");
    return average[0] == '\0';
}

static void add_sensors(const char *answer, Skein__HostSummary *to)
{
    static const struct sensor_names none = {0};
    struct sensor_list list = {0};
    struct sensors_reading reading;
    size_t len;
    for (const char *at = answer; (at = facts_next(at, HWMON, &len)) != NULL; at += len) {
        _cleanup_(freep) char *path = xasprintf(HWMON "%.*s", (int)MIN(strcspn(at, ":"), len), at);
        char *what = strrchr(path, '_');
        if (what == NULL || list.n >= SENSORS_MAX || strchr(path + sizeof HWMON - 1, '/') == NULL)
            continue;
        *what = '\0';
        if (is_value(answer, path, what + 1))
            add_channel(answer, path, &list);
    }
    sensors_judge(list.items, list.n, &none, &reading);
    sensors_tell(&reading, to);
    sensor_list_done(&list);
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
    add_sensors(answer, s);
    add_networks(answer, detail);
    for (size_t i = 0; i < detail->n_vms && detail->capability->n_usable_models == 0; i++)
        drop_features_of_qemu(detail->capability, detail->vms[i]);
}
