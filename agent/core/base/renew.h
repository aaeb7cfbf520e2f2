/* renew.h - when a certificate is renewed: at two thirds of its life, a little earlier by a part of
 * its own, so that hosts made together do not ask together; and soon where another root has taken
 * the place of its own. Pure: time is an argument. */
#ifndef SKEIN_AGENT_CORE_BASE_RENEW_H
#define SKEIN_AGENT_CORE_BASE_RENEW_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/units.h"

#define RENEW_RETRY_MIN_MS 60000               /* after a failure, doubling, ... */
#define RENEW_RETRY_MAX_MS (3600 * (msec)1000) /* ... up to this */

/* A new root is known everywhere, and to the issuers, before it is asked for; then not all at once.
 */
#define RENEW_SETTLE_MS 3000
#define RENEW_SPREAD_MS 10000

struct renew {
    msec not_before, not_after; /* wall; of the one that is held now */
    uint64_t seed;              /* of this host's part of the jitter */
    unsigned failures;          /* in a row, since it is held */
    msec tried_at;              /* wall; of the last of them */
    msec superseded_at;         /* wall; a newer root was seen than its own; 0: there is none */
};

/* Wall clock: not before that, then as soon as can be. */
msec renew_at(const struct renew *r);

/* Returns true if a due renewal can be postponed: more than 1/6 of the certificate's lifetime is
 * left, and no root CA rotation is waiting for the renewal. */
bool renew_can_be_postponed(const struct renew *r, msec now);

#endif
