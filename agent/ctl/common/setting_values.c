#include "agent/ctl/common/setting_values.h"

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/common/windows.h"
#include "proto/canon.h"

#define CHANGES_MAX 100    /* in one signed command */
#define CHANGES_BYTES 8192 /* of their JSON; leaves room for the certificate and a reason */
#define CATCH_UP_MS 5000   /* until the agent has the leader's settings */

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

json_t *setting_take_batch(json_t *values)
{
    json_t *batch = json_object();
    size_t bytes = 0;
    JSON_EACH_MEMBER (setting, value, values) {
        if (json_object_size(batch) == CHANGES_MAX || bytes >= CHANGES_BYTES)
            break;
        bytes += strlen(setting) + json_dumpb(value, NULL, 0, JSON_ENCODE_ANY);
        json_object_set(batch, setting, value);
    }
    JSON_EACH_MEMBER (setting, value, batch)
        json_object_del(values, setting);
    return batch;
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
