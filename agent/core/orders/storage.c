#include "agent/core/orders/storage.h"

#include "agent/core/orders/key_roles.h"
#include "agent/core/orders/tags.h"
#include "proto/base/texts.h"

static const char *tag_of(const struct settings *settings, const Skein__VmDetail *vm,
                          const char *key)
{
    if (vm == NULL)
        return NULL;
    const char *value = tags_get(settings, TAG_VM, vm->uuid, key);
    if (value != NULL) {
        _cleanup_(freep) char *setting = tag_setting(TAG_VM, vm->uuid, key);
        bool is_by_admin = (settings_vote(settings, setting)->roles & TRUST_ADMIN) != 0;
        if (is_by_admin || !key_is_admin_tag(TAG_VM, key, value))
            return value;
    }
    for (size_t i = 0; i < vm->n_tags; i++)
        if (vm->tags[i]->key != NULL && strcmp(vm->tags[i]->key, key) == 0)
            return vm->tags[i]->value;
    return NULL;
}

const char *storage_get_vm_setting(const struct settings *settings, const Skein__VmDetail *vm,
                                   const char *key)
{
    const char *tag = tag_of(settings, vm, key);
    return tag != NULL ? tag : settings_get(settings, key);
}

enum storage_local storage_get_local_disk_rule(const struct settings *settings,
                                               const Skein__VmDetail *vm)
{
    return storage_parse_local_disk_rule(storage_get_vm_setting(settings, vm, STORAGE_LOCAL_KEY));
}

bool storage_vm_has_local_disk_tag(const struct settings *settings, const Skein__VmDetail *vm)
{
    return tag_of(settings, vm, STORAGE_LOCAL_KEY) != NULL;
}

bool storage_keeps_copies(const struct settings *settings, const Skein__VmDetail *vm)
{
    return storage_keep_copies_setting_is_on(
        storage_get_vm_setting(settings, vm, STORAGE_KEEP_COPIES_KEY));
}

bool storage_move_keeps_copies(const struct step *s, const Skein__VmDetail *vm)
{
    return s->cluster_version >= CLUSTER_VERSION_0_8 && storage_keeps_copies(s->conf->settings, vm);
}

int storage_check_keeps_copies(const struct settings *settings, const Skein__VmDetail *vm,
                               struct err *err)
{
    if (storage_keeps_copies(settings, vm))
        return 0;
    bool has_tag = tag_of(settings, vm, STORAGE_KEEP_COPIES_KEY) != NULL;
    return err_set(err, ERR_DENIED,
                   "no copies are kept of VM %s, because %s " STORAGE_KEEP_COPIES_KEY " is off",
                   or_empty(vm->name), has_tag ? "its tag" : "the setting");
}

bool storage_allows_migration_without_locks(const struct settings *settings,
                                            const struct admin *orders, const Skein__VmDetail *vm,
                                            msec wall)
{
    if (storage_unlocked_setting_is_allow(
            storage_get_vm_setting(settings, vm, STORAGE_UNLOCKED_KEY)))
        return true;
    return orders != NULL && vm != NULL && vm->uuid != NULL &&
           admin_excepts(orders, vm->uuid, ADMIN_WITHOUT_DISK_LOCK, wall);
}

const char *storage_describe_missing_disk_locks(const struct settings *settings,
                                                const Skein__VmDetail *vm)
{
    if (tag_of(settings, vm, STORAGE_UNLOCKED_KEY) != NULL)
        return "NO_DISK_LOCK: no lock guards its disks; change the VM's tag (skein vm tag "
               "{vm} " STORAGE_UNLOCKED_KEY "=allow)";
    return "NO_DISK_LOCK: no lock guards its disks; allow disks without locks "
           "(" STORAGE_COMMAND_UNLOCKED ")";
}
