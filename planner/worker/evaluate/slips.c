/* slips.c - finds the slips of Lua itself that raise no error, or only in a branch that a trial run
 * does not reach. The mistakes in the use of Skein's objects are in pitfalls.c. */
#include <ctype.h>
#include <lua.h>

#include "planner/worker/evaluate/effects.h"
#include "proto/canon.h"

#define IS_CODE(t, ...)                                                                            \
    ((t)->kind != TOKEN_TEXT && token_among(t, (const char *const[]){__VA_ARGS__, NULL}))

struct scan {
    json_t *warnings;
    json_t *globals;    /* {name: true} that the sandbox offers */
    json_t *declared;   /* {name: true} in the present file, whatever their scope */
    json_t *procedures; /* {name: true} of the functions so far that return nothing */
    const char *file;
};

static bool has(const json_t *names, const struct token *t)
{
    return json_object_getn(names, t->at, (size_t)t->len) != NULL;
}

static void add(json_t *names, const struct token *t)
{
    json_object_setn_new(names, t->at, (size_t)t->len, json_true());
}

static bool is_number(const struct token *t)
{
    return t->kind == TOKEN_NAME && isdigit((unsigned char)t->at[0]);
}

static bool is_identifier(const struct token *t)
{
    if (t->kind != TOKEN_NAME || is_number(t))
        return false;
    return !IS_CODE(t, "and", "break", "do", "else", "elseif", "end", "false", "for", "function",
                    "goto", "if", "in", "local", "nil", "not", "or", "repeat", "return", "then",
                    "true", "until", "while");
}

/* ---- undefined names ---- */

/* Adds the names of a list such as "a, b <const>". */
static void declare_list(json_t *declared, const struct token *t)
{
    for (; is_identifier(t); t++) {
        add(declared, t++);
        if (token_is(t, "<") && token_is(t + 2, ">")) {
            add(declared, t + 1);
            t += 3;
        }
        if (!token_is(t, ","))
            return;
    }
}

static void collect_declarations(json_t *declared, const struct token *t)
{
    json_object_clear(declared);
    for (; t->kind != TOKEN_END; t++) {
        if (IS_CODE(t, "local", "for", "goto"))
            declare_list(declared, t + 1);
        if (token_is(t, "function")) {
            const struct token *open = t + 1;
            while (open->kind != TOKEN_END && !token_is(open, "("))
                open++;
            if (open == t + 2)
                add(declared, t + 1);
            if (open->kind != TOKEN_END)
                declare_list(declared, open + 1);
        }
        /* A key of a table constructor has a brace, a comma or a semicolon before it. */
        bool is_assigned = token_is(t + 1, "=") && !IS_CODE(t - 1, ".", "{", ",", ";");
        if (is_identifier(t) && is_assigned)
            add(declared, t);
    }
}

static void check_name(const struct scan *s, const struct token *t)
{
    if (IS_CODE(t - 1, ".", ":") || token_is(t + 1, "=") || IS_CODE(t, "self", "_ENV"))
        return;
    if (!has(s->declared, t) && !has(s->globals, t))
        effects_say(s->warnings,
                    "%s:%d: '%.*s' is not defined; check its spelling, or declare it with local",
                    s->file, t->line, t->len, t->at);
}

/* ---- functions without a result ---- */

/* Returns true if the function that begins at t neither returns a value nor acts. */
static bool only_computes(const struct token *t)
{
    int depth = 0;
    do {
        depth += IS_CODE(t, "function", "if", "do", "repeat") - IS_CODE(t, "end", "until");
        if (token_is(t, "return") && !IS_CODE(t + 1, "end", "else", "elseif"))
            return false;
        if (IS_CODE(t, "error", "assert", "print") || (token_is(t, "c") && token_is(t + 1, ":")))
            return false;
    } while ((++t)->kind != TOKEN_END && depth > 0);
    return true;
}

static void check_call(const struct scan *s, const struct token *t)
{
    if (token_is(t - 1, "function")) {
        if (only_computes(t - 1))
            add(s->procedures, t);
    } else if (has(s->procedures, t) &&
               IS_CODE(t - 1, "return", "if", "elseif", "while", "not", "and", "or", "=")) {
        effects_say(s->warnings,
                    "%s:%d: the result of %.*s is used, but that function returns nothing; add "
                    "`return` to it",
                    s->file, t->line, t->len, t->at);
    }
}

