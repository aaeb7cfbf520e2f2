/* cmd_plan_offline.h - plans without an agent: made from a snapshot file, checked against one, and
 * room for more. argv[0] is the command's own word ("make"). They return the exit status: 0 done, 1
 * refused or failed, 2 wrong usage. */
#ifndef SKEIN_AGENT_CTL_PLAN_CMD_PLAN_OFFLINE_H
#define SKEIN_AGENT_CTL_PLAN_CMD_PLAN_OFFLINE_H

#include <stdio.h>

#include "planner/core/plan/plan_doc.h"

int cmd_plan_make(int argc, char **argv);
int cmd_plan_verify(int argc, char **argv);
int cmd_plan_fit(int argc, char **argv);

/* A plan's body for people: reason, steps, refusals. */
void plan_print(FILE *to, const struct plan_doc *plan);

/* One line for each rule that the plan breaks or repairs. */
void plan_print_rules(FILE *to, const json_t *body, const char *indent);
/* Prints what the guests will notice. body can also be a preview. */
void plan_print_cautions(FILE *to, const json_t *body, const char *indent);
/* Prints a note if a limit ended the search early. body may also be the preview of a drain. */
void plan_print_note_if_search_cut_short(FILE *to, const json_t *body, const char *indent);
/* Prints the notes of a forecast. Only wide includes the routine note about the speed. */
void plan_print_transfer_notes(FILE *to, const json_t *forecast, bool wide);

#endif
