/* publish.h - the audit's anchors outside the cluster: each cosigned checkpoint goes to a file (a
 * line, appended), to syslog, or to a web hook, so that even all hosts together cannot take back
 * what was there. Best effort, and never waited for. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_PUBLISH_H
#define SKEIN_AGENT_IO_INTEGRATIONS_PUBLISH_H

#include <stddef.h>

#include "agent/core/base/health_report.h"
#include "proto/base/err.h"

/* "file:/PATH", "syslog", "http://..." or "https://..."; what names it in the error. */
int publish_check(const char *what, const char *anchor, struct err *err);

void publish(const char *const *anchors, size_t n, const char *checkpoint);
void publish_report(Skein__HostChecks *checks); /* adds a finding while an anchor fails */

#endif
