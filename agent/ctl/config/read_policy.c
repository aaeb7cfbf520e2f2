/* read_policy.c - reads one policy of a configuration file, and loads its code in the sandbox. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/config/reader.h"
#include "agent/ctl/policy/order_limits.h"
#include "planner/core/model/settings.h"
#include "proto/json_write.h"
#include "proto/plan_classes.h"

/* Returns the stored "main" or "shadow" version that supplies what the file omits, or NULL. */
static json_t *find_kept_version(const struct config_reader *r, const char *name, const char *stage)
{
    return r->prunes ? NULL : json_at(json_object_get(r->live->config.versions, name), stage);
}

static int read_code(struct config_reader *r, const char *name, const json_t *mapping,
                     const json_t *kept, struct policy_version *v)
{
    const char *file = NULL, *source = NULL;
    if (reader_get_text(r, mapping, "source", &source) < 0 ||
        reader_get_text(r, mapping, "file", &file) < 0)
        return -(int)r->err->code;
    if (file != NULL && source != NULL)
        return err_set(r->err, ERR_INVALID, "a policy has either \"file\" or \"source\"");
    if (file != NULL) {
        _cleanup_(freep) char *path = reader_resolve_path(r, file);
        return policy_source_read(path, &v->source, &v->len, r->err);
    }
    if (source == NULL && kept != NULL)
        source = configuration_get_code(kept);
    if (source != NULL)
        v->len = strlen(source);
    else
        source = shipped_policy(name, &v->len);
    if (source == NULL && shipped_nearest(name) != NULL)
        return err_set(r->err, ERR_NOT_FOUND, "%s is not a shipped policy; did you mean \"%s\"?",
                       name, shipped_nearest(name));
    if (source == NULL)
        return err_set(r->err, ERR_NOT_FOUND, "%s is not a shipped policy; add \"file: %s.lua\"",
                       name, name);
    v->source = xasprintf("%.*s", (int)v->len, source);
    return 0;
}

/* Adds a parameter as --param does. The list `texts` owns the strings of p->texts. */
static int add_param(struct config_reader *r, const char *key, const char *text,
                     struct policy_params *p, json_t *texts)
{
    if (json_array_size(texts) >= SETTINGS_MAX)
        return err_set(r->err, ERR_LIMIT, "a policy can have at most %d parameters", SETTINGS_MAX);
    if (p->all == NULL)
        p->all = json_object();
    _cleanup_json_ json_t *number = json_loads(text, JSON_DECODE_ANY, NULL);
    json_object_set_new(p->all, key,
                        json_is_number(number) ? json_incref(number) : json_string(text));
    json_t *assignment = json_sprintf("%s=%s", key, text);
    p->texts[json_array_size(texts)] = json_string_value(assignment);
    return json_array_append_new(texts, assignment);
}

static int read_params(struct config_reader *r, const json_t *mapping, struct policy_params *p,
                       json_t *texts)
{
    if (reader_check_mapping(r, mapping, "params", NULL) < 0)
        return -(int)r->err->code;
    JSON_EACH_MEMBER (key, member, mapping) {
        _cleanup_(freep) char *text = NULL;
        if (reader_join(r, reader_enter(r, mapping, key), key, &text) < 0 ||
            add_param(r, key, text, p, texts) < 0)
            return -(int)r->err->code;
    }
    return 0;
}

static int keep_params(struct config_reader *r, const json_t *kept, struct policy_params *p,
                       json_t *texts)
{
    _cleanup_json_ json_t *stored = configuration_describe_version(kept);
    JSON_EACH_MEMBER (key, value, json_at(stored, "params")) {
        if (json_object_get(p->all, key) != NULL)
            continue;
        _cleanup_(freep) char *text =
            json_is_string(value) ? xstrdup(json_string_value(value))
                                  : json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        if (add_param(r, key, text, p, texts) < 0)
            return -(int)r->err->code;
    }
    return 0;
}

/* The sandbox checks all parameters at once, and its message names the wrong one first. */
static void enter_named_param(struct config_reader *r, const json_t *params)
{
    _cleanup_(freep) char *message = xstrdup(or_empty(strstr(r->err->msg, "param")));
    for (char *rest = message, *word; (word = strsep(&rest, " .:;,'\"")) != NULL;)
        if (reader_enter(r, params, word) != NULL)
            return;
}

/* Keeps the digest of a stored version that differs only in its line endings. */
static void prefer_stored_version(const struct config_reader *r, const char *name, json_t *version)
{
    static const char *const keys[] = {"source", "digest"};
    _cleanup_json_ json_t *wanted = configuration_describe_version(version);
    JSON_EACH_MEMBER (stage, stored, json_object_get(r->live->config.versions, name)) {
        _cleanup_json_ json_t *described = configuration_describe_version(stored);
        if (json_equal(described, wanted)) {
            JSON_COPY_MEMBERS(version, stored, keys);
            return;
        }
    }
}

/* Returns true if the code and the parameters give the stored version, which needs no check. */
static bool is_stored(const json_t *stored, const struct policy_version *v,
                      const struct policy_params *params)
{
    _cleanup_(freep) char *source = NULL;
    char digest[HASH_HEX_SIZE];
    size_t len = v->len;
    if (params->all != NULL &&
        settings_write(v->source, v->len, params->all, &source, &len, &(struct err){0}) < 0)
        return false;
    settings_digest(source != NULL ? source : v->source, len, digest);
    return json_path_equals(stored, "digest", digest);
}

