#include "agent/io/show_sensors.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/core/orders/tags.h"
#include "agent/io/config/devices.h"
#include "agent/io/config/settings_file.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_write.h"

/* People and firmware name sensors in any encoding. */
static json_t *name_json(const char *name)
{
    struct err line; /* makes it one line of UTF-8 */
    err_set(&line, ERR_UNKNOWN, "%s", name);
    return json_string(line.msg);
}

static json_t *sensor_json(const struct sensor *s)
{
    static const char *const units[] = {
        [SENSOR_CELSIUS] = "celsius", [SENSOR_WATTS] = "watts", [SENSOR_PART] = "percent"};
    const char *place = sensor_place_name(s->place);
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:b, s:s}", "chip", name_json(s->chip), "label",
                     name_json(s->label), units[s->kind], json_milli(s->value), "max",
                     json_milli(s->max), "of", place != NULL ? json_string(place) : json_null(),
                     "counts", (int)s->counts, "why", s->why);
}

static json_t *bmc_error_json(struct sensors *sensors)
{
    Skein__HostCapability *c = codec_new_message(&skein__host_capability__descriptor);
    sensors_report_cooling(sensors, c);
    json_t *error = c->bmc_sensors != NULL ? json_string(c->bmc_sensors->message) : json_null();
    skein__host_capability__free_unpacked(c, NULL);
    return error;
}

/* Uses the agent's stored copy of the settings, so that the agent need not be running. */
static void apply_signed_settings(const struct config *config, struct sensors *sensors)
{
    _cleanup_(settings_freep) struct settings *settings = settings_new();
    _cleanup_(freep) char *path = xasprintf("%s/" SETTINGS_FILE_NAME, config->state_dir);
    struct err err;
    msec base = 0;
    if (settings_file_load(path, settings, &base, &err) < 0 && err.code != ERR_NOT_FOUND)
        fprintf(stderr, "warning: the host's sensor tags are not applied: %s\n", err.msg);
    Skein__SensorSettings tags = tags_get_sensor_settings(settings, config->host);
    sensors_configure(sensors, &tags);
}

int show_sensors(const struct config *config, struct err *err)
{
    struct sensors_conf conf = {.source = "hwmon", .bmc = {.bmc = "auto"}};
    struct sensors *sensors = NULL;
    struct sensor_list list = {0};
    struct sensors_reading r;
    _cleanup_(freep) char *names = config != NULL ? xasprintf("%s/bmc", config->host_dir) : NULL;
    if (config != NULL)
        conf = sensors_conf_of(config);
    if (names != NULL && access(names, W_OK) == 0)
        conf.bmc.cache = names;
    int rc = sensors_open(&conf, &sensors, err);
    if (rc < 0)
        return rc;
    if (config != NULL)
        apply_signed_settings(config, sensors);
    sensors_list(sensors, &list, &r);
    json_t *all = json_array();
    for (size_t i = 0; i < list.n; i++)
        json_array_append_new(all, sensor_json(&list.items[i]));
    _cleanup_json_ json_t *doc =
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "cpu_celsius", json_milli(r.cpu),
                  "cpu_max_celsius", json_milli(r.cpu_max), "inlet_celsius", json_milli(r.inlet),
                  "inlet_max_celsius", json_milli(r.inlet_max), "outlet_celsius",
                  json_milli(r.outlet), "watts", json_milli(r.watts), "sensors", all);
    json_object_set_new(doc, "inlet_critical_celsius", json_milli(r.inlet_critical));
    json_object_set_new(doc, "cpu_throttle_celsius", json_milli(r.cpu_throttle));
    json_object_set_new(doc, "fan_percent", json_milli(r.fan_percent));
    json_object_set_new(doc, "failed_parts",
                        r.failed_parts[0] != '\0' ? json_string(r.failed_parts) : json_null());
    json_object_set_new(doc, "bmc_error", bmc_error_json(sensors));
    sensor_list_done(&list);
    sensors_close(sensors);
    if (doc == NULL || json_dumpf(doc, stdout, JSON_COMPACT) < 0 || putchar('\n') < 0)
        return err_set(err, ERR_INTERNAL, "cannot write the sensor report");
    return 0;
}
