/* routine.h - the findings that routine work explains, such as a silent hypervisor during a boot.
 *
 * Every explanation has a deadline, after which the finding is an ordinary alarm. No decision of
 * Skein depends on an explanation. Pure. */
#ifndef SKEIN_AGENT_CORE_API_ROUTINE_H
#define SKEIN_AGENT_CORE_API_ROUTINE_H

#include "agent/core/api/api.h"

/* Returns the work that explains the finding, such as "a boot", or NULL. */
const char *routine_explain(const struct api_context *c, const json_t *finding);

#endif
