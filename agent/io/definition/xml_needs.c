/* definition/xml_needs.c - what a definition asks of its hosts; networks. */
#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "agent/io/definition/needs.h"
#include "agent/io/definition/xml_priv.h"
#include "planner/core/constraints/physical_memory.h"
#include "proto/codec.h"

#define CPUS_MAX 65536
#define NODES_MAX 64
#define CELLS_MAX 128

/* ---- networks ---- */

int net_xml_parse(const char *text, struct host_net *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("network", text, "network", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc);
    struct host_net net = {.name = xml_clean_content(xml_child(root, "name"))};
    if (net.name == NULL)
        return err_set(err, ERR_INVALID, "network: its name is missing or invalid");
    net.mtu = xml_attr_number(xml_child(root, "mtu"), "size");
    net.virtualport = xml_empty_if_null(xml_clean_attr(xml_child(root, "virtualport"), "type"));
    foreach (group, root, "portgroup")
        xml_add_attr(&net.portgroups, &net.n_portgroups, group, "name");
    *ret = net;
    return 0;
}

void net_xml_done(struct host_net *net)
{
    free(net->name);
    free(net->virtualport);
    texts_free(net->portgroups, net->n_portgroups);
    *net = (struct host_net){0};
}

/* ---- lines ---- */

/* "KIND@OF:VALUE"; value NULL: there is no such need. */
static void add_line(struct vm_needs *n, const char *kind, const char *of, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    xml_string_list_append_printf(&n->lines, &n->n_lines, "%s%s%s:%s", kind,
                                  of[0] != '\0' ? "@" : "", of, value);
}

/* At least so many of what hosts have in number. */
static void add_amount(struct vm_needs *n, const char *kind, const char *of, int highest)
{
    char text[32];
    snprintf(text, sizeof text, "all %d", highest + 1);
    if (highest >= 0)
        add_line(n, kind, of, text);
}

/* ---- processors and nodes that it is tied to ---- */

static bool list_number(const char **at, int *ret)
{
    char *end;
    if (!isdigit((unsigned char)**at))
        return false;
    unsigned long v = strtoul(*at, &end, 10);
    *at = end;
    *ret = (int)v;
    return v < CPUS_MAX;
}

bool needs_highest(const char *text, int *ret)
{
    int highest = -1;
    for (const char *at = text;; at++) {
        int first, last;
        bool without = *at == '^';
        at += without;
        if (!list_number(&at, &first))
            return false;
        last = first;
        if (*at == '-' && (at++, !list_number(&at, &last) || last < first))
            return false;
        if (!without)
            highest = MAX(highest, last);
        if (*at == '\0')
            break;
        if (*at != ',')
            return false;
    }
    *ret = highest;
    return true;
}

static int highest_of(node_t n, const char *attribute, int before)
{
    int highest;
    _xml_text_ set = xml_attr(n, attribute);
    return set != NULL && needs_highest(set, &highest) ? MAX(before, highest) : before;
}

static void read_ties(struct vm_needs *n, node_t root)
{
    static const char *const pins[] = {"vcpupin", "emulatorpin", "iothreadpin"};
    static const char *const places[] = {"memory", "memnode"};
    node_t pinned = xml_child(root, "cputune"), tune = xml_child(root, "numatune");
    int cpu = highest_of(xml_child(root, "vcpu"), "cpuset", -1), cell = -1;
    for (size_t i = 0; i < ARRAY_SIZE(pins); i++)
        foreach (pin, pinned, pins[i])
            cpu = highest_of(pin, "cpuset", cpu);
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        foreach (memory, tune, places[i]) {
            _xml_text_ mode = xml_attr(memory, "mode");
            if (mode == NULL || strcmp(mode, "strict") == 0) /* what is only preferred is no need */
                cell = highest_of(memory, "nodeset", cell);
        }
    add_amount(n, "processors", "", cpu);
    add_amount(n, "nodes", "", cell);
}

/* ---- huge pages on NUMA nodes (https://libvirt.org/formatdomain.html#numa-node-tuning) ---- */

