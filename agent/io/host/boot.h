/* boot.h - tells one boot of this host from the next. */
#ifndef SKEIN_AGENT_IO_HOST_BOOT_H
#define SKEIN_AGENT_IO_HOST_BOOT_H

#include <stdint.h>
#include <sys/types.h>

#include "proto/base/units.h"

/* A digest of the kernel's boot ID and the start time of process 1. The start time covers hosts
 * that are system containers, which share a kernel. */
uint64_t boot_identity(void);

/* Returns the time since process 1 started, or INT64_MAX if that is not known. */
msec boot_get_age(void);
/* Returns how long after process 1 the process started, or INT64_MAX if that is not known. */
msec boot_get_age_at_start_of(pid_t pid);

#endif
