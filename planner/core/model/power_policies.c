#include "planner/core/model/power_policies.h"

#include <stdio.h>
#include <string.h>

static bool add_name(struct power_policies *list, const char *name, size_t len)
{
    for (; len > 0 && name[0] == ' '; len--)
        name++;
    while (len > 0 && name[len - 1] == ' ')
        len--;
    if (len == 0 || len >= POWER_POLICY_NAME_SIZE || list->n == POWER_POLICIES_MAX)
        return false;
    snprintf(list->names[list->n++], POWER_POLICY_NAME_SIZE, "%.*s", (int)len, name);
    return true;
}

bool power_policies_parse(const char *tag, struct power_policies *ret)
{
    bool is_valid = true;
    ret->n = 0;
    while (tag != NULL) {
        size_t len = strcspn(tag, ",");
        if (!add_name(ret, tag, len))
            is_valid = false;
        tag = tag[len] == ',' ? tag + len + 1 : NULL;
    }
    return is_valid;
}

bool power_policies_allow(const char *tag, const char *policy)
{
    struct power_policies allowed;
    power_policies_parse(tag, &allowed);
    for (size_t i = 0; i < allowed.n; i++)
        if (strcmp(allowed.names[i], policy) == 0)
            return true;
    return false;
}
