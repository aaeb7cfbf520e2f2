/* check.c - what is checked before a move at the source, for the agents and for people. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/core/model/judge.h"
#include "agent/core/storage/disk_check.h"
#include "agent/io/config/libvirt_conf.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/fit.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/defects.h"
#include "planner/core/model/manager.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/clock.h"
#include "proto/codec.h"
#include "tls/pki/pki.h"

/* ---- pre-check, at the source: errors begin with the doctor's code ---- */

static int check_tls(const char *end, struct err *err)
{
    char directory[256], path[512];
    msec from, to, now = clock_wall();
    libvirt_migration_pki(LIBVIRT_CONF_DIRECTORY, LIBVIRT_PKI_DIRECTORY, directory,
                          sizeof directory);
    const char *const files[] = {"ca-cert.pem", "-key.pem", "-cert.pem"};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        snprintf(path, sizeof path, "%s/%s%s", directory, i > 0 ? end : "", files[i]);
        if (access(path, R_OK) < 0)
            return err_set(err, ERR_TLS,
                           "cannot read %s (%s), which QEMU needs for a migration over TLS", path,
                           strerror(errno));
    }
    if (pki_certificate_life(path, &from, &to, err) < 0)
        return -(int)err->code;
    if (now < from || now >= to) /* a new one may be on its way */
        return err_set(err, ERR_UNAVAILABLE, "QEMU's certificate %s %s", path,
                       now < from ? "is not valid yet" : "has expired");
    return 0;
}

int libvirt_check_transport(const struct hv_move *move, const Skein__HostCapability *host,
                            const char *end, struct err *err)
{
    if (!move->how.plain && check_tls(end, err) < 0)
        return err_wrap(err, "NO_TLS");
    const char *address = strcmp(end, "client") == 0 ? move->migration_address : NULL;
    return move->how.rdma ? judge_rdma("both hosts", host, address, err) : 0;
}

/* RDMA locks the guest's memory, which libvirt allows only up to the VM's hard limit. */
static int check_rdma(const struct subject *subject, const struct hv_move *move, struct err *err)
{
    if (move->how.rdma && strstr(subject->text, "<hard_limit ") == NULL)
        return err_set_cause(err, ERR_INCOMPATIBLE, "NO_RDMA",
                             "NO_RDMA: VM \"%s\" has no hard memory limit; set one well above its "
                             "memory size (virsh memtune --hard-limit)",
                             move->vm);
    return 0;
}

static int check_devices(const Skein__VmDetail *vm, struct err *err)
{
    for (size_t i = 0; i < vm->n_devices; i++)
        if (!vm->devices[i]->migratable)
            return err_set_cause(
                err, ERR_INCOMPATIBLE, "DEVICE",
                "DEVICE: VM \"%s\" has a device that cannot be migrated (%s); detach "
                "it (virsh detach-device)",
                vm->name, vm->devices[i]->type);
    return 0;
}

/* A job ends by itself, so the migration is tried again later. All else is final. */
static enum err_code refusal_error(enum fit_code code)
{
    bool job = code == FIT_BLOCK_JOB || code == FIT_BACKUP || code == FIT_JOB_RUNS;
    return job ? ERR_CONFLICT : ERR_INCOMPATIBLE;
}

static int check_blockers(const Skein__VmDetail *vm, const struct hv_move *move, struct err *err)
{
    struct blocker b;
    for (size_t i = 0; i < vm->n_blockers; i++) {
        enum fit_code code = fit_blocker_code(vm->blockers[i]);
        if (inventory_lifts(move->how.accepted, code))
            continue;
        blocker_read_vm(vm->blockers[i], vm->name, vm->uuid, &b);
        return err_set_cause(err, refusal_error(code), fit_code_name(code),
                             "%s: VM \"%s\" cannot be migrated: %s; %s", fit_code_name(code),
                             vm->name, b.said,
                             b.remedy[0] != '\0' ? b.remedy : refusal_get(code)->remedy);
    }
    return 0;
}

/* Does the move copy this disk, which is on this host only? */
static bool is_copied(const struct hv_move *move, const struct domain_disk *disk)
{
    const char *disks = move->how.disks;
    return move->how.storage != MIGRATE_STORAGE_NONE && disk->target != NULL && !disk->readonly &&
           !disk->medium && !disk->shareable &&
           (disks[0] == '\0' || list_has_word(disks, ',', disk->target));
}

static const char *local_disk_remedy(const struct domain_xml *d)
{
    if (d->active)
        return "move the disk to a shared pool (skein migrate --storage), or copy it (skein "
               "migrate --copy-storage)";
    return "copy the disk (skein migrate --copy-storage)";
}

