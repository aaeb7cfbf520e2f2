#include "agent/ctl/common/stored_policies.h"

#include "agent/ctl/common/shipped.h"
#include "planner/core/model/jread.h"
#include "planner/core/model/settings.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"

/* A snapshot omits the source of a shipped policy, and has only its parameters. */
static int add_shipped_source(json_t *entry, const json_t *params, struct err *err)
{
    _cleanup_(freep) char *written = NULL;
    size_t len;
    const char *source = shipped_policy(text_of(entry, "name"), &len);
    if (source == NULL)
        return 0;
    if (params != NULL && settings_write(source, len, params, &written, &len, err) < 0)
        return err_wrap(err, "policy %s", text_of(entry, "name"));
    json_object_set_new(entry, "source", json_stringn(written != NULL ? written : source, len));
    return 0;
}

static int add_policies(json_t *list, const json_t *items, bool is_active, struct err *err)
{
    JSON_EACH (item, items) {
        const char *name = text_of(item, "name");
        if (json_find_object_by_string(list, "name", name) != NULL)
            continue;
        _cleanup_json_ json_t *entry =
            json_pack("{s:s, s:b}", "name", name, "is_active", is_active);
        json_array_append(list, entry);
        if (text_at(item, "source") != NULL)
            json_object_set(entry, "source", json_at(item, "source"));
        else if (add_shipped_source(entry, json_at(item, "params"), err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int stored_policies_list(const json_t *snapshot, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *list = json_array();
    if (add_policies(list, json_at(snapshot, "guards"), true, err) < 0 ||
        add_policies(list, json_at(snapshot, "decision_state.active"), true, err) < 0 ||
        add_policies(list, json_at(snapshot, "decision_state.inactive"), false, err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(list);
    return 0;
}

static int keep_policies(void *parts, const char *key, int index _unused_, const struct jnode *node,
                         struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    if (!text_is(key, "guards") && !text_is(key, "decision_state"))
        return 0;
    if (jnode_canon(node, &text, err) < 0)
        return -(int)err->code;
    json_object_set_new(parts, key, json_loadb(text.data, text.len, 0, NULL));
    return 0;
}

int stored_policies_parse(const char *snapshot, size_t len, json_t **ret, struct err *err)
{
    static const char *const streamed[] = {"hosts", "vms", "rules", NULL};
    _cleanup_json_ json_t *parts = json_object();
    const struct jread reader = {.streamed = streamed, .piece = keep_policies, .ctx = parts};
    if (jread_run(&reader, "snapshot", snapshot, len, err) < 0)
        return -(int)err->code;
    return stored_policies_list(parts, ret, err);
}

bool stored_policies_is_file(const char *operand)
{
    return strchr(operand, '/') != NULL || text_is(operand, "-") || file_exists(operand);
}

int stored_policies_read_source(const json_t *stored, const char *operand, char **ret,
                                size_t *ret_len, struct err *err)
{
    const json_t *policy = json_find_object_by_string(stored, "name", operand);
    if (policy == NULL || stored_policies_is_file(operand))
        return policy_source_read(operand, ret, ret_len, err);
    const json_t *source = json_at(policy, "source");
    if (source == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "the snapshot lacks the source of policy %s; name its file, or save a "
                       "snapshot with: skein status --save FILE",
                       operand);
    *ret_len = json_string_length(source);
    *ret = xstrdup(json_string_value(source));
    return 0;
}
