/* voter_groups.h - groups of voters, one after the other, and this host's part in them.
 *
 * Within a group the voters are always the same: that is a consensus (consensus.h) of its own. Its
 * log ends with the first entry that names the next group and is accepted; what stands behind it in
 * that log never counts. The next group goes on from the state as of that entry, in later terms.
 *
 * Why no two groups decide at once: nobody founds a group before the entry that names it is known
 * to be committed; from then on nothing can be committed in the group before it, for whoever could
 * lead there has that entry and ends with it. Why nothing is lost: only hosts whose log reaches to
 * that entry can be elected in the new group. Why no host votes twice: it goes from a group to a
 * later one only, in one write, and its terms never go back.
 *
 * A voter is a host with its store. One with a new store is not that voter, and of the first group
 * one that has none yet votes only when all others said that they begin too (see careful).
 *
 * Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_CONSENSUS_VOTER_GROUPS_H
#define SKEIN_AGENT_IO_CONSENSUS_VOTER_GROUPS_H

#include "agent/core/voters/voter_history.h"
#include "agent/io/consensus/consensus.h"

struct voter_groups; /* opaque */

struct voter_groups_conf {
    const char *cluster;      /* its UUID */
    const char *self;         /* this host */
    const char *const *first; /* the first voters, as configured */
    size_t n_first;
    bool replaces; /* false: the voters are the configured ones for ever, with whatever store */
    unsigned election_timeout_ms, heartbeat_ms, snapshot_threshold, snapshot_trailing;
};

/* As those of consensus.h, but: */
struct voter_groups_callbacks {
    void *arg;
    int (*send)(void *arg, const char *host, const uint8_t *bytes, size_t len);
    /* True: it was accepted and names the next group, which is *ret_next. */
    bool (*on_apply)(void *arg, uint64_t index, uint64_t term, const void *bytes, size_t len,
                     struct voter_group *ret_next);
    void (*on_role)(void *arg, uint64_t term, bool is_leader, const char *leader);
    int (*snapshot)(void *arg, void **ret_bytes, size_t *ret_len, struct err *err);
    bool (*start_snapshot)(void *arg, consensus_snapshot_cb *done, void *done_arg); /* optional */
    int (*restore)(void *arg, uint64_t index, const void *bytes, size_t len, struct err *err);
    void (*on_fail)(void *arg, const struct err *err);
    /* This host's word that the group with this digest is agreed on, in malloc memory; and whether
     * a host gave it. NULL where voters are not replaced. */
    int (*vouch)(void *arg, const uint8_t digest[HASH_SIZE], uint8_t **ret, size_t *ret_len,
                 struct err *err);
    bool (*vouched)(void *arg, const uint8_t digest[HASH_SIZE], const char *host,
                    const uint8_t *document, size_t len);
    /* The group that votes, at the beginning and when it is another one; or who vouches for it.
     * Before anything of it is applied or restored. */
    void (*on_group)(void *arg, const struct voter_groups *council);
};

/* Opens what this host has of it. A host that does not vote has a council too: it knows who does.
 */
int voter_groups_open(const struct voter_groups_conf *conf, struct store *store, uv_loop_t *loop,
                      const struct voter_groups_callbacks *cb, struct voter_groups **ret,
                      struct err *err);
void voter_groups_close(struct voter_groups *c, void (*closed)(void *arg), void *arg);

const struct voter_group *voter_groups_group(const struct voter_groups *c);
const Skein__VoterGroups *
voter_groups_lineage(const struct voter_groups *c);        /* what others may be told */
uint64_t voter_groups_store(const struct voter_groups *c); /* of this host */
bool voter_groups_votes(const struct voter_groups *c);     /* in that group, now */
bool voter_groups_is_new(
    const struct voter_groups *c); /* it may be one of the first voters, and has nothing */
/* Do enough of the group's own voters vouch for it that a new host would believe it? */
bool voter_groups_is_vouched(const struct voter_groups *c);

/* As consensus_... ; of a host that does not vote ERR_NOT_LEADER. */
int voter_groups_propose(struct voter_groups *c, const void *bytes, size_t len,
                         consensus_done_cb cb, void *arg, struct err *err);
int voter_groups_receive(struct voter_groups *c, const char *from_host, const uint8_t *bytes,
                         size_t len, struct err *err);
int voter_groups_transfer(struct voter_groups *c, const char *host, struct err *err);
void voter_groups_status(const struct voter_groups *c, struct consensus_status *ret);

/* Some host's lineage, checked by voter_history_check: followed as far as it is vouched for. Of a
 * host that is new also a first group that is proposed to it. */
void voter_groups_hear(struct voter_groups *c, const Skein__VoterGroups *said);
/* Signs the current group again if this host's voucher is no longer valid; otherwise no new host
 * could verify the group. Call it regularly. */
void voter_groups_renew_voucher(struct voter_groups *c);
/* The first group that it vouches for can never be: one of its voters has another store by now. */
void voter_groups_begin_anew(struct voter_groups *c);

#endif
