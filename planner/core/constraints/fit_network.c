/* The rules for each network of a VM. What a host does not report causes no refusal.
 *
 *   source               destination                     result
 *   uplink up            uplink down or none             NO_UPLINK
 *   uplink down or none  any uplink                      allowed, as the guest loses nothing
 *   any                  a guest fell silent there       NO_UPLINK
 *   NAT or routed        bridged, or another gateway     NETWORK_DIFFERS
 *   absent (a start)     uplink down                     NO_UPLINK if another host's is up
 *   absent (a start)     uplink none                     NO_UPLINK if most hosts have one */
#include "planner/core/constraints/fit_network.h"

#include "planner/core/model/libvirt_hook.h"
#include "planner/core/model/network.h"
#include "proto/base/texts.h"

/* Enough hosts to recognise a private bridge, without a quadratic cost in a large fleet. */
#define HOSTS_COMPARED 32

static bool lacks_uplink(const struct model_network *network)
{
    return network->uplink == UPLINK_DOWN || network->uplink == UPLINK_NONE;
}

static enum fit_code refuse_uplink(const struct fit_crossing *x, const struct model_network *there,
                                   struct fit_refusal *ret)
{
    if (there->uplink == UPLINK_NONE)
        return fit_refuse(ret, FIT_NO_UPLINK,
                          "network %s has no uplink on %s, so %s would be cut off", there->name,
                          x->to->name, vm_label(x->vm));
    return fit_refuse(ret, FIT_NO_UPLINK,
                      "the uplink of network %s is down on %s (%s), so %s would be cut off",
                      there->name, x->to->name, there->port != NULL ? there->port : "no carrier",
                      vm_label(x->vm));
}

static bool other_hosts_are_better(const struct fit_crossing *x, const struct model_network *there)
{
    int connected = 0, unconnected = 0;
    for (int h = 0; h < x->m->n_hosts && connected + unconnected < HOSTS_COMPARED; h++) {
        const struct model_host *host = &x->m->hosts[h];
        if (host->state != HOST_UP || host->site != x->to->site)
            continue;
        const struct model_network *network = network_find(host, there->name);
        connected += network != NULL && network->uplink == UPLINK_UP;
        unconnected += network != NULL && network->uplink == UPLINK_NONE;
    }
    return connected > 0 && (there->uplink == UPLINK_DOWN || connected >= unconnected);
}

/* A booting guest can get a new address, so only the uplink of a bridged network matters. */
static enum fit_code check_start(const struct fit_crossing *x, const struct model_network *there,
                                 struct fit_refusal *ret)
{
    if (there->forward != FORWARD_BRIDGE || !lacks_uplink(there) ||
        !other_hosts_are_better(x, there))
        return FIT_OK;
    return fit_relax(ret, refuse_uplink(x, there, ret), "network", QUANTITY_UNKNOWN, there->name,
                     "repair the uplink on %s", x->to->name);
}

static bool keeps_gateway(const struct model_network *here, const struct model_network *there)
{
    if (!network_ends_at_host(here->forward, here->uplink) || here->forward == FORWARD_ISOLATED ||
        here->gateways.n == 0)
        return true;
    if (there->gateways.n == 0)
        return there->uplink != UPLINK_UP;
    for (int i = 0; i < here->gateways.n; i++)
        if (model_list_has(&there->gateways, here->gateways.items[i]))
            return true;
    return false;
}

static enum fit_code check_migration(const struct fit_crossing *x, const struct model_network *here,
                                     const struct model_network *there, bool is_mapped,
                                     struct fit_refusal *ret)
{
    if (there->silent_guest != NULL) {
        fit_refuse(ret, FIT_NO_UPLINK,
                   "%s stopped answering when it moved to %s, and %s also uses network %s",
                   there->silent_guest, x->to->name, vm_label(x->vm), there->name);
        return fit_relax(ret, FIT_NO_UPLINK, "network", QUANTITY_UNKNOWN, there->name,
                         "repair the network on %s; to test it, use --accept-loss networks",
                         x->to->name);
    }
    /* A site mapping states that the two networks correspond, however they are built. */
    if (here == NULL || (is_mapped && there->uplink != UPLINK_DOWN))
        return FIT_OK;
    if (here->uplink == UPLINK_UP && lacks_uplink(there))
        return refuse_uplink(x, there, ret);
    if (!is_mapped && !keeps_gateway(here, there))
        return fit_refuse(
            ret, FIT_NETWORK_DIFFERS,
            "%s uses the gateway %s of the %s network %s, which has another subnet on %s",
            vm_label(x->vm), here->gateways.items[0], network_describe_kind(here->forward),
            here->name, x->to->name);
    return FIT_OK;
}

