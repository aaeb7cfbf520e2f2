/* own_work.h - detects work on this host that a power-off would interrupt. Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_OWN_WORK_H
#define SKEIN_AGENT_IO_HOST_OWN_WORK_H

#include "proto/base/err.h"

/* Returns ERR_CONFLICT if a package manager runs, or if a program blocks shutdown or sleep through
 * systemd. root precedes the paths below /run, /usr and /var, and is normally "". */
int own_work_check(const char *root, struct err *err);

#endif
