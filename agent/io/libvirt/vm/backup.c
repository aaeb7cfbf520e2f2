#include "agent/io/libvirt/vm/backup.h"

#include "agent/io/definition/xml_backup.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/fit.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/codec.h"
#include "proto/local_hold.h"

/* The remedies never suggest changing the VM, because the backup script may still be running. */
#define REMEDY "wait for the backup to finish (if none is running, see skein vm hold --help)"

static char *hold_evidence(const struct backup_xml *b)
{
    char until[TIME_TEXT_SIZE] = "its release";
    if (b->hold_until < TIME_MAX)
        time_format(b->hold_until, until);
    return xasprintf(LOCAL_HOLD_EVIDENCE "%s (%s)", until,
                     b->hold_reason != NULL ? b->hold_reason : "backup");
}

/* Describes the sign that a backup is running, or returns NULL. The caller frees the text.
 * The overlay of a libvirt snapshot counts too, because a backup server can read the backing file
 * from shared storage without any trace on this host. */
static char *find_evidence(const char *text)
{
    _cleanup_(backup_xml_done) struct backup_xml b = {0};
    struct err ignored; /* an unparsable definition already blocks the migration */
    if (backup_xml_parse_hold_and_overlays(text, clock_wall(), overlay_is_recorded, &b, &ignored) <
        0)
        return NULL;
    if (b.is_held)
        return hold_evidence(&b);
    if (b.overlaid_disk == NULL)
        return NULL;
    return xasprintf("disk %.32s got an overlay while the VM was running, so a backup may be "
                     "copying its backing file",
                     b.overlaid_disk);
}

void backup_add_migration_blocker(const char *text, Skein__VmDetail *vm)
{
    if (vm->manager != NULL) /* another manager's VM is not checked for backups */
        return;
    _cleanup_(freep) char *evidence = find_evidence(text);
    if (evidence != NULL)
        xml_add_blocker(vm, "BACKUP", REMEDY, "%s", evidence);
}

void backup_record_overlays(virDomainPtr dom, const char *text)
{
    _cleanup_(freep) char *element = NULL;
    _cleanup_(freep) char *persistent = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    virDomainJobInfo job;
    struct err err = {0};
    if (persistent == NULL ||
        !backup_xml_update_record(text, persistent, clock_wall(), overlay_is_recorded, &element))
        return;
    if (virDomainIsPersistent(dom) <= 0)
        return;
    /* The change would wait up to 30 s for a migration or a save to end. */
    if (virDomainGetJobInfo(dom, &job) < 0 || job.type != VIR_DOMAIN_JOB_NONE)
        return;
    if (virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, element, "skein-overlays",
                             LOCAL_OVERLAYS_URI, VIR_DOMAIN_AFFECT_CONFIG) == 0)
        return;
    libvirt_error(&err, "cannot record the overlays of VM %s", virDomainGetName(dom));
    log_warn("%s", err.msg);
}

bool backup_drop_other_blockers_if_active(Skein__VmDetail *vm)
{
    size_t kept = 0;
    if (vm->manager != NULL || !state_is_blocked_by(vm, FIT_BACKUP))
        return false;
    for (size_t i = 0; i < vm->n_blockers; i++) {
        if (kept == 0 && fit_blocker_code(vm->blockers[i]) == FIT_BACKUP)
            vm->blockers[kept++] = vm->blockers[i];
        else
            free(vm->blockers[i]);
    }
    vm->n_blockers = kept;
    return true;
}

int backup_check_none_in_progress(struct libvirt *lv, virDomainPtr dom, struct err *err)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL || virDomainGetUUIDString(dom, uuid) < 0)
        return libvirt_error(err, "cannot read the VM's definition");
    _cleanup_(freep) char *evidence = find_evidence(text);
    if (evidence == NULL)
        return 0;
    libvirt_note_event(lv, uuid, LIBVIRT_EVENT_CHANGED); /* so that the leader sees the blocker */
    return err_set_cause(err, ERR_UNAVAILABLE, "BACKUP",
                         "BACKUP: VM \"%s\" cannot be moved or stopped now: %s; " REMEDY,
                         virDomainGetName(dom), evidence);
}

int backup_check_before_migration(struct libvirt *lv, virDomainPtr dom, struct err *err)
{
    struct hv_seen seen;
    if (libvirt_seen(dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.job && seen.job_name[0] != '\0')
        return err_set_cause(err, ERR_UNAVAILABLE, "JOB_RUNS",
                             "JOB_RUNS: a %s job is running on VM \"%s\"", seen.job_name,
                             virDomainGetName(dom));
    return backup_check_none_in_progress(lv, dom, err);
}

void backup_abort_conflicting_migration(struct libvirt *lv, virConnectPtr conn,
                                        const Skein__VmDetail *vm)
{
    _cleanup_dom_ virDomainPtr dom = NULL;
    struct hv_seen seen;
    struct err err = {0};
    if (!state_is_blocked_by(vm, FIT_BACKUP) || !transfer_vm_is_migrating(lv, vm->uuid) ||
        libvirt_domain(conn, vm->uuid, &dom, &err) < 0 || libvirt_seen(dom, &seen, &err) < 0)
        return;
    /* Abort only a migration, not the backup's own job. libvirt refuses this during post-copy. */
    if (!seen.job || seen.job_name[0] != '\0' ||
        backup_check_none_in_progress(lv, dom, &err) == 0 || strcmp(err.cause, "BACKUP") != 0)
        return;
    if (virDomainAbortJob(dom) == 0)
        log_warn("aborted a migration: %s", err.msg);
}
