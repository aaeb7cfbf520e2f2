/* request.h - what the loop thread asks of the storage thread: store.c has the way there and back,
 * questions.c the questions. */
#ifndef SKEIN_AGENT_IO_STORE_REQUEST_H
#define SKEIN_AGENT_IO_STORE_REQUEST_H

#include "agent/io/store/db.h"
#include "proto/base/util.h"

struct request;

struct request_kind {
    int (*read)(struct store_db *db, struct request *r, struct err *err); /* NULL: it writes */
    void (*answer)(struct request *r, const struct err *err);
};

struct request {
    struct request *next;
    const struct request_kind *kind;
    struct err err;  /* code ERR_OK: it went well */
    bool waited_for; /* by the loop thread, which releases it */
    bool answered;
    struct store_batch *batch; /* owned */
    uint64_t audit_size;       /* the head after this write */
    uint8_t audit_root[HASH_SIZE];

    /* questions */
    char *key; /* owned */
    uint64_t from_seq;
    size_t limit;
    enum store_proof proof_kind;
    uint64_t size;

    /* answers */
    struct store_pairs pairs;
    struct store_audit_entries audit;
    struct merkle_proof proof;
    struct store_raft_state raft;
    struct store_raft_snapshot raft_snapshot;
    void *data;
    size_t len;

    union {
        store_done_cb done;
        store_audit_cb audit;
        store_proof_cb proof;
        store_data_cb data;
        store_raft_snapshot_cb raft_snapshot;
    } cb;

    void *arg;
};

struct request *store_request_new(const struct request_kind *kind, void *arg);
void store_request_free(struct request *r);
DEFINE_CLEANUP(struct request, store_request_free)

/* Queue and wait; answers of earlier requests stay for the loop. The request stays the caller's. */
void store_ask(struct store *s, struct request *r);
int store_outcome(const struct request *r, struct err *err);
/* Its kind's answer is called from the loop. Takes the request. */
int store_ask_later(struct store *s, struct request *question, struct err *err);

#endif
