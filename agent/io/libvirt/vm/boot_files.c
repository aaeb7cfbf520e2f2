#include "agent/io/libvirt/vm/boot_files.h"

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/digest.h"
#include "agent/io/host/storage/files.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"

/* of_and_path is "@kernel:/srv/vmlinuz". */
static void require_checksum(Skein__VmDetail *vm, const char *of_and_path)
{
    const char *path = strchr(of_and_path, ':') + 1;
    char digest[DIGEST_SIZE] = NEEDS_DIGEST_NONE;
    if (files_is_gone(path))
        return;
    /* A QEMU argument can name an image that the guest writes to, which no other host has. */
    if (files_is_at_rest(path) && !digest_file(path, digest))
        return;
    xml_string_list_append_printf(&vm->needs, &vm->n_needs, "inspect%s", of_and_path);
    if (!xml_string_list_append_printf(&vm->needs, &vm->n_needs, "same%s %s", of_and_path, digest))
        xml_add_blocker(vm, "DISK_UNSUPPORTED", "use a shorter path, or shared storage",
                        "the VM boots with a local file whose path is too long to compare");
}

void boot_files_require_checksums(Skein__VmDetail *vm)
{
    for (size_t i = vm->n_needs; i-- > 0;) {
        if (!starts_with(vm->needs[i], NEED_BOOT_FILE "@"))
            continue;
        _cleanup_(freep) char *of_and_path = xstrdup(vm->needs[i] + strlen(NEED_BOOT_FILE));
        strings_remove(vm->needs, &vm->n_needs, i);
        if (vm->manager == NULL)
            require_checksum(vm, of_and_path);
    }
}
