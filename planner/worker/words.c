#include "planner/worker/words.h"

#include <string.h>

#include "planner/core/model/lexer.h"
#include "planner/core/model/model.h"
#include "planner/worker/api/fields.h"
#include "planner/worker/api/policy.h"
#include "proto/base/texts.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define PARAMETERS_MAX 4 /* of a hook */
#define WORD_MAX 64      /* a longer one is no slip of any */

/* ---- what has which fields */

struct shape {
    const char *name;
    const char *const *fields;
    const char *called; /* what variables that hold one are usually called, between spaces */
};

static const struct shape shapes[] = {
    {"context", api_context_fields, " c before after "},
    {"host", api_host_fields, " host h "},
    {"vm", api_vm_fields, " vm v "},
    {"move", api_move_fields, " move "},
    {"recent move", api_recent_fields, ""},
    {"plan", api_plan_fields, " plan "},
    {"why", api_why_fields, " why "},
    {"part of a VM", api_vm_part_fields, ""},
    {"cpu", api_cpu_fields, ""},
    {"mem", api_mem_fields, ""},
    {"temp", api_temp_fields, ""},
    {"power", api_power_fields, ""},
    {"thermal", api_thermal_fields, ""},
    {"window", api_window_fields, ""},
    {"utc", api_utc_fields, ""},
    {"limits", api_limits_fields, ""},
};

/* What lists hold. */
static const struct shape *const listed[] = {&shapes[1], &shapes[2], &shapes[3], &shapes[4]};

static const struct shape *shape_named(const char *name)
{
    return FIND_BY_TEXT(shapes, ARRAY_SIZE(shapes), name, name);
}

/* What that field holds, or gives when it is called; NULL: nothing with fields. */
static const struct shape *shape_behind(const struct shape *of, const char *field)
{
    if (of->fields == api_vm_fields && (strcmp(field, "cpu") == 0 || strcmp(field, "mem") == 0))
        return shape_named("part of a VM");
    if (of->fields == api_temp_fields)
        return NULL; /* temp.cpu is a number */
    if (texts_contain(WORDS("from", "to", "after", "without"), field))
        return shape_named("host");
    return shape_named(field);
}

static const struct shape *shape_called(const struct token *variable)
{
    _cleanup_(freep) char *word = xasprintf(" %.*s ", variable->len, variable->at);
    for (size_t i = 0; i < ARRAY_SIZE(shapes); i++)
        if (strstr(shapes[i].called, word) != NULL)
            return &shapes[i];
    return NULL;
}

/* ---- reading */

struct parameter {
    const struct token *name;
    const struct shape *shape; /* NULL: none, or its name has been given to something else */
};

struct scan {
    const char *file;
    json_t *warnings;
    struct err *err;
    json_t *own;  /* words that the policy gives a meaning itself */
    json_t *tags; /* variables that are given tags: these may be called anything */
    struct parameter parameters[PARAMETERS_MAX]; /* of the hook that is being read */
    int blocks;                                  /* open within that hook; 0: outside of any */
    int braces;                                  /* open within where{ } */
    bool maps;                                   /* the source calls map */
    bool declaring; /* among the names behind local, for and function */
};

static char *word_of(const struct token *t)
{
    return xasprintf("%.*s", MIN(t->len, WORD_MAX), t->at);
}

static bool is_member(const struct token *t)
{
    return token_is(t - 1, ".") || token_is(t - 1, ":");
}

static bool is_keyword(const struct token *t, const char *const *keywords)
{
    return t->kind == TOKEN_NAME && token_among(t, keywords);
}

/* NAME = ..., ["NAME"] = ..., function x.NAME */
static json_t *own_words(const struct token *t)
{
    json_t *own = json_object();
    for (; t->kind != TOKEN_END; t++)
        if (token_is(t + (t->kind == TOKEN_TEXT && token_is(t + 1, "]") ? 2 : 1), "=") ||
            (is_member(t) && token_is(t - 3, "function")))
            json_object_setn_new_nocheck(own, t->at, (size_t)t->len, json_true());
    return own;
}

