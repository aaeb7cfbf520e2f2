/* Chips on a bus that libsensors does not know, such as ARM's SCMI: the kernel's own files say all
 * that is needed. */
#include <errno.h>
#include <stdio.h>

#include "agent/io/host/sensors/hwmon.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define CHANNELS 64 /* of one kind: firmware names a few dozen */

bool hwmon_line(const char *folder, const char *name, char *ret, size_t size)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", folder, name);
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    if (f == NULL || fgets(ret, (int)size, f) == NULL)
        return false;
    ret[strcspn(ret, "\n")] = '\0';
    return ret[0] != '\0';
}

/* KINDn_WHAT, in the kernel's unit divided by unit. */
static milli read_number(const char *folder, const char *kind, int n, const char *what, int unit)
{
    char name[64], text[64], *end;
    snprintf(name, sizeof name, "%s%d_%s", kind, n, what);
    if (!hwmon_line(folder, name, text, sizeof text))
        return QUANTITY_UNKNOWN;
    errno = 0;
    long long value = strtoll(text, &end, 10);
    return errno == 0 && end != text && *end == '\0' ? value / unit : QUANTITY_UNKNOWN;
}

static void read_channels(const char *folder, const char *chip, enum sensor_kind kind,
                          struct sensor_list *list)
{
    bool watts = kind == SENSOR_WATTS;
    const char *prefix = watts ? "power" : "temp";
    int unit = watts ? 1000 : 1; /* millionths, thousandths */
    for (int n = 1; n <= CHANNELS; n++) {
        char name[64], label[64];
        struct sensor s = {.chip = chip, .label = label, .kind = kind};
        s.value = read_number(folder, prefix, n, watts ? "average" : "input", unit);
        if (s.value == QUANTITY_UNKNOWN && watts)
            s.value = read_number(folder, prefix, n, "input", unit);
        if (s.value == QUANTITY_UNKNOWN)
            continue;
        snprintf(name, sizeof name, "%s%d_label", prefix, n);
        if (!hwmon_line(folder, name, label, sizeof label))
            snprintf(label, sizeof label, "%s%d", prefix, n);
        s.max = watts ? QUANTITY_UNKNOWN : read_number(folder, prefix, n, "max", unit);
        s.crit = watts ? QUANTITY_UNKNOWN : read_number(folder, prefix, n, "crit", unit);
        s.fault = read_number(folder, prefix, n, "fault", 1) > 0;
        sensor_list_add(list, &s);
    }
}

void hwmon_read_others(const char *root, bool (*has)(const char *path), struct sensor_list *list)
{
    FOR_EACH_DIR_ENTRY (e, dir, root) {
        char name[64];
        _cleanup_(freep) char *folder = xasprintf("%s/%s", root, e->d_name);
        if (strncmp(e->d_name, "hwmon", 5) != 0 || has(folder) ||
            !hwmon_line(folder, "name", name, sizeof name) || hwmon_is_disk(name))
            continue;
        _cleanup_(freep) char *chip = xasprintf("%s-%s", name, e->d_name);
        read_channels(folder, chip, SENSOR_CELSIUS, list);
        read_channels(folder, chip, SENSOR_WATTS, list);
    }
}
