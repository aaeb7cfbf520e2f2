/* incidents.h - GET /v1/incidents: what has happened to the VMs in a cooling failure, and to those
 * of unreachable hosts. The findings in the status say how urgent an incident is, and what to do.
 * Pure. */
#ifndef SKEIN_AGENT_CORE_API_INCIDENTS_H
#define SKEIN_AGENT_CORE_API_INCIDENTS_H

#include "agent/core/api/api_priv.h"

api_get api_show_incidents;

/* These add an incident's summary to an explanation (reasons.h), if there is such an incident. Call
 * them on the leader. With a host, the cooling failure counts only if that host is in hot air. */
void incidents_explain_cooling(const struct api_context *c, const char *host, json_t *answer);
void incidents_explain_failed_host(const struct api_context *c, const char *name, json_t *answer);

#endif
