#include "planner/core/model/network.h"

#include "proto/base/names.h"
#include "proto/base/texts.h"

const char *const network_uplink_names[] = {"none", "down", "unknown", "up", NULL};
const char *const network_forward_names[] = {"bridge", "nat", "route", "isolated", "ovn", NULL};

static const struct {
    const char *kind, *change;
} descriptions[] = {
    [FORWARD_BRIDGE] = {"bridged", "nothing changes"},
    [FORWARD_NAT] =
        {"NAT",
         "open connections break, and forwarded ports and the DHCP lease stay on the old host"},
    [FORWARD_ROUTE] = {"routed",
                       "the guest is unreachable until its address is routed to the new host"},
    [FORWARD_ISOLATED] = {"isolated",
                          "the guest loses contact with the old host and the VMs that stay there"},
    [FORWARD_OVN] = {"OVN", "the guest can lose packets until the migration ends"},
};

enum network_uplink network_parse_uplink(const char *name)
{
    for (int i = 0; network_uplink_names[i] != NULL; i++)
        if (text_is(name, network_uplink_names[i]))
            return (enum network_uplink)i;
    return UPLINK_UNKNOWN;
}

enum network_forward network_parse_forward(const char *name)
{
    for (int i = 0; network_forward_names[i] != NULL; i++)
        if (text_is(name, network_forward_names[i]))
            return (enum network_forward)i;
    return FORWARD_BRIDGE;
}

const struct model_network *network_find(const struct model_host *host, const char *name)
{
    /* The search asks often, and a host can have hundreds of VLANs, so compare interned names. */
    for (int i = 0; i < host->n_connectivity; i++)
        if (host->connectivity[i].name == name)
            return &host->connectivity[i];
    return NULL;
}

const struct model_network *network_find_local(const struct model_host *host, const char *name)
{
    const struct model_network *network = network_find(host, name);
    if (network == NULL || !network_ends_at_host(network->forward, network->uplink))
        return NULL;
    return network;
}

bool network_is_movable(const struct model *m, const char *name)
{
    const struct model_strings *allowed = &m->movable_networks;
    return texts_contain_n(allowed->items, allowed->n, name) ||
           texts_contain_n(allowed->items, allowed->n, NETWORK_MOVABLE_ALL);
}

const char *network_describe_kind(enum network_forward forward)
{
    return descriptions[forward].kind;
}

const char *network_describe_change(enum network_forward forward)
{
    return descriptions[forward].change;
}

/* A network can be created later, so this rejects only what is clearly not a list of names. */
int network_validate_movable_setting(const char *key, const char *text, struct err *err)
{
    static const char *const switches[] = {"",   "yes", "no",    "true", "false",
                                           "on", "off", "allow", NULL};
    if (texts_contain(switches, text) || strpbrk(text, "*/[\"") != NULL)
        return err_set(err, ERR_INVALID,
                       "%s: must be all, none, or network names separated by commas", key);
    return 0;
}

bool network_is_on_demand(const struct model_host *host, const char *name)
{
    for (int i = 0; i < host->on_demand_networks.n; i++)
        if (host_pattern_matches(host->on_demand_networks.items[i], name))
            return !texts_contain_n(host->networks.items, host->networks.n, name);
    return false;
}

int network_validate_on_demand_setting(const char *key, const char *text, struct err *err)
{
    static const char *const switches[] = {"",   "yes", "no",  "true", "false",
                                           "on", "off", "all", NULL};
    if (texts_contain(switches, text) || strpbrk(text, "/\"") != NULL)
        return err_set(err, ERR_INVALID,
                       "%s: must be network names or patterns, such as br774,tenant*", key);
    return host_patterns_check(text, err) < 0 ? err_wrap(err, "%s", key) : 0;
}
