/* obstacles.h - all that the planner's model holds against one migration, for the doctor. Pure. */
#ifndef SKEIN_PLANNER_CORE_OBSTACLES_H
#define SKEIN_PLANNER_CORE_OBSTACLES_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Returns a new list of findings {"code", "evidence", "remedy", "advice"}: everything that the host
 * lacks, its drawbacks, and the VM's back-off. Unknown facts are no findings. As for a user's
 * request, the VM may afterwards reach any site in this model. */
json_t *obstacles_list(struct model *m, int vm, int to);

#endif
