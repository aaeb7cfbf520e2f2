/* start.c - describes and starts a VM, and removes a copy that belongs to another host. */
#include <unistd.h>

#include "agent/io/config/host_security.h"
#include "agent/io/definition/state.h"
#include "agent/io/hypervisor/start_gate.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/arrival.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/storage/rbd.h"
#include "agent/io/libvirt/vm/autostart.h"
#include "agent/io/libvirt/vm/gate_probe.h"
#include "agent/io/libvirt/vm/kept_metadata.h"
#include "agent/io/libvirt/vm/late_copy.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/base/console_password.h"
#include "proto/base/log.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

static int check_shared_disk(const struct host_pools *pools, const struct domain_xml *d,
                             struct domain_disk *disk, struct err *err)
{
    char name[CODEC_NAME_MAX + 1];
    bool shared;
    if (disk->kind != DISK_FILE || disk->path == NULL || disk->readonly || disk->transient)
        return 0;
    disk->real = host_follow(pools, disk->path);
    host_disk_place(pools, disk, name, sizeof name, &shared);
    if (shared)
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                         "disk %s of VM %s is not on shared storage on this host; mount the "
                         "storage if it is shared, or move the disk",
                         disk->path, d->vm->name);
}

/* libvirt creates missing NVRAM and TPM state silently, and a local file with the name of a shared
 * disk holds other data. */
static int check_restart(virConnectPtr conn, const char *text, inventory_set accepted,
                         struct domain_xml *d, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    _cleanup_(freep) char *nvram = state_nvram_path(text);
    const char *const files[] = {d->tpm, inventory_has(accepted, ITEM_NVRAM) ? NULL : nvram};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        if (files[i] != NULL && access(files[i], F_OK) != 0)
            return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                                 "this host cannot access the %s of VM %s (%s), and Skein does not "
                                 "start a VM with blank state; mount the storage",
                                 files[i] == nvram ? "NVRAM" : "TPM state", d->vm->name, files[i]);
    int rc = host_pools_read(conn, &pools, err);
    for (size_t i = 0; i < d->n_disks && rc == 0; i++)
        rc = check_shared_disk(&pools, d, &d->disks[i], err);
    return rc;
}

static int describe(virConnectPtr conn, const struct hv_job *job, struct hv_result *ret)
{
    struct err *err = &ret->err;
    _cleanup_dom_ virDomainPtr dom = NULL;
    _cleanup_(freep) char *defined = NULL;
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    if (libvirt_look_on(conn, job->move.uuid, &ret->seen, err) < 0)
        return -(int)err->code;
    if (job->definition == NULL) {
        if (libvirt_domain(conn, job->move.uuid, &dom, err) < 0)
            return -(int)err->code;
        defined = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
        if (defined == NULL)
            return libvirt_error(err, "reading the definition of VM %s", job->move.vm);
    }
    const char *text = defined != NULL ? defined : job->definition;
    if (domain_xml_parse(text, &d, err) < 0 ||
        (job->move.restarts && defined == NULL &&
         check_restart(conn, text, job->move.how.accepted, &d, err) < 0))
        return -(int)err->code;
    ret->vm = TAKE_PTR(d.vm);
    return 0;
}

/* libvirt refuses a definition whose UUID it knows under another name. That happens if the VM has
 * left a definition on this host, and was renamed later. */
