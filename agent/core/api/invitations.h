/* invitations.h - passes messages between `skein user invite` and the invited user's browser.
 *
 * The leader keeps the messages in memory. Both ends repeat theirs, so a new leader needs no state.
 * Neither end trusts this relay (agent/ctl/certificates/invitation.h), and it grants nothing. */
#ifndef SKEIN_AGENT_CORE_API_INVITATIONS_H
#define SKEIN_AGENT_CORE_API_INVITATIONS_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

#define INVITATIONS_PATH "/v1/invitations"
#define INVITATION_CLAIM_PATH "/v1/invitations/claim" /* needs no sign-in */
#define INVITATIONS_MAX 64

/* `table` is a JSON object that only these functions change. `now` is monotonic time. *ret is a new
 * reference to the response. docs/openapi.json describes the messages. */
typedef int invitations_handler(json_t *table, const json_t *message, msec now, json_t **ret,
                                struct err *err);

invitations_handler invitations_update; /* for a message from the admin's command */
invitations_handler invitations_claim;  /* for a message from a browser */

#endif
