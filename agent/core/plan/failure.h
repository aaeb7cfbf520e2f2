/* failure.h - the diagnosis of a failed action: its likely cause and what to do about it.
 * Reports and the API show the same text. */
#ifndef SKEIN_AGENT_CORE_PLAN_FAILURE_H
#define SKEIN_AGENT_CORE_PLAN_FAILURE_H

#include "agent/core/plan/plan.h"

struct failure {
    const char *kind; /* "connection": stable, for scripts */
    const char *cause, *remedy;
};

/* The diagnosis for a report about this action; never NULL. It follows from the report's cause
 * (proto/base/cause.h) and error code. The message is used only if an older agent wrote it. */
const struct failure *failure_of_report(const Skein__ActionReport *report,
                                        const struct plan_move *move);

/* The diagnosis for a failure without a cause, from an agent up to release 1881526; never NULL.
 * code and message may be NULL. */
const struct failure *failure_find(const char *code, const char *message);

#endif
