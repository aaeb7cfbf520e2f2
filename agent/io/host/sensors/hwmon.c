#include "agent/io/host/sensors/hwmon.h"

#include <math.h>
#include <pthread.h>
#include <sensors/error.h>
#include <sensors/sensors.h>

#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/util.h"

#define HWMON "/sys/class/hwmon"
#define RESCAN_ALWAYS 60000 /* chips that changed without a trace are found by then */
#define NAME_SIZE 256
#define FANS_MAX 64
#define PWM_FULL 255

/* libsensors keeps its chips in the process: one scan serves all, one thread at a time. */
static pthread_mutex_t library_lock = PTHREAD_MUTEX_INITIALIZER;
static bool library_ready;
static msec scanned; /* monotonic */
static uint64_t signature;

void sensor_list_add(struct sensor_list *list, const struct sensor *sensor)
{
    struct sensor *s = ARRAY_APPEND(list->items, list->n, list->cap, *sensor);
    s->chip = xstrdup(sensor->chip);
    s->label = xstrdup(sensor->label);
}

void sensor_list_done(struct sensor_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        free((char *)(uintptr_t)list->items[i].chip);
        free((char *)(uintptr_t)list->items[i].label);
    }
    free(list->items);
    *list = (struct sensor_list){0};
}

/* ---- which chips there are ---- */

static void on_parse_error(const char *what, int line)
{
    log_debug("error in the lm-sensors configuration, line %d: %s", line, what);
}

static void on_parse_error_file(const char *what, const char *file, int line)
{
    log_debug("%s:%d: %s", file != NULL ? file : "sensors' own configuration", line, what);
}

/* Changes when a chip appears or vanishes: names and inode numbers, in any order. */
static uint64_t chips_signature(void)
{
    uint64_t sum = 0;
    FOR_EACH_DIR_ENTRY (e, dir, HWMON)
        sum += hash_fnv(HASH_FNV_START ^ e->d_ino, e->d_name, strlen(e->d_name));
    return sum;
}

/* Locked. */
static void scan_when_due(bool fresh)
{
    msec now = clock_mono();
    uint64_t present = chips_signature();
    if (library_ready && !fresh && present == signature && now - scanned < RESCAN_ALWAYS)
        return;
    if (library_ready)
        sensors_cleanup();
    sensors_parse_error = on_parse_error;
    sensors_parse_error_wfn = on_parse_error_file;
    int rc = sensors_init(NULL);
    if (rc != 0)
        log_debug("libsensors: %s", sensors_strerror(rc));
    library_ready = rc == 0;
    scanned = now;
    signature = present;
}

void hwmon_close(void)
{
    pthread_mutex_lock(&library_lock);
    if (library_ready)
        sensors_cleanup();
    library_ready = false;
    pthread_mutex_unlock(&library_lock);
}

/* ---- their values ---- */

static milli read_value(const sensors_chip_name *chip, const sensors_feature *feature,
                        sensors_subfeature_type type)
{
    double value;
    const sensors_subfeature *sub = sensors_get_subfeature(chip, feature, type);
    if (sub == NULL || sensors_get_value(chip, sub->number, &value) != 0 || !isfinite(value) ||
        fabs(value) > 1e12)
        return QUANTITY_UNKNOWN;
    return llround(value * 1000);
}

static void add_celsius(const sensors_chip_name *chip, const sensors_feature *feature,
                        struct sensor *s)
{
    milli fault = read_value(chip, feature, SENSORS_SUBFEATURE_TEMP_FAULT);
    s->kind = SENSOR_CELSIUS;
    s->value = read_value(chip, feature, SENSORS_SUBFEATURE_TEMP_INPUT);
    s->max = read_value(chip, feature, SENSORS_SUBFEATURE_TEMP_MAX);
    s->crit = read_value(chip, feature, SENSORS_SUBFEATURE_TEMP_CRIT);
    s->fault = fault != QUANTITY_UNKNOWN && fault != 0;
}

static void add_watts(const sensors_chip_name *chip, const sensors_feature *feature,
                      struct sensor *s)
{
    s->kind = SENSOR_WATTS;
    s->max = s->crit = QUANTITY_UNKNOWN;
    s->value = read_value(chip, feature, SENSORS_SUBFEATURE_POWER_AVERAGE);
    if (s->value == QUANTITY_UNKNOWN)
        s->value = read_value(chip, feature, SENSORS_SUBFEATURE_POWER_INPUT);
}

