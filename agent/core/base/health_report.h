/* health_report.h - findings that a host reports about itself. The leader adds them to the status
 * (agent/core/api/host_checks.c). Pure. */
#ifndef SKEIN_AGENT_CORE_BASE_HEALTH_REPORT_H
#define SKEIN_AGENT_CORE_BASE_HEALTH_REPORT_H

#include "agent/core/base/health.h"
#include "proto/skein.pb-c.h"

/* The message does not name the host; the status does that. */
void health_report(Skein__HostChecks *checks, enum check check, const char *about, const char *fmt,
                   ...) __attribute__((format(printf, 4, 5)));

#endif
