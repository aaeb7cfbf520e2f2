/* listing.h - responses that read the whole fleet, which a task writes. */
#ifndef SKEIN_AGENT_CORE_API_LISTING_H
#define SKEIN_AGENT_CORE_API_LISTING_H

#include "agent/core/api/api_priv.h"
#include "agent/core/base/task.h"

#define API_LISTINGS_MAX 3 /* tasks that write responses at the same time */

/* Answers the caller with the result of `get` or, if that is NULL, of `show`. */
void api_start_listing(struct api *api, struct api_context *c, const struct caller *caller,
                       const struct api_request *r, api_get *get, api_show *show);

#endif
