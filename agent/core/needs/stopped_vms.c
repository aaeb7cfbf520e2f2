#include "agent/core/needs/stopped_vms.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/needs/stopped_vms_0_7.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/hosts.h"
#include "proto/json_read.h"

#define RELEASE_KEY "release"
#define RELEASES_MAX 500   /* in one log entry */
#define DEAD_HOST_MS 30000 /* outlasts a restart of the host's agent */

struct releases {
    Skein__VmRelease items[RELEASES_MAX], *pointers[RELEASES_MAX];
    size_t n;
};

static void add_release(struct releases *list, const Skein__VmRecord *vm, const char *policy,
                        bool is_final)
{
    if (list->n == RELEASES_MAX)
        return;
    Skein__VmRelease *release = &list->items[list->n];
    skein__vm_release__init(release);
    release->uuid = vm->uuid;
    release->policy = (char *)policy;
    CODEC_SET(release, changed_ms, vm->desired->changed_ms);
    if (is_final)
        CODEC_SET(release, is_final, 1);
    list->pointers[list->n++] = release;
}

static void propose_releases(struct term *term, struct step *s, const char *key,
                             struct releases *list)
{
    Skein__VmReleases m = SKEIN__VM_RELEASES__INIT;
    m.vms = list->pointers;
    m.n_vms = list->n;
    if (m.n_vms > 0 && !term_is_busy(term, key))
        term_propose(term, s, key, LEADER_ENTRY(RELEASES, releases, &m));
}

/* Returns true if the guest has ignored the request to shut down, or has started again unnoticed.
 */
static bool still_runs(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    const Skein__DesiredState *stop = vm->desired;
    if (term_is_recent(pass->s, (msec)stop->changed_ms, stop->confirmed ? 0 : LATE_SHUTDOWN_MS))
        return false;
    if (!ha_vm_runs_on_its_host(vm))
        return false;
    msec since = reports_since_wall(pass->s, (msec)stop->changed_ms);
    return reports_has_active_vm(view_find(pass->view, vm->host), pass->s, vm->uuid, since) ==
           TRI_YES;
}

static bool is_host_dead(const struct needs_pass *pass, const char *name)
{
    enum host_condition condition = reports_judge_by_name(pass->view, pass->state, pass->s, name);
    if (condition == CONDITION_ASLEEP) {
        const Skein__HostPower *power = state_power(pass->state, name);
        return power != NULL && power->wake_failed_ms != 0;
    }
    if (condition != CONDITION_UNREACHABLE)
        return condition == CONDITION_OFF;
    const struct view_host *host = view_find(pass->view, name);
    msec silence = host != NULL ? view_silence(host, pass->s->now) : -1;
    if (silence < 0)
        silence = pass->s->now.mono - pass->needs->term->began;
    return silence >= timer_period(&pass->s->now, DEAD_HOST_MS);
}

/* Returns true if only high availability can start the VM. That needs no proof that the host is
 * off, because its start gate refuses a protected VM of which it is no holder. */
static bool needs_recovery(const struct needs_pass *pass, const Skein__VmRecord *vm)
{
    struct err ignored;
    if (!vm->protect || vm->n_holders > 0 || vm->missing || !is_host_dead(pass, vm->host))
        return false;
    /* A restart would override the hold. */
    if (admin_hold(state_admin(pass->state), vm->uuid, pass->s->now.wall) != NULL)
        return false;
    return disk_move_check_restart(pass->state, vm, &ignored) == 0;
}

void needs_release_stopped_vms(struct needs_pass *pass)
{
    struct releases list;
    if (state_cluster_version(pass->state) < CLUSTER_VERSION_0_8) {
        needs_0_7_forget_stopped_vms(pass);
        return;
    }
    list.n = 0;
    for (struct governed_cursor at = {0}; state_next_governed_vm(pass->state, &at);) {
        if (!desired_is_stopped_by_skein(&at.desired) && !desired_is_stopping(&at.desired))
            continue;
        bool is_due = state_stop_has_ended(pass->state, &at.desired);
        if (still_runs(pass, at.vm) || (is_due && needs_recovery(pass, at.vm)))
            add_release(&list, at.vm, NULL, false);
    }
    propose_releases(pass->needs->term, pass->s, RELEASE_KEY, &list);
}

void needs_release_for_policy(struct needs_pass *pass, const char *policy, const json_t *uuids)
{
    struct releases list;
    char key[LEADER_KEY_SIZE];
    if (state_cluster_version(pass->state) < CLUSTER_VERSION_0_8)
        return;
    list.n = 0;
    JSON_EACH (item, uuids) {
        const char *uuid = text_or(item, "retire", or_empty(json_string_value(item)));
        const Skein__VmRecord *vm = ha_vm(state_ha(pass->state), uuid);
        if (vm == NULL)
            continue;
        const Skein__DesiredState *desired = vm->desired;
        bool is_stopped = text_is(desired_get_policy(desired), policy);
        if (json_is_object(item)) {
            if (is_stopped)
                add_release(&list, vm, policy, true);
            continue;
        }
        if (is_stopped ? needs_recovery(pass, vm)
                       : texts_contain_n(desired->overrides, desired->n_overrides, policy))
            add_release(&list, vm, policy, false);
    }
    snprintf(key, sizeof key, RELEASE_KEY " %s", policy);
    propose_releases(pass->needs->term, pass->s, key, &list);
}
