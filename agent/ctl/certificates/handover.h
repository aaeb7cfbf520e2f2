/* handover.h - an admin signs again what another user has signed, so that it outlives that user's
 * access. Each function takes entries as the API lists them, and changes none of their values. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_HANDOVER_H
#define SKEIN_AGENT_CTL_CERTIFICATES_HANDOVER_H

#include "agent/ctl/common/sign.h"

typedef int handover_function(const struct cli *cli, const struct signer *signer,
                              const json_t *entries, struct err *err);

handover_function handover_high_availability; /* "consent" of GET /v1/ha */
handover_function handover_orders;            /* the policies' orders of GET /v1/orders */
handover_function handover_holds;             /* of GET /v1/holds */
handover_function handover_freezes;           /* of GET /v1/freezes */
handover_function handover_settings;          /* of GET /v1/config */
handover_function handover_tags;              /* of GET /v1/tags */

#endif
