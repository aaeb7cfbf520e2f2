/* view_host.c - the queries of view.h that read only one host's reports. */
#include <stdio.h>

#include "agent/core/fleet/view_priv.h"
#include "proto/base/texts.h"
#include "proto/json_write.h"

/* ---- the contact ---- */

bool view_has_connection(const struct view_host *host)
{
    return evidence_of(host)->linked;
}

bool view_linked(const struct view_host *host)
{
    return view_has_connection(host) && !host->evidence->mute;
}

enum host_contact view_contact(const struct view_host *host)
{
    const struct host_evidence *e = evidence_of(host);
    /* A new link shows that a host is back, before the mesh has heard of that. */
    if (e->own || view_linked(host))
        return CONTACT_UP;
    if (!e->member)
        return CONTACT_NONE;
    if (e->gone)
        return CONTACT_LOST;
    return e->suspected ? CONTACT_SUSPECTED : CONTACT_UP;
}

bool view_reachable(const struct view_host *host)
{
    return view_contact(host) == CONTACT_UP;
}

bool view_is_own(const struct view_host *host)
{
    return evidence_of(host)->own;
}

bool view_is_member(const struct view_host *host)
{
    return evidence_of(host)->member;
}

bool view_is_undisputed_member(const struct view_host *host)
{
    const struct host_evidence *e = evidence_of(host);
    return e->member && !e->suspected && !e->cloned;
}

bool view_is_cloned(const struct view_host *host)
{
    return evidence_of(host)->cloned;
}

bool view_is_revoked(const struct view_host *host)
{
    return evidence_of(host)->revoked;
}

bool view_agent_was_stopped(const struct view_host *host)
{
    return evidence_of(host)->left;
}

void view_put_contact(const struct view_host *host, json_t *object)
{
    const struct host_evidence *e = evidence_of(host);
    json_put_flag(object, "linked", e->own || e->linked);
    json_put_flag(object, "alive", e->own || (e->member && !e->gone));
    json_put_flag(object, "suspected", e->suspected);
}

/* ---- ages ---- */

msec view_silence(const struct view_host *host, struct moment now)
{
    const struct host_evidence *e = evidence_of(host);
    msec newest = MAX(e->summary_mono, e->detail_mono);
    if (newest == 0 && e->heard_wall == 0)
        return -1;
    return MAX(newest != 0 ? now.mono - newest : now.wall - e->heard_wall, (msec)0);
}

bool view_was_heard_within(const struct view_host *host, struct moment now, msec max_age)
{
    return evidence_of(host)->summary_mono != 0 && view_silence(host, now) <= max_age;
}

msec view_get_last_sign_of_life(const struct view_host *host)
{
    return MAX(evidence_of(host)->summary_mono, evidence_of(host)->capability_mono);
}

msec view_time_since(const struct view_host *host, enum view_event event, struct moment now)
{
    const struct host_evidence *e = evidence_of(host);
    const msec times[] = {
        [VIEW_ADDED] = e->added_mono,
        [VIEW_STARTED] = e->started_mono,
        [VIEW_LINK_CHANGED] = e->link_changed_mono,
        [VIEW_LISTED_VMS] = e->detail_mono,
        [VIEW_DESCRIBED] = e->capability_mono,
    };
    return times[event] != 0 ? now.mono - times[event] : VIEW_NEVER;
}

struct view_revisions view_get_revisions(const struct view_host *host)
{
    return evidence_of(host)->revisions;
}

/* ---- the list of VMs ---- */

bool view_has_list(const struct view_host *host)
{
    return evidence_of(host)->detail_mono != 0;
}

bool view_list_is_partial(const struct view_host *host)
{
    return evidence_of(host)->has_partial_list;
}

bool view_vm_is_running(const struct view_host *host, size_t i)
{
    return host->evidence->runs_since[i] != 0;
}

msec view_vm_runs_since(const struct view_host *host, size_t i)
{
    return host->evidence->runs_since[i];
}

msec view_time_running_together(const struct view_host *a, size_t i, const struct view_host *b,
                                size_t k)
{
    return MIN(a->evidence->detail_mono, b->evidence->detail_mono) -
           MAX(a->evidence->runs_since[i], b->evidence->runs_since[k]);
}

/* ---- other facts ---- */

bool view_had_cpu_temperature(const struct view_host *host)
{
    return evidence_of(host)->had_cpu_temperature;
}

bool view_had_inlet_temperature(const struct view_host *host)
{
    return evidence_of(host)->had_inlet_temperature;
}

uint64_t view_store(const struct view_host *host)
{
    const Skein__HostCapability *c = host != NULL ? host->capability : NULL;
    return c != NULL && c->has_store ? c->store : 0;
}

bool view_lost_store(const struct view_host *host, const struct group_voter *voter)
{
    uint64_t store = view_store(host);
    bool heard = host != NULL && host->summary != NULL && host->summary->has_voters;
    return heard && view_reachable(host) && store != 0 && voter->store != 0 &&
           store != voter->store;
}

const Skein__VmDetail *view_active_vm(const struct view_host *host)
{
    for (size_t i = 0; i < host->n_vms; i++)
        if (host->vms[i]->state != SKEIN__VM_STATE__VM_STOPPED &&
            host->vms[i]->state != SKEIN__VM_STATE__VM_CRASHED)
            return host->vms[i];
    return NULL;
}

void view_set_way(struct hv_move *move, const char *address, const char *ports)
{
    snprintf(move->migration_address, sizeof move->migration_address, "%s", or_empty(address));
    snprintf(move->migration_ports, sizeof move->migration_ports, "%s", or_empty(ports));
}

void view_find_way(const struct view *view, struct hv_move *move)
{
    const struct view_host *to = view_find(view, move->to);
    if (to != NULL && to->capability != NULL)
        view_set_way(move, to->capability->migration_address, to->capability->migration_ports);
}
