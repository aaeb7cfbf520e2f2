/* voter_history.h - the groups of voters that are known, one after the other, and who vouches for
 * each. Pure.
 *
 * A voter vouches for the next group when it knows that the entry which names it is agreed on; of
 * the first group each of its voters does so once for its store. A host that knows a group follows
 * to the next where a majority of the voters of the one that it knows vouch for it: whoever hands
 * the lineage on needs not be believed. One that knows nothing but its configuration begins with a
 * group of the very hosts that are configured, which vouch for it themselves.
 *
 * A lineage is the message that it is sent and stored as; in one that is this host's own all
 * vouchers have been judged. It is freed with voter_history_free. */
#ifndef SKEIN_AGENT_CORE_VOTERS_VOTER_HISTORY_H
#define SKEIN_AGENT_CORE_VOTERS_VOTER_HISTORY_H

#include "agent/core/voters/group.h"
#include "proto/base/util.h"

#define VOTER_HISTORY_MAX 64 /* groups; who is further behind is configured anew */

/* Does this host say so of the group with this digest? */
struct voter_history_judge {
    void *arg;
    bool (*holds)(void *arg, const uint8_t digest[HASH_SIZE], const char *host,
                  const uint8_t *document, size_t len);
};

Skein__VoterGroups *voter_history_new(const struct voter_group *g);
Skein__VoterGroups *voter_history_copy(const Skein__VoterGroups *lineage);
void voter_history_free(Skein__VoterGroups *lineage); /* NULL is fine */
DEFINE_CLEANUP(Skein__VoterGroups, voter_history_free)
uint8_t *voter_history_pack(const Skein__VoterGroups *lineage, size_t *ret_len);
int voter_history_unpack(const uint8_t *bytes, size_t len, Skein__VoterGroups **ret,
                         struct err *err);
/* Of a peer's: readable groups, of growing numbers, with vouchers that are complete. */
int voter_history_check(const Skein__VoterGroups *lineage, struct err *err);

void voter_history_newest(const Skein__VoterGroups *lineage, struct voter_group *ret);
void voter_history_add(Skein__VoterGroups *lineage, const struct voter_group *g);
void voter_history_drop(Skein__VoterGroups *lineage); /* the newest; one is left */
/* A copy of what comes after the group of this number, with it. */
Skein__VoterGroups *voter_history_since(const Skein__VoterGroups *lineage, uint64_t number);
/* Likewise, but no more than fit into so many bytes: the first of them, or the newest. */
Skein__VoterGroups *voter_history_part(const Skein__VoterGroups *lineage, uint64_t number,
                                       size_t max, bool newest);
bool voter_history_fits(const Skein__VoterGroups *lineage, size_t max);

/* This host vouches for the newest. False: it did already, or there is no more room. */
bool voter_history_vouch(Skein__VoterGroups *lineage, const char *host, const uint8_t *document,
                         size_t len);
/* True if the host's voucher for the newest group is no longer valid, for example because the CA of
 * its certificate was revoked or retired. */
bool voter_history_is_stale(const Skein__VoterGroups *lineage, const char *host,
                            const struct voter_history_judge *judge);
/* Replaces the host's voucher for the newest group, which must exist. */
void voter_history_replace(Skein__VoterGroups *lineage, const char *host, const uint8_t *document,
                           size_t len);
bool voter_history_has_voucher(const Skein__VoterGroups *lineage,
                               const char *host); /* for the newest */
/* Does a majority of these voters vouch for the newest? Of a first group: all of them. */
bool voter_history_vouched(const Skein__VoterGroups *lineage, const struct voter_group *by);

/* Others' vouchers for the newest of own, as far as they hold. True: there were new ones. */
bool voter_history_merge(Skein__VoterGroups *own, const Skein__VoterGroups *said,
                         const struct voter_history_judge *judge);
/* What came after the newest of own, as far as it is vouched for by those who voted before. Returns
 * how many groups were added. */
size_t voter_history_follow(Skein__VoterGroups *own, const Skein__VoterGroups *said,
                            const struct voter_history_judge *judge);
/* For who has nothing but its configuration: the newest group of the hosts that voted then, which
 * vouch for it themselves, and what came after it. NULL: there is none. */
Skein__VoterGroups *voter_history_root(const struct voter_group *configured,
                                       const Skein__VoterGroups *said,
                                       const struct voter_history_judge *judge);

#endif
