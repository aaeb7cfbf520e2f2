/* What is asked of a store: at the start, by who waits; later with a callback. */
#include "agent/io/store/request.h"
#include "proto/base/util.h"

#define LIST_MAX 1000

/* ---- who waits ---- */

static int ask_pairs(struct store *s, struct request *question, store_each_cb each, void *arg,
                     struct err *err)
{
    _cleanup_(store_request_freep) struct request *r = question;
    int rv = store_ask(s, r, err);
    for (size_t i = 0; i < r->n_pairs && rv >= 0; i++)
        rv = each(arg, r->pairs[i].key, r->pairs[i].value, r->pairs[i].len);
    return rv;
}

int store_journal_load(struct store *s, store_each_cb each, void *arg, struct err *err)
{
    return ask_pairs(s, store_request_new(store_read_journal, NULL, NULL), each, arg, err);
}

int store_kv_load(struct store *s, const char *prefix, store_each_cb each, void *arg,
                  struct err *err)
{
    struct request *r = store_request_new(store_read_key_value_pairs, NULL, NULL);
    r->key = xstrdup(prefix);
    return ask_pairs(s, r, each, arg, err);
}

int store_kv_get(struct store *s, const char *key, void **ret_value, size_t *ret_len,
                 struct err *err)
{
    _cleanup_(store_request_freep) struct request *r =
        store_request_new(store_read_value, NULL, NULL);
    r->key = xstrdup(key);
    int rv = store_ask(s, r, err);
    if (rv < 0)
        return rv;
    *ret_value = TAKE_PTR(r->data);
    *ret_len = r->len;
    return 0;
}

int store_raft_load(struct store *s, struct store_raft_state *ret, struct err *err)
{
    _cleanup_(store_request_freep) struct request *r =
        store_request_new(store_read_raft_state_and_log, NULL, NULL);
    int rv = store_ask(s, r, err);
    if (rv < 0)
        return rv;
    *ret = r->raft;
    r->raft = (struct store_raft_state){0};
    return 0;
}

/* ---- with a callback ---- */

static void answer_audit(struct request *r, const struct err *err)
{
    r->cb.audit(r->arg, err, r->audit, err == NULL ? r->n_audit : 0);
}

int store_audit_list(struct store *s, uint64_t from_seq, size_t limit, store_audit_cb cb, void *arg,
                     struct err *err)
{
    struct request *r = store_request_new(store_read_audit_records, answer_audit, arg);
    r->from_seq = from_seq;
    r->limit = MIN(limit, (size_t)LIST_MAX);
    r->cb.audit = cb;
    return store_ask_later(s, r, err);
}

static void answer_proof(struct request *r, const struct err *err)
{
    r->cb.proof(r->arg, err, &r->proof);
}

int store_audit_proof(struct store *s, enum store_proof proof, uint64_t from, uint64_t size,
                      store_proof_cb cb, void *arg, struct err *err)
{
    struct request *r = store_request_new(store_read_audit_proof, answer_proof, arg);
    r->proof_kind = proof;
    r->from_seq = from;
    r->size = size;
    r->cb.proof = cb;
    return store_ask_later(s, r, err);
}

static void answer_data(struct request *r, const struct err *err)
{
    r->cb.data(r->arg, err, r->data, r->len);
}

int store_snapshot_get(struct store *s, const char *digest, store_data_cb cb, void *arg,
                       struct err *err)
{
    struct request *r = store_request_new(store_read_snapshot, answer_data, arg);
    r->key = xstrdup(digest);
    r->cb.data = cb;
    return store_ask_later(s, r, err);
}

static void answer_raft_snapshot(struct request *r, const struct err *err)
{
    r->cb.raft_snapshot(r->arg, err, &r->raft.snapshot);
}

int store_raft_snapshot_get(struct store *s, store_raft_snapshot_cb cb, void *arg, struct err *err)
{
    struct request *r = store_request_new(store_read_raft_snapshot, answer_raft_snapshot, arg);
    r->cb.raft_snapshot = cb;
    return store_ask_later(s, r, err);
}