/* mapped_name is the network's name in the destination's site, or NULL. */
static enum fit_code check_network(const struct fit_crossing *x, const char *name,
                                   const char *mapped_name, struct fit_refusal *ret)
{
    const struct model_network *there = network_find(x->to, name);
    if (mapped_name != NULL)
        there = FIND_BY_TEXT(x->to->connectivity, x->to->n_connectivity, name, mapped_name);
    if (there == NULL)
        return FIT_OK;
    if (fit_network_source_is_absent(x->from))
        return check_start(x, there, ret);
    return check_migration(x, network_find(x->from, name), there, mapped_name != NULL, ret);
}

enum fit_code fit_network_check(const struct fit_crossing *x, struct fit_refusal *ret)
{
    struct site_map map;
    struct err ignored; /* fit_sites_check() reports it */
    if (x->to->n_connectivity == 0 || vm_boots_afresh(x->vm) || x->vm->accepts_network_loss)
        return FIT_OK;
    bool has_map = fit_sites_are_mapped(x) && fit_sites_map(x, &map, &ignored) == 0;
    enum fit_code code = FIT_OK;
    for (int i = 0; i < x->vm->networks.n && code == FIT_OK; i++) {
        char mapped[SITE_MAP_NAME_SIZE];
        const char *name = x->vm->networks.items[i];
        bool is_mapped = has_map && site_map_find(map.networks, false, name, mapped);
        code = check_network(x, name, is_mapped ? mapped : NULL, ret);
    }
    return code;
}

/* ---- migrations only ---- */

static enum fit_code check_hooks(const struct fit_crossing *x, struct fit_refusal *ret)
{
    for (int i = 0; i < x->from->hooks.n; i++) {
        const char *hook = x->from->hooks.items[i];
        if (!libvirt_hook_may_configure_network(hook) || !libvirt_hook_is_missing(x->to, hook))
            continue;
        int length = libvirt_hook_get_name_length(hook);
        fit_refuse(ret, FIT_HOOKS_DIFFER,
                   "%s lacks the libvirt hook %.*s of %s, which the network of %s may need",
                   x->to->name, length, hook, x->from->name, vm_label(x->vm));
        return fit_relax(ret, FIT_HOOKS_DIFFER, NULL, QUANTITY_UNKNOWN, NULL,
                         "install /etc/libvirt/hooks/%.*s on %s (a script that does nothing, if no "
                         "guest needs it), or use skein migrate --accept-loss networks",
                         length, hook, x->to->name);
    }
    return FIT_OK;
}

bool fit_network_accepts_delay(const struct model *m, const struct model_host *from,
                               const char *network)
{
    /* The delay ends by itself, and is shorter than a stop with the host. */
    return from->shuts_down == TRI_YES || network_is_movable(m, network);
}

static enum fit_code check_forwarding(const struct fit_crossing *x, struct fit_refusal *ret)
{
    for (int i = 0; i < x->vm->networks.n; i++) {
        const struct model_network *there = network_find(x->to, x->vm->networks.items[i]);
        if (there == NULL || there->blocked_s <= NETWORK_BLOCKED_TOLERATED_S)
            continue;
        if (fit_network_accepts_delay(x->m, x->from, there->name))
            continue;
        fit_refuse(ret, FIT_FORWARDING_DELAY,
                   "spanning tree (STP) on network %s of %s would keep %s unreachable for up to "
                   "%d s",
                   there->name, x->to->name, vm_label(x->vm), (int)there->blocked_s);
        return fit_relax(ret, FIT_FORWARDING_DELAY, "network", QUANTITY_UNKNOWN, there->name,
                         "turn it off on %s (nmcli connection modify BRIDGE bridge.stp no), add %s "
                         "to the setting " NETWORK_MOVABLE_KEY
                         ", or use skein migrate --accept-loss networks",
                         x->to->name, there->name);
    }
    return FIT_OK;
}

enum fit_code fit_network_check_arrival(const struct fit_crossing *x, struct fit_refusal *ret)
{
    if (fit_network_source_is_absent(x->from) || x->vm->networks.n == 0)
        return FIT_OK;
    if (x->vm->accepts_network_loss || x->vm->carried) /* a manager connects its VMs itself */
        return FIT_OK;
    enum fit_code code = check_hooks(x, ret);
    if (code != FIT_OK || x->vm->state != VM_RUNNING)
        return code;
    return check_forwarding(x, ret);
}
