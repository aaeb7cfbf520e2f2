#include "agent/setup/firewalld.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "proto/base/util.h"
#include "proto/canon.h"

#define BUS "org.fedoraproject.FirewallD1"
#define OBJECT "/org/fedoraproject/FirewallD1"
#define PORT_MAX 65535

struct method {
    const char *object, *interface, *name;
};

/* Returns the method's result in *ret. argument: a string, or NULL. */
static int call(firewalld_run *run, struct method m, const char *argument, json_t **ret,
                struct err *err)
{
    const char *const argv[] = {"busctl",
                                "--json=short",
                                "--auto-start=no",
                                "call",
                                BUS,
                                m.object,
                                m.interface,
                                m.name,
                                argument != NULL ? "s" : NULL,
                                argument,
                                NULL};
    _cleanup_(freep) char *out = NULL;
    if (run(argv, &out, err) < 0)
        return err_wrap(err, "cannot query firewalld (%s)", m.name);
    _cleanup_json_ json_t *reply = json_loads(out, 0, NULL);
    json_t *result = json_array_get(json_object_get(reply, "data"), 0);
    if (result == NULL)
        return err_set(err, ERR_INVALID, "cannot parse firewalld's reply to %s", m.name);
    *ret = json_incref(result);
    return 0;
}

