#include "agent/io/libvirt/migration/site_link.h"

#include "agent/io/host/network/shaper.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/model/sites.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"

#define RESTORE_INTERVAL_MS 2000
/* A migration that advances outlives its timeout. The rules are removed when it ends. */
#define EXTRA_LIFETIME_MS ((msec)MIGRATION_DEADLINE_MAX_S * 1000)
/* Without a value, libvirt would use the limit of the VM's previous migration. */
#define UNLIMITED_MIB_S ((uint64_t)1 << 20)

/* Keeps site_link_keep() from restoring the rules of a migration that has just ended. */
static pthread_mutex_t rules_lock = PTHREAD_MUTEX_INITIALIZER;

static struct shaper_flow flow_of(const struct hv_move *move)
{
    return (struct shaper_flow){.uuid = move->uuid,
                                .host = move->migration_address[0] != '\0' ? move->migration_address
                                                                           : move->to,
                                .ports = move->migration_ports,
                                .mbps = move->how.link_mbps,
                                .lifetime = (msec)move->timeout_ms + EXTRA_LIFETIME_MS};
}

int site_link_begin(struct libvirt *lv, struct libvirt_move *self, const struct hv_move *move,
                    struct err *err)
{
    const struct shaper_flow flow = flow_of(move);
    struct err why;
    bool is_alone = true;
    if (flow.mbps == 0 || move->how.mode == MIGRATE_OFFLINE || !libvirt_is_local(lv))
        return 0;
    bool is_shaped = shaper_add(&flow, &why) == 0;
    pthread_mutex_lock(&lv->lock);
    for (const struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        is_alone = is_alone && (m->shaped == NULL || m->shaped->how.link_mbps != flow.mbps);
    self->shaped = is_shaped ? move : NULL;
    self->shaped_at = clock_mono();
    pthread_mutex_unlock(&lv->lock);
    if (!is_shaped && !is_alone)
        return err_set(err, ERR_UNAVAILABLE, "cannot shape the migration traffic of VM %s: %s",
                       move->vm, why.msg);
    if (!is_shaped)
        log_warn("VM %s: cannot shape the migration traffic, so bursts can exceed the link's "
                 "budget: %s; shaping needs nft, tc and the kernel module ifb",
                 move->vm, why.msg);
    return 0;
}

void site_link_end(const struct libvirt_move *self)
{
    if (self->shaped == NULL)
        return;
    const struct shaper_flow flow = flow_of(self->shaped);
    pthread_mutex_lock(&rules_lock);
    shaper_remove(&flow);
    pthread_mutex_unlock(&rules_lock);
}

void site_link_tidy(struct libvirt *lv, const char *uuid)
{
    if (!transfer_vm_is_migrating(lv, uuid) && libvirt_is_local(lv))
        shaper_remove_stale(uuid);
}

bool site_link_keep(struct libvirt *lv, const char *uuid)
{
    const struct hv_move *move = NULL;
    bool is_due = false;
    struct err err;
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m = lv->moves; m != NULL; m = m->next) {
        if (m->shaped == NULL || strcmp(m->uuid, uuid) != 0)
            continue;
        move = m->shaped;
        is_due = clock_mono() - m->shaped_at >= RESTORE_INTERVAL_MS &&
                 pthread_mutex_trylock(&rules_lock) == 0;
        if (is_due)
            m->shaped_at = clock_mono();
        break;
    }
    pthread_mutex_unlock(&lv->lock);
    if (!is_due)
        return move != NULL;
    const struct shaper_flow flow = flow_of(move); /* site_link_end() waits for rules_lock */
    int rc = shaper_restore(&flow, &err);
    if (rc < 0)
        log_warn("VM %s: cannot restore the shaping of the migration: %s", move->vm, err.msg);
    else if (rc > 0)
        log_warn("VM %s: the migration's traffic shaping rules were removed, so the link's "
                 "budget may have been exceeded until now; do not run nft flush ruleset during a "
                 "migration between sites",
                 move->vm);
    pthread_mutex_unlock(&rules_lock);
    return rc >= 0;
}

/* libvirt copies all disks at once, and applies its limit to each of them. QEMU also charges holes
 * to that limit. Shaped disks therefore get no limit, and HV_TUNE later limits the memory. */
uint64_t site_link_libvirt_limit(const struct hv_move *move, bool is_shaped, size_t n_disks)
{
    if (!move->how.between_sites || move->bandwidth_mib_s == 0 || n_disks == 0)
        return move->bandwidth_mib_s;
    if (is_shaped && move->bandwidth_mib_s >= site_budget_mib_s(move->how.link_mbps))
        return UNLIMITED_MIB_S;
    return MAX(move->bandwidth_mib_s / n_disks, (size_t)1);
}