static int read_version(struct config_reader *r, const char *name, const json_t *mapping,
                        const json_t *kept, bool needs_class, json_t **ret)
{
    _cleanup_(policy_version_done) struct policy_version v = {0};
    _cleanup_(policy_params_done) struct policy_params params = {0};
    _cleanup_json_ json_t *texts = json_array();
    if (read_code(r, name, mapping, kept, &v) < 0)
        return -(int)r->err->code;
    size_t code_line = r->line;
    if (read_params(r, reader_enter(r, mapping, "params"), &params, texts) < 0)
        return -(int)r->err->code;
    size_t n_given = json_array_size(texts);
    r->line = code_line;
    if (keep_params(r, kept, &params, texts) < 0)
        return -(int)r->err->code;
    if (!needs_class && is_stored(kept, &v, &params)) {
        *ret = json_copy(json_unconst(kept));
        return 0;
    }
    if (policy_version_check(text_or(mapping, "file", name), &params, &v, r->err) < 0) {
        enter_named_param(r, json_at(mapping, "params"));
        bool may_concern_kept = r->line == code_line && json_array_size(texts) > n_given;
        if (may_concern_kept)
            return err_wrap(r->err, "with the stored parameters (--prune removes them)");
        return -(int)r->err->code;
    }
    if (strcmp(v.name, name) != 0)
        return err_set(r->err, ERR_CONFLICT,
                       "the policy's source declares the name \"%s\", not \"%s\"", v.name, name);
    *ret = json_pack("{s:s%, s:s, s:s}", "source", v.source, v.len, "digest", v.digest, "class",
                     v.class);
    if (*ret == NULL)
        return err_set(r->err, ERR_INVALID, "policy %s: the source is not UTF-8", name);
    prefer_stored_version(r, name, *ret);
    return 0;
}

static int read_limits(struct config_reader *r, const char *name, const json_t *mapping,
                       const char *class, json_t *limits)
{
    if (reader_read_fields(r, mapping, "limits", config_limit_fields, limits) < 0)
        return -(int)r->err->code;
    reader_enter(r, mapping, "classes");
    _cleanup_json_ json_t *classes = json_array();
    JSON_EACH (word, json_at(limits, "classes"))
        if (!text_is(json_string_value(word),
                     PLAN_CLASS_EMERGENCY)) /* only standing orders have it */
            json_array_append(classes, word);
    if (args_classes(classes, "classes", r->err) < 0)
        return -(int)r->err->code;
    /* Also for an order that has become ineffective, so that its renewal lifts no limit. */
    const json_t *order = configuration_find_order(r->live->orders, name);
    if (!r->prunes)
        json_object_update_missing_new(limits, configuration_pick(order, config_limit_fields));
    if (json_at(limits, "moves_per_hour") != NULL)
        return 0;
    /* The default grows with the cluster, which must not appear as drift. */
    int64_t moves = json_integer_at_path(order, "moves_per_hour");
    if (moves == 0)
        moves = order_limits_default_moves(class, r->live->status);
    return json_put_integer(limits, "moves_per_hour", moves);
}

static int read_shadow(struct config_reader *r, const char *name, const json_t *policy,
                       const json_t *version, json_t **ret)
{
    static const char *const keys[] = {"file", "source", "params", NULL};
    const json_t *mapping = reader_enter(r, policy, "shadow");
    json_t *kept = find_kept_version(r, name, "shadow");
    if (mapping == NULL) {
        bool is_promoted = json_path_equals(kept, "digest", text_of(version, "digest"));
        *ret = is_promoted ? NULL : json_incref(kept);
        return 0;
    }
    if (reader_check_mapping(r, mapping, "shadow", keys) < 0 ||
        read_version(r, name, mapping, kept, false, ret) < 0)
        return -(int)r->err->code;
    if (json_path_equals(*ret, "digest", text_of(version, "digest")))
        return err_set(r->err, ERR_INVALID, "the shadow version of %s equals its main version",
                       name);
    return 0;
}

int reader_read_policy(struct config_reader *r, const char *name, const json_t *mapping)
{
    static const char *const keys[] = {"mode",   "file",   "source", "params",
                                       "limits", "shadow", NULL};
    static const char *const modes[] = {"off", "shadow", "manual", "auto", NULL};
    _cleanup_json_ json_t *version = NULL, *shadow = NULL, *limits = json_object();
    const char *mode = text_of(reader_find_kept(r, CONFIG_POLICY, name), "mode");
    if (json_is_string(mapping)) { /* the short form, "NAME: auto" */
        mode = json_string_value(mapping);
        mapping = NULL;
    }
    if (reader_begin_item(r, CONFIG_POLICY, name) < 0 ||
        reader_check_mapping(r, mapping, name, keys) < 0 ||
        reader_get_text(r, mapping, "mode", &mode) < 0)
        return -(int)r->err->code;
    /* The class decides the default limit of a new standing order, and only loading reveals it. */
    bool needs_class =
        text_is(mode, "auto") && configuration_find_order(r->live->orders, name) == NULL;
    size_t mode_line = r->line;
    if (read_version(r, name, mapping, find_kept_version(r, name, "main"), needs_class, &version) <
        0)
        return -(int)r->err->code;
    r->line = mode_line;
    if (strcasecmp(mode, "false") == 0) /* YAML 1.1 tools, such as Ansible, rewrite "off" */
        mode = "off";
    if (!texts_contain(modes, mode))
        return err_set(r->err, ERR_INVALID, "the mode of %s must be off, shadow, manual or auto",
                       name);
    if (read_limits(r, name, reader_enter(r, mapping, "limits"), text_of(version, "class"),
                    limits) < 0 ||
        read_shadow(r, name, mapping, version, &shadow) < 0)
        return -(int)r->err->code;
    configuration_add_policy(r->config, name, mode, version, shadow, limits);
    return 0;
}