/* NAME = vm.tags */
static json_t *tag_variables(const struct token *t)
{
    json_t *names = json_object();
    for (; t->kind != TOKEN_END; t++) {
        const struct token *last = t + 2;
        if (!token_is(t + 1, "="))
            continue;
        while (last->kind == TOKEN_NAME && token_is(last + 1, "."))
            last += 2;
        if (token_is(last, "tags"))
            json_object_setn_new_nocheck(names, t->at, (size_t)t->len, json_true());
    }
    return names;
}

static bool holds_tags(const struct scan *s, const struct token *t)
{
    return token_is(t, "tags") ||
           (t->kind == TOKEN_NAME && json_object_getn(s->tags, t->at, (size_t)t->len) != NULL);
}

static bool is_own(const struct scan *s, const struct token *t)
{
    return json_object_getn(s->own, t->at, (size_t)t->len) != NULL;
}

static int no_such(struct scan *s, const struct token *t, const char *what, const char *word,
                   const char *near)
{
    if (near == NULL)
        return err_set(s->err, ERR_POLICY, "%s:%d: %s '%s'", s->file, t->line, what, word);
    return err_set(s->err, ERR_POLICY, "%s:%d: %s '%s'; did you mean '%s'?", s->file, t->line, what,
                   word, near);
}

/* ---- states */

static bool is_comparison(const struct token *t)
{
    return token_is(t, "==") || token_is(t, "~=");
}

/* Returns true if `owner`.state is compared with a value of host.thermal.state. A function's result
 * may be that table. */
static bool is_thermal_state(const struct token *owner, const struct token *value)
{
    return (token_is(owner, "thermal") || token_is(owner, ")")) &&
           token_among(value, WORDS("ok", "suspect", "strained", "failing", "overheating"));
}

static bool stands_for_a_state(const struct scan *s, const struct token *t)
{
    if (t->kind != TOKEN_TEXT)
        return false;
    if (is_comparison(t + 1) && token_is(t + 3, ".") && token_is(t + 4, "state"))
        return !holds_tags(s, t + 2) && !is_thermal_state(t + 2, t);
    if (!token_is(t - 2, "state"))
        return false;
    return token_is(t - 3, ".")
               ? is_comparison(t - 1) && !holds_tags(s, t - 4) && !is_thermal_state(t - 4, t)
               : s->braces == 1 && token_is(t - 1, "=");
}

static int check_state(struct scan *s, const struct token *t)
{
#define X(unused, text) text,
    static const char *const states[] = {HOST_STATES(X) VM_STATES(X) NULL};
#undef X
#define X(unused, text) " " text
    static const char of_hosts[] = HOST_STATES(X), of_vms[] = VM_STATES(X);
#undef X
    if (token_among(t, states))
        return 0;
    _cleanup_(freep) char *word = word_of(t);
    const char *near = nearest_word(word, states);
    if (near != NULL)
        return no_such(s, t, "there is no state", word, near);
    json_array_append_new(
        s->warnings,
        json_sprintf(
            "%s:%d: '%s' is not a host state or a VM state; host states are:%s; VM states are:%s",
            s->file, t->line, word, of_hosts, of_vms));
    return 0;
}

/* ---- fields behind a variable */

static bool is_anyones_field(const struct token *t)
{
    for (size_t i = 0; i < ARRAY_SIZE(shapes); i++)
        if (token_among(t, shapes[i].fields))
            return true;
    return token_among(t, WORDS("names", "lower")); /* of lists and texts; nearly name and power */
}

/* Behind the arguments of a call that opens at t; those that are long or not plain end a chain. */
static const struct token *behind_call(const struct token *t)
{
    for (int i = 1; token_is(t, "(") && i < TOKENS_AROUND && !token_is(t + i, "("); i++)
        if (token_is(t + i, ")"))
            return t + i + 1;
    return t;
}

