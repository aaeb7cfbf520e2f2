#include "planner/core/model/shipped.h"

#include "planner/core/model/alert_relief_lua.h"
#include "planner/core/model/balance_lua.h"
#include "planner/core/model/consolidation_lua.h"
#include "planner/core/model/enforce_rules_lua.h"
#include "planner/core/model/maintenance_drain_lua.h"
#include "planner/core/model/night_consolidation_lua.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/spread_ha_lua.h"
#include "planner/core/model/thermal_relief_lua.h"
#include "proto/base/util.h"
#include "proto/canon.h"

static const struct {
    const char *name;
    const unsigned char *source;
    size_t len;
} all[] = {

#define POLICY(name)                                                                               \
    {                                                                                              \
#name, name##_lua, sizeof name##_lua                                                       \
    }
    POLICY(alert_relief),  POLICY(balance),           POLICY(consolidation),
    POLICY(enforce_rules), POLICY(maintenance_drain), POLICY(night_consolidation),
    POLICY(spread_ha),     POLICY(thermal_relief),
#undef POLICY
};

const char *shipped_name(size_t index)
{
    return index < ARRAY_SIZE(all) ? all[index].name : NULL;
}

void *shipped_source_share(void *source, size_t len)
{
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (all[i].len == len && memcmp(all[i].source, source, len) == 0) {
            free(source);
            return (void *)(uintptr_t)all[i].source;
        }
    return source;
}

void shipped_source_free(void *source)
{
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (source == all[i].source)
            return;
    free(source);
}

const char *shipped_policy(const char *name, size_t *ret_len)
{
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        size_t n = strlen(all[i].name);
        if (strncmp(name, all[i].name, n) != 0 ||
            (name[n] != '\0' && strcmp(name + n, ".lua") != 0))
            continue;
        *ret_len = all[i].len;
        return (const char *)all[i].source;
    }
    return NULL;
}

const char *shipped_nearest(const char *name)
{
    const char *names[ARRAY_SIZE(all) + 1] = {NULL};
    size_t len;
    if (shipped_policy(name, &len) != NULL)
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        names[i] = all[i].name;
    return nearest_word(name, names);
}

bool shipped_differs(const char *name, const char *source, size_t len)
{
    _cleanup_json_ json_t *params = NULL;
    size_t shipped_len, skip = 0;
    struct err err;
    const char *shipped = shipped_policy(name, &shipped_len);
    if (shipped == NULL || settings_read(source, len, &params, &skip, &err) < 0)
        return false;
    return len - skip != shipped_len || memcmp(source + skip, shipped, shipped_len) != 0;
}

bool shipped_is_outdated_night_consolidation(const char *name, const char *source, size_t len)
{
    return strcmp(name, "night_consolidation") == 0 &&
           memmem(source, len, "wake_before", strlen("wake_before")) != NULL &&
           memmem(source, len, "wake_all", strlen("wake_all")) == NULL;
}
