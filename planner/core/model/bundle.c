#include "planner/core/model/bundle.h"

#include <stdio.h>

#include "planner/core/model/lexer.h"
#include "planner/core/model/settings.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

/* A bundle is HEAD POLICY (MODULE_OPEN NAME MODULE_BODY SOURCE)... TAIL. These texts are part of
 * stored policy versions, so they must never change. */
#define HEAD "--[[skein:bundle]] local require; local skein_files = { function(...) "
#define MARKER "--[[skein:module]]"
#define MODULE_OPEN "\nend, " MARKER " [\""
#define MODULE_BODY "\"] = function(...)\n"
#define TAIL                                                                                       \
    "\nend }\n"                                                                                    \
    "local loaded = {}\n"                                                                          \
    "function require(name)\n"                                                                     \
    "    if loaded[name] == nil then loaded[name] = skein_files[name](name) end\n"                 \
    "    if loaded[name] == nil then loaded[name] = true end\n"                                    \
    "    return loaded[name]\n"                                                                    \
    "end\n"                                                                                        \
    "return skein_files[1]()\n"

/* A valid name cannot lead out of the policy's directory. */
static bool is_module_name(const char *name)
{
    return consists_of(name, LETTERS DIGITS "_-./", BUNDLE_NAME_MAX) && name[0] != '.' &&
           name[0] != '/' && strstr(name, "..") == NULL && !ends_with(name, ".lua");
}

void bundle_module_path(const char *name, char ret[BUNDLE_PATH_SIZE])
{
    snprintf(ret, BUNDLE_PATH_SIZE, "%.*s.lua", BUNDLE_NAME_MAX, name);
    for (size_t i = 0; i < BUNDLE_NAME_MAX && name[i] != '\0'; i++)
        if (ret[i] == '.')
            ret[i] = '/';
}

/* ---- splitting ---- */

static size_t parameters_length(const char *text, size_t len)
{
    _cleanup_json_ json_t *params = NULL;
    size_t skip = 0;
    return settings_read(text, len, &params, &skip, &(struct err){0}) == 0 ? skip : 0;
}

/* Returns the first occurrence of the needle, or `end`. */
static const char *find(const char *at, const char *end, const char *needle)
{
    const char *found = memmem(at, (size_t)(end - at), needle, strlen(needle));
    return found != NULL ? found : end;
}

static bool split_files(const char *at, const char *end, struct bundle *ret)
{
    for (struct bundle_file *file = &ret->policy;;) {
        const char *next = find(at, end, MODULE_OPEN);
        file->text = at;
        file->len = (size_t)(next - at);
        if (next == end)
            return true;
        const char *name = next + strlen(MODULE_OPEN), *body = find(name, end, MODULE_BODY);
        if (body == end || body - name > BUNDLE_NAME_MAX || ret->n_modules == BUNDLE_MODULES_MAX)
            return false;
        file = &ret->modules[ret->n_modules];
        memcpy(file->name, name, (size_t)(body - name));
        if (!is_module_name(file->name) ||
            FIND_BY_TEXT(ret->modules, ret->n_modules, name, file->name) != NULL)
            return false;
        ret->n_modules++;
        at = body + strlen(MODULE_BODY);
    }
}

void bundle_split(const char *text, size_t len, struct bundle *ret)
{
    size_t skip = parameters_length(text, len), head = strlen(HEAD), tail = strlen(TAIL);
    const char *at = text + skip, *end = text + len;
    bool is_framed = len - skip >= head + tail && memcmp(at, HEAD, head) == 0 &&
                     memcmp(end - tail, TAIL, tail) == 0;
    *ret = (struct bundle){0};
    if (!is_framed || !split_files(at + head, end - tail, ret))
        *ret = (struct bundle){.policy = {.text = at, .len = len - skip}};
}

/* ---- bundling ---- */

struct bundler {
    bundle_reader *reader;
    const void *ctx;
    struct bundle given;
    char *names[BUNDLE_MODULES_MAX], *sources[BUNDLE_MODULES_MAX]; /* in the order of discovery */
    size_t n;
};

static void bundler_done(struct bundler *b)
{
    for (size_t i = 0; i < b->n; i++) {
        free(b->names[i]);
        free(b->sources[i]);
    }
}

