/* cluster_progress.c - the progress of a cluster shutdown or start (cluster_power.c). */
#include "agent/core/ha/whole.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/leader_progress.h"
#include "agent/core/leader/shutdown_proof.h"
#include "agent/core/leader/start_hosts.h"
#include "agent/core/state/cluster.h"
#include "proto/json_read.h"

static void get_noted_progress(const struct leader *d, const Skein__ClusterPower *power,
                               struct progress *ret)
{
    if (d->cluster_power.index != power->index || d->cluster_power.look_at <= d->term->began)
        progress_set(ret, PROGRESS_UNCONFIRMED, NULL, "the leader waits for the hosts' reports");
    else
        *ret = d->cluster_power.progress;
}

/* ---- shutdown ---- */

static void describe_unconfirmed_host(const struct progress_context *c, const char *host,
                                      const char *reason, struct progress *ret)
{
    enum progress_code code = PROGRESS_UNCONFIRMED;
    if (progress_check_host(c, host, ret))
        code = ret->code;
    progress_set(ret, code, host, "%s has not confirmed that its VMs have stopped (%s)", host,
                 reason);
    if (code == PROGRESS_HOST_SILENT)
        ret->remedy = "leave the storage on, and start the agent on HOST; if the host is off, run: "
                      "skein ha confirm HOST";
}

void leader_note_shutdown_progress(struct leader *d, const struct progress_context *c,
                                   const json_t *unconfirmed)
{
    struct progress *ret = &d->cluster_power.progress;
    struct progress_names vms = {0};
    Skein__VmRecord *const *records;
    for (size_t i = 0, n = ha_vms(state_ha(c->state), &records); i < n; i++) {
        const Skein__VmRecord *vm = records[i];
        if (vm->n_holders == 0 || shutdown_proof_has_crashed(vm, vm->host))
            continue;
        if (json_object_get(unconfirmed, vm->host) != NULL &&
            progress_judge_host(c, vm->host) == CONDITION_CURRENT)
            progress_add_name(&vms, vm->name);
    }
    if (vms.n > 0) {
        progress_set(ret, PROGRESS_GUESTS, NULL, "VMs that have not stopped (%zu): %s", vms.n,
                     vms.text);
        return;
    }
    progress_set(ret, PROGRESS_STARTING, NULL, "all VMs have stopped");
    JSON_EACH_MEMBER (host, reason, unconfirmed) {
        struct progress of_host;
        describe_unconfirmed_host(c, host, json_string_value(reason), &of_host);
        if (ret->code == PROGRESS_STARTING || progress_precedes(&of_host, ret))
            *ret = of_host;
    }
}

static void describe_shutdown_end(const struct leader *d, const struct progress_context *c,
                                  const Skein__ClusterPower *power, struct progress *ret)
{
    struct progress_names hosts = {0};
    /* Only a forced shutdown ends without the confirmations of all hosts. */
    _cleanup_json_ json_t *unconfirmed =
        power->force ? shutdown_proof_list_unconfirmed_hosts(d, c->s, c->view, c->state) : NULL;
    JSON_EACH_MEMBER (host, reason, unconfirmed)
        progress_add_name(&hosts, host);
    if (hosts.n == 0) {
        progress_set(ret, PROGRESS_DONE, NULL, "the cluster is down");
        return;
    }
    progress_set(ret, PROGRESS_INCOMPLETE, NULL,
                 "the shutdown has ended, but VMs may still be running on: %s", hosts.text);
    ret->remedy = "before you shut down the storage, check that these hosts are off";
}

void leader_get_shutdown_progress(const struct leader *d, const struct progress_context *c,
                                  struct progress *ret)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    if (!state_cluster_is_shut_down(c->state))
        progress_set(ret, PROGRESS_NOT_ORDERED, NULL,
                     "a user has cancelled the shutdown with skein cluster start, or none was "
                     "ordered");
    else if (power->stage == POWER_STAGE(DOWN))
        describe_shutdown_end(d, c, power, ret);
    else
        get_noted_progress(d, power, ret);
}

/* ---- start ---- */

/* Examples are an I/O error, because the storage is not back yet, and a broken migration. */
static bool is_paused_by_fault(const struct progress_context *c, const Skein__VmRecord *vm)
{
    const Skein__VmDetail *seen = NULL;
    if (reports_find_vm(view_find(c->view, vm->host), c->s, vm->uuid, REPORTS_ANY_TIME, &seen) !=
        TRI_YES)
        return false;
    return seen->state == SKEIN__VM_STATE__VM_PAUSED && !seen->paused_by_user;
}