static int rename_old_definition(virConnectPtr conn, const struct hv_job *job, struct err *err)
{
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_dom_ virDomainPtr old = virDomainLookupByUUIDString(conn, job->move.uuid);
    if (old == NULL)
        return 0;
    /* The name in the definition is signed, unlike the one in the plan. */
    if (domain_xml_parse(job->definition, &d, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *name = text_label(virDomainGetName(old), CODEC_NAME_MAX);
    if (strcmp(name, d.vm->name) != 0 && virDomainRename(old, d.vm->name, 0) < 0)
        return libvirt_error(err, "renaming the old definition of VM %s", d.vm->name);
    return 0;
}

static int define(virConnectPtr conn, const struct hv_job *job, virDomainPtr *ret, struct err *err)
{
    _cleanup_(freep) char *text = job->move.console_password ? console_password_add(job->definition)
                                                             : xstrdup(job->definition);
    if (text == NULL)
        return err_set(err, ERR_IO, "cannot generate a console password for VM %s", job->move.vm);
    if (job->move.restarts && rename_old_definition(conn, job, err) < 0)
        return -(int)err->code;
    *ret = virDomainDefineXML(conn, text);
    return *ret != NULL ? 0 : libvirt_error(err, "defining VM %s", job->move.vm);
}

static int start(struct libvirt *lv, virConnectPtr conn, const struct hv_job *job, struct err *err)
{
    const struct hv_move *move = &job->move;
    _cleanup_dom_ virDomainPtr dom = NULL;
    if ((job->definition != NULL ? define(conn, job, &dom, err)
                                 : libvirt_domain(conn, move->uuid, &dom, err)) < 0)
        return -(int)err->code;
    if (overlay_prepare_start(lv, conn, move->uuid, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (job->definition == NULL) /* otherwise libvirt_start() has done it */
        arrival_prepare(lv, &(struct arrival){.definition = text});
    if (move->restarts && text != NULL && virDomainIsActive(dom) == 0)
        rbd_evict_old_clients(conn, move->vm, text);
    if (job->definition != NULL && lv->state_dir != NULL)
        start_gate_note_return(lv->state_dir, virDomainGetName(dom), move->uuid);
    /* Memory that was saved during an earlier stay on this host does not match the disks. */
    unsigned flags = job->definition != NULL && move->restarts ? VIR_DOMAIN_START_FORCE_BOOT : 0;
    if (virDomainCreateWithFlags(dom, flags) < 0)
        return libvirt_error(err, "starting VM %s", move->vm);
    if (move->autostart && virDomainSetAutostart(dom, 1) < 0)
        return libvirt_error(err, "setting the autostart flag of VM %s", move->vm);
    return 0;
}

static bool may_forget(enum hv_forget what, const struct hv_seen *seen)
{
    /* If the crashed guest has a job, libvirt is still writing the core dump, so wait. */
    if (what == HV_FORGET_PANIC)
        return seen->state == SKEIN__VM_STATE__VM_CRASHED && !seen->job;
    if (what == HV_FORGET_MIGRATION)
        return strcmp(seen->reason, HV_REASON_MIGRATING) == 0 ||
               strcmp(seen->reason, HV_REASON_POSTCOPY) == 0 ||
               strcmp(seen->reason, HV_REASON_POSTCOPY_FAILED) == 0;
    return what == HV_FORGET_COPY || seen->state == SKEIN__VM_STATE__VM_STOPPED;
}

/* An image in a shared save directory may have been written by the VM's new host. */
static bool has_shared_save_image(virDomainPtr dom)
{
    _cleanup_(host_pools_done) struct host_pools pools = {.mounts = probe_mounts()};
    _cleanup_(freep) char *path = state_save_path(dom);
    return access(path, F_OK) == 0 && (pools.mounts == NULL || state_is_shared(&pools, path));
}

/* Local saved memory is deleted, because restoring it would corrupt the disks that the VM has
 * written to since. */
static int undefine_obsolete(const struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                             struct err *err)
{
    const unsigned flags = VIR_DOMAIN_UNDEFINE_MANAGED_SAVE | VIR_DOMAIN_UNDEFINE_KEEP_NVRAM |
                           VIR_DOMAIN_UNDEFINE_KEEP_TPM | VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA |
                           VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA;
    if (has_shared_save_image(dom))
        return err_set(
            err, ERR_UNAVAILABLE,
            "the definition is kept while the shared save directory has an image of the VM");
    if (kept_metadata_save(lv, dom, move, err) < 0)
        return -(int)err->code;
    if (virDomainUndefineFlags(dom, flags) < 0)
        return libvirt_error(err, "removing the obsolete definition of VM %s", move->vm);
    return 0;
}

static int forget(const struct libvirt *lv, virConnectPtr conn, const struct hv_move *move,
                  struct err *err)
{
    _cleanup_dom_ virDomainPtr dom = virDomainLookupByUUIDString(conn, move->uuid);
    if (dom == NULL)
        return virGetLastErrorCode() == VIR_ERR_NO_DOMAIN ? 0
                                                          : libvirt_error(err, "VM %s", move->vm);
    if (move->forget == HV_FORGET_LATE_COPY)
        return late_copy_stop(lv, dom, move, late_copy_read_facts(dom, move->uuid), err);
    struct hv_seen seen;
    if (libvirt_seen(dom, &seen, err) < 0)
        return -(int)err->code;
    bool active = seen.state != SKEIN__VM_STATE__VM_STOPPED;
    bool undefines = move->forget == HV_FORGET_DEFINITION || move->forget == HV_FORGET_COPY;
    if (!may_forget(move->forget, &seen))
        return err_set(err, ERR_CONFLICT, "VM %s has changed its state", move->vm);
    if (active && virDomainDestroy(dom) < 0)
        return libvirt_error(err, "stopping the obsolete copy of VM %s", move->vm);
    if (!seen.persistent || !undefines)
        return 0;
    if (!active)
        return undefine_obsolete(lv, dom, move, err);
    /* The stop must be audited in any case. If the definition remains, a later job reports why. */
    undefine_obsolete(lv, dom, move, &(struct err){0});
    return 0;
}

/* A second reload during the first would save a disturbed order of the firewall rules. */
static pthread_mutex_t gate_lock = PTHREAD_MUTEX_INITIALIZER;

/* No VM's protection depends on this gate, so it is removed if it would keep VMs from starting. A
 * gate that only guards the next boot needs no reload of libvirt. */
static int install_optional_gate(struct libvirt *lv, bool at_once, struct err *err)
{
    int rc = gate_probe_check_not_denied(err);
    if (rc == 0)
        rc = host_security_check_hooks("", err);
    if (rc == 0)
        rc = start_gate_install(lv->state_dir, at_once, err);
    if (rc == 0)
        rc = gate_probe_verify(lv, false, err);
    if (rc == -ERR_INCOMPATIBLE) {
        start_gate_uninstall(&(struct err){0});
        start_gate_forget_departures(lv->state_dir);
    }
    return rc;
}

static int store_gate(struct libvirt *lv, const struct hv_job *job, struct err *err)
{
    if (start_gate_store(lv->state_dir, job->definition, job->boot_guarded, err) < 0)
        return -(int)err->code;
    if (!start_gate_is_needed(lv->state_dir)) {
        gate_probe_forget(lv);
        return 0;
    }
    if (job->definition == NULL)
        return install_optional_gate(lv, false, err);
    /* An installed gate stays, because VMs may already depend on it. */
    if (!file_exists(START_GATE_HOOK) && host_security_check_hooks("", err) < 0)
        return -(int)err->code;
    if (start_gate_install(lv->state_dir, true, err) < 0)
        return -(int)err->code;
    return gate_probe_verify(lv, true, err);
}

static int update_gate(struct libvirt *lv, const struct hv_job *job, struct err *err)
{
    struct err flags;
    pthread_mutex_lock(&gate_lock);
    int rc = store_gate(lv, job, err);
    pthread_mutex_unlock(&gate_lock);
    bool is_denied = rc == -ERR_INCOMPATIBLE && !file_exists(START_GATE_HOOK);
    /* Any other failure leaves it open whether the gate works. */
    if ((rc == 0 || is_denied) && autostart_stand_in_for_gate(lv, is_denied, &flags) < 0)
        log_warn("%s", flags.msg);
    return rc;
}

static bool can_have_gate(struct libvirt *lv)
{
    return libvirt_is_local(lv) && strstr(lv->uri, "/system") != NULL && lv->state_dir != NULL;
}

static int install_gate_for_move(struct libvirt *lv, struct err *err)
{
    _cleanup_(freep) char *protected = start_gate_path(lv->state_dir, "", START_GATE_PROTECTED);
    if (file_exists(protected) || start_gate_is_loaded(lv->state_dir))
        return 0;
    if (gate_probe_check_not_denied(err) == 0) /* a known denial is not probed again */
        gate_probe_forget(lv);
    int rc = install_optional_gate(lv, true, err);
    /* Only the second failure of a probe removes a gate that libvirt cannot run. */
    return rc == -ERR_UNAVAILABLE ? install_optional_gate(lv, false, err) : rc;
}

void libvirt_guard_overlays(struct libvirt *lv, const struct hv_move *move)
{
    struct err err = {0};
    if (!can_have_gate(lv))
        return;
    pthread_mutex_lock(&gate_lock);
    if (start_gate_expect_boot(lv->state_dir, &err) < 0 || install_gate_for_move(lv, &err) < 0)
        log_warn("the start gate cannot guard the disks of VM %s: %s", move->vm, err.msg);
    pthread_mutex_unlock(&gate_lock);
}

void libvirt_guard_departed_name(struct libvirt *lv, const struct hv_move *move)
{
    struct err err = {0};
    if (!can_have_gate(lv))
        return;
    pthread_mutex_lock(&gate_lock);
    if (start_gate_record_departure(lv->state_dir, move->vm, move->uuid, &err) < 0 ||
        install_gate_for_move(lv, &err) < 0)
        log_warn("the start gate cannot refuse a second VM %s on this host: %s", move->vm, err.msg);
    pthread_mutex_unlock(&gate_lock);
}

int libvirt_gate(struct hypervisor *hv, const struct hv_job *job, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    if (can_have_gate(lv))
        return update_gate(lv, job, err);
    return job->definition == NULL
               ? 0
               : err_set(err, ERR_UNSUPPORTED,
                         "the start gate needs qemu:///system, but the agent uses %s", lv->uri);
}

int libvirt_start(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin((struct libvirt *)hv, &call, &ret->err) < 0)
        return -(int)ret->err.code;
    /* Prepare first, because the check of the definition looks up its volumes. */
    arrival_prepare((struct libvirt *)hv, &(struct arrival){.definition = job->definition});
    if (job->definition != NULL && !job->move.privileged &&
        libvirt_reject_host_privileged_xml(call.conn, job->move.vm, job->definition, &ret->err) < 0)
        return -(int)ret->err.code;
    if (job->kind == HV_DESCRIBE)
        return describe(call.conn, job, ret);
    return job->kind == HV_START ? start((struct libvirt *)hv, call.conn, job, &ret->err)
                                 : forget((struct libvirt *)hv, call.conn, &job->move, &ret->err);
}
