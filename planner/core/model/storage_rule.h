/* storage_rule.h - the cluster settings that decide whether and how VMs migrate with their storage.
 * Pure. A VM tag with the name of a setting overrides that setting for the VM.
 * The planner and the hosts of a migration both use these functions. */
#ifndef SKEIN_PLANNER_CORE_MODEL_STORAGE_RULE_H
#define SKEIN_PLANNER_CORE_MODEL_STORAGE_RULE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

#define STORAGE_LOCAL_KEY "storage.local"
#define STORAGE_UNLOCKED_KEY "storage.unlocked"
#define STORAGE_KEEP_COPIES_KEY "storage.keep_copies"

/* The commands that error messages suggest for changing these settings. */
#define STORAGE_COMMAND_DRAIN "skein config set " STORAGE_LOCAL_KEY " drain"
#define STORAGE_COMMAND_ALWAYS "skein config set " STORAGE_LOCAL_KEY " always"
#define STORAGE_COMMAND_UNLOCKED "skein config set " STORAGE_UNLOCKED_KEY " allow"

/* The values of storage.local, which say which plans may copy a VM's local disks. */
enum storage_local {
    STORAGE_LOCAL_UNSET,  /* a plan copies disks only if its policy or request asks for that */
    STORAGE_LOCAL_STAY,   /* no plan may copy disks */
    STORAGE_LOCAL_DRAIN,  /* drains, restores, urgent thermal relief and policies that ask for it */
    STORAGE_LOCAL_POWER,  /* those, and the plans that empty a host for standby or relieve one */
    STORAGE_LOCAL_ALWAYS, /* every plan may copy disks */
};

/* Both parsers accept NULL. An unknown word means "stay" (local) or "refuse" (unlocked). */
enum storage_local storage_parse_local_disk_rule(const char *text);
bool storage_unlocked_setting_is_allow(const char *text); /* true for "allow" */
const char *
storage_local_disk_rule_to_string(enum storage_local rule); /* NULL if the rule is not set */

/* Returns true if the text is NULL or means "on". An unknown word means "off". */
bool storage_keep_copies_setting_is_on(const char *text);

bool storage_is_setting_key(const char *key);
/* Validates the value of one of these settings. The error message lists the valid values. */
int storage_validate_setting_value(const char *key, const char *text, struct err *err);

/* The facts about a plan to which storage.local is applied. The setting does not apply if a user
 * explicitly requests a copy. */
struct storage_job {
    const char *class; /* of the plan */
    bool is_urgent;    /* the policy regards the VM's host as critical */
    bool asks_to_copy;
    bool policy_copies; /* its policy has the option copy_storage, and the VM has no tag */
    bool starts_vm;     /* Skein has stopped the VM, which cannot start again on its own host */
    bool saves_power;   /* it empties a host for standby, or relieves an overloaded host */
};

bool storage_local_allows_copy(enum storage_local rule, const struct storage_job *job);

/* A full pool pauses every VM that writes to a thin disk in it, so a copy leaves this share of the
 * pool free. The limit keeps a very large pool from withholding terabytes. */
#define STORAGE_RESERVE_PERCENT 5
#define STORAGE_RESERVE_MAX_MIB (INT64_C(50) << 10)

/* Returns the space that a copy must leave free. A negative size is unknown. */
int64_t storage_reserve_mib(int64_t total_mib);
/* Returns the space that a copy leaves free if Skein has chosen the pool: the reserve, or more if
 * the pool's thin disks can grow by more. Few guests fill their disks and most pools are
 * overcommitted, so this is at most three reserves. A pool with less space is reported as filling
 * up. */
int64_t storage_headroom_mib(int64_t total_mib, int64_t growth_mib);
/* Returns the space that copies may take from a pool, which is 0 if its free space is unknown. */
int64_t storage_usable_mib(int64_t free_mib, int64_t total_mib);

#endif
