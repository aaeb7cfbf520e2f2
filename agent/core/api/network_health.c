#include "agent/core/api/network_health.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/model/silent_moves.h"
#include "planner/core/model/network.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Counts the host's running VMs on each network into `users`. */
static void count_users(const struct view_host *host, json_t *users)
{
    for (size_t v = 0; v < host->n_vms; v++) {
        const Skein__VmDetail *vm = host->vms[v];
        for (size_t i = 0; vm->state == SKEIN__VM_STATE__VM_RUNNING && i < vm->n_networks; i++)
            json_count_up(users, vm->networks[i]);
    }
}

/* Servers have spare interfaces without a cable, which are no problem. *users caches the counts. */
static bool is_used(const struct view *view, const char *network, json_t **users)
{
    if (*users == NULL) {
        *users = json_object();
        FOR_EACH_VIEW_HOST (host, view)
            count_users(host, *users);
    }
    return json_object_get(*users, network) != NULL;
}

static bool has_user(const struct view_host *host, const char *network)
{
    for (size_t v = 0; v < host->n_vms; v++) {
        const Skein__VmDetail *vm = host->vms[v];
        if (vm->state == SKEIN__VM_STATE__VM_RUNNING &&
            texts_contain_n(vm->networks, vm->n_networks, network))
            return true;
    }
    return false;
}

/* A bridge without an uplink is a fault only if another host has one. *connected caches the names.
 */
static bool is_connected_elsewhere(const struct view *view, const char *name, json_t **connected)
{
    if (*connected == NULL) {
        *connected = json_object();
        FOR_EACH_VIEW_HOST (host, view)
            for (size_t i = 0; host->capability != NULL && i < host->capability->n_connectivity;
                 i++) {
                const Skein__HostNetwork *network = host->capability->connectivity[i];
                if (network->name != NULL && network_parse_uplink(network->uplink) == UPLINK_UP)
                    json_count_up(*connected, network->name);
            }
    }
    return json_object_get(*connected, name) != NULL;
}

static void check_uplinks(const struct api_context *c, const struct view_host *host, json_t **users,
                          json_t **connected, json_t *health)
{
    const Skein__HostNetwork *first = NULL;
    size_t n = 0;
    for (size_t i = 0; i < host->capability->n_connectivity; i++) {
        const Skein__HostNetwork *network = host->capability->connectivity[i];
        if (network->name == NULL)
            continue;
        bool is_down = network_parse_uplink(network->uplink) == UPLINK_DOWN &&
                       is_used(c->view, network->name, users);
        bool is_missing = network_parse_uplink(network->uplink) == UPLINK_NONE &&
                          network_parse_forward(network->forward) == FORWARD_BRIDGE &&
                          is_connected_elsewhere(c->view, network->name, connected) &&
                          has_user(host, network->name);
        if ((is_down || is_missing) && n++ == 0)
            first = network;
    }
    if (first == NULL)
        return;
    _cleanup_(freep) char *more = n > 1 ? xasprintf(" and %zu more", n - 1) : xstrdup("");
    const char *cause = first->port != NULL ? first->port : "no carrier";
    if (network_parse_uplink(first->uplink) == UPLINK_NONE)
        cause = "the bridge has no physical port";
    api_add_finding(
        health, CHECK_UPLINK_DOWN, host->name,
        json_sprintf("%s: the uplink of network %s%s is down (%s), which cuts off any guests there",
                     host->name, first->name, more, cause));
}

static void check_bridges(const struct api_context *c, const struct view_host *host, json_t **users,
                          json_t *health)
{
    for (size_t i = 0; i < host->capability->n_connectivity; i++) {
        const Skein__HostNetwork *network = host->capability->connectivity[i];
        if (network->blocked_s <= NETWORK_BLOCKED_TOLERATED_S || network->name == NULL ||
            !is_used(c->view, network->name, users))
            continue;
        api_add_finding(health, CHECK_FORWARDING_DELAY, host->name,
                        json_sprintf("%s: spanning tree (STP) on network %s keeps an arriving "
                                     "guest unreachable for up to %u s, so policies avoid the host",
                                     host->name, network->name, network->blocked_s));
        return;
    }
}

