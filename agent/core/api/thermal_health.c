#include "agent/core/api/thermal_health.h"

#include "agent/core/model/fleet_thermal.h"
#include "agent/core/orders/tags.h"
#include "proto/base/failure_domain.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* All hosts in hot air form one incident. Its subject is constant, so that a failure that spreads
 * from a rack to its room causes no second notification. */
#define INCIDENT_SUBJECT "cooling"

/* An incident's extent holds three figures, so that an improvement of one cannot hide another.
 * For example, 21041 means two hosts, at their limit, with 41 °C. */
#define EXTENT_PER_HOST 10000
#define EXTENT_AT_LIMIT 1000

struct incident {
    size_t n_hosts, n_unreachable, n_vms;
    struct buf zone;                    /* the smallest zone that contains all of these hosts */
    const struct view_thermal *hottest; /* of the running hosts with an inlet sensor; or NULL */
    milli minutes_left, evacuation_minutes;
    milli minutes_left_for_vms; /* of the hosts that have VMs */
};

static bool is_in_incident(const struct view_thermal *t)
{
    return t != NULL && (t->verdict.air == THERMAL_AIR_HOT || t->air.was_hot_when_lost);
}

static void widen_zone(struct buf *zone, const char *other)
{
    while (zone->len > 0 && !failure_domain_is_within(other, zone->data)) {
        const char *slash = strrchr(zone->data, '/');
        zone->len = slash != NULL ? (size_t)(slash - zone->data) : 0;
        zone->data[zone->len] = '\0';
    }
}

static void add_to_incident(struct incident *incident, const struct view_host *host,
                            const struct view_thermal *t)
{
    if (incident->n_hosts++ == 0)
        buf_adds(&incident->zone, or_empty(t->zone));
    widen_zone(&incident->zone, t->zone);
    incident->evacuation_minutes = t->evacuation_minutes;
    incident->n_unreachable += t->presence == THERMAL_ABSENT;
    if (t->presence != THERMAL_RUNNING)
        return;
    incident->n_vms += host->summary->vms;
    if (t->verdict.minutes_left != QUANTITY_UNKNOWN)
        incident->minutes_left = MIN(incident->minutes_left, t->verdict.minutes_left);
    if (t->verdict.minutes_left != QUANTITY_UNKNOWN && host->summary->vms > 0)
        incident->minutes_left_for_vms =
            MIN(incident->minutes_left_for_vms, t->verdict.minutes_left);
    bool measures = t->air.celsius != QUANTITY_UNKNOWN && t->verdict.cause != THERMAL_BY_ZONE;
    if (measures && (incident->hottest == NULL || t->air.celsius > incident->hottest->air.celsius))
        incident->hottest = t;
}

static json_t *describe_incident(const struct incident *incident)
{
    _cleanup_(buf_done) struct buf text = {0};
    if (incident->zone.len > 0)
        buf_addf(&text, "%s: ", incident->zone.data);
    buf_addf(&text, "cooling failure on %zu hosts", incident->n_hosts);
    if (incident->n_unreachable > 0)
        buf_addf(&text, " (%zu unreachable)", incident->n_unreachable);
    if (incident->hottest != NULL)
        buf_addf(&text, "; the inlet air is at up to %.0f °C (%+.1f °C/min)",
                 thermal_units(incident->hottest->air.celsius),
                 thermal_units(incident->hottest->air.trend));
    else
        buf_adds(&text, "; no running host measures the air");
    if (incident->minutes_left == 0)
        buf_adds(&text, ", and has reached its limit");
    else if (incident->minutes_left != INT64_MAX)
        buf_addf(&text, ", and reaches its limit in %lld min",
                 (long long)MAX(incident->minutes_left / 1000, (milli)1));

    const char *plural = incident->n_vms == 1 ? "" : "s";
    if (incident->n_vms == 0 && incident->n_unreachable > 0)
        buf_adds(&text, "; no VM runs on a reachable host there");
    else if (incident->n_vms == 0)
        buf_adds(&text, "; no VM runs there");
    else if (incident->evacuation_minutes == QUANTITY_UNKNOWN)
        buf_addf(&text, "; there is no cool host for %zu VM%s", incident->n_vms, plural);
    else
        buf_addf(&text, "; evacuating %zu VM%s takes about %lld min", incident->n_vms, plural,
                 (long long)incident->evacuation_minutes / 1000 + 1);
    return api_text(text.data);
}

