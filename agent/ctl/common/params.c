#include "agent/ctl/common/params.h"

#include <strings.h>

#include "agent/ctl/show/text.h"
#include "planner/worker/worker.h"

/* Returns a new reference, or NULL if the value of cli_param() stands. */
static json_t *value_of(const char *text, const char *type)
{
    if (strcmp(type, "string") == 0) /* cli_param() removes the quotes of "1.10" */
        return text[0] != '"' ? json_string(text) : NULL;
    size_t digits = strspn(text, "-.0123456789");
    if (strcmp(type, "celsius") == 0 &&
        strcasecmp(text + digits + strspn(text + digits, " °"), "C") == 0)
        return json_loadb(text, digits, JSON_DECODE_ANY, NULL);
    if (strcmp(type, "boolean") != 0)
        return NULL;
    if (strcasecmp(text, "true") == 0 || strcasecmp(text, "yes") == 0)
        return json_true();
    return strcasecmp(text, "false") == 0 || strcasecmp(text, "no") == 0 ? json_false() : NULL;
}

json_t *params_typed_value(const char *key, json_t *value, const char *const *typed,
                           const json_t *manifest)
{
    const char *dot = strchr(key, '.'), *text = NULL;
    const json_t *declared =
        json_object_get(json_object_get(manifest, "parameters"), dot != NULL ? dot + 1 : key);
    for (size_t len = strlen(key); *typed != NULL; typed++) /* the last option counts */
        if (strncmp(*typed, key, len) == 0 && (*typed)[len] == '=')
            text = *typed + len + 1;
    json_t *retyped = text != NULL ? value_of(text, text_or(declared, "type", "")) : NULL;
    return retyped != NULL ? retyped : json_incref(value);
}

json_t *params_for_policy(json_t *params, const char *const *typed, const char *source, size_t len)
{
    const struct worker_request request = {
        .task = WORKER_CHECK, .policy_name = "policy", .policy = source, .policy_len = len};
    _cleanup_(worker_result_done) struct worker_result result = {0};
    struct err ignored;
    if (params == NULL || worker_run(&request, &result, &ignored) < 0)
        return json_incref(params);
    json_t *all = json_object();
    JSON_EACH_MEMBER (key, value, params)
        json_object_set_new(all, key, params_typed_value(key, value, typed, result.manifest));
    return all;
}
