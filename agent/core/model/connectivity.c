#include "agent/core/model/connectivity.h"

#include "agent/core/model/snapshot_priv.h"
#include "planner/core/model/network.h"
#include "proto/base/cause.h"
#include "proto/codec.h"
#include "proto/json_read.h"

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

/* Values that only a newer agent knows are left out, because the planner would reject them. */
void connectivity_put(json_t *host, const Skein__HostCapability *cap)
{
    for (size_t i = 0; i < cap->n_connectivity; i++) {
        const Skein__HostNetwork *network = cap->connectivity[i];
        if (!is_nonempty(network->name))
            continue;
        json_t *item = json_object();
        put_text(item, "name", network->name);
        if (network_parse_uplink(network->uplink) != UPLINK_UNKNOWN)
            put_text(item, "uplink", network->uplink);
        if (network_parse_forward(network->forward) != FORWARD_BRIDGE)
            put_text(item, "forward", network->forward);
        put_text(item, "port", network->port);
        put_texts(item, "gateways", network->gateways, network->n_gateways);
        json_array_append_new(json_put_array(host, "connectivity"), item);
    }
}

const Skein__VmDetail *connectivity_silent_vm(const struct view *view,
                                              const Skein__SilentGuest *guest, msec wall)
{
    if (guest->host == NULL || guest->uuid == NULL ||
        sat_sub(wall, (msec)guest->since_ms) > CONNECTIVITY_SILENCE_MS)
        return NULL;
    const Skein__VmDetail *vm = view_vm_on(view, guest->host, guest->uuid);
    if (vm == NULL || vm->name == NULL || vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return NULL;
    return vm;
}

static void mark_networks(json_t *host, const Skein__VmDetail *vm)
{
    for (size_t i = 0; host != NULL && i < vm->n_networks; i++) {
        if (vm->networks[i][0] == '\0')
            continue;
        json_t *list = json_put_array(host, "connectivity");
        json_t *item = json_find_object_by_string(list, "name", vm->networks[i]);
        if (item == NULL) {
            item = json_pack("{s:s}", "name", vm->networks[i]);
            json_array_append_new(list, item);
        }
        put_text(item, "silent_guest", vm->name);
    }
}

void connectivity_put_silent_guests(json_t *hosts, const struct view *view, msec wall)
{
    FOR_EACH_VIEW_HOST (source, view) {
        const Skein__HostCapability *cap = source->capability;
        for (size_t i = 0; cap != NULL && i < cap->n_silent_guests; i++) {
            const Skein__SilentGuest *guest = cap->silent_guests[i];
            const Skein__VmDetail *vm = connectivity_silent_vm(view, guest, wall);
            if (vm != NULL)
                mark_networks(json_find_object_by_string(hosts, "name", guest->host), vm);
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