/* Adds the numbers of the message to the last finding, for the console's incident panel. */
static void attach_figures(const struct incident *incident, json_t *health)
{
    json_t *figures = json_pack("{s:s, s:I}", "zone", or_empty(incident->zone.data), "vms",
                                (json_int_t)incident->n_vms);
    if (incident->n_unreachable > 0)
        json_object_set_new(figures, "unreachable_hosts",
                            json_integer((json_int_t)incident->n_unreachable));
    if (incident->minutes_left != INT64_MAX)
        json_object_set_new(figures, "minutes_left", canon_milli(incident->minutes_left));
    if (incident->evacuation_minutes != QUANTITY_UNKNOWN)
        json_object_set_new(figures, "evacuation_minutes",
                            canon_milli(incident->evacuation_minutes));
    if (incident->hottest != NULL) {
        const struct thermal_air *air = &incident->hottest->air;
        json_object_set_new(figures, "inlet_celsius", canon_milli(air->celsius));
        if (air->limit != QUANTITY_UNKNOWN)
            json_object_set_new(figures, "limit_celsius", canon_milli(air->limit));
        json_object_set_new(figures, "celsius_per_minute", canon_milli(air->trend));
    }
    json_object_set_new(json_array_get(health, json_array_size(health) - 1), "cooling", figures);
}

static void add_host_finding(json_t *health, enum check check, const struct view_host *host,
                             const char *state, const char *reason)
{
    _cleanup_(freep) char *text = xasprintf("%s is %s: %s", host->name, state, reason);
    api_add_finding(health, check, host->name, api_text(text));
}

static void extend_last_remedy(json_t *health, const char *purpose, const char *command)
{
    json_t *finding = json_array_get(health, json_array_size(health) - 1);
    _cleanup_(freep) char *remedy =
        xasprintf("%s; %s: %s", text_of(finding, "remedy"), purpose, command);
    json_object_set_new(finding, "remedy", json_string(remedy));
}

/* Adds the command with which an operator overrules the last finding. */
static void suggest_tag(json_t *health, const char *purpose, const char *host, const char *tag)
{
    extend_last_remedy(health, purpose, SHELL("skein host tag %s %s", host, tag));
}

/* A host in standby cannot report that its air has cooled. */
static void suggest_wake(json_t *health, const char *host)
{
    extend_last_remedy(health, "to measure the air after the repair",
                       SHELL("skein host wake %s", host));
}

static void check_parts(const struct settings *settings, const struct view_host *host,
                        const char *state, json_t *health)
{
    const char *parts = host->summary->failed_parts;
    if (parts == NULL)
        return;
    _cleanup_(freep) char *reason = xasprintf("%s failed", parts);
    add_host_finding(health, CHECK_PART_FAILED, host, state, reason);
    size_t n_parts = 1;
    for (const char *c = parts; *c != '\0'; c++)
        n_parts += *c == ',';
    health_set_extent(health, n_parts);

    /* The new value replaces the tag, so it repeats what is already ignored. */
    const char *ignored = tags_get(settings, TAG_HOST, host->name, TAG_SENSORS_IGNORE);
    _cleanup_(freep) char *tag = xasprintf(TAG_SENSORS_IGNORE "=%s%s%s", or_empty(ignored),
                                           ignored != NULL ? ", " : "", parts);
    suggest_tag(health, "if the part is not in use", host->name, tag);
}

/* A doubted inlet sensor is also reported if the host's neighbours give it a worse state. */
static void check_sensors(const struct view_host *host, const struct view_thermal *t,
                          json_t *health)
{
    if (t->verdict.state != THERMAL_SUSPECT && !t->air.is_doubted)
        return;
    _cleanup_(freep) char *contradiction =
        xasprintf("the inlet sensor reads %.0f °C, which other sensors contradict",
                  thermal_units(t->air.celsius));
    add_host_finding(health, CHECK_SENSOR_SUSPECT, host, thermal_state_names[t->verdict.state],
                     t->verdict.state == THERMAL_SUSPECT ? t->reason : contradiction);
    suggest_tag(health, "to ignore the sensor", host->name,
                t->air.is_doubted ? TAG_SENSOR_INLET "=" TAG_NO_SENSOR
                                  : TAG_SENSOR_CPU "=" TAG_NO_SENSOR);
}

/* A mistyped name selects no sensor, which would end the host's protection unnoticed. */
static void check_selection(const struct settings *settings, const char *host, const char *key,
                            bool has_reading, json_t *health)
{
    const char *selected = tags_get(settings, TAG_HOST, host, key);
    if (has_reading || selected == NULL || strcasecmp(selected, TAG_NO_SENSOR) == 0)
        return;
    _cleanup_(freep) char *text = xasprintf(
        "%s: the sensor \"%s\", which the tag %s selects, does not exist or has no reading", host,
        selected, key);
    api_add_finding(health, CHECK_SENSOR_SUSPECT, host, api_text(text));
}

