/* tag_check.c - validates a tag's key and value. */
#include <string.h>

#include "planner/core/model/tag_key.h"
#include "planner/core/model/thermal_assess.h"

int tag_check(const char *key, const char *value, struct err *err)
{
    if (key[0] == '\0' || strlen(key) > TAG_KEY_MAX || strpbrk(key, " ,=") != NULL)
        return err_set(
            err, ERR_INVALID,
            "the tag key \"%.64s\" must have 1 to %d bytes, and no space, comma or \"=\"", key,
            TAG_KEY_MAX);
    if (value[0] == '\0' || strlen(value) > TAG_VALUE_MAX)
        return err_set(err, ERR_INVALID, "the value of the tag %s must have 1 to %d bytes", key,
                       TAG_VALUE_MAX);
    if (strcmp(key, TAG_CPU_LIMIT) == 0 && thermal_parse_cpu_limit(value) == QUANTITY_UNKNOWN)
        return err_set(err, ERR_INVALID, "the tag %s must be a temperature from 40 to 125", key);
    return 0;
}
