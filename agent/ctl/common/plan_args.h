/* plan_args.h - the options of plan make, verify and fit, and of policy eval, explain and diff,
 * which work on files and ask no agent. */
#ifndef SKEIN_AGENT_CTL_COMMON_PLAN_ARGS_H
#define SKEIN_AGENT_CTL_COMMON_PLAN_ARGS_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/ctl/common/cli.h"
#include "planner/worker/worker.h"
#include "proto/base/err.h"
#include "proto/base/units.h"

#define POLICY_MAX ((size_t)1 << 20) /* bytes of a policy file */

#define POLICY_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

#define PLAN_NAMES_MAX 256

/* The values of a repeatable option, each of which may have been a comma-separated list. */
struct plan_names {
    const char *items[PLAN_NAMES_MAX];
    int n;
};

/* The options that plan_args_validate_and_convert() converts, as they were typed. */
struct plan_texts {
    const char *seed, *at, *lua_ms, *n_plus, *max_moves, *deadline, *vcpus, *memory, *most;
    const char *params[CLI_MANY_MAX + 1], *drain[CLI_MANY_MAX + 1], *domains[CLI_MANY_MAX + 1];
    const char *fail[CLI_MANY_MAX + 1], *add[CLI_MANY_MAX + 1], *rules[CLI_MANY_MAX + 1];
};

struct plan_args {
    struct cli cli;
    struct plan_texts texts;
    const char *snapshot, *policy, *save, *mode, *like;
    struct plan_names drain, domains, fail, add, rules;
    bool json, copy_storage, standby, has_seed, has_at;
    bool may_use_cluster;    /* --snapshot is optional */
    const char *expressions; /* a JSON list of Lua code to run instead of the hooks, or NULL */
    uint64_t seed;
    msec at;
    int lua_ms, deadline_s, max_moves;       /* 0: not given */
    int64_t n_plus, vcpus, memory_mib, most; /* QUANTITY_UNKNOWN: not given */
    json_t *params;                          /* owned; NULL while there are none */
    json_t *names;                           /* owned; holds the items of the lists above */
};

/* Converts and validates the parsed options. Returns 0 or the exit status. */
int plan_args_validate_and_convert(struct plan_args *a, const struct cli *cli);
void plan_args_done(struct plan_args *a);

/* Where --policy did not name it, the first operand does. */
void plan_args_take_policy(struct plan_args *a);

/* Returns a request that still lacks its snapshot, policy and parameters. */
struct worker_request plan_args_make_request(const struct plan_args *a);
/* Runs the policy that the options name on the snapshot, in a worker. */
int plan_args_run_policy(const struct plan_args *a, const char *snapshot, size_t len,
                         struct worker_result *ret, struct err *err);
/* Likewise, but the worker answers this planning request (JSON) unless it is NULL. */
int plan_args_run_request(const struct plan_args *a, const char *planning_request,
                          const char *snapshot, size_t len, struct worker_result *ret,
                          struct err *err);

/* Prints the document as one line of canonical JSON. */
int print_canonical_json(const json_t *doc, struct err *err);

#endif
