/* hv_needs.h - has a host what an arriving VM names? The same for every hypervisor that admits one.
 * Inline: the libvirt one is a module of its own. */
#ifndef SKEIN_AGENT_CORE_BASE_HV_NEEDS_H
#define SKEIN_AGENT_CORE_BASE_HV_NEEDS_H

#include <stdbool.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/skein.pb-c.h"

/* Storage and networks. */
static inline int hv_admit_places(const Skein__HostCapability *cap, const Skein__VmDetail *vm,
                                  struct err *err)
{
    for (size_t i = 0; i < vm->n_storage; i++) {
        bool found = false;
        for (size_t k = 0; k < cap->n_storage && !found; k++)
            found = strcmp(cap->storage[k]->name, vm->storage[i]) == 0;
        if (!found)
            return err_set(err, ERR_INCOMPATIBLE, "storage \"%s\" is not active on this host",
                           vm->storage[i]);
    }
    for (size_t i = 0; i < vm->n_networks; i++)
        if (!texts_contain_n(cap->networks, cap->n_networks, vm->networks[i]))
            return err_set(err, ERR_INCOMPATIBLE, "network \"%s\" is not active on this host",
                           vm->networks[i]);
    return 0;
}

#endif
