/* succession.h - decides whether one roster was derived from another. Pure.
 *
 * Signatures prove that admins wrote a roster, but not that they had seen the previous one. An
 * outdated copy of the identity directory can produce a valid roster that undoes a removal.
 *
 * A publication therefore lists the digests of the roster's ancestors. A roster can also arrive
 * without them: as a file, from a peer, or from a release before 0.7.0. It is then accepted only
 * if it restores no access that an earlier roster has withdrawn. */
#ifndef SKEIN_TLS_SIGNED_SUCCESSION_H
#define SKEIN_TLS_SIGNED_SUCCESSION_H

#include "tls/signed/roster.h"

/* A set of withdrawn keys, passkeys and roles is a JSON object with at most this many members.
 * Its member names are opaque, and the oldest members are dropped first. */
#define WITHDRAWN_MAX 2000

/* Adds the keys, passkeys and roles that `before` has and `after` lacks to the set. */
void succession_record(json_t *withdrawn, const struct roster *before, const struct roster *after);
/* Adds the members of a list from another host while there is room. Returns true if any is new. */
bool succession_merge(json_t *withdrawn, const json_t *list);
/* Returns the set as a new list, oldest first. */
json_t *succession_list(const json_t *withdrawn);

/* Succeeds if `next` is `current`, or may replace it. Signatures are not checked. `ancestors` lists
 * the digests of the versions before `next`, newest first and without gaps, and may be NULL.
 * Fails with ERR_CONFLICT. */
int succession_check(const struct roster *current, const struct roster *next,
                     const json_t *ancestors, const json_t *withdrawn, struct err *err);

/* Returns a new list with a phrase for each difference, such as "removes user eve". */
json_t *succession_describe(const struct roster *before, const struct roster *after);

#endif
