/* table.c - how records are stored, indexed and queried. */
#include "agent/core/base/disk_key.h"
#include "agent/core/ha/deleted.h"
#include "agent/core/ha/desired.h"
#include "agent/core/ha/ha_priv.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

/* The lists of protected VMs and disks must leave room in a frame for the host's records. */
#define SYNCED_LISTS_BYTES (CODEC_FRAME_MAX / 2)

/* ---- sets of VMs ---- */

static size_t set_position(const struct vm_set *set, const char *uuid, bool *ret_found)
{
    size_t low = LOWER_BOUND(i, set->n, strcmp(set->items[i]->uuid, uuid) < 0);
    *ret_found = low < set->n && strcmp(set->items[low]->uuid, uuid) == 0;
    return low;
}

static void set_include(struct vm_set *set, Skein__VmRecord *vm, bool included)
{
    bool found;
    size_t at = set_position(set, vm->uuid, &found);
    if (included && !found) {
        ARRAY_INSERT(set->items, set->n, set->cap, at, vm);
    } else if (!included && found) {
        memmove(&set->items[at], &set->items[at + 1], (--set->n - at) * sizeof(Skein__VmRecord *));
    }
}

/* ---- hosts ---- */

static size_t host_position(const struct ha *ha, const char *name)
{
    return LOWER_BOUND(i, ha->n_hosts, strcmp(ha->hosts[i]->host, name) < 0);
}

struct ha_host *ha_find_host(const struct ha *ha, const char *name)
{
    size_t at = host_position(ha, name);
    bool found = at < ha->n_hosts && strcmp(ha->hosts[at]->host, name) == 0;
    return found ? (struct ha_host *)ha->hosts[at] : NULL;
}

/* Both take the record. */
static struct ha_host *host_of(ProtobufCMessage *record)
{
    struct ha_host *host = xrealloc(record, 1, sizeof *host);
    host->vms = (struct vm_set){0};
    return host;
}

static struct ha_host *insert_host(struct ha *ha, ProtobufCMessage *record)
{
    struct ha_host *host = host_of(record);
    size_t at = host_position(ha, host->record.host);
    ARRAY_INSERT(ha->hosts, ha->n_hosts, ha->cap_hosts, at, &host->record);
    return host;
}

struct ha_host *ha_add_host(struct ha *ha, const char *name)
{
    Skein__HostRecord record = SKEIN__HOST_RECORD__INIT;
    struct ha_host *host = ha_find_host(ha, name);
    record.host = (char *)name;
    return host != NULL ? host : insert_host(ha, codec_copy(&record.base));
}

void ha_insert_host(struct ha *ha, const Skein__HostRecord *record)
{
    insert_host(ha, codec_copy(&record->base));
}

struct ha *ha_new(void)
{
    return xcalloc(1, sizeof(struct ha));
}

static void set_done(struct vm_set *set)
{
    free(set->items);
    *set = (struct vm_set){0};
}

static void free_vms(struct ha *ha)
{
    for (size_t i = 0; i < ha->vms.n; i++) {
        Skein__VmRecord *vm = ha->vms.items[i];
        if (dictionaries_number(&ha->dictionaries, vm) != 0)
            vm->definition->dictionary = (ProtobufCBinaryData){0};
        skein__vm_record__free_unpacked(vm, NULL);
    }
    for (size_t i = 0; i < ha->n_hosts; i++)
        set_done(&((struct ha_host *)ha->hosts[i])->vms);
    set_done(&ha->vms);
    set_done(&ha->down);
    set_done(&ha->faulty);
    set_done(&ha->governed);
    for (size_t i = 0; ha->by_disk != NULL && i < HA_DISK_BUCKETS; i++)
        set_done(&ha->by_disk[i]);
    free(TAKE_PTR(ha->by_disk));
    dictionaries_done(&ha->dictionaries);
}

/* Each host's record was allocated between the records of its VMs, and would keep their pages in
 * memory. The copies are made first, so that they do not land in the same pages. */
