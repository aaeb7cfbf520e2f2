/* transfer.c - transfers the items that libvirt's own migration leaves behind or discards
 * (HANDLING_SKEIN in planner/core/model/inventory.h).
 *
 * transfer_begin() writes everything that could be lost to STATE_DIR/transfers/UUID.json before it
 * changes anything. Files are copied before the migration, so the VM is never defined on the
 * destination without them. Metadata can be redefined only afterwards.
 *
 * While the record exists, HV_LOOK reports a pending transfer. When the executor has established
 * where the VM is, it calls libvirt_transfer(), which completes or reverts the transfer and then
 * deletes the record. Every step can be repeated, so an agent may be restarted at any point. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/definition/state.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/host/file_copy.h"
#include "agent/io/libvirt/host/host_file.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/migration/edits.h"
#include "agent/io/libvirt/migration/site_move.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/state.h"
#include "agent/io/libvirt/vm/tpm.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define RECORD_BYTES_MAX ((size_t)256 << 20)

/* Keys of a record:
 *   autostart         the flag to set on the destination; absent if its agent sets the flag
 *   checkpoints       their XML, parents first
 *   snapshots         likewise; current_snapshot is an index into this list
 *   drop_snapshots    the request accepted their loss, so they are only restored on a failure
 *   paused            the VM is paused, so its disks must be activated on the destination
 *   nvram             the path of local UEFI variables
 *   nvram_created     the destination had no such file before
 *   tpm               the path of TPM state on shared storage
 *   tpm_guarded       this transfer has defined the VM on the destination (vm/tpm.h)
 *   tpm_guard_extra   no persistent definition migrates, so nothing replaces that guard
 *   save              the path of the managed save image
 *   save_copied       the destination has a copy, complete or not, that this transfer created
 *   save_running      the guest was running, not paused, when it was saved
 *   save_registering  the VM may be paused on the destination because of register_save() */
struct transfer {
    struct libvirt *lv;
    const struct hv_move *move;
    json_t *record;
    struct libvirt_peer peer;
    struct libvirt_peer streams; /* for the contents of files */
};

static void transfer_done(struct transfer *t)
{
    json_decref(t->record);
    libvirt_peer_end(&t->peer);
    libvirt_peer_end(&t->streams);
}

static int connect_peer(struct transfer *t, struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("transfer of %s", t->move->uuid);
    if (t->peer.lv != NULL)
        return 0;
    return libvirt_peer_begin(t->lv, t->move->to, key, libvirt_peer_use_for(t->move), &t->peer,
                              err);
}

static int prepare_file_copy(struct transfer *t, struct file_copy *ret, struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("state of %s", t->move->uuid);
    if (t->streams.lv == NULL &&
        libvirt_peer_begin_for_streams(t->lv, t->move->to, key, &t->streams, err) < 0)
        return -(int)err->code;
    *ret = (struct file_copy){t->lv, t->move->uuid, t->streams.conn};
    return 0;
}

/* ---- the record ---- */

static char *record_path(const struct libvirt *lv, const char *uuid)
{
    return xasprintf("%s/transfers/%s.json", lv->state_dir, uuid);
}

static bool has_record(const struct libvirt *lv, const char *uuid)
{
    _cleanup_(freep) char *path = lv->state_dir != NULL ? record_path(lv, uuid) : NULL;
    return path != NULL && file_exists(path);
}

bool transfer_is_pending(const struct libvirt *lv, const char *uuid)
{
    return has_record(lv, uuid) || edits_vm_has_pending_xml_edit(lv, uuid) ||
           overlay_is_pending(uuid);
}

