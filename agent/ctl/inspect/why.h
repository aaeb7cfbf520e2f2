/* why.h - helpers shared by the parts of skein why, which print the main reason first. */
#ifndef SKEIN_AGENT_CTL_INSPECT_WHY_H
#define SKEIN_AGENT_CTL_INSPECT_WHY_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define WHY_LOAD_SIZE (8 * (size_t)TEXT_SIZE)

struct why {
    const struct cli *cli;
    json_t *status, *policies; /* owned: GET /v1/status and GET /v1/policies */
    json_t *lines;             /* owned */
    json_t *codes;             /* owned; [{code, policy}] behind the lines */
    json_t *destinations;      /* owned; of a VM, or NULL */
    char *command;             /* owned; the command that is suggested to the user, or NULL */
};

/* Adds a line to the output, unless the line limit has been reached. */
void why_add_line(struct why *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Formats the measured load of a host, which is an item of GET /v1/hosts. */
void why_format_host_load(const json_t *host, char ret[WHY_LOAD_SIZE]);
/* Suggests a command. Only the first suggestion is kept, because it matches the main reason. */
void why_suggest_command(struct why *w, const char *command);
/* Records a decision code for the JSON output. code and policy may be NULL. */
void why_note_code(struct why *w, const char *code, const char *policy);
/* Adds the leader's progress of a plan or a drain. Returns false if the leader has sent none. */
bool why_add_progress(struct why *w, const json_t *progress);
/* Adds the leader's "next_step" of a finding or a rule, and suggests its command. */
void why_add_step(struct why *w, const json_t *step);
/* Adds the decision of a policy that is on, and suggests its command. */
void why_add_decision(struct why *w, const json_t *policy);
/* Returns true if the policy is on and has this purpose (planner/core/plan/decision.h). */
bool why_policy_serves(const struct why *w, json_t *policy, const char *purpose);
/* Adds the decisions of all such policies, and returns false if there is none. */
bool why_add_decisions(struct why *w, const char *purpose);
/* Returns the leader's next step for a hot or failed host, or NULL. */
const json_t *why_find_step(const struct why *w, const char *host);
/* Adds the health findings about this name, and suggests the command of the first remedy. */
void why_add_findings(struct why *w, const char *about);
/* Adds a line with the refusal and its remedy, and suggests the command that lifts the refusal. */
void why_add_refusal(struct why *w, const char *subject, const json_t *refusal);
/* Adds a line if the cluster is frozen or the policies are paused, and returns true if so. */
bool why_add_line_if_frozen_or_paused(struct why *w);
/* Returns a new reference to the newest successful history record of this event, or NULL. */
json_t *why_find_last_event(const struct why *w, const char *key, const char *id,
                            const char *event);

int why_explain_host(struct why *w, const char *name, struct err *err);

#endif
