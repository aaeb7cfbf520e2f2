/* leader/origins.c - records for skein history what happens without a plan: migrations outside
 * Skein, and deletions of kept copies. */
#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/timeline.h"
#include "agent/core/state/version.h"
#include "proto/base/tidy.h"

#define MANUAL_MOVES_MS 2000 /* between two searches; a host samples its VMs every 3 s */
#define VM_HOSTS_SPARE 1000  /* entries of deleted VMs that may accumulate */

/* source: the host on which the VM was last seen; NULL if this leader has not seen it before. */
static void propose_manual_move(struct leader *d, struct step *s, const Skein__VmDetail *vm,
                                const char *source, const char *destination)
{
    Skein__TimelineRecord record = SKEIN__TIMELINE_RECORD__INIT;
    char key[LEADER_KEY_SIZE];
    snprintf(key, sizeof key, "manual move %.40s", vm->uuid);
    if (term_is_busy(d->term, key) || !term_has_room_for_routine_entry(d->term))
        return;
    CODEC_SET(&record, at_ms, vm->manual_move_ms);
    record.vm = vm->name;
    record.uuid = vm->uuid;
    record.host = source != NULL && strcmp(source, destination) != 0 ? (char *)source : NULL;
    record.to = (char *)destination;
    term_propose(d->term, s, key, LEADER_ENTRY(MANUAL_MOVE, manual_move, &record));
}

static void look_at_vm(struct leader *d, struct step *s, const struct state *state,
                       const char *host, const Skein__VmDetail *vm)
{
    const char *before = json_string_value(json_object_get(d->vm_hosts, vm->uuid));
    const Skein__TimelineRecord *known = timeline_manual_move(state_timeline(state), vm->uuid);
    if (vm->manual_move_ms > (known != NULL ? known->at_ms : 0))
        propose_manual_move(d, s, vm, before, host);
    else if (before == NULL || strcmp(before, host) != 0)
        json_object_set_new(d->vm_hosts, vm->uuid, json_string(host));
}

/* Proposes the deletions that follow the last recorded one. A host that no longer lists that one
 * has made all of its deletions later. */
static void propose_deleted_copies(struct leader *d, struct step *s, const struct state *state,
                                   const struct view_host *host)
{
    const Skein__HostCapability *cap = host->capability;
    if (cap == NULL || cap->n_deleted_copies == 0)
        return;
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8)
        return;
    uint64_t recorded_ms = timeline_get_last_deletion(state_timeline(state), host->name);
    size_t first = cap->n_deleted_copies;
    while (first > 0 && cap->deleted_copies[first - 1]->at_ms != recorded_ms)
        first--;
    if (first == cap->n_deleted_copies)
        return;
    char key[LEADER_KEY_SIZE];
    snprintf(key, sizeof key, "deleted copies %.40s", host->name);
    if (term_is_busy(d->term, key) || !term_has_room_for_routine_entry(d->term))
        return;
    Skein__DeletedCopies deleted = SKEIN__DELETED_COPIES__INIT;
    deleted.host = (char *)host->name;
    deleted.copies = cap->deleted_copies + first;
    deleted.n_copies = cap->n_deleted_copies - first;
    term_propose(d->term, s, key, LEADER_ENTRY(DELETED_COPIES, deleted_copies, &deleted));
}

void leader_record_unplanned(struct leader *d, struct step *s, const struct view *view,
                             const struct state *state)
{
    size_t n_vms = 0;
    if (s->now.mono < d->manual_moves_at)
        return;
    msec last_search = d->manual_moves_at - MANUAL_MOVES_MS;
    d->manual_moves_at = s->now.mono + MANUAL_MOVES_MS;
    if (d->vm_hosts == NULL)
        d->vm_hosts = json_object();
    if (json_object_size(d->vm_hosts) == 0)
        last_search = 0;
    FOR_EACH_VIEW_HOST (h, view) {
        bool current = reports_are_current(h, s);
        bool has_new_report =
            view_time_since(h, VIEW_LISTED_VMS, s->now) <= s->now.mono - last_search;
        n_vms += h->n_vms;
        if (current)
            propose_deleted_copies(d, s, state, h);
        for (size_t k = 0; current && k < h->n_vms; k++)
            if (view_vm_is_running(h, k) && (has_new_report || h->vms[k]->manual_move_ms != 0))
                look_at_vm(d, s, state, h->name, h->vms[k]);
    }
    if (json_object_size(d->vm_hosts) > n_vms + VM_HOSTS_SPARE)
        json_object_clear(d->vm_hosts);
}
