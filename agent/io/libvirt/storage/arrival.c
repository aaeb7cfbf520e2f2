#include "agent/io/libvirt/storage/arrival.h"

#include <unistd.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/query.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

#define WAIT_MS 5000 /* half of the time limit of an admission */
/* libvirt refuses a refresh while it creates or clones a volume in the pool. */
#define RETRY_FOR_MS 600000
#define RETRY_EVERY_S 2

struct volume_names {
    char **items;
    size_t n;
};

static void volume_names_done(struct volume_names *names)
{
    texts_free(names->items, names->n);
}

/* ---- the volumes of a VM ---- */

static void add_path(struct volume_names *names, const char *path)
{
    if (path != NULL && path[0] == '/')
        strings_add(&names->items, &names->n, path);
}

static void add_of_pool(struct volume_names *names, const char *pool, const char *volume)
{
    if (pool != NULL && volume != NULL)
        xml_string_list_append_printf(&names->items, &names->n, "pool:%s/%s", pool, volume);
}

static void add_layer(struct volume_names *names, const struct site_map *map, const char *pool,
                      const char *path)
{
    if (path == NULL || path[0] != '/')
        return;
    _cleanup_(freep) char *here = map != NULL ? site_map_path(map, path) : xstrdup(path);
    add_path(names, here);
    add_of_pool(names, pool, strrchr(path, '/') + 1);
}

static void add_described(struct volume_names *names, const Skein__VmDetail *vm,
                          const struct site_map *map)
{
    for (size_t i = 0; i < vm->n_disks; i++) {
        const Skein__DiskImage *disk = vm->disks[i];
        add_layer(names, map, disk->pool, disk->path);
        for (size_t k = 0; k < disk->n_reads; k++)
            add_layer(names, map, disk->reads[k]->pool, disk->reads[k]->path);
    }
    for (size_t i = 0; i < vm->n_other_volumes; i++)
        strings_add(&names->items, &names->n, vm->other_volumes[i]);
}

static void add_source(struct volume_names *names, node_t source)
{
    _xml_text_ file = xml_attr(source, "file");
    _xml_text_ device = xml_attr(source, "dev");
    _xml_text_ pool = xml_attr(source, "pool");
    _xml_text_ volume = xml_attr(source, "volume");
    _xml_text_ protocol = xml_attr(source, "protocol");
    _xml_text_ name = xml_attr(source, "name");
    add_path(names, file);
    add_path(names, device);
    add_of_pool(names, pool, volume);
    if (protocol != NULL && name != NULL)
        xml_string_list_append_printf(&names->items, &names->n, "%s:%s", protocol, name);
}

/* The kernel, the firmware's files, and files such as an Ignition configuration. */
static void add_boot_files(struct volume_names *names, node_t domain)
{
    foreach (setting, xml_child(domain, "os"), ANY_ELEMENT) {
        _xml_text_ path = xml_content(setting);
        add_path(names, path);
    }
    foreach (sysinfo, domain, "sysinfo")
        foreach (entry, sysinfo, "entry")
            add_source(names, entry);
    foreach (argument, xml_child(domain, "commandline"), "arg") {
        _xml_text_ value = xml_attr(argument, "value");
        char *rest = value;
        for (const char *option; (option = strsep(&rest, ",")) != NULL;)
            if (starts_with(option, "file="))
                add_path(names, option + strlen("file="));
    }
}

static void add_defined(struct volume_names *names, const char *definition)
{
    struct err ignored;
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (definition == NULL || xml_parse("domain", definition, "domain", &doc, &ignored) < 0)
        return;
    node_t domain = xmlDocGetRootElement(doc);
    foreach (disk, xml_child(domain, "devices"), "disk")
        for (node_t layer = disk; layer != NULL; layer = xml_child(layer, "backingStore"))
            add_source(names, xml_child(layer, "source"));
    add_boot_files(names, domain);
}

/* Usually only the image headers name the base images. */
static void add_base_images(struct volume_names *names, virConnectPtr conn, const char *mounts,
                            const char *definition)
{
    struct err ignored;
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    if (definition == NULL || disks_read_chains(conn, mounts, definition, &chains, &ignored) < 0)
        return;
    for (size_t i = 0; i < chains.n; i++)
        for (size_t k = 1; k < chains.items[i].n_layers; k++)
            add_path(names, chains.items[i].layers[k].path);
}

/* ---- their pools ---- */

static bool is_in_directory_of(const struct host_pools *pools, const struct pool_xml *pool,
                               const char *path)
{
    /* In other pools, a volume is not named like its file. */
    static const char *const types[] = {"dir", "fs", "netfs", "logical", NULL};
    if (!texts_contain(types, pool->type))
        return false;
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    _cleanup_(freep) char *real = host_follow(pools, directory);
    _cleanup_(freep) char *target = host_follow(pools, pool->path);
    return strcmp(real, target) == 0;
}

/* Returns the volume's name in the pool, or NULL if the volume belongs elsewhere. */
static const char *find_in_pool(const struct host_pools *pools, const struct pool_xml *pool,
                                const char *name)
{
    if (name[0] == '/')
        return is_in_directory_of(pools, pool, name) ? strrchr(name, '/') + 1 : NULL;
    _cleanup_(freep) char *by_pool = xasprintf("pool:%s/", pool->name);
    _cleanup_(freep) char *by_source = xasprintf("%s:%s/", pool->type, pool->source);
    if (starts_with(name, by_pool) || starts_with(name, by_source))
        return strrchr(name, '/') + 1;
    return NULL;
}

