/* tags_command.c - decides whether a signed command may change tags. */
#include "agent/core/orders/tags.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

static const struct gate_rule *rule_using(const struct gate_rules *rules, const struct tag_key *tag)
{
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *r = &rules->rules[i];
        const struct gate_tag *used = tag->kind == TAG_VM ? r->tags : r->host_tags;
        size_t n = tag->kind == TAG_VM ? r->n_tags : r->n_host_tags;
        if (FIND_BY_TEXT(used, n, key, tag->key) != NULL)
            return r;
    }
    return NULL;
}

int tags_check_command(const struct gate_rules *rules, const struct trust_command *c,
                       struct err *err)
{
    JSON_EACH_MEMBER (setting, value, settings_command_values(c)) {
        struct tag_key tag;
        if (!tag_setting_parse(setting, &tag))
            continue;
        if (json_is_string(value) && tag_check(tag.key, json_string_value(value), err) < 0)
            return -(int)err->code;
        const struct gate_rule *rule = rule_using(rules, &tag);
        /* Admin only: `skein vm tag` and `skein host tag` for a key that an approval rule uses */
        if (rule != NULL && (c->roles & TRUST_ADMIN) == 0)
            return err_set(err, ERR_DENIED,
                           "approval rule %s uses the tag %s, so only an admin may change that tag",
                           rule->name, tag.key);
    }
    return 0;
}
