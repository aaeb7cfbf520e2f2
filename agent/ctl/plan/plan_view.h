/* plan_view.h - a plan (skein.plan/1 with its life) for people. Documents must be tidy (text.h). */
#ifndef SKEIN_AGENT_CTL_PLAN_PLAN_VIEW_H
#define SKEIN_AGENT_CTL_PLAN_PLAN_VIEW_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "agent/ctl/common/cli.h"
#include "agent/ctl/show/text.h"
#include "proto/base/units.h"

/* Prints a plan's actions, warnings, refusals and approvals. wide adds the tuning of each
 * migration, the digest and all refusals, and rounds nothing. */
void plan_view(FILE *to, const json_t *doc, bool wide);
/* Likewise for the user who has just requested the plan, without what that user already knows.
 * printed has the members of a drain's preview that the command has printed, or is NULL. */
void plan_view_for_requester(FILE *to, const json_t *doc, bool wide, const json_t *printed);
/* One line for each drain, restore, rolling update or shutdown behind a plan or its report. */
void plan_view_origins(FILE *to, const json_t *doc, const char *prefix);
/* Is this refusal about that VM (NULL: any), or about the whole plan? */
bool plan_view_concerns(const json_t *refusal, const char *vm);
/* Why not: all refusals with what would allow them; only of one VM when vm is not NULL. */
void plan_view_refusals(FILE *to, const json_t *doc, const char *vm);

/* The code of an action's result; NULL: none, or it says no more than the state. */
const char *plan_failure_code(const json_t *result);

/* Returns the remark, followed by how a migration sends memory. For a move in a report, the text
 * also names an exceeded downtime limit. The caller frees the text. */
char *plan_describe_transfer(const char *remark, const json_t *parameters);
/* What came of one action, or how far it is: "RUNNING  62 %  1.2 GiB, ~8 s left". */
#define PLAN_ACTION_TEXT_SIZE 2400 /* a message of the longest, and what was seen */
const char *plan_action_text(const json_t *doc, const json_t *action,
                             char ret[PLAN_ACTION_TEXT_SIZE]);

/* Says on `to` what changes between two looks at a plan (tidy): in place on a terminal, in plain
 * lines elsewhere. */
struct plan_follower;
struct plan_follower *plan_follower_new(FILE *to);
void plan_follower_show(struct plan_follower *f, const json_t *doc);
/* Call this before you print other lines, so that they are not overwritten. f may be NULL. */
void plan_follower_keep_lines(struct plan_follower *f);
void plan_follower_free(struct plan_follower *f);

/* Look repeatedly until the plan has ended, saying on `to` what changes: in place on a terminal,
 * in plain lines elsewhere. Survives a change of planner and an agent that restarts. limit 0: as
 * long as it takes. Returns ERR_TIMEOUT if the limit came first. Even after a failure, *ret is the
 * last document, or NULL. */
int plan_follow(const struct cli *cli, const char *id, FILE *to, msec limit, json_t **ret,
                struct err *err);

/* One line for each rule that the plan breaks or repairs. */
void plan_print_rules(FILE *to, const json_t *body);
/* Prints what the guests will notice. body can also be a preview. */
void plan_print_cautions(FILE *to, const json_t *body);
/* Prints a note if a limit ended the search early. body may also be the preview of a drain. */
void plan_print_note_if_search_cut_short(FILE *to, const json_t *body);
/* Prints the notes of a forecast. Only wide includes the routine note about the speed. */
void plan_print_transfer_notes(FILE *to, const json_t *forecast, bool wide);

#endif
