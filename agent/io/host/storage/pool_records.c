#include "agent/io/host/storage/pool_records.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/pool_storage.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define SUFFIX ".json"
#define RECORD_MAX 65536
#define ACCEPT(name) SHELL("skein-hostd --accept-pool %s", name)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char *store;  /* the directory of the records; NULL: none */
static json_t *seen; /* a set of the pools that have been usable since this process began */

/* ---- the files ---- */

void pool_records_open(const char *state_dir)
{
    pthread_mutex_lock(&lock);
    free(store);
    store = xasprintf("%s/pools", state_dir);
    json_decref(seen);
    seen = json_object();
    pthread_mutex_unlock(&lock);
}

/* Sets *ret to NULL if the pool has no record. */
static int read_record(const char *name, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s" SUFFIX, store, name), *text = NULL;
    size_t len;
    *ret = NULL;
    int rc = file_read(path, RECORD_MAX, &text, &len, err);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    return canon_parse(text, len, path, ret, err);
}

static int write_record(const char *name, const json_t *record, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s" SUFFIX, store, name), *text = NULL;
    size_t len;
    if (canon_dump(record, &text, &len, err) < 0 || file_make_directory(store, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, len, 0600, FILE_ANY_GROUP, err);
}

static void forget(const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s" SUFFIX, store, name);
    unlink(path);
}

int pool_records_accept(const char *state_dir, const char *name, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/pools/%s" SUFFIX, state_dir, name);
    if (strchr(name, '/') != NULL)
        return err_set(err, ERR_INVALID, "\"%s\" is not a pool's name; try: virsh pool-list --all",
                       name);
    if (unlink(path) == 0)
        return 0;
    if (errno == ENOENT)
        return err_set(err, ERR_NOT_FOUND,
                       "this host has no record of a storage pool \"%s\"; try: skein doctor", name);
    return err_set(err, ERR_IO, "cannot delete %s: %s; run the command as root", path,
                   strerror(errno));
}

static json_t *record_new(const struct pool_facts *pool, const struct pool_storage *s)
{
    return json_pack("{s:s, s:s, s:b, s:s, s:s, s:s, s:o, s:b}", "path", pool->path, "uuid",
                     pool->uuid, "persistent", pool->is_persistent, "mount_point", s->mount_point,
                     "type", s->type, "id", s->id, "inode",
                     json_sprintf("%llu", (unsigned long long)s->inode), "has_files", s->has_files);
}

static struct pool_storage get_storage(const json_t *record)
{
    struct pool_storage s = {.inode = strtoull(text_of(record, "inode"), NULL, 10),
                             .has_files = json_path_is_true(record, "has_files")};
    snprintf(s.mount_point, sizeof s.mount_point, "%s", text_of(record, "mount_point"));
    snprintf(s.type, sizeof s.type, "%s", text_of(record, "type"));
    snprintf(s.id, sizeof s.id, "%s", text_of(record, "id"));
    return s;
}

/* Returns false if an admin has since defined another pool of that name. */
static bool is_about(const json_t *record, const struct pool_facts *pool)
{
    if (record == NULL || strcmp(text_of(record, "path"), pool->path) != 0)
        return false;
    /* A transient pool gets a new UUID at each boot. */
    if (!pool->is_persistent || !json_path_is_true(record, "persistent"))
        return true;
    return strcmp(text_of(record, "uuid"), pool->uuid) == 0;
}

/* ---- active pools ---- */

static char *describe_change(enum pool_change change, const char *name,
                             const struct pool_storage *known, const struct pool_storage *now)
{
    switch (change) {
    case POOL_SAME:
    case POOL_NEW_DISK:
        break;
    case POOL_COVERED:
        return xasprintf("a new mount at %s hides its files; unmount it, or accept it: %s",
                         now->mount_point, ACCEPT(name));
    case POOL_UNMOUNTED:
        return xasprintf("its file system is not mounted at %s; mount it, or accept the change: %s",
                         known->mount_point, ACCEPT(name));
    case POOL_REPLACED:
        return xasprintf("another file system is mounted at %s; mount the right one, or accept "
                         "the change: %s",
                         now->mount_point, ACCEPT(name));
    }
    return NULL;
}

static char *compare(const json_t *record, const char *name, const struct pool_storage *now)
{
    const struct pool_storage known = get_storage(record);
    /* Each boot makes a new tmpfs, and systemd gives each start of a service a new /tmp. */
    bool is_volatile = text_is(known.type, "tmpfs") && text_is(now->type, "tmpfs");
    bool is_first_sight = json_object_get(seen, name) == NULL;
    if (is_volatile && is_first_sight && text_is(known.mount_point, now->mount_point))
        return NULL;
    return describe_change(pool_storage_compare(&known, now), name, &known, now);
}

/* Requires the lock. */
static char *check_record(const struct pool_facts *pool, enum pool_sight sight,
                          const struct pool_storage *now, bool may_record)
{
    _cleanup_json_ json_t *record = NULL;
    struct err err;
    if (read_record(pool->name, &record, &err) < 0)
        return xasprintf("the record of its file system is damaged; check the mount, then run: %s",
                         ACCEPT(pool->name));
    bool is_known = is_about(record, pool);
    if (is_known && sight == POOL_UNREADABLE)
        return xasprintf("its directory %s cannot be read; check the mount at %s", pool->path,
                         text_of(record, "mount_point"));
    if (sight != POOL_SEEN)
        return NULL;
    char *fault = is_known ? compare(record, pool->name, now) : NULL;
    if (fault != NULL || !may_record)
        return fault;
    json_object_set_new(seen, pool->name, json_true());
    _cleanup_json_ json_t *current = record_new(pool, now);
    if (current == NULL || json_equal(record, current))
        return NULL;
    if (write_record(pool->name, current, &err) < 0)
        log_warn("cannot record the file system of storage pool %s: %s", pool->name, err.msg);
    return NULL;
}

/* Unlike a record, /etc/fstab also reveals a mount that was missing from the start. */
static char *check_mounts(const char *mounts, const char *directory)
{
    _cleanup_(freep) char *fstab = probe_read_text("/etc/fstab");
    _cleanup_(freep) char *missing =
        pool_storage_find_missing_mount(mounts, or_empty(fstab), directory);
    if (missing != NULL)
        return xasprintf("its file system is not mounted at %s; mount it, or remove it from "
                         "/etc/fstab",
                         missing);
    _cleanup_(freep) char *dead = pool_storage_find_dead_entry(mounts, directory);
    if (dead != NULL)
        return xasprintf("the mount at %s does not respond, so a refresh would stop the pool; "
                         "repair that mount, or unmount it",
                         dead);
    return NULL;
}

char *pool_records_check(const char *mounts, const struct pool_facts *pool)
{
    struct pool_storage now = {0};
    enum pool_sight sight = POOL_SEEN;
    bool may_record = pool->uuid[0] != '\0';
    if (pool->holds_files) {
        char *fault = check_mounts(mounts, pool->path);
        if (fault != NULL)
            return fault;
        sight = pool_storage_read(mounts, pool->path, &now);
        /* A mount in the meantime would have mixed the facts of two file systems. */
        _cleanup_(freep) char *mounts_now = probe_mounts();
        may_record = may_record && text_is(mounts_now, mounts);
    }
    pthread_mutex_lock(&lock);
    char *fault = store != NULL ? check_record(pool, sight, &now, may_record) : NULL;
    pthread_mutex_unlock(&lock);
    return fault;
}

/* ---- other pools ---- */

static bool has_successor(const json_t *record, const struct pool_facts *pools, size_t n)
{
    const char *path = text_of(record, "path");
    for (size_t i = 0; i < n && path[0] != '\0'; i++)
        if (pools[i].is_active && strcmp(pools[i].path, path) == 0)
            return true;
    return false;
}

/* Requires the lock. Returns NULL if the pool is active, or an admin has removed it. */
static json_t *explain_loss(const char *name, const struct pool_facts *pools, size_t n)
{
    _cleanup_json_ json_t *record = NULL;
    struct err ignored; /* pool_records_check() reports a damaged record */
    const struct pool_facts *pool = FIND_BY_TEXT(pools, n, name, name);
    if (pool != NULL && pool->is_active)
        return NULL;
    if (read_record(name, &record, &ignored) < 0 || record == NULL)
        return NULL;
    if (pool != NULL && is_about(record, pool))
        return json_sprintf("it has stopped; start it (%s), or accept that: %s",
                            SHELL("virsh pool-start %s", name), ACCEPT(name));
    /* Only an admin removes a persistent pool. */
    if (json_path_is_true(record, "persistent"))
        return NULL;
    /* The same holds for a transient pool while the host runs. */
    if (json_object_get(seen, name) != NULL || has_successor(record, pools, n)) {
        forget(name);
        return NULL;
    }
    return json_sprintf("it was transient, and has not survived a reboot; define it (virsh "
                        "pool-define-as, pool-start, pool-autostart), or accept the loss: %s",
                        ACCEPT(name));
}

json_t *pool_records_find_lost(const struct pool_facts *pools, size_t n)
{
    json_t *lost = json_object();
    pthread_mutex_lock(&lock);
    FOR_EACH_DIR_ENTRY (entry, directory, or_empty(store)) {
        if (!ends_with(entry->d_name, SUFFIX))
            continue;
        _cleanup_(freep) char *name =
            xasprintf("%.*s", (int)(strlen(entry->d_name) - strlen(SUFFIX)), entry->d_name);
        json_t *fault = explain_loss(name, pools, n);
        if (fault != NULL)
            json_object_set_new(lost, name, fault);
    }
    pthread_mutex_unlock(&lock);
    return lost;
}

json_t *pool_records_list_directories(void)
{
    json_t *directories = json_array();
    pthread_mutex_lock(&lock);
    FOR_EACH_DIR_ENTRY (entry, directory, or_empty(store)) {
        _cleanup_json_ json_t *record = NULL;
        struct err ignored; /* pool_records_check() reports a damaged record */
        if (!ends_with(entry->d_name, SUFFIX))
            continue;
        _cleanup_(freep) char *name =
            xasprintf("%.*s", (int)(strlen(entry->d_name) - strlen(SUFFIX)), entry->d_name);
        if (read_record(name, &record, &ignored) == 0 && text_of(record, "path")[0] == '/')
            json_array_append(directories, json_object_get(record, "path"));
    }
    pthread_mutex_unlock(&lock);
    return directories;
}
