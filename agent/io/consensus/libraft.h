/* libraft.h - the two versions of libraft that Debian has: 0.15 (Debian 12) and 0.22 (Debian 13).
 * All that differs between them is here; the code around has the names of the newer one. They
 * understand each other, since the messages are ours (raft_wire.h), and so is the log. */
#ifndef SKEIN_AGENT_IO_CONSENSUS_LIBRAFT_H
#define SKEIN_AGENT_IO_CONSENSUS_LIBRAFT_H

#include <raft.h>

#ifdef RAFT_VERSION_NUMBER

#define LIBRAFT_FORGETS_BUFS false

/* The term of an entry of libraft's log; 0 when it is not there. */
static inline raft_term libraft_term_of(const struct raft *r, raft_index index)
{
    const struct raft_trail *t = &r->trail;
    if (index > 0 && index == t->snapshot.index)
        return t->snapshot.term;
    if (index <= t->offset)
        return 0;
    for (unsigned i = t->front; i != t->back; i = (i + 1) % t->size) /* one a term */
        if (index <= t->records[i].index)
            return t->records[i].term;
    return 0;
}

static inline raft_index libraft_snapshot_index(const struct raft *r)
{
    return r->trail.snapshot.index;
}

/* What a leader knows to be on the disk of the voter with this number. */
static inline raft_index libraft_match_index(const struct raft *r, raft_id id)
{
    raft_index index = 0;
    return raft_match_index(r, id, &index) == 0 ? index : 0;
}

/* A snapshot is being written: another one must not arrive now. */
static inline bool libraft_in_snapshot(const struct raft *r)
{
    return r->snapshot.installing || r->legacy.snapshot_taking;
}

/* It would refuse entries when the io does not report the room on its disk, and send 32 at most. */
static inline void libraft_set_limits(struct raft *r, unsigned in_flight)
{
    raft_set_capacity_threshold(r, 0);
    raft_set_max_inflight_entries(r, in_flight);
}

/* Returns how many of the entries it took; reqs are its own until they are applied. */
static inline unsigned libraft_apply(struct raft *r, struct raft_apply reqs[],
                                     const struct raft_buffer bufs[], unsigned n)
{
    unsigned taken = 0;
    while (taken < n && raft_apply(r, &reqs[taken], &bufs[taken], 1, NULL) == 0)
        taken++;
    return taken;
}

static inline struct raft_request_vote_result libraft_vote_result(raft_term term, bool granted,
                                                                  bool trial)
{
    return (struct raft_request_vote_result){
        .version = 2, .term = term, .vote_granted = granted, .pre_vote = trial};
}

static inline bool libraft_is_trial(const struct raft_request_vote_result *a)
{
    return a->pre_vote;
}

#else /* 0.15 */

#define LIBRAFT_FORGETS_BUFS true /* of a snapshot that it does not restore */

#define RAFT_APPEND_ENTRIES RAFT_IO_APPEND_ENTRIES
#define RAFT_APPEND_ENTRIES_RESULT RAFT_IO_APPEND_ENTRIES_RESULT
#define RAFT_REQUEST_VOTE RAFT_IO_REQUEST_VOTE
#define RAFT_REQUEST_VOTE_RESULT RAFT_IO_REQUEST_VOTE_RESULT
#define RAFT_INSTALL_SNAPSHOT RAFT_IO_INSTALL_SNAPSHOT
#define RAFT_TIMEOUT_NOW RAFT_IO_TIMEOUT_NOW

static inline raft_term libraft_term_of(const struct raft *r, raft_index index)
{
    const struct raft_log *l = &r->log;
    if (index > 0 && index == l->snapshot.last_index)
        return l->snapshot.last_term;
    size_t n = l->size == 0          ? 0
               : l->front <= l->back ? l->back - l->front
                                     : l->size - l->front + l->back;
    if (index <= l->offset || index > l->offset + n)
        return 0;
    return l->entries[(l->front + (index - 1 - l->offset)) % l->size].term;
}

static inline raft_index libraft_snapshot_index(const struct raft *r)
{
    return r->log.snapshot.last_index;
}

static inline raft_index libraft_match_index(const struct raft *r, raft_id id)
{
    return r->state == RAFT_LEADER ? r->leader_state.progress[id - 1].match_index : 0;
}

static inline bool libraft_in_snapshot(const struct raft *r)
{
    return r->snapshot.pending.term != 0 || r->snapshot.put.data != NULL;
}

static inline void libraft_set_limits(struct raft *r, unsigned in_flight)
{
    (void)r;
    (void)in_flight;
}

static inline unsigned libraft_apply(struct raft *r, struct raft_apply reqs[],
                                     const struct raft_buffer bufs[], unsigned n)
{
    return raft_apply(r, reqs, bufs, n, NULL) == 0 ? n : 0;
}

static inline struct raft_request_vote_result libraft_vote_result(raft_term term, bool granted,
                                                                  bool trial)
{
    return (struct raft_request_vote_result){
        .term = term, .vote_granted = granted, .pre_vote = TO_RAFT_TRIBOOL(trial)};
}

static inline bool libraft_is_trial(const struct raft_request_vote_result *a)
{
    return a->pre_vote == raft_tribool_true;
}

#endif

#endif
