/* site_waves.h - divides the drain of a site into waves. Pure.
 *
 * A wave is one plan. VMs that belong together form a group, which moves in one wave or not at all.
 * The leader plans only the next wave from each snapshot. The forecast plans all waves in a row. */
#ifndef SKEIN_PLANNER_CORE_SITE_WAVES_H
#define SKEIN_PLANNER_CORE_SITE_WAVES_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"
#include "proto/base/util.h"

#define SITE_DRAIN_TYPE "site-drain"
#define SITE_DRAIN_REASON "site drain from %s to %s" /* of each wave's plan */
#define SITE_WAVE_SIZE 10                            /* VMs, by default */
#define SITE_WAVE_SIZE_MAX 100

struct site_waves; /* opaque */

/* command: the signed order (agent/core/orders/site_drain.h), optionally with "refusals"
 * (agent/core/sites/site_refusals.h). Borrows the command, and borrows and modifies the model. */
struct site_waves *site_waves_new(struct model *m, const json_t *command);
void site_waves_free(struct site_waves *w);
DEFINE_CLEANUP(struct site_waves, site_waves_free)

/* Plans the waves with this function instead of planner_run(). */
typedef int site_waves_search(void *ctx, const struct planner_problem *problem,
                              struct planner_result **ret, struct err *err);
void site_waves_set_search(struct site_waves *w, site_waves_search *search, void *ctx);

/* Plans the wave that starts now, and treats it as finished in later calls. If there is no such
 * wave, *ret is NULL, and *ret_retry_at is the time for the next call, or QUANTITY_UNKNOWN if no
 * remaining VM can move. */
int site_waves_next(struct site_waves *w, msec now, struct planner_result **ret, msec *ret_retry_at,
                    struct err *err);

/* Why site_waves_next() has returned no wave, as a sentence that the caller frees. */
char *site_waves_explain(const struct site_waves *w, msec now, msec retry_at);

/* Why a VM of the drained site cannot move; NULL if no obstacle has been found. */
const struct fit_refusal *site_waves_obstacle(const struct site_waves *w, int vm);
json_t *site_wave_totals(int64_t mib, int64_t ms, int64_t downtime_ms); /* a new reference */

#endif