void ha_free_vms_and_compact(struct ha *ha)
{
    size_t n = ha->n_hosts;
    _cleanup_(freep) Skein__HostRecord **copies = xcalloc(n + 1, sizeof(Skein__HostRecord *));
    for (size_t i = 0; i < n; i++)
        copies[i] = &host_of(codec_copy(&ha->hosts[i]->base))->record;
    free_vms(ha);
    for (size_t i = 0; i < n; i++) {
        skein__host_record__free_unpacked(ha->hosts[i], NULL);
        ha->hosts[i] = copies[i];
    }
}

void ha_free(struct ha *ha)
{
    if (ha == NULL)
        return;
    free_vms(ha);
    for (size_t i = 0; i < ha->n_hosts; i++)
        skein__host_record__free_unpacked(ha->hosts[i], NULL);
    skein__vote__free_unpacked(ha->consent_vote, NULL);
    skein__vote__free_unpacked(ha->disable_vote, NULL);
    for (size_t i = 0; i < ha->n_deleted; i++)
        skein__deleted_vm__free_unpacked(ha->deleted[i], NULL);
    free(ha->deleted);
    free(ha->packed.image.data);
    free(ha->packed.protected_uuids);
    free(ha->hosts);
    free(ha);
}

/* ---- changing a record ---- */

static void index_on_host(struct ha *ha, const char *name, Skein__VmRecord *vm, bool included,
                          uint64_t revision)
{
    struct ha_host *host = ha_add_host(ha, name);
    set_include(&host->vms, vm, included);
    HA_SET(&host->record, revision, MAX(host->record.revision, revision));
}

static void count_bytes(struct ha *ha, Skein__VmRecord *vm, bool included)
{
    size_t bytes = host_signed_size(vm->definition);
    size_t rest = skein__vm_record__get_packed_size(vm) - bytes;
    bytes -= vm->definition != NULL ? vm->definition->dictionary.len : 0;
    size_t unprotected = vm->protect ? 0 : bytes;
    ha->record_bytes = included ? ha->record_bytes + rest : ha->record_bytes - rest;
    ha->definition_bytes = included ? ha->definition_bytes + bytes : ha->definition_bytes - bytes;
    ha->unprotected_bytes =
        included ? ha->unprotected_bytes + unprotected : ha->unprotected_bytes - unprotected;

    ha->definition_bytes -= ha->dictionaries.bytes;
    ha->unprotected_bytes -= ha->dictionaries.unprotected_bytes;
    if (included)
        dictionaries_share(&ha->dictionaries, vm);
    else
        dictionaries_unshare(&ha->dictionaries, vm);
    ha->definition_bytes += ha->dictionaries.bytes;
    ha->unprotected_bytes += ha->dictionaries.unprotected_bytes;
}

static void index_by_disk(struct ha *ha, Skein__VmRecord *vm, bool included)
{
    if (vm->disks == NULL)
        return;
    if (ha->by_disk == NULL)
        ha->by_disk = xcalloc(HA_DISK_BUCKETS, sizeof *ha->by_disk);
    for (size_t i = 0; i < vm->disks->n_keys; i++)
        set_include(&ha->by_disk[vm->disks->keys[i] % HA_DISK_BUCKETS], vm, included);
}

static void index_vm(struct ha *ha, Skein__VmRecord *vm, bool included, uint64_t revision)
{
    index_on_host(ha, vm->host, vm, included, revision);
    for (size_t i = 0; i < vm->n_holders; i++)
        index_on_host(ha, vm->holders[i]->host, vm, included, revision);
    for (size_t i = 0; i < vm->n_former_hosts; i++)
        index_on_host(ha, vm->former_hosts[i], vm, included, revision);
    if (ha_vm_is_down(vm))
        set_include(&ha->down, vm, included);
    if (vm->desired != NULL && desired_is_governed(vm->desired))
        set_include(&ha->governed, vm, included);
    if (ha_get_vm_fault(vm) != HA_FAULT(NONE))
        set_include(&ha->faulty, vm, included);
    if (vm->protect)
        ha->n_protected = included ? ha->n_protected + 1 : ha->n_protected - 1;
    index_by_disk(ha, vm, included);
    count_bytes(ha, vm, included);
}

