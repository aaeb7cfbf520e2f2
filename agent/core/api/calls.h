/* calls.h - what the routes (api.c), the waiting calls (calls.c) and the relay (relay.c) share. */
#ifndef SKEIN_AGENT_CORE_API_CALLS_H
#define SKEIN_AGENT_CORE_API_CALLS_H

#include "agent/core/api/api_priv.h"

/* Routes the call, which is answered now or waits. */
void api_serve(struct api *api, struct api_context *c, const struct caller *caller,
               const Skein__ApiCall *call);

/* Serves the call again in a moment. It must have had no effect. Takes what call holds. */
void api_ask_again(struct api *api, struct api_context *c, struct call *call);

/* Returns false, and says why, if no request can be handed on to a leader now. */
bool api_can_reach_leader(const struct api_context *c, struct err *err);

/* Frees what the call holds. */
void api_call_done(struct call *call);

/* Returns a copy that can wait or be handed on. The body of a GET request is ignored. */
Skein__ApiCall *api_copy_request(const struct api_request *r);
/* The leader's answer completes this agent's own; planner is NULL if there is none. */
void api_answer_merged(struct api_context *c, const struct call *call, const json_t *planner,
                       const char *why);

#endif
