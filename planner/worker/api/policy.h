/* policy.h - a policy loaded into its sandbox: what it declares, its hooks, how they fare.
 * Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_API_POLICY_H
#define SKEIN_PLANNER_WORKER_API_POLICY_H

#include <jansson.h>

#include "planner/core/model/bundle.h"
#include "planner/core/planner.h"
#include "planner/worker/sandbox/sandbox.h"
#include "proto/base/hash.h"

/* enum name, name in Lua, parameters */
#define POLICY_HOOKS(X)                                                                            \
    X(TRIGGER, "trigger", "c")                 /* shall anything be done? */                       \
    X(SOURCES, "sources", "c")                 /* the hosts that VMs leave */                      \
    X(SELECT, "select", "c host")              /* which of its VMs may */                          \
    X(FILTER, "filter", "c vm host")           /* is that pair acceptable? */                      \
    X(SCORE, "score", "c vm host")             /* how good is it, 0 to 100 */                      \
    X(OBJECTIVE, "objective", "c")             /* what the search weighs */                        \
    X(ACCEPT, "accept", "c plan")              /* is the plan worth it? */                         \
    X(PERMIT, "permit", "c move")              /* allow, wait or deny */                           \
    X(MIGRATION, "migration", "c move")        /* the migration's parameters */                    \
    X(UNPLACEABLE, "unplaceable", "c vm why")  /* what of a VM that finds no host? */              \
    X(VERIFY, "verify", "c plan before after") /* what is expected of the plan? */                 \
    X(RULES, "rules", "c")                     /* should rules derived from tags */                \
    X(ALLOW, "allow", "c vm host")             /* may the VM run there? */                         \
    X(PREFER, "prefer", "c vm host")           /* how good is that host? */                        \
    X(LIMITS, "limits", "c")                   /* quantities that add up */                        \
    X(PLAN, "plan", "c")                       /* calls c:move() */

enum policy_hook {

#define X(id, name, params) HOOK_##id,
    POLICY_HOOKS(X)
#undef X
        HOOK_COUNT
};

#define SCOPE_MAX 8

struct hook_health {
    int64_t calls, errors;
    char last_error[SANDBOX_TEXT_MAX + 1];
};

/* What a policy can do: X(enum suffix, name in its health). */
#define POLICY_EFFECTS(X)                                                                          \
    X(REFUSAL, "allow")                                                                            \
    X(POINTS, "prefer")                                                                            \
    X(TRIGGER, "trigger")                                                                          \
    X(MOVE, "c:move")                                                                              \
    X(STANDBY, "c:standby")                                                                        \
    X(WAKE, "c:wake")                                                                              \
    X(STOP, "c:stop")                                                                              \
    X(START, "c:start")                                                                            \
    X(RUN, "c:run")

enum policy_effect {

#define X(name, text) POLICY_EFFECT_##name,
    POLICY_EFFECTS(X)
#undef X
        POLICY_EFFECT_COUNT
};

struct policy {
    struct sandbox *sb;  /* borrowed */
    const char *file;    /* borrowed */
    struct bundle files; /* borrows the source */
    char name[64], class[16];
    char description[SANDBOX_TEXT_MAX];
    int api;
    enum planner_mode goal;
    bool copies_storage; /* only without a trigger */
    msec cooldown_ms;
    int64_t agreement;      /* evaluations in a row in which a plan is wanted before it is made */
    msec hold_ms;           /* and for how long */
    milli min_gain;         /* what its moves must save for what they cost */
    int64_t moves_per_hour; /* 0: the cluster's bound alone */
    char digest[HASH_HEX_SIZE];
    bool has[HOOK_COUNT], has_schedule;
    bool guards;              /* its filter is asked about others' plans */
    bool shares_rules;        /* its tag rules apply to all policies */
    int ref_hook[HOOK_COUNT]; /* in the registry */
    int line[HOOK_COUNT];     /* of its file, where the hook begins */
    int ref_params, ref_schedule, ref_window_at, ref_unmet, ref_format, ref_list_meta, ref_reject,
        ref_wait, ref_allow, ref_judge, ref_series_meta, ref_fallback, ref_told, ref_version,
        ref_compile_limits, ref_handle;
    struct hook_health health[HOOK_COUNT];
    bool has_had_effect[POLICY_EFFECT_COUNT];
    struct err spent;                     /* what ended its time, once that is over */
    int64_t pairs_asked, pairs_not_asked; /* by the search; the budget was used up */

    struct {
        char key[64], value[64];
    } scope[SCOPE_MAX]; /* tags that a VM must have to be moved */

    int n_scope;
    json_t *settings; /* [{name, params}] from outside; borrowed; NULL = none */
    json_t *carried;  /* {parameter: value} that its text carries; owned; NULL = none */
    json_t *log;      /* [text] that it printed */
};

const char *policy_hook_name(enum policy_hook h);

/* Returns true if the policy has a hook that applies to every decision. */
static inline bool policy_has_shared_hooks(const struct policy *p)
{
    return p->has[HOOK_ALLOW] || p->has[HOOK_PREFER] || p->has[HOOK_LIMITS];
}

#define POLICY_LOG_MAX 100 /* lines of print() that are kept */
#define POLICY_ANY "*"     /* settings under this name are for the policy whatever its name */

/* Load the policy's text into a fresh sandbox. settings is a list [{name, params}] as the snapshot
 * has it, or NULL. A parameter is what settings have for POLICY_ANY, else what the text carries
 * (planner/core/model/settings.h), else what they have for the policy's name, else its default.
 * ERR_POLICY with "FILE:LINE: ..." when it is not a good policy. */
int policy_load(struct policy *p, struct sandbox *sb, const char *text, size_t len,
                const char *file, json_t *settings, struct err *err);

void policy_done(struct policy *p); /* before the sandbox goes; a zeroed one is fine */

/* {name, api, class, goal, digest, hooks, params}: a new reference. */
json_t *policy_manifest(struct policy *p);
/* {NAME: {type, default, min, max, unit, choices, doc}} as declared: a new reference. */
json_t *policy_parameters(struct policy *p);
/* {errors, state, hooks: {NAME: {calls, errors, last_error}}, pairs_asked, pairs_not_asked}: a new
 * reference. */
json_t *policy_health(const struct policy *p);

/* Note a hook's failure; the message then names the file. */
void policy_failed(struct policy *p, enum policy_hook h, struct err *err);

/* class safety, drain or user: holds, cooldowns, min_gain and moves_per_hour give way. */
bool policy_overrides_holds(const struct policy *p);

/* Mark the lines of the policy that hold code, in its hooks and the functions they reach. */
#define COVERAGE_RUN 1
#define COVERAGE_CODE 2
void policy_mark_code(struct policy *p, struct sandbox_coverage *c);

/* Has the VM the tags of the policy's scope? */
bool policy_in_scope(const struct policy *p, const struct model_vm *vm);

/* False only if filter, objective and rules can reach no variable of the policy's file, other than
 * functions for which the same holds. Never raises. */
bool placement_hooks_keep_state(const struct policy *p);

/* Lent to trusted Lua: nearest(word, list of words), freeze(table, name). */
int l_native_nearest(lua_State *L);
int l_native_freeze(lua_State *L);

/* A scalar of JSON pushed as Lua has it; nil for anything else. May raise. */
void l_push_json_scalar(lua_State *L, const json_t *v);

/* The fork server calls this once, so that its workers inherit the compiled prelude. */
void policy_compile_prelude(void);
/* Likewise for the shipped policies, if policy_load() gets the very text of shipped_policy(). */
void policy_compile_shipped(void);

#endif