/* "0-3,^2,6" as a mask; 0 if it is malformed or names a node beyond NODES_MAX. */
static uint64_t mask_of(const char *set)
{
    uint64_t mask = 0;
    for (const char *at = set; *at != '\0';) {
        bool without = *at == '^';
        char *end;
        if (!isdigit((unsigned char)at[without]))
            return 0;
        unsigned long first = strtoul(at + without, &end, 10), last = first;
        if (*end == '-')
            last = strtoul(end + 1, &end, 10);
        if (last >= NODES_MAX || (*end != ',' && *end != '\0'))
            return 0;
        for (unsigned long node = first; node <= last; node++)
            mask = without ? mask & ~(UINT64_C(1) << node) : mask | UINT64_C(1) << node;
        at = *end == ',' ? end + 1 : end;
    }
    return mask;
}

/* The nodes to which <memory> or <memnode> binds; 0 if they are only preferred. */
static uint64_t binding_of(node_t n)
{
    _xml_text_ mode = xml_attr(n, "mode");
    _xml_text_ set = xml_attr(n, "nodeset");
    bool binds = mode == NULL || strcmp(mode, "strict") == 0 || strcmp(mode, "restrictive") == 0;
    return binds && set != NULL ? mask_of(set) : 0;
}

struct part {
    uint64_t mask, kib;
};

static struct part part_of_cell(node_t cell, node_t tune)
{
    _xml_text_ id = xml_attr(cell, "id");
    uint64_t bytes;
    struct part p = {.mask = binding_of(xml_child(tune, "memory"))};
    if (xml_bytes(cell, "memory", &bytes))
        p.kib = bytes / 1024;
    foreach (own, tune, "memnode")
        if (id != NULL && xml_attr_is(own, "cellid", id))
            p.mask = binding_of(own);
    return p;
}

/* With page sizes for single guest nodes, the other guest nodes may use ordinary memory. */
static bool has_pages_per_cell(node_t root)
{
    foreach (page, xml_child(xml_child(root, "memoryBacking"), "hugepages"), "page") {
        _xml_text_ set = xml_attr(page, "nodeset");
        if (set != NULL)
            return true;
    }
    return false;
}

static bool is_backed(node_t root, node_t cell, uint64_t page_kib)
{
    _xml_text_ id = xml_attr(cell, "id");
    uint64_t number, size;
    if (!has_pages_per_cell(root))
        return true;
    if (!xml_parse_number(id, NODES_MAX - 1, &number))
        return false;
    foreach (page, xml_child(xml_child(root, "memoryBacking"), "hugepages"), "page") {
        _xml_text_ set = xml_attr(page, "nodeset");
        _xml_text_ text = xml_attr(page, "size"); /* libvirt always prints KiB */
        if (set != NULL && (mask_of(set) >> number & 1) != 0)
            return xml_parse_number(text, UINT32_MAX, &size) && size == page_kib;
    }
    return false;
}

/* Adds the needs of planner/core/constraints/physical_memory.h. */
static void read_node_pages(struct vm_needs *needs, node_t root)
{
    struct part parts[CELLS_MAX];
    size_t n = 0;
    uint64_t page_kib = xml_hugepages_kib(root);
    node_t tune = xml_child(root, "numatune"), numa = xml_child(xml_child(root, "cpu"), "numa");
    if (page_kib == 0 || tune == NULL)
        return;
    foreach (cell, numa, "cell")
        if (n < CELLS_MAX && is_backed(root, cell, page_kib))
            parts[n++] = part_of_cell(cell, tune);
    if (numa == NULL && xml_kib(xml_child(root, "memory"), &parts[0].kib))
        parts[n++].mask = binding_of(xml_child(tune, "memory"));
    /* A set of nodes must hold every part that is bound within it. */
    for (size_t i = 0; i < n; i++) {
        uint64_t kib = 0;
        bool repeated = false;
        for (size_t k = 0; k < n; k++) {
            repeated = repeated || (k < i && parts[k].mask == parts[i].mask);
            if (parts[k].mask != 0 && (parts[k].mask & ~parts[i].mask) == 0)
                kib += parts[k].kib;
        }
        if (kib == 0 || repeated)
            continue;
        _cleanup_(freep) char *line =
            xasprintf(NEED_NODE_PAGES ":%" PRIu64 " %" PRIx64 " %" PRIu64, page_kib, parts[i].mask,
                      (kib + page_kib - 1) / page_kib);
        strings_add(&needs->lines, &needs->n_lines, line);
    }
}

