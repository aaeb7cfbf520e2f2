/* no_saving.h - why no host of a cluster can enter standby. Pure. The spare voter must be marked.
 */
#ifndef SKEIN_PLANNER_CORE_NO_SAVING_H
#define SKEIN_PLANNER_CORE_NO_SAVING_H

#include "planner/core/model/model.h"

/* Returns "no host can enter standby:", and one line for each reason. The caller frees it. */
char *standby_describe_obstacles(const struct model *m, int64_t n_plus);
/* Returns why no host can enter standby and how to fix that, or else NULL. The caller frees it. */
char *standby_explain_why_no_host_qualifies(const struct model *m);

#endif
