/* stop.c - a VM stops where it is: asked to shut down, or saved to disk. */
#include <libvirt/libvirt-qemu.h>
#include <time.h>

#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/vm/backup.h"

#define GUEST_AGENT_TIMEOUT_S                                                                      \
    1 /* the shortest timeout with which libvirt is sure to send a command */
#define POWEROFF_KEY "skein-poweroff"
#define POWEROFF_URI "https://skein.dev/changed-poweroff/1"
#define POWEROFF_CHANGE_S (25 * 60) /* as long as the leader waits for the shutdown */

/* A guest agent does not reply to guest-shutdown, so virDomainShutdown() blocks until the guest is
 * off, for up to 60 s. This function sends the command with a short timeout instead. Its outcome is
 * then unknown, so the power button follows. The agent goes first, because a desktop guest may
 * suspend on the power button unless it is already shutting down. */
static int request_shutdown(virDomainPtr dom)
{
    free(virDomainQemuAgentCommand(
        dom, "{\"execute\":\"guest-shutdown\",\"arguments\":{\"mode\":\"powerdown\"}}",
        GUEST_AGENT_TIMEOUT_S, 0));
    if (virDomainShutdownFlags(dom, VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN) == 0 ||
        virGetLastErrorCode() == VIR_ERR_OPERATION_INVALID) /* the guest is no longer running */
        return 0;
    if (virDomainIsActive(dom) == 0) /* QEMU exited during the call */
        return 0;
    return virDomainShutdown(dom); /* not every driver has the flag */
}

static int set_poweroff_action(virDomainPtr dom, unsigned action)
{
    return virDomainSetLifecycleAction(dom, VIR_DOMAIN_LIFECYCLE_POWEROFF, action,
                                       VIR_DOMAIN_AFFECT_LIVE);
}

/* With <on_poweroff>restart</on_poweroff>, libvirt turns a shutdown into a reboot. The change does
 * not touch the definition, and the running VM's metadata says when it ends. */
static int prevent_restart(virDomainPtr dom)
{
    _cleanup_(freep) char *xml = virDomainGetXMLDesc(dom, 0);
    if (xml != NULL && strstr(xml, "<on_poweroff>restart</on_poweroff>") == NULL)
        return 0;
    _cleanup_(freep) char *record =
        xasprintf("<changed until='%lld'/>", (long long)time(NULL) + POWEROFF_CHANGE_S);
    if (xml != NULL &&
        virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, record, POWEROFF_KEY, POWEROFF_URI,
                             VIR_DOMAIN_AFFECT_LIVE) == 0 &&
        set_poweroff_action(dom, VIR_DOMAIN_LIFECYCLE_ACTION_DESTROY) == 0)
        return 0;
    /* The driver lacks the call, or the guest is no longer running. */
    int code = virGetLastErrorCode();
    return code == VIR_ERR_NO_SUPPORT || code == VIR_ERR_OPERATION_INVALID ? 0 : -1;
}

int libvirt_restore_poweroff_action(virDomainPtr dom, const char *xml, time_t now, struct err *err)
{
    const char *record = strstr(xml, "<" POWEROFF_KEY ":changed ");
    const char *until = record != NULL ? strstr(record, "until=") : NULL;
    if (until == NULL || now < strtoll(until + strlen("until='"), NULL, 10))
        return 0;
    if (set_poweroff_action(dom, VIR_DOMAIN_LIFECYCLE_ACTION_RESTART) < 0 ||
        virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, NULL, NULL, POWEROFF_URI,
                             VIR_DOMAIN_AFFECT_LIVE) < 0)
        return libvirt_error(err, "cannot restore on_poweroff of VM %s", virDomainGetName(dom));
    return 0;
}

/* Shuts down or saves a VM, which must be running and persistent. `run` is that of hv_move. */
static int stop(struct hypervisor *hv, const char *uuid, uint32_t run, bool saves, struct err *err)
{
    struct hv_seen seen;
    _cleanup_call_ struct libvirt_call call = {0};
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0 || libvirt_seen(call.dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.job || seen.state != SKEIN__VM_STATE__VM_RUNNING || !seen.persistent)
        return err_set(err, ERR_CONFLICT, "cannot stop VM %s: %s", uuid,
                       seen.job           ? "a job is running on the VM"
                       : !seen.persistent ? "it is transient"
                                          : "the VM is not running");
    if (run != 0 && seen.run != run)
        return err_set(err, ERR_CONFLICT, "VM %s has been started again", uuid);
    /* Stopping the VM would interrupt the block commit of a running backup. */
    if (backup_check_none_in_progress(call.lv, call.dom, err) < 0)
        return -(int)err->code;
    /* Only this QEMU process may still have the data of a deleted or replaced image. */
    if (open_images_verify(call.dom, err) < 0)
        return -(int)err->code;
    if (saves && virDomainManagedSave(call.dom, VIR_DOMAIN_SAVE_RUNNING) < 0)
        return libvirt_error(err, "saving VM %s", uuid);
    if (!saves && prevent_restart(call.dom) < 0)
        return libvirt_error(err, "setting on_poweroff of VM %s to destroy", uuid);
    if (!saves && request_shutdown(call.dom) < 0)
        return libvirt_error(err, "asking VM %s to shut down", uuid);
    return 0;
}

int libvirt_shutdown(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    if (stop(hv, move->uuid, move->run, false, err) < 0)
        return -(int)err->code;
    if (move->autostart) {
        libvirt_note_event((struct libvirt *)hv, move->uuid, LIBVIRT_EVENT_STOPS_FOR_NOW);
        libvirt_request_observation((struct libvirt *)hv);
    }
    return 0;
}

int libvirt_suspend(struct hypervisor *hv, const char *uuid, struct err *err)
{
    return stop(hv, uuid, 0, true, err);
}
