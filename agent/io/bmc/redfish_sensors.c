/* The sources, in order. Each supplies only the kinds of sensors that no earlier one lists:
 *
 *   Thermal, Power                      deprecated, but complete in two requests
 *   Sensors                             one request for each sensor
 *   ThermalMetrics, EnvironmentMetrics  no thresholds
 *   Fans, PowerSupplies                 one request for each part */
#include "agent/io/bmc/redfish_sensors.h"

#include "agent/core/sensors/chips.h"
#include "agent/io/bmc/field.h"
#include "proto/base/clock.h"

#define READ_TEMPERATURES (READ_OTHER | READ_CPU | READ_INLET | READ_OUTLET)
#define AIR_LIMIT_MAX_CELSIUS 70 /* a higher threshold belongs to a chip */
#define INTAKES_MAX 2            /* more are suspect if they are the majority of the sensors */

struct reader {
    struct redfish *redfish;
    FILE *out;
    unsigned wanted, found;
    unsigned listed;    /* kinds of temperatures that have a sensor, even one without a reading */
    bool doubts_intake; /* the firmware gives the context Intake to sensors of all kinds */
};

/* A sensor of any schema. */
struct reading {
    enum sensor_kind kind;
    const char *name, *context;
    const json_t *value, *warning, *critical;
};

/* ---- labels ---- */

/* A label begins with the IPMI entity, so that one table classifies the sensors of both protocols.
 */
static unsigned classify(const struct reading *s, const char *entity)
{
    _cleanup_(freep) char *label = xasprintf("%s%s", entity, s->name);
    const struct chip_row *row = chips_find(&(struct sensor){
        .chip = "bmc", .label = label, .name_at = strlen(entity), .kind = s->kind});
    return row != NULL ? 1u << row->place : READ_OTHER;
}

static bool is_credible_intake(const struct reader *r, const struct reading *s)
{
    unsigned by_name = classify(s, "");
    if (by_name != READ_OTHER)
        return by_name == READ_INLET;
    return !r->doubts_intake && json_number_value(s->critical) <= AIR_LIMIT_MAX_CELSIUS &&
           json_number_value(s->warning) <= AIR_LIMIT_MAX_CELSIUS;
}

static const char *choose_entity(const struct reader *r, const struct reading *s)
{
    static const struct {
        const char *context, *entity;
    } hints[] = {
        {"Exhaust", "Air Outlet "},       {"Room", "External Environment "},
        {"Memory", "Memory Device "},     {"VoltageRegulator", "Power Module "},
        {"GPU", "Add-in Card "},          {"NetworkingDevice", "Add-in Card "},
        {"GPUSubsystem", "Add-in Card "},
    };

    if (text_is(s->context, "Intake"))
        return is_credible_intake(r, s) ? "Air Inlet " : "";
    if (text_is(s->context, "CPU"))
        return "Processor ";
    if (text_is(s->context, "PowerSupply"))
        return "Power Supply ";
    /* Configurations select sensors by label, so a hint changes a label only if it matters. */
    size_t i = FIND_INDEX_BY_TEXT(hints, ARRAY_SIZE(hints), context, s->context);
    if (i < ARRAY_SIZE(hints) && classify(s, hints[i].entity) != classify(s, ""))
        return hints[i].entity;
    return "";
}

static void check_contexts(struct reader *r, const json_t *temperatures)
{
    size_t intakes = 0;
    JSON_EACH (sensor, temperatures)
        intakes += json_path_equals(sensor, "PhysicalContext", "Intake");
    if (intakes > INTAKES_MAX && intakes * 2 > json_array_size(temperatures))
        r->doubts_intake = true;
}

static bool is_wanted(const struct reader *r, const struct reading *s)
{
    unsigned kind = classify(s, choose_entity(r, s));
    bool is_component_power = s->kind == SENSOR_WATTS && kind == READ_OTHER;
    return (r->wanted & kind) != 0 && !is_component_power;
}

/* ---- output ---- */

