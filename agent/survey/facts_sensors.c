#include "agent/survey/facts_sensors.h"

#include <errno.h>
#include <string.h>

#include "agent/io/host/sensors/hwmon.h"
#include "agent/io/host/sensors/sensors.h"
#include "agent/survey/facts.h"
#include "proto/base/util.h"

#define SENSORS_MAX 512
#define HWMON "/sys/class/hwmon/"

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

void facts_add_sensors(const char *answer, Skein__HostSummary *to)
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
