#include "agent/io/libvirt/migration/site_move.h"

#include "agent/core/base/hv_needs.h"
#include "agent/io/definition/xml_map.h"
#include "agent/io/libvirt/storage/disks.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

/* ---- definitions ---- */

/* Returns 1 if the name is an active libvirt network. */
static int is_libvirt_network(virConnectPtr there, const char *name, struct err *err)
{
    virNetworkPtr network = virNetworkLookupByName(there, name);
    if (network == NULL)
        return virGetLastErrorCode() == VIR_ERR_NO_NETWORK ||
                       virGetLastErrorCode() == VIR_ERR_NO_SUPPORT
                   ? 0
                   : libvirt_error(err, "cannot look up network %s on the destination", name);
    int active = virNetworkIsActive(network);
    virNetworkFree(network);
    return active == 1;
}

static int list_libvirt_networks(virConnectPtr there, const struct site_map *map, struct buf *ret,
                                 struct err *err)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    for (const char *at = map->networks; site_map_next(&at, from, to);) {
        int found = is_libvirt_network(there, to, err);
        if (found < 0)
            return found;
        if (found > 0)
            buf_addf(ret, "%s,", to);
    }
    return 0;
}

static int ask_destination(struct libvirt *lv, const struct hv_move *move, struct buf *ret,
                           struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *key = xasprintf("networks of %s", move->uuid);
    if (move->map.networks[0] == '\0')
        return 0;
    if (libvirt_peer_begin(lv, move->to, key, LIBVIRT_PEER_LOOK, &peer, err) < 0)
        return -(int)err->code;
    return list_libvirt_networks(peer.conn, &move->map, ret, err);
}

/* The destination has checked and prepared the mapped path, so libvirt must open no other. */
static int check_copied(const struct hv_move *move, const struct disk_chain *chain, struct err *err)
{
    const struct disk_layer *top = &chain->layers[0];
    _cleanup_(freep) char *path = top->path != NULL ? site_map_path(&move->map, top->path) : NULL;
    bool path_changes = path != NULL && strcmp(path, top->path) != 0;
    char pool[SITE_MAP_NAME_SIZE];
    bool is_volume = top->kind == DISK_VOLUME && top->pool != NULL && top->volume != NULL;
    bool has_mapped_pool = is_volume && site_map_find(move->map.pools, false, top->pool, pool);
    if (path != NULL && (!path_changes || top->kind == DISK_FILE || has_mapped_pool))
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_UNSUPPORTED",
                         "DISK_UNSUPPORTED: cannot map the source of disk %s of VM %s to the "
                         "storage of %s; move the disk by hand",
                         chain->target, move->vm, move->to);
}

static int add_definition(const struct xml_map *m, virDomainPtr dom, unsigned flags,
                          const char *name, virTypedParameterPtr *params, int *n, int *max,
                          struct err *err)
{
    _cleanup_(freep) char *mapped = NULL;
    _cleanup_(freep) char *text =
        virDomainGetXMLDesc(dom, flags | VIR_DOMAIN_XML_MIGRATABLE | VIR_DOMAIN_XML_SECURE);
    if (text == NULL)
        return libvirt_error(err, "cannot read the VM's definition");
    if (xml_map_apply(m, text, "domain", &mapped, err) < 0)
        return -(int)err->code;
    return virTypedParamsAddString(params, n, max, name, mapped) < 0
               ? libvirt_error(err, "cannot pass the mapped definition to libvirt")
               : 0;
}

/* Returns true if the XML to be sent lists backing files of a copied disk. The destination's
 * libvirt would try to open those files, although a full copy merges them into the disk. */
static bool names_backing_files(virDomainPtr dom, unsigned flags,
                                const struct libvirt_disks *copied)
{
    struct err err;
    _cleanup_(disk_chains_done) struct disk_chains sent = {0};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags | VIR_DOMAIN_XML_MIGRATABLE);
    if (text == NULL || disk_chains_parse(text, &sent, &err) < 0)
        return true;
    /* In a persistent definition, check every disk, as the target names may differ from
     * `copied`. */
    for (size_t i = 0; i < sent.n; i++)
        if (sent.items[i].n_layers > 1 &&
            (flags != 0 || texts_contain_n(copied->targets, copied->n, sent.items[i].target)))
            return true;
    return false;
}

