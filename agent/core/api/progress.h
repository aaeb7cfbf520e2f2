/* progress.h - the progress of work (agent/core/progress) in the API's responses. */
#ifndef SKEIN_AGENT_CORE_API_PROGRESS_H
#define SKEIN_AGENT_CORE_API_PROGRESS_H

#include "agent/core/api/api_priv.h"
#include "agent/core/leader/leader_progress.h"

/* GET /v1/progress?kind=KIND&name=NAME,NAME */
api_show api_show_progress;

/* The following functions are only for the leader. */

struct progress_context api_get_progress_context(const struct api_context *c);
/* Returns the progress of work of a kind that the route accepts, which must exist. `name` is NULL
 * for a kind without names. */
json_t *api_get_progress(const struct api_context *c, const char *kind, const char *name);
json_t *api_get_plan_progress(const struct api_context *c, const struct plan *p);

/* ---- show.c ---- */

/* Finds the plan with this ID, or with this unique beginning of an ID. */
int api_find_plan(const struct api_context *c, const char *id, struct plan **ret, struct err *err);

#endif
