/* pitfalls.c - finds valid Lua that cannot mean what its author expects. The checks read tokens, so
 * they also cover the branches that a trial run does not reach. */
#include <ctype.h>
#include <stdio.h>

#include "planner/worker/api/fields.h"
#include "planner/worker/evaluate/effects.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define AMONG(t, ...) token_among(t, (const char *const[]){__VA_ARGS__, NULL})
#define IS_CODE(t, ...) ((t)->kind != TOKEN_TEXT && AMONG(t, __VA_ARGS__))

struct scan {
    const struct policy *policy;
    json_t *warnings;
    const char *file;
    json_t *scanners; /* {name: true} of the functions so far that read c.hosts or c.vms */
};

static void warn(const struct scan *s, const struct token *t, const char *text)
{
    effects_say(s->warnings, "%s:%d: %s", s->file, t->line, text);
}

static bool is_number_or_boolean(const struct token *t)
{
    return t->kind == TOKEN_NAME && (isdigit((unsigned char)t->at[0]) || AMONG(t, "true", "false"));
}

static bool is_same_name(const struct token *a, const struct token *b)
{
    return a->kind == TOKEN_NAME && a->len == b->len && memcmp(a->at, b->at, (size_t)a->len) == 0 &&
           !token_is(a - 1, ".");
}

/* ---- comparisons and selectors ---- */

static void check_why(const struct scan *s, const struct token *value)
{
#define X(name, text) text,
    static const char *const whys[] = {SHARED_WHYS(X) NULL};
#undef X
#define X(name, text) " " text
    if (AMONG(value, "consolidate", "consolidation"))
        warn(s, value, "c.why never has this value; write c.goal == \"consolidate\"");
    else if (!token_among(value, whys))
        warn(s, value, "c.why never has this value; its values are:" SHARED_WHYS(X));
#undef X
}

static void check_goal(const struct scan *s, const struct token *value)
{
    if (!AMONG(value, "balance", "consolidate", "drain", "enforce", "relieve", "secure"))
        warn(s, value,
             "c.goal never has this value; its values are: balance consolidate drain enforce "
             "relieve secure");
}

static void check_weekday(const struct scan *s, const struct token *value)
{
    bool is_literal = value->kind == TOKEN_TEXT || is_number_or_boolean(value);
    if (is_literal && !AMONG(value, "mon", "tue", "wed", "thu", "fri", "sat", "sun"))
        warn(s, value, "weekday never has this value; its values are: mon tue wed thu fri sat sun");
}

/* t is a field that stands before an operator. */
static void check_comparison(const struct scan *s, const struct token *t)
{
    bool equates = IS_CODE(t + 1, "==", "~="), orders = IS_CODE(t + 1, "<", "<=", ">", ">=");
    bool is_literal = t[2].kind == TOKEN_TEXT;
    bool is_text = is_literal || (token_is(t + 3, ".") && IS_CODE(t + 4, "tags", "params", "name"));
    bool follows_name = IS_CODE(t - 3, "==", "~=") && token_is(t - 4, "name");
    bool is_version = AMONG(t, "qemu", "libvirt");
    if (token_is(t - 2, "tags")) {
        if ((equates || orders) && is_number_or_boolean(t + 2))
            warn(s, t, "a tag is always text; compare it with text in quotes, or use tonumber()");
        else if (orders && is_text)
            warn(s, t,
                 "tags are ordered as text, so \"10\" is less than \"9\"; use tonumber() or "
                 "version()");
    } else if (is_version && equates && is_text && s->policy->api >= 2) {
        warn(s, t, "a version never equals a text; compare it with version(\"9.2.0\")");
    } else if (token_is(t, "host") && token_is(t - 2, "vm") &&
               (equates ? is_text : follows_name && !token_is(t + 1, "."))) {
        warn(s, t, "vm.host is a host and never equals a text; use vm.host.name");
    } else if (token_is(t, "why") && token_is(t - 2, "c") && equates && is_literal) {
        check_why(s, t + 2);
    } else if (token_is(t, "goal") && token_is(t - 2, "c") && equates && is_literal) {
        check_goal(s, t + 2);
    } else if (token_is(t, "weekday") && equates && !IS_CODE(t - 2, "params", "external")) {
        check_weekday(s, t + 2);
    }
}

/* ---- history("series"):method(..., "window") ---- */

