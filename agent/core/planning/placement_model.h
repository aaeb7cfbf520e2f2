/* placement_model.h - the leader's model of a large cluster, which is kept current between
 * placements. Pure.
 *
 * A snapshot of 1,000 hosts takes more than ten times as long as a placement. The model is
 * therefore built once, and only the hosts that change are read again (placement_watch.h). */
#ifndef SKEIN_AGENT_CORE_PLANNING_PLACEMENT_MODEL_H
#define SKEIN_AGENT_CORE_PLANNING_PLACEMENT_MODEL_H

#include "agent/core/planning/placement_watch.h"
#include "planner/core/model/model_extend.h"

struct placement_model; /* opaque */

struct placement_model *placement_model_new(void);
void placement_model_free(struct placement_model *pm); /* NULL is fine */

/* Call often. Builds the model, and keeps the changes that await a request few. */
void placement_model_tick(struct placement_model *pm, const struct placement_source *from);

/* Returns the current model, which is valid until the next tick or call of this function. */
int placement_model_get(struct placement_model *pm, const struct placement_source *from,
                        struct model_base **ret, struct err *err);

/* Does the model lack a change of this host? NULL means any host. */
bool placement_model_lags(struct placement_model *pm, const struct placement_source *from,
                          const char *host);

/* A snapshot with the named hosts and the hosts that affect them. The caller frees the text.
 * The reservations of all other hosts are removed from `reserved`. */
int placement_model_excerpt(const struct placement_model *pm, const struct placement_source *from,
                            const json_t *names, json_t *reserved, char **ret, size_t *ret_len,
                            struct err *err);

#endif
