/* api/timeline.h - the parts of GET /v1/timeline that the archive shares. Pure. */
#ifndef SKEIN_AGENT_CORE_API_TIMELINE_H
#define SKEIN_AGENT_CORE_API_TIMELINE_H

#include "agent/core/fleet/view.h"

struct api_context;
struct api_request;
struct plan_item;

struct timeline_filter {
    char *vm, *host, *rule, *user; /* owned; NULL matches every record */
    msec since, until;
    int64_t limit;
};

/* Call timeline_filter_done() after a failure too. */
int timeline_filter_read(const char *query, msec now, struct timeline_filter *filter,
                         struct err *err);
void timeline_filter_done(struct timeline_filter *filter);

/* Reads a number from 1 to max. Leaves *ret unchanged if the query does not have the key. */
int api_query_number(const char *query, const char *key, int64_t max, int64_t *ret,
                     struct err *err);

/* item is the action from which the record was made, or NULL. Returns a new reference. */
json_t *timeline_record_json(const struct view *view, const Skein__TimelineRecord *r,
                             const struct plan_item *item);

/* The leader's shell answers the archive's routes, and the core only relays them. A call reaches
 * this function if it has waited for an election that this agent has won. */
int api_show_archive(const struct api_context *c, const struct api_request *r, json_t **ret,
                     struct err *err);

#endif
