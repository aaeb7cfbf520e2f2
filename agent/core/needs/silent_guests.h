/* silent_guests.h - states the need to return each guest that has stopped answering after its
 * migration. Pure. See plan/guest_return.h for the approval. */
#ifndef SKEIN_AGENT_CORE_NEEDS_SILENT_GUESTS_H
#define SKEIN_AGENT_CORE_NEEDS_SILENT_GUESTS_H

#include "agent/core/needs/needs.h"

void needs_state_silent_guests(struct needs_pass *pass);

#endif