/* The start does not wait for a silent host in maintenance, where the VM may have stopped. */
static bool is_on_written_off_host(const struct progress_context *c, const Skein__VmRecord *vm)
{
    return vm->state == HA_RECORD(RUNNING) &&
           start_hosts_judge(c->view, c->state, c->s, vm->host) == START_HOST_WRITTEN_OFF;
}

/* A protected VM that is down is restarted, whether or not the shutdown has stopped it. */
static void describe_start(const struct progress_context *c, struct progress *ret)
{
    struct progress_names starting = {0}, down = {0}, unknown = {0}, crashed = {0}, paused = {0};
    struct progress_names missing = {0};
    const char *absent_host = NULL;
    bool can_start_any = false;
    Skein__VmRecord *const *records;
    for (size_t i = 0, n = ha_vms(state_ha(c->state), &records); i < n; i++) {
        const Skein__VmRecord *vm = records[i];
        if (vm->missing && vm->state == HA_RECORD(CRASHED)) { /* only an operator restarts it */
            progress_add_name(&missing, vm->name);
            continue;
        }
        if (desired_get_turn(vm) == CLUSTER_TURN(NONE) && !(ha_vm_is_down(vm) && vm->protect)) {
            if (ha_vm_is_down(vm))
                progress_add_name(&down, vm->name);
            else if (is_on_written_off_host(c, vm))
                progress_add_name(&unknown, vm->name);
            else if (shutdown_proof_has_crashed(vm, vm->host))
                progress_add_name(&crashed, vm->name);
            else if (is_paused_by_fault(c, vm))
                progress_add_name(&paused, vm->name);
            continue;
        }
        progress_add_name(&starting, vm->name);
        const char *host = start_hosts_find_needed(vm);
        if (vm->protect || progress_judge_host(c, host) == CONDITION_CURRENT)
            can_start_any = true;
        else
            absent_host = host;
    }

    if (starting.n > 0) {
        bool waits_for_host = !can_start_any && progress_check_host(c, absent_host, ret);
        if (!waits_for_host)
            progress_set(ret, PROGRESS_GUESTS, NULL, "VMs that have not started yet (%zu): %s",
                         starting.n, starting.text);
    } else if (state_get_cluster_shutdown_or_start(c->state) != NULL) {
        progress_set(ret, PROGRESS_STARTING, NULL, "the cluster start is about to end");
    } else if (down.n > 0) {
        progress_set(ret, PROGRESS_INCOMPLETE, NULL,
                     "the cluster has started, but unprotected VMs are still down (%zu): %s",
                     down.n, down.text);
        ret->remedy = "start them with skein vm start, or run: skein ha acknowledge";
    } else if (missing.n > 0) {
        progress_set(ret, PROGRESS_INCOMPLETE, NULL,
                     "the cluster has started, but VMs are no longer defined on any host (%zu): %s",
                     missing.n, missing.text);
        ret->remedy = "if they were deleted, run: skein ha acknowledge --force VM";
    } else if (unknown.n > 0) {
        progress_set(ret, PROGRESS_INCOMPLETE, NULL,
                     "the cluster has started, but VMs on hosts that do not report may be down "
                     "(%zu): %s",
                     unknown.n, unknown.text);
        ret->remedy = "bring their hosts back; skein status names the hosts";
    } else if (crashed.n > 0) {
        progress_set(ret, PROGRESS_INCOMPLETE, NULL,
                     "the cluster has started, but VMs are stopped by a kernel panic (%zu): %s",
                     crashed.n, crashed.text);
    } else if (paused.n > 0) { /* not final, because a start or a migration also pauses a VM */
        progress_set(ret, PROGRESS_GUESTS, NULL, "VMs that are paused (%zu): %s", paused.n,
                     paused.text);
    } else {
        progress_set(ret, PROGRESS_DONE, NULL, "the cluster has started");
    }
}

void leader_note_start_progress(struct leader *d, const struct progress_context *c)
{
    describe_start(c, &d->cluster_power.progress);
}

void leader_get_start_progress(const struct leader *d, const struct progress_context *c,
                               struct progress *ret)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(c->state);
    if (state_cluster_is_shut_down(c->state))
        progress_set(ret, PROGRESS_NOT_ORDERED, NULL, "a user has shut the cluster down");
    else if (power != NULL)
        get_noted_progress(d, power, ret);
    else
        describe_start(c, ret);
}