/* ---- disks ---- */

/* One may open the way to it, another decrypt it; each is named by its UUID or by its usage. */
static void read_secrets(struct vm_needs *n, const char *target, node_t disk)
{
    node_t source = xml_child(disk, "source");
    const node_t places[] = {xml_child(disk, "auth"), xml_child(disk, "encryption"),
                             xml_child(source, "auth"), xml_child(source, "encryption")};
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        foreach (secret, places[i], "secret") {
            _cleanup_(freep) char *uuid = xml_clean_attr(secret, "uuid");
            _cleanup_(freep) char *usage = xml_clean_attr(secret, "usage");
            add_line(n, "secret", target, uuid != NULL ? uuid : usage);
        }
}

static void read_disk(struct vm_needs *n, node_t disk)
{
    node_t source = xml_child(disk, "source");
    struct need_disk d = {.block = xml_attr_is(disk, "type", "block")};
    if (n->n_disks >= XML_ITEMS_MAX)
        return;
    d.path = xml_clean_attr(source, d.block ? "dev" : "file");
    d.target = xml_empty_if_null(xml_clean_attr(xml_child(disk, "target"), "dev"));
    d.cache = xml_empty_if_null(xml_clean_attr(xml_child(disk, "driver"), "cache"));
    d.readonly = xml_child(disk, "readonly") != NULL;
    ARRAY_PUSH(n->disks, n->n_disks, d);
    _cleanup_(freep) char *pool =
        xml_attr_is(disk, "type", "volume") ? xml_clean_attr(source, "pool") : NULL;
    read_secrets(n, d.target, disk);
    add_line(n, "pool", d.target, pool);
}

/* ---- interfaces, and addresses of the host's ---- */

static void read_nic(struct vm_needs *n, node_t nic)
{
    node_t source = xml_child(nic, "source");
    _cleanup_(freep) char *filter = xml_clean_attr(xml_child(nic, "filterref"), "filter");
    _cleanup_(freep) char *group = xml_clean_attr(source, "portgroup");
    char *name = xml_clean_attr(source, "network"); /* see read_networks of xml.c */
    bool network = name != NULL;
    if (!network)
        name = xml_clean_attr(source, "bridge");
    add_line(n, "filter", "", filter);
    if (name == NULL || n->n_nics >= XML_ITEMS_MAX) {
        free(name);
        return;
    }
    if (network && group != NULL) {
        _cleanup_(freep) char *of = xasprintf("%s %s", name, group);
        add_line(n, "portgroup", "", of);
    }
    ARRAY_PUSH(n->nics, n->n_nics,
               (struct need_nic){name, xml_attr_number(xml_child(nic, "mtu"), "size")});
}

bool needs_is_fixed_tap_name(const char *name)
{
    return !starts_with(name, "vnet") && !starts_with(name, "macvtap") &&
           !starts_with(name, "macvlan");
}

static void read_tap(struct vm_needs *n, node_t nic)
{
    _cleanup_(freep) char *name = xml_clean_attr(xml_child(nic, "target"), "dev");
    bool libvirt_creates_it = !xml_attr_is(nic, "type", "vhostuser") &&
                              !xml_attr_is(xml_child(nic, "target"), "managed", "no");
    if (name != NULL && libvirt_creates_it && needs_is_fixed_tap_name(name))
        add_line(n, "vacant/tap", "", name);
}

char *needs_host_name(char *name)
{
    name[strcspn(name, ".")] = '\0';
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return name;
}

