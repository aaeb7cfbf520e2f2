/* departure_hook.h - the operator's optional veto before this host goes away. Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_DEPARTURE_HOOK_H
#define SKEIN_AGENT_IO_HOST_DEPARTURE_HOOK_H

#include "proto/base/err.h"

/* Runs "HOOKS/may-leave REASON HOST" if that program exists. reason: "standby" or "update".
 * Returns ERR_CONFLICT unless the program exits with status 0 in time. */
int departure_hook_run(const char *hooks, const char *reason, const char *host, struct err *err);

#endif
