/* storage_needs.h - finds the storage settings that skein setup and skein survey propose. */
#ifndef SKEIN_AGENT_CTL_COMMON_STORAGE_NEEDS_H
#define SKEIN_AGENT_CTL_COMMON_STORAGE_NEEDS_H

#include <jansson.h>

#include "planner/core/model/storage_rule.h"

/* The numbers of VMs that need each storage setting in order to migrate. */
struct storage_needs {
    size_t local;    /* VMs with a local disk */
    size_t unlocked; /* VMs with a shared disk that has no lock */
};

/* Returns true if setting storage.unlocked would remove this blocker. blocker may be NULL. */
bool storage_blocker_is_missing_disk_lock(const char *blocker);

/* Counts the VMs of a snapshot that need each setting, ignoring VMs of other managers. */
struct storage_needs storage_count_vms_needing_settings(const json_t *vms);

/* Returns the required settings as a new {key: value} object, which may be empty. */
json_t *storage_propose_settings(const struct storage_needs *needs);

/* Returns the "skein config set" command for the values, or NULL if none. The caller frees it. */
char *storage_format_config_command(json_t *values);

/* Warns that a tool on the source host can create a VM again once its disk has moved. This belongs
 * to the commands that allow copies, and not to each copy. */
void storage_warn_of_host_tools(void);
/* Does so if these settings or VM tags allow disk copies. `values` may be NULL. */
void storage_warn_if_copies_are_allowed(const json_t *values);

#endif
