/* real_plans.h - answers from the product's planning function.
 * This module is separate because the agent and the worker both have a struct evaluation. */
#ifndef SKEIN_TESTS_SIM_REAL_PLANS_H
#define SKEIN_TESTS_SIM_REAL_PLANS_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

struct real_question {
    const json_t *request; /* NULL asks for the policy's plan */
    const char *policy;    /* the name of a shipped policy, or NULL */
    const char *snapshot;
    size_t snapshot_len;
    uint64_t seed;
    msec at;
    const char *source; /* replaces the shipped policy, or NULL */
    size_t source_len;
    const char *validate; /* the moves to validate instead of making a plan, or NULL */
};

/* *ret is the answer of planning_handle_request(), which runs in this process. */
int real_plan(const struct real_question *q, json_t **ret, struct err *err);

#endif