static const char *lock_remedy(const struct domain_disk *disk)
{
    return disk->device != NULL && disk->device->shared
               ? DEVICE_LOCK_REMEDY ", or run: " STORAGE_COMMAND_UNLOCKED
               : "allow disks without locks (" STORAGE_COMMAND_UNLOCKED
                 "), or add a lease to the VM";
}

static int check_disks(const struct domain_xml *d, const struct host_pools *pools,
                       const struct hv_move *move, struct err *err)
{
    for (size_t i = 0; i < d->n_disks; i++) {
        const struct domain_disk *disk = &d->disks[i];
        const char *target = disk->target != NULL ? disk->target : "?";
        char name[CODEC_NAME_MAX + 1];
        bool shared;
        host_disk_place(pools, disk, name, sizeof name, &shared);
        if (!shared && (disk->medium || is_copied(move, disk))) /* each end locks its own */
            continue;
        if (!shared)
            return err_set_cause(err, ERR_INCOMPATIBLE, "LOCAL_DISK",
                                 "LOCAL_DISK: disk %s of VM \"%s\" (%s) is on this host only; %s",
                                 target, d->vm->name, host_get_disk_image_display_name(disk, name),
                                 local_disk_remedy(d));
        if (host_disk_unnamed(disk))
            return err_set_cause(err, ERR_INCOMPATIBLE, "DEVICE_UNNAMED",
                                 "DEVICE_UNNAMED: disk %s of VM \"%s\" (%s) is on a shared device "
                                 "that has no unique identifier: %s; %s",
                                 target, d->vm->name, host_get_disk_image_display_name(disk, name),
                                 disk->device->why, DEVICE_NAME_REMEDY);
        if (!host_disk_locked(d, disk) && !move->unlocked)
            return err_set_cause(err, ERR_INCOMPATIBLE, "NO_DISK_LOCK",
                                 "NO_DISK_LOCK: no lock guards disk %s of VM \"%s\" (%s), so a "
                                 "second copy of the VM could write to the disk: %s",
                                 target, d->vm->name, host_get_disk_image_display_name(disk, name),
                                 lock_remedy(disk));
    }
    return 0;
}

static int check_definition(const struct subject *subject, const struct hv_move *move,
                            struct err *err)
{
    const char *manager = subject->d.vm->manager;
    if (manager != NULL)
        return err_set_cause(err, ERR_INCOMPATIBLE, "MANAGED",
                             "MANAGED: VM \"%s\" is managed by %s; %s", subject->d.vm->name,
                             manager, manager_remedy(manager));
    int rc = subject->d.active ? check_devices(subject->d.vm, err) : 0;
    if (rc == 0)
        rc = check_blockers(subject->d.vm, move, err);
    return rc == 0 ? check_disks(&subject->d, &subject->pools, move, err) : rc;
}