static void check_host(const struct settings *settings, const struct view_host *host,
                       const struct view_thermal *t, bool has_incident, json_t *health)
{
    const char *state = thermal_state_names[t->verdict.state];
    if (t->presence == THERMAL_RUNNING) {
        check_parts(settings, host, state, health);
        check_selection(settings, host->name, TAG_SENSOR_INLET,
                        host->summary->has_inlet_millicelsius, health);
        check_selection(settings, host->name, TAG_SENSOR_CPU, host->summary->has_cpu_millicelsius,
                        health);
    }
    check_sensors(host, t, health);
    if (is_in_incident(t) && has_incident)
        return;
    if (t->air.was_hot_when_lost) {
        add_host_finding(health, CHECK_HOT_INLET, host,
                         t->presence == THERMAL_ABSENT ? "unreachable" : "not measured",
                         "its inlet air was hot when it last reported");
    } else if (t->verdict.state == THERMAL_OVERHEATING) {
        add_host_finding(health, CHECK_HOT_CPU, host, state, t->reason);
        if (host->summary != NULL)
            health_set_extent(health, (size_t)MAX(host->summary->cpu_millicelsius, 0) / 1000);
    } else if (t->verdict.air == THERMAL_AIR_HOT || t->verdict.cause == THERMAL_BY_INLET) {
        add_host_finding(health, CHECK_HOT_INLET, host, state, t->reason);
        health_set_extent(health, (size_t)MAX(t->air.celsius, (milli)0) / 1000);
        if (t->presence == THERMAL_IN_STANDBY || t->verdict.cause == THERMAL_BY_LAST_READING)
            suggest_wake(health, host->name);
    }
}

static size_t measure_extent(const struct incident *incident)
{
    size_t extent = incident->n_hosts * EXTENT_PER_HOST;
    if (incident->minutes_left == 0)
        extent += EXTENT_AT_LIMIT;
    if (incident->hottest == NULL)
        return extent;
    size_t celsius = (size_t)MAX(incident->hottest->air.celsius, (milli)0) / 1000;
    return extent + MIN(celsius, (size_t)EXTENT_AT_LIMIT - 1);
}

static bool is_at_limit(int64_t extent)
{
    return extent % EXTENT_PER_HOST >= EXTENT_AT_LIMIT;
}

bool thermal_incident_is_worse(int64_t extent, int64_t earlier)
{
    bool has_spread = extent / EXTENT_PER_HOST > earlier / EXTENT_PER_HOST;
    bool has_reached_limit = is_at_limit(extent) && !is_at_limit(earlier);
    bool is_hotter = extent % EXTENT_AT_LIMIT > earlier % EXTENT_AT_LIMIT + THERMAL_NOISE_CELSIUS;
    return has_spread || has_reached_limit || is_hotter;
}

static void add_incident_finding(const struct view *view, const struct incident *incident,
                                 json_t *health)
{
    json_t *finding =
        health_finding(CHECK_COOLING_FAILURE, INCIDENT_SUBJECT, describe_incident(incident));
    json_t *hosts = json_array();
    const char *sleeper = NULL;
    FOR_EACH_VIEW_HOST (host, view) {
        const struct view_thermal *t = view_thermal_of(host, false);
        if (is_in_incident(t))
            json_array_append_new(hosts, json_string(host->name));
        if (t != NULL && t->verdict.cause == THERMAL_BY_LAST_READING)
            sleeper = host->name;
    }
    json_object_set_new(finding, "hosts", hosts);
    json_array_append_new(health, finding);
    health_set_extent(health, measure_extent(incident));
    if (sleeper != NULL)
        suggest_wake(health, sleeper);
}

void api_check_thermal(const struct api_context *c, json_t *health)
{
    struct incident incident = {.minutes_left = INT64_MAX, .minutes_left_for_vms = INT64_MAX};
    fleet_update_thermal(c->view, c->state, c->step);
    FOR_EACH_VIEW_HOST (host, c->view) {
        const struct view_thermal *t = view_thermal_of(host, false);
        if (is_in_incident(t))
            add_to_incident(&incident, host, t);
    }
    /* An empty room at its limit says nothing about the time that the VMs elsewhere have. */
    if (incident.n_vms > 0)
        incident.minutes_left = incident.minutes_left_for_vms;
    bool has_incident = incident.n_hosts > 1;
    if (has_incident) {
        add_incident_finding(c->view, &incident, health);
        attach_figures(&incident, health);
    }
    buf_done(&incident.zone);
    FOR_EACH_VIEW_HOST (host, c->view) {
        const struct view_thermal *t = view_thermal_of(host, false);
        if (t != NULL)
            check_host(c->step->conf->settings, host, t, has_incident, health);
    }
}
