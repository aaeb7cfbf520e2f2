#include "agent/core/api/should_run.h"

#include "agent/core/api/ha.h"
#include "agent/core/api/vm_lists.h"
#include "agent/core/ha/whole.h"
#include "agent/core/leader/start_hosts.h"
#include "agent/core/needs/needs.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/desired.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define FINDINGS_MAX 20 /* one failed storage server can keep hundreds of VMs from starting */
#define CLUSTER_START_MS 45000 /* after its turn, by when a VM has usually started */

/* The usual remedy of the last finding is to start the VM, which needs a definition. */
static void advise_for_missing_vm(json_t *health, const Skein__VmRecord *vm)
{
    json_t *finding = json_array_get(health, json_array_size(health) - 1);
    const char *name = shell_choose_vm_name_or_uuid(vm->name, vm->uuid);
    json_object_set_new(
        finding, "remedy",
        json_sprintf("if %s was deleted, run: %s; otherwise define it again, and %s", vm->name,
                     SHELL("skein ha acknowledge --force %s", name), text_of(finding, "remedy")));
}

/* One finding for the n VMs of one host. */
static void check_down_on_host(const struct api_context *c, Skein__VmRecord *const *vms, size_t n,
                               json_t *health)
{
    _cleanup_(vm_names_done) struct vm_names names = {0};
    struct err waits = {0}, err;
    const Skein__VmRecord *failed = NULL;
    size_t crashed = 0, missing = 0, restarting = 0;
    for (size_t i = 0; i < n; i++) {
        bool is_waiting = api_ha_restart_is_blocked(c, vms[i], &err);
        vm_names_add(&names, vms[i]);
        if (vms[i]->missing)
            missing++;
        else
            crashed += vms[i]->state == HA_RECORD(CRASHED) && !ha_vm_is_missing(vms[i]);
        restarting += vms[i]->protect && !is_waiting;
        if (is_waiting && waits.code == ERR_OK)
            waits = err;
        if (desired_awaits_own_host(vms[i]) && vms[i]->desired->failed_starts > 0)
            failed = vms[i];
    }
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "%zu %s that ran on %s %s down: %s", n, vm_lists_noun(n), vms[0]->host,
             n == 1 ? "is" : "are", vm_names_text(&names));
    if (crashed > 0)
        buf_addf(&text, "; %zu crashed", crashed);
    if (missing > 0)
        buf_addf(&text,
                 "; %zu no longer defined on any host (if a VM was deleted or has left the "
                 "cluster, run: skein ha acknowledge --force VM)",
                 missing);
    /* Only the leader knows whether the VMs can restart, so other hosts do not promise it. */
    if (restarting > 0 && (c->duty == NULL || !leader_leads(c->duty)))
        buf_addf(&text, "; %zu not restarted yet (see skein ha status)", restarting);
    else if (restarting > 0)
        buf_addf(&text, "; Skein is restarting %zu (see skein ha status)", restarting);
    if (waits.code != ERR_OK)
        buf_addf(&text, "; %s", waits.msg);
    if (failed != NULL)
        buf_addf(&text, "; the start of %s has failed, and is repeated: %s", failed->name,
                 or_empty(failed->desired->failure));
    api_add_finding(health, CHECK_VMS_DOWN, vms[0]->host, api_text(text.data));
    health_set_extent(health, n);
    if (missing == n)
        advise_for_missing_vm(health, vms[0]);
}

/* Returns what keeps the VM from starting, which the caller frees, or NULL. */
static char *find_fault(const Skein__VmRecord *vm, const Skein__DesiredState *stop)
{
    if (vm->missing)
        return xstrdup("it is no longer defined on any host");
    if (stop->failed_starts > 0)
        return xasprintf("its start has failed: %s", or_empty(stop->failure));
    return NULL;
}

static void check_stopped_vms(const struct api_context *c, json_t *health)
{
    struct governed_cursor at = {0};
    for (size_t n = 0; n < FINDINGS_MAX && state_next_governed_vm(c->state, &at);) {
        if (!desired_is_stopped_by_skein(&at.desired))
            continue;
        _cleanup_(freep) char *fault = find_fault(at.vm, &at.desired);
        if (fault == NULL)
            continue;
        _cleanup_(freep) char *text =
            xasprintf("%s %s shut down VM %s, and %s",
                      at.desired.source == DECIDED_BY(POLICY) ? "policy" : "the drain of",
                      at.desired.by, at.vm->name, fault);
        api_add_finding(health, CHECK_VM_NOT_STARTED, at.vm->name, api_text(text));
        if (at.vm->missing)
            advise_for_missing_vm(health, at.vm);
        n++;
    }
}

/* A host that is away has its own finding, and so has a protected VM. */
static void check_cluster_start_on_host(const struct api_context *c, Skein__VmRecord *const *vms,
                                        size_t n, json_t *health)
{
    _cleanup_(vm_names_done) struct vm_names names = {0};
    const char *host = vms[0]->host;
    if (start_hosts_judge(c->view, c->state, c->step, host) != START_HOST_READY)
        return;
    for (size_t i = 0; i < n; i++) {
        if (vms[i]->protect || vms[i]->n_holders > 0 || ha_vm_is_down(vms[i]))
            continue;
        const Skein__DesiredState desired = desired_of(vms[i]);
        if (desired.turn == CLUSTER_TURN(START) &&
            sat_sub(c->step->now.wall, (msec)desired.changed_ms) >= CLUSTER_START_MS)
            vm_names_add(&names, vms[i]);
    }
    if (names.n > 0)
        api_add_finding(health, CHECK_VM_NOT_STARTED, host,
                        json_sprintf("the cluster start has not started %zu %s on %s yet: %s; for "
                                     "the cause, read the log of that host's agent",
                                     names.n, vm_lists_noun(names.n), host, vm_names_text(&names)));
}

/* While hosts boot for the starts, the VMs that found no host are only waiting. */
static void check_planning(const struct api_context *c, json_t *health)
{
    const char *obstacle = c->duty != NULL ? leader_get_needs(c->duty)->start_obstacle : NULL;
    if (obstacle != NULL && state_find_plan_waking_for_starts(c->state) == NULL)
        api_add_finding(health, CHECK_VM_NOT_STARTED, "", api_text(obstacle));
}

void api_check_vms_that_should_run(const struct api_context *c, json_t *health)
{
    vm_lists_check_by_host(c, ha_down_vms, check_down_on_host, health);
    check_stopped_vms(c, health);
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    if (power != NULL && power->stage == POWER_STAGE(STARTING))
        vm_lists_check_by_host(c, ha_vms, check_cluster_start_on_host, health);
    check_planning(c, health);
}