void ha_insert_vm(struct ha *ha, Skein__VmRecord *vm)
{
    set_include(&ha->vms, vm, true);
    index_vm(ha, vm, true, 0);
}

Skein__VmRecord *ha_edit(struct ha *ha, const char *uuid, const char *host, struct ha_time now)
{
    Skein__VmRecord *vm = (Skein__VmRecord *)ha_vm(ha, uuid);
    ha->was_protected = vm != NULL && vm->protect;
    if (vm != NULL) {
        index_vm(ha, vm, false, now.index);
        return vm;
    }
    vm = codec_new_message(&skein__vm_record__descriptor);
    vm->uuid = xstrdup(uuid);
    vm->name = xstrdup(uuid);
    vm->host = xstrdup(host);
    HA_SET(vm, state, HA_RECORD(STOPPED));
    desired_set(vm, desired_make(DESIRED(OFF), DECIDED_BY(HOST), NULL), now);
    set_include(&ha->vms, vm, true);
    return vm;
}

void ha_commit(struct ha *ha, Skein__VmRecord *vm, struct ha_time now)
{
    if (ha->was_protected != (vm->protect != 0))
        ha->protected_revision = now.index;
    if (text_is(vm->destination, vm->host))
        free(TAKE_PTR(vm->destination));
    index_vm(ha, vm, true, now.index);
}

void ha_delete(struct ha *ha, Skein__VmRecord *vm, struct ha_time now)
{
    deleted_remember(ha, vm, now);
    if (ha->was_protected)
        ha->protected_revision = now.index;
    set_include(&ha->vms, vm, false);
    skein__vm_record__free_unpacked(vm, NULL);
}

void ha_set_state(Skein__VmRecord *vm, Skein__RecordState state, msec at)
{
    bool down = state == HA_RECORD(INTERRUPTED) || state == HA_RECORD(CRASHED);
    if (state != vm->state)
        HA_SET(vm, down_since_ms, down ? (uint64_t)at : 0);
    if (state != HA_RECORD(INTERRUPTED))
        free(TAKE_PTR(vm->interrupted_on));
    HA_SET(vm, state, state);
}

void ha_drop_holder(Skein__VmRecord *vm, const char *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < vm->n_holders; i++) {
        if (strcmp(vm->holders[i]->host, host) != 0)
            vm->holders[kept++] = vm->holders[i];
        else
            skein__vm_holder__free_unpacked(vm->holders[i], NULL);
    }
    vm->n_holders = kept;
}

/* ---- queries ---- */

const struct ha_consent *ha_consent(const struct ha *ha)
{
    return ha->consent_vote != NULL ? &ha->consent : NULL;
}

const Skein__Vote *ha_consent_vote(const struct ha *ha)
{
    return ha->consent_vote;
}

const Skein__VmRecord *ha_vm(const struct ha *ha, const char *uuid)
{
    bool found;
    ha_use_vms(ha);
    size_t at = set_position(&ha->vms, uuid, &found);
    return found ? ha->vms.items[at] : NULL;
}

size_t ha_vms(const struct ha *ha, Skein__VmRecord *const **ret)
{
    ha_use_vms(ha);
    *ret = ha->vms.items;
    return ha->vms.n;
}

size_t ha_down_vms(const struct ha *ha, Skein__VmRecord *const **ret)
{
    *ret = ha->down.items; /* the records are not packed while a VM is down */
    return ha->down.n;
}

size_t ha_list_faulty_vms(const struct ha *ha, Skein__VmRecord *const **ret)
{
    *ret = ha->faulty.items; /* likewise */
    return ha->faulty.n;
}

size_t ha_list_governed_vms(const struct ha *ha, Skein__VmRecord *const **ret)
{
    *ret = ha->governed.items; /* likewise */
    return ha->governed.n;
}

size_t ha_vms_of(const struct ha *ha, const char *host, Skein__VmRecord *const **ret)
{
    const struct ha_host *h = ha_find_host(ha, host);
    ha_use_vms(ha);
    *ret = h != NULL ? h->vms.items : NULL;
    return h != NULL ? h->vms.n : 0;
}

