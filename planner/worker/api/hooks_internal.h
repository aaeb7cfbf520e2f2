/* hooks_internal.h - what the files of the hooks share; see hooks.h. */
#ifndef SKEIN_PLANNER_WORKER_API_HOOKS_INTERNAL_H
#define SKEIN_PLANNER_WORKER_API_HOOKS_INTERNAL_H

#include "planner/worker/api/hooks.h"

/* The arguments and answers of one protected call. Owns nothing. */
struct call {
    struct hooks *k;
    enum policy_hook hook;
    int view, vm, host, ref;
    bool names_vm, names_host; /* an error names `vm`, `host` or both */
    bool *marks;               /* sources, candidates */
    const bool *want;
    bool of_vms; /* `want` and `numbers` are indexed by VM, not by host */
    int64_t *numbers;
    struct objective *objective;
    const struct planner_result *result;
    const struct planner_action *action;
    struct permit *permit;
    struct migration_choice *how;
    struct planner_refusal *refusal;
    struct tag_rule *rules;
    int n_rules;
    json_t *figures;
    bool yes;
    enum judge_depth depth;
    char *reason; /* FIT_TEXT_MAX bytes */
    struct planner_verdict *verdict;
};

/* Run f(call) protected; a failure goes into the hook's health. err may be NULL. */
int hooks_run(struct call *c, lua_CFunction f, struct err *err);

/* Adds the call's VM and host to the error, and notes it in the hook's health. */
void hooks_note_failure(const struct call *c, struct err *err);

/* Push the call's hook and its context. */
void l_hook_begin(lua_State *L, struct call *c);

/* Copy a text for people, whatever the value at idx is; "" for nil. */
void l_hook_text(lua_State *L, int idx, char *to, size_t size);

/* Has the value at idx that metatable, as what reject(), wait() give? And what it holds at i. */
bool hooks_has_class(lua_State *L, int idx, int ref);
void l_hook_part(lua_State *L, int idx, lua_Integer i, char *to, size_t size);

/* The value on top is a table with no other fields than these; what names it in messages. */
void l_hook_fields(lua_State *L, const char *what, const char *const *names);

/* The function in this field of the table on top, as a reference; LUA_NOREF if it is absent. */
int l_hook_function(lua_State *L, const char *field);
bool l_hook_flag(lua_State *L, const char *field);

/* The fields `limits` and `host_cost` of the objective on top. */
void l_take_limits(lua_State *L, struct objective *o);
void l_take_host_cost(lua_State *L, struct objective *o);

#endif
