#include "agent/core/api/unobservable.h"

#include <string.h>

#include "agent/core/base/health.h"
#include "agent/core/base/timer.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/tags.h"
#include "agent/core/term/limits.h"

/* The summary of a host that reports, or NULL. */
static const Skein__HostSummary *get_fresh_summary(const struct alarm_observer *o,
                                                   const struct view_host *host)
{
    const struct step s = {.now = o->now, .conf = o->conf};
    return reports_are_recent(host, &s) ? host->summary : NULL;
}

static bool cannot_read_bmc(const struct view_host *host)
{
    return host->capability != NULL && host->capability->bmc_sensors != NULL;
}

/* The agent reads the sensors together with the VMs, so a silent hypervisor withholds both. */
static bool lacks_sample(const struct alarm_observer *o, const struct view_host *host)
{
    return reports_hypervisor_is_down(host, &(struct step){.now = o->now, .conf = o->conf});
}

/* A tag can end a reading on purpose. A selected sensor that is missing has its own finding. */
static bool is_overruled(const struct alarm_observer *o, const struct view_host *host,
                         const char *tag)
{
    const struct settings *settings = o->conf->settings;
    return tags_get(settings, TAG_HOST, host->name, tag) != NULL ||
           tags_get(settings, TAG_HOST, host->name, TAG_SENSORS_IGNORE) != NULL;
}

static bool lacks_cpu_temperature(const struct alarm_observer *o, const struct view_host *host)
{
    const Skein__HostSummary *summary = get_fresh_summary(o, host);
    bool is_missing = summary != NULL && !summary->has_cpu_millicelsius;
    bool is_expected = view_had_cpu_temperature(host) && !is_overruled(o, host, TAG_SENSOR_CPU);
    return lacks_sample(o, host) || (is_missing && (is_expected || cannot_read_bmc(host)));
}

static bool lacks_inlet_temperature(const struct alarm_observer *o, const struct view_host *host)
{
    const Skein__HostSummary *summary = get_fresh_summary(o, host);
    bool is_missing = summary != NULL && !summary->has_inlet_millicelsius;
    bool is_expected = view_had_inlet_temperature(host) && !is_overruled(o, host, TAG_SENSOR_INLET);
    return lacks_sample(o, host) || (is_missing && (is_expected || cannot_read_bmc(host)));
}

/* Standby or a reboot cools a host, but repairs no fan and no sensor. */
static bool lacks_hardware_report(const struct alarm_observer *o, const struct view_host *host)
{
    return get_fresh_summary(o, host) == NULL || lacks_sample(o, host) || cannot_read_bmc(host);
}

/* The findings about a host that rest on its measurements. */
static const struct {
    enum check check;
    bool (*lacks_evidence)(const struct alarm_observer *o, const struct view_host *host);
} measured[] = {
    {CHECK_HOT_CPU, lacks_cpu_temperature},     {CHECK_HOT_INLET, lacks_inlet_temperature},
    {CHECK_PART_FAILED, lacks_hardware_report}, {CHECK_SENSOR_SUSPECT, lacks_hardware_report},
    {CHECK_HOST_SATURATED, lacks_sample},       {CHECK_VMS_IO_ERROR, lacks_sample},
};

static bool has_code(const char *key, enum check check)
{
    const char *code = health_check(check)->code;
    size_t len = strlen(code);
    return strncmp(key, code, len) == 0 && key[len] == ' ';
}

/* These findings rest on timers in the leader's memory, which start again with each leader. */
static msec get_rediscovery_time(const struct alarm_observer *o, const char *key)
{
    if (has_code(key, CHECK_POLICY_BLOCKED))
        return timer_period(&o->now, LEADER_BLOCKED_COOLDOWN_MS + LEADER_EVALUATION_MS);
    if (has_code(key, CHECK_PLAN_STALLED))
        return LEADER_STALLED_MS + LEADER_EVALUATION_MS;
    if (has_code(key, CHECK_PLANNING_STOPPED))
        return LEADER_STOPPED_MS;
    return 0;
}

bool alarm_is_unobservable(const struct alarm_observer *o, const char *key)
{
    if (o->leads_since != 0 && o->now.mono - o->leads_since < get_rediscovery_time(o, key))
        return true;
    for (size_t i = 0; i < ARRAY_SIZE(measured); i++) {
        if (!has_code(key, measured[i].check))
            continue;
        const struct view_host *host = view_find(o->view, strchr(key, ' ') + 1);
        return host != NULL && measured[i].lacks_evidence(o, host);
    }
    return false;
}
