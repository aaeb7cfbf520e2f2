#include "agent/io/host/sensors/sensors.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "agent/core/sensors/steady.h"
#include "agent/io/base/state_file.h"
#include "agent/io/host/sensors/patient.h"
#include "agent/io/host/sensors/rapl.h"
#include "agent/io/host/sensors/throttle.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define POWERCAP "/sys/class/powercap"
#define RAPL_TIME 500       /* ms between its two readings where nobody reads again and again */
#define BMC_PATIENCE 170000 /* ms, of a person */
#define CHIPS_PATIENCE 1000 /* ms, of an agent */
#define CHIPS_FRESH 30000
#define REMEMBER 900000     /* ms between two copies of the power curve */
#define RESCAN_FAILING 2000 /* while a sensor is missing it is looked for this often */
#define CPU_LEAP 10000
#define AIR_LEAP 5000
#define COOLED_DOWN 20000 /* below the throttling temperature */

struct sensors {
    bool hwmon;
    char *names[PLACE_N];            /* patterns or NULL */
    pthread_mutex_t lock;            /* holds what follows */
    Skein__SensorSettings *settings; /* or NULL */
    bool had[PLACE_N];               /* ever */
    bool incomplete;                 /* at the last reading one of those was not there */
    msec looked;                     /* for chips, because of that; monotonic */
    struct steady cpu, inlet, outlet;
    unsigned disks; /* HWMON_DISKS to read them even if none is named */
    struct patient chips;
    struct bmc *bmc;
    struct rapl rapl;
    char *directory;
    struct curve curve;
    milli watts; /* at the last reading */
    bool partly; /* those are of a part of the machine */
    msec remembered;
    struct throttle throttling;
    milli fan_percent, throttled_percent; /* at the last reading */
};

static int take_name(struct sensors *s, enum sensor_place place, const char *text, struct err *err)
{
    if (text == NULL || *text == '\0')
        return 0;
    if (strchr(text, '/') == NULL && strcasecmp(text, "none") != 0)
        return err_set(err, ERR_INVALID, "sensors.%s: \"%s\" must have the form \"CHIP/LABEL\"",
                       sensor_place_name(place), text);
    s->names[place] = xstrdup(text);
    return 0;
}

int sensors_open(const struct sensors_conf *conf, struct sensors **ret, struct err *err)
{
    bool hwmon = strcmp(conf->source, "hwmon") == 0;
    if (!hwmon && strcmp(conf->source, "none") != 0)
        return err_set(err, ERR_INVALID, "sensors.source: \"%s\" is neither \"hwmon\" nor \"none\"",
                       conf->source);
    struct sensors *s = xcalloc(1, sizeof *s);
    *s = (struct sensors){.hwmon = hwmon,
                          .lock = PTHREAD_MUTEX_INITIALIZER,
                          .chips = {.patience = CHIPS_PATIENCE, .fresh = CHIPS_FRESH},
                          .cpu = STEADY(CPU_LEAP),
                          .inlet = STEADY(AIR_LEAP),
                          .outlet = STEADY(AIR_LEAP)};
    s->had[PLACE_CPU] = true;
    s->watts = s->fan_percent = s->throttled_percent = QUANTITY_UNKNOWN;
    if (take_name(s, PLACE_INLET, conf->inlet, err) < 0 ||
        take_name(s, PLACE_OUTLET, conf->outlet, err) < 0 ||
        take_name(s, PLACE_CPU, conf->cpu, err) < 0 ||
        take_name(s, PLACE_WATTS, conf->watts, err) < 0) {
        sensors_close(s);
        return -(int)err->code;
    }
    if (hwmon && conf->bmc.bmc != NULL)
        s->bmc = bmc_new(&conf->bmc);
    if (conf->directory != NULL) {
        _cleanup_json_ json_t *curve = state_file_read(conf->directory, STATE_FILE_POWER);
        curve_from_json(&s->curve, curve);
        s->directory = xstrdup(conf->directory);
    }
    *ret = s;
    return 0;
}

static void remember(struct sensors *s, msec now)
{
    if (s->directory == NULL || s->curve.read_at == 0)
        return;
    _cleanup_json_ json_t *curve = curve_json(&s->curve);
    state_file_write(s->directory, STATE_FILE_POWER, curve);
    s->remembered = now;
}

void sensors_close(struct sensors *s)
{
    if (s == NULL)
        return;
    remember(s, 0);
    bmc_free(s->bmc);
    free(s->directory);
    skein__sensor_settings__free_unpacked(s->settings, NULL);
    if (patient_done(&s->chips))
        hwmon_close();
    for (enum sensor_place p = PLACE_NONE; p < PLACE_N; p++)
        free(s->names[p]);
    free(s);
}