/* Locked. An unused fan header reads 0 RPM and raises its alarm, just like a dead fan. */
static bool has_ever_turned(const char *chip, int number, bool turns)
{
    static uint64_t fans[FANS_MAX];
    static size_t n_fans;
    uint64_t id = hash_fnv(HASH_FNV_START, chip, strlen(chip)) + (uint64_t)number;
    if (ARRAY_CONTAINS(fans, n_fans, id))
        return true;
    if (turns && n_fans < FANS_MAX)
        fans[n_fans++] = id;
    return turns;
}

/* Returns false if the fan has neither failed nor a known speed in percent. */
static bool read_fan(const sensors_chip_name *chip, const sensors_feature *feature,
                     struct sensor *s)
{
    char name[32], duty[16];
    milli rpm = read_value(chip, feature, SENSORS_SUBFEATURE_FAN_INPUT);
    milli least = read_value(chip, feature, SENSORS_SUBFEATURE_FAN_MIN);
    milli most = read_value(chip, feature, SENSORS_SUBFEATURE_FAN_MAX);
    bool is_connected = has_ever_turned(s->chip, feature->number, rpm > 0 && rpm >= least);
    s->kind = SENSOR_PART;
    s->value = s->max = s->crit = QUANTITY_UNKNOWN;
    s->fault = read_value(chip, feature, SENSORS_SUBFEATURE_FAN_FAULT) > 0 ||
               (is_connected && rpm >= 0 && rpm < least);
    snprintf(name, sizeof name, "pwm%s", feature->name + strlen("fan"));
    if (rpm > 0 && most > 0)
        s->value = sat_mul(rpm, 100000) / most;
    else if (rpm > 0 && hwmon_line(chip->path, name, duty, sizeof duty))
        s->value = sat_mul(strtol(duty, NULL, 10), 100000) / PWM_FULL;
    return s->fault || s->value != QUANTITY_UNKNOWN;
}

/* Of an ACPI meter that measures one socket: what its firmware calls it, "CPU Power Socket 0". */
static bool socket_label(const sensors_chip_name *chip, char *ret, size_t size)
{
    return strcmp(chip->prefix, "power_meter") == 0 &&
           hwmon_line(chip->path, "power1_oem_info", ret, size) &&
           strcasestr(ret, "socket") != NULL;
}

static void read_chip(const sensors_chip_name *chip, struct sensor_list *list)
{
    char name[NAME_SIZE], socket[NAME_SIZE];
    const sensors_feature *feature;
    if (sensors_snprintf_chip_name(name, sizeof name, chip) < 0)
        return;
    for (int nr = 0; (feature = sensors_get_features(chip, &nr)) != NULL;) {
        struct sensor s = {.chip = name};
        if (feature->type == SENSORS_FEATURE_TEMP)
            add_celsius(chip, feature, &s);
        else if (feature->type == SENSORS_FEATURE_POWER)
            add_watts(chip, feature, &s);
        else if (feature->type != SENSORS_FEATURE_FAN || !read_fan(chip, feature, &s))
            continue;
        _cleanup_(freep) char *label = sensors_get_label(chip, feature);
        s.label = label != NULL ? label : feature->name;
        if (socket_label(chip, socket, sizeof socket))
            s.label = socket;
        sensor_list_add(list, &s);
    }
}

/* Locked. */
static bool library_has(const char *path)
{
    const sensors_chip_name *chip;
    for (int nr = 0; library_ready && (chip = sensors_get_detected_chips(NULL, &nr)) != NULL;)
        if (chip->path != NULL && strncmp(chip->path, path, strlen(path)) == 0 &&
            (chip->path[strlen(path)] == '\0' || chip->path[strlen(path)] == '/'))
            return true;
    return false;
}

bool hwmon_is_disk(const char *chip)
{
    return strncmp(chip, "nvme", 4) == 0 || strncmp(chip, "drivetemp", 9) == 0;
}

void hwmon_read(struct sensor_list *list, unsigned flags)
{
    const sensors_chip_name *chip;
    pthread_mutex_lock(&library_lock);
    scan_when_due((flags & HWMON_RESCAN) != 0);
    for (int nr = 0; library_ready && (chip = sensors_get_detected_chips(NULL, &nr)) != NULL;)
        if ((flags & HWMON_DISKS) != 0 || !hwmon_is_disk(chip->prefix))
            read_chip(chip, list);
    hwmon_read_others(HWMON, library_has, list);
    pthread_mutex_unlock(&library_lock);
}
