/* api/ha_health.c - the health findings and metrics of the VM inventory and of high availability.
 */
#include "agent/core/api/dead_host.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/metrics.h"
#include "agent/core/api/should_run.h"
#include "agent/core/api/vm_lists.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/whole.h"
#include "agent/core/leader/start_hosts.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/hosts.h"
#include "planner/core/model/ha_options.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"

#define FIRST_REPORT_MS 20000 /* from the start of an agent until the inventory has its VMs */

static json_t *find_finding(const json_t *health, enum check check, const char *host)
{
    JSON_EACH (finding, health)
        if (json_path_equals(finding, "code", health_check(check)->code) &&
            json_path_equals(finding, "about", host))
            return finding;
    return NULL;
}

/* ---- hosts ---- */

/* Adds the VMs that were running on an unreachable host to the finding about that host. */
static void name_vms_of_silent_hosts(const struct ha *ha, json_t *health)
{
    JSON_EACH (finding, health) {
        const char *host = json_string_value(json_object_get(finding, "about"));
        _cleanup_(vm_names_done) struct vm_names names = {0};
        if (strcmp(text_at(finding, "code"), health_check(CHECK_HOST_SILENT)->code) != 0)
            continue;
        Skein__VmRecord *const *vms = NULL;
        size_t n_vms = ha_vms_of(ha, host, &vms);
        for (size_t i = 0; i < n_vms; i++)
            if (vms[i]->state == HA_RECORD(RUNNING) && strcmp(vms[i]->host, host) == 0)
                vm_names_add(&names, vms[i]);
        if (names.n == 0)
            continue;
        json_object_set_new(finding, "message",
                            json_sprintf("%s; it was running %zu %s: %s",
                                         text_at(finding, "message"), names.n,
                                         vm_lists_noun(names.n), vm_names_text(&names)));
        json_object_set_new(finding, "vms", json_integer((json_int_t)names.n));
    }
}

/* Without high availability, no loss is recorded. A reboot then shows as a new agent on an empty
 * host, whose VMs the inventory still lists as running. */
static bool seems_rebooted(const struct api_context *c, const struct view_host *host)
{
    const Skein__HostSummary *summary = host->summary;
    if (c->duty == NULL || !leader_leads(c->duty) || summary == NULL || !summary->has_vms ||
        summary->vms > 0 ||
        sat_sub(c->step->now.wall, (msec)summary->incarnation) > FIRST_REPORT_MS)
        return false;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(state_ha(c->state), host->name, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        const struct view_host *seen_on = NULL;
        if (vms[i]->state != HA_RECORD(RUNNING) || strcmp(vms[i]->host, host->name) != 0)
            continue;
        /* A leader that was elected during the outage has never seen the host's VMs. */
        bool is_seen = view_vm(c->view, vms[i]->uuid, &seen_on) != NULL;
        if (is_seen ? seen_on == host : !view_has_list(host))
            return true;
    }
    return false;
}

/* A lost host may have rebooted. Its finding therefore lasts until it has reported its VMs, or else
 * the health would be OK while they are down. */
static void check_returned_host(const struct api_context *c, const Skein__HostRecord *h,
                                json_t *health)
{
    const char *host = h->host;
    const struct view_host *seen = view_find(c->view, host);
    if (seen == NULL || remembered_host(seen, c->step->conf))
        return;
    if (ha_is_lost(h) ? ha_is_proven_lost(h) : !seems_rebooted(c, seen))
        return;
    if (find_finding(health, CHECK_HOST_SILENT, host) != NULL)
        return;
    api_add_finding(health, CHECK_HOST_SILENT, host,
                    json_sprintf("%s: reachable again, but has not reported its VMs yet", host));
}

/* Returns the number of protected VMs that wait for a proof. */
static size_t check_loss(const struct api_context *c, const Skein__HostRecord *h, json_t *health)
{
    _cleanup_(vm_names_done) struct vm_names names = {0};
    const struct view_host *seen = view_find(c->view, h->host);
    if (!remembered_host(seen, c->step->conf)) /* the host is reachable again */
        return 0;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(state_ha(c->state), h->host, &vms);
    for (size_t i = 0; i < n_vms; i++)
        if (vms[i]->protect && ha_holder(vms[i], h->host) != NULL)
            vm_names_add(&names, vms[i]);
    if (names.n == 0)
        return 0;
    json_t *message = json_sprintf(
        "%s is unreachable%s, and %zu protected %s cannot be restarted without proof that the host "
        "is off: %s",
        h->host, view_agent_was_stopped(seen) ? " since its agent was stopped" : "", names.n,
        vm_lists_noun(names.n), vm_names_text(&names));
    json_t *finding = health_finding(CHECK_HOST_LOST, h->host, message);
    if (view_agent_was_stopped(seen))
        json_object_set_new(finding, "agent_stopped", json_true());
    json_array_append_new(health, finding);
    health_set_extent(health, names.n);
    return names.n;
}