void sensors_note_refused_bmc_record(struct sensors *s, uint64_t record_ms)
{
    pthread_mutex_lock(&s->lock);
    bmc_note_refused_record(s->bmc, record_ms);
    pthread_mutex_unlock(&s->lock);
}

void sensors_configure(struct sensors *s, const Skein__SensorSettings *settings)
{
    pthread_mutex_lock(&s->lock);
    skein__sensor_settings__free_unpacked(s->settings, NULL);
    s->settings = CODEC_COPY(settings);
    pthread_mutex_unlock(&s->lock);
}

/* The caller holds the lock while it uses the result. */
static struct sensor_names get_names(const struct sensors *s)
{
    struct sensor_names names = {0};
    if (s->settings != NULL) {
        names.of[PLACE_CPU] = s->settings->cpu;
        names.of[PLACE_INLET] = s->settings->inlet;
        names.of[PLACE_OUTLET] = s->settings->outlet;
        names.of[PLACE_WATTS] = s->settings->watts;
        names.ignored = s->settings->ignore;
    }
    for (enum sensor_place p = PLACE_CPU; p < PLACE_N; p++)
        if (names.of[p] == NULL)
            names.of[p] = s->names[p];
    return names;
}

static bool is_switched_off(const struct sensor_names *names, enum sensor_place place)
{
    return names->of[place] != NULL && strchr(names->of[place], '/') == NULL;
}

void sensors_filter_simulated(struct sensors *s, Skein__HostSummary *summary)
{
    protobuf_c_boolean *const has[PLACE_N] = {[PLACE_CPU] = &summary->has_cpu_millicelsius,
                                              [PLACE_INLET] = &summary->has_inlet_millicelsius,
                                              [PLACE_OUTLET] = &summary->has_outlet_millicelsius,
                                              [PLACE_WATTS] = &summary->has_power_milliwatts};
    pthread_mutex_lock(&s->lock);
    struct sensor_names names = get_names(s);
    for (enum sensor_place p = PLACE_CPU; p < PLACE_N; p++) {
        const struct sensor sensor = {.chip = "sim", .label = sensor_place_name(p)};
        if (is_switched_off(&names, p) || sensor_is_ignored(&sensor, &names))
            *has[p] = false;
    }
    const struct sensor part = {.chip = "sim", .label = summary->failed_parts};
    if (part.label != NULL && sensor_is_ignored(&part, &names))
        free(TAKE_PTR(summary->failed_parts));
    pthread_mutex_unlock(&s->lock);
}

/* What was named, or was there before, and now tells nothing: worth another look for its chip. */
static void note_missing(struct sensors *s, const struct sensor_names *names,
                         const struct sensors_reading *r)
{
    const milli now[PLACE_N] = {[PLACE_CPU] = r->cpu,
                                [PLACE_INLET] = r->inlet,
                                [PLACE_OUTLET] = r->outlet,
                                [PLACE_WATTS] = r->watts};
    s->incomplete = false;
    for (enum sensor_place p = PLACE_CPU; p < PLACE_N; p++) {
        s->had[p] = s->had[p] || now[p] != QUANTITY_UNKNOWN;
        bool is_expected = (s->had[p] || names->of[p] != NULL) && !is_switched_off(names, p);
        s->incomplete = s->incomplete || (is_expected && now[p] == QUANTITY_UNKNOWN);
    }
}

/* Locked. */
static void read_now(struct sensors *s, struct sensor_list *list, struct sensors_reading *ret)
{
    struct sensor_names names = get_names(s);
    unsigned disks = s->disks;
    msec now = clock_mono();
    bool look = s->incomplete && now - s->looked >= RESCAN_FAILING;
    for (enum sensor_place p = PLACE_NONE; p < PLACE_N; p++)
        if (names.of[p] != NULL && hwmon_is_disk(names.of[p]))
            disks = HWMON_DISKS;
    if (look)
        s->looked = now;
    if (s->hwmon) {
        patient_read(&s->chips, hwmon_read, disks | (look ? HWMON_RESCAN : 0), list);
        bmc_read(s->bmc, list);
        rapl_read(&s->rapl, POWERCAP, now, list);
    }
    sensors_judge(list->items, list->n, &names, ret);
    note_missing(s, &names, ret);
}

void sensors_list(struct sensors *s, struct sensor_list *list, struct sensors_reading *ret)
{
    pthread_mutex_lock(&s->lock);
    bmc_wait(s->bmc, BMC_PATIENCE);
    s->chips.patience = BMC_PATIENCE;
    s->disks = HWMON_DISKS;
    read_now(s, list, ret);
    if (s->hwmon && ret->watts == QUANTITY_UNKNOWN && access(POWERCAP, F_OK) == 0) {
        sensor_list_done(list);
        poll(NULL, 0, RAPL_TIME);
        read_now(s, list, ret);
    }
    pthread_mutex_unlock(&s->lock);
}

/* One response of a BMC is used many times, but a leap counts only if a later response repeats it.
 */
