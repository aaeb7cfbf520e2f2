#include "agent/ctl/common/shipped.h"

#include "agent/ctl/common/alert_relief_lua.h"
#include "agent/ctl/common/balance_lua.h"
#include "agent/ctl/common/consolidation_lua.h"
#include "agent/ctl/common/enforce_rules_lua.h"
#include "agent/ctl/common/maintenance_drain_lua.h"
#include "agent/ctl/common/night_consolidation_lua.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/common/spread_ha_lua.h"
#include "agent/ctl/common/thermal_relief_lua.h"
#include "proto/base/installed.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

const char *shipped_policy(const char *name, size_t *ret_len)
{
    const struct {
        const char *name;
        const unsigned char *source;
        size_t len;
    } all[] = {
        {"alert_relief", alert_relief_lua, alert_relief_lua_len},
        {"balance", balance_lua, balance_lua_len},
        {"consolidation", consolidation_lua, consolidation_lua_len},
        {"enforce_rules", enforce_rules_lua, enforce_rules_lua_len},
        {"maintenance_drain", maintenance_drain_lua, maintenance_drain_lua_len},
        {"night_consolidation", night_consolidation_lua, night_consolidation_lua_len},
        {"spread_ha", spread_ha_lua, spread_ha_lua_len},
        {"thermal_relief", thermal_relief_lua, thermal_relief_lua_len},
    };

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

int policy_source_read(const char *path, char **ret, size_t *ret_len, struct err *err)
{
    if (strchr(path, '/') != NULL || file_exists(path))
        return file_read_text(path, POLICY_MAX, ret, ret_len, err);
    _cleanup_(freep) char *name =
        xasprintf("share/skein/policies/%s%s", path, strchr(path, '.') == NULL ? ".lua" : "");
    _cleanup_(freep) char *installed = installed_path(name);
    const char *source = installed == NULL ? shipped_policy(path, ret_len) : NULL;
    if (source == NULL)
        return file_read_text(installed != NULL ? installed : path, POLICY_MAX, ret, ret_len, err);
    *ret = xasprintf("%.*s", (int)*ret_len, source);
    return 0;
}
