/* raft_io.h - libraft's I/O over the store and the mesh, and the guards around libraft.
 *
 * The libraries in Debian (0.15 and 0.22, see libraft.h) have defects that lose committed entries,
 * or stop for good. They are kept from happening here, at the border, on both. Of 0.15:
 * - commit beyond what was sent: leader_commit is cut to the last entry of its message;
 * - an answer that vouches for entries of another leader: last_log_index is cut to what is known to
 *   match the leader of this term, or is committed;
 * - entries of earlier terms committed by counting: a leader hears no answer before an entry of its
 *   own term is on its disk (consensus.c writes a barrier at once);
 * - entries before the compacted log appended behind it: what is committed is cut off on arrival;
 * - a leader that goes back and back before a follower's compacted log: the follower answers with
 *   what is committed;
 * - voters that refuse each other's trial votes for ever, because the answer hides their term;
 * - votes refused for a leader that has been silent for long, until one's own patience ends too;
 * - an entry truncated and appended again while the first write is under way: such appends wait.
 * Of 0.22, in the layer that keeps the older interface alive:
 * - a late refusal takes the leader back behind what matches, and it sends no entries any more;
 * - the term is written again with every vote, and the vote would be off the disk for a moment;
 * - a snapshot is sent with the term of an older one, or crashes when it cannot be read or when one
 *   is being taken;
 * - entries are sent again with every heartbeat until they are answered: large ones are not.
 * Its methods never fail in a way that libraft mishandles: a send "fails" later, and when the disk
 * fails this voter ends. Nor do they wait for the disk: a term and a vote are on it before anybody
 * hears of them, which is what counts.
 *
 * Internal to consensus.c and the tests. Same thread as the loop. */
#ifndef SKEIN_AGENT_IO_CONSENSUS_RAFT_IO_H
#define SKEIN_AGENT_IO_CONSENSUS_RAFT_IO_H

#include "agent/io/consensus/libraft.h"

#include "agent/io/consensus/consensus.h"
#include "agent/io/store/store.h"

/* The store, or in tests a disk that crashes on command. Semantics are those of store.h. */
struct raft_disk {
    void *arg;
    int (*load)(void *arg, struct store_raft_state *ret, struct err *err);
    int (*submit)(void *arg, struct store_batch *b, store_done_cb cb, void *cb_arg,
                  struct err *err);
    int (*submit_wait)(void *arg, struct store_batch *b, struct err *err);
    int (*snapshot_get)(void *arg, store_raft_snapshot_cb cb, void *cb_arg, struct err *err);
};

struct raft_clock {
    void *arg;
    uint64_t (*now)(void *arg);                    /* ms, monotonic */
    uint64_t (*random)(void *arg, uint64_t below); /* 0 to below - 1 */
};

struct raft_backend;

struct raft_backend_conf {
    const char *cluster;       /* borrowed by raft_backend_new */
    const char *const *voters; /* sorted; a voter's id is its place, from 1; borrowed */
    size_t n_voters;
    size_t self;          /* place of this one, from 0 */
    const uint8_t *group; /* see consensus.h; borrowed by raft_backend_new */
    uint64_t base_index;
    unsigned election_timeout_ms;
    bool eager; /* see consensus.h */
    struct raft_disk disk;
    struct raft_clock clock;
    struct consensus *consensus; /* entered around libraft's work after a disk operation */
    void *arg;                   /* passed to send() */
    int (*send)(void *arg, const char *host, const uint8_t *bytes, size_t len);
};

/* The voters (sorted, numbered from 1) as the log names them, the same bytes everywhere; both are
 * the caller's to free (raft_configuration_close, raft_free), also after an error. */
int raft_voters_encode(const char *const *voters, size_t n, struct raft_configuration *ret,
                       struct raft_buffer *ret_encoded, struct err *err);

/* Reads the disk, and writes the first configuration when it is empty. */
int raft_backend_new(const struct raft_backend_conf *conf, struct raft_backend **ret,
                     struct err *err);
void raft_backend_free(struct raft_backend *b);

int raft_backend_receive(struct raft_backend *b, const char *from_host, const uint8_t *bytes,
                         size_t len, struct err *err);
void raft_backend_tick(struct raft_backend *b);
/* Sends the leader's commit index to the voters that have stored all committed entries. libraft
 * would wait for the next heartbeat, and the voters cannot confirm a new permit until then. */
void raft_backend_announce_commit(struct raft_backend *b);

/* Run completions that were put off, now that no libraft function is on the stack. False: none. */
bool raft_backend_flush(struct raft_backend *b);

/* After raft_close: true when all has been answered and libraft has closed, once. */
bool raft_backend_finish_close(struct raft_backend *b);

/* consensus_open over other seams; no timer runs: call consensus_tick every few ms of that clock.
 */
struct consensus_seams {
    struct raft_disk disk;
    struct raft_clock clock;
};

struct consensus_seams consensus_store_seams(struct store *store); /* and the real clock */

int consensus_open_over(const struct consensus_conf *conf, const struct consensus_seams *seams,
                        const struct consensus_callbacks *cb, struct consensus **ret,
                        struct err *err);
void consensus_tick(struct consensus *c);

#endif
