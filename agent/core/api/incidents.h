/* incidents.h - GET /v1/incidents: what has happened to the VMs in a cooling failure, and to those
 * of unreachable hosts. The findings in the status say how urgent an incident is, and what to do.
 * Pure. */
#ifndef SKEIN_AGENT_CORE_API_INCIDENTS_H
#define SKEIN_AGENT_CORE_API_INCIDENTS_H

#include "agent/core/api/api_priv.h"

api_get api_show_incidents;

#endif
