#include "planner/core/model/json_scan.h"

#include <string.h>

static const char *skip_string(const char *at)
{
    for (at++; *at != '"'; at++)
        at += *at == '\\';
    return at + 1;
}

const char *json_scan_skip(const char *value)
{
    const char *at = value;
    for (int depth = 0;; at++) {
        at += strcspn(at, depth > 0 ? "\"[]{}" : "\"[]{},");
        if (*at == '"')
            at = skip_string(at) - 1;
        else if (*at == '[' || *at == '{')
            depth++;
        else if (depth-- == 0)
            return at;
    }
}

bool json_scan_member(const char *at, struct json_scan_member *ret)
{
    if (at[0] == '}' || at[1] != '"')
        return false;
    const char *key = at + 2, *colon = skip_string(at + 1);
    *ret = (struct json_scan_member){key, (size_t)(colon - key) - 1, colon + 1};
    return true;
}

const char *json_scan_find(const char *object, const char *key)
{
    struct json_scan_member member = {0};
    if (object == NULL || object[0] != '{')
        return NULL;
    for (const char *at = object; json_scan_member(at, &member); at = json_scan_skip(member.value))
        if (member.key_len == strlen(key) && memcmp(member.key, key, member.key_len) == 0)
            return member.value;
    return NULL;
}