static void set_last_remedy(json_t *health, json_t *remedy)
{
    json_object_set_new(json_array_get(health, json_array_size(health) - 1), "remedy", remedy);
}

static void check_silent_guests(const struct api_context *c, const struct view_host *source,
                                json_t *health)
{
    for (size_t i = 0; i < source->capability->n_silent_guests; i++) {
        const Skein__SilentGuest *guest = source->capability->silent_guests[i];
        const Skein__VmDetail *vm = connectivity_silent_vm(c->view, guest, c->step->now.wall);
        if (vm == NULL)
            continue;
        api_add_finding(health, CHECK_GUEST_SILENT, vm->name,
                        json_sprintf("VM %s has not answered since its migration from %s to "
                                     "%s; no other VM on its networks migrates there",
                                     vm->name, source->name, guest->host));
        const struct plan *p = silent_moves_find_waiting_return(c->state, guest->uuid);
        if (p != NULL)
            set_last_remedy(health, json_sprintf("to return the guest to %s, run: %s", source->name,
                                                 SHELL("skein plan approve %s", p->body->id)));
        else if (admin_host_state(state_admin(c->state), source->name) !=
                 SKEIN__HOST_STATE__HOST_UP)
            set_last_remedy(health,
                            json_sprintf("check the VLANs and the switch port of %s, or to return "
                                         "the guest, run: %s",
                                         guest->host, SHELL("skein restore %s", source->name)));
    }
}

static void check_returned_guests(const struct api_context *c, json_t *health)
{
    size_t n;
    _cleanup_(freep) struct silent_move *undone =
        silent_moves_list_undone(c->state, c->step->now.wall, &n);
    for (size_t i = 0; i < n; i++) {
        const struct plan_move *m = undone[i].move;
        if (view_vm(c->view, m->uuid, NULL) == NULL || view_find(c->view, m->to) == NULL)
            continue;
        api_add_finding(health, CHECK_GUEST_SILENT, m->vm,
                        json_sprintf("VM %s did not answer on %s, and has been moved back; no VM "
                                     "on its networks migrates there",
                                     m->vm, m->to));
        set_last_remedy(health,
                        json_sprintf("repair the VLANs or the switch port of %s, and then run: %s",
                                     m->to,
                                     SHELL("skein migrate --accept-loss networks %s %s",
                                           shell_choose_vm_name_or_uuid(m->vm, m->uuid), m->to)));
    }
}

static void check_local_networks(const struct view_host *host, json_t *reported, json_t *health)
{
    for (size_t i = 0; i < host->capability->n_connectivity; i++) {
        const Skein__HostNetwork *network = host->capability->connectivity[i];
        if (network->name == NULL || !connectivity_ends_at_host(network) ||
            json_object_get(reported, network->name) != NULL || !has_user(host, network->name))
            continue;
        enum network_forward forward = network_parse_forward(network->forward);
        json_object_set_new(reported, network->name, json_true());
        api_add_finding(
            health, CHECK_LOCAL_NETWORK, network->name,
            json_sprintf("drains and policies do not move the VMs on the %s network %s, because %s",
                         network_describe_kind(forward), network->name,
                         network_describe_change(forward)));
    }
}

void api_check_networks(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *users = NULL, *connected = NULL, *reported = json_object();
    bool is_decided = settings_get(state_settings(c->state), NETWORK_MOVABLE_KEY) != NULL;
    check_returned_guests(c, health);
    FOR_EACH_VIEW_HOST (host, c->view) {
        if (host->capability == NULL)
            continue;
        check_silent_guests(c, host, health); /* a drained source may be switched off by now */
        if (!reports_are_recent(host, c->step) ||
            admin_host_state(state_admin(c->state), host->name) ==
                SKEIN__HOST_STATE__HOST_MAINTENANCE)
            continue;
        check_uplinks(c, host, &users, &connected, health);
        check_bridges(c, host, &users, health);
        if (!is_decided)
            check_local_networks(host, reported, health);
    }
}