static bool is_require(const struct token *t)
{
    return token_is(t, "require") && !token_is(t - 1, ".") && !token_is(t - 1, ":");
}

/* Policies from before modules existed may have a function of this name. */
static bool defines_require(const struct token *t)
{
    for (; t->kind != TOKEN_END; t++)
        if (is_require(t) &&
            (token_is(t - 1, "function") || (token_is(t + 1, "=") && token_is(t + 2, "function"))))
            return true;
    return false;
}

/* Returns the literal argument of the call at t, or NULL. */
static const struct token *required_name(const struct token *t)
{
    if (t[1].kind == TOKEN_TEXT)
        return t + 1;
    if (token_is(t + 1, "(") && t[2].kind == TOKEN_TEXT && token_is(t + 3, ")"))
        return t + 2;
    return NULL;
}

static int add_module(struct bundler *b, const struct token *literal, struct err *err)
{
    if (literal == NULL)
        return err_set(err, ERR_POLICY, "require needs a literal name, as in require \"helpers\"");
    _cleanup_(freep) char *module = xasprintf("%.*s", literal->len, literal->at);
    if (!is_module_name(module))
        return err_set(err, ERR_POLICY,
                       "invalid module name; to load lib/racks.lua below the policy's directory, "
                       "write require \"lib.racks\" (at most %d characters)",
                       BUNDLE_NAME_MAX);
    if (texts_contain_n(b->names, b->n, module))
        return 0;
    if (b->n == BUNDLE_MODULES_MAX)
        return err_set(err, ERR_LIMIT, "a policy can have at most %d modules", BUNDLE_MODULES_MAX);
    const struct bundle_file *own =
        FIND_BY_TEXT(b->given.modules, b->given.n_modules, name, module);
    if (own != NULL)
        b->sources[b->n] = xasprintf("%.*s", (int)own->len, own->text);
    else if (b->reader(b->ctx, module, &b->sources[b->n], err) < 0)
        return err_wrap(err, "cannot load module \"%s\"", module);
    b->names[b->n++] = TAKE_PTR(module);
    return 0;
}

static int add_required_modules(struct bundler *b, const char *source, const char *file,
                                struct err *err)
{
    _cleanup_(freep) struct token *tokens = lexer_read(source);
    bool loads_modules = !defines_require(tokens + TOKENS_AROUND);
    for (const struct token *t = tokens + TOKENS_AROUND; loads_modules && t->kind != TOKEN_END;
         t++) {
        bool is_call = is_require(t) && (t[1].kind == TOKEN_TEXT || token_is(t + 1, "("));
        if (is_call && add_module(b, required_name(t), err) < 0)
            return err_wrap(err, "%s:%d", file, t->line);
    }
    if (b->n > 0 && strstr(source, MARKER) != NULL)
        return err_set(err, ERR_POLICY, "%s: the comment %s is reserved", file, MARKER);
    return 0;
}

int bundle_make(const char *text, size_t len, const char *file, bundle_reader *reader,
                const void *ctx, char **ret, size_t *ret_len, struct err *err)
{
    _cleanup_(bundler_done) struct bundler b = {.reader = reader, .ctx = ctx};
    bundle_split(text, len, &b.given);
    const struct bundle_file *policy = &b.given.policy;
    _cleanup_(freep) char *source = xasprintf("%.*s", (int)policy->len, policy->text);
    int rc = add_required_modules(&b, source, file, err);
    for (size_t i = 0; rc == 0 && i < b.n; i++) {
        char path[BUNDLE_PATH_SIZE];
        bundle_module_path(b.names[i], path);
        rc = add_required_modules(&b, b.sources[i], path, err);
    }
    if (rc < 0)
        return rc;

    struct buf out = {0};
    if (b.n == 0) {
        buf_add(&out, text, len);
    } else {
        buf_add(&out, text, parameters_length(text, len));
        buf_adds(&out, HEAD);
        buf_add(&out, policy->text, policy->len);
        for (size_t i = 0; i < b.n; i++)
            buf_addf(&out, MODULE_OPEN "%s" MODULE_BODY "%s", b.names[i], b.sources[i]);
        buf_adds(&out, TAIL);
    }
    *ret_len = out.len;
    *ret = buf_take(&out);
    return 0;
}
