/* restart_tag_rules.h - the should rules that a policy derives from tags, for the leader's restart
 * search. Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_RESTART_TAG_RULES_H
#define SKEIN_PLANNER_WORKER_EVALUATE_RESTART_TAG_RULES_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* If the first item of request is {"tag_rules": true}, appends to answer each rule from the index
 * first onwards that applies to a crashed VM: {"rule": NAME, "apart": BOOL, "by_domain": BOOL,
 * "weight": THOUSANDTHS, "vms": [UUID]}. */
void restart_tag_rules_add(const struct model *m, int first, const json_t *request, json_t *answer);

#endif
