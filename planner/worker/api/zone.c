#include "planner/worker/api/zone.h"

#include <strings.h>

#include "planner/worker/api/tzdata.h"
#include "proto/base/zone_rule.h"

bool zone_offset(const char *zone, int64_t at, int64_t *ret_seconds)
{
    if (strcasecmp(zone, "UTC") == 0 || strcasecmp(zone, "Z") == 0) {
        *ret_seconds = 0;
        return true;
    }
    struct zone_rule rule;
    if (zone_rule_parse_offset(zone, &rule)) {
        *ret_seconds = rule.standard;
        return true;
    }
    const struct tz_zone *z = tzdata_find(zone);
    if (z == NULL)
        return false;
    size_t next = 0;
    while (next < z->n_transitions && z->transitions[next].at <= at)
        next++;
    if (next < z->n_transitions || (next > 0 && z->rule[0] == '\0')) {
        *ret_seconds = z->transitions[next > 0 ? next - 1 : 0].offset;
        return true;
    }
    if (zone_rule_parse(z->rule, &rule) == NULL)
        return false;
    *ret_seconds = zone_rule_offset(&rule, at);
    return true;
}
