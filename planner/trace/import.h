/* import.h - builds a trace from a snapshot and from loads that other tools have measured. Pure.
 *
 * A VM runs from its first to its last reading. Missing readings in between mean:
 *
 *   what is missing                          in the trace
 *   one reading, or up to a quarter hour     the VM keeps its last load
 *   the readings of this VM only             the VM is stopped
 *   those of all VMs of its host             the VM keeps its memory, and has no load
 *   those of all VMs                         the time is not counted
 *
 * A VM without any reading stays as it is in the snapshot. For a VM that is shut off in the
 * snapshot, a load of 0 counts as a missing reading. */
#ifndef SKEIN_PLANNER_TRACE_IMPORT_H
#define SKEIN_PLANNER_TRACE_IMPORT_H

#include "planner/trace/trace.h"

#define IMPORT_UNKNOWN_VM (-1)
#define IMPORT_AMBIGUOUS_VM (-2) /* several VMs have the name */
#define IMPORT_VALUE_MAX 1e9     /* of cores or MiB */

struct import {
    struct trace *trace;
    json_t *vm_index;  /* {NAME, UUID or HOST/NAME: index or IMPORT_AMBIGUOUS_VM} */
    json_t *unmatched; /* {NAME: true} */
    json_t *notes;     /* sentences that say what was read */
};

int import_init(struct import *im, const char *snapshot, size_t len, struct err *err);
void import_done(struct import *im);

/* Returns the VM's index or one of the two constants. The host decides between VMs of the same
 * name, and may be NULL. */
int import_find_vm(const struct import *im, const char *name, const char *host);
json_t *import_get_vm(const struct import *im, int vm);
/* Adds a VM that no longer exists. Call it before import_set_period(). Steals the document. */
void import_add_vm(struct import *im, json_t *vm);
void import_add_unmatched(struct import *im, const char *name);
void import_add_note(struct import *im, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

int import_set_period(struct import *im, msec first, msec step, int64_t n_samples, struct err *err);
/* Adds to the VM's load, which two hosts report during a migration. Returns true if the sample
 * already had a load. */
bool import_add_load(struct import *im, int sample, int vm, double cores);
void import_set_memory(struct import *im, int sample, int vm, double mib);

/* Drops the empty samples at both ends, and fills the gaps. *ret_report is a new reference:
 *   {"from", "until", "step_seconds", "samples", "gap_seconds", "core_seconds": {VM: NUMBER},
 *    "unmatched": [NAME], "without_load": [NAME], "notes": [SENTENCE]} */
int import_finish(struct import *im, struct trace **ret, json_t **ret_report, struct err *err);

/* Removes cooldowns and holds, which would never end in a replay of an earlier time. */
void import_forget_recent_events(json_t *snapshot);

#endif