bool transfer_vm_is_migrating(struct libvirt *lv, const char *uuid)
{
    bool found = false;
    pthread_mutex_lock(&lv->lock);
    for (const struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        found = found || (!m->only_prepares && strcmp(m->uuid, uuid) == 0);
    pthread_mutex_unlock(&lv->lock);
    return found;
}

int transfer_check_none_pending(const struct libvirt *lv, const struct hv_move *move,
                                struct err *err)
{
    if (!has_record(lv, move->uuid))
        return 0;
    _cleanup_(freep) char *path = record_path(lv, move->uuid);
    return err_set(
        err, ERR_INCOMPATIBLE,
        "an earlier migration of VM \"%s\" did not finish transferring the VM's state. Redefine "
        "the snapshots and checkpoints that you need from the file %s, and then delete that file",
        move->vm, path);
}

/* The XML of snapshots may contain passwords, so only root can read the record. */
static int record_write(const struct transfer *t, struct err *err)
{
    if (t->lv->state_dir == NULL)
        return err_set(err, ERR_UNSUPPORTED, "the agent has no state directory");
    _cleanup_(freep) char *directory = xasprintf("%s/transfers", t->lv->state_dir);
    _cleanup_(freep) char *path = record_path(t->lv, t->move->uuid);
    _cleanup_(freep) char *text = json_dumps(t->record, JSON_INDENT(1));
    if (text == NULL || strlen(text) > RECORD_BYTES_MAX)
        return err_set(err, ERR_LIMIT, "the VM has too many snapshots or checkpoints");
    if (file_make_directory(directory, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, strlen(text), 0600, (gid_t)-1, err);
}

static int record_flag(struct transfer *t, const char *key, struct err *err)
{
    json_object_set_new(t->record, key, json_true());
    return record_write(t, err);
}

static int record_text(json_t *list_or_record, const char *key, const char *text, struct err *err)
{
    json_t *value = json_string(text);
    int rc = key != NULL ? json_object_set_new(list_or_record, key, value)
                         : json_array_append_new(list_or_record, value);
    return rc < 0 ? err_set(err, ERR_INVALID, "\"%.100s\" is not valid UTF-8", text) : 0;
}

/* ---- collecting what the VM has ---- */

static bool is_ours(const struct transfer *t, enum inventory_item item)
{
    return inventory_handling(item, migration_inventory_mode(&t->move->how)) == HANDLING_SKEIN;
}

static bool is_unsupported(void)
{
    return virGetLastErrorCode() == VIR_ERR_NO_SUPPORT;
}

static int collect_checkpoints(struct transfer *t, virDomainPtr dom, struct err *err)
{
    LIBVIRT_LIST(virDomainCheckpoint, list, virDomainListAllCheckpoints, dom,
                 VIR_DOMAIN_CHECKPOINT_LIST_TOPOLOGICAL);
    int rc =
        list.n < 0 && !is_unsupported() ? libvirt_error(err, "cannot list the checkpoints") : 0;
    if (list.n > 0)
        json_object_set_new(t->record, "checkpoints", json_array());
    for (int i = 0; i < list.n && rc == 0; i++) {
        _cleanup_(freep) char *xml =
            virDomainCheckpointGetXMLDesc(list.items[i], VIR_DOMAIN_CHECKPOINT_XML_SECURE);
        rc = xml != NULL ? record_text(json_object_get(t->record, "checkpoints"), NULL, xml, err)
                         : libvirt_error(err, "cannot read a checkpoint");
    }
    return rc;
}

static int check_snapshots(struct transfer *t, virDomainPtr dom, struct err *err)
{
    _cleanup_(subject_done) struct subject subject = {0};
    if (subject_read(dom, &subject, err) < 0)
        return -(int)err->code;
    if (is_ours(t, ITEM_SNAPSHOTS) && !state_is_blocked_by(subject.d.vm, FIT_SNAPSHOTS))
        return 0;
    json_object_set_new(t->record, "drop_snapshots", json_true());
    if (inventory_has(t->move->how.accepted, ITEM_SNAPSHOTS))
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "SNAPSHOTS",
                         "SNAPSHOTS: the VM has snapshots that are not on shared storage");
}

static int collect_snapshots(struct transfer *t, virDomainPtr dom, struct err *err)
{
    LIBVIRT_LIST(virDomainSnapshot, list, virDomainListAllSnapshots, dom,
                 VIR_DOMAIN_SNAPSHOT_LIST_TOPOLOGICAL);
    if (list.n <= 0)
        return list.n < 0 && !is_unsupported() ? libvirt_error(err, "cannot list the snapshots")
                                               : 0;
    json_object_set_new(t->record, "snapshots", json_array());
    int rc = check_snapshots(t, dom, err);
    for (int i = 0; i < list.n && rc == 0; i++) {
        _cleanup_(freep) char *xml =
            virDomainSnapshotGetXMLDesc(list.items[i], VIR_DOMAIN_SNAPSHOT_XML_SECURE);
        rc = xml != NULL ? record_text(json_object_get(t->record, "snapshots"), NULL, xml, err)
                         : libvirt_error(err, "cannot read a snapshot");
        if (virDomainSnapshotIsCurrent(list.items[i], 0) == 1)
            json_object_set_new(t->record, "current_snapshot", json_integer(i));
    }
    return rc;
}

/* The header is virQEMUSaveHeader: a magic of 16 bytes, then version, data_len and was_running. */
static int collect_save(struct transfer *t, virDomainPtr dom, struct err *err)
{
    struct {
        char magic[16];
        uint32_t version, data_len, was_running;
    } header;

    _cleanup_(freep) char *path = state_save_path(dom);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "cannot read the managed save image %s: %s", path,
                       strerror(errno));
    bool valid = fread(&header, sizeof header, 1, file) == 1 &&
                 memcmp(header.magic, "LibvirtQemudSave", sizeof header.magic) == 0;
    fclose(file);
    if (!valid)
        return err_set(
            err, ERR_INCOMPATIBLE,
            "the managed save image %s is incomplete; remove it (virsh managedsave-remove)", path);
    json_object_set_new(t->record, "save_running", json_boolean(header.was_running != 0));
    return record_text(t->record, "save", path, err);
}

