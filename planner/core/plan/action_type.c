/* action_type.c - the names of the action types in a plan document. */
#include <inttypes.h>

#include "planner/core/plan/plan_doc.h"
#include "proto/base/util.h"

static const char *const type_names[] = {"migrate", "start",  "shutdown",
                                         "suspend", "resume", "copy-storage",
                                         "standby", "wake",   "prepare-copy"};

const char *plan_action_type_name(enum plan_action_type t)
{
    return type_names[t];
}

int plan_action_type_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(type_names); i++)
        if (strcmp(type_names[i], name) == 0)
            return (int)i;
    return -1;
}