int libvirt_check_mirror(virDomainPtr dom, const struct hv_move *move, struct err *err)
{
    int state, reason;
    if (!move->loses_writes)
        return 0;
    if (virDomainGetState(dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "cannot read the VM's state");
    if (state != VIR_DOMAIN_RUNNING)
        return 0;
    const struct defect *defect = defect_get(QEMU_MIRROR_LOSES_WRITES);
    return err_set_cause(err, ERR_INCOMPATIBLE, "VERSION_DEFECT",
                         "VERSION_DEFECT: VM \"%s\" is running, and with its QEMU %s; %s", move->vm,
                         defect->effect, defect->response);
}

int libvirt_copied_disks(const struct subject *s, const struct hv_move *move,
                         struct libvirt_disks *ret, struct err *err)
{
    const struct domain_xml *d = &s->d;
    char name[CODEC_NAME_MAX + 1];
    size_t named = move->how.disks[0] != '\0';
    for (const char *c = move->how.disks; *c != '\0'; c++)
        named += *c == ',';
    for (size_t i = 0; i < d->n_disks; i++) {
        bool shared;
        host_disk_place(&s->pools, &d->disks[i], name, sizeof name, &shared);
        if (!shared && is_copied(move, &d->disks[i]))
            strings_add(&ret->targets, &ret->n, d->disks[i].target);
    }
    if (ret->n < named)
        return err_set(err, ERR_INVALID,
                       "the disk list \"%s\" must contain only local disks of VM \"%s\"",
                       move->how.disks, move->vm);
    if (ret->n == 0 && !disk_copy_has_read_only_files(d->vm, &move->how))
        return err_set(err, ERR_INVALID, "VM \"%s\" has no local disk; leave out --copy-storage",
                       move->vm);
    return 0;
}

void libvirt_disks_done(struct libvirt_disks *d)
{
    texts_free(d->targets, d->n);
}

static const char *job_label(const struct hv_seen *seen)
{
    return seen->job_name[0] != '\0' ? seen->job_name : "migration";
}

static int check_leaving(virDomainPtr dom, const struct hv_move *move, struct err *err)
{
    struct hv_seen seen;
    if (libvirt_seen(dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.job)
        return err_set_cause(err, ERR_CONFLICT, "JOB_RUNS",
                             "JOB_RUNS: a %s job is running on VM \"%s\"", job_label(&seen),
                             move->vm);
    bool live = seen.state == SKEIN__VM_STATE__VM_RUNNING || hv_paused_by_user(&seen);
    if (!live && !(seen.state == SKEIN__VM_STATE__VM_STOPPED && seen.persistent))
        return err_set_cause(err, ERR_CONFLICT, "VM_NOT_RUNNING",
                             "VM_NOT_RUNNING: VM \"%s\" is not running (%s)", move->vm,
                             seen.reason);
    return 0;
}

/* The first of what forbids it, as an error. A libvirt there that cannot be asked now may be back
 * in a moment; one that we are not to trust is not. */
static int check_both(struct libvirt *lv, virDomainPtr dom, const struct subject *subject,
                      const struct hv_move *move, struct err *err)
{
    struct hv_findings found = {0};
    if (libvirt_compare(lv, dom, subject, move, &found, err) < 0) {
        if (err->code == ERR_HYPERVISOR || err->code == ERR_UNSUPPORTED)
            err->code = ERR_UNAVAILABLE;
        return -(int)err->code;
    }
    for (size_t i = 0; i < found.n; i++)
        if (!found.items[i].advice)
            return err_set_cause(err, refusal_error(fit_code_from_name(found.items[i].code)),
                                 found.items[i].code, "%s: %s; %s", found.items[i].code,
                                 found.items[i].evidence, found.items[i].remedy);
    return 0;
}

int libvirt_precheck(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(subject_done) struct subject subject = {0};
    if (libvirt_check_name("host", move->to, "", err) < 0 ||
        libvirt_begin_domain(hv, move->uuid, &call, err) < 0 ||
        check_leaving(call.dom, move, err) < 0 || transfer_check_none_pending(lv, move, err) < 0 ||
        subject_read(call.dom, &subject, err) < 0 || check_rdma(&subject, move, err) < 0 ||
        check_definition(&subject, move, err) < 0 || disks_precheck(&subject, move, err) < 0 ||
        libvirt_check_transport(move, subject.host, "client", err) < 0)
        return -(int)err->code;
    return check_both(lv, call.dom, &subject, move, err);
}

/* ---- all that is in the way, for people ---- */

static void examine_state(virDomainPtr dom, struct hv_findings *f)
{
    struct hv_seen seen;
    struct err err = {0};
    if (libvirt_seen(dom, &seen, &err) < 0) {
        finding_add(f, "UNKNOWN_VM_STATE", "check the log of libvirtd", "%s", err.msg);
        return;
    }
    if (seen.job)
        finding_add(f, "JOB_RUNS", NULL, "a %s job is running on the VM", job_label(&seen));
    if (seen.state != SKEIN__VM_STATE__VM_RUNNING && seen.state != SKEIN__VM_STATE__VM_STOPPED &&
        !hv_paused_by_user(&seen))
        finding_add(f, "VM_NOT_RUNNING", "fix the cause and resume the VM, or shut it down",
                    "the VM is paused, and no user requested the pause (%s)", seen.reason);
    if (virDomainListAllCheckpoints(dom, NULL, 0) > 0)
        finding_advise(f, "CHECKPOINTS", NULL,
                       "the VM has checkpoints, which are kept by a migration but lost if a disk "
                       "moves to another pool");
}

static void examine_disk(const struct hv_move *move, const struct domain_xml *d,
                         const struct domain_disk *disk, const struct host_pools *pools,
                         struct hv_findings *f)
{
    char name[CODEC_NAME_MAX + 1];
    bool shared;
    const char *target = disk->target != NULL ? disk->target : "?";
    host_disk_place(pools, disk, name, sizeof name, &shared);
    if (!shared && disk->medium)
        return; /* a medium that the other host has, too, or lacks: the judge says it */
    if (!shared)
        finding_add(f, "LOCAL_DISK", local_disk_remedy(d), "disk %s (%s) is on this host only",
                    target, host_get_disk_image_display_name(disk, name));
    else if (!host_disk_locked(d, disk) && !move->unlocked)
        finding_add(
            f, "NO_DISK_LOCK", lock_remedy(disk),
            "no lock guards disk %s (%s), so a second copy of the VM could write to the disk",
            target, host_get_disk_image_display_name(disk, name));
    if (host_disk_unnamed(disk))
        finding_add(f, "DEVICE_UNNAMED", DEVICE_NAME_REMEDY,
                    "disk %s (%s) is on a shared device that has no unique identifier: %s", target,
                    host_get_disk_image_display_name(disk, name), disk->device->why);
}

/* It is shut off, and its definition can go; people want to know what comes when it is started. */
static void examine_later(const struct subject *subject, struct hv_findings *f)
{
    const Skein__VmDetail *vm = subject->d.vm;
    struct blocker b;
    for (size_t i = 0; i < subject->d.n_later; i++) {
        blocker_read_vm(subject->d.later[i], vm->name, vm->uuid, &b);
        finding_advise(f, b.code[0] != '\0' ? b.code : "BLOCKED",
                       b.remedy[0] != '\0' ? b.remedy : "remove that",
                       "the VM can be migrated offline, but not while it is running: %s", b.said);
    }
    for (size_t i = 0; i < vm->n_devices; i++)
        if (!vm->devices[i]->migratable)
            finding_advise(f, "DEVICE", "detach it (virsh detach-device --config)",
                           "the VM has a host device (%s), so it can be migrated offline, but not "
                           "while it is running",
                           vm->devices[i]->type);
}

static void examine_definition(const struct hv_move *move, const struct subject *subject,
                               struct hv_findings *f)
{
    const Skein__VmDetail *vm = subject->d.vm;
    struct blocker b;
    if (vm->manager != NULL)
        finding_add(f, "MANAGED", manager_remedy(vm->manager),
                    "the VM is managed by %s, which would not notice a migration by Skein",
                    vm->manager);
    if (!subject->d.active)
        examine_later(subject, f);
    for (size_t i = 0; subject->d.active && i < vm->n_devices; i++)
        if (!vm->devices[i]->migratable)
            finding_add(f, "DEVICE", "detach it (virsh detach-device)",
                        "the VM has a device that cannot be migrated: %s", vm->devices[i]->type);
    for (size_t i = 0; i < vm->n_blockers; i++) {
        blocker_read_vm(vm->blockers[i], vm->name, vm->uuid, &b);
        finding_add(f, b.code[0] != '\0' ? b.code : "BLOCKED",
                    b.remedy[0] != '\0' ? b.remedy : "remove that", "%s", b.said);
    }
    for (size_t i = 0; i < subject->d.n_disks; i++)
        examine_disk(move, &subject->d, &subject->d.disks[i], &subject->pools, f);
}

static void examine_way_of_files(const struct libvirt *lv, const struct subject *s,
                                 const struct hv_move *move, struct hv_findings *f)
{
    static const struct migration_choice full_copy = {.storage = MIGRATE_STORAGE_ALL};
    struct err closed;
    bool sends_files = false;
    for (size_t i = 0; i < s->d.vm->n_disks; i++)
        sends_files |= disk_is_copied(s->d.vm->disks[i], &full_copy);
    if (!sends_files || libvirt_peer_check_for_files(lv, move, &closed) == 0)
        return;
    finding_advise(f, "PORTS_CLOSED",
                   "open port " LIBVIRT_TLS_PORT " of the destination on the migration network",
                   "local disks would go to the host name %s instead of the migration network, "
                   "because %s",
                   move->to, closed.msg);
}

int libvirt_examine(struct hypervisor *hv, const struct hv_move *move, struct hv_findings *ret,
                    struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    struct err refused = {0};
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_dom_ virDomainPtr dom = NULL;
    _cleanup_(subject_done) struct subject subject = {0};
    if (libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    if (move->uuid[0] == '\0') {
        libvirt_examine_host(call.conn, lv->sensors, ret);
        return 0;
    }
    if (libvirt_check_name("host", move->to, "", err) < 0 ||
        libvirt_domain(call.conn, move->uuid, &dom, err) < 0)
        return -(int)err->code;
    examine_state(dom, ret);
    if (subject_read(dom, &subject, err) < 0)
        return -(int)err->code;
    examine_definition(move, &subject, ret);
    disks_examine(&subject, ret);
    if (check_tls("client", &refused) < 0)
        finding_add(ret, "NO_TLS", NULL, "%s", refused.msg);
    if (libvirt_compare(lv, dom, &subject, move, ret, &refused) < 0) {
        bool distrust = refused.code == ERR_TLS || refused.code == ERR_DENIED ||
                        strcmp(refused.cause, CAUSE_PERMISSION) == 0;
        _cleanup_(freep) char *remedy = xasprintf(
            "let port " LIBVIRT_TLS_PORT
            " through the firewalls; if libvirt is not listening on the destination, run: %s",
            libvirt_daemons(libvirt_find_kind(""))->listen);
        finding_add(ret, distrust ? "PEER_CERTIFICATE" : "OUT_OF_REACH",
                    distrust ? "run skein doctor on both hosts to check their certificates and "
                               "tls_allowed_dn_list"
                             : remedy,
                    "%s", refused.msg);
        return 0;
    }
    examine_way_of_files(lv, &subject, move, ret);
    return 0;
}
