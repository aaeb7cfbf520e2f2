/* api/cluster.c - API for state backups, state loss, and cluster shutdown and start. */
#include "agent/core/state/cluster.h"
#include "agent/core/api/api_priv.h"
#include "agent/core/api/progress.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/ha/whole.h"
#include "agent/core/leader/shutdown_proof.h"
#include "agent/core/model/reservations.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/hosts.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

static const char *stage_name(const struct state *state)
{
    static const char *const names[] = {[POWER_STAGE(STOPPING)] = "stopping",
                                        [POWER_STAGE(DOWN)] = "down",
                                        [POWER_STAGE(STARTING)] = "starting"};
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(state);
    if (power == NULL || (size_t)power->stage >= ARRAY_SIZE(names))
        return "running";
    return names[power->stage];
}

static json_t *parked_vms(const struct api_context *c)
{
    Skein__VmRecord *const *vms;
    json_t *list = json_array();
    size_t n = state_get_cluster_shutdown_or_start(c->state) != NULL
                   ? ha_vms(state_ha(c->state), &vms)
                   : 0;
    for (size_t i = 0; i < n; i++)
        if (desired_get_turn(vms[i]) != CLUSTER_TURN(NONE))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b}", "name", vms[i]->name,
                                                  "uuid", vms[i]->uuid, "host", vms[i]->host,
                                                  "running", vms[i]->n_holders > 0));
    return list;
}

static json_t *list_unconfirmed_hosts(const struct api_context *c)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    if (!state_cluster_is_shut_down(c->state))
        return json_object();
    if (power->stage == POWER_STAGE(DOWN) && !power->force) /* all hosts have confirmed */
        return json_object();
    return shutdown_proof_list_unconfirmed_hosts(c->duty, c->step, c->view, c->state);
}

/* The stage "starting" ends when the start has left the remaining VMs to high availability or to
 * the operator, which it records as a requested restart (ha/whole.h). */
static bool has_open_restart_request(const struct state *state)
{
    Skein__VmRecord *const *vms;
    for (size_t i = 0, n = ha_vms(state_ha(state), &vms); i < n; i++) {
        const Skein__VmRecord *vm = vms[i];
        if (vm->state != HA_RECORD(INTERRUPTED) || vm->n_interruptions == 0)
            continue;
        if (vm->interruptions[vm->n_interruptions - 1]->proof == HA_PROOF(REQUEST))
            return true;
    }
    return false;
}

static json_t *get_progress(const struct api_context *c)
{
    if (state_get_cluster_shutdown_or_start(c->state) == NULL &&
        !has_open_restart_request(c->state))
        return json_null();
    return api_get_progress(c, state_cluster_is_shut_down(c->state) ? "shutdown" : "start", NULL);
}

json_t *api_show_cluster_state(const struct api_context *c)
{
    return json_pack("{s:s, s:o, s:o, s:o, s:o}", "stage", stage_name(c->state), "state_lost_at",
                     canon_time((uint64_t)state_get_state_loss_time(c->state)), "vms",
                     parked_vms(c), "unconfirmed_hosts", list_unconfirmed_hosts(c), "progress",
                     get_progress(c));
}

static void check_shut_down(const struct api_context *c, json_t *health)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    const Skein__Vote *vote = power->vote;
    _cleanup_(buf_done) struct buf still_on = {0};
    for (size_t i = 0; power->stage == POWER_STAGE(DOWN) && i < view_count(c->view); i++)
        if (reports_are_recent(view_at(c->view, i), c->step))
            buf_addf(&still_on, "%s%s", still_on.len > 0 ? ", " : "; hosts that are powered on: ",
                     view_at(c->view, i)->name);
    api_add_finding(health, CHECK_CLUSTER_SHUT_DOWN, "",
                    json_sprintf("%s has shut the cluster down%s%s; no VM is "
                                 "migrated or restarted, and no host is fenced%s",
                                 vote->person, vote->reason[0] != '\0' ? ": " : "", vote->reason,
                                 still_on.len > 0 ? still_on.data : ""));
}

static void check_table(void *health, const struct table_usage *t)
{
    const double mib = 1 << 20;
    json_t *message;
    if ((uint64_t)t->used * 100 < (uint64_t)t->limit * CAPACITY_WARNING_PERCENT)
        return;
    if (t->unit == TABLE_BYTES)
        message = json_sprintf("the %s take %.1f of at most %.0f MiB; %s", t->content,
                               (double)t->used / mib, (double)t->limit / mib, t->advice);
    else
        message = json_sprintf("the cluster has %zu of at most %zu %s; %s", t->used, t->limit,
                               t->content, t->advice);
    api_add_finding(health, CHECK_TABLE_FILLING, t->name, message);
}

static void check_tables(const struct api_context *c, json_t *health)
{
    struct table_usage reserved = {"reservations",   "placement reservations", TABLE_ENTRIES, 0,
                                   RESERVATIONS_MAX, "release the unused ones"};
    Skein__Reservation *const *reservations = NULL;
    size_t n_reservations = state_reservations(c->state, &reservations);
    for (size_t i = 0; i < n_reservations; i++)
        reserved.used += (msec)reservations[i]->expires_at_ms > c->step->now.wall;
    check_table(health, &reserved);
    state_visit_tables(c->state, c->step->now.wall, check_table, health);
}

void api_add_cluster_state_findings(const struct api_context *c, json_t *health)
{
    if (api_leads(c))
        check_tables(c, health);
    if (state_cluster_is_shut_down(c->state))
        check_shut_down(c, health);
    if (state_get_state_loss_time(c->state) != 0) {
        api_add_finding(health, CHECK_STATE_LOST, "",
                        json_sprintf("the voters lost the cluster state and began an empty "
                                     "one at %s, without high availability, rules, tags, "
                                     "policies and standing orders",
                                     TIME_TEXT(state_get_state_loss_time(c->state) / 1000 * 1000)));
    }
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(c->state), &hosts);
    for (size_t i = 0; i < n_hosts; i++) {
        Skein__HostRecord *h = hosts[i];
        if (!ha_awaits_host_report(h) || !ha_is_lost(h))
            continue;
        json_t *finding =
            health_finding(CHECK_RESTORE_WAITS, h->host,
                           json_sprintf("%s has not reported its VMs since the restore or "
                                        "recovery, so protected VMs that run on no other host "
                                        "cannot start",
                                        h->host));
        if (host_record_phase(state_power(c->state, h->host)) == HOST_PHASE(STANDBY))
            json_object_set_new(finding, "remedy",
                                json_sprintf("run: %s", SHELL("skein host wake %s", h->host)));
        json_array_append_new(health, finding);
    }
}