/* ---- conditions that are always true or always false ---- */

/* Returns the number of tokens of a name such as now.hour that begins at t, or 0. */
static int count_path(const struct token *t)
{
    int n = is_identifier(t) && !IS_CODE(t - 1, ".", ":");
    while (n > 0 && token_is(t + n, ".") && is_identifier(t + n + 1))
        n += 2;
    return n;
}

static bool is_same_path(const struct token *a, const struct token *b, int n)
{
    if (count_path(b) != n)
        return false;
    for (int i = 0; i < n; i++)
        if (a[i].len != b[i].len || memcmp(a[i].at, b[i].at, (size_t)a[i].len) != 0)
            return false;
    return true;
}

static bool ends_operand(const struct token *t)
{
    return t->kind == TOKEN_END || t->kind == TOKEN_NAME || IS_CODE(t, ")", ",", ";");
}

/* t begins "x OP LITERAL and|or x OP LITERAL", where x has n tokens. */
static const char *explain_pair(const struct token *t, int n)
{
    const struct token *first = t + n, *junction = first + 2, *second = junction + 1 + n;
    bool is_and = token_is(junction, "and");
    if (!IS_CODE(junction, "and", "or") || !is_same_path(t, junction + 1, n) ||
        !ends_operand(second + 2))
        return NULL;
    if (first[1].kind == TOKEN_TEXT && second[1].kind == TOKEN_TEXT) {
        if (is_and && token_is(first, "==") && token_is(second, "=="))
            return "a value never equals two texts, so this is always false; use `or`";
        if (!is_and && token_is(first, "~=") && token_is(second, "~="))
            return "a value always differs from one of two texts, so this is always true; use "
                   "`and`";
    }
    if (!is_and || !is_number(first + 1) || !is_number(second + 1))
        return NULL;
    double a = strtod(first[1].at, NULL), b = strtod(second[1].at, NULL);
    if ((IS_CODE(first, ">", ">=") && IS_CODE(second, "<", "<=") && a > b) ||
        (IS_CODE(first, "<", "<=") && IS_CODE(second, ">", ">=") && a < b))
        return "no number meets both conditions; use `or`, as for hours that pass midnight";
    return NULL;
}

static void check_condition(const struct scan *s, const struct token *t)
{
    int n = count_path(t);
    const struct token *op = t + n;
    if (n == 0 || !IS_CODE(op, "==", "~=", "<", "<=", ">", ">="))
        return;
    const char *text = explain_pair(t, n);
    bool equates = IS_CODE(op, "==", "~=") && op[1].kind == TOKEN_TEXT;
    if (equates && token_is(t - 1, "not"))
        text = "`not` applies before the comparison; write a ~= b, or not (a == b)";
    if (equates && token_is(op + 2, "or") && op[3].kind == TOKEN_TEXT && ends_operand(op + 4))
        text = "a text after `or` is always true; repeat the comparison, as in x == \"a\" or x == "
               "\"b\"";
    if (text != NULL)
        effects_say(s->warnings, "%s:%d: %s", s->file, t->line, text);
}

/* ---- the whole ---- */

static void check_token(void *ctx, const char *file, const struct token *t)
{
    struct scan *s = ctx;
    s->file = file;
    if (t[-1].kind == TOKEN_END) {
        collect_declarations(s->declared, t);
        json_object_clear(s->procedures);
    }
    if (!is_identifier(t))
        return;
    check_name(s, t);
    check_condition(s, t);
    if (token_is(t + 1, "(") && !IS_CODE(t - 1, ".", ":"))
        check_call(s, t);
}

/* Allocates nothing in Lua, so it cannot raise an error. */
static json_t *list_globals(struct sandbox *sb)
{
    lua_State *L = sandbox_lua(sb);
    json_t *names = json_object();
    sandbox_push_globals(sb);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
        if (lua_type(L, -2) == LUA_TSTRING)
            json_object_set_new(names, lua_tostring(L, -2), json_true());
    lua_pop(L, 1);
    return names;
}

void effects_find_slips(const struct policy *p, json_t *warnings)
{
    _cleanup_json_ json_t *globals = list_globals(p->sb);
    _cleanup_json_ json_t *declared = json_object(), *procedures = json_object();
    struct scan scan = {warnings, globals, declared, procedures, NULL};
    effects_visit_tokens(p, check_token, &scan);
}
