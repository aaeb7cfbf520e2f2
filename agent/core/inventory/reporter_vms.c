/* reporter_vms.c - compares this host's VMs with their records. */
#include <stdio.h>

#include "agent/core/base/boot_list.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/single_copy.h"
#include "agent/core/ha/whole.h"
#include "agent/core/inventory/reporter_priv.h"
#include "agent/core/inventory/restart_record.h"
#include "agent/core/orders/tags.h"
#include "planner/core/model/metrics.h"
#include "planner/core/model/tag_key.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

/* A longer signature contains a renewed certificate, so the dictionary is out of date. */
#define SHARED_SIGNATURE_MAX 256
#define READ_AGAIN_MS 30000   /* after a definition could not be read */
#define OFFER_AGAIN_MS 600000 /* after the inventory had no space for a definition */
/* How long a VM waits for the start gate before it is reported as unprotected. The longer time
 * keeps the protection through a restart of the agent or of libvirtd. */
#define GATE_WAIT_NEW_MS 3000
#define GATE_WAIT_PROTECTED_MS 30000
/* The destination of a migration gets this long to report the VM before it counts as missing. */
#define ARRIVAL_WAIT_MS 5000
/* By then, a new agent has described every VM whose storage responds. */
#define DESCRIBED_AFTER_OBSERVATIONS 20
/* About 15 minutes. A VM that is still shut off by then does not start with its host. */
#define AUTOSTART_OBSERVATIONS 300
#define STATEMENT_DEFINITION_BYTES (256u << 10)

/* The upper half of a fingerprint covers the XML and the signing key. The lower half covers the
 * VM's detail, which is complete only while the VM runs. */
#define FINGERPRINT_XML 0xffffffff00000000u

static uint64_t digest_of(const void *data, size_t len)
{
    uint8_t hash[HASH_SIZE];
    uint64_t digest;
    hash_domain("skein.fingerprint/1", data, len, hash);
    memcpy(&digest, hash, sizeof digest);
    return digest;
}

uint64_t reporter_digest(const ProtobufCMessage *message)
{
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(message, &len);
    return digest_of(bytes, len);
}

/* ---- what this host has ---- */

struct local_vm *reporter_vms_find(const struct reporter *r, const char *uuid)
{
    size_t at = LOWER_BOUND(i, r->n_vms, strcmp(r->vms[i].uuid, uuid) < 0);
    return at < r->n_vms && strcmp(r->vms[at].uuid, uuid) == 0 ? &r->vms[at] : NULL;
}

static struct local_vm *find_or_add(struct reporter *r, const char *uuid)
{
    struct local_vm *vm = reporter_vms_find(r, uuid);
    if (vm != NULL)
        return vm;
    size_t at = LOWER_BOUND(i, r->n_vms, strcmp(r->vms[i].uuid, uuid) < 0);
    vm = ARRAY_INSERT(
        r->vms, r->n_vms, r->cap_vms, at,
        (struct local_vm){.presence = HA_PRESENCE(ABSENT), .is_unlocked = TRI_UNKNOWN});
    snprintf(vm->uuid, UUID_SIZE, "%s", uuid);
    return vm;
}

static void local_done(struct local_vm *vm)
{
    skein__vm_detail__free_unpacked(TAKE_PTR(vm->detail), NULL);
    disk_keys_done(&vm->disks);
    host_signed_free(TAKE_PTR(vm->definition));
}

void reporter_vms_free(struct reporter *r)
{
    for (size_t i = 0; i < r->n_vms; i++)
        local_done(&r->vms[i]);
    free(r->vms);
    free(r->dictionary.data);
}