static void print_number(FILE *out, const json_t *number)
{
    fputc('\t', out);
    if (json_is_number(number))
        fprintf(out, "%.3f", json_number_value(number));
}

static void print_reading(struct reader *r, struct reading s)
{
    if (!is_wanted(r, &s))
        return;
    const char *entity = choose_entity(r, &s);
    /* Another view of a sensor that has failed could only show an old value. */
    r->listed |= classify(&s, entity) & READ_TEMPERATURES;
    if (!json_is_number(s.value))
        return;
    _cleanup_(freep) char *label = xasprintf("%s%s", entity, s.name);
    r->found |= classify(&s, entity);
    fputc(s.kind == SENSOR_WATTS ? 'W' : 'C', r->out);
    print_number(r->out, s.value);
    print_text(r->out, label);
    print_text(r->out, s.name);
    print_number(r->out, s.warning);
    print_number(r->out, s.critical);
    fputc('\n', r->out);
}

static void print_watts(struct reader *r, const json_t *watts)
{
    print_reading(r, (struct reading){SENSOR_WATTS, "Power Consumed", "", .value = watts});
}

static bool is_absent(const json_t *part)
{
    return part == NULL || json_path_equals(part, "Status.State", "Absent");
}

static const json_t *first_number(const json_t *resource, const char *path, const char *fallback)
{
    const json_t *value = json_at(resource, path);
    return json_is_number(value) ? value : json_at(resource, fallback);
}

static void print_if_failed(struct reader *r, const json_t *part, const char *name)
{
    const char *health = text_of(part, "Status.Health");
    if (!text_is(health, "Critical") && !text_is(health, "Warning"))
        return;
    fputs("X\t1", r->out);
    print_text(r->out, name);
    fputc('\n', r->out);
}

static void print_fan_speed(struct reader *r, const char *name, const json_t *percent)
{
    if (!json_is_number(percent))
        return;
    fputc('F', r->out);
    print_number(r->out, percent);
    print_text(r->out, name);
    fputc('\n', r->out);
}

static void print_fan(struct reader *r, const json_t *fan)
{
    if (is_absent(fan) || (r->wanted & READ_FANS) == 0)
        return;
    const char *name = text_or(fan, "Name", text_or(fan, "FanName", "Fan"));
    r->found |= READ_FANS;
    print_if_failed(r, fan, name);
    /* A speed in RPM says nothing: MaxReadingRange is the sensor's range, and not the fan's. */
    if (text_is(text_or(fan, "ReadingUnits", text_at(fan, "Units")), "Percent"))
        print_fan_speed(r, name, first_number(fan, "Reading", "CurrentReading"));
    else
        print_fan_speed(r, name, json_at(fan, "SpeedPercent.Reading"));
}

static void print_supply(struct reader *r, const json_t *supply, size_t index)
{
    if (is_absent(supply) || (r->wanted & READ_SUPPLIES) == 0)
        return;
    /* Some BMCs give all power supplies the same name. */
    _cleanup_(freep) char *name =
        xasprintf("power supply %zu (%s)", index + 1, text_or(supply, "Name", "unnamed"));
    r->found |= READ_SUPPLIES;
    print_if_failed(r, supply, name);
}

/* ---- requests ---- */

static bool is_late(const struct redfish *r)
{
    return r->deadline != 0 && clock_mono() >= r->deadline;
}

const json_t *redfish_get_member_layout(struct redfish *r, const json_t *link)
{
    if (is_late(r))
        return json_object_get(r->layout, redfish_path(link));
    return redfish_get_layout(r, redfish_path(link));
}

static const json_t *get_member(const struct reader *r, const json_t *link)
{
    if (is_late(r->redfish))
        return json_object_get(r->redfish->responses, redfish_path(link));
    return redfish_get(r->redfish, redfish_path(link));
}

/* Sends no request unless one of the kinds is wanted. */
static const json_t *follow(const struct reader *r, const json_t *from, const char *key,
                            unsigned kinds)
{
    if ((r->wanted & kinds) == 0)
        return NULL;
    return redfish_get(r->redfish, redfish_path(json_at(from, key)));
}

