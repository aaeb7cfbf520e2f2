/* storage_rule.h - the two cluster settings that decide which VMs may migrate with their storage.
 * Pure. A VM tag with the name of a setting overrides that setting for the VM.
 * The planner and the hosts of a migration both use these functions. */
#ifndef SKEIN_PLANNER_CORE_MODEL_STORAGE_RULE_H
#define SKEIN_PLANNER_CORE_MODEL_STORAGE_RULE_H

#include <stdbool.h>

#include "proto/base/err.h"

#define STORAGE_LOCAL_KEY "storage.local"
#define STORAGE_UNLOCKED_KEY "storage.unlocked"

/* The commands that messages recommend. */
#define STORAGE_COMMAND_DRAIN "skein config set " STORAGE_LOCAL_KEY " drain"
#define STORAGE_COMMAND_ALWAYS "skein config set " STORAGE_LOCAL_KEY " always"
#define STORAGE_COMMAND_UNLOCKED "skein config set " STORAGE_UNLOCKED_KEY " allow"

/* Which jobs may copy a VM's local disks. */
enum storage_local {
    STORAGE_LOCAL_UNSET,  /* only jobs that explicitly request copies, such as an edited policy */
    STORAGE_LOCAL_STAY,   /* no job */
    STORAGE_LOCAL_DRAIN,  /* drains, restores and the relief of a critically hot host */
    STORAGE_LOCAL_ALWAYS, /* every job */
};

/* text may be NULL. An unknown word counts as "stay" or "refuse". */
enum storage_local storage_local_parse(const char *text);
bool storage_unlocked_parse(const char *text);           /* true for "allow" */
const char *storage_local_name(enum storage_local rule); /* NULL if the rule is not set */

bool storage_is_setting(const char *key);
/* key is one of the two settings. ERR_INVALID lists the valid values. */
int storage_check_setting(const char *key, const char *text, struct err *err);

/* A job that Skein plans automatically. A user's explicit copy request is exempt from the rule. */
struct storage_job {
    const char *class; /* of the plan */
    bool is_urgent;    /* the policy regards the VM's host as critical */
    bool asks_to_copy;
};

bool storage_local_allows(enum storage_local rule, const struct storage_job *job);

#endif