/* One that every host has is no need. A name is one where it is the host's own (needs_tell). */
static void add_address(struct vm_needs *n, const char *of, node_t at, const char *attribute)
{
    struct in_addr four;
    struct in6_addr six;
    char text[INET6_ADDRSTRLEN];
    _xml_text_ address = xml_attr(at, attribute);
    if (address == NULL)
        return;
    if (inet_pton(AF_INET, address, &four) == 1 && four.s_addr != INADDR_ANY &&
        ntohl(four.s_addr) >> 24 != 127)
        add_line(n, "address", of, inet_ntop(AF_INET, &four, text, sizeof text));
    else if (inet_pton(AF_INET6, address, &six) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&six) &&
             !IN6_IS_ADDR_LOOPBACK(&six))
        add_line(n, "address", of, inet_ntop(AF_INET6, &six, text, sizeof text));
    else if (isalpha((unsigned char)address[0]) && strchr(address, ':') == NULL &&
             strcmp(needs_host_name(address), "localhost") != 0)
        add_line(n, "address", of, address);
}

/* A port that is written down is the same on every host: nothing there may have it. */
static void add_port(struct vm_needs *n, const char *of, node_t at, const char *attribute)
{
    uint64_t port;
    _xml_text_ text = xml_attr(at, attribute);
    if (xml_parse_number(text, NEEDS_PORT_LAST, &port) && port >= NEEDS_PORT_FIRST)
        add_line(n, "vacant", of, text);
}

static void read_bound(struct vm_needs *n, const char *of, node_t port)
{
    foreach (source, port, "source") {
        if (!xml_attr_is(source, "mode", "bind"))
            continue;
        add_address(n, of, source, "host");
        if (xml_attr_is(port, "type", "tcp"))
            add_port(n, of, source, "service");
    }
}

/* A card that is a socket of its host's, or whose ports the host forwards. */
static void read_socket(struct vm_needs *n, node_t nic)
{
    node_t source = xml_child(nic, "source");
    if (xml_attr_is(nic, "type", "server")) {
        add_address(n, "interface", source, "address");
        add_port(n, "interface", source, "port");
    }
    add_address(n, "interface", xml_child(source, "local"), "address");
    foreach (forward, nic, "portForward")
        add_address(n, "interface", forward, "address");
}

static void read_addresses(struct vm_needs *n, node_t devices)
{
    static const char *const ports[] = {"serial",  "parallel", "console",  "channel",
                                        "monitor", "redirdev", "smartcard"};
    foreach (screen, devices, "graphics") {
        _cleanup_(freep) char *type = xml_empty_if_null(xml_clean_attr(screen, "type"));
        node_t listen = xml_child(screen, "listen");
        if (xml_attr_is(screen, "autoport", "no")) {
            add_port(n, type, screen, "port");
            add_port(n, type, screen, "tlsPort");
        }
        add_port(n, "websocket", screen, "websocket");
        if (listen == NULL)
            add_address(n, type, screen, "listen");
        for (; listen != NULL; listen = xml_next(listen->next, "listen"))
            if (xml_attr_is(listen, "type", "address"))
                add_address(n, type, listen, "address");
    }
    for (size_t i = 0; i < ARRAY_SIZE(ports); i++)
        foreach (port, devices, ports[i])
            read_bound(n, ports[i], port);
}

/* ---- devices of the host's, as sysfs names them ---- */

static unsigned long address_part(node_t address, const char *name)
{
    _xml_text_ text = xml_attr(address, name);
    return text != NULL ? strtoul(text, NULL, 0) : 0;
}

static void read_device(struct vm_needs *n, const char *of, node_t device)
{
    node_t a = xml_child(xml_child(device, "source"), "address");
    _xml_text_ slot = xml_attr(a, "slot");
    _cleanup_(freep) char *name =
        slot == NULL
            ? xml_clean_attr(a, "uuid")
            : xasprintf("%04lx:%02lx:%02lx.%lx", address_part(a, "domain"), address_part(a, "bus"),
                        address_part(a, "slot"), address_part(a, "function"));
    add_line(n, "device", of, name);
}