static const json_t *follow_layout(const struct reader *r, const json_t *from, const char *key,
                                   unsigned kinds)
{
    if ((r->wanted & kinds) == 0)
        return NULL;
    return redfish_get_member_layout(r->redfish, json_at(from, key));
}

/* ---- the sources ---- */

static void read_thermal(struct reader *r, const json_t *chassis)
{
    const json_t *thermal = follow(r, chassis, "Thermal", READ_TEMPERATURES | READ_FANS);
    check_contexts(r, json_at(thermal, "Temperatures"));
    JSON_EACH (sensor, json_at(thermal, "Temperatures")) {
        const struct reading s = {
            .kind = SENSOR_CELSIUS,
            .name = text_or(sensor, "Name", "Temperature"),
            .context = text_of(sensor, "PhysicalContext"),
            .value = first_number(sensor, "ReadingCelsius", "CurrentReading"),
            .warning = json_at(sensor, "UpperThresholdNonCritical"),
            .critical = first_number(sensor, "UpperThresholdCritical", "UpperThresholdFatal"),
        };
        if (!is_absent(sensor))
            print_reading(r, s);
    }
    JSON_EACH (fan, json_at(thermal, "Fans"))
        print_fan(r, fan);
}

static void read_power(struct reader *r, const json_t *chassis)
{
    const json_t *power = follow(r, chassis, "Power", READ_WATTS | READ_SUPPLIES);
    const json_t *control = json_at(power, "PowerControl");
    if (json_is_array(control))
        control = json_array_get(control, 0);
    print_watts(r, json_at(control, "PowerConsumedWatts"));
    JSON_EACH_AT (i, supply, json_at(power, "PowerSupplies"))
        print_supply(r, supply, i);
}

/* Returns false unless the Sensor resource measures a temperature or power. */
static bool parse_sensor(const json_t *sensor, struct reading *ret)
{
    const char *type = text_or(sensor, "ReadingType", text_at(sensor, "ReadingUnits"));
    bool is_power = text_is(type, "Power") || text_is(type, "W");
    *ret = (struct reading){
        .kind = is_power ? SENSOR_WATTS : SENSOR_CELSIUS,
        .name = text_or(sensor, "Name", text_or(sensor, "Id", "Sensor")),
        .context = text_of(sensor, "PhysicalContext"),
        .value = json_at(sensor, "Reading"),
        .warning = json_at(sensor, "Thresholds.UpperCaution.Reading"),
        .critical = first_number(sensor, "Thresholds.UpperCritical.Reading",
                                 "Thresholds.UpperFatal.Reading"),
    };
    return is_power || text_is(type, "Temperature") || text_is(type, "Cel");
}

static const char *last_segment(const char *path)
{
    const char *slash = strrchr(or_empty(path), '/');
    return slash != NULL ? slash + 1 : "";
}

/* A slow BMC cannot deliver all sensors before the deadline, so the important ones come first. */
static json_t *sort_by_importance(const struct reader *r, const json_t *links)
{
    _cleanup_json_ json_t *used = json_array(), *others = json_array();
    json_t *sorted = json_array();
    JSON_EACH (link, links) {
        struct reading s;
        if (!parse_sensor(json_object_get(r->redfish->layout, redfish_path(link)), &s))
            s.name = last_segment(redfish_path(link));
        unsigned kind = classify(&s, choose_entity(r, &s));
        if (kind == READ_INLET)
            json_array_append(sorted, link);
        else
            json_array_append(kind != READ_OTHER ? used : others, link);
    }
    json_array_extend(sorted, used);
    json_array_extend(sorted, others);
    return sorted;
}

