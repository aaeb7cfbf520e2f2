#include "planner/core/model/tag_key.h"

#include <stdio.h>

#include "proto/base/hash.h"
#include "proto/base/util.h"

const char *tag_kind_name(enum tag_kind kind)
{
    return kind == TAG_VM ? "vm" : "host";
}

char *tag_setting(enum tag_kind kind, const char *id, const char *key)
{
    return xasprintf("tag.%s.%s/%s", tag_kind_name(kind), id, key);
}

bool tag_setting_parse(const char *setting, struct tag_key *ret)
{
    static const char host[] = "tag.host.", vm[] = "tag.vm.";
    bool is_vm = strncmp(setting, vm, sizeof vm - 1) == 0;
    if (!is_vm && strncmp(setting, host, sizeof host - 1) != 0)
        return false;
    const char *id = setting + (is_vm ? sizeof vm : sizeof host) - 1;
    size_t n = strcspn(id, "/");
    if (n == 0 || n >= sizeof ret->id || id[n] != '/' || id[n + 1] == '\0')
        return false;
    ret->kind = is_vm ? TAG_VM : TAG_HOST;
    snprintf(ret->id, sizeof ret->id, "%.*s", (int)n, id);
    ret->key = id + n + 1;
    return !is_vm || uuid_is_valid(ret->id);
}
