/* vm_source.h - supplies the checker with VMs that are not in a JSON document. Pure.
 *
 * Rules and capacity depend on a few facts of every VM. The checker requests the whole description
 * only of a VM whose compatibility with a host it examines. */
#ifndef SKEIN_PLANNER_CHECK_VM_SOURCE_H
#define SKEIN_PLANNER_CHECK_VM_SOURCE_H

#include <jansson.h>
#include <stdint.h>

/* The members of a snapshot's VM with the same names. NULL and negative numbers are unknown. */
struct vm_outline {
    const char *name, *uuid, *host, *state, *owner;
    int64_t vcpus, memory_mib, memory_used_mib, hugepages_kib;
};

struct vm_source {
    const void *ctx;
    int n_vms;
    struct vm_outline (*outline)(const void *ctx, int vm);
    const char *(*tag)(const void *ctx, int vm, const char *key); /* the value, or NULL */
    /* Returns a new reference to the VM in the snapshot's format. The result may share values with
     * `like`, which is the previous result or NULL. */
    json_t *(*describe)(const void *ctx, int vm, const json_t *like);
};

#endif