int site_move_add_definitions(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                              const struct libvirt_disks *copied, virTypedParameterPtr *params,
                              int *n, int *max, struct err *err)
{
    _cleanup_(buf_done) struct buf networks = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    virConnectPtr conn = virDomainGetConnect(dom);
    bool is_mapped = move->map.networks[0] != '\0' || move->map.directories[0] != '\0';
    bool merges = move->how.storage == MIGRATE_STORAGE_ALL && copied->n > 0 &&
                  (names_backing_files(dom, 0, copied) ||
                   names_backing_files(dom, VIR_DOMAIN_XML_INACTIVE, copied));
    if (move->recover || (!is_mapped && !merges))
        return 0;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", move->vm);
    if (host_pools_read(conn, &pools, err) < 0 ||
        disks_read_chains(conn, pools.mounts, text, &chains, err) < 0 ||
        ask_destination(lv, move, &networks, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) struct disk_layer *tops = xcalloc(chains.n + 1, sizeof *tops);
    struct xml_map m = {.map = &move->map,
                        .libvirt_networks = networks.data,
                        .copied = tops,
                        .merges_layers = merges};
    for (size_t i = 0; i < chains.n; i++) {
        if (!texts_contain_n(copied->targets, copied->n, chains.items[i].target))
            continue;
        if (check_copied(move, &chains.items[i], err) < 0)
            return -(int)err->code;
        tops[m.n_copied++] = chains.items[i].layers[0];
    }
    if (add_definition(&m, dom, 0, VIR_MIGRATE_PARAM_DEST_XML, params, n, max, err) < 0)
        return -(int)err->code;
    return virDomainIsPersistent(dom) == 0
               ? 0
               : add_definition(&m, dom, VIR_DOMAIN_XML_INACTIVE, VIR_MIGRATE_PARAM_PERSIST_XML,
                                params, n, max, err);
}

int site_move_map_snapshot(virConnectPtr there, const struct hv_move *move, const char *text,
                           char **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf networks = {0};
    if (there == NULL || move->map.networks[0] == '\0') {
        *ret = xstrdup(text);
        return 0;
    }
    if (list_libvirt_networks(there, &move->map, &networks, err) < 0)
        return -(int)err->code;
    const struct xml_map m = {.map = &move->map, .libvirt_networks = networks.data};
    return xml_map_apply(&m, text, "domainsnapshot", ret, err);
}

/* ---- the check before the migration ---- */

char **site_move_drop_mapped(const struct site_map *map, Skein__VmDetail *vm)
{
    char **networks = xcalloc(vm->n_networks + 1, sizeof(char *));
    size_t n_networks = 0, n_needs = 0;
    for (size_t i = 0; i < vm->n_networks; i++)
        if (!site_map_find(map->networks, false, vm->networks[i], NULL))
            networks[n_networks++] = vm->networks[i];
    for (size_t i = 0; i < vm->n_needs; i++) {
        _cleanup_(freep) char *mapped = site_map_need(map, vm->needs[i]);
        if (mapped == NULL)
            vm->needs[n_needs++] = vm->needs[i];
    }
    vm->networks = networks;
    vm->n_networks = n_networks;
    vm->n_needs = n_needs;
    return networks;
}

/* ---- the comparison after the migration ---- */

#define SOURCE " source="

/* "set card MAC source=TYPE NAME [PORTGROUP]" as "def card MAC network=NAME". The type is left out,
 * because it depends on how each host implements the network. */
static char *network_line(const char *line, const char *source, const char *name)
{
    return xasprintf("def%.*s network=%.*s", (int)(source - line - 3), line + 3,
                     (int)strcspn(name, " "), name);
}

static char *network_of(const char *source)
{
    const char *name = strchr(source + strlen(SOURCE), ' ');
    return name != NULL ? xasprintf("%.*s", (int)strcspn(name + 1, " "), name + 1) : NULL;
}

/* The source is a path, or "POOL:VOLUME". */
static char *expected_disk(const struct hv_move *move, const char *line, const char *source)
{
    char pool[SITE_MAP_NAME_SIZE];
    const char *value = source + strlen(SOURCE), *volume = strchr(value, ':');
    int n = (int)(value - line);
    if (value[0] == '/') {
        _cleanup_(freep) char *path = site_map_path(&move->map, value);
        return xasprintf("%.*s%s", n, line, path);
    }
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(value, ":"), value);
    return volume != NULL && site_map_find(move->map.pools, false, name, pool)
               ? xasprintf("%.*s%s%s", n, line, pool, volume)
               : NULL;
}

static bool is_copied(const struct libvirt_disks *copied, const char *line, const char *source)
{
    size_t start = strlen("set disk ");
    _cleanup_(freep) char *target =
        xasprintf("%.*s", (int)(source - line - (int)start), line + start);
    return texts_contain_n(copied->targets, copied->n, target);
}

void site_move_baseline(virDomainPtr dom, const struct hv_move *move, struct baseline *b)
{
    _cleanup_(libvirt_disks_done) struct libvirt_disks copied = {0};
    struct err ignored; /* the migration then fails for the same reason */
    char mapped[SITE_MAP_NAME_SIZE];
    bool is_destination = move->to[0] == '\0';
    _cleanup_(subject_done) struct subject s = {0};
    if (move->map.directories[0] != '\0' && move->how.storage != MIGRATE_STORAGE_NONE &&
        subject_read(dom, &s, &ignored) == 0)
        libvirt_copied_disks(&s, move, &copied, &ignored);
    for (size_t i = 0, n = b->n; i < n; i++) {
        const char *line = b->lines[i], *source = strstr(line, SOURCE);
        if (source == NULL)
            continue;
        _cleanup_(freep) char *network = starts_with(line, "set card ") ? network_of(source) : NULL;
        _cleanup_(freep) char *expected = NULL;
        if (network != NULL && is_destination)
            expected = network_line(line, source, network);
        else if (network != NULL && site_map_find(move->map.networks, false, network, mapped))
            expected = network_line(line, source, mapped);
        else if (starts_with(line, "set disk ") && is_copied(&copied, line, source))
            expected = expected_disk(move, line, source);
        if (expected == NULL)
            continue;
        if (is_destination) {
            strings_add(&b->lines, &b->n, expected);
            continue;
        }
        text_cut(expected, CODEC_NAME_MAX); /* as baseline_add() does on the destination */
        free(b->lines[i]);
        b->lines[i] = TAKE_PTR(expected);
    }
}
