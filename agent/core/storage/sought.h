/* sought.h - files that VMs use outside the folders that hosts list by themselves. Pure.
 * The planner gathers their paths and tells all hosts. Each looks, and says in its offers what it
 * found (agent/io/host/storage/files.h), so that a move is judged before anybody approves it. */
#ifndef SKEIN_AGENT_CORE_STORAGE_SOUGHT_H
#define SKEIN_AGENT_CORE_STORAGE_SOUGHT_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"

/* The limit on paths; see docs/reference/reason-codes.md. */
#define SOUGHT_MAX 128

/* Those of all VMs that are known, each once, sorted. The caller frees it. ha may be NULL. */
Skein__Sought *sought_gather(const struct view *view, const struct ha *ha);
/* Does one of these VMs use a path that sought (may be NULL) has room for, and lacks? */
bool sought_lacks(const Skein__Sought *sought, Skein__VmDetail *const *vms, size_t n_vms);
bool sought_has_more(const Skein__Sought *sought, const Skein__Sought *than); /* than may be NULL */
void sought_free(Skein__Sought *sought);                                      /* NULL is fine */
void sought_send(struct step *s, const char *to, const Skein__Sought *sought);

#endif
