#include "agent/io/host/network/ovs.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>

#include "agent/io/host/network/uplink.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define DATABASE_SOCKET "/run/openvswitch/db.sock"
#define PATCHES_MAX 8 /* in a row */

enum table { TABLE_BRIDGE, TABLE_PORT, TABLE_INTERFACE };

struct topology {
    json_t *interfaces_of; /* the name of each bridge to the rows of its interfaces */
    json_t *bridge_of;     /* the name of each interface to the row of its bridge */
    json_t *visited;       /* the bridges that the current search has seen */
    struct link *links;
    size_t n_links;
};

/* ---- the database's notation ---- */

static const json_t *get_rows(const json_t *reply, enum table table)
{
    return json_object_get(json_array_get(json_object_get(reply, "result"), table), "rows");
}

static const char *get_item(const json_t *pair, size_t index)
{
    return or_empty(json_string_value(json_array_get(pair, index)));
}

static json_t *index_by_uuid(const json_t *rows)
{
    json_t *index = json_object();
    JSON_EACH (row, rows)
        json_object_set(index, get_item(json_object_get(row, "_uuid"), 1), row);
    return index;
}

/* references is ["uuid", UUID], or ["set", [["uuid", UUID]...]]. */
static void append_rows(const json_t *references, const json_t *index, json_t *rows)
{
    if (text_is(get_item(references, 0), "uuid"))
        json_array_append(rows, json_object_get(index, get_item(references, 1)));
    JSON_EACH (reference, json_array_get(references, 1))
        json_array_append(rows, json_object_get(index, get_item(reference, 1)));
}

/* The column is ["map", [[KEY, VALUE]...]]. */
static const char *get_peer(const json_t *interface)
{
    JSON_EACH (pair, json_array_get(json_object_get(interface, "options"), 1))
        if (text_is(get_item(pair, 0), "peer"))
            return get_item(pair, 1);
    return "";
}

/* ovn-controller(8) stores a connection tracking zone in its bridge for each bound port. */
static bool is_ovn_bridge(const json_t *bridge)
{
    JSON_EACH (pair, json_array_get(json_object_get(bridge, "external_ids"), 1))
        if (starts_with(get_item(pair, 0), "ct-zone-"))
            return true;
    return false;
}

static void index_bridges(const json_t *reply, const struct topology *t)
{
    _cleanup_json_ json_t *all_ports = index_by_uuid(get_rows(reply, TABLE_PORT));
    _cleanup_json_ json_t *all_interfaces = index_by_uuid(get_rows(reply, TABLE_INTERFACE));
    JSON_EACH (bridge, get_rows(reply, TABLE_BRIDGE)) {
        _cleanup_json_ json_t *ports = json_array(), *interfaces = json_array();
        append_rows(json_object_get(bridge, "ports"), all_ports, ports);
        JSON_EACH (port, ports)
            append_rows(json_object_get(port, "interfaces"), all_interfaces, interfaces);
        JSON_EACH (interface, interfaces)
            json_object_set(t->bridge_of, text_of(interface, "name"), bridge);
        json_object_set(t->interfaces_of, text_of(bridge, "name"), interfaces);
    }
}

/* ---- uplinks ---- */

static struct link *find_link(const struct topology *t, const json_t *interface)
{
    const char *name = text_of(interface, "name");
    for (size_t i = 0; i < t->n_links; i++)
        if (strcmp(t->links[i].name, name) == 0)
            return &t->links[i];
    return NULL;
}

static enum network_uplink assess_interface(const struct topology *t, const json_t *interface)
{
    const char *type = text_of(interface, "type");
    const struct link *link = find_link(t, interface);
    if (text_is(type, "internal")) /* it leads further only as a port of a Linux bridge */
        return link != NULL && link->master != 0 ? UPLINK_UNKNOWN : UPLINK_NONE;
    if (starts_with(type, "dpdkvhost")) /* a guest */
        return UPLINK_NONE;
    if (!text_is(type, "") && !text_is(type, "system")) /* a tunnel, or a DPDK device */
        return json_path_equals(interface, "link_state", "up") ? UPLINK_UP : UPLINK_DOWN;
    if (link == NULL || link->is_guest) /* the database keeps the ports of deleted devices */
        return UPLINK_NONE;
    return link->is_enabled ? uplink_of(link, t->links, t->n_links).state : UPLINK_DOWN;
}

