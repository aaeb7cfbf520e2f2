/* ledger.h - skein-hostd's record of used signatures, which prevents replays. Only root can write
 * the directory, and each change is on disk before the job runs. Not thread-safe. */
#ifndef SKEIN_AGENT_HOSTD_LEDGER_H
#define SKEIN_AGENT_HOSTD_LEDGER_H

#include "agent/hostd/grant.h"

/* ---- replay protection: how often each signed operation has been attempted ---- */

/* The maximum attempts per operation, for retries after a crash. The leader has the same limit. */
#define LEDGER_ATTEMPTS 4

/* Builds the name of the entry for a signed digest and a subject, such as an action or a VM. Unless
 * `permanent` is set, the entry is deleted some time after the signature has expired. */
void ledger_make_entry_name(const char *digest, const char *subject, bool permanent,
                            char ret[LEDGER_NAME_SIZE]);
/* Counts an attempt. Returns ERR_DENIED after a success or after too many interrupted attempts. */
int ledger_begin_attempt(const char *directory, const char *name, struct err *err);
void ledger_cancel_attempt(const char *directory, const char *name); /* reverts the count */
void ledger_mark_succeeded(const char *directory, const char *name);

/* Counts an action (`subject`) against the hourly limit of a signed command. Repeating the same
 * action does not count again. Returns ERR_LIMIT if the limit is reached. */
int ledger_count_against_hourly_limit(const char *directory, const char *digest,
                                      const char *subject, unsigned per_hour, msec wall,
                                      struct err *err);

/* ---- the newest command to enable high availability that this host has seen ---- */

struct ledger_consent {
    msec issued_at;
    char digest[HASH_HEX_SIZE];
    bool is_disabled;
};

/* Returns the stored record, or a zeroed struct if no record is stored. */
struct ledger_consent ledger_read_ha_enable_record(const char *directory);
int ledger_write_ha_enable_record(const char *directory, const struct ledger_consent *consent,
                                  struct err *err);

/* ---- grants: the most recent authorized action of each VM ---- */

bool ledger_read_last_authorized_vm_action(const char *directory, const char *uuid,
                                           struct grant *ret);
int ledger_write_last_authorized_vm_action(const char *directory, const struct grant *grant,
                                           struct err *err);

/* ---- the migration address that each other host has sealed last ---- */

char *ledger_read_sealed_address(const char *directory,
                                 const char *host); /* to be freed, or NULL */
void ledger_write_sealed_address(const char *directory, const char *host, const char *address);

/* ---- VM starts that the start gate deferred while the host was booting ---- */

void ledger_record_deferred_start(const char *directory, const char *uuid);
bool ledger_test_and_clear_deferred_start(const char *directory, const char *uuid);

/* ---- the VMs that Skein has shut down here, or whose definition it has brought here ---- */

void ledger_set_vm_stopped(const char *directory, const char *uuid, bool is_stopped);
bool ledger_is_vm_stopped(const char *directory, const char *uuid);

/* ---- the VMs that have run here, and have not been seen to shut down ---- */

/* Takes an observation of the boot `boot`. */
void ledger_note_running_vms(const char *directory, const Skein__HostDetail *seen, uint64_t boot);
/* Returns true if the VM has crashed, or was running when an earlier boot than `boot` ended. */
bool ledger_was_vm_interrupted(const char *directory, const char *uuid, uint64_t boot);

/* Deletes the temporary entries whose signatures have long expired. */
void ledger_delete_expired(const char *directory);

#endif
