/* local_disks.h - what it takes to empty the hosts whose VMs have local disks. Pure. */
#ifndef SKEIN_AGENT_CORE_SAVING_LOCAL_DISKS_H
#define SKEIN_AGENT_CORE_SAVING_LOCAL_DISKS_H

#include "agent/core/saving/installation.h"

/* Lists the hosts that could enter standby only if their disks were copied. Returns a new
 * {"hosts": [NAME], "gib", "seconds"}, or NULL if there are none, or if the setting storage.local
 * already decides the question. */
json_t *power_local_disks_list(const struct model *m, const struct installation *how);

/* Returns the sentence that describes such a list. To be freed. */
char *power_local_disks_describe(const json_t *disks);

/* Returns true if the policy may copy the local disk of any running VM. */
bool power_local_disks_are_copied(const struct model *m);
/* Returns true if storage.local neither lets power saving copy disks nor forbids all copies. */
bool power_local_disks_need_consent(const struct model *m);

#endif
