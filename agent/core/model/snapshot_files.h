/* snapshot_files.h - adds to a snapshot the files that a disk copy transfers, and the disk copies
 * that the hosts would refuse (disk_check.h). Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_SNAPSHOT_FILES_H
#define SKEIN_AGENT_CORE_MODEL_SNAPSHOT_FILES_H

#include <jansson.h>

#include "agent/core/fleet/view.h"

/* An index of the files on all hosts, built on first use. The caller sets only `view`. */
struct snapshot_files {
    const struct view *view;
    struct snapshot_file *items;
    size_t n, cap;
    bool is_indexed;
    size_t pairs; /* number of (VM, host) pairs checked so far */
};

void snapshot_files_done(struct snapshot_files *files);

/* Adds "files" and "copy_refusals" to the snapshot's VMs that have local files. */
void snapshot_add_vm_files(struct snapshot_files *files, json_t *vms);

/* Adds "files" to one VM, with only the read-only files that a disk copy sends.
 * home is the host of the VM, or NULL. */
void snapshot_add_read_only_files(const Skein__VmDetail *vm, const Skein__HostCapability *home,
                                  json_t *o);

#endif