static int collect_nvram(struct transfer *t, virDomainPtr dom, const struct host_pools *pools,
                         struct err *err)
{
    _cleanup_(freep) char *xml = virDomainGetXMLDesc(dom, 0);
    if (xml == NULL)
        return libvirt_error(err, "cannot read the definition");
    _cleanup_(freep) char *path = state_nvram_path(xml);
    if (path == NULL || !is_ours(t, ITEM_NVRAM) || state_is_shared(pools, path))
        return 0;
    return record_text(t->record, "nvram", path, err);
}

static int collect_tpm(struct transfer *t, virDomainPtr dom, const struct host_pools *pools,
                       struct err *err)
{
    _cleanup_(freep) char *path = NULL;
    if (tpm_find_shared_state(dom, pools, &path, err) < 0)
        return -(int)err->code;
    return path != NULL ? record_text(t->record, "tpm", path, err) : 0;
}

/* The destination's agent enables autostart for a VM that arrives running. It cannot tell an
 * offline arrival from an old definition, and never disables the flag. */
static void collect_autostart(struct transfer *t, const struct hv_seen *here)
{
    struct hv_seen there = {0};
    struct err ignored; /* the migration itself reports an unreachable destination */
    if (!here->persistent || !is_ours(t, ITEM_AUTOSTART))
        return;
    if (!here->autostart && connect_peer(t, &ignored) == 0)
        libvirt_look_on(t->peer.conn, t->move->uuid, &there, &ignored);
    if (here->autostart ? here->state == SKEIN__VM_STATE__VM_STOPPED : there.autostart)
        json_object_set_new(t->record, "autostart", json_boolean(here->autostart));
}

/* ---- before the migration ---- */

/* libvirt has no lookup by NVRAM path. This runs only before an existing file is replaced. */
static int check_nvram_unused(const struct transfer *t, const char *path, struct err *err)
{
    LIBVIRT_LIST(virDomain, vms, virConnectListAllDomains, t->peer.conn, 0);
    for (int i = 0; i < vms.n; i++) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "";
        _cleanup_(freep) char *xml = virDomainGetXMLDesc(vms.items[i], 0);
        _cleanup_(freep) char *used = xml != NULL ? state_nvram_path(xml) : NULL;
        virDomainGetUUIDString(vms.items[i], uuid);
        if (text_is(used, path) && strcmp(uuid, t->move->uuid) != 0)
            return err_set_cause(err, ERR_INCOMPATIBLE, "NVRAM_IN_USE",
                                 "VM \"%s\" on %s already uses the same UEFI variables file, %s",
                                 virDomainGetName(vms.items[i]), t->move->to, path);
    }
    return vms.n < 0 ? libvirt_error(err, "cannot list the VMs on %s", t->move->to) : 0;
}

