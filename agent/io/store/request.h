/* request.h - what the loop thread asks of the storage thread: store.c has the way there and back,
 * questions.c the questions. */
#ifndef SKEIN_AGENT_IO_STORE_REQUEST_H
#define SKEIN_AGENT_IO_STORE_REQUEST_H

#include "agent/io/store/db.h"
#include "proto/base/util.h"

struct request;

/* A journal entry or a value, with its key. Both are owned. */
struct store_pair {
    char *key;
    void *value;
    size_t len;
};

/* Runs a read request on the storage thread. The request owns the result, even after a failure. */
typedef int store_reader(struct store_db *db, struct request *r, struct err *err);

store_reader store_read_journal, store_read_key_value_pairs; /* fill `pairs`, sorted by key */
store_reader store_read_value, store_read_snapshot;          /* into data */
store_reader store_read_audit_records;                       /* into audit */
store_reader store_read_audit_proof;                         /* into proof */
store_reader store_read_raft_state_and_log;                  /* into raft */
store_reader store_read_raft_snapshot;                       /* into raft.snapshot */

typedef void store_answer(struct request *r, const struct err *err);

struct request {
    struct request *next;
    store_reader *read;   /* NULL: it writes */
    store_answer *answer; /* NULL: the caller waits for the result */
    struct err err;       /* code ERR_OK: it went well */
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
    struct store_pair *pairs;
    struct store_audit_entry *audit; /* their records are owned */
    size_t n_pairs, cap_pairs, n_audit, cap_audit, cap_entries;
    struct merkle_proof proof;
    struct store_raft_state raft;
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

struct request *store_request_new(store_reader *read, store_answer *answer, void *arg);
void store_request_free(struct request *r);
DEFINE_CLEANUP(struct request, store_request_free)

/* Queue and wait; answers of earlier requests stay for the loop. The request stays the caller's. */
int store_ask(struct store *s, struct request *r, struct err *err);
/* Queues the request and takes ownership of it. The event loop calls its `answer` function. */
int store_ask_later(struct store *s, struct request *question, struct err *err);

#endif
