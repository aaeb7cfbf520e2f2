/* plan_requests.h - requests several plans with one signature, and approves them with a second.
 * The approval cannot be part of the first, because it names the digests of the finished plans. */
#ifndef SKEIN_AGENT_CTL_PLAN_PLAN_REQUESTS_H
#define SKEIN_AGENT_CTL_PLAN_PLAN_REQUESTS_H

#include "agent/ctl/common/batch.h"
#include "agent/ctl/plan/self_approval.h"
#include "planner/core/model/migration.h"

/* Appends a step that requests a plan, and returns that step. Takes command. `subject` is the
 * caller's object for the VM or host, which receives the results "plan", "state" and "error". */
json_t *plan_requests_add(json_t *steps, const char *route, json_t *command, json_t *subject);
/* The same for a subject with "vm", "uuid" and "to". `needed` is as for sign_post_for(). */
void plan_requests_add_migration(json_t *steps, json_t *vm, const struct migration_choice *how,
                                 msec needed);

/* Posts the steps, and approves the plans if approval->enabled. The user must have confirmed them.
 * The leader's refusal of a request is only that subject's error. Returns an error if a step that
 * is no request was not applied. */
int plan_requests_submit(struct self_approval *approval, const json_t *steps, struct err *err);

/* Waits until the subjects' plans have ended. A plan's failure is only that subject's error. */
int plan_requests_follow(const struct cli *cli, const json_t *subjects, FILE *to, msec limit,
                         struct err *err);

#endif
