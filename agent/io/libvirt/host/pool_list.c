#include "agent/io/libvirt/host/pool_list.h"

#include <time.h>

#include "agent/io/base/background.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/host_file.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"

#define LIST_TIMEOUT_MS 2000       /* a hypervisor job may take 10 s in total */
#define FIRST_LIST_TIMEOUT_MS 5000 /* systemd may have to start virtstoraged */
#define HUNG_AFTER_MS 5000
#define STATE_DIRECTORY "/run/libvirt/storage"

/* A lookup of one pool, which needs only that pool's lock. */
struct pool_probe {
    char *name;
    struct background *thread;
    msec started_at;
};

/* What is known about one libvirt URI. It lives as long as the process. */
struct pool_source {
    char *uri;
    msec listing_since; /* monotonic; 0: no call is outstanding */
    uint64_t answers;
    struct err failure; /* of the last answer */
    bool has_list;
    struct pool_list list;
    struct pool_probe *probes;
    size_t n_probes;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t answered = PTHREAD_COND_INITIALIZER;
static struct pool_source **sources;
static size_t n_sources;

bool pool_holds_files(const struct pool_xml *pool)
{
    return text_is(pool->type, "dir") || text_is(pool->type, "fs") || text_is(pool->type, "netfs");
}

static void free_pools(struct listed_pool *pools, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(pools[i].name);
        free(pools[i].xml);
    }
    free(pools);
}

static struct listed_pool *copy_pools(const struct listed_pool *pools, size_t n)
{
    struct listed_pool *copy = xcalloc(n + 1, sizeof *copy);
    for (size_t i = 0; i < n; i++) {
        copy[i] = pools[i];
        copy[i].name = xstrdup(pools[i].name);
        copy[i].xml = xstrdup(pools[i].xml);
    }
    return copy;
}

void pool_list_done(struct pool_list *list)
{
    free_pools(list->items, list->n);
    free_pools(list->stopped, list->n_stopped);
    *list = (struct pool_list){0};
}

static int read_list(virConnectPtr conn, bool is_complete, struct pool_list *ret, struct err *err)
{
    LIBVIRT_LIST(virStoragePool, pools, virConnectListAllStoragePools, conn,
                 is_complete ? 0 : VIR_CONNECT_LIST_STORAGE_POOLS_ACTIVE);
    if (pools.n < 0 && virGetLastErrorCode() != VIR_ERR_NO_SUPPORT)
        return libvirt_error(err, "cannot list the storage pools");
    for (int i = 0; i < pools.n; i++) {
        if (starts_with(virStoragePoolGetName(pools.items[i]), HOST_FILE_POOL_PREFIX))
            continue;
        struct listed_pool p = {.xml = virStoragePoolGetXMLDesc(pools.items[i], 0)};
        if (p.xml == NULL) /* it has just been removed */
            continue;
        p.name = xstrdup(virStoragePoolGetName(pools.items[i]));
        virStoragePoolGetUUIDString(pools.items[i], p.uuid);
        p.is_persistent = is_complete && virStoragePoolIsPersistent(pools.items[i]) == 1;
        p.has_info = virStoragePoolGetInfo(pools.items[i], &p.info) == 0;
        if (p.has_info && p.info.state == VIR_STORAGE_POOL_INACTIVE)
            ARRAY_PUSH(ret->stopped, ret->n_stopped, p);
        else
            ARRAY_PUSH(ret->items, ret->n, p);
    }
    return virConnectIsAlive(conn) != 0 ? 0
                                        : err_set(err, ERR_UNAVAILABLE, LIBVIRT_CONNECTION_LOST);
}

int pool_list_read(virConnectPtr conn, struct pool_list *ret, struct err *err)
{
    return read_list(conn, false, ret, err);
}

