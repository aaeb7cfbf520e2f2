#include "agent/core/model/connectivity.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/model/reported.h"
#include "agent/core/model/silent_moves.h"
#include "planner/core/model/network.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

const Skein__HostNetwork *connectivity_find(const Skein__HostCapability *cap, const char *name)
{
    for (size_t i = 0; cap != NULL && i < cap->n_connectivity; i++)
        if (text_is(cap->connectivity[i]->name, name))
            return cap->connectivity[i];
    return NULL;
}

bool connectivity_ends_at_host(const Skein__HostNetwork *network)
{
    return network_ends_at_host(network_parse_forward(network->forward),
                                network_parse_uplink(network->uplink));
}

bool connectivity_differs(const Skein__HostCapability *a, const Skein__HostCapability *b)
{
    if (a == NULL || b == NULL)
        return false;
    if (a->n_connectivity != b->n_connectivity || a->n_silent_guests != b->n_silent_guests)
        return true;
    for (size_t i = 0; i < a->n_connectivity; i++)
        if (!codec_equal(&a->connectivity[i]->base, &b->connectivity[i]->base))
            return true;
    return false;
}

const Skein__VmDetail *connectivity_silent_vm(const struct view *view,
                                              const Skein__SilentGuest *guest, msec wall)
{
    if (guest->host == NULL || guest->uuid == NULL ||
        sat_sub(wall, (msec)guest->since_ms) > CONNECTIVITY_SILENCE_MS)
        return NULL;
    const Skein__VmDetail *vm;
    if (reports_recall_vm(view_find(view, guest->host), guest->uuid, &vm) != TRI_YES)
        return NULL;
    if (vm->name == NULL || vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return NULL;
    return vm;
}

bool connectivity_is_reported_silent(const struct view_host *source, const struct view *view,
                                     const char *uuid, msec wall)
{
    const Skein__HostCapability *cap = source != NULL ? source->capability : NULL;
    for (size_t i = 0; cap != NULL && i < cap->n_silent_guests; i++)
        if (text_is(cap->silent_guests[i]->uuid, uuid) &&
            connectivity_silent_vm(view, cap->silent_guests[i], wall) != NULL)
            return true;
    return false;
}

static void mark_networks(struct fleet_model *fleet, struct model_host *host,
                          const Skein__VmDetail *vm)
{
    for (size_t i = 0; host != NULL && i < vm->n_networks; i++) {
        if (vm->networks[i][0] == '\0')
            continue;
        struct model_network *network =
            FIND_BY_TEXT(host->connectivity, host->n_connectivity, name, vm->networks[i]);
        if (network == NULL)
            network = fleet_add_network(fleet, host, vm->networks[i]);
        network->silent_guest = vm->name;
    }
}

void connectivity_put_silent_guests(struct fleet_model *fleet, const struct view *view,
                                    const struct state *state, msec wall)
{
    size_t n;
    _cleanup_(freep) struct silent_move *undone = silent_moves_list_undone(state, wall, &n);
    for (size_t i = 0; i < n; i++) {
        const Skein__VmDetail *vm = view_vm(view, undone[i].move->uuid, NULL);
        if (vm != NULL && vm->name != NULL)
            mark_networks(fleet, fleet_find_host(fleet, undone[i].move->to), vm);
    }
    FOR_EACH_VIEW_HOST (source, view) {
        const Skein__HostCapability *cap = source->capability;
        for (size_t i = 0; cap != NULL && i < cap->n_silent_guests; i++) {
            const Skein__SilentGuest *guest = cap->silent_guests[i];
            const Skein__VmDetail *vm = connectivity_silent_vm(view, guest, wall);
            if (vm != NULL)
                mark_networks(fleet, fleet_find_host(fleet, guest->host), vm);
        }
    }
}

int connectivity_check_destination(const struct plan *plan, const struct plan_move *move,
                                   struct err *err)
{
    if (move->type != PLAN_MIGRATE || inventory_has(move->how.accepted, ITEM_NETWORKS))
        return 0;
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const struct plan_item *other = &plan->items[i];
        if (other->report != NULL && text_is(other->report->cause, CAUSE_GUEST_SILENT) &&
            strcmp(other->move->to, move->to) == 0)
            return err_set(
                err, ERR_CANCELLED,
                "VM %s stopped answering after its migration to %s; check the network of that host",
                other->move->vm, move->to);
    }
    return 0;
}