/* A VM that has never started has no variables, and must not inherit those of an old file. */
static int check_no_old_nvram(const struct transfer *t, const char *path, struct err *err)
{
    int exists = host_file_exists(t->peer.conn, path, err);
    if (exists <= 0)
        return exists;
    return err_set_cause(err, ERR_INCOMPATIBLE, "STALE_STATE",
                         "the VM has no UEFI variables yet, but %s has an old variables file, %s; "
                         "move that file away, or copy it to this host if it belongs to the VM",
                         t->move->to, path);
}

static bool peer_lists_pools(const struct transfer *t)
{
    _cleanup_(pool_list_done) struct pool_list pools = {0};
    struct err ignored;
    return pool_list_get(t->peer.conn, &pools, &ignored) == 0 && !pools.is_stale;
}

/* A live migration carries the variables too, but QEMU needs a file of the right size to start,
 * and writes to it only when the guest resumes (pflash_post_load). */
static int send_nvram(struct transfer *t, const char *path, bool is_running, struct err *err)
{
    enum file_copy_target state;
    if (connect_peer(t, err) < 0)
        return -(int)err->code;
    if (access(path, F_OK) < 0 && errno == ENOENT)
        return check_no_old_nvram(t, path, err);
    /* Any hung pool blocks an upload. libvirt then creates the file from the template. */
    if (is_running && !peer_lists_pools(t))
        return check_nvram_unused(t, path, err);
    struct file_copy copy;
    if (prepare_file_copy(t, &copy, err) < 0 || file_copy_compare(&copy, path, &state, err) < 0)
        return -(int)err->code;
    if (state == FILE_COPY_EQUAL) /* perhaps the same file, on storage not known to be shared */
        return 0;
    if (state == FILE_COPY_DIFFERENT && check_nvram_unused(t, path, err) < 0)
        return -(int)err->code;
    if (state == FILE_COPY_ABSENT && record_flag(t, "nvram_created", err) < 0)
        return -(int)err->code;
    return file_copy_create(&copy, path, state == FILE_COPY_DIFFERENT, err);
}

static int send_save(struct transfer *t, virDomainPtr dom, const char *path, struct err *err)
{
    struct file_record image;
    int exists = connect_peer(t, err) < 0 ? -1 : host_file_exists(t->peer.conn, path, err);
    if (exists > 0)
        return err_set_cause(err, ERR_INCOMPATIBLE, "STALE_STATE",
                             "%s already has a managed save image %s; move that file away",
                             t->move->to, path);
    if (exists < 0 ||
        file_record_init(path, t->move->uuid, t->move->vm, FILE_KIND_SAVED_STATE, &image, err) < 0)
        return -(int)err->code;
    file_record_seal(&image);
    struct file_copy copy;
    if (prepare_file_copy(t, &copy, err) < 0 || record_flag(t, "save_copied", err) < 0 ||
        file_copy_create(&copy, path, false, err) < 0)
        return -(int)err->code;
    if (virDomainIsActive(dom) != 0 || file_record_state(&image, NULL) != FILE_INTACT)
        return err_set(err, ERR_CONFLICT,
                       "the VM was started while its managed save image was being copied");
    return 0;
}

static int guard_tpm(struct transfer *t, virDomainPtr dom, struct err *err)
{
    struct hv_seen there;
    if (connect_peer(t, err) < 0 || libvirt_look_on(t->peer.conn, t->move->uuid, &there, err) < 0)
        return -(int)err->code;
    if (there.persistent) /* an old definition has the same effect */
        return 0;
    if (!t->move->persistent && t->move->how.mode != MIGRATE_OFFLINE)
        json_object_set_new(t->record, "tpm_guard_extra", json_true());
    if (record_flag(t, "tpm_guarded", err) < 0)
        return -(int)err->code;
    return tpm_define_guard(dom, t->peer.conn, err);
}

/* libvirt refuses to migrate a VM that has snapshot metadata. */
static int remove_snapshots(virDomainPtr dom, struct err *err)
{
    LIBVIRT_LIST(virDomainSnapshot, roots, virDomainListAllSnapshots, dom,
                 VIR_DOMAIN_SNAPSHOT_LIST_ROOTS);
    for (int i = 0; i < roots.n; i++)
        if (virDomainSnapshotDelete(roots.items[i], VIR_DOMAIN_SNAPSHOT_DELETE_CHILDREN |
                                                        VIR_DOMAIN_SNAPSHOT_DELETE_METADATA_ONLY) <
            0)
            return libvirt_error(err, "cannot remove the snapshot metadata");
    return roots.n < 0 ? libvirt_error(err, "cannot list the snapshots") : 0;
}

