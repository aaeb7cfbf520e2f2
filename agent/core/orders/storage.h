/* storage.h - reads the storage rules of a VM (planner/core/model/storage_rule.h). Pure. A signed
 * tag overrides a tag in the VM's metadata, which in turn overrides the cluster setting. The
 * parameters `settings` and `vm` may always be NULL. */
#ifndef SKEIN_AGENT_CORE_ORDERS_STORAGE_H
#define SKEIN_AGENT_CORE_ORDERS_STORAGE_H

#include "agent/core/base/step.h"
#include "agent/core/orders/admin.h"
#include "agent/core/orders/settings.h"
#include "planner/core/model/storage_rule.h"

/* Returns the VM's tag if set, or else the value of the cluster setting, or else NULL. */
const char *storage_get_vm_setting(const struct settings *settings, const Skein__VmDetail *vm,
                                   const char *key);

enum storage_local storage_get_local_disk_rule(const struct settings *settings,
                                               const Skein__VmDetail *vm);
bool storage_vm_has_local_disk_tag(const struct settings *settings, const Skein__VmDetail *vm);

/* Returns true if hosts keep copies of the VM's disks, and move the VM by difference. */
bool storage_keeps_copies(const struct settings *settings, const Skein__VmDetail *vm);
/* The same for a move. During an upgrade it keeps none, because no drain could delete them. */
bool storage_move_keeps_copies(const struct step *s, const Skein__VmDetail *vm);
/* The same as a check, which names the setting. `vm` must not be NULL. */
int storage_check_keeps_copies(const struct settings *settings, const Skein__VmDetail *vm,
                               struct err *err);

/* Returns true if storage.unlocked or an admin's exception lets the VM migrate without locks. */
bool storage_allows_migration_without_locks(const struct settings *settings,
                                            const struct admin *orders, const Skein__VmDetail *vm,
                                            msec wall);

/* Returns the blocker text (planner/core/model/blocker.h) for a VM whose disks lack locks. */
const char *storage_describe_missing_disk_locks(const struct settings *settings,
                                                const Skein__VmDetail *vm);

#endif
