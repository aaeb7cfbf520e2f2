#include "agent/ctl/common/vm_connections.h"

bool vm_choose_connections(const json_t *vm, struct migration_choice *how)
{
    const struct rekey_vm size = {
        .memory_mib = json_integer_value(json_object_get(vm, "memory_mib")),
        .machine = json_string_value(json_object_get(vm, "machine")),
        .qemu = json_string_value(json_object_get(vm, "qemu")),
    };
    if (json_is_string(json_object_get(vm, "carrier"))) /* a manager uses its own settings */
        return false;
    return rekey_avoid(how, &size, true);
}
