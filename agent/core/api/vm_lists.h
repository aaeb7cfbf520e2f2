/* vm_lists.h - groups the VMs of a finding by host, and names them. */
#ifndef SKEIN_AGENT_CORE_API_VM_LISTS_H
#define SKEIN_AGENT_CORE_API_VM_LISTS_H

#include "agent/core/api/api_priv.h"
#include "agent/core/ha/ha.h"

/* The first names of a set of VMs, for one line. */
struct vm_names {
    struct buf text;
    size_t n;
};

void vm_names_add(struct vm_names *names, const Skein__VmRecord *vm);
const char *vm_names_text(struct vm_names *names); /* call it once, after the last name */
void vm_names_done(struct vm_names *names);

/* Returns the VM's name, also if its host is silent, or NULL if no such VM is known. */
const char *vm_lists_find_name(const struct api_context *c, const char *uuid);

const char *vm_lists_noun(size_t n);                 /* "VM" or "VMs" */
void vm_lists_sort(Skein__VmRecord **vms, size_t n); /* by host and name */

typedef size_t vm_lists_source(const struct ha *ha, Skein__VmRecord *const **ret);
typedef void vm_lists_check(const struct api_context *c, Skein__VmRecord *const *vms, size_t n,
                            json_t *health);

/* Calls `check` with the listed VMs of each host, except hosts that were removed. */
void vm_lists_check_by_host(const struct api_context *c, vm_lists_source *list,
                            vm_lists_check *check, json_t *health);

#endif
