#include "agent/core/storage/unwanted_copies.h"

#include "agent/core/orders/storage.h"
#include "agent/core/storage/verbatim.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"

/* The reports about a VM that has just moved can contradict each other for this long. */
#define SETTLING_MS 20000

/* An overlay, such as that of a backup, makes the disk a backing file for a while. */
static bool has_file_named(const Skein__VmDetail *vm, const char *name)
{
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        if (disk_is_copy(disk->path, name))
            return true;
        for (size_t k = 0; k < disk->n_reads; k++)
            if (disk_is_copy(disk->reads[k]->path, name))
                return true;
    }
    return false;
}

/* Returns why no move can use the copy, or NULL if one can. */
static const char *judge_copy(const struct copy_judge *j, const struct view_host *host,
                              const Skein__KeptCopy *copy)
{
    const struct view_host *home = NULL;
    if (copy->uuid == NULL || copy->name == NULL)
        return NULL;
    const Skein__VmDetail *vm = view_vm(j->view, copy->uuid, &home);
    if (!storage_keeps_copies(j->settings, vm) && vm != NULL)
        return "storage.keep_copies is off";
    if (llabs(sat_sub(j->wall, sat_signed(copy->since_ms))) < SETTLING_MS)
        return NULL;
    /* The inventory also has the VMs of hosts that have not reported. */
    if (vm == NULL)
        return ha_vm(j->ha, copy->uuid) == NULL ? "its VM was deleted" : NULL;
    if (vm->pending) /* its disks are not known */
        return NULL;
    if (home == host)
        return "its VM has returned without it";
    return has_file_named(vm, copy->name) ? NULL : "its VM no longer has that disk";
}

bool unwanted_copies_drain_deletes_all(const Skein__HostAdmin *order)
{
    if (order == NULL || order->state != SKEIN__HOST_STATE__HOST_DRAINING)
        return false;
    const ProtobufCBinaryData *text = &order->vote->envelope;
    _cleanup_(json_decrefp) json_t *envelope =
        json_loadb((const char *)text->data, text->len, 0, NULL);
    return json_path_is_true(envelope, "payload.command.delete_copies");
}

char *unwanted_copies_find_unreadable_pool(const Skein__HostCapability *host)
{
    for (size_t i = 0; host != NULL && i < host->n_offers; i++) {
        struct pool_fault fault;
        const char *name = fault.pool;
        if (starts_with(host->offers[i], "hung:"))
            name = host->offers[i] + strlen("hung:");
        else if (!pool_fault_parse(host->offers[i], &fault))
            continue;
        /* A pool that has stopped is not listed, so it may be local. */
        const Skein__Pool *pool = FIND_POINTER_BY_TEXT(host->storage, host->n_storage, name, name);
        if (pool == NULL || !pool->shared)
            return xstrdup(name);
    }
    return NULL;
}

bool unwanted_copies_host_has_none(const Skein__HostCapability *host)
{
    if (host == NULL || host->n_kept_copies > 0)
        return false;
    _cleanup_(freep) char *pool = unwanted_copies_find_unreadable_pool(host);
    return pool == NULL && !texts_contain_n(host->offers, host->n_offers, OFFER_COPIES_UNLISTED);
}

Skein__UnwantedCopies *unwanted_copies_find(const struct copy_judge *judge,
                                            const struct view_host *host)
{
    Skein__UnwantedCopies *unwanted = NULL;
    if (host->capability == NULL || host->capability->n_kept_copies == 0)
        return NULL;
    bool is_retired = unwanted_copies_drain_deletes_all(admin_host(judge->admin, host->name));
    for (size_t i = 0; i < host->capability->n_kept_copies; i++) {
        Skein__KeptCopy copy = *host->capability->kept_copies[i];
        copy.reason = (char *)(is_retired ? "its host was drained with --include-shut-off"
                                          : judge_copy(judge, host, &copy));
        if (copy.reason == NULL)
            continue;
        if (unwanted == NULL)
            unwanted = codec_new_message(&skein__unwanted_copies__descriptor);
        ARRAY_PUSH(unwanted->copies, unwanted->n_copies, CODEC_COPY(&copy));
    }
    return unwanted;
}
