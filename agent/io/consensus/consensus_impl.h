/* consensus_impl.h - declarations shared by consensus.c, consensus_open.c and raft_disk.c. */
#ifndef SKEIN_AGENT_IO_CONSENSUS_CONSENSUS_IMPL_H
#define SKEIN_AGENT_IO_CONSENSUS_CONSENSUS_IMPL_H

#include "agent/io/consensus/raft_backend.h"
#include "proto/base/util.h"

/* One group at a time is under way: libraft commits only up to what its leader wrote last, so a
 * stream of single entries could keep it from ever committing. */
/* A group is applied in one turn, and verifying a host's statement takes some milliseconds. */
#define GROUP_MAX 12

struct proposal {
    struct proposal *next;
    void *bytes; /* raft_malloc; NULL once handed to libraft */
    size_t len;
    consensus_done_cb cb;
    void *arg;
};

struct role {
    uint64_t term;
    bool leader;
    const char *host; /* of conf.voters; NULL: nobody known */
};

struct consensus {
    struct consensus_conf conf; /* voters: owned copies, sorted */
    char *voters[CONSENSUS_VOTERS_MAX];
    size_t self;
    struct consensus_callbacks cb;
    struct consensus_seams seams;
    struct raft_backend *backend;
    struct raft raft;
    struct raft_fsm fsm;
    bool raft_ready; /* raft_init was called */
    uv_timer_t timer;
    bool has_timer;

    unsigned depth; /* of enter */
    bool quiet;     /* inside consensus_propose or _open: no callbacks but send */

    uint64_t no_snapshot_at; /* last_applied when one was refused */
    size_t state_bytes;      /* of the last snapshot */
    size_t restored_bytes;   /* of the last snapshot that was loaded or installed */
    size_t log_bytes;        /* applied since the last snapshot */
    unsigned log_entries;    /* applied since the last snapshot */

    struct err snapshot_failure; /* of the last attempt; ERR_OK: it has succeeded */
    uint64_t snapshot_pause;     /* ms; doubles with each failure */
    uint64_t snapshot_retry_at;  /* no snapshot is attempted before this time */
    bool lacks_image; /* libraft has compacted its log for a snapshot that is not on the disk */

    struct raft_barrier barrier;
    uint64_t barrier_term, barrier_index; /* of the one under way or done */
    struct role told;

    struct proposal *waiting, **waiting_end;
    struct proposal *group[GROUP_MAX]; /* under way */
    size_t group_n, group_done;
    uint64_t group_index, group_term;   /* of its first entry */
    struct raft_apply apply[GROUP_MAX]; /* libraft's, until their entries are applied */
    size_t proposals;

    struct raft_transfer transfer;
    raft_id transfer_to;     /* wanted: a voter, or ANY_VOTER; 0: nobody */
    uint64_t transfer_until; /* not later */

    struct err failure;
    bool failed, fail_told;
    bool closing, raft_closing, raft_closed;
    void (*closed)(void *arg);
    void *closed_arg;
};

/* Around everything that reaches libraft; what follows from it is done in the last leave. */
void consensus_enter(struct consensus *c);
void consensus_leave(struct consensus *c);

void consensus_set_fsm(struct consensus *c);
/* How long the log gets beside a state of that size, where the configuration does not say. */
void consensus_fit_log(struct consensus *c, size_t state_bytes);
/* Requests a snapshot if the applied entries have become large. */
void consensus_count_entry(struct consensus *c, size_t len);
/* Records the outcome of an attempt to pack a snapshot of `len` bytes. Returns true if it can be
 * stored. Otherwise schedules another attempt. */
bool consensus_accept_image(struct consensus *c, const struct err *outcome, size_t len);
void consensus_free(struct consensus *c); /* the memory; libraft is closed or was never started */
DEFINE_CLEANUP(struct consensus, consensus_free)

#endif
