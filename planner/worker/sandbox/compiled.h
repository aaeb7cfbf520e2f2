/* compiled.h - compile each built-in Lua source only once in a process. A placement creates one
 * sandbox for each policy, and compiling the prelude would take most of each sandbox's time. */
#ifndef SKEIN_PLANNER_WORKER_SANDBOX_COMPILED_H
#define SKEIN_PLANNER_WORKER_SANDBOX_COMPILED_H

#include <lua.h>
#include <stdbool.h>

/* Like luaL_loadbufferx() for source code. text must be constant, and is identified by its address.
 */
int compiled_load(lua_State *L, const char *text, size_t len, const char *chunk);
/* Has compiled_load() compiled the text at this address? */
bool compiled_has(const char *text);

#endif
