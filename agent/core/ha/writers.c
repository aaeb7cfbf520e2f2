#include "agent/core/ha/writers.h"

#include "agent/core/base/disk_key.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

struct new_writer {
    const char *uuid;
    const Skein__WrittenDisks *disks;
    /* The host of a start, or NULL for a restart. That host's hook has compared the VMs that run
     * there. Their records may be outdated, because a host cannot list its VMs during a start. */
    const char *checked_host;
};

static bool is_managed(const Skein__VmRecord *vm)
{
    return vm != NULL && text_is(vm->obstacle, HA_OBSTACLE_MANAGED);
}

/* Returns a host on which `other` may write to the disk with this key, or NULL. */
static const char *find_writing_host(const struct ha *ha, const struct new_writer *w,
                                     const Skein__VmRecord *other, uint64_t key)
{
    bool has_disk = disk_keys_contain(other->disks->keys, other->disks->n_keys, key) &&
                    disk_key_spans(key, w->disks->site, other->disks->site);
    if (!has_disk || is_managed(other))
        return NULL;
    bool is_unselected = text_is(other->obstacle, HA_OBSTACLE_NOT_SELECTED);
    /* Second copies of a selected VM have their own rules, in statement.c and single_copy.c. */
    if (!is_unselected && strcmp(other->uuid, w->uuid) == 0)
        return NULL;
    for (size_t i = 0; i < other->n_holders; i++) {
        const char *host = other->holders[i]->host;
        /* After a host failure, the recovery of an unselected VM is up to its owner. */
        bool is_left_to_owner = is_unselected && ha_is_lost(ha_host(ha, host));
        if (!is_left_to_owner && !text_is(w->checked_host, host))
            return host;
    }
    return NULL;
}

static int refuse(const struct ha *ha, const Skein__VmRecord *other, const char *host,
                  enum err_code code, struct err *err)
{
    if (!ha_is_lost(ha_host(ha, host)))
        return err_set(err, code, "VM %s (%s) writes to the same disk, and may be running on %s",
                       other->name, other->uuid, host);
    return err_set(err, code,
                   "VM %s (%s) writes to the same disk, and may be running on %s, which is "
                   "unreachable (if that host is powered off, run: %s)",
                   other->name, other->uuid, host, SHELL("skein ha confirm %s", host));
}

static int check_disks(const struct ha *ha, const struct new_writer *w, enum err_code code,
                       struct err *err)
{
    for (size_t k = 0; w->disks != NULL && k < w->disks->n_keys; k++) {
        const struct vm_set *bucket = ha_get_disk_bucket(ha, w->disks->keys[k]);
        for (size_t i = 0; i < bucket->n; i++) {
            const char *host = find_writing_host(ha, w, bucket->items[i], w->disks->keys[k]);
            if (host != NULL)
                return refuse(ha, bucket->items[i], host, code, err);
        }
    }
    return 0;
}

int writers_check_restart(const struct ha *ha, const Skein__VmRecord *vm, struct err *err)
{
    const struct new_writer w = {.uuid = vm->uuid, .disks = vm->disks};
    return check_disks(ha, &w, ERR_CONFLICT, err);
}

int writers_check_unattended_start(const struct ha *ha, const char *uuid, const char *host,
                                   const Skein__WrittenDisks *disks, struct err *err)
{
    return check_disks(ha, &(struct new_writer){uuid, disks, host}, ERR_CONFLICT, err);
}

int writers_check_claim(const struct ha *ha, const char *host, const Skein__VmClaim *claim,
                        struct err *err)
{
    const Skein__VmRecord *vm = ha_vm(ha, claim->uuid);
    if (claim->kind == HA_CLAIM(RESTART) && vm != NULL)
        return writers_check_restart(ha, vm, err);
    /* A migration adds no writer. */
    if (claim->kind != HA_CLAIM(START) || ha->consent_vote == NULL || is_managed(vm))
        return 0;
    const struct new_writer w = {claim->uuid, claim->disks, host};
    return check_disks(ha, &w, ERR_EXISTS, err);
}

const Skein__VmRecord *writers_find_running(const struct ha *ha, const Skein__WrittenDisks *disks)
{
    if (disks == NULL || disks->n_keys == 0)
        return NULL;
    const struct vm_set *bucket = ha_get_disk_bucket(ha, disks->keys[0]);
    for (size_t i = 0; i < bucket->n; i++) {
        const Skein__VmRecord *vm = bucket->items[i];
        bool is_candidate = vm->state == HA_RECORD(RUNNING) && vm->disks->keys[0] == disks->keys[0];
        if (is_candidate && written_disks_equal(vm->disks, disks))
            return vm;
    }
    return NULL;
}
