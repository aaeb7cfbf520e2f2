/* served_health.h - asks replicated storage whether it has all its replicas. Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_SERVED_HEALTH_H
#define SKEIN_AGENT_IO_HOST_STORAGE_SERVED_HEALTH_H

#include "proto/base/err.h"

/* service and root are as in served_storage.h. Returns ERR_UNAVAILABLE if this host does not serve
 * the storage or if it is degraded, and ERR_UNKNOWN if its tool gives no answer. Storage that is
 * not replicated always passes. */
int served_health_check(const char *root, const char *service, struct err *err);

#endif