/* t is behind something of that shape. sure: it is one; else only its variable is called so, and
 * only a slip counts: nearly a field, and no word of the policy's own. */
static int check_chain(struct scan *s, const struct token *t, const struct shape *of, bool sure)
{
    while (of != NULL && is_member(t + 1) && t[1].kind == TOKEN_NAME) {
        const struct token *field = t + 1;
        _cleanup_(freep) char *word = word_of(field);
        if (!token_among(field, of->fields)) {
            const char *near = nearest_word(word, of->fields);
            if (!sure && (near == NULL || is_own(s, field) || is_anyones_field(field)))
                return 0;
            _cleanup_(freep) char *what = xasprintf("a %s has no field", of->name);
            return no_such(s, field, what, word, near);
        }
        of = shape_behind(of, word);
        t = behind_call(field + 1);
    }
    return 0;
}

static int check_variable(struct scan *s, const struct token *t)
{
    for (struct parameter *p = s->parameters; p < s->parameters + PARAMETERS_MAX; p++) {
        if (s->blocks == 0 || p->shape == NULL || p->name->len != t->len ||
            memcmp(p->name->at, t->at, (size_t)t->len) != 0)
            continue;
        if (p->name != t && (s->declaring || token_is(t + 1, "=")))
            p->shape = NULL;
        return check_chain(s, t + 1, p->shape, true);
    }
    return is_member(t + 2) && !holds_tags(s, t) ? check_chain(s, t + 1, shape_called(t), false)
                                                 : 0;
}

/* function P.filter(c, vm, host): its parameters are what the hook is given, whatever their names.
 */
static void open_hook(struct scan *s, const struct token *t)
{
#define X(id, name, given) {name, given},
    static const char *const hooks[][2] = {POLICY_HOOKS(X)};
#undef X
    for (size_t i = 0; i < ARRAY_SIZE(hooks); i++) {
        if (!token_is(t + 3, hooks[i][0]))
            continue;
        const struct token *name = t + 5;
        const char *given = hooks[i][1];
        memset(s->parameters, 0, sizeof s->parameters);
        s->blocks = 1;
        for (int k = 0; k < PARAMETERS_MAX && *given != '\0' && name->kind == TOKEN_NAME; k++) {
            struct token usual = {.at = given, .len = (int)strcspn(given, " ")};
            s->parameters[k] = (struct parameter){name, shape_called(&usual)};
            given += usual.len + (given[usual.len] == ' ');
            name += token_is(name + 1, ",") ? 2 : 1;
        }
    }
}

/* ---- fields that lists and histories are asked for */

/* "temp.cpu", "-dirty_rate": a field of some kind of element will do. */
static int check_key(struct scan *s, const struct token *t)
{
    _cleanup_(freep) char *text = word_of(t);
    char *key = text + (text[0] == '-'), *dot = strchr(key, '.');
    const char *near = NULL, *wrong = key;
    if (strcmp(key, "load") == 0 || (key[0] >= '0' && key[0] <= '9'))
        return 0; /* short for cpu.util; the time of a history's max and min */
    if (dot != NULL)
        *dot = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(listed); i++) {
        const struct shape *part = shape_behind(listed[i], key);
        if (!texts_contain(listed[i]->fields, key)) {
            near = near != NULL || wrong != key ? near : nearest_word(key, listed[i]->fields);
            continue;
        }
        if (dot == NULL || part == NULL || texts_contain(part->fields, dot + 1))
            return 0;
        near = wrong != key && near != NULL ? near : nearest_word(dot + 1, part->fields);
        wrong = dot + 1;
    }
    return no_such(s, t, "no host, VM or move has a field", wrong, near);
}

