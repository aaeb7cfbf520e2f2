/* power_policies.h - the value of the VM tag power_policy, which lists the policies that may stop
 * and start the VM, separated by commas. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_POWER_POLICIES_H
#define SKEIN_PLANNER_CORE_MODEL_POWER_POLICIES_H

#include <stdbool.h>
#include <stddef.h>

#define POWER_POLICIES_MAX 8
#define POWER_POLICY_NAME_SIZE 65

struct power_policies {
    char names[POWER_POLICIES_MAX][POWER_POLICY_NAME_SIZE];
    size_t n;
};

/* Spaces around a name are ignored, and `tag` may be NULL. Returns false if a name is empty or too
 * long, or if there are too many. The other names are still returned. */
bool power_policies_parse(const char *tag, struct power_policies *ret);

bool power_policies_allow(const char *tag, const char *policy);

#endif