/* ---- how it is run ---- */

static void read_start(struct vm_needs *n, node_t root)
{
    node_t devices = xml_child(root, "devices");
    _cleanup_(freep) char *emulator = xml_clean_content(xml_child(devices, "emulator"));
    _cleanup_(freep) char *vendor = xml_clean_content(xml_child(xml_child(root, "cpu"), "vendor"));
    add_line(n, "emulator", "", emulator);
    add_line(n, "vendor", "", vendor);
    add_line(n, "accelerator", "", xml_attr_is(root, "type", "kvm") ? "kvm" : NULL);
    foreach (tpm, devices, "tpm") {
        node_t backend = xml_child(tpm, "backend");
        _cleanup_(freep) char *secret = xml_clean_attr(xml_child(backend, "encryption"), "secret");
        add_line(n, "tpm", "", xml_attr_is(backend, "type", "emulator") ? "emulator" : NULL);
        add_line(n, "secret", "tpm", secret);
    }
}

static void read_clock(struct vm_needs *n, node_t root)
{
    foreach (timer, xml_child(root, "clock"), "timer") {
        uint64_t hertz;
        _xml_text_ text = xml_attr(timer, "frequency");
        if (xml_attr_is(timer, "name", "tsc") && xml_parse_number(text, INT64_MAX, &hertz) &&
            hertz > 0)
            add_line(n, "clock", "", text);
    }
}

/* Also a label that is made anew at the other host names its model, and libvirt there refuses one
 * that it has no driver for (virSecurityManagerCheckModel). */
static void read_label(struct vm_needs *n, node_t root)
{
    foreach (label, root, "seclabel") {
        _cleanup_(freep) char *model = xml_clean_attr(label, "model");
        if (model != NULL && strcmp(model, "dac") != 0 && strcmp(model, "none") != 0)
            add_line(n, "label", "", model);
    }
}

int needs_xml_parse(const char *text, struct vm_needs *ret, struct err *err)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("domain", text, "domain", &doc, err) < 0)
        return -(int)err->code;
    node_t root = xmlDocGetRootElement(doc), devices = xml_child(root, "devices");
    _xml_text_ id = xml_attr(root, "id");
    struct vm_needs n = {.active = id != NULL};
    read_start(&n, root);
    xml_read_paths(&n, root);
    read_clock(&n, root);
    read_ties(&n, root);
    if (n.active)
        read_node_pages(&n, root);
    read_label(&n, root);
    foreach (disk, devices, "disk")
        read_disk(&n, disk);
    foreach (nic, devices, "interface") {
        read_nic(&n, nic);
        read_tap(&n, nic);
        read_socket(&n, nic);
        read_device(&n, "interface", nic);
    }
    foreach (device, devices, "hostdev")
        read_device(&n, "hostdev", device);
    read_addresses(&n, devices);
    *ret = n;
    return 0;
}

static void need_file_done(struct need_file *file)
{
    free(file->kind);
    free(file->of);
    free(file->path);
    free(file->below);
}

void needs_drop_files_of(struct vm_needs *n, const char *target)
{
    size_t kept = 0;
    for (size_t i = 0; i < n->n_files; i++) {
        if (text_is(n->files[i].of, target))
            need_file_done(&n->files[i]);
        else
            n->files[kept++] = n->files[i];
    }
    n->n_files = kept;
}

void needs_done(struct vm_needs *n)
{
    for (size_t i = 0; i < n->n_disks; i++) {
        free(n->disks[i].target);
        free(n->disks[i].path);
        free(n->disks[i].cache);
    }
    for (size_t i = 0; i < n->n_nics; i++)
        free(n->nics[i].source);
    for (size_t i = 0; i < n->n_files; i++)
        need_file_done(&n->files[i]);
    free(n->disks);
    free(n->nics);
    free(n->files);
    texts_free(n->lines, n->n_lines);
    *n = (struct vm_needs){0};
}