static int begin(struct transfer *t, virDomainPtr dom, const struct host_pools *pools,
                 struct err *err)
{
    struct hv_seen here;
    if (libvirt_seen(dom, &here, err) < 0 || collect_nvram(t, dom, pools, err) < 0 ||
        collect_tpm(t, dom, pools, err) < 0 || collect_snapshots(t, dom, err) < 0 ||
        (is_ours(t, ITEM_CHECKPOINTS) && collect_checkpoints(t, dom, err) < 0) ||
        (is_ours(t, ITEM_MANAGED_SAVE) && state_has_managed_save(dom, true) &&
         collect_save(t, dom, err) < 0))
        return -(int)err->code;
    collect_autostart(t, &here);
    if (here.state == SKEIN__VM_STATE__VM_PAUSED) {
        if (paused_activate_disks(dom, err) < 0)
            return -(int)err->code;
        json_object_set_new(t->record, "paused", json_true());
    }
    if (json_object_size(t->record) == 0)
        return 0;
    const char *nvram = text_at(t->record, "nvram"), *save = text_at(t->record, "save");
    bool is_running = here.state == SKEIN__VM_STATE__VM_RUNNING;
    if (record_write(t, err) < 0 || (nvram != NULL && send_nvram(t, nvram, is_running, err) < 0) ||
        (save != NULL && !state_is_shared(pools, save) && send_save(t, dom, save, err) < 0))
        return -(int)err->code;
    if (text_at(t->record, "tpm") != NULL && guard_tpm(t, dom, err) < 0)
        return -(int)err->code;
    return json_object_get(t->record, "snapshots") != NULL ? remove_snapshots(dom, err) : 0;
}

int transfer_begin(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                   struct err *err)
{
    _cleanup_(transfer_done) struct transfer t = {.lv = lv, .move = move, .record = json_object()};
    _cleanup_(host_pools_done) struct host_pools pools = {.mounts = probe_mounts()};
    if (pools.mounts == NULL)
        return err_set(err, ERR_IO, "cannot read this host's mount table");
    if (transfer_check_none_pending(lv, move, err) < 0 ||
        edits_record_xml_before_migration(lv, dom, move, err) < 0)
        return -(int)err->code;
    if (begin(&t, dom, &pools, err) < 0)
        return err_wrap(err, "cannot transfer the state of VM \"%s\" to %s", move->vm, move->to);
    return backup_check_before_migration(lv, dom, err);
}

/* ---- after the migration ---- */

static int redefine_snapshots(const struct transfer *t, virDomainPtr dom, struct err *err)
{
    const json_t *current = json_object_get(t->record, "current_snapshot");
    JSON_EACH_AT (i, xml, json_object_get(t->record, "snapshots")) {
        unsigned flags = VIR_DOMAIN_SNAPSHOT_CREATE_REDEFINE;
        if (current != NULL && json_integer_value(current) == (json_int_t)i)
            flags |= VIR_DOMAIN_SNAPSHOT_CREATE_CURRENT;
        _cleanup_(freep) char *text = NULL;
        if (site_move_map_snapshot(t->move->arrived ? t->peer.conn : NULL, t->move,
                                   json_string_value(xml), &text, err) < 0)
            return -(int)err->code;
        virDomainSnapshotPtr snapshot = virDomainSnapshotCreateXML(dom, text, flags);
        if (snapshot == NULL)
            return libvirt_error(err, "cannot redefine a snapshot");
        virDomainSnapshotFree(snapshot);
    }
    return 0;
}

static int redefine_checkpoints(const struct transfer *t, virDomainPtr dom, struct err *err)
{
    JSON_EACH (xml, json_object_get(t->record, "checkpoints")) {
        virDomainCheckpointPtr checkpoint = virDomainCheckpointCreateXML(
            dom, json_string_value(xml), VIR_DOMAIN_CHECKPOINT_CREATE_REDEFINE);
        if (checkpoint == NULL)
            return libvirt_error(err, "cannot redefine a checkpoint");
        virDomainCheckpointFree(checkpoint);
    }
    return 0;
}