static int history_reach(const struct scan *s, const struct token *series)
{
    if (token_among(series, api_vm_series))
        return API_VM_HISTORY_S;
    bool is_kept =
        token_among(series, api_day_series) || starts_with(series->at, API_EXTERNAL_SERIES);
    return is_kept && s->policy->api >= 2 ? API_DAY_HISTORY_S : API_HOST_HISTORY_S;
}

static void check_history(const struct scan *s, const struct token *series)
{
    int reach = history_reach(s, series);
    if (!token_is(series + 1, ")") || !token_is(series + 2, ":"))
        return;
    for (const struct token *t = series + 3; t->kind != TOKEN_END && !token_is(t, ")"); t++) {
        char window[32];
        double seconds;
        snprintf(window, sizeof window, "%.*s", t->len, t->at);
        if (t->kind == TOKEN_TEXT &&
            quantity_parse(window, UNIT_SECONDS, &seconds, &(struct err){0}) == 0 &&
            seconds > reach)
            effects_say(s->warnings,
                        "%s:%d: the history of %.*s covers only %d minutes, which is less than the "
                        "window %s",
                        s->file, t->line, series->len, series->at, reach / 60, window);
    }
}

/* ---- the bodies of hooks ---- */

struct body {
    bool returns_value, uses_host, expects_new_vms;
    const struct token *source_field;     /* vm.host.FIELD */
    const struct token *ambiguous_return; /* return nil, or return "text" */
    const struct token *numeric_return;   /* return 0, or ... or 0 */
    const struct token *text_comparison;  /* host == "name" */
    const struct token *end;
};

/* Returns true for a literal, a tag, and a name such as vm.host.name. */
static bool is_text_operand(const struct token *t)
{
    if (t->kind == TOKEN_TEXT || token_is(t + 2, "tags"))
        return true;
    while (token_is(t + 1, "."))
        t += 2;
    return token_is(t, "name") && token_is(t - 1, ".");
}

/* Returns true for the number in "return 0", and in "and 1 or 0". */
static bool is_numeric_result(const struct token *t)
{
    if (t->kind != TOKEN_NAME || !isdigit((unsigned char)t->at[0]))
        return false;
    if (!IS_CODE(t + 1, "end", "else", "elseif", ","))
        return false;
    return token_is(t - 1, "return") ||
           (token_is(t - 1, "or") && token_is(t - 2, "1") && token_is(t - 3, "and"));
}

/* `name` is the hook's name in: function P.name(c, vm, host) */
static struct body read_body(const struct token *name)
{
    const struct token *vm = name + 4, *host = token_is(name + 5, ",") ? name + 6 : NULL, *t = name;
    struct body b = {0};
    int depth = 1, nested_from = 0; /* the depth at which an inner function began */
    while (t->kind != TOKEN_END && !token_is(t, ")"))
        t++;
    for (; t->kind != TOKEN_END && depth > 0; t++) {
        if (token_is(t, "function") && nested_from == 0)
            nested_from = depth;
        depth += IS_CODE(t, "function", "if", "do", "repeat") - IS_CODE(t, "end", "until");
        if (depth == nested_from)
            nested_from = 0;
        if (token_is(t, "return") && nested_from == 0) {
            bool is_alone = IS_CODE(t + 2, "end", "else", "elseif", "..");
            b.returns_value |= !IS_CODE(t + 1, "end", "else", "elseif") &&
                               !(token_is(t + 1, "true") && is_alone && token_is(name, "allow"));
            if (is_alone && (token_is(t + 1, "nil") || t[1].kind == TOKEN_TEXT))
                b.ambiguous_return = t;
        }
        if (nested_from == 0 && is_numeric_result(t))
            b.numeric_return = t;
        if (host != NULL && is_same_name(t, host)) {
            b.uses_host = true;
            if (IS_CODE(t + 1, "==", "~=") && is_text_operand(t + 2))
                b.text_comparison = t;
        }
        bool reads_source = is_same_name(t, vm) && token_is(t + 1, ".") && token_is(t + 2, "host");
        if (reads_source && token_is(t + 3, "."))
            b.source_field = t;
        else if (reads_source || IS_CODE(t, "why", "starting"))
            b.expects_new_vms = true;
    }
    b.end = t;
    return b;
}

