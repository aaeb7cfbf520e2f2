#include "planner/core/model/shipped.h"

#include <stdatomic.h>

#include "planner/core/model/alert_relief_lua.h"
#include "planner/core/model/balance_lua.h"
#include "planner/core/model/bundle.h"
#include "planner/core/model/consolidation_lua.h"
#include "planner/core/model/enforce_rules_lua.h"
#include "planner/core/model/maintenance_drain_lua.h"
#include "planner/core/model/night_consolidation_lua.h"
#include "planner/core/model/office_hours_lua.h"
#include "planner/core/model/settings.h"
#include "planner/core/model/shipped_modules.h"
#include "planner/core/model/spread_ha_lua.h"
#include "planner/core/model/thermal_relief_lua.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define POLICY(name) {#name, name##_lua, sizeof name##_lua},

static const struct shipped_file {
    const char *name;
    const unsigned char *source;
    size_t len;
} all[] = {SHIPPED_POLICIES(POLICY)};

static const struct shipped_file modules[] = {SHIPPED_MODULES};

/* Each policy's bundle, made at its first use. Without modules, this is the compiled-in source. */
static const char *_Atomic bundles[ARRAY_SIZE(all)];

const char *shipped_module(const char *name, size_t *ret_len)
{
    char path[BUNDLE_PATH_SIZE];
    bundle_module_path(name, path);
    for (const struct shipped_file *module = modules; module->name != NULL; module++)
        if (strcmp(module->name, path) == 0) {
            *ret_len = module->len;
            return (const char *)module->source;
        }
    return NULL;
}

static int read_module(const void *ctx _unused_, const char *name, char **ret, struct err *err)
{
    size_t len;
    const char *source = shipped_module(name, &len);
    if (source == NULL)
        return err_set(err, ERR_NOT_FOUND, "the module is not shipped");
    *ret = xasprintf("%.*s", (int)len, source);
    return 0;
}

static const char *bundle_of(size_t index, size_t *ret_len)
{
    const struct shipped_file *policy = &all[index];
    const char *plain = (const char *)policy->source;
    if (bundles[index] == NULL) {
        char *made = NULL;
        const char *none = NULL;
        size_t len = 0;
        int rc = bundle_make(plain, policy->len, policy->name, read_module, NULL, &made, &len,
                             &(struct err){0});
        REQUIRE(rc == 0);
        const char *kept = len == policy->len ? plain : made;
        if (!atomic_compare_exchange_strong(&bundles[index], &none, kept) || kept != made)
            free(made);
    }
    const char *bundle = bundles[index];
    *ret_len = bundle == plain ? policy->len : strlen(bundle);
    return bundle;
}

const char *shipped_name(size_t index)
{
    return index < ARRAY_SIZE(all) ? all[index].name : NULL;
}

void *shipped_source_share(void *source, size_t len)
{
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        size_t shipped_len;
        if (memmem(source, len, all[i].source, all[i].len) == NULL)
            continue; /* bundling an unused policy would waste memory */
        const char *shipped = bundle_of(i, &shipped_len);
        if (shipped_len == len && memcmp(shipped, source, len) == 0) {
            free(source);
            return (void *)(uintptr_t)shipped;
        }
    }
    return source;
}

void shipped_source_free(void *source)
{
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (source == bundles[i])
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
        return bundle_of(i, ret_len);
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

bool shipped_is_unchanged(const char *name, const char *source, size_t len)
{
    return shipped_policy(name, &(size_t){0}) != NULL && !shipped_differs(name, source, len);
}

bool shipped_is_outdated_night_consolidation(const char *name, const char *source, size_t len)
{
    return strcmp(name, "night_consolidation") == 0 &&
           memmem(source, len, "wake_before", strlen("wake_before")) != NULL &&
           memmem(source, len, "wake_all", strlen("wake_all")) == NULL;
}