/* ---- VMs that are down ---- */

/* Maintenance mode and a rolling update excuse the silence of a host, but not that of the VMs that
 * it was running. They join the host's finding if other VMs are already known to be down. */
static void check_vms_in_maintenance(const struct api_context *c, const char *host, json_t *health)
{
    const struct view_host *seen = view_find(c->view, host);
    bool is_in_maintenance =
        admin_host_state(state_admin(c->state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
    if (!is_in_maintenance && !api_host_is_being_updated(c, host))
        return;
    if (seen == NULL || !remembered_host(seen, c->step->conf))
        return;
    _cleanup_(vm_names_done) struct vm_names names = {0};
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(state_ha(c->state), host, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        /* check_loss() reports a protected VM, and a manager is responsible for its own VMs. */
        if (vms[i]->protect || text_is(vms[i]->obstacle, HA_OBSTACLE_MANAGED))
            continue;
        if (vms[i]->state == HA_RECORD(RUNNING) && text_is(vms[i]->host, host))
            vm_names_add(&names, vms[i]);
    }
    if (names.n == 0)
        return;
    json_t *message = json_sprintf(
        "%zu %s that ran on %s may be down, because the host is %s and unreachable: %s", names.n,
        vm_lists_noun(names.n), host, is_in_maintenance ? "in maintenance" : "being updated",
        vm_names_text(&names));
    json_t *finding = find_finding(health, CHECK_VMS_DOWN, host);
    if (finding == NULL) {
        finding = health_finding(CHECK_VMS_DOWN, host, message);
        json_array_append_new(health, finding);
    } else {
        json_object_set_new(
            finding, "message",
            json_sprintf("%s; %s", text_of(finding, "message"), json_string_value(message)));
        json_decref(message);
    }
    json_int_t n_down = json_integer_value(json_object_get(finding, "extent"));
    json_object_set_new(finding, "extent", json_integer(n_down + (json_int_t)names.n));
    dead_host_advise_for_down_vms(state_ha(c->state), finding, host);
}

/* Reports one host's panicked and I/O-paused VMs, except those that are awaiting a restart. */
static void check_faults_on_host(const struct api_context *c, Skein__VmRecord *const *vms, size_t n,
                                 json_t *health)
{
    static const struct {
        Skein__VmFault fault;
        enum check check;
        const char *text;
    } kinds[] = {{HA_FAULT(PANIC), CHECK_VMS_PANICKED, "stopped by a kernel panic"},
                 {HA_FAULT(IO_ERROR), CHECK_VMS_IO_ERROR, "paused by an I/O error"}};

    const char *host = vms[0]->host;
    if (remembered_host(view_find(c->view, host), c->step->conf))
        return;
    for (size_t k = 0; k < ARRAY_SIZE(kinds); k++) {
        _cleanup_(vm_names_done) struct vm_names names = {0};
        for (size_t i = 0; i < n; i++)
            if (ha_get_vm_fault(vms[i]) == kinds[k].fault &&
                vms[i]->state != HA_RECORD(INTERRUPTED))
                vm_names_add(&names, vms[i]);
        if (names.n == 0)
            continue;
        json_t *message =
            json_sprintf("%zu %s on %s %s %s: %s", names.n, vm_lists_noun(names.n), host,
                         names.n == 1 ? "is" : "are", kinds[k].text, vm_names_text(&names));
        api_add_finding(health, kinds[k].check, host, message);
        health_set_extent(health, names.n);
    }
}

/* Reports the VMs that a cluster start cannot start until their host returns. */
static void check_start_on_host(const struct api_context *c, const char *host, json_t *health)
{
    if (start_hosts_judge(c->view, c->state, c->step, host) != START_HOST_AWAITED)
        return;
    Skein__VmRecord *const *listed = NULL;
    size_t n = ha_vms_of(state_ha(c->state), host, &listed);
    if (n == 0)
        return;
    _cleanup_(freep) Skein__VmRecord **vms = xmemdup(listed, n * sizeof(Skein__VmRecord *));
    vm_lists_sort(vms, n);
    _cleanup_(vm_names_done) struct vm_names names = {0};
    for (size_t i = 0; i < n; i++)
        if (state_vm_starts_with_cluster(c->state, vms[i]) && !desired_awaits_recovery(vms[i]) &&
            text_is(start_hosts_find_needed(vms[i]), host))
            vm_names_add(&names, vms[i]);
    if (names.n == 0)
        return;
    json_t *finding =
        health_finding(CHECK_START_WAITS, host,
                       json_sprintf("the cluster start waits for %s to start %zu %s: %s", host,
                                    names.n, vm_lists_noun(names.n), vm_names_text(&names)));
    if (host_record_phase(state_power(c->state, host)) == HOST_PHASE(STANDBY))
        json_object_set_new(finding, "remedy",
                            json_sprintf("run: %s", SHELL("skein host wake %s", host)));
    json_array_append_new(health, finding);
    health_set_extent(health, names.n);
}

/* ---- protection ---- */

struct coverage {
    size_t protected_vms;
    size_t unprotected_vms;     /* running and selected, but with an obstacle */
    struct vm_names unexpected; /* those of them that raise a warning */
};

static void coverage_done(struct coverage *coverage)
{
    vm_names_done(&coverage->unexpected);
}

static bool is_selected_but_unprotected(const Skein__VmRecord *vm)
{
    if (vm->protect || vm->state != HA_RECORD(RUNNING) || vm->obstacle == NULL)
        return false;
    return !text_is(vm->obstacle, HA_OBSTACLE_NOT_SELECTED) &&
           !text_is(vm->obstacle, HA_OBSTACLE_MANAGED);
}

/* A VM that has been on a local disk from the start is not expected to be protected. */
static bool is_local_by_design(const struct api_context *c, const Skein__VmRecord *vm)
{
    if (!text_is(vm->obstacle, HA_OBSTACLE_LOCAL_DISK) || vm->lost_protection)
        return false;
    /* A user has selected this VM by a tag. */
    return ha_consent(state_ha(c->state))->n_tags == 0;
}

static struct coverage count_coverage(const struct api_context *c)
{
    const struct ha *ha = state_ha(c->state);
    struct coverage coverage = {0};
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_consent(ha) != NULL ? ha_vms(ha, &vms) : 0;
    for (size_t i = 0; i < n_vms; i++) {
        coverage.protected_vms += vms[i]->protect != 0;
        if (!is_selected_but_unprotected(vms[i]))
            continue;
        coverage.unprotected_vms++;
        if (!is_local_by_design(c, vms[i]))
            vm_names_add(&coverage.unexpected, vms[i]);
    }
    return coverage;
}

/* Returns true if the cluster has VMs, but its tags select none of them. */
static bool selects_no_vm(const struct ha *ha)
{
    Skein__VmRecord *const *vms = NULL;
    bool has_unselected = false;
    for (size_t i = ha_vms(ha, &vms); i-- > 0;) {
        if (text_is(vms[i]->obstacle, HA_OBSTACLE_NOT_SELECTED))
            has_unselected = true;
        else if (!text_is(vms[i]->obstacle, HA_OBSTACLE_MANAGED))
            return false;
    }
    return has_unselected;
}

static void check_protection(const struct api_context *c, struct vm_names *unprotected,
                             json_t *health)
{
    const char *problem = c->reporter != NULL ? reporter_consent_problem(c->reporter) : NULL;
    size_t n = unprotected->n, voters = c->step->conf->n_voters;
    if (problem != NULL)
        api_add_finding(health, CHECK_HA_INEFFECTIVE, "", api_text(problem));
    else if (voters < 3)
        api_add_finding(
            health, CHECK_HA_UNPROTECTED, "",
            json_sprintf("the cluster has %zu of the 3 voters that it needs to restart VMs "
                         "after any host has failed",
                         voters));
    else if (n > 0) {
        api_add_finding(health, CHECK_HA_UNPROTECTED, "",
                        json_sprintf("%zu running %s not protected: %s", n,
                                     n == 1 ? "VM is" : "VMs are", vm_names_text(unprotected)));
        health_set_extent(health, n);
    } else if (selects_no_vm(state_ha(c->state))) {
        api_add_finding(health, CHECK_HA_UNPROTECTED, "",
                        json_string("no VM is protected, because none has a selected tag"));
    }
}

/* skein ha enable replaces all options, so the remedy repeats the current ones. Hosts report this
 * finding too, if their skein-hostd refuses the signature. */
static void add_options_to_remedies(const struct api_context *c, json_t *health)
{
    JSON_EACH (finding, health) {
        if (!json_path_equals(finding, "code", "SKEIN_HA_INEFFECTIVE"))
            continue;
        _cleanup_json_ json_t *consent = api_ha_consent_json(c);
        _cleanup_(freep) char *command = ha_options_build_command(consent);
        json_object_set_new(finding, "remedy", json_sprintf("as an admin, run: %s", command));
    }
}

void api_put_ha(const struct api_context *c, json_t *status, json_t *health)
{
    const struct ha *ha = state_ha(c->state);
    Skein__VmRecord *const *vms;
    size_t unproven = 0;
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(ha, &hosts);
    for (size_t i = 0; i < n_hosts; i++) {
        Skein__HostRecord *host = hosts[i];
        if (ha_is_lost(host) && !ha_is_proven_lost(host))
            unproven += check_loss(c, host, health);
    }
    api_check_vms_that_should_run(c, health);
    dead_host_add_remedies(ha, health);
    for (size_t i = 0; i < n_hosts; i++) {
        check_vms_in_maintenance(c, hosts[i]->host, health);
        check_returned_host(c, hosts[i], health);
    }
    name_vms_of_silent_hosts(ha, health);
    vm_lists_check_by_host(c, ha_list_faulty_vms, check_faults_on_host, health);
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    if (power != NULL && power->stage == POWER_STAGE(STARTING))
        FOR_EACH_VIEW_HOST (h, c->view)
            check_start_on_host(c, h->name, health);
    _cleanup_(coverage_done) struct coverage coverage = count_coverage(c);
    if (ha_consent(ha) != NULL) {
        check_protection(c, &coverage.unexpected, health);
        add_options_to_remedies(c, health);
    }
    if (ha_is_full(ha))
        api_add_finding(health, CHECK_INVENTORY_FULL, "",
                        json_sprintf("the VM inventory is full with %zu VMs; "
                                     "further VMs are not recorded or protected",
                                     ha_vms(ha, &vms)));
    json_object_set_new(status, "ha",
                        json_pack("{s:b, s:I, s:I, s:I, s:I}", "enabled", ha_consent(ha) != NULL,
                                  "on_lost_hosts", (json_int_t)unproven, "protected",
                                  (json_int_t)coverage.protected_vms, "unprotected",
                                  (json_int_t)coverage.unprotected_vms, "down",
                                  (json_int_t)ha_down_vms(ha, &vms)));
    api_add_ha_risk_findings(c, json_object_get(status, "ha"), health);
}

void api_ha_metrics(const struct api_context *c, struct buf *b)
{
    const struct ha *ha = state_ha(c->state);
    Skein__VmRecord *const *vms;
    size_t unproven = 0;
    if (!step_votes(c->step->conf, c->step->conf->host))
        return;
    _cleanup_(coverage_done) struct coverage coverage = count_coverage(c);
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(ha, &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        unproven += ha_is_lost(hosts[i]) && !ha_is_proven_lost(hosts[i]);

    const struct {
        const char *name, *help;
        size_t value;
    } gauges[] = {
        {"skein_inventory_vms", "Number of VMs in the inventory. Only voters report this metric.",
         ha_vms(ha, &vms)},
        {"skein_inventory_definition_bytes",
         "Size of the stored VM definitions. Only voters report this metric.",
         ha_definition_bytes(ha)},
        {"skein_vms_down",
         "Number of VMs that stopped without a shutdown and are not running again. Only voters "
         "report this metric.",
         ha_down_vms(ha, &vms)},
        {"skein_ha_enabled", "1 if high availability is enabled. Only voters report this metric.",
         ha_consent(ha) != NULL},
        {"skein_ha_protected_vms", "Number of protected VMs. Only voters report this metric.",
         coverage.protected_vms},
        {"skein_ha_unprotected_vms",
         "Number of running VMs that are selected for high availability but cannot be protected. "
         "Only voters report this metric.",
         coverage.unprotected_vms},
        {"skein_ha_unproven_losses",
         "Number of lost hosts that are not proven to be off. Only voters report this metric.",
         unproven},
    };

    for (size_t i = 0; i < ARRAY_SIZE(gauges); i++)
        metrics_single(b, gauges[i].name, "gauge", gauges[i].help, (double)gauges[i].value);
    api_write_ha_risk_metrics(c, b);
}
