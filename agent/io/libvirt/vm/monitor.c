#include "agent/io/libvirt/vm/monitor.h"

#include <libvirt/libvirt-qemu.h>

#include "agent/io/libvirt/vm/state.h"
#include "proto/canon.h"

#define OPTIONS_PREFIX "json:"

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

/* QEMU names an image by its options instead of its path if they override its backing file. */
static bool is_node_of(const json_t *node, const char *path)
{
    const char *name = text_of(node, "file");
    if (!starts_with(name, OPTIONS_PREFIX))
        return text_is(name, path);
    _cleanup_json_ json_t *options = json_loads(name + strlen(OPTIONS_PREFIX), 0, NULL);
    return json_path_equals(options, "file.filename", path);
}

void monitor_close_unused_image(virDomainPtr dom, const char *path)
{
    _cleanup_json_ json_t *nodes = NULL;
    struct err ignored;
    if (monitor_run(dom, "query-named-block-nodes", NULL, &nodes, &ignored) < 0)
        return;
    /* The node of the file is in use until that of the format is gone. */
    for (int is_file = 0; is_file <= 1; is_file++)
        JSON_EACH (node, nodes)
            if (json_path_equals(node, "drv", "file") == is_file && is_node_of(node, path))
                monitor_run(dom, "blockdev-del",
                            json_pack("{s:s}", "node-name", text_of(node, "node-name")), NULL,
                            &ignored);
}