static msec measured_at(struct sensors *s, const struct sensor_list *list, enum sensor_place place,
                        msec now)
{
    for (size_t i = 0; s->bmc != NULL && i < list->n; i++) {
        const struct sensor *item = &list->items[i];
        if (item->counts && item->place == place && strcmp(item->chip, "bmc") == 0)
            return bmc_get_response_time(s->bmc);
    }
    return now;
}

void sensors_read(struct sensors *s, struct sensors_reading *ret)
{
    struct sensor_list list = {0};
    pthread_mutex_lock(&s->lock);
    read_now(s, &list, ret);
    msec now = clock_mono();
    ret->cpu = steady_step(&s->cpu, ret->cpu, measured_at(s, &list, PLACE_CPU, now));
    ret->inlet = steady_step(&s->inlet, ret->inlet, measured_at(s, &list, PLACE_INLET, now));
    ret->outlet = steady_step(&s->outlet, ret->outlet, measured_at(s, &list, PLACE_OUTLET, now));
    s->watts = ret->watts;
    s->partly = ret->watts_partly;
    s->fan_percent = ret->fan_percent;
    if (s->hwmon)
        s->throttled_percent = throttle_read_percent(&s->throttling, THROTTLE_CPU_DIRECTORY, now);
    /* The counter reports an episode only after its end, when the CPU may be cool again. */
    if (ret->cpu_throttle != QUANTITY_UNKNOWN && ret->cpu < ret->cpu_throttle - COOLED_DOWN)
        s->throttled_percent = MIN(s->throttled_percent, (milli)0);
    pthread_mutex_unlock(&s->lock);
    sensor_list_done(&list);
}

void sensors_report_cooling(struct sensors *s, Skein__HostCapability *capability)
{
    pthread_mutex_lock(&s->lock);
    capability->bmc_sensors = bmc_get_failure(s->bmc);
    if (s->fan_percent != QUANTITY_UNKNOWN)
        CODEC_SET(capability, fan_percent, (uint32_t)(s->fan_percent / 1000));
    if (s->throttled_percent != QUANTITY_UNKNOWN)
        CODEC_SET(capability, throttled_percent, (uint32_t)(s->throttled_percent / 1000));
    pthread_mutex_unlock(&s->lock);
}

void sensors_tell_curve(struct sensors *s, Skein__HostDetail *detail)
{
    const Skein__HostSummary *load = detail->summary;
    Skein__HostCapability *c = detail->capability;
    if (!load->has_used_millicores || !load->has_cores)
        return;
    pthread_mutex_lock(&s->lock);
    msec now = clock_mono();
    if (s->watts == QUANTITY_UNKNOWN || curve_takes(&s->curve, s->partly))
        curve_learn(&s->curve, load->used_millicores, (milli)load->cores * 1000, s->watts, now);
    const milli *curve = curve_tell(&s->curve);
    if (curve != NULL) {
        c->curve_milliwatts = xcalloc(CURVE_LOADS, sizeof *c->curve_milliwatts);
        c->n_curve_milliwatts = CURVE_LOADS;
        for (size_t i = 0; i < CURVE_LOADS; i++)
            c->curve_milliwatts[i] = (uint32_t)curve[i];
    }
    if (now - s->remembered >= REMEMBER)
        remember(s, now);
    pthread_mutex_unlock(&s->lock);
}

void sensors_tell(const struct sensors_reading *r, Skein__HostSummary *s)
{
    const struct {
        milli value;
        protobuf_c_boolean *has;
        int32_t *at;
    } fields[] = {
        {r->inlet, &s->has_inlet_millicelsius, &s->inlet_millicelsius},
        {r->inlet_max, &s->has_inlet_max_millicelsius, &s->inlet_max_millicelsius},
        {r->outlet, &s->has_outlet_millicelsius, &s->outlet_millicelsius},
        {r->cpu, &s->has_cpu_millicelsius, &s->cpu_millicelsius},
        {r->cpu_max, &s->has_cpu_max_millicelsius, &s->cpu_max_millicelsius},
    };

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        *fields[i].has = fields[i].value != QUANTITY_UNKNOWN;
        *fields[i].at = *fields[i].has ? (int32_t)fields[i].value : 0;
    }
    if (r->inlet_critical > 0)
        CODEC_SET(s, inlet_critical_celsius, (uint32_t)(r->inlet_critical / 1000));
    if (r->cpu_throttle > 0)
        CODEC_SET(s, cpu_throttle_celsius, (uint32_t)(r->cpu_throttle / 1000));
    if (r->failed_parts[0] != '\0')
        s->failed_parts = xstrdup(r->failed_parts);
    s->has_power_milliwatts = r->watts != QUANTITY_UNKNOWN;
    s->power_milliwatts = s->has_power_milliwatts ? (uint32_t)r->watts : 0;
}
