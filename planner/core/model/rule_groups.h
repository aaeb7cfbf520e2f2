/* rule_groups.h - turns each rule with "each" into one rule for each owner or tag value. Pure;
 * internal to the reading of snapshots. */
#ifndef SKEIN_PLANNER_CORE_MODEL_RULE_GROUPS_H
#define SKEIN_PLANNER_CORE_MODEL_RULE_GROUPS_H

#include "planner/core/model/model_parser.h"

/* The model's rules must correspond to the parser's. They are sorted by name again afterwards. */
void rule_groups_expand(struct parser *p);

#endif
