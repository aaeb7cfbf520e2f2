#include "agent/core/orders/key_roles.h"

#include "agent/core/orders/settings.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define TAG_ROW(subject, key, word, is_restricted) {subject, key, word, is_restricted},

static const struct admin_tag {
    const char *subject, *key, *word;
    bool (*is_restricted)(const char *value);
} admin_tags[] = {ADMIN_TAGS(TAG_ROW)};

static const struct admin_tag *find_admin_tag(enum tag_kind kind, const char *key,
                                              const char *value)
{
    const struct admin_tag *row = FIND_BY_TEXT(admin_tags, ARRAY_SIZE(admin_tags), key, key);
    if (row == NULL || (kind != TAG_HOST && strcmp(row->subject, "host") == 0))
        return NULL;
    return row->is_restricted == NULL || row->is_restricted(value) ? row : NULL;
}

bool key_is_admin_tag(enum tag_kind kind, const char *key, const char *value)
{
    return find_admin_tag(kind, key, value) != NULL;
}

int key_check_tag_request(const struct trust_command *c, struct err *err)
{
    JSON_EACH_MEMBER (setting, value, settings_command_values(c)) {
        struct tag_key tag;
        if (!tag_setting_parse(setting, &tag)) {
            /* A malformed tag that an earlier release has stored can still be removed. */
            if (starts_with(setting, SETTINGS_TAG_PREFIX) && !json_is_null(value))
                return err_set(err, ERR_INVALID,
                               "\"%.100s\" is not a tag; use tag.host.HOST/KEY or tag.vm.UUID/KEY",
                               setting);
            continue;
        }
        const struct admin_tag *row = find_admin_tag(tag.kind, tag.key, json_string_value(value));
        if (row == NULL || (c->roles & TRUST_ADMIN) != 0)
            continue;
        if (row->is_restricted != NULL)
            return err_set(err, ERR_DENIED, "only an admin may set the tag %s=%s", tag.key,
                           row->word);
        return err_set(err, ERR_DENIED, "only an admin may change the tag %s", tag.key);
    }
    return 0;
}