static void *run_list(void *arg)
{
    struct pool_source *source = arg;
    struct pool_list list = {0};
    struct err err = {0};
    virConnectPtr conn = libvirt_connect(source->uri, false, &err);
    if (conn != NULL) {
        read_list(conn, true, &list, &err);
        virConnectClose(conn);
    }
    pthread_mutex_lock(&lock);
    if (err.code == ERR_OK) {
        pool_list_done(&source->list);
        source->list = list;
        source->has_list = true;
    } else {
        pool_list_done(&list);
    }
    source->failure = err;
    source->listing_since = 0;
    source->answers++;
    pthread_cond_broadcast(&answered);
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* ---- the list; the functions that take or return a source require the lock ---- */

static struct pool_source *get_source(virConnectPtr conn)
{
    _cleanup_(freep) char *uri = virConnectGetURI(conn);
    struct pool_source *source = FIND_POINTER_BY_TEXT(sources, n_sources, uri, or_empty(uri));
    if (source == NULL) {
        source = xcalloc(1, sizeof *source);
        source->uri = xstrdup(or_empty(uri));
        ARRAY_PUSH(sources, n_sources, source);
    }
    return source;
}

/* If a pool hangs before it has ever been listed, only libvirt's state files name it. */
static void add_pools_from_state_files(struct pool_source *source)
{
    if (strstr(source->uri, ":///system") == NULL)
        return;
    FOR_EACH_DIR_ENTRY (entry, directory, STATE_DIRECTORY) {
        if (!ends_with(entry->d_name, ".xml"))
            continue;
        _cleanup_(freep) char *pool =
            xasprintf("%.*s", (int)(strlen(entry->d_name) - strlen(".xml")), entry->d_name);
        if (FIND_BY_TEXT(source->list.items, source->list.n, name, pool) != NULL)
            continue;
        _cleanup_(freep) char *path = xasprintf(STATE_DIRECTORY "/%s", entry->d_name);
        _cleanup_(freep) char *text = probe_read_text(path);
        const char *begin = strstr(or_empty(text), "<pool ");
        const char *end = strstr(or_empty(begin), "</poolstate>");
        if (end == NULL)
            continue;
        const struct listed_pool p = {.name = TAKE_PTR(pool),
                                      .xml = xasprintf("%.*s", (int)(end - begin), begin)};
        ARRAY_PUSH(source->list.items, source->list.n, p);
        source->has_list = true;
    }
}

/* Starts a call unless one is outstanding. Returns false if it has not answered in time. */
static bool wait_for_answer(struct pool_source *source)
{
    uint64_t before = source->answers;
    pthread_t thread;
    if (source->listing_since == 0) {
        if (pthread_create(&thread, NULL, run_list, source) != 0)
            return false;
        pthread_detach(thread);
        source->listing_since = clock_mono();
    }
    msec end = source->listing_since + (source->has_list ? LIST_TIMEOUT_MS : FIRST_LIST_TIMEOUT_MS);
    const struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    while (source->answers == before &&
           pthread_cond_clockwait(&answered, &lock, CLOCK_MONOTONIC, &until) == 0)
        ;
    return source->answers != before;
}

static int get_list(struct pool_source *source, struct pool_list *ret, struct err *err)
{
    if (!source->has_list)
        add_pools_from_state_files(source);
    bool has_answered = wait_for_answer(source);
    if (!has_answered)
        add_pools_from_state_files(source);
    if (has_answered && source->failure.code != ERR_OK) {
        *err = source->failure;
        return -(int)err->code;
    }
    if (!source->has_list)
        return err_set(err, ERR_UNAVAILABLE, "libvirt has not listed the storage pools yet");
    *ret = source->list;
    ret->items = copy_pools(ret->items, ret->n);
    ret->stopped = copy_pools(ret->stopped, ret->n_stopped);
    ret->is_stale = !has_answered;
    return 0;
}

int pool_list_get(virConnectPtr conn, struct pool_list *ret, struct err *err)
{
    pthread_mutex_lock(&lock);
    int rc = get_list(get_source(conn), ret, err);
    pthread_mutex_unlock(&lock);
    return rc;
}

/* ---- which pool hangs ---- */

struct lookup {
    const char *uri, *name; /* borrowed from the source and its probe, which are never freed */
};

static void run_lookup(void *arg)
{
    const struct lookup *lookup = arg;
    struct err ignored; /* only the duration matters */
    virConnectPtr conn = libvirt_connect(lookup->uri, false, &ignored);
    if (conn == NULL)
        return;
    virStoragePoolPtr pool = virStoragePoolLookupByName(conn, lookup->name);
    if (pool != NULL)
        virStoragePoolFree(pool);
    virConnectClose(conn);
}

static bool probe_pool(struct pool_source *source, const char *name)
{
    static const struct background_conf conf = {.run = run_lookup, .drop = free};
    struct err ignored;
    struct pool_probe *probe = FIND_BY_TEXT(source->probes, source->n_probes, name, name);
    if (probe == NULL) {
        ARRAY_PUSH(source->probes, source->n_probes, (struct pool_probe){.name = xstrdup(name)});
        probe = &source->probes[source->n_probes - 1];
    }
    if (clock_mono() - probe->started_at < HUNG_AFTER_MS)
        return false;
    if (probe->thread != NULL && background_result(probe->thread) == NULL)
        return true;
    const struct lookup lookup = {source->uri, probe->name};
    background_end(TAKE_PTR(probe->thread));
    background_start(&conf, xmemdup(&lookup, sizeof lookup), &probe->thread, &ignored);
    probe->started_at = clock_mono();
    return false;
}

char **pool_list_find_hung(virConnectPtr conn, size_t *ret_n)
{
    char **names = NULL;
    *ret_n = 0;
    pthread_mutex_lock(&lock);
    struct pool_source *source = get_source(conn);
    bool is_overdue =
        source->listing_since != 0 && clock_mono() - source->listing_since >= LIST_TIMEOUT_MS;
    for (size_t i = 0; is_overdue && i < source->list.n; i++)
        if (probe_pool(source, source->list.items[i].name))
            ARRAY_PUSH(names, *ret_n, xstrdup(source->list.items[i].name));
    pthread_mutex_unlock(&lock);
    return names;
}