/* libvirt restores a copied image, but does not report it until the daemon restarts. Restoring the
 * VM paused and saving it again registers the image; the guest executes no instruction. If the VM
 * cannot start now, for lack of memory for example, the image stays valid as it is. */
static int register_save(struct transfer *t, virDomainPtr dom, struct err *err)
{
    int state, reason;
    if (virDomainGetState(dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "cannot read the VM's state");
    if (state == VIR_DOMAIN_SHUTOFF && virDomainHasManagedSaveImage(dom, 0) != 1) {
        int exists = host_file_exists(t->peer.conn, text_at(t->record, "save"), err);
        if (exists <= 0) /* a user has started the VM in the meantime */
            return exists;
        if (record_flag(t, "save_registering", err) < 0)
            return -(int)err->code;
        if (virDomainCreateWithFlags(dom, VIR_DOMAIN_START_PAUSED) < 0) {
            log_warn("VM \"%s\": %s has the managed save image, but cannot restore it now: %s",
                     t->move->vm, t->move->to, virGetLastErrorMessage());
            return virConnectIsAlive(t->peer.conn) == 1
                       ? 0
                       : err_set(err, ERR_UNAVAILABLE, "the connection to %s was lost",
                                 t->move->to);
        }
    } else if (state != VIR_DOMAIN_PAUSED || !json_path_is_true(t->record, "save_registering")) {
        return 0;
    }
    unsigned flags = json_path_is_true(t->record, "save_running") ? VIR_DOMAIN_SAVE_RUNNING
                                                                  : VIR_DOMAIN_SAVE_PAUSED;
    return virDomainManagedSave(dom, flags) < 0
               ? libvirt_error(err, "cannot recreate the VM's managed save image")
               : 0;
}

/* Without a persistent definition to replace it, the guard would outlive a transient VM. */
static int restore_transience(const struct transfer *t, virDomainPtr dom, struct err *err)
{
    if (!json_path_is_true(t->record, "tpm_guard_extra") || virDomainIsPersistent(dom) == 0)
        return 0;
    return tpm_undefine_guard(dom, err);
}

static int deliver(struct transfer *t, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    const json_t *autostart = json_object_get(t->record, "autostart");
    if (connect_peer(t, err) < 0 || libvirt_domain(t->peer.conn, t->move->uuid, &dom, err) < 0 ||
        restore_transience(t, dom, err) < 0 || redefine_checkpoints(t, dom, err) < 0 ||
        (!json_path_is_true(t->record, "drop_snapshots") && redefine_snapshots(t, dom, err) < 0))
        return -(int)err->code;
    if (autostart != NULL && virDomainSetAutostart(dom, json_is_true(autostart)) < 0)
        return libvirt_error(err, "cannot set autostart");
    struct err warning = {0}; /* resuming the VM also activates them */
    if (json_path_is_true(t->record, "paused") && paused_activate_disks(dom, &warning) < 0)
        log_warn("VM \"%s\" on %s: %s", t->move->vm, t->move->to, warning.msg);
    return text_at(t->record, "save") != NULL ? register_save(t, dom, err) : 0;
}

/* Old saved memory would corrupt the disks if it were ever restored, so it is deleted. The NVRAM
 * file is only recorded, because it may be on storage that is not known to be shared. */
static int clean_source(const struct transfer *t, virConnectPtr here, struct err *err)
{
    struct err ignored;
    const char *nvram = text_at(t->record, "nvram");
    if (nvram != NULL && access(nvram, F_OK) == 0)
        file_record_leftover(nvram, t->move->uuid, t->move->vm, FILE_KIND_NVRAM, &ignored);
    return json_path_is_true(t->record, "save_copied")
               ? host_file_delete(here, text_at(t->record, "save"), err)
               : 0;
}

/* A file that cannot be deleted now does no harm: an old save image blocks later migrations to
 * that host (STALE_STATE), and an old NVRAM file is replaced by them. */
static void clean_destination(struct transfer *t)
{
    static const struct {
        const char *flag, *path;
    } files[] = {{"save_copied", "save"}, {"nvram_created", "nvram"}};

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        struct err err = {0};
        const char *path = text_at(t->record, files[i].path);
        if (path != NULL && json_path_is_true(t->record, files[i].flag) &&
            (connect_peer(t, &err) < 0 || host_file_delete(t->peer.conn, path, &err) < 0))
            log_warn("VM \"%s\": cannot delete the unused copy of %s on %s: %s", t->move->vm, path,
                     t->move->to, err.msg);
    }
}

