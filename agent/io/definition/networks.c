#include "agent/io/definition/networks.h"

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/network/uplink.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

/* Keeps the list sorted, because libvirt lists networks in no fixed order. NULL: the list is full.
 */
static Skein__HostNetwork *find_or_add(Skein__HostCapability *cap, const char *name)
{
    size_t capacity = cap->n_connectivity;
    size_t at = LOWER_BOUND(i, cap->n_connectivity, strcmp(cap->connectivity[i]->name, name) < 0);
    if (at < cap->n_connectivity && strcmp(cap->connectivity[at]->name, name) == 0)
        return cap->connectivity[at];
    if (cap->n_connectivity >= XML_ITEMS_MAX)
        return NULL;
    Skein__HostNetwork *network = codec_new_message(&skein__host_network__descriptor);
    network->name = xstrdup(name);
    ARRAY_INSERT(cap->connectivity, cap->n_connectivity, capacity, at, network);
    return network;
}

void networks_add_links(Skein__HostCapability *cap, const struct link *links, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct link *link = &links[i];
        if ((!link_is_bridge(link) && !link_is_card(link)) || link->is_guest ||
            !codec_text_ok(link->name, CODEC_NAME_MAX))
            continue;
        struct uplink uplink = uplink_of(link, links, n);
        bool has_facts =
            uplink.state != UPLINK_UNKNOWN || link->blocked_s > 0 || link->uplink.is_ovn;
        Skein__HostNetwork *network = has_facts ? find_or_add(cap, link->name) : NULL;
        if (network == NULL)
            continue;
        network->has_blocked_s = link->blocked_s > 0;
        network->blocked_s = link->blocked_s;
        _cleanup_(freep) char *port = xml_clean(uplink.port);
        replace_copy(&network->uplink, network_uplink_names[uplink.state]);
        replace_copy(&network->port, port);
        if (link->uplink.is_ovn)
            replace_copy(&network->forward, network_forward_names[FORWARD_OVN]);
    }
}

static enum network_forward read_forward(node_t root)
{
    node_t forward = xml_child(root, "forward");
    _xml_text_ mode = xml_attr(forward, "mode");
    if (forward == NULL || text_is(mode, "none"))
        return FORWARD_ISOLATED;
    if (mode == NULL || text_is(mode, "nat"))
        return FORWARD_NAT;
    if (text_is(mode, "route") || text_is(mode, "open"))
        return FORWARD_ROUTE;
    return FORWARD_BRIDGE;
}

/* Returns the network's bridge or only interface. Of several interfaces, libvirt may choose any. */
static char *read_device(node_t root)
{
    node_t interface = xml_child(xml_child(root, "forward"), "interface");
    if (xml_child(root, "bridge") != NULL)
        return xml_clean_attr(xml_child(root, "bridge"), "name");
    if (interface != NULL && xml_next(interface->next, "interface") == NULL)
        return xml_clean_attr(interface, "dev");
    return NULL;
}

static void set_forwarding(Skein__HostNetwork *network, node_t root)
{
    enum network_forward forward = read_forward(root);
    if (forward == FORWARD_BRIDGE)
        return;
    replace_copy(&network->forward, network_forward_names[forward]);
    foreach (ip, root, "ip")
        xml_add_attr(&network->gateways, &network->n_gateways, ip, "address");
}

void networks_add_xml(Skein__HostCapability *cap, const char *xml)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct err err;
    if (xml_parse("network", xml, "network", &doc, &err) < 0)
        return;
    node_t root = xmlDocGetRootElement(doc);
    _cleanup_(freep) char *name = xml_clean_content(xml_child(root, "name"));
    _cleanup_(freep) char *device_name = read_device(root);
    if (name == NULL || device_name == NULL)
        return;
    Skein__HostNetwork *network = find_or_add(cap, name), *device = find_or_add(cap, device_name);
    if (network == NULL || device == NULL)
        return;
    set_forwarding(network, root);
    set_forwarding(device, root); /* a VM can also name the bridge, such as virbr0 */
    if (network->forward == NULL && network_parse_forward(device->forward) == FORWARD_OVN)
        replace_copy(&network->forward, device->forward);
    replace_copy(&network->uplink, device->uplink);
    replace_copy(&network->port, device->port);
    network->has_blocked_s = device->has_blocked_s;
    network->blocked_s = device->blocked_s;
}
