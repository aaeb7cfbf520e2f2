/* compiled.h - compile each built-in Lua source only once in a process. In a small cluster,
 * compiling the prelude and a shipped policy would take a large part of each evaluation. */
#ifndef SKEIN_PLANNER_WORKER_SANDBOX_COMPILED_H
#define SKEIN_PLANNER_WORKER_SANDBOX_COMPILED_H

#include <lua.h>

/* Like luaL_loadbufferx() for source code, and keeps the result. text must be constant. */
int compiled_load_and_keep(lua_State *L, const char *text, size_t len, const char *chunk);
/* The same for any text. Uses a kept result if the text and the chunk's name are equal. */
int compiled_load(lua_State *L, const char *text, size_t len, const char *chunk);

#endif
