/* none.h - hypervisor = "none". It only observes, looks and examines. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_NONE_H
#define SKEIN_AGENT_IO_HYPERVISOR_NONE_H

#include "agent/io/hypervisor/hypervisor.h"

#define HYPERVISOR_NONE "none"

extern const struct hypervisor_ops hypervisor_none_ops;

#endif
