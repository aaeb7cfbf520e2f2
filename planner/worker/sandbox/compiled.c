#include "planner/worker/sandbox/compiled.h"

#include <lauxlib.h>
#include <string.h>

#include "proto/base/util.h"

#define SOURCES_MAX 64 /* further sources are compiled each time */

static struct compiled {
    const char *text;
    size_t len;
    char *chunk; /* the code contains it, for error messages */
    struct buf code;
} sources[SOURCES_MAX];

static size_t n_sources;

static int append(lua_State *L _unused_, const void *data, size_t len, void *code)
{
    buf_add(code, data, len);
    return 0;
}

static const struct compiled *find(const char *text, size_t len, const char *chunk)
{
    for (const struct compiled *c = sources; c < sources + n_sources; c++) {
        if (c->len != len || strcmp(c->chunk, chunk) != 0)
            continue;
        if (c->text == text || memcmp(c->text, text, len) == 0)
            return c;
    }
    return NULL;
}

int compiled_load(lua_State *L, const char *text, size_t len, const char *chunk)
{
    const struct compiled *c = find(text, len, chunk);
    if (c != NULL)
        return luaL_loadbufferx(L, c->code.data, c->code.len, chunk, "b");
    return luaL_loadbufferx(L, text, len, chunk, "t");
}

int compiled_load_and_keep(lua_State *L, const char *text, size_t len, const char *chunk)
{
    int status = compiled_load(L, text, len, chunk);
    if (status != LUA_OK || n_sources == SOURCES_MAX || find(text, len, chunk) != NULL)
        return status;
    struct compiled *c = &sources[n_sources++];
    *c = (struct compiled){.text = text, .len = len, .chunk = xstrdup(chunk)};
    lua_dump(L, append, &c->code, 0);
    return status;
}
