/* offers.c - what a host has that single VMs want (planner/core/constraints/needs.h): for
 * its own agent, and, as far as its libvirt tells others, for the source of a move. */
#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/core/model/judge.h"
#include "agent/io/definition/needs.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/network/links.h"
#include "agent/io/host/network/listener.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "agent/io/libvirt/vm/inherited.h"
#include "agent/io/libvirt/vm/state.h"
#include "agent/io/libvirt/vm/tpm.h"
#include "proto/codec.h"
#include "proto/interfaces.h"
#include "proto/json_read.h"

#define ADDRESSES_MAX 128
#define PORTS_MAX 512
#define TAPS_MAX 512
#define FUNCTIONS_MAX 256

static void offer_amount(Skein__HostCapability *cap, const char *kind, size_t n)
{
    if (n > 0)
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "%s:all %zu", kind, n);
}

/* ---- what libvirt knows ---- */

static void offer_secrets(virConnectPtr conn, Skein__HostCapability *cap)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    LIBVIRT_LIST(virSecret, secrets, virConnectListAllSecrets, conn, 0);
    if (secrets.n >= 0)
        xml_add_host_feature(cap, "secret", NULL);
    for (int i = 0; i < secrets.n; i++) {
        if (virSecretGetUUIDString(secrets.items[i], uuid) == 0)
            xml_add_host_feature(cap, "secret", uuid);
        if (virSecretGetUsageType(secrets.items[i]) != VIR_SECRET_USAGE_TYPE_NONE)
            xml_add_host_feature(cap, "secret", virSecretGetUsageID(secrets.items[i]));
    }
    contents_offer_private_secrets(conn, cap);
}

static void offer_pools(virConnectPtr conn, Skein__HostCapability *cap)
{
    _cleanup_(pool_list_done) struct pool_list pools = {0};
    struct err ignored; /* without a current list, the destination's own check decides */
    if (pool_list_get(conn, &pools, &ignored) < 0 || pools.is_stale)
        return;
    xml_add_host_feature(cap, "pool", NULL);
    for (size_t i = 0; i < pools.n; i++)
        xml_add_host_feature(cap, "pool", pools.items[i].name);
}

static void offer_network(virNetworkPtr network, Skein__HostCapability *cap)
{
    struct err err;
    struct host_net net;
    _cleanup_(freep) char *text = virNetworkGetXMLDesc(network, 0);
    if (text == NULL)
        return;
    contents_offer_network(text, cap);
    if (net_xml_parse(text, &net, &err) < 0)
        return;
    xml_string_list_append_printf(&cap->offers, &cap->n_offers, "port:%s %s", net.name,
                                  net.virtualport[0] != '\0' ? net.virtualport : "plain");
    xml_string_list_append_printf(&cap->offers, &cap->n_offers, "mtu:%s %u", net.name,
                                  net.mtu != 0 ? net.mtu : 1500);
    for (size_t i = 0; i < net.n_portgroups; i++)
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "portgroup:%s %s", net.name,
                                      net.portgroups[i]);
    net_xml_done(&net);
}

static void offer_networks(virConnectPtr conn, Skein__HostCapability *cap)
{
    LIBVIRT_LIST(virNetwork, networks, virConnectListAllNetworks, conn,
                 VIR_CONNECT_LIST_NETWORKS_ACTIVE);
    if (networks.n >= 0)
        xml_add_host_feature(cap, "portgroup", NULL);
    for (int i = 0; i < networks.n; i++)
        offer_network(networks.items[i], cap);
}

static void offer_labels(virConnectPtr conn, Skein__HostCapability *cap)
{
    virSecurityModel model;
    if (virNodeGetSecurityModel(conn, &model) == 0)
        xml_add_host_feature(cap, "label", strcmp(model.model, "none") != 0 ? model.model : NULL);
}

static bool may_need(const Skein__VmDetail *vm, const char *prefix)
{
    for (size_t i = 0; vm != NULL && i < vm->n_needs; i++)
        if (starts_with(vm->needs[i], prefix))
            return true;
    return vm == NULL;
}

static void offer_all_but_pools(virConnectPtr conn, const Skein__VmDetail *vm,
                                Skein__HostCapability *cap)
{
    if (may_need(vm, "secret"))
        offer_secrets(conn, cap);
    if (may_need(vm, "filter"))
        contents_offer_filters(conn, cap);
    offer_networks(conn, cap);
    offer_labels(conn, cap);
    offer_amount(cap, "processors", (size_t)MAX(virNodeGetCPUMap(conn, NULL, NULL, 0), 0));
    offer_amount(cap, "nodes", cap->n_numa);
}

void host_offers(virConnectPtr conn, const Skein__VmDetail *vm, Skein__HostCapability *cap)
{
    offer_all_but_pools(conn, vm, cap);
    if (may_need(vm, "pool"))
        offer_pools(conn, cap);
}

void host_offers_with_pools(virConnectPtr conn, const struct host_pools *pools,
                            Skein__HostCapability *cap)
{
    offer_all_but_pools(conn, NULL, cap);
    if (!pools->far || pools->n > 0) /* a survey may not have been allowed to list them */
        xml_add_host_feature(cap, "pool", NULL);
    for (size_t i = 0; i < pools->n; i++)
        xml_add_host_feature(cap, "pool", pools->items[i].xml.name);
}

