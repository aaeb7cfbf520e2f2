#include "agent/ctl/plan/action_settings.h"

#include "agent/ctl/show/text.h"
#include "proto/base/texts.h"

#define NOTICEABLE_DOWNTIME_MS 1000 /* the planner's own limits are lower */

/* These only decide how fast a migration is. */
static const char *const tuning[] = {"auto_converge", "bandwidth_mib_s", "between_sites",
                                     "compression",   "concurrent",      "link_mbps",
                                     "parallel",      "zstd_level",      NULL};
static const char *const in_own_line[] = {"accept_loss", "deadline_s", "tls", NULL};

static const struct {
    const char *mode, *text;
} modes[] = {
    {"precopy", ""},
    {"storage", ""},
    {"offline", "migrates offline"},
    {"postcopy", "may switch to post-copy"},
    {"postcopy-after-precopy", "switches to post-copy"},
};

static char *format_raw(const json_t *action _unused_, const char *key, const json_t *value)
{
    if (json_is_string(value))
        return xasprintf("%s %s", key, json_string_value(value));
    _cleanup_(freep) char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    return xasprintf("%s %s", key, text);
}

static char *format_effect(const json_t *action, const char *key, const json_t *value)
{
    if (texts_contain(tuning, key) || texts_contain(in_own_line, key))
        return xstrdup("");
    if (strcmp(key, "downtime_ms") == 0 && json_is_integer(value)) {
        if (json_integer_value(value) <= NOTICEABLE_DOWNTIME_MS)
            return xstrdup("");
        return xasprintf("allows a downtime of %s", MS_TEXT(json_integer_value(value)));
    }
    /* An action that lists its files has a line about them. */
    if (strcmp(key, "copy_storage") == 0)
        return xstrdup(json_array_size(json_at(action, "files")) > 0 ? "" : "copies local disks");
    if (strcmp(key, "rdma") == 0 && json_is_true(value))
        return xstrdup("sends memory over RDMA, which bypasses the firewall");
    for (size_t i = 0; i < ARRAY_SIZE(modes); i++)
        if (strcmp(key, "mode") == 0 && text_is(json_string_value(value), modes[i].mode))
            return xstrdup(modes[i].text);
    return format_raw(action, key, value);
}

static char *join_parameters(const json_t *action,
                             char *(*format)(const json_t *, const char *, const json_t *))
{
    struct buf b = {0};
    const char *carrier = text_at(action, "carrier");
    if (carrier != NULL)
        buf_addf(&b, "by %s", carrier);
    JSON_EACH_MEMBER (key, value, json_object_get(action, "parameters")) {
        if (carrier != NULL && strcmp(key, "mode") != 0 && strcmp(key, "deadline_s") != 0)
            continue; /* the manager uses its own settings */
        _cleanup_(freep) char *text = format(action, key, value);
        if (text[0] != '\0')
            buf_addf(&b, "%s%s", b.len > 0 ? ", " : "", text);
    }
    return buf_take(&b);
}

char *action_settings_list_all(const json_t *action)
{
    return join_parameters(action, format_raw);
}

char *action_settings_describe(const json_t *action)
{
    return join_parameters(action, format_effect);
}
