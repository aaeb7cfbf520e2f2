/* backtest.h - the parts of skein policy backtest: running the policies, and the report. */
#ifndef SKEIN_AGENT_CTL_POLICY_BACKTEST_H
#define SKEIN_AGENT_CTL_POLICY_BACKTEST_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/trace/csv.h"
#include "planner/trace/replay.h"
#include "planner/worker/worker.h"

struct backtest_options {
    char **paths; /* of the policies */
    int n_paths;
    const json_t *stored; /* the cluster's policies (stored_policies.h), or NULL */
    bool runs_active;     /* the active ones run too, unless a path has that policy */
    const char *trace, *svg;
    const char *snapshot; /* for a CSV file; NULL: the running cluster */
    struct csv_options table;
    bool csv;
    bool planetlab, cloudsim, memory_counts, json, list_moves, list_notes, has_seed;
    uint64_t seed;
    json_t *params; /* {NAME or POLICY.NAME: value}; owned */
    const char *typed_params[CLI_MANY_MAX + 1];
    struct fork_server *stem; /* borrowed; NULL: the backtest starts its own */
};

struct backtest_policy {
    const char *path;
    char *source; /* owned, as are the next three */
    size_t len;
    json_t *manifest, *params;
    char *params_text;
    const char *name;                                 /* within the manifest */
    int errors;                                       /* evaluations that failed */
    char last_error[sizeof((struct err *)NULL)->msg]; /* also of a single hook call */
    json_t *last_body, *last_hints;                   /* of its last evaluation; owned, or NULL */
    /* {subject: {"text", "from", "samples"}} of the wishes that it has had in vain; owned */
    json_t *unmet;
    json_t *last_notes; /* {key: value} of c:note; owned, or NULL */
};

/* Begins as {.o = ...}. */
struct backtest {
    const struct backtest_options *o;
    struct fork_server *stem;
    struct backtest_policy *policies; /* the most urgent class first */
    int n_policies;
    json_t *plans;  /* borrowed; receives the body of each plan that begins, unless it is NULL */
    json_t *notes;  /* borrowed; receives each note that is new or has changed, unless it is NULL */
    json_t *import; /* borrowed; the report of import_finish(), or NULL */
    bool assumes_installation;
    json_t *effects; /* borrowed; collects {policy: {what it has done: true}}, unless it is NULL */
};

void backtest_done(struct backtest *b);

/* Read and check the policies, and give each its parameters. */
int backtest_load(struct backtest *b, struct err *err);

/* Replay the whole trace. A policy that fails loses that evaluation, as it does in an agent. */
int backtest_run(struct backtest *b, struct replay *r, int n_samples, struct err *err);

struct worker_request backtest_make_request(const struct backtest *b,
                                            const struct backtest_policy *p, enum worker_task task);

/* The steps of backtest_run(), for a caller that chooses when to evaluate. The second function
 * returns 1 if a plan has begun. */
void backtest_add_guards(const struct backtest *b, struct replay *r);
int backtest_decide(const struct backtest *b, struct backtest_policy *p, struct replay *r,
                    const char *snapshot, size_t len, struct err *err);

/* r was replayed with the policies, and idle without any move. */
int backtest_report(const struct backtest *b, const struct trace *t, const struct replay *r,
                    const struct replay *idle, struct err *err);

#endif
