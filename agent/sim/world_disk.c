/* world_disk.c - a running guest's disk is copied to another pool of its host. How far that is
 * follows from when it began: nothing has to happen in between. "vda" is the first storage that the
 * guest's definition names, "vdb" the second. */
#include <stdio.h>

#include "agent/sim/world_priv.h"
#include "proto/base/texts.h"

#define DISK_MIB 4096.0  /* of a disk whose size nobody has said */
#define COPY_MIB_S 400.0 /* of a pool that is ordinary */
#define FAILS_AT 0.5     /* a fate strikes at this part */

static int find_disk(const struct api_client *g, const char *disk, size_t *ret, struct err *err)
{
    bool named = strlen(disk) == 3 && starts_with(disk, "vd") && disk[2] >= 'a';
    *ret = named ? (size_t)(disk[2] - 'a') : SIZE_MAX;
    return *ret < MIN(g->detail->n_storage, WORLD_DISKS_MAX)
               ? 0
               : err_set(err, ERR_NOT_FOUND, "VM \"%s\" has no disk %.16s", g->detail->name, disk);
}

static const Skein__Pool *find_pool(const struct host *h, const char *name)
{
    return FIND_POINTER_BY_TEXT(h->capability->storage, h->capability->n_storage, name, name);
}

static bool is_local(const struct host *h, const char *pool)
{
    const Skein__Pool *p = find_pool(h, pool);
    return p != NULL && !p->shared;
}

static double disk_mib(const struct host *h, const struct api_client *g, size_t disk)
{
    bool local = is_local(h, g->detail->storage[disk]);
    if (g->files[disk].path != NULL)
        return g->files[disk].mib;
    return local && g->detail->local_disk_mib > 0 ? (double)g->detail->local_disk_mib : DISK_MIB;
}

static double copied_mib(const struct world *w, const struct api_client *g)
{
    double mib = (double)(w->now - g->copy.began) / 1000 * COPY_MIB_S;
    return MIN(mib, g->copy.mib);
}

bool world_disk_is_copied(const struct world *w, const struct domain *d)
{
    const struct api_client *g = d->guest;
    return g->copy.name[0] != '\0' && g->copy.host == d->host &&
           d->state == SKEIN__VM_STATE__VM_RUNNING &&
           !(g->copy.fails && copied_mib(w, g) >= g->copy.mib * FAILS_AT);
}

static void file_of(const struct api_client *g, size_t disk, char *ret, size_t size)
{
    if (g->files[disk].path != NULL)
        snprintf(ret, size, "%s", g->files[disk].path);
    else
        snprintf(ret, size, "/%s/%s-vd%c", g->detail->storage[disk], g->detail->name,
                 (char)('a' + disk));
}

static void look(const struct world *w, const struct domain *d, size_t disk,
                 const struct hv_move *move, struct hv_disk *ret)
{
    const struct api_client *g = d->guest;
    bool copied = world_disk_is_copied(w, d), ours = strcmp(g->copy.name, move->copy) == 0;
    *ret = (struct hv_disk){.running = d->state == SKEIN__VM_STATE__VM_RUNNING};
    file_of(g, disk, ret->path, sizeof ret->path);
    const char *name = strrchr(ret->path, '/') + 1;
    ret->total_mib = (uint64_t)(copied && ours ? g->copy.mib : disk_mib(d->host, g, disk));
    if (move->copy[0] != '\0' && strcmp(name, move->copy) == 0) {
        ret->place = HV_DISK_NEW;
        ret->done_mib = ret->total_mib;
    } else if (copied && ours) {
        ret->done_mib = (uint64_t)copied_mib(w, g);
        ret->place = copied_mib(w, g) < g->copy.mib ? HV_DISK_COPYING : HV_DISK_WHOLE;
    } else {
        ret->place = copied ? HV_DISK_BUSY : HV_DISK_OLD;
    }
}

static int begin(struct world *w, struct domain *d, size_t disk, const struct hv_move *move,
                 struct err *err)
{
    struct api_client *g = d->guest;
    const Skein__Pool *pool = find_pool(d->host, move->how.pool);
    double mib = disk_mib(d->host, g, disk);
    if (d->state != SKEIN__VM_STATE__VM_RUNNING || d->job != NULL || world_disk_is_copied(w, d))
        return err_set(err, ERR_CONFLICT, "VM \"%s\" is not running, or has another job running",
                       g->detail->name);
    if (pool == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "pool \"%s\" is not active on this host",
                       move->how.pool);
    if (strcmp(g->detail->storage[disk], pool->name) == 0)
        return err_set(err, ERR_EXISTS, "the disk is already in pool %s", pool->name);
    if (d->host->unmounted && !pool->shared)
        return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                             "pool %s takes no disks: " UNMOUNTED_FAULT, pool->name);
    if (d->host->disk_full || (pool->has_free_mib && (double)pool->free_mib < mib))
        return err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE,
                             "the disk needs %.0f MiB, pool %s does not have that much free space",
                             mib, pool->name);
    g->copy.began = w->now;
    g->copy.mib = mib;
    g->copy.host = d->host;
    g->copy.fails = g->fate == SKEIN__SIM_FATE__FATE_FAIL;
    g->fate = SKEIN__SIM_FATE__FATE_NONE;
    snprintf(g->copy.name, sizeof g->copy.name, "%s", move->copy);
    world_changed(w, d->host);
    return 0;
}

/* Local disks are what keeps a guest on its host: they are counted anew. */
static void pivot(struct world *w, struct domain *d, size_t disk, const char *pool)
{
    struct api_client *g = d->guest;
    Skein__VmDetail *vm = g->detail;
    uint64_t mib = (uint64_t)g->copy.mib;
    if (is_local(d->host, vm->storage[disk]))
        vm->local_disk_mib -= MIN(vm->local_disk_mib, mib);
    if (is_local(d->host, pool))
        vm->local_disk_mib += mib;
    vm->has_local_disk_mib = 1;
    replace_copy(&vm->storage[disk], pool);
    free(g->files[disk].path);
    g->files[disk].mib = g->copy.mib;
    g->files[disk].path = xasprintf("/%s/%s", pool, g->copy.name);
    g->copy.name[0] = '\0';
    world_changed(w, d->host);
}

int world_disk(struct world *w, size_t host, enum hv_kind kind, const struct hv_move *move,
               struct hv_disk *ret, struct err *err)
{
    struct domain *d = domain_find(w->hosts[host], move->uuid);
    struct hv_disk seen;
    size_t disk;
    if (d == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s is not on this host", move->uuid);
    if (find_disk(d->guest, move->how.disks, &disk, err) < 0)
        return -(int)err->code;
    look(w, d, disk, move, &seen);
    if (kind == HV_DISK_LOOK)
        *ret = seen;
    else if (kind == HV_DISK_COPY)
        return begin(w, d, disk, move, err);
    else if (kind == HV_DISK_PIVOT && seen.place != HV_DISK_WHOLE)
        return err_set(err, ERR_CONFLICT, "the disk copy is not complete");
    else if (kind == HV_DISK_PIVOT)
        pivot(w, d, disk, move->how.pool);
    else if (kind == HV_DISK_ABORT &&
             (seen.place == HV_DISK_COPYING || seen.place == HV_DISK_WHOLE))
        d->guest->copy.name[0] = '\0';
    return 0; /* files that are left over take no room here */
}