/* Returns where the function reads c.hosts or c.vms, or calls a function that does, or NULL. */
static const struct token *find_cluster_scan(const struct scan *s, const struct token *name)
{
    const struct token *end = read_body(name).end;
    for (const struct token *t = name + 1; t < end; t++) {
        bool is_list = token_is(t, "c") && token_is(t + 1, ".") && IS_CODE(t + 2, "hosts", "vms");
        bool is_scanner =
            token_is(t + 1, "(") && json_object_getn(s->scanners, t->at, (size_t)t->len) != NULL;
        if ((is_list && !token_is(t - 1, "#")) || is_scanner)
            return t;
    }
    return NULL;
}

static void check_hook(const struct scan *s, const struct token *name)
{
    const struct body b = read_body(name);
    bool is_filter = token_is(name, "filter");
    if (!b.returns_value)
        effects_say(s->warnings, "%s:%d: %.*s never returns %s, so it has no effect", s->file,
                    name->line, name->len, name->at,
                    AMONG(name, "allow", "filter") ? "a refusal" : "a value");
    if (token_is(name, "limits"))
        return;
    if (token_is(name, "prefer") && !b.uses_host)
        warn(s, name, "prefer does not use the host, so all hosts are equal and it has no effect");
    if (token_is(name, "allow") && b.ambiguous_return != NULL)
        warn(s, b.ambiguous_return,
             "in allow, nil refuses and a text allows; write `return true` or `return false, "
             "\"reason\"`");
    if (token_is(name, "allow") && b.numeric_return != NULL)
        warn(s, b.numeric_return, "in Lua, every number is true, even 0; return true or false");
    const struct token *scan = is_filter ? NULL : find_cluster_scan(s, name);
    if (scan != NULL)
        effects_say(s->warnings,
                    "%s:%d: %.*s reads c.hosts or c.vms for each VM and host; in a large cluster, "
                    "that is so slow that a drain may override the policy; use host.vms, limits "
                    "or a placement rule",
                    s->file, scan->line, name->len, name->at);
    if (b.text_comparison != NULL)
        warn(s, b.text_comparison, "a host never equals a text; use its field name");
    if (b.source_field != NULL && !b.expects_new_vms)
        warn(s, b.source_field,
             is_filter ? "filter is also asked about a new VM, which has no real host yet; test "
                         "vm.starting first"
                       : "vm.host is nil for a new VM; test vm.host first");
}

static void check_function(const struct scan *s, const struct token *t)
{
    static const enum policy_hook hooks[] = {HOOK_ALLOW, HOOK_PREFER, HOOK_LIMITS, HOOK_PLAN,
                                             HOOK_FILTER};

    if (t[1].kind == TOKEN_NAME && token_is(t + 2, "(") && find_cluster_scan(s, t + 1) != NULL)
        json_object_setn_new(s->scanners, t[1].at, (size_t)t[1].len, json_true());
    for (size_t i = 0; i < ARRAY_SIZE(hooks); i++) {
        const char *name = policy_hook_name(hooks[i]);
        bool is_defined = s->policy->has[hooks[i]];
        if (!is_defined && s->policy->api >= 2 && token_is(t + 1, name) &&
            !token_is(t - 1, "local"))
            effects_say(s->warnings, "%s:%d: this function is not a hook; write function P.%s",
                        s->file, t->line, name);
        if (is_defined && hooks[i] != HOOK_PLAN && t->line == s->policy->line[hooks[i]] &&
            token_is(t + 2, ".") && token_is(t + 3, name))
            check_hook(s, t + 3);
    }
}

static void check_token(void *ctx, const char *file, const struct token *t)
{
    struct scan *s = ctx;
    s->file = file;
    if (t->kind == TOKEN_NAME && token_is(t - 1, "."))
        check_comparison(s, t);
    if (t->kind == TOKEN_TEXT && token_is(t - 2, "history") && token_is(t - 3, ":"))
        check_history(s, t);
    if (token_is(t, "function"))
        check_function(s, t);
}

void effects_find_pitfalls(const struct policy *p, json_t *warnings)
{
    _cleanup_json_ json_t *scanners = json_object();
    struct scan scan = {.policy = p, .warnings = warnings, .scanners = scanners};
    if (p->api < 2)
        effects_say(warnings,
                    "%s: api 1 keeps working, but the manual describes api 2; for the differences, "
                    "see \"Policies for api 1\" in the hook reference",
                    p->file);
    effects_visit_tokens(p, check_token, &scan);
}
