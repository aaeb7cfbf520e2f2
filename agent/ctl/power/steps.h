/* steps.h - runs other skein commands as the steps of a command, with the user's connection and
 * key. They run in this process, so a passphrase is requested only once. */
#ifndef SKEIN_AGENT_CTL_POWER_STEPS_H
#define SKEIN_AGENT_CTL_POWER_STEPS_H

#include "agent/ctl/common/sign.h"

#define POWER_POLICY "night_consolidation"

struct steps {
    const struct cli *cli;
    struct sign_args sign; /* after sign_check() */
    bool verbose;
    bool copies_disks;   /* storage.local lets the policy copy local disks, or is about to */
    bool needs_approver; /* the user cannot approve their own plans */
};

/* Runs the command with --yes, and returns true if it succeeds. `words` is a list of strings that
 * starts with the command's own name, and is taken. Unless s->verbose is set, its standard output
 * appears only if it fails. With -o json, that output goes to stderr. */
bool steps_run(const struct steps *s, int (*command)(int argc, char **argv), json_t *words);

void steps_print(const struct steps *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Like cli_get(), but waits for the leader, which changes together with the voters. */
int steps_fetch(const struct steps *s, const char *path, json_t **ret, struct err *err);

/* Removes a cluster setting, if the cluster has it. */
int steps_unset(const struct steps *s, const char *key, struct err *err);
int steps_wake(const struct steps *s, json_t *hosts, struct err *err);
/* Waits for the end of the selected plans of GET /v1/plans. */
int steps_follow_plans(const struct steps *s,
                       bool (*is_awaited)(const json_t *plan, const void *arg), const void *arg,
                       struct err *err);

#endif
