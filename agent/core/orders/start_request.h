/* start_request.h - a user's request to start a VM. Pure.
 *
 * The request is a command of type "migrate" with "start": true, so it is authorised, approved and
 * audited like a migration. For a new VM, the command also has "source", the domain XML, and
 * "placement", the VM as POST /v1/placements describes it. The request's parameters are
 * {"start":"DIGEST"}, with the SHA-256 of the XML, or with an empty digest for a defined VM. */
#ifndef SKEIN_AGENT_CORE_ORDERS_START_REQUEST_H
#define SKEIN_AGENT_CORE_ORDERS_START_REQUEST_H

#include <jansson.h>

#include "agent/core/plan/plan.h"

#define START_RUN_FOR_MAX_S 31536000 /* a year */
#define START_PARAMETERS_SIZE (HASH_HEX_SIZE + 16)

/* Does the command have any member of a start request? */
bool start_request_in(const json_t *command);
int start_request_read(const json_t *command, char ret[START_PARAMETERS_SIZE], struct err *err);
/* Reads "run_for_seconds". *ret is 0 without that member. */
int start_request_read_duration(const json_t *command, msec *ret, struct err *err);

/* parameters may be NULL. */
bool start_request_is(const char *parameters);

/* Derives a start request's parameters from the plan. Returns false unless the plan only starts one
 * VM, optionally after wake-ups and an offline migration of that VM. */
bool start_request_of(const struct plan_body *body, char ret[START_PARAMETERS_SIZE]);

/* Returns true if `body` is a user's plan that begins with a wake-up and `other` a power action. */
bool start_request_may_await_power_action(const struct plan_body *body,
                                          const struct plan_move *other);

/* If the request or the plan starts a VM: does the plan do exactly what was requested? */
bool start_request_concerns(const char *parameters, const struct plan_body *body);
bool start_request_matches(const char *parameters, const char *uuid, const char *to,
                           const struct plan_body *body);

#endif
