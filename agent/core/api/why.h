/* why.h - GET /v1/why: explains a host, policy, rule, health code or plan. Pure.
 * docs/reference/previews.md lists the codes, and why_vm.h explains a VM. */
#ifndef SKEIN_AGENT_CORE_API_WHY_H
#define SKEIN_AGENT_CORE_API_WHY_H

#include "agent/core/api/api_priv.h"

api_post api_explain;

#endif