static const char *text(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

/* busctl wraps each variant in {"type", "data"}. */
static const json_t *setting(const json_t *settings, const char *key)
{
    return json_object_get(json_object_get(settings, key), "data");
}

/* network: an address, with or without a prefix length. */
static bool network_contains(const char *network, const char *address)
{
    unsigned char a[16], b[16];
    char base[INET6_ADDRSTRLEN];
    size_t len = strcspn(network, "/");
    int family = strchr(address, ':') != NULL ? AF_INET6 : AF_INET;
    unsigned long width = family == AF_INET6 ? 128 : 32;
    unsigned long bits = network[len] == '/' ? strtoul(network + len + 1, NULL, 10) : width;
    snprintf(base, sizeof base, "%.*s", (int)len, network);
    if (bits > width || inet_pton(family, base, a) != 1 || inet_pton(family, address, b) != 1)
        return false;
    for (unsigned long i = 0; i < bits; i++)
        if (((a[i / 8] ^ b[i / 8]) & (0x80 >> i % 8)) != 0)
            return false;
    return true;
}

/* Appends a source to networks. The source "ipset:NAME" stands for the entries of that set. */
static int add_source(firewalld_run *run, const char *source, json_t *networks, struct err *err)
{
    static const char prefix[] = "ipset:";
    _cleanup_json_ json_t *entries = NULL;
    if (strncmp(source, prefix, strlen(prefix)) != 0)
        return json_array_append_new(networks, json_string(source));
    int rc = call(run, (struct method){OBJECT, BUS ".ipset", "getEntries"}, source + strlen(prefix),
                  &entries, err);
    if (rc == 0)
        json_array_extend(networks, entries);
    return rc;
}

static bool any_contains(const json_t *networks, const char *address)
{
    JSON_EACH (network, networks)
        if (network_contains(text(network), address))
            return true;
    return false;
}

/* ---- zones ---- */

static int read_zones(firewalld_run *run, json_t **ret_active, json_t **ret_default,
                      struct err *err)
{
    int rc =
        call(run, (struct method){OBJECT, BUS ".zone", "getActiveZones"}, NULL, ret_active, err);
    return rc < 0
               ? rc
               : call(run, (struct method){OBJECT, BUS, "getDefaultZone"}, NULL, ret_default, err);
}

/* A zone that lists a packet's source takes precedence over the zone of the interface. */
int firewalld_zones_for(firewalld_run *run, const char *interface, const json_t *peers,
                        json_t *zones, struct err *err)
{
    _cleanup_json_ json_t *active = NULL, *default_zone = NULL, *matched = json_object();
    if (read_zones(run, &active, &default_zone, err) < 0)
        return -(int)err->code;
    const char *interface_zone = text(default_zone);
    JSON_EACH_MEMBER (zone, bindings, active) {
        const json_t *interfaces = json_object_get(bindings, "interfaces");
        const json_t *sources = json_object_get(bindings, "sources");
        _cleanup_json_ json_t *networks = json_array();
        JSON_EACH (item, interfaces)
            if (strcmp(text(item), interface) == 0)
                interface_zone = zone;
        JSON_EACH (source, sources)
            if (add_source(run, text(source), networks, err) < 0)
                return -(int)err->code;
        JSON_EACH (entry, peers) {
            const char *peer = text(entry);
            if (any_contains(networks, peer)) {
                json_object_set_new(zones, zone, json_true());
                json_object_set_new(matched, peer, json_true());
            }
        }
    }
    if (json_array_size(peers) == 0 || json_object_size(matched) < json_array_size(peers))
        json_object_set_new(zones, interface_zone, json_true());
    return 0;
}

int firewalld_zones_in_use(firewalld_run *run, json_t *zones, struct err *err)
{
    static const char *const internal[] = {"libvirt", "libvirt-routed", "docker", "nm-shared"};
    _cleanup_json_ json_t *active = NULL, *default_zone = NULL;
    if (read_zones(run, &active, &default_zone, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < ARRAY_SIZE(internal); i++)
        json_object_del(active, internal[i]);
    json_object_update(zones, active);
    json_object_set_new(zones, text(default_zone), json_true());
    return 0;
}

/* ---- ports ---- */

struct port_set {
    bool has[PORT_MAX + 1];
};

/* range: "7440" or "49152-49215". */
static void set_range(struct port_set *set, const char *range, bool value)
{
    char *end;
    unsigned long first = strtoul(range, &end, 10);
    unsigned long last = *end == '-' ? strtoul(end + 1, NULL, 10) : first;
    for (unsigned long port = first; port <= MIN(last, PORT_MAX); port++)
        set->has[port] = value;
}

static void remove_ports(struct port_set *closed, const json_t *settings)
{
    const json_t *ports = setting(settings, "ports");
    JSON_EACH (pair, ports)
        if (strcmp(text(json_array_get(pair, 1)), "tcp") == 0)
            set_range(closed, text(json_array_get(pair, 0)), false);
}

/* A service that the running firewalld does not know yet opens nothing. */
static void remove_service(firewalld_run *run, struct port_set *closed, const char *name)
{
    _cleanup_json_ json_t *settings = NULL;
    struct err err = {0};
    if (call(run, (struct method){OBJECT, BUS, "getServiceSettings2"}, name, &settings, &err) == 0)
        remove_ports(closed, settings);
}

/* Returns the allocated value that follows key (such as ` port port="`) in a rich rule, or NULL. */
static char *rule_value(const char *rule, const char *key)
{
    const char *at = strstr(rule, key);
    if (at == NULL)
        return NULL;
    at += strlen(key);
    return strndup(at, strcspn(at, "\""));
}

/* Only rich rules that accept a TCP port or a service from all peers count. */
static void remove_rule(firewalld_run *run, struct port_set *closed, const char *rule,
                        const json_t *peers)
{
    _cleanup_(freep) char *source = rule_value(rule, " source address=\"");
    _cleanup_(freep) char *ports = rule_value(rule, " port port=\"");
    _cleanup_(freep) char *service = rule_value(rule, " service name=\"");
    if (strstr(rule, " accept") == NULL)
        return;
    for (size_t i = 0; source != NULL && i < json_array_size(peers); i++)
        if (!network_contains(source, text(json_array_get(peers, i))))
            return;
    if (ports != NULL && strstr(rule, " protocol=\"tcp\"") != NULL)
        set_range(closed, ports, false);
    if (service != NULL)
        remove_service(run, closed, service);
}

static int read_zone(firewalld_run *run, const char *zone, bool permanent, json_t **ret,
                     struct err *err)
{
    _cleanup_json_ json_t *path = NULL;
    if (!permanent)
        return call(run, (struct method){OBJECT, BUS ".zone", "getZoneSettings2"}, zone, ret, err);
    int rc = call(run, (struct method){OBJECT "/config", BUS ".config", "getZoneByName"}, zone,
                  &path, err);
    return rc < 0 ? rc
                  : call(run, (struct method){text(path), BUS ".config.zone", "getSettings2"}, NULL,
                         ret, err);
}

static json_t *ranges_of(const struct port_set *set)
{
    json_t *ranges = json_array();
    for (unsigned port = 1; port <= PORT_MAX; port++) {
        unsigned first = port;
        if (!set->has[port])
            continue;
        while (port < PORT_MAX && set->has[port + 1])
            port++;
        json_array_append_new(ranges, first == port ? json_sprintf("%u", port)
                                                    : json_sprintf("%u-%u", first, port));
    }
    return ranges;
}

int firewalld_closed(firewalld_run *run, const char *zone, bool permanent, const json_t *peers,
                     const json_t *wanted, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *settings = NULL;
    _cleanup_(freep) struct port_set *closed = xcalloc(1, sizeof *closed);
    if (read_zone(run, zone, permanent, &settings, err) < 0)
        return -(int)err->code;
    const json_t *services = setting(settings, "services"), *rules = setting(settings, "rules_str");
    bool accepts_all = strcmp(text(setting(settings, "target")), "ACCEPT") == 0;
    JSON_EACH (item, wanted)
        set_range(closed, text(item), !accepts_all);
    remove_ports(closed, settings);
    JSON_EACH (service, services)
        remove_service(run, closed, text(service));
    JSON_EACH (rule, rules)
        remove_rule(run, closed, text(rule), peers);
    *ret = ranges_of(closed);
    return 0;
}
