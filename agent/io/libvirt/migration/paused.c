/* paused.c - activates the disks of a paused VM without running the guest.
 *
 * QEMU activates the disks of an incoming VM only when the guest first runs. Until then it holds no
 * image locks and has not loaded the dirty bitmaps, and before version 10.0 it aborts if the VM is
 * migrated again ("bdrv_inactivate_recurse: Assertion"). Exporting a disk over NBD also activates
 * it (blk_exp_add), so the disks are exported read-only for a moment, on a socket in the VM's
 * private directory. */
#include "agent/io/libvirt/vm/monitor.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/canon.h"

/* libvirt keeps the VM's master key in the directory that only this QEMU can access. */
static int start_server(virDomainPtr dom, struct err *err)
{
    _cleanup_json_ json_t *key = NULL;
    if (monitor_run(dom, "qom-get",
                    json_pack("{s:s, s:s}", "path", "/objects/masterKey0", "property", "file"),
                    &key, err) < 0)
        return -(int)err->code;
    const char *path = json_string_value(key), *slash = path != NULL ? strrchr(path, '/') : NULL;
    if (slash == NULL)
        return err_set(err, ERR_HYPERVISOR, "the VM's private directory is unknown");
    _cleanup_(freep) char *socket = xasprintf("%.*s/skein.nbd", (int)(slash - path), path);
    return monitor_run(
        dom, "nbd-server-start",
        json_pack("{s:{s:s, s:{s:s}}}", "addr", "type", "unix", "data", "path", socket), NULL, err);
}

static int export_all(virDomainPtr dom, const json_t *drives, struct err *err)
{
    JSON_EACH_AT (i, drive, drives) {
        json_t *node = json_object_get(json_object_get(drive, "inserted"), "node-name");
        if (node != NULL && monitor_run(dom, "block-export-add",
                                        json_pack("{s:s, s:o, s:O}", "type", "nbd", "id",
                                                  json_sprintf("skein-%zu", i), "node-name", node),
                                        NULL, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int paused_activate_disks(virDomainPtr dom, struct err *err)
{
    _cleanup_json_ json_t *drives = NULL;
    struct err ignored;
    int state, reason;
    if (virDomainGetState(dom, &state, &reason, 0) < 0)
        return libvirt_error(err, "cannot read the VM's state");
    if (state != VIR_DOMAIN_PAUSED)
        return 0;
    int rc = monitor_run(dom, "query-block", NULL, &drives, err);
    if (rc == 0)
        rc = start_server(dom, err);
    if (rc == 0) {
        rc = export_all(dom, drives, err);
        int stopped = monitor_run(dom, "nbd-server-stop", NULL, NULL, rc == 0 ? err : &ignored);
        rc = rc == 0 ? stopped : rc;
    }
    return rc < 0 ? err_wrap(err, "cannot activate the disks of the paused VM") : 0;
}