const struct vm_set *ha_get_disk_bucket(const struct ha *ha, uint64_t key)
{
    static const struct vm_set empty;
    ha_use_vms(ha);
    return ha->by_disk != NULL ? &ha->by_disk[key % HA_DISK_BUCKETS] : &empty;
}

void ha_list_protected(const struct ha *ha, struct buf *list)
{
    if (ha->packed.protected_uuids != NULL)
        buf_adds(list, ha->packed.protected_uuids);
    for (size_t i = 0; i < ha->vms.n; i++) {
        if (!ha->vms.items[i]->protect)
            continue;
        buf_adds(list, ha->vms.items[i]->uuid); /* buf_addf() is too slow for this loop */
        buf_adds(list, "\n");
        const Skein__WrittenDisks *disks = ha->vms.items[i]->disks;
        for (size_t k = 0; disks != NULL && k < disks->n_keys; k++)
            disk_key_append(list, disks->keys[k], '\n');
    }
}

const Skein__HostRecord *ha_host(const struct ha *ha, const char *host)
{
    return (const Skein__HostRecord *)ha_find_host(ha, host);
}

size_t ha_hosts(const struct ha *ha, Skein__HostRecord *const **ret)
{
    *ret = ha->hosts;
    return ha->n_hosts;
}

static uint64_t shared_list_revision(const struct ha *ha)
{
    return ha->n_protected * ha->n_hosts <= HA_SHARED_LIST_MAX ? ha->protected_revision : 0;
}

uint64_t ha_revision(const struct ha *ha, const char *host)
{
    const Skein__HostRecord *h = ha_host(ha, host);
    return MAX(MAX(ha->consent_revision, shared_list_revision(ha)), h != NULL ? h->revision : 0);
}

size_t ha_count_vms(const struct ha *ha)
{
    return ha->vms.n + ha->packed.n;
}

size_t ha_record_bytes(const struct ha *ha)
{
    return ha->record_bytes;
}

size_t ha_definition_bytes_max(bool has_large_tables)
{
    return has_large_tables ? HA_LARGE_DEFINITIONS_BYTES : HA_DEFINITIONS_BYTES;
}

bool ha_is_full(const struct ha *ha)
{
    return ha_count_vms(ha) >= HA_VMS_MAX || ha->record_bytes >= HA_RECORDS_BYTES;
}

size_t ha_definition_bytes(const struct ha *ha)
{
    return ha->definition_bytes;
}

bool ha_is_in_use(const struct ha *ha)
{
    return ha->n_hosts > 0 || ha->consent_revision != 0;
}

bool ha_is_lost(const Skein__HostRecord *host)
{
    return host != NULL && host->loss != 0;
}

bool ha_is_proven_lost(const Skein__HostRecord *host)
{
    return ha_is_lost(host) && host->proof != NULL && host->proof->loss == host->loss;
}

const Skein__VmHolder *ha_holder(const Skein__VmRecord *vm, const char *host)
{
    return FIND_POINTER_BY_TEXT(vm->holders, vm->n_holders, host, host);
}

bool ha_vm_is_down(const Skein__VmRecord *vm)
{
    return vm->state == HA_RECORD(INTERRUPTED) || vm->state == HA_RECORD(CRASHED);
}

bool ha_vm_runs_on_its_host(const Skein__VmRecord *vm)
{
    return vm->state == HA_RECORD(RUNNING) && ha_holder(vm, vm->host) != NULL;
}

Skein__VmFault ha_get_vm_fault(const Skein__VmRecord *vm)
{
    for (size_t i = 0; i < vm->n_holders; i++)
        if (vm->holders[i]->fault != HA_FAULT(NONE))
            return vm->holders[i]->fault;
    return HA_FAULT(NONE);
}

bool ha_is_superseded(const Skein__VmRecord *vm, const char *host)
{
    for (size_t i = 0; i < vm->n_former_hosts; i++)
        if (strcmp(vm->former_hosts[i], host) == 0)
            return strcmp(vm->host, host) != 0;
    return false;
}