/* ---- what only the host itself knows ---- */

static void offer_addresses(Skein__HostCapability *cap)
{
    _cleanup_json_ json_t *interfaces = interfaces_by_address();
    char name[CODEC_NAME_MAX + 1] = "";
    size_t n = 0;
    if (json_object_size(interfaces) == 0)
        return;
    xml_add_host_feature(cap, "address", NULL);
    if (gethostname(name, sizeof name - 1) == 0)
        xml_add_host_feature(cap, "address", needs_host_name(name));
    JSON_EACH_MEMBER (address, interface, interfaces)
        if (!starts_with(address, "127.") && strcmp(address, "::1") != 0 && n++ < ADDRESSES_MAX)
            xml_add_host_feature(cap, "address", address);
}

static void offer_files(const struct host_pools *pools, Skein__HostCapability *cap)
{
    size_t n = 0;
    char **folders = xcalloc(pools->n + 1, sizeof *folders);
    for (size_t i = 0; i < pools->n; i++)
        if (!pools->items[i].shared && strcmp(pools->items[i].xml.type, "dir") == 0)
            folders[n++] = pools->items[i].xml.path;
    size_t n_files;
    char **files = files_list(pools->mounts, folders, n, &n_files);
    xml_add_host_feature(cap, "file", NULL);
    for (size_t i = 0; i < n_files; i++)
        xml_add_host_feature(cap, "file", files[i]);
    texts_free(files, n_files);
    free(folders);
}

static void offer_ways(const struct host_pools *pools, Skein__HostCapability *cap)
{
    size_t n;
    _cleanup_(freep) char **links = files_links(pools->mounts, &n);
    if (links != NULL) /* of a part of them, the others would seem missing */
        xml_add_host_feature(cap, "link", NULL);
    for (size_t i = 0; links != NULL && i < n; i++) {
        xml_add_host_feature(cap, "link", links[i]);
        free(links[i]);
    }
}

/* Bridges as the kernel knows them; of a network libvirt says it. */
static void offer_links(Skein__HostCapability *cap)
{
    size_t n;
    _cleanup_(freep) struct link *links = links_read(&n);
    for (size_t i = 0; i < n; i++) {
        if (!link_is_bridge(&links[i]) || links[i].mtu == 0)
            continue;
        unsigned mtu = link_takes_any_mtu(&links[i], links, n) ? NEEDS_MTU_ANY : links[i].mtu;
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "mtu:%s %u", links[i].name,
                                      mtu);
    }
}

/* A tap device without a carrier is not open, and may have been created for the arriving VM. */
static void offer_busy_taps(Skein__HostCapability *cap)
{
    size_t n, n_busy = 0;
    _cleanup_(freep) struct link *links = links_read(&n);
    for (size_t i = 0; i < n && n_busy < TAPS_MAX; i++) {
        const struct link *link = &links[i];
        bool is_tap = text_is(link->kind, "tun") || text_is(link->kind, "macvtap");
        if (!is_tap || !link->has_carrier || !needs_is_fixed_tap_name(link->name))
            continue;
        xml_add_host_feature(cap, "busy", link->name);
        n_busy++;
    }
}

void host_offer_busy_ports(const Skein__VmDetail *vm, Skein__HostCapability *cap)
{
    if (!may_need(vm, "vacant"))
        return;
    offer_busy_taps(cap);
    unsigned ports[PORTS_MAX];
    size_t n = listener_ports(NEEDS_PORT_FIRST, NEEDS_PORT_LAST, ports, PORTS_MAX);
    for (size_t i = 0; i < n; i++)
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "busy:%u", ports[i]);
}

/* What VMs that can move may hold: virtual functions of cards, and mediated devices. */
static void offer_devices(Skein__HostCapability *cap)
{
    glob_t found = {0};
    glob("/sys/bus/pci/devices/*/physfn", 0, NULL, &found);
    glob("/sys/bus/mdev/devices/*/mdev_type", GLOB_APPEND, NULL, &found);
    if (found.gl_pathc <= FUNCTIONS_MAX) /* of a part of them, the others would seem missing */
        xml_add_host_feature(cap, "device", NULL);
    for (size_t i = 0; found.gl_pathc <= FUNCTIONS_MAX && i < found.gl_pathc; i++) {
        *strrchr(found.gl_pathv[i], '/') = '\0';
        xml_add_host_feature(cap, "device", strrchr(found.gl_pathv[i], '/') + 1);
    }
    globfree(&found);
}

void host_offers_own(const struct host_pools *pools, Skein__HostCapability *cap)
{
    offer_addresses(cap);
    offer_files(pools, cap);
    offer_ways(pools, cap);
    offer_links(cap);
    offer_devices(cap);
    tpm_offer(pools, cap);
    inherited_offer(pools, cap);
    likeness_offer(pools, cap);
    if (access("/sys/class/misc/rdma_cm", F_OK) == 0)
        strings_add(&cap->offers, &cap->n_offers, JUDGE_RDMA_OFFER);
}