void arrival_describe(const struct host_pools *pools, const char *definition, Skein__VmDetail *vm)
{
    _cleanup_(volume_names_done) struct volume_names names = {0};
    add_described(&names, vm, NULL);
    size_t n_described = names.n;
    add_defined(&names, definition);
    for (size_t i = n_described; i < names.n; i++)
        for (size_t k = 0; k < pools->n; k++)
            if (find_in_pool(pools, &pools->items[k].xml, names.items[i]) != NULL)
                xml_string_list_append_printf(&vm->other_volumes, &vm->n_other_volumes, "%s",
                                              names.items[i]);
}

/* ---- the refresh, in a query's thread ---- */

struct preparation {
    struct volume_names names;
    char *definition; /* or NULL */
};

/* Also adds the real path of each file, because a base image can be named "../templates/base".
 * Drops the files that a refresh would not find, such as disks that have yet to be copied. */
static void add_existing(struct volume_names *existing, const char *mounts,
                         const struct volume_names *names)
{
    struct err ignored;
    for (size_t i = 0; i < names->n; i++) {
        const char *name = names->items[i];
        if (name[0] != '/') {
            strings_add(&existing->items, &existing->n, name);
        } else if (mounts_verify(mounts, name, &ignored) == 0 && !files_is_gone(name)) {
            _cleanup_(freep) char *real = realpath(name, NULL);
            add_path(existing, name);
            add_path(existing, real);
        }
    }
}

static bool lacks_a_volume(virConnectPtr conn, const struct host_pools *pools,
                           const struct pool_xml *pool, const struct volume_names *names)
{
    for (size_t i = 0; i < names->n; i++) {
        const char *volume = find_in_pool(pools, pool, names->items[i]);
        if (volume == NULL)
            continue;
        _cleanup_(freep) char *path = host_volume_path(conn, pool->name, volume);
        if (path == NULL)
            return true;
    }
    return false;
}

/* Fails only if a later attempt may succeed. */
static int refresh_pool(virConnectPtr conn, const char *name, struct err *err)
{
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByName(conn, name);
    if (pool == NULL || pool_refresh(pool, err) == 0)
        return 0;
    /* The health names a pool that has stopped. */
    return virStoragePoolIsActive(pool) == 1 ? -(int)err->code : 0;
}

/* A refresh reads every volume, so it is done only if needed. */
static int refresh_pools(virConnectPtr conn, const struct host_pools *pools,
                         const struct volume_names *names, struct err *err)
{
    _cleanup_(volume_names_done) struct volume_names existing = {0};
    size_t n_hung;
    char **hung = pool_list_find_hung(conn, &n_hung);
    int rc = 0;
    add_existing(&existing, pools->mounts, names);
    for (size_t i = 0; i < pools->n; i++) {
        const struct pool_xml *pool = &pools->items[i].xml;
        /* Each call for a hung pool would occupy one of libvirtd's workers. */
        if (texts_contain_n(hung, n_hung, pool->name) ||
            !lacks_a_volume(conn, pools, pool, &existing))
            continue;
        if (refresh_pool(conn, pool->name, err) < 0)
            rc = -(int)err->code;
    }
    texts_free(hung, n_hung);
    return rc;
}

static int prepare_once(virConnectPtr conn, const struct preparation *p, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    _cleanup_(volume_names_done) struct volume_names bases = {0};
    if (host_pools_read(conn, &pools, err) < 0 || refresh_pools(conn, &pools, &p->names, err) < 0)
        return -(int)err->code;
    /* A volume's header can be found only now that libvirt knows its path. */
    add_base_images(&bases, conn, pools.mounts, p->definition);
    return refresh_pools(conn, &pools, &bases, err);
}

static int run_preparation(const struct libvirt_call *call, void *data, struct err *err)
{
    msec until = clock_mono() + RETRY_FOR_MS;
    while (prepare_once(call->conn, data, err) < 0) {
        if (clock_mono() >= until || virConnectIsAlive(call->conn) != 1) {
            log_warn("%s", err->msg);
            return -(int)err->code;
        }
        sleep(RETRY_EVERY_S);
    }
    return 0;
}

static void drop_preparation(void *data)
{
    struct preparation *p = data;
    volume_names_done(&p->names);
    free(p->definition);
    free(p);
}

void arrival_prepare(struct libvirt *lv, const struct arrival *arrival)
{
    static const struct query_type type = {run_preparation, drop_preparation};
    struct query query = {0};
    struct preparation *p = xcalloc(1, sizeof *p);
    p->definition = copy_or_null(arrival->definition);
    add_defined(&p->names, arrival->definition);
    if (arrival->vm != NULL)
        add_described(&p->names, arrival->vm, arrival->map);
    if (p->names.n == 0) {
        drop_preparation(p);
        return;
    }
    query_start(&query, lv, &type, p);
    query_wait(&query, clock_mono() + WAIT_MS);
    query_close(&query);
}
