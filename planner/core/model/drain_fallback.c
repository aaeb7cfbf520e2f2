#include "planner/core/model/drain_fallback.h"

#include "proto/base/texts.h"

const char *drain_fallback_get_action(const char *fallback)
{
    if (text_is(fallback, "shutdown") || text_is(fallback, "restart"))
        return "shutdown";
    if (text_is(fallback, "suspend"))
        return "suspend";
    return NULL;
}

bool drain_fallback_stops(const char *fallback)
{
    return drain_fallback_get_action(fallback) != NULL;
}