/* A guard that cannot be removed now is reported as an outdated definition (DEFINED_TWICE). */
static void remove_unused_guard(struct transfer *t)
{
    struct err err = {0};
    if (!json_path_is_true(t->record, "tpm_guarded"))
        return;
    if (connect_peer(t, &err) < 0 || tpm_remove_unused_guard(t->peer.conn, t->move->uuid, &err) < 0)
        log_warn("VM \"%s\": cannot remove its temporary definition on %s: %s", t->move->vm,
                 t->move->to, err.msg);
}

/* If the guest has shut down meanwhile, the guard would make it ambiguous where the VM is. */
void transfer_note_failure(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move)
{
    int state, reason;
    if (!has_record(lv, move->uuid))
        return;
    bool is_known = virDomainGetState(dom, &state, &reason, 0) == 0;
    bool has_stopped =
        is_known && state == VIR_DOMAIN_SHUTOFF && reason != VIR_DOMAIN_SHUTOFF_MIGRATED;
    if (move->how.mode == MIGRATE_OFFLINE || (move->persistent && !has_stopped))
        return;
    _cleanup_(freep) char *path = record_path(lv, move->uuid);
    _cleanup_(transfer_done) struct transfer t = {
        .lv = lv, .move = move, .record = json_load_file(path, 0, NULL)};
    remove_unused_guard(&t);
}

/* A running VM reports the loss itself (VmDetail.lost_items). A shut-off VM would start with a
 * blank TPM, so its migration stays open until an operator has seen the error. */
static int verify_tpm(const struct transfer *t, struct err *err)
{
    const char *path = text_at(t->record, "tpm");
    _cleanup_(freep) char *mounts = probe_mounts();
    if (path == NULL || !tpm_state_is_gone(or_empty(mounts), path))
        return 0;
    if (t->move->how.mode == MIGRATE_OFFLINE)
        return err_set_cause(
            err, ERR_IO, "TPM",
            "the TPM state in %s is gone; restore it from a backup before you start the VM", path);
    log_warn("VM \"%s\": the TPM state in %s is gone after the migration", t->move->vm, path);
    return 0;
}

static int revert(struct transfer *t, virConnectPtr here, struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_domain(here, t->move->uuid, &dom, err) < 0 || redefine_snapshots(t, dom, err) < 0)
        return -(int)err->code;
    remove_unused_guard(t);
    clean_destination(t);
    return 0;
}

static int finish(struct transfer *t, const char *path, struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (file_read(path, RECORD_BYTES_MAX, &text, &len, err) < 0 ||
        libvirt_begin(t->lv, &call, err) < 0)
        return -(int)err->code;
    t->record = json_loadb(text, len, 0, NULL);
    if (!json_is_object(t->record))
        return err_set(err, ERR_INVALID, "the state transfer record is damaged");
    if (t->move->arrived ? deliver(t, err) < 0 || clean_source(t, call.conn, err) < 0
                         : revert(t, call.conn, err) < 0)
        return -(int)err->code;
    if (verify_tpm(t, err) < 0)
        return -(int)err->code;
    return unlink(path) < 0 ? err_set(err, ERR_IO, "cannot delete the state transfer record: %s",
                                      strerror(errno))
                            : 0;
}

int libvirt_transfer(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    _cleanup_(transfer_done) struct transfer t = {.lv = (struct libvirt *)hv, .move = move};
    if (edits_apply_xml_edit_on_destination(t.lv, move, err) < 0 ||
        overlay_end_move(t.lv, move, err) < 0)
        return -(int)err->code;
    if (!has_record(t.lv, move->uuid))
        return 0;
    _cleanup_(freep) char *path = record_path(t.lv, move->uuid);
    if (libvirt_check_name("host", move->to, "", err) < 0 || finish(&t, path, err) < 0)
        return err_wrap(err, "the VM's state is kept in %s", path);
    return 0;
}