static int check_series(struct scan *s, const struct token *t)
{
    if (starts_with(t->at, API_EXTERNAL_SERIES) || token_among(t, api_host_series) ||
        token_among(t, api_vm_series))
        return 0;
    _cleanup_(freep) char *word = word_of(t);
    const char *near = nearest_word(word, api_vm_series),
               *of_host = nearest_word(word, api_host_series);
    return no_such(s, t, "there is no history for the metric", word, near != NULL ? near : of_host);
}

/* The method of which t is the first argument, and the whole of it; else something that is none. */
static const struct token *method_of(const struct scan *s, const struct token *t)
{
    const struct token *name = token_is(t - 1, "(") ? t - 2 : t - 1;
    return token_is(name - 1, ":") && !token_is(t + 1, "..") && !is_own(s, name) ? name : t;
}

static int check_token(struct scan *s, const struct token *t)
{
    if (stands_for_a_state(s, t))
        return check_state(s, t);
    if (t->kind == TOKEN_TEXT && token_is(method_of(s, t), "history"))
        return check_series(s, t);
    bool is_mapped_field = s->maps && is_own(s, t); /* map can return the policy's own tables */
    if (t->kind == TOKEN_TEXT && !is_mapped_field &&
        is_keyword(method_of(s, t),
                   WORDS("sort_by", "sum", "mean", "deviation", "max", "min", "map", "group_by")))
        return check_key(s, t);
    if (t->kind != TOKEN_NAME || is_member(t))
        return 0;
    if (s->braces == 1 && token_is(t + 1, "=") && (token_is(t - 1, "{") || token_is(t - 1, ",")))
        return check_key(s, t);
    return check_variable(s, t);
}

/* Where the scan is, once t has been read. policy: the variable that holds it, or NULL. */
static void follow(struct scan *s, const struct token *t, const struct token *policy)
{
    if (s->blocks > 0)
        s->blocks += is_keyword(t, WORDS("function", "if", "do", "repeat")) -
                     is_keyword(t, WORDS("end", "until"));
    else if (policy != NULL && token_is(t, "function") && t[1].len == policy->len &&
             memcmp(t[1].at, policy->at, (size_t)policy->len) == 0 && token_is(t + 2, "."))
        open_hook(s, t);
    if (is_keyword(t, WORDS("local", "for", "function")))
        s->declaring = true;
    else if (token_is(t, "=") || token_is(t, "in") || token_is(t, ")"))
        s->declaring = false;
    if (token_is(t, "{"))
        s->braces += s->braces > 0 || is_keyword(method_of(s, t), WORDS("where", "any", "all"));
    else if (token_is(t, "}") && s->braces > 0)
        s->braces--;
}

int words_check(const char *name, const char *source, json_t *warnings, struct err *err)
{
    _cleanup_(freep) struct token *tokens = lexer_read(source);
    const struct token *policy = NULL;
    struct scan s = {.file = name,
                     .warnings = warnings,
                     .err = err,
                     .maps = strstr(source, ":map") != NULL,
                     .own = own_words(tokens + TOKENS_AROUND),
                     .tags = tag_variables(tokens + TOKENS_AROUND)};
    int rc = 0;
    for (const struct token *t = tokens + TOKENS_AROUND; t->kind != TOKEN_END && rc == 0; t++) {
        if (token_is(t, "policy") && token_is(t - 1, "=") && policy == NULL)
            policy = t - 2;
        rc = check_token(&s, t);
        follow(&s, t, policy);
    }
    json_decref(s.own);
    json_decref(s.tags);
    return rc;
}

json_t *words_approvers(const char *source)
{
    _cleanup_(freep) struct token *tokens = lexer_read(source);
    json_t *list = json_array();
    for (const struct token *t = tokens + TOKENS_AROUND; t->kind != TOKEN_END; t++)
        if (t->kind == TOKEN_TEXT && token_is(t - 2, "approvers") && token_is(t - 1, "=") &&
            !token_is(t + 1, ".."))
            json_array_append_new(list,
                                  json_pack("{s:s#, s:i}", "name", t->at, t->len, "line", t->line));
    return list;
}
