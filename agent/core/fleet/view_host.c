/* view_host.c - the queries of view.h that read only one host's reports. */
#include <stdio.h>

#include "agent/core/fleet/view.h"
#include "proto/base/texts.h"

bool view_linked(const struct view_host *host)
{
    return host->linked && !host->mute;
}

bool view_reachable(const struct view_host *host)
{
    return host->own || view_linked(host) || (host->member && !host->gone && !host->suspected);
}

bool view_has_woken(const struct view_host *host)
{
    if (host == NULL || host->gone || host->summary == NULL)
        return false;
    bool is_booting = host->summary->has_hypervisor_ok && !host->summary->hypervisor_ok;
    return host->summary->state != SKEIN__HOST_STATE__HOST_STANDBY && !is_booting;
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

msec view_silence(const struct view_host *host, struct moment now)
{
    msec newest = MAX(host->summary_mono, host->detail_mono);
    if (newest == 0 && host->heard_wall == 0)
        return -1;
    return MAX(newest != 0 ? now.mono - newest : now.wall - host->heard_wall, (msec)0);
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

bool view_fresh(const struct view_host *host, struct moment now, msec max_age)
{
    msec newest = MAX(host->summary_mono, host->detail_mono);
    return newest != 0 && now.mono - newest <= max_age;
}
