#include "agent/core/planning/placement_watch.h"

#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/storage.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

/* ---- hashes ---- */

void placement_hash(uint64_t *hash, const void *data, size_t len)
{
    *hash = hash_fnv(*hash, data, len);
}

void placement_hash_rule(uint64_t *hash, const Skein__Rule *rule, msec wall)
{
    const char *suspension = rulebook_get_rule_suspension_mode(rule, wall);
    placement_hash(hash, rule->rule.data, rule->rule.len);
    if (suspension != NULL)
        placement_hash(hash, suspension, strlen(suspension));
}

static uint64_t text_hash(const char *text)
{
    uint64_t hash = PLACEMENT_HASH_START;
    placement_hash(&hash, text, text != NULL ? strlen(text) : 0);
    return hash;
}

static uint64_t message_hash(const ProtobufCMessage *message)
{
    uint64_t hash = PLACEMENT_HASH_START;
    size_t len;
    _cleanup_(freep) uint8_t *packed = codec_pack(message, &len);
    placement_hash(&hash, packed, len);
    return hash;
}

static size_t remembered_vms(const struct placement_source *from, const struct view_host *host,
                             Skein__VmRecord *const **ret)
{
    return remembered_stands_in(host) ? ha_vms_of(state_ha(from->state), host->name, ret) : 0;
}

/* These facts can change without a report from the host. */
static uint64_t state_hash(const struct placement_source *from, const struct view_host *host)
{
    static const Skein__HostSummary none = SKEIN__HOST_SUMMARY__INIT;
    const Skein__HostSummary *s = host->summary != NULL ? host->summary : &none;
    const Skein__HostAdmin *order = admin_host(state_admin(from->state), host->name);
    const struct view_thermal *thermal = view_thermal_of(host, false);
    const bool flags[] = {view_is_cloned(host),
                          remembered_stands_in(host),
                          reports_leader_lacks_list(host),
                          s->closed,
                          s->witness,
                          s->used_millicores > (uint64_t)s->cores * 1000, /* implausible */
                          s->memory_used_mib > s->memory_total_mib,
                          s->memory_reserved_mib > s->memory_total_mib};
    const uint64_t numbers[] = {reports_judge(host, from->state, from->step),
                                s->has_state ? (uint64_t)s->state + 1 : 0,
                                order != NULL ? (uint64_t)order->state + 1 : 0,
                                thermal != NULL ? thermal->verdict.state : 0,
                                thermal != NULL ? thermal->verdict.air : 0,
                                s->cores,
                                s->memory_total_mib,
                                s->cpu_overcommit_milli,
                                s->memory_overcommit_milli};
    Skein__VmRecord *const *records = NULL;
    uint64_t hash = PLACEMENT_HASH_START;
    placement_hash(&hash, flags, sizeof flags);
    placement_hash(&hash, numbers, sizeof numbers);
    for (size_t i = remembered_vms(from, host, &records); i-- > 0;)
        hash += (text_hash(records[i]->uuid) ^ text_hash(records[i]->host)) *
                ((uint64_t)records[i]->state * 2 + 1);
    return hash;
}

static uint64_t capability_hash(const Skein__HostCapability *c)
{
    Skein__HostCapability stable = *c;
    stable.checks = NULL;
    stable.has_fan_percent = stable.has_throttled_percent = 0;
    stable.n_disk_files = stable.n_leftovers = stable.n_numa = stable.n_storage = 0;
    uint64_t hash = message_hash(&stable.base) + c->n_numa;
    for (size_t i = 0; i < c->n_storage; i++) {
        Skein__Pool pool = *c->storage[i];
        pool.free_mib = pool.free_mib > pool.total_mib; /* implausible */
        pool.total_mib = 0;
        hash += message_hash(&pool.base);
    }
    return hash;
}

static uint64_t detail_hash(const struct placement_source *from, const struct view_host *host)
{
    uint64_t hash = host->capability != NULL ? capability_hash(host->capability) : 0;
    for (size_t i = 0; i < host->n_vms; i++) {
        Skein__VmDetail vm = *host->vms[i];
#define X(member, wire, ...) vm.has_##wire = 0;
        VM_METRICS(X)
#undef X
        vm.local_disk_mib = 0;
        vm.n_disks = vm.n_block_disks = 0;
        vm.unlocked = vm.unlocked && !storage_allows_migration_without_locks(
                                         state_settings(from->state), state_admin(from->state), &vm,
                                         from->step->now.wall);
        hash += message_hash(&vm.base);
    }
    return hash;
}

/* ---- measurements ---- */

static void copy_summary(struct model_host *h, const Skein__HostSummary *s)
{
#define X(member, wire, ...) h->member = METRIC_GET(s, wire);
    HOST_METRICS(X)
#undef X
    h->reserved_mib = MAX(METRIC_GET(s, memory_reserved_mib), (int64_t)0);
}

static void copy_capability(struct model_host *h, const Skein__HostCapability *c)
{
    for (size_t i = 0; i < c->n_numa && i < (size_t)h->n_numa; i++)
        h->numa[i].free_mib = METRIC_GET(c->numa[i], free_mib);
    for (size_t i = 0, k = 0; i < c->n_storage && k < (size_t)h->n_storage; i++)
        if (c->storage[i]->name != NULL && strcmp(c->storage[i]->name, h->storage[k].name) == 0) {
            h->storage[k].total_mib = METRIC_GET(c->storage[i], total_mib);
            h->storage[k++].free_mib = METRIC_GET(c->storage[i], free_mib);
        }
}

