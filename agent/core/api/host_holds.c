/* host_holds.c - lists the delays, tags and work that keep hosts in their power state. */
#include "agent/core/api/api_priv.h"
#include "agent/core/model/fleet.h"
#include "agent/core/planning/needed.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/planning/power_pause.h"
#include "planner/core/wake.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Takes ownership of reason. `until` is 0 if the hold has no known end. */
static void add_row(json_t *list, const char *host, const char *source, msec until, json_t *reason)
{
    json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:o?}", "host", host, "source", source,
                                          "until", canon_time((uint64_t)MIN(until, TIME_MAX)),
                                          "reason", reason));
}

static void add_running_host(const struct api_context *c, const struct model_host *h,
                             const struct power_log_entry *log, json_t *list)
{
    unsigned min_up_s = c->step->conf->limit_min_up_s;
    msec until =
        sat_add(h->woken_at, (msec)(min_up_s > 0 ? min_up_s : MODEL_MIN_UP_SECONDS) * 1000);
    if (h->woken_at != QUANTITY_UNKNOWN && until > moment_world(&c->step->now))
        add_row(list, h->name, "wake-up", until,
                json_string("the host has woken recently, and stays up (limits.min_up_s)"));
    if (h->needed_for != NULL)
        add_row(list, h->name, "work", 0,
                json_sprintf("a %s needs the host", wake_describe_why_host_is_needed(h)));
    struct err pause;
    if (power_pause_check(c->state, c->step->now.wall, &pause) < 0)
        add_row(list, h->name, "user", 0, json_string(pause.msg));
    if (text_is(model_tag(&h->tags, "standby"), "never"))
        add_row(list, h->name, "user", 0, json_string("the host has the tag standby=never"));
    if (power_log_avoids_standby(log, c->step))
        add_row(list, h->name, "failure", power_log_get_standby_retry_time(log, c->step),
                json_sprintf("failed standbys in a row: %u", log->standbys.count));
}

static void add_host_in_standby(const struct api_context *c, const struct model_host *h,
                                const struct power_log_entry *log, json_t *list)
{
    if (text_is(model_tag(&h->tags, "standby"), "keep"))
        add_row(list, h->name, "user", 0, json_string("the host has the tag standby=keep"));
    if (power_log_wake_backs_off(log, c->step))
        add_row(list, h->name, "failure", power_log_get_wake_retry_time(log, c->step),
                json_sprintf("failed wake-ups in a row: %u", log->wakes.count));
}

/* Only the planner knows how much a plan would write, so these come from its last refusals. */
static void add_write_budgets(const struct api_context *c, json_t *list)
{
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    JSON_EACH (policy, json_at(duty, "policies"))
        JSON_EACH (refusal, json_at(policy, "refused"))
            if (json_path_equals(refusal, "code", fit_code_name(FIT_WRITE_BUDGET)) &&
                text_at(refusal, "host") != NULL)
                add_row(list, text_of(refusal, "host"), "budget", 0,
                        api_text(text_of(refusal, "message")));
}

json_t *api_list_host_holds(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__HostPower *const *powers;
    if (state_powers(c->state, &powers) == 0)
        return list;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    _cleanup_(power_log_done) struct power_log log;
    fleet_add_hosts(fleet, c->view, c->state, c->step);
    planning_add_host_power_info(leader_get_planning(c->duty), c->step, c->state, fleet);
    power_log_init(&log, c->step, c->state);
    FOR_EACH_FLEET_HOST (h, fleet) {
        if (h->state == HOST_STANDBY)
            add_host_in_standby(c, h, power_log_get(&log, h->name), list);
        else
            add_running_host(c, h, power_log_get(&log, h->name), list);
    }
    add_write_budgets(c, list);
    return list;
}
