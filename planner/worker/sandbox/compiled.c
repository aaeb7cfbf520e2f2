#include "planner/worker/sandbox/compiled.h"

#include <lauxlib.h>

#include "proto/base/util.h"

#define SOURCES_MAX 64 /* further sources are compiled each time */

static struct compiled {
    const char *text;
    struct buf code;
} sources[SOURCES_MAX];

static int append(lua_State *L _unused_, const void *data, size_t len, void *code)
{
    buf_add(code, data, len);
    return 0;
}

/* The text's slot, or the first free one, or SOURCES_MAX. */
static size_t slot_of(const char *text)
{
    size_t i = 0;
    while (i < SOURCES_MAX && sources[i].text != NULL && sources[i].text != text)
        i++;
    return i;
}

bool compiled_has(const char *text)
{
    size_t i = slot_of(text);
    return i < SOURCES_MAX && sources[i].text != NULL;
}

int compiled_load(lua_State *L, const char *text, size_t len, const char *chunk)
{
    size_t i = slot_of(text);
    if (compiled_has(text))
        return luaL_loadbufferx(L, sources[i].code.data, sources[i].code.len, chunk, "b");
    int status = luaL_loadbufferx(L, text, len, chunk, "t");
    if (status == LUA_OK && i < SOURCES_MAX) {
        lua_dump(L, append, &sources[i].code, 0);
        sources[i].text = text;
    }
    return status;
}