static struct model_vm *find_vm_on(struct model *m, const struct model_host *h, const char *uuid)
{
    if (uuid == NULL)
        return NULL;
    int at = LOWER_BOUND(i, h->n_vms, strcmp(m->vms[h->vms[i]].id, uuid) < 0);
    return at < h->n_vms && strcmp(m->vms[h->vms[at]].id, uuid) == 0 ? &m->vms[h->vms[at]] : NULL;
}

static void copy_vms(struct model *m, const struct model_host *h, const struct view_host *host)
{
    for (size_t i = 0; i < host->n_vms; i++) {
        struct model_vm *vm = find_vm_on(m, h, host->vms[i]->uuid);
        if (vm == NULL || !view_counts(host->vms[i]))
            continue;
#define X(member, wire, ...) vm->member = METRIC_GET(host->vms[i], wire);
        VM_METRICS(X)
#undef X
        vm->local_disk_mib = METRIC_GET(host->vms[i], local_disk_mib);
    }
}

/* ---- the watch ---- */

static void add_key(struct host_watch *w, const char *text)
{
    if (text == NULL)
        return;
    ARRAY_RESERVE(w->keys, w->cap_keys, w->n_keys + 1);
    w->keys[w->n_keys++] = text_hash(text) | 1; /* 0 marks an empty slot of a key_set */
}

/* A lost host's last report still lists the VMs that have restarted elsewhere. The model ignores
 * those copies, so they must not tie the host to all the new hosts of its VMs. */
static bool has_left_lost_host(const struct placement_source *from, const struct view_host *host,
                               const char *uuid)
{
    if (uuid == NULL || !remembered_stands_in(host))
        return false;
    const Skein__VmRecord *record = ha_vm(state_ha(from->state), uuid);
    return record != NULL && strcmp(record->host, host->name) != 0;
}

static void add_keys(struct host_watch *w, const struct placement_source *from,
                     const struct view_host *host)
{
    Skein__VmRecord *const *records = NULL;
    for (size_t i = remembered_vms(from, host, &records); i-- > 0;)
        if (strcmp(records[i]->host, host->name) == 0)
            add_key(w, records[i]->uuid);
    for (size_t i = 0; i < host->n_vms; i++) {
        if (has_left_lost_host(from, host, host->vms[i]->uuid))
            continue;
        add_key(w, host->vms[i]->uuid);
        add_key(w, host->vms[i]->nvram_path);
    }
}

void host_watch_scan(struct host_watch *w, const struct placement_source *from,
                     const struct view_host *host, bool again, struct model *m)
{
    struct view_revisions revisions = view_get_revisions(host);
    bool new_detail = again || revisions.list != w->revisions.list ||
                      revisions.capability != w->revisions.capability;
    uint64_t state = state_hash(from, host);
    uint64_t detail = new_detail ? detail_hash(from, host) : w->detail_hash;
    if (state != w->state_hash || detail != w->detail_hash) {
        w->changed = true;
        add_keys(w, from, host);
    }
    bool measured = m != NULL && (new_detail || revisions.summary != w->revisions.summary);
    int h = measured ? model_find_host(m, host->name) : MODEL_NONE;
    if (h != MODEL_NONE && host->summary != NULL)
        copy_summary(&m->hosts[h], host->summary);
    if (h != MODEL_NONE && new_detail && host->capability != NULL)
        copy_capability(&m->hosts[h], host->capability);
    if (h != MODEL_NONE && new_detail)
        copy_vms(m, &m->hosts[h], host);
    w->state_hash = state;
    w->detail_hash = detail;
    w->revisions = revisions;
}

void host_watch_settle(struct host_watch *w, const struct placement_source *from,
                       const struct view_host *host)
{
    w->changed = false;
    w->n_keys = 0;
    add_keys(w, from, host);
}

void host_watch_done(struct host_watch *w)
{
    free(w->name);
    free(w->keys);
}

/* A hash set with open addressing. */
struct key_set {
    uint64_t *slots; /* 0: empty */
    size_t size;     /* a power of two that exceeds the number of keys */
};

static uint64_t *slot_of(struct key_set set, uint64_t key)
{
    size_t i = (key ^ key >> 32) & (set.size - 1);
    while (set.slots[i] != 0 && set.slots[i] != key)
        i = (i + 1) & (set.size - 1);
    return &set.slots[i];
}

static void add_host_keys(struct key_set set, const struct host_watch *w)
{
    for (size_t k = 0; k < w->n_keys; k++)
        *slot_of(set, w->keys[k]) = w->keys[k];
}

void host_watch_add_related(const struct host_watch *all, size_t n, bool *wanted)
{
    size_t keys = 0, size = 2;
    for (size_t i = 0; i < n; i++)
        keys += all[i].n_keys;
    while (size < 2 * keys)
        size *= 2;
    _cleanup_(freep) uint64_t *slots = xcalloc(size, sizeof *slots);
    const struct key_set set = {slots, size};
    for (size_t i = 0; i < n; i++)
        if (wanted[i])
            add_host_keys(set, &all[i]);
    for (bool grew = true; grew;) {
        grew = false;
        for (size_t i = 0; i < n; i++)
            for (size_t k = 0; !wanted[i] && k < all[i].n_keys; k++)
                if (*slot_of(set, all[i].keys[k]) != 0) {
                    wanted[i] = grew = true;
                    add_host_keys(set, &all[i]);
                }
    }
}
