/* compare.c - a VM that would leave, held against both hosts: what runs on its
 * disks, and what the other one lacks. The same before every move and for people.
 *
 * The other host is asked through its libvirt, which knows less of it than its own agent does: what
 * it does not tell is not held against it here. Its agent judges once more, when the VM is to come.
 */
#include <net/if.h>

#include "agent/core/model/judge.h"
#include "agent/io/definition/needs.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/migration/site_move.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/codec.h"

static void find_block_jobs(virDomainPtr dom, const struct vm_needs *n, struct hv_findings *f)
{
    for (size_t i = 0; i < n->n_disks; i++) {
        virDomainBlockJobInfo info;
        if (n->disks[i].target[0] != '\0' &&
            virDomainGetBlockJobInfo(dom, n->disks[i].target, &info, 0) == 1)
            finding_add(f, "BLOCK_JOB", NULL, "a block job is running on disk %s",
                        n->disks[i].target);
    }
}

static void find_backup(virDomainPtr dom, struct hv_findings *f)
{
    _cleanup_(freep) char *backup = virDomainBackupGetXMLDesc(dom, 0);
    if (backup != NULL)
        finding_add(f, "BACKUP", NULL, "a backup of the VM is in progress");
}

static void find_paths(const struct vm_needs *n, struct hv_findings *f)
{
    for (size_t i = 0; i < n->n_disks; i++) {
        struct probe_multipath m;
        const struct need_disk *d = &n->disks[i];
        if (!d->block || d->path == NULL || !probe_multipath("/sys", d->path, &m) || m.up >= 2)
            continue;
        finding_advise(f, "MULTIPATH", NULL, "multipath disk %s (%s) has %u of %u paths left",
                       d->target, d->path, m.up, m.all);
    }
}

static void find_ports(const struct hv_move *move, virConnectPtr there, struct hv_findings *f)
{
    struct err err = {0};
    if (libvirt_check_ports(move, there, &err) < 0)
        finding_add(f, "PORTS_CLOSED", NULL, "%s", err.msg);
}

/* ---- the other host, as its libvirt has it ---- */

static void add_name(Skein__HostCapability *cap, const char *name)
{
    if (name != NULL && codec_text_ok(name, CODEC_NAME_MAX))
        strings_add(&cap->networks, &cap->n_networks, name);
}

/* Bridges and cards are among its interfaces, whether a cable is in them or not. One that lists
 * none cannot tell: then it is taken to have what the VM needs. */
static void networks_there(virConnectPtr there, const Skein__VmDetail *vm,
                           Skein__HostCapability *cap)
{
    LIBVIRT_LIST(virInterface, cards, virConnectListAllInterfaces, there, 0);
    for (int i = 0; i < cards.n; i++)
        add_name(cap, virInterfaceGetName(cards.items[i]));
    LIBVIRT_EACH (virNetwork, net, virConnectListAllNetworks, there,
                  VIR_CONNECT_LIST_NETWORKS_ACTIVE)
        add_name(cap, virNetworkGetName(net));
    for (size_t i = 0; cards.n <= 0 && i < vm->n_networks; i++)
        add_name(cap, vm->networks[i]);
}

/* A libvirt does not tell all: not of Open vSwitch's bridges in user space, of cards that are part
 * of a bridge, or of a bridge's MTU. What this host has and its libvirt keeps silent about, the
 * other one is taken to have. */
static void assume_untold(virConnectPtr here, const struct subject *s, Skein__HostCapability *cap)
{
    const Skein__VmDetail *vm = s->d.vm;
    const Skein__HostCapability *has = s->host;
    Skein__HostCapability *told = codec_new_message(&skein__host_capability__descriptor);
    networks_there(here, vm, told);
    host_offers(here, vm, told);
    for (size_t i = 0; i < vm->n_networks; i++)
        if (if_nametoindex(vm->networks[i]) != 0 &&
            !texts_contain_n(told->networks, told->n_networks, vm->networks[i]))
            add_name(cap, vm->networks[i]);
    for (size_t i = 0; i < has->n_offers; i++)
        if (strncmp(has->offers[i], "mtu:", 4) == 0 &&
            !texts_contain_n(told->offers, told->n_offers, has->offers[i]))
            strings_add(&cap->offers, &cap->n_offers, has->offers[i]);
    skein__host_capability__free_unpacked(told, NULL);
}

