/* effects.h - tells a policy's author what the policy affects, and which of its parts cannot do
 * what they seem to do. Inside the worker only. Each function appends sentences to a list. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_EFFECTS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_EFFECTS_H

#include "planner/core/model/lexer.h"
#include "planner/worker/evaluate/evaluate.h"

/* For skein policy check, after each hook has been called. */
void effects_describe(const struct evaluation *e, json_t *lines);
void effects_find_idle_hooks(const struct evaluation *e, json_t *warnings);

/* Finds expressions that have the same result in every cluster (pitfalls.c). */
void effects_find_pitfalls(const struct policy *p, json_t *warnings);
/* Finds undefined names, missing results and contradictory conditions (slips.c). */
void effects_find_slips(const struct policy *p, json_t *warnings);

/* Fails if the source or a parameter names an unknown time zone (time_zones.c). */
int effects_check_time_zones(const struct policy *p, const json_t *manifest, struct err *err);

/* Finds the tags, external values, scope and limits that match nothing in this snapshot. */
void effects_find_unmatched(const struct evaluation *e, json_t *hints);

/* Calls the function for each token of the policy and its modules. */
typedef void token_visitor(void *ctx, const char *file, const struct token *t);
void effects_visit_tokens(const struct policy *p, token_visitor *visit, void *ctx);

/* Appends a sentence, unless the list has it already or is full. */
void effects_say(json_t *list, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
