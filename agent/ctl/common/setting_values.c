#include "agent/ctl/common/setting_values.h"

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/common/windows.h"
#include "proto/canon.h"

#define CATCH_UP_MS 5000 /* until the agent has the leader's settings */

static bool is_link_setting(const char *key, const char *field)
{
    return strncmp(key, "links.", strlen("links.")) == 0 && strcmp(strrchr(key, '.'), field) == 0;
}

int setting_normalise(const char *key, char **value, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_json_ json_t *read = json_object();
    int64_t mbps;
    if (is_link_setting(key, ".windows") && windows_from_option(*value, read, err) < 0)
        return err_wrap(err, "%s", key);
    JSON_EACH_AT (i, window, json_object_get(read, "windows"))
        buf_addf(&text, "%s%s", i > 0 ? "; " : "", json_string_value(window));
    if (is_link_setting(key, ".mbps") &&
        quantity_parse_whole(*value, UNIT_MBPS, 0, INT32_MAX, &mbps, NULL) == 0)
        buf_addf(&text, "%lld", (long long)mbps);
    if (text.len > 0) {
        free(*value);
        *value = buf_take(&text);
    }
    return 0;
}

int setting_compare(const struct cli *cli, const json_t *settings, json_t *values, json_t **ret,
                    struct err *err)
{
    _cleanup_json_ json_t *request =
        json_pack("{s:s, s:O}", "version", text_or(settings, "version", "0"), "values", values);
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    const struct wait_loop loop = {
        .interval = WAIT_SHORT_INTERVAL_MS, .outage = CATCH_UP_MS, .retried = WAIT_CODE(ERR_STALE)};
    int rc = wait_call(loop, cli, "/v1/config/compare", body, ret, err);
    if (rc == 0 && json_at(*ret, "problem") != NULL)
        return err_set(err, ERR_INVALID, "%s", text_of(*ret, "problem.message"));
    return rc;
}
