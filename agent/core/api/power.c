#include "agent/core/api/power.h"

#include "agent/core/planning/exported.h"
#include "agent/core/planning/missed_night.h"
#include "agent/core/planning/power_pause.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/no_saving.h"
#include "planner/core/spare_hosts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/wake_test.h"

bool api_wake_test_is_unfinished(const struct state *state, const char *host)
{
    const Skein__HostAdmin *order = admin_host(state_admin(state), host);
    if (order == NULL || order->vote == NULL ||
        !starts_with(or_empty(order->vote->reason), WAKE_TEST_DRAIN_REASON))
        return false;
    return order->state != SKEIN__HOST_STATE__HOST_UP || order->n_departures > 0;
}

/* Only a user restores the host and its VMs after the drain of a wake test. */
static json_t *find_unfinished_test(const struct state *state, const char *host)
{
    if (!api_wake_test_is_unfinished(state, host))
        return NULL;
    return awake_reason_advise(awake_reason_new(AWAKE_UNTESTED, "its wake test has not finished"),
                               "resume the test", "skein power enable");
}

/* Returns a new reference, or NULL if the host is not known to run. */
static json_t *explain(const struct api_context *c, const struct awake_hosts *awake,
                       const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    if (h->state == HOST_STANDBY || h->state == HOST_OFFLINE)
        return NULL;
    _cleanup_json_ json_t *obstacle = find_unfinished_test(c->state, h->name);
    /* A restore would be the wrong remedy, because the update returns the host to service. */
    if (obstacle == NULL && h->state != HOST_UP && api_host_is_being_updated(c, h->name))
        obstacle = awake_reason_advise(
            awake_reason_new(AWAKE_OUT_OF_SERVICE, "a rolling update is working on it"),
            "wait for the update", "skein roll show");
    if (obstacle == NULL)
        obstacle = awake_find_obstacle(m, host);
    return json_incref(awake_hosts_explain(awake, h->name, obstacle));
}

/* Shut-off VMs keep no host awake, and skein host list does not count them either. */
static int count_active_vms(const struct model *m, const struct model_host *h)
{
    int n = 0;
    for (int i = 0; i < h->n_vms; i++)
        n += vm_takes_resources(&m->vms[h->vms[i]]);
    return n;
}

/* Returns the command that continues the wake test of a host that stays awake for this reason, or
 * NULL. While a drain or its return is under way, there is none. */
static json_t *find_next_test_step(const struct model *m, const struct model_host *h,
                                   const json_t *reason)
{
    if (!json_is_object(reason) || awake_reason_code(reason) != AWAKE_UNTESTED)
        return NULL;
    bool is_in_service = h->state == HOST_UP;
    if (h->can_wake == TRI_YES)
        return is_in_service ? NULL : json_pack("{s:s}", "step", "restore");
    if (count_active_vms(m, h) == 0)
        return json_pack("{s:s}", "step", "drill");
    if (!is_in_service)
        return NULL;
    return json_pack("{s:s, s:s}", "step", "drain", "reason", WAKE_TEST_DRAIN_REASON);
}

/* Returns true if a restore would copy disks to the host that the next night copies away again. */
static bool should_stay_empty(const struct api_context *c, const struct awake_hosts *awake,
                              const struct model *m, int host)
{
    const Skein__HostAdmin *order = admin_host(state_admin(c->state), m->hosts[host].name);
    bool saves_power =
        awake->window_ends_at > 0 || awake_reason_code(awake->otherwise) == AWAKE_OUTSIDE_SCHEDULE;
    if (!saves_power || order == NULL || order->state == SKEIN__HOST_STATE__HOST_UP)
        return false;
    for (size_t i = 0; i < order->n_departures; i++) {
        int vm = model_find_vm(m, order->departures[i]->uuid);
        if (vm >= 0 && vm_takes_resources(&m->vms[vm]) && m->vms[vm].local_disk_mib > 0 &&
            spare_hosts_are_bad_for_vm(m, vm))
            return spare_hosts_include_after_restore(m, host);
    }
    return false;
}

int api_show_power(const struct api_context *c, const struct api_request *r _unused_, json_t **ret,
                   struct err *err)
{
    const struct planning *planning = leader_get_planning(c->duty);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_export_fleet(planning, c->step, c->view, c->state, NULL);
    _cleanup_(model_freep) struct model *m = NULL;
    if (model_from_fleet(fleet, &m, err) < 0)
        return -(int)err->code;
    sleeping_reserve_mark_spare_voter(m);

    _cleanup_(awake_hosts_done) struct awake_hosts awake;
    awake_hosts_init(&awake, planning, c->step, c->state);
    json_t *hosts = json_array();
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        json_t *proof = h->last_wake_proof > 0 ? canon_time((uint64_t)h->last_wake_proof) : NULL;
        json_t *host = json_pack("{s:s, s:s, s:i, s:o?, s:o?}", "host", h->name, "state",
                                 host_state_name(h->state), "vms", count_active_vms(m, h),
                                 "last_wake_proof", proof, "awake", explain(c, &awake, m, i));
        json_object_set_new(host, "wake_test", find_next_test_step(m, h, json_at(host, "awake")));
        if (should_stay_empty(c, &awake, m, i))
            json_object_set_new(host, "should_stay_empty", json_true());
        json_array_append_new(hosts, host);
    }
    msec pause_end = power_pause_get_end(c->state, c->step->now.wall);
    _cleanup_(freep) char *no_saving = standby_explain_why_no_host_qualifies(m);
    *ret = json_pack("{s:o, s:s?, s:s?, s:o?}", "hosts", hosts, "no_saving", no_saving,
                     "paused_until", pause_end > 0 ? TIME_TEXT(pause_end) : NULL, "missed_night",
                     missed_night_read_cause(state_night(c->state)));
    return 0;
}

void api_add_missed_night_finding(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *cause = missed_night_read_cause(state_night(c->state));
    if (cause == NULL)
        return;
    const char *host = text_of(cause, "host");
    json_t *finding =
        health_finding(CHECK_NOTHING_SAVED, host,
                       json_sprintf("%s stayed awake for most of the night, because %s", host,
                                    text_of(cause, "message")));
    json_object_set_new(finding, "remedy", json_string(text_of(cause, "remedy")));
    json_array_append_new(health, finding);
}
