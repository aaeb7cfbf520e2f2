/* handover.h - an admin signs again what another user has signed, so that it outlives that user's
 * access. Each function appends the steps (batch.h) for entries as the API lists them, and changes
 * none of their values. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_HANDOVER_H
#define SKEIN_AGENT_CTL_CERTIFICATES_HANDOVER_H

#include "agent/ctl/common/sign.h"

typedef void handover_function(json_t *steps, const json_t *entries);

handover_function handover_high_availability; /* "consent" of GET /v1/ha */
handover_function handover_orders;            /* the policies' orders of GET /v1/orders */
handover_function handover_holds;             /* of GET /v1/holds */
handover_function handover_freezes;           /* of GET /v1/freezes */
handover_function handover_settings;          /* of GET /v1/config */
handover_function handover_tags;              /* of GET /v1/tags */

/* Call it before handover_settings(), because only a backup reveals the values of secrets. */
int handover_reveal_settings(const struct cli *cli, const struct signer *signer,
                             const json_t *entries, struct err *err);

#endif