static int ask_there(virConnectPtr there, const struct subject *s, Skein__HostCapability **ret,
                     struct err *err)
{
    int rc = host_recent_capability(there, ret, err);
    if (rc < 0)
        return rc;
    networks_there(there, s->d.vm, *ret);
    if (s->d.vm->hugepages_kib > 0) /* each page size and NUMA node costs a round trip */
        host_free_pages(there, *ret);
    host_offers(there, s->d.active ? s->d.vm : NULL, *ret); /* find_at_start() has more needs */
    return 0;
}

static void found(void *arg, const char *code, const char *message, const char *remedy)
{
    finding_add(arg, code, remedy, "%s", message);
}

static void found_at_start(void *arg, const char *code, const char *message, const char *remedy)
{
    struct hv_findings *f = arg;
    for (size_t i = 0; i < f->n; i++) /* its definition cannot even go */
        if (!f->items[i].advice && strcmp(f->items[i].code, code) == 0)
            return;
    finding_advise(f, code, remedy,
                   "the VM can be migrated offline, but would not start on the destination: %s",
                   message);
}

/* Of a VM that is shut off, judged as one that runs. Whether this host could start it does not
 * matter. */
static int find_at_start(const struct libvirt *lv, const struct subject *s, const char *to,
                         const Skein__HostCapability *there, struct hv_findings *f, struct err *err)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.uuid = s->d.vm->uuid;
    vm.name = s->d.vm->name;
    vm.cpu_model = s->d.vm->cpu_model;
    vm.cpu_features = s->d.vm->cpu_features;
    vm.n_cpu_features = s->d.vm->n_cpu_features;
    vm.networks = s->d.vm->networks;
    vm.n_networks = s->d.vm->n_networks;
    CODEC_SET(&vm, vcpus, s->d.vm->vcpus);
    CODEC_SET(&vm, memory_mib, s->d.vm->memory_mib);
    vm.has_hugepages_kib = s->d.vm->has_hugepages_kib;
    vm.hugepages_kib = s->d.vm->hugepages_kib;
    vm.needs = s->start;
    vm.n_needs = s->n_start;
    const struct judge_pair pair = {.vm = &vm, .to = there, .to_name = to};
    return lv->base.program->judge(&pair, found_at_start, f, err);
}

static int find_there(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                      const struct hv_move *move, struct hv_findings *f, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("%s of %s", move->to, move->uuid);
    Skein__HostCapability *there = NULL;
    int rc = libvirt_peer_begin(lv, move->to, key, libvirt_peer_use_for(move), &peer, err);
    if (rc == 0)
        rc = ask_there(peer.conn, s, &there, err);
    if (rc < 0)
        return rc;
    assume_untold(virDomainGetConnect(dom), s, there);
    Skein__VmDetail vm = *s->d.vm; /* storage is looked at by those who see it */
    vm.n_storage = 0;
    vm.has_local_disk_mib = 0;
    _cleanup_(freep) char **needs = xcalloc(vm.n_needs + 1, sizeof *needs);
    vm.needs = needs;
    vm.n_needs = 0;
    for (size_t i = 0; i < s->d.vm->n_needs; i++) /* as are the networks of its next start */
        if (strncmp(s->d.vm->needs[i], "storage@", 8) != 0 &&
            strncmp(s->d.vm->needs[i], "network@", 8) != 0)
            needs[vm.n_needs++] = s->d.vm->needs[i];
    _cleanup_(freep) char **networks = site_move_drop_mapped(&move->map, &vm);
    const struct judge_pair pair = {.vm = &vm,
                                    .from = s->host,
                                    .to = there,
                                    .to_name = move->to,
                                    .copy_storage = true,
                                    .accepted = move->how.accepted,
                                    .offline = !s->d.active};
    rc = lv->base.program->judge(&pair, found, f, err);
    if (rc == 0 && !s->d.active && move->map.networks[0] == '\0')
        rc = find_at_start(lv, s, move->to, there, f, err);
    state_find_stale_definition(dom, move->to, peer.conn, f);
    contents_compare_secrets(virDomainGetConnect(dom), s->d.vm, move->to, peer.conn, f);
    needs_advise(s->host, move->to, there, f);
    if (s->d.active)
        find_ports(move, peer.conn, f);
    skein__host_capability__free_unpacked(there, NULL);
    return rc;
}

int libvirt_compare(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                    const struct hv_move *move, struct hv_findings *f, struct err *err)
{
    struct vm_needs n;
    if (needs_xml_parse(s->text, &n, err) < 0)
        return -(int)err->code;
    find_block_jobs(dom, &n, f);
    find_backup(dom, f);
    find_paths(&n, f);
    needs_check_names(&n, f);
    needs_done(&n);
    return find_there(lv, dom, s, move, f, err);
}
