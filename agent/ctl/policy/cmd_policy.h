/* cmd_policy.h - what policy authors do, most of it without an agent. argv[0] is the command's own
 * word. Exit status as in cmd_plan_offline.h. */
#ifndef SKEIN_AGENT_CTL_POLICY_CMD_POLICY_H
#define SKEIN_AGENT_CTL_POLICY_CMD_POLICY_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/common/sign.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"

int cmd_policy(int argc, char **argv); /* the others by their word, and `check` */
int cmd_policy_new(int argc, char **argv);
int cmd_policy_test(int argc, char **argv);
int cmd_policy_explain(int argc, char **argv);
int cmd_policy_eval(int argc, char **argv);
int cmd_policy_diff(int argc, char **argv);
int cmd_policy_backtest(int argc, char **argv);
int cmd_policy_record(int argc, char **argv);
/* Of those that the cluster holds; these ask the agent. */
int cmd_policy_list(int argc, char **argv);
int cmd_policy_external(int argc, char **argv);
int cmd_policy_shadow(int argc, char **argv);
int cmd_policy_promote(int argc, char **argv);
int cmd_policy_revert(int argc, char **argv);
int cmd_policy_auto(int argc, char **argv);
int cmd_policy_manual(int argc, char **argv);
int cmd_policy_show(int argc, char **argv);
int cmd_policy_off(int argc, char **argv);
int cmd_policy_pause(int argc, char **argv);
int cmd_policy_resume(int argc, char **argv);
/* Signs and sends the command that switches the policy to "on", "off" or "shadow".
 * Returns 1, or 0 if the policy is already in that state. */
int policy_send_automation_level_command(const struct cli *cli, const struct signer *signer,
                                         const char *name, const char *to, struct err *err);
/* Switches the policy of the first operand to "off" or "shadow". Returns the exit status. */
int policy_deactivate(const struct cli *cli, const struct sign_args *sign, const char *to,
                      struct err *err);
/* Prints what skein policy list says below its table about the level and updates of a policy. */
void policy_print_automation(const json_t *policy);

/* --param NAME=VALUE, any number of times. */

struct policy_params {
    const char *texts[CLI_MANY_MAX + 1];
    json_t *all; /* owned; NULL: none */
};

void policy_params_done(struct policy_params *p);
/* Parses the --param values. Returns 0, or the exit status 2. */
int policy_params_take(const struct cli *cli, struct policy_params *p);
/* Make the owned source one that carries them. */
int policy_params_write(const struct policy_params *p, char **source, size_t *len, struct err *err);

/* Does the work of skein policy auto, and signs the steps (batch.h) with it. Prints no result. */
int policy_automate_in_batch(const struct cli *cli, const struct sign_args *sign, const char *name,
                             struct policy_params *params, json_t *steps, struct err *err);

/* What is signed of a policy. */
struct policy_version {
    char *name, *source; /* owned; the name that it gives itself, by which the cluster knows it */
    size_t len;
    char digest[HASH_HEX_SIZE];
    char class[16]; /* of its plans */
    bool empties_draining_hosts;
    bool consolidates; /* that is its goal */
};

void policy_version_done(struct policy_version *v);
/* With these parameters; loaded in the sandbox, so that it is one. A mere name that is no file here
 * is one of the policies that are shipped. */
int policy_version_of_file(const char *path, const struct policy_params *p,
                           struct policy_version *ret, struct err *err);
/* Stores the parameters in v->source, loads the source in the sandbox, and fills in the rest of v.
 * The policy knows the types and bounds of its parameters. */
int policy_version_check(const char *what, const struct policy_params *p, struct policy_version *v,
                         struct err *err);

/* eval, explain and diff ask a policy the same question, and take the same options for it: see
 * plan_args.h. */
/* Declares the options for running a policy, which are stored in a struct plan_args. */
#define POLICY_RUN_OPTIONS(a)                                                                      \
    OPTION("--snapshot FILE", (a).snapshot,                                                        \
           "Read the snapshot (skein.snapshot/1) from FILE; - is standard input"),                 \
        OPTION("--at TIME", (a).texts.at,                                                          \
               "Evaluate as of TIME, such as 2026-11-22T01:30:00Z (default: taken_at)"),           \
        OPTION("--param NAME=VALUE", (a).texts.params,                                             \
               "Set a parameter of the policy; may be repeated"),                                  \
        OPTION("--seed N", (a).texts.seed, "Use this seed instead of the snapshot's"),             \
        OPTION("--lua-ms N", (a).texts.lua_ms,                                                     \
               "Limit the CPU time of the policy's Lua code to N milliseconds"),                   \
        HELP_ENTRY("-o json", "Print the result as JSON")

/* Prints whether a version that has become active plans drains (core/planning/drain_policy.c). */
void policy_print_drain_role(const struct policy_version *v);
bool policy_operand_is_file(const char *operand);

#endif