static void read_sensors(struct reader *r, const json_t *chassis)
{
    const json_t *list = follow_layout(r, chassis, "Sensors", READ_TEMPERATURES | READ_WATTS);
    _cleanup_json_ json_t *links = sort_by_importance(r, json_at(list, "Members"));
    _cleanup_json_ json_t *temperatures = json_array(), *fresh = json_array();
    struct reading s;
    JSON_EACH (link, links) {
        const json_t *known = redfish_get_member_layout(r->redfish, link);
        if (!parse_sensor(known, &s))
            continue;
        if (s.kind == SENSOR_CELSIUS)
            json_array_append(temperatures, json_unconst(known));
        if (is_wanted(r, &s))
            json_array_append(fresh, json_unconst(get_member(r, link)));
    }
    check_contexts(r, temperatures);
    JSON_EACH (sensor, fresh)
        if (!is_absent(sensor) && parse_sensor(sensor, &s))
            print_reading(r, s);
}

static void print_excerpt(struct reader *r, const json_t *excerpt, const char *name)
{
    if (name == NULL)
        name = text_or(excerpt, "DeviceName", last_segment(text_at(excerpt, "DataSourceUri")));
    print_reading(r, (struct reading){SENSOR_CELSIUS, name, text_of(excerpt, "PhysicalContext"),
                                      .value = json_at(excerpt, "Reading")});
}

static void read_thermal_metrics(struct reader *r, const json_t *chassis)
{
    const json_t *subsystem = follow_layout(r, chassis, "ThermalSubsystem", READ_TEMPERATURES);
    const json_t *metrics = follow(r, subsystem, "ThermalMetrics", READ_TEMPERATURES);
    check_contexts(r, json_at(metrics, "TemperatureReadingsCelsius"));
    JSON_EACH (excerpt, json_at(metrics, "TemperatureReadingsCelsius"))
        print_excerpt(r, excerpt, NULL);
    r->wanted &= ~r->listed;
    JSON_EACH_MEMBER (name, excerpt, json_at(metrics, "TemperatureSummaryCelsius"))
        print_excerpt(r, excerpt, name);
}

static void read_parts(struct reader *r, const json_t *chassis)
{
    const json_t *thermal = follow_layout(r, chassis, "ThermalSubsystem", READ_FANS);
    JSON_EACH (link, json_at(follow_layout(r, thermal, "Fans", READ_FANS), "Members"))
        print_fan(r, get_member(r, link));
    const json_t *power = follow_layout(r, chassis, "PowerSubsystem", READ_SUPPLIES);
    JSON_EACH_AT (i, link,
                  json_at(follow_layout(r, power, "PowerSupplies", READ_SUPPLIES), "Members"))
        print_supply(r, get_member(r, link), i);
}

static void read_environment(struct reader *r, const json_t *chassis)
{
    /* The metrics of a component, such as a GPU, are not those of the machine. */
    if ((r->wanted & (READ_INLET | READ_WATTS)) == 0 ||
        json_path_equals(chassis, "ChassisType", "Component") ||
        json_path_equals(chassis, "ChassisType", "Module"))
        return;
    const json_t *metrics = get_member(r, json_at(chassis, "EnvironmentMetrics"));
    print_watts(r, json_at(metrics, "PowerWatts.Reading"));
    /* This can be any temperature, so only the name of its source says what it measures. */
    print_excerpt(r, json_at(metrics, "TemperatureCelsius"), NULL);
    JSON_EACH (fan, json_at(metrics, "FanSpeedsPercent"))
        if ((r->wanted & READ_FANS) != 0)
            print_fan_speed(r, text_or(fan, "DeviceName", "Fan"), json_at(fan, "Reading"));
}

unsigned redfish_print_chassis(struct redfish *redfish, const json_t *chassis, unsigned wanted,
                               FILE *out)
{
    static void (*const sources[])(struct reader *, const json_t *) = {
        read_thermal, read_power, read_sensors, read_thermal_metrics, read_parts, read_environment};
    struct reader r = {.redfish = redfish, .out = out, .wanted = wanted};
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        sources[i](&r, chassis);
        r.wanted &= ~(r.found | r.listed);
        /* The source with the inlet has all temperatures, and the others would repeat them. */
        if ((r.listed & READ_INLET) != 0)
            r.wanted &= ~(unsigned)(READ_OTHER | READ_OUTLET);
    }
    return r.found;
}