static void consider(const struct topology *t, const json_t *interface, struct switch_uplink *best)
{
    enum network_uplink state = assess_interface(t, interface);
    if (state > best->state) {
        *best = (struct switch_uplink){.state = state};
        if (state == UPLINK_DOWN)
            snprintf(best->port, sizeof best->port, "%s", text_of(interface, "name"));
    }
    if (state == UPLINK_UP)
        best->mbps =
            MAX(best->mbps, (uint32_t)(json_integer_at_path(interface, "link_speed") / 1000000));
}

static void search(const struct topology *t, const json_t *bridge, int depth,
                   struct switch_uplink *best)
{
    const char *name = text_of(bridge, "name");
    if (json_object_get(t->visited, name) != NULL)
        return;
    json_object_set_new(t->visited, name, json_true());
    /* A controller such as OVN adds tunnels and patch ports when a guest needs them. */
    bool may_have_more = json_path_equals(bridge, "fail_mode", "secure") || depth == PATCHES_MAX;
    if (may_have_more && best->state < UPLINK_UNKNOWN)
        *best = (struct switch_uplink){.state = UPLINK_UNKNOWN};
    JSON_EACH (interface, json_object_get(t->interfaces_of, name)) {
        if (!json_path_equals(interface, "type", "patch"))
            consider(t, interface, best);
        else if (depth < PATCHES_MAX)
            search(t, json_object_get(t->bridge_of, get_peer(interface)), depth + 1, best);
    }
}

void ovs_apply_reply(const json_t *reply, struct link *links, size_t n)
{
    _cleanup_json_ json_t *interfaces_of = json_object(), *bridge_of = json_object();
    _cleanup_json_ json_t *visited = json_object();
    const struct topology t = {interfaces_of, bridge_of, visited, links, n};
    index_bridges(reply, &t);
    JSON_EACH (bridge, get_rows(reply, TABLE_BRIDGE)) {
        struct switch_uplink best = {.state = UPLINK_NONE};
        json_object_clear(visited);
        search(&t, bridge, 0, &best);
        best.is_ovn = is_ovn_bridge(bridge);
        JSON_EACH (interface, json_object_get(interfaces_of, text_of(bridge, "name"))) {
            struct link *link = find_link(&t, interface);
            if (link == NULL || !json_path_equals(interface, "type", "internal"))
                continue;
            link->is_switched = true;
            /* A bridge in user space is a tap device, whose random MAC address may look like one
             * that libvirt has given to a guest's. */
            link->is_guest = false;
            link->uplink = best;
        }
    }
}

/* ---- the query ---- */

#define SELECT(table, columns)                                                                     \
    "{\"op\":\"select\",\"table\":\"" table "\",\"where\":[],\"columns\":[" columns "]}"
#define BRIDGES SELECT("Bridge", "\"name\",\"ports\",\"fail_mode\",\"external_ids\"")
#define PORTS SELECT("Port", "\"_uuid\",\"interfaces\"")
#define INTERFACES                                                                                 \
    SELECT("Interface", "\"_uuid\",\"name\",\"type\",\"options\",\"link_state\",\"link_speed\"")

static size_t receive(void *buffer, size_t size, void *fd)
{
    return (size_t)recv(*(const int *)fd, buffer, size, 0); /* jansson takes -1 as an error */
}

void ovs_read_uplinks(struct link *links, size_t n)
{
    static const char request[] =
        "{\"id\":0,\"method\":\"transact\",\"params\":[\"Open_vSwitch\"," BRIDGES "," PORTS
        "," INTERFACES "]}";
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = DATABASE_SOCKET};
    const struct timeval timeout = {.tv_sec = 1};
    _cleanup_(closep) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) < 0)
        return;
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) < 0 ||
        send(fd, request, strlen(request), MSG_NOSIGNAL) < 0)
        return;
    _cleanup_json_ json_t *reply = json_load_callback(receive, &fd, JSON_DISABLE_EOF_CHECK, NULL);
    ovs_apply_reply(reply, links, n);
}
