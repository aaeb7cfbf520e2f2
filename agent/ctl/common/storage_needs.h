/* storage_needs.h - the storage settings that a fleet's VMs need, as skein setup and skein survey
 * propose them. */
#ifndef SKEIN_AGENT_CTL_COMMON_STORAGE_NEEDS_H
#define SKEIN_AGENT_CTL_COMMON_STORAGE_NEEDS_H

#include <jansson.h>

#include "planner/core/model/storage_rule.h"

/* Numbers of VMs. */
struct storage_needs {
    size_t local;    /* with a local disk */
    size_t unlocked; /* with a shared disk that no lock guards */
};

/* Would storage.unlocked remove this blocker of a VM? blocker may be NULL. */
bool storage_is_lock_blocker(const char *blocker);

/* vms: a list as in a snapshot. VMs of other managers do not count. */
struct storage_needs storage_needs_count(const json_t *vms);

/* Returns the required settings as a new {key: value} object, which may be empty. */
json_t *storage_needs_settings(const struct storage_needs *needs);

/* "skein config set ...", to be freed; NULL if values is empty. */
char *storage_settings_command(json_t *values);

#endif