static Skein__VmPresence presence_of(const Skein__VmDetail *vm)
{
    if (!vm->has_state)
        return HA_PRESENCE(ACTIVE);
    if (vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return vm->crashed ? HA_PRESENCE(CRASHED) : HA_PRESENCE(STOPPED);
    if ((vm->state == SKEIN__VM_STATE__VM_RUNNING && !vm->in_transition) || vm->paused_by_user)
        return HA_PRESENCE(RUNS);
    return HA_PRESENCE(ACTIVE);
}

static bool is_active(Skein__VmPresence presence)
{
    return presence == HA_PRESENCE(RUNS) || presence == HA_PRESENCE(ACTIVE);
}

static Skein__VmFault fault_of(const Skein__VmDetail *vm)
{
    if (vm->state == SKEIN__VM_STATE__VM_CRASHED)
        return HA_FAULT(PANIC);
    return vm->paused_by_io_error ? HA_FAULT(IO_ERROR) : HA_FAULT(NONE);
}

/* A shallow copy without the fields that change while the VM runs. */
static Skein__VmDetail without_measurements(const Skein__VmDetail *vm)
{
    Skein__VmDetail d = *vm;
    d.has_state = d.has_migrated = d.has_leaving = d.has_paused_by_user = d.has_crashed = 0;
    d.state = SKEIN__VM_STATE__VM_RUNNING;
    d.migrated = d.leaving = d.paused_by_user = d.crashed = 0;
    d.has_in_transition = d.in_transition = d.has_paused_by_io_error = d.paused_by_io_error = 0;
#define X(member, wire, ...) d.has_##wire = 0;
    VM_METRICS(X)
#undef X
    d.has_last_move_ms = d.has_hold_until_ms = d.has_own_hold_until_ms = 0;
    d.local_disk_mib = MIN(d.local_disk_mib, (uint64_t)1);
    d.n_disks = d.n_other_volumes = 0;
    d.has_memory_growth_mib = 0;
    d.qemu = NULL;
    return d;
}

/* Changes when signatures of this host may have become invalid: during a root CA rotation, and
 * after a revocation, which is how a host's key is replaced. */
static uint64_t signer_digest(const struct node_conf *conf)
{
    const struct trust_roots none = {.machines = ""};
    const struct trust_roots *roots =
        conf->trust->roots != NULL ? conf->trust->roots(conf->trust) : &none;
    _cleanup_(freep) char *text =
        xasprintf("%s %d %llu %s", conf->host, conf->renewed,
                  (unsigned long long)roots->revocations, roots->machines);
    return digest_of(text, strlen(text));
}

static void take_vm(struct reporter *r, const Skein__VmDetail *observed,
                    const Skein__HostCapability *host, uint64_t signer)
{
    struct local_vm *vm = find_or_add(r, observed->uuid);
    Skein__VmDetail stable = without_measurements(observed);
    /* Hash the version of the format too, so that a host resends its definitions after an upgrade.
     */
    const uint64_t xml[] = {signer, observed->definition_digest, RESTART_RECORD_FORMAT};
    uint64_t detail = reporter_digest(&stable.base) ^ restart_record_hash_mounts(observed, host);
    uint64_t fingerprint =
        (digest_of(xml, sizeof xml) & FINGERPRINT_XML) | (detail & ~FINGERPRINT_XML) | 1;
    if (vm->observed == 0) /* autostart can also follow the first observation */
        vm->may_be_late = !r->compared && (observed->autostart || is_active(presence_of(observed)));
    if (observed->migrated)
        vm->may_be_late = false;
    if (r->observed > AUTOSTART_OBSERVATIONS && !is_active(presence_of(observed)))
        vm->may_be_late = false;
    vm->observed = r->observed;
    vm->presence = presence_of(observed);
    vm->fault = fault_of(observed);
    vm->is_leaving = observed->leaving;
    vm->was_deleted = false;
    reporter_ends_observe(vm, observed);
    if (observed->state == SKEIN__VM_STATE__VM_STOPPED)
        vm->was_seen_off = true;
    if (!observed->pending)
        vm->is_unlocked = observed->unlocked ? TRI_YES : TRI_NO;
    disk_keys_done(&vm->disks);
    disk_keys_add_vm(&vm->disks, observed);
    if (vm->detail != NULL && fingerprint == vm->fingerprint)
        return;
    skein__vm_detail__free_unpacked(vm->detail, NULL);
    vm->detail = (Skein__VmDetail *)codec_copy(&stable.base);
    vm->fingerprint = fingerprint;
    vm->read_again_at = 0;
}

/* Only a VM that was shut off can have been undefined on purpose. An active copy also disappears
 * when a migration fails. */
static void take_disappearance(struct local_vm *vm, msec now)
{
    if (vm->detail == NULL)
        return;
    bool was_off = vm->presence == HA_PRESENCE(STOPPED) || vm->presence == HA_PRESENCE(CRASHED);
    vm->was_deleted = was_off || !vm->is_leaving;
    vm->gone_at = now;
    vm->presence = was_off ? HA_PRESENCE(REMOVED) : HA_PRESENCE(ABSENT);
    vm->read_fingerprint = 0;
    local_done(vm);
}

void reporter_vms_observe(struct reporter *r, const struct step *s)
{
    const struct view_host *own = view_find(r->view, s->conf->host);
    uint64_t signer = signer_digest(s->conf);
    size_t kept = 0;
    bool has_boot = own != NULL && own->capability != NULL && own->capability->has_boot;
    r->boot = has_boot ? own->capability->boot : s->conf->boot;
    for (size_t i = 0; own != NULL && i < own->n_vms; i++) {
        if (own->vms[i]->uuid == NULL || !uuid_is_valid(own->vms[i]->uuid))
            continue;
        Skein__VmDetail *tagged = tags_add_to_vm(s->conf->settings, own->vms[i]);
        take_vm(r, tagged != NULL ? tagged : own->vms[i], own->capability, signer);
        skein__vm_detail__free_unpacked(tagged, NULL);
    }
    for (size_t i = 0; i < r->n_vms; i++) {
        struct local_vm *vm = &r->vms[i];
        if (vm->observed != r->observed)
            take_disappearance(vm, s->now.mono);
        /* Until the records are fetched, assume that the voters list the VM as running. */
        if (!r->compared)
            vm->recorded_as_running = true;
        if (vm->detail != NULL || reporter_record(r, vm->uuid) != NULL)
            r->vms[kept++] = *vm;
    }
    r->n_vms = kept;
}

/* ---- definitions ---- */

static bool is_read(const struct local_vm *vm)
{
    return vm->detail != NULL && vm->read_fingerprint == vm->fingerprint;
}

void reporter_vms_read(struct reporter *r, struct step *s)
{
    for (size_t i = 0; r->job == 0 && i < r->n_vms; i++) {
        struct local_vm *vm = &r->vms[i];
        if (vm->detail == NULL || vm->detail->pending || is_read(vm) ||
            vm->presence == HA_PRESENCE(ACTIVE) || s->now.mono < vm->read_again_at)
            continue;
        if (vm->detail->manager != NULL) { /* its manager keeps the definition */
            vm->read_fingerprint = vm->fingerprint;
            host_signed_free(TAKE_PTR(vm->definition));
            continue;
        }
        struct hv_job job = {.kind = HV_DEFINITION};
        memcpy(job.move.uuid, vm->uuid, UUID_SIZE);
        memcpy(r->job_uuid, vm->uuid, UUID_SIZE);
        r->job_fingerprint = vm->fingerprint;
        r->job = effect_job(s, OWNER_INVENTORY, &job);
    }
}

static int sign_definition(struct reporter *r, struct local_vm *vm, const struct step *s,
                           const Skein__VmDefinition *read, struct err *err)
{
    const struct view_host *own = view_find(r->view, s->conf->host);
    Skein__VmDefinition *definition =
        restart_record_new(read, vm->detail, own != NULL ? own->capability : NULL);
    _cleanup_(decoded_freep) ProtobufCMessage *message = &definition->base;
    CODEC_SET(definition, at_ms, (uint64_t)s->now.wall);
    if (r->dictionary.data == NULL && host_signed_dictionary(s->conf->trust, s->conf->host, message,
                                                             s->now.wall, &r->dictionary, err) < 0)
        return -(int)err->code;
    if (host_signed_make_with(s->conf->trust, s->conf->host, message, r->dictionary, s->now.wall,
                              &vm->definition, err) < 0)
        return -(int)err->code;
    if (vm->definition->signature.len > SHARED_SIGNATURE_MAX)
        free(TAKE_PTR(r->dictionary.data));
    if (host_signed_size(vm->definition) <= HA_DEFINITION_BYTES_MAX)
        return 0;
    host_signed_free(TAKE_PTR(vm->definition));
    return err_set(err, ERR_LIMIT, "the definition is larger than %u KiB when compressed",
                   HA_DEFINITION_BYTES_MAX >> 10);
}

static void take_definition(struct reporter *r, struct step *s, const struct hv_result *result)
{
    struct local_vm *vm = reporter_vms_find(r, r->job_uuid);
    struct err err = result->err;
    if (vm == NULL || vm->detail == NULL || vm->fingerprint != r->job_fingerprint)
        return;
    if (err.code != ERR_OK && err.code != ERR_UNSUPPORTED && err.code != ERR_INVALID &&
        err.code != ERR_LIMIT) {
        vm->read_again_at = s->now.mono + READ_AGAIN_MS;
        return;
    }
    host_signed_free(TAKE_PTR(vm->definition));
    vm->read_fingerprint = vm->fingerprint;
    vm->read_obstacle = result->obstacle;
    if (result->definition != NULL && sign_definition(r, vm, s, result->definition, &err) == 0)
        return;
    if (err.code != ERR_UNSUPPORTED)
        effect_notice(s, "cannot record the definition of VM %s: %s", vm->detail->name, err.msg);
}

void reporter_hv(struct reporter *r, struct step *s, const struct hv_result *result)
{
    if (result->job == r->job) {
        r->job = 0;
        take_definition(r, s, result);
    } else {
        reporter_ends_take(r, result);
    }
    r->dirty = true;
    reporter_tick(r, s);
}

/* ---- protection ---- */

/* A new consent reaches a host sooner than the tags that were signed before it. A protected VM
 * therefore stays selected until those tags are due, or else a host failure would leave it down. */
static bool is_selected(const struct reporter *r, const struct local_vm *vm)
{
    if (ha_consent_selects(r->consent, vm->detail))
        return true;
    const Skein__VmRecord *record = reporter_record(r, vm->uuid);
    bool may_await_tags = r->tags_due_by != 0 && vm->selected_by != r->consent_number;
    return may_await_tags && record != NULL && record->protect;
}

/* Everything but the start gate. The VM must have been read. */
static const char *find_obstacle(const struct reporter *r, const struct local_vm *vm)
{
    const char *obstacle = ha_obstacle_of(vm->detail);
    /* Report another manager's VM as managed even if HA does not select it, because a cluster
     * shutdown must recognise and skip such VMs. */
    if (vm->detail->manager == NULL && r->consent != NULL && !is_selected(r, vm))
        return HA_OBSTACLE_NOT_SELECTED;
    if (obstacle != NULL)
        return obstacle;
    return vm->definition != NULL ? vm->read_obstacle : HA_OBSTACLE_NO_DEFINITION;
}

static bool wants_protection(const struct reporter *r, const struct local_vm *vm)
{
    return r->consent != NULL && is_read(vm) && find_obstacle(r, vm) == NULL;
}

char *reporter_gate_list(const struct reporter *r, const char *host)
{
    if (r->synced == NULL || !r->has_foreign || r->observed == 0)
        return NULL;
    _cleanup_(freep) const char **uuids = xcalloc(r->n_vms + r->synced->n_vms + 1, sizeof *uuids);
    struct buf list = {0};
    size_t n = 0;
    for (size_t i = 0; i < r->n_vms; i++)
        if (wants_protection(r, &r->vms[i]))
            uuids[n++] = r->vms[i].uuid;
    for (size_t i = 0; i < r->synced->n_vms; i++)
        if (r->synced->vms[i]->protect ||
            (r->consent != NULL && single_copy_find_other_holder(r->synced->vms[i], host) != NULL))
            uuids[n++] = r->synced->vms[i]->uuid;
    qsort(uuids, n, sizeof *uuids, compare_texts);
    for (size_t i = 0; i < n; i++)
        if (i == 0 || strcmp(uuids[i], uuids[i - 1]) != 0)
            buf_addf(&list, "%s\n", uuids[i]);
    buf_add(&list, r->all_protected.data, r->all_protected.len);
    return buf_take(&list);
}

char *reporter_list_boot_guarded(const struct reporter *r)
{
    _cleanup_(buf_done) struct buf list = {0};
    for (const struct local_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        /* A manager decides for itself where its VMs start. */
        if (vm->detail == NULL || vm->detail->manager != NULL)
            continue;
        if (vm->is_unlocked == TRI_UNKNOWN && r->observed < DESCRIBED_AFTER_OBSERVATIONS)
            return NULL;
        if (vm->is_unlocked == TRI_YES)
            buf_addf(&list, "%s\n", vm->uuid);
        else if (vm->detail->autostart && vm->detail->local_disk_mib > 0)
            buf_addf(&list, "%c%s\n", BOOT_LIST_CHECKED, vm->uuid);
    }
    return buf_take(&list);
}

/* ---- copies that have started with this host ---- */

/* A report of such a copy would take the record from the host that users now rely on. */
static bool is_late_copy(const struct reporter *r, const char *host, const struct local_vm *vm)
{
    if (!vm->may_be_late || vm->detail == NULL || !is_active(vm->presence))
        return false;
    const Skein__VmRecord *record = reporter_record(r, vm->uuid);
    /* The start gate guards a protected VM, and a manager its own VMs. */
    if (record == NULL || record->protect || vm->detail->manager != NULL)
        return false;
    if (text_is(record->host, host) || text_is(record->destination, host))
        return false;
    const Skein__VmHolder *own = ha_holder(record, host);
    if (own != NULL && own->boot == r->boot)
        return false;
    if (ha_vm_runs_on_its_host(record))
        return true;
    /* Such a record does not say that its host has the current disks. */
    if (record->missing || record->unverified)
        return false;
    /* On shared disks, a VM that is off elsewhere has no newer data there. */
    return vm->detail->pending || vm->detail->local_disk_mib > 0;
}

const Skein__VmRecord *reporter_next_late_copy(const struct reporter *r, const char *host,
                                               size_t *cursor)
{
    while (*cursor < r->n_vms) {
        const struct local_vm *vm = &r->vms[(*cursor)++];
        if (vm->presence != HA_PRESENCE(RUNS) || !is_late_copy(r, host, vm))
            continue;
        const Skein__VmRecord *record = reporter_record(r, vm->uuid);
        if (ha_vm_runs_on_its_host(record) || !vm->detail->pending) /* its disks must be known */
            return record;
    }
    return NULL;
}

void reporter_end_late_copy(struct reporter *r, const char *uuid)
{
    struct local_vm *vm = reporter_vms_find(r, uuid);
    if (vm == NULL)
        return;
    vm->may_be_late = false;
    vm->doubted_in = r->begun;
}

/* ---- reports ---- */

/* Fills in protect and obstacle. False while the VM waits for the start gate. */
static bool decide_protection(const struct reporter *r, const struct step *s, struct local_vm *vm,
                              const Skein__VmRecord *record, Skein__VmReport *report)
{
    if (r->consent != NULL && ha_consent_selects(r->consent, vm->detail))
        vm->selected_by = r->consent_number;
    bool wanted = wants_protection(r, vm) && !ha_failed_unprotected(record);
    bool gated = r->gate_list != NULL && strstr(r->gate_list, vm->uuid) != NULL;
    report->has_protect = report->protect = wanted && gated;
    report->obstacle = (char *)(wanted && !gated ? HA_OBSTACLE_NO_GATE : find_obstacle(r, vm));
    if (!wanted || gated) {
        vm->ungated_since = 0;
        return true;
    }
    if (vm->ungated_since == 0)
        vm->ungated_since = s->now.mono;
    return s->now.mono - vm->ungated_since >=
           (record != NULL && record->protect ? GATE_WAIT_PROTECTED_MS : GATE_WAIT_NEW_MS);
}

/* Adds the definition and the protection to the report, if the record has others. */
static bool describe(const struct reporter *r, const struct step *s, struct local_vm *vm,
                     const Skein__VmRecord *record, Skein__VmReport *report)
{
    Skein__VmReport next = *report;
    bool is_home = record == NULL || strcmp(record->host, s->conf->host) == 0;
    /* The definition of a VM that may be running on another host is not replaced from here. */
    bool runs_elsewhere = record != NULL && record->state == HA_RECORD(RUNNING) &&
                          record->n_holders > 0 && ha_holder(record, s->conf->host) == NULL;
    if (!is_home || runs_elsewhere || !is_read(vm) || !decide_protection(r, s, vm, record, &next))
        return false;
    /* A VM that is shut off keeps the detail that it had while it ran. */
    uint64_t compared = vm->presence == HA_PRESENCE(RUNS) ? UINT64_MAX : FINGERPRINT_XML;
    bool same = record != NULL && ((record->fingerprint ^ vm->fingerprint) & compared) == 0;
    if (same && next.protect && texts_equal(record->obstacle, HA_OBSTACLE_NO_SPACE) &&
        s->now.mono - vm->offered_at < OFFER_AGAIN_MS)
        return false;
    if (same && record->protect == next.protect && texts_equal(record->obstacle, next.obstacle))
        return false;
    bool stored = same && (record->definition != NULL || !next.protect);
    CODEC_SET(&next, fingerprint, stored ? record->fingerprint : vm->fingerprint);
    next.definition = stored ? NULL : vm->definition;
    vm->offered_at = s->now.mono;
    *report = next;
    return true;
}

/* A release must not overtake a start (see reporter.h). */
static bool is_claimed(const struct reporter *r, const char *uuid)
{
    for (size_t i = 0; i < r->n_claims; i++)
        if (strcmp(r->claims[i].uuid, uuid) == 0)
            return true;
    return false;
}

/* Returns true if a restored record has yet to learn that its VM may have moved to this host. */
static bool may_have_moved_here(const struct node_conf *conf, const Skein__VmRecord *record)
{
    if (!record->unverified || record->desired == NULL) /* cluster version 0.7 has no destination */
        return false;
    return record->destination == NULL && !text_is(record->host, conf->host);
}

static bool presence_differs(const struct reporter *r, const struct node_conf *conf,
                             const Skein__VmRecord *record, Skein__VmPresence presence)
{
    const Skein__VmHolder *holder = ha_holder(record, conf->host);
    if (is_active(presence))
        return holder == NULL || holder->boot != r->boot ||
               (presence == HA_PRESENCE(RUNS) && !holder->runs);
    bool is_defined = presence == HA_PRESENCE(STOPPED) || presence == HA_PRESENCE(CRASHED);
    if (is_defined && ha_vm_is_missing(record) && !text_is(record->host, conf->host))
        return true;
    if (is_defined && may_have_moved_here(conf, record))
        return true;
    if (is_defined && record->missing && !ha_is_superseded(record, conf->host))
        return true;
    return holder != NULL || (record->state == HA_RECORD(RUNNING) && record->n_holders == 0 &&
                              strcmp(record->host, conf->host) == 0);
}

static bool fault_differs(const struct node_conf *conf, const Skein__VmRecord *record,
                          Skein__VmFault fault)
{
    const Skein__VmHolder *holder = ha_holder(record, conf->host);
    return holder != NULL && holder->fault != fault;
}

/* Would a report that the VM is not defined here change its record (ha/statement.c)? */
static bool absence_differs(const struct reporter *r, const struct node_conf *conf,
                            const Skein__VmRecord *record, Skein__VmPresence presence)
{
    if (texts_contain_n(record->former_hosts, record->n_former_hosts, conf->host) ||
        presence_differs(r, conf, record, presence))
        return true;
    if (strcmp(record->host, conf->host) != 0 || record->n_holders > 0 || record->missing)
        return false;
    if (record->state == HA_RECORD(INTERRUPTED))
        return presence == HA_PRESENCE(REMOVED) && !record->protect;
    return record->state != HA_RECORD(STOPPED) || record->n_former_hosts == 0 || !record->protect;
}

static void add_report(Skein__HostStatement *m, const Skein__VmReport *report)
{
    ARRAY_PUSH(m->vms, m->n_vms, (Skein__VmReport *)codec_copy(&report->base));
}

/* If the VM is interrupted on the other host of a migration, the voters ask again whether the VM
 * runs here. An observation from before the interruption cannot answer the question. */
static bool is_in_doubt(const struct reporter *r, const struct step *s, struct local_vm *vm,
                        const Skein__VmRecord *record)
{
    const Skein__VmHolder *holder = record != NULL ? ha_holder(record, s->conf->host) : NULL;
    bool is_newly_interrupted = record != NULL && record->state == HA_RECORD(INTERRUPTED) &&
                                record->down_since_ms != vm->down_since_ms;
    if (is_newly_interrupted)
        vm->down_since_ms = record->down_since_ms;
    if (holder != NULL && !holder->runs && (vm->recorded_as_running || is_newly_interrupted))
        vm->doubted_in = r->begun;
    vm->recorded_as_running = holder != NULL && holder->runs;
    return r->observed <= vm->doubted_in;
}

/* Only the host that runs the VM knows its current disks, and only once it has read the XML. */
static bool disks_differ(const struct step *s, const struct local_vm *vm,
                         const Skein__VmRecord *record, const Skein__WrittenDisks *disks)
{
    bool is_examined = !vm->detail->pending && vm->detail->has_definition_digest;
    if (vm->presence != HA_PRESENCE(RUNS) || !is_examined)
        return false;
    if (record == NULL)
        return disks->n_keys > 0;
    return strcmp(record->host, s->conf->host) == 0 && !written_disks_equal(record->disks, disks);
}

/* The voters need to know whether a user has started the VM, and against which policies. */
static void describe_start(const struct local_vm *vm, Skein__VmReport *report)
{
    const Skein__Tag *tag =
        FIND_POINTER_BY_TEXT(vm->detail->tags, vm->detail->n_tags, key, TAG_POWER_POLICY);
    report->power_policy = tag != NULL ? tag->value : NULL;
    if (vm->detail->autostart && !vm->was_seen_off)
        CODEC_SET(report, by_autostart, 1);
}

static void report_present(struct reporter *r, const struct step *s, struct local_vm *vm,
                           size_t *definition_bytes, Skein__HostStatement *m)
{
    const Skein__VmRecord *record = reporter_record(r, vm->uuid);
    Skein__VmReport report = SKEIN__VM_REPORT__INIT;
    if (is_in_doubt(r, s, vm, record) || (!is_active(vm->presence) && is_claimed(r, vm->uuid)))
        return;
    if (is_late_copy(r, s->conf->host, vm) || reporter_ends_is_pending(vm, record))
        return;
    if (is_active(vm->presence))
        vm->may_be_late = false;
    report.uuid = vm->uuid;
    report.name = vm->detail->name;
    CODEC_SET(&report, presence, vm->presence);
    report.has_fault = vm->fault != HA_FAULT(NONE);
    report.fault = vm->fault;
    CODEC_SET(&report, vcpus, vm->detail->vcpus);
    CODEC_SET(&report, memory_mib, vm->detail->memory_mib);
    if (vm->presence == HA_PRESENCE(RUNS))
        describe_start(vm, &report);
    if (vm->presence == HA_PRESENCE(STOPPED) && vm->end == END_HERE)
        CODEC_SET(&report, ended_here, 1);
    /* Descriptions wait until all definitions are read, so that they share a statement. */
    bool described = r->job == 0 && *definition_bytes < STATEMENT_DEFINITION_BYTES &&
                     describe(r, s, vm, record, &report);
    *definition_bytes += host_signed_size(report.definition);
    Skein__WrittenDisks disks = reporter_describe_disks(r, &vm->disks);
    if (disks_differ(s, vm, record, &disks))
        report.disks = &disks;
    if (described || report.disks != NULL || record == NULL ||
        presence_differs(r, s->conf, record, vm->presence) ||
        fault_differs(s->conf, record, vm->fault))
        add_report(m, &report);
}

/* A record follows a migration as soon as the source reports. An observation that began before the
 * record arrived may lack the VM. */
static bool may_have_just_arrived(struct reporter *r, const struct step *s,
                                  const Skein__VmRecord *record)
{
    if (desired_of(record).target == DESIRED(OFF) || !text_is(record->host, s->conf->host))
        return false;
    if (record->n_holders > 0 && record->holders[0]->boot != 0)
        return false;
    const struct local_vm *known = reporter_vms_find(r, record->uuid);
    if (known != NULL)
        return r->observed <= known->doubted_in;
    find_or_add(r, record->uuid)->doubted_in = r->begun;
    return true;
}

/* Another holder is the migration's destination, which has then reported. */
static bool awaits_destination(const struct step *s, const struct local_vm *vm,
                               const Skein__VmRecord *record)
{
    if (vm == NULL || !vm->is_leaving || record->n_holders != 1)
        return false;
    return text_is(record->host, s->conf->host) && s->now.mono - vm->gone_at < ARRIVAL_WAIT_MS;
}

static void report_absent(struct reporter *r, const struct step *s, const Skein__VmRecord *record,
                          Skein__HostStatement *m)
{
    if (may_have_just_arrived(r, s, record))
        return;
    const struct local_vm *vm = reporter_vms_find(r, record->uuid);
    Skein__VmReport report = SKEIN__VM_REPORT__INIT;
    if (awaits_destination(s, vm, record) || (vm != NULL && reporter_ends_is_pending(vm, record)))
        return;
    report.uuid = record->uuid;
    if (vm != NULL && vm->end == END_HERE)
        CODEC_SET(&report, ended_here, 1);
    if (vm == NULL || !vm->was_deleted)
        CODEC_SET(&report, unexplained, 1);
    CODEC_SET(&report, presence, vm != NULL ? vm->presence : HA_PRESENCE(ABSENT));
    if ((vm == NULL || vm->detail == NULL) && !is_claimed(r, record->uuid) &&
        absence_differs(r, s->conf, record, report.presence))
        add_report(m, &report);
}

void reporter_vms_report(struct reporter *r, const struct step *s, Skein__HostStatement *m)
{
    size_t definition_bytes = 0;
    for (size_t i = 0; i < r->synced->n_vms && m->n_vms < HA_STATEMENT_REPORTS_MAX; i++)
        report_absent(r, s, r->synced->vms[i], m);
    for (size_t i = 0; i < r->n_vms && m->n_vms < HA_STATEMENT_REPORTS_MAX; i++)
        if (r->vms[i].detail != NULL)
            report_present(r, s, &r->vms[i], &definition_bytes, m);
}