const char *ha_proof_name(Skein__ProofKind kind)
{
    static const char *const names[] = {"reboot", "operator", "fence", "lease", "request"};
    return (size_t)kind < ARRAY_SIZE(names) ? names[kind] : "unknown";
}

const char *ha_state_name(Skein__RecordState state)
{
    static const char *const names[] = {"running", "stopped", "interrupted", "crashed"};
    return (size_t)state < ARRAY_SIZE(names) ? names[state] : "unknown";
}

static void add_synced(Skein__InventorySynced *m, const Skein__VmRecord *vm)
{
    Skein__VmRecord brief = *vm;
    Skein__HostSigned signer = SKEIN__HOST_SIGNED__INIT;
    if (vm->definition != NULL) {
        signer.host = vm->definition->host;
        brief.definition = &signer;
    }
    m->vms[m->n_vms++] = CODEC_COPY(&brief);
}

static void add_protected_uuids(Skein__InventorySynced *m, const struct ha *ha)
{
    m->protected_uuids = xcalloc(ha->n_protected + 1, sizeof(char *));
    for (size_t i = 0; i < ha->vms.n; i++)
        if (ha->vms.items[i]->protect)
            m->protected_uuids[m->n_protected_uuids++] = xstrdup(ha->vms.items[i]->uuid);
}

static void add_protected_disks(Skein__InventorySynced *m, const struct ha *ha)
{
    size_t cap = 0, bytes = ha->n_protected * UUID_SIZE;
    for (size_t i = 0; i < ha->vms.n && bytes < SYNCED_LISTS_BYTES; i++) {
        const Skein__VmRecord *vm = ha->vms.items[i];
        if (!vm->protect || vm->disks == NULL)
            continue;
        for (size_t k = 0; k < vm->disks->n_keys; k++)
            ARRAY_APPEND(m->protected_disks, m->n_protected_disks, cap, vm->disks->keys[k]);
        bytes += vm->disks->n_keys * sizeof(uint64_t);
    }
}

Skein__InventorySynced *ha_synced(const struct ha *ha, const char *host,
                                  const Skein__InventorySync *sync)
{
    const struct ha_host none = {.record = SKEIN__HOST_RECORD__INIT}, *h = ha_find_host(ha, host);
    Skein__InventorySynced *m = xmalloc(sizeof *m);
    if (h == NULL)
        h = &none;
    ha_use_vms(ha);
    skein__inventory_synced__init(m);
    m->host = CODEC_COPY(&h->record);
    if (ha->consent_vote != NULL)
        m->consent = CODEC_COPY(ha->consent_vote);
    else if (ha->disable_vote != NULL)
        m->disable_command = CODEC_COPY(ha->disable_vote);
    HA_SET(m, revision, ha_revision(ha, host));
    HA_SET(m, protected_revision, shared_list_revision(ha));
    if (m->has_protected_revision && sync->has_protected_revision &&
        sync->protected_revision != m->protected_revision) {
        add_protected_uuids(m, ha);
        add_protected_disks(m, ha);
    }
    m->vms = xcalloc(h->vms.n + sync->n_uuids + 1, sizeof(Skein__VmRecord *));
    for (size_t i = 0; i < h->vms.n; i++)
        add_synced(m, h->vms.items[i]);
    for (size_t i = 0; i < sync->n_uuids; i++) {
        bool listed;
        const Skein__VmRecord *vm = ha_vm(ha, sync->uuids[i]);
        set_position(&h->vms, sync->uuids[i], &listed);
        if (vm != NULL && !listed)
            add_synced(m, vm);
    }
    return m;
}

bool ha_record_is_complete(const Skein__VmRecord *vm)
{
    for (size_t i = 0; i < vm->n_holders; i++)
        if (vm->holders[i]->host == NULL)
            return false;
    for (size_t i = 0; i < vm->n_interruptions; i++)
        if (vm->interruptions[i]->host == NULL)
            return false;
    return vm->uuid != NULL && vm->name != NULL && vm->host != NULL;
}
