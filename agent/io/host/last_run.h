/* last_run.h - records when this host last ran each of its VMs.
 *
 * If a VM is defined on several hosts, these times show which definition and disks are current.
 * Each time is the modification time of an empty file, STATE_DIR/last-run/UUID. A lost file only
 * makes the time unknown, so errors are ignored. All functions do nothing if state_dir is NULL. */
#ifndef SKEIN_AGENT_IO_HOST_LAST_RUN_H
#define SKEIN_AGENT_IO_HOST_LAST_RUN_H

#include "proto/base/units.h"

/* Records that the VM is running now. */
void last_run_record_vm_running_now(const char *state_dir, const char *uuid);

/* Returns the wall-clock time of the last record, or 0. */
msec last_run_get_time(const char *state_dir, const char *uuid);

/* Deletes the record. Call this when the VM is no longer defined on this host. */
void last_run_delete(const char *state_dir, const char *uuid);

#endif
