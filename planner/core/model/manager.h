/* manager.h - who else runs VMs, how he is known in a VM's definition, and how a VM of his is
 * moved. Pure, inline: agents find them, the planner leaves them alone unless he is
 * asked for their moves (docs/concepts/managers.md). */
#ifndef SKEIN_PLANNER_CORE_MODEL_MANAGER_H
#define SKEIN_PLANNER_CORE_MODEL_MANAGER_H

#include <stddef.h>
#include <string.h>

#define MANAGER_NOVA "OpenStack Nova"
#define MANAGER_KUBEVIRT "KubeVirt"
#define MANAGER_OVIRT "oVirt"

/* So begin the blockers (blocker.h) of a VM that waits for the manager that would move it. */
#define MANAGER_BUSY_BLOCKER "MANAGER_BUSY: "
#define MANAGER_SILENT_BLOCKER "MANAGER_SILENT: "

/* name; how the namespace of his metadata begins ("": he leaves none); the remedy */
#define MANAGERS(X)                                                                                \
    X(MANAGER_NOVA, "http://openstack.org/xmlns/libvirt/nova/",                                    \
      "migrate it with that manager: openstack server migrate --live-migration")                   \
    X(MANAGER_OVIRT, "http://ovirt.org/vm/",                                                       \
      "migrate it with that manager: Compute, Virtual Machines, Migrate")                          \
    X(MANAGER_KUBEVIRT, "http://kubevirt.io", "migrate it with that manager: virtctl migrate")     \
    X("OpenNebula", "http://opennebula.org/xmlns/",                                                \
      "migrate it with that manager: onevm migrate --live")                                        \
    X("CloudStack", "", "migrate it with that manager: cmk migrate virtualmachine")                \
    X("Pacemaker", "", "migrate it with that manager: pcs resource move")

struct manager {
    const char *name, *space, *remedy;
};

static const struct manager managers[] = {

#define X(name, space, remedy) {name, space, remedy},
    MANAGERS(X)
#undef X
};

/* By a namespace of the definition's metadata; NULL: nobody is known to use it. */
static inline const char *manager_of_space(const char *space)
{
    for (size_t i = 0; i < sizeof managers / sizeof *managers; i++)
        if (managers[i].space[0] != '\0' &&
            strncmp(space, managers[i].space, strlen(managers[i].space)) == 0)
            return managers[i].name;
    return NULL;
}

static inline const char *manager_remedy(const char *name)
{
    for (size_t i = 0; i < sizeof managers / sizeof *managers; i++)
        if (strcmp(name, managers[i].name) == 0)
            return managers[i].remedy;
    return "move it there";
}

#endif
