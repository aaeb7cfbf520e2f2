#include "agent/io/libvirt/vm/monitor.h"

#include <libvirt/libvirt-qemu.h>

#include "agent/io/libvirt/vm/state.h"
#include "proto/canon.h"

int monitor_run(virDomainPtr dom, const char *name, json_t *arguments, json_t **ret,
                struct err *err)
{
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:o*}", "execute", name, "arguments", arguments);
    _cleanup_(freep) char *text = json_dumps(command, JSON_COMPACT);
    _cleanup_(freep) char *answer = NULL;
    if (virDomainQemuMonitorCommand(dom, text, &answer, 0) < 0)
        return libvirt_error(err, "QEMU command %s", name);
    _cleanup_json_ json_t *reply = json_loads(answer, 0, NULL);
    json_t *result = json_object_get(reply, "return");
    if (result == NULL)
        return err_set(err, ERR_HYPERVISOR, "QEMU command %s: %s", name, answer);
    if (ret != NULL)
        *ret = json_incref(result);
    return 0;
}

bool monitor_is_top_image(virDomainPtr dom, const char *path)
{
    _cleanup_json_ json_t *drives = NULL;
    if (monitor_run(dom, "query-block", NULL, &drives, &(struct err){0}) < 0)
        return false;
    JSON_EACH (drive, drives)
        if (json_path_equals(drive, "inserted.file", path))
            return true;
    return false;
}
