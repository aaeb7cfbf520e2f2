/* voters_disk.h - the world of voters_world.h, and its disks: slow ones, and such as keep any
 * prefix of what was being written when their node crashed. */
#ifndef SKEIN_TESTS_LIB_VOTERS_DISK_H
#define SKEIN_TESTS_LIB_VOTERS_DISK_H

#include "tests/lib/test.h"

#include <raft.h>
#include <stdio.h>

#include "agent/io/consensus/raft_parts.h"
#include "agent/io/consensus/voter_groups_seams.h"
#include "agent/io/store/db.h"
#include "proto/base/util.h"

#define NODES_MAX 7
#ifndef ELECTION_MS
#define ELECTION_MS 100
#endif
#define TICK_MS (ELECTION_MS / 20)
#define ENTRIES_MAX 4096
#define TERMS_MAX 4096
#define GROUPS_MAX 256

static const char *const names[NODES_MAX] = {"hv1", "hv2", "hv3", "hv4", "hv5", "hv6", "hv7"};

/* One record of the replicated state: which value stands at which place. */
struct record {
    uint64_t index, term, value;
};

struct pending {
    struct pending *next;
    struct store_batch *batch; /* NULL: the snapshot is asked for */
    store_done_cb done;
    store_raft_snapshot_cb snapshot;
    void *arg;
    uint64_t due;
};

/* What survives a crash, and what is on its way there. */
struct disk {
    struct store_raft_state on_disk;
    size_t cap;
    Skein__VoterGroups *lineage; /* NULL: none was written */
    uint64_t store;
    struct pending *first, **last;
    uint64_t held_until; /* by another process: nothing is written before */
    bool dead;           /* its machine crashed: nothing more is written */
};

struct node {
    struct world *w;
    size_t n;
    struct voter_groups *c;
    struct voter_group group; /* as its council says */
    bool votes, replaces;     /* as it was started */
    struct disk disk;
    struct record *log; /* the state machine: all that was applied, in order */
    size_t log_n, log_cap;
    bool leader;
    unsigned n_leaderless; /* so often it knew of none */
    uint64_t slow_until, void_since;
    uint64_t stopped_until; /* its process stands still; what arrives waits */

    struct {
        consensus_snapshot_cb *done; /* NULL: no image is being packed */
        void *arg;
        struct buf bytes;
        uint64_t due;
        unsigned n_packed;
        struct err outcome;
    } image;
};

struct letter {
    struct letter *next;
    size_t from, to;
    uint64_t due;
    size_t len;
    uint8_t bytes[];
};

struct world {
    uint64_t seed, rng, now;
    size_t n, first;      /* nodes; those that vote first */
    uint64_t replaces_at; /* who starts then or later has its voters replaced */
    struct node nodes[NODES_MAX];
    struct letter *letters;
    bool cut[NODES_MAX][NODES_MAX]; /* one-way */
    unsigned loss_percent, delay_ms, twice_percent, entry_bytes;
    bool default_log; /* nodes that start compact their log as agents do */
    uint64_t (*arrival)(struct world *w, size_t from, size_t to); /* NULL: by delay_ms */
    struct record truth[ENTRIES_MAX]; /* by index: what was first applied there */
    uint64_t leader_of[TERMS_MAX];    /* by term: node + 1 */
    uint64_t next_value;
    bool acked[ENTRIES_MAX];               /* by value */
    uint8_t groups[GROUPS_MAX][HASH_SIZE]; /* digests, by number: what was first known of it */
    bool known[GROUPS_MAX];
    uint64_t newest; /* number of a group */
    size_t n_acked, n_unknown, n_restores, n_crashes, n_elections, n_wiped;
    uint64_t stores;   /* that were made */
    uint64_t proposed; /* the newest group, that may come */
};

static uint64_t rnd(struct world *w, uint64_t below)
{
    w->rng += 0x9e3779b97f4a7c15u; /* splitmix64 */
    uint64_t z = w->rng;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return (z ^ (z >> 31)) % below;
}

#define BROKEN(w, ...)                                                                             \
    do {                                                                                           \
        print_error("seed %llu, at %llu ms: ", (unsigned long long)(w)->seed,                      \
                    (unsigned long long)(w)->now);                                                 \
        fail_msg(__VA_ARGS__);                                                                     \
    } while (0)

static void free_entry(struct store_raft_entry *e)
{
    free(e->data);
}

static void cut_from(struct disk *d, uint64_t index)
{
    struct store_raft_state *s = &d->on_disk;
    while (s->n_entries > 0 && s->entries[s->n_entries - 1].index >= index)
        free_entry(&s->entries[--s->n_entries]);
}

static void cut_before(struct disk *d, uint64_t index)
{
    struct store_raft_state *s = &d->on_disk;
    size_t k = 0;
    while (k < s->n_entries && s->entries[k].index < index)
        free_entry(&s->entries[k++]);
    memmove(s->entries, s->entries + k, (s->n_entries - k) * sizeof *s->entries);
    s->n_entries -= k;
}

static void write_entry(struct disk *d, const struct store_op *op)
{
    struct store_raft_state *s = &d->on_disk;
    if (s->n_entries > 0)
        assert_int_equal(op->index, s->entries[s->n_entries - 1].index + 1);
    ARRAY_RESERVE(s->entries, d->cap, s->n_entries + 1);
    s->entries[s->n_entries++] = (struct store_raft_entry){.index = op->index,
                                                           .term = op->term,
                                                           .type = op->type,
                                                           .data = xmemdup(op->data, op->len),
                                                           .len = op->len};
}

static void write_snapshot(struct disk *d, const struct store_op *op)
{
    struct store_raft_snapshot *s = &d->on_disk.snapshot;
    free(s->config);
    free(s->data);
    *s = (struct store_raft_snapshot){.index = op->index,
                                      .term = op->term,
                                      .config = xmemdup(op->config, op->config_len),
                                      .config_len = op->config_len,
                                      .data = xmemdup(op->data, op->len + 1),
                                      .len = op->len};
    cut_before(d, op->keep_from);
}

static void write_kv(struct disk *d, const struct store_op *op)
{
    struct err err = {0};
    if (strcmp(op->key, VOTER_GROUPS_KEY_GROUP) == 0) {
        voter_history_free(d->lineage);
        assert_ok(voter_history_unpack(op->data, op->len, &d->lineage, &err), &err);
    } else if (strcmp(op->key, VOTER_GROUPS_KEY_STORE) == 0)
        memcpy(&d->store, op->data, sizeof d->store);
}

static void write_op(struct disk *d, const struct store_op *op)
{
    if (op->kind == STORE_RAFT_SET) {
        d->on_disk.term = op->term;
        d->on_disk.vote = op->vote;
    } else if (op->kind == STORE_RAFT_APPEND) {
        write_entry(d, op);
    } else if (op->kind == STORE_RAFT_TRUNCATE) {
        cut_from(d, op->index);
    } else if (op->kind == STORE_KV_PUT) {
        write_kv(d, op);
    } else {
        write_snapshot(d, op);
    }
}

static void write_batch(struct disk *d, struct store_batch **b)
{
    for (size_t i = 0; *b != NULL && i < (*b)->n; i++)
        write_op(d, &(*b)->ops[i]);
    store_batch_free(TAKE_PTR(*b));
}

static int disk_load(void *arg, struct store_raft_state *ret, struct err *err _unused_)
{
    const struct store_raft_state *s = &((struct node *)arg)->disk.on_disk;
    *ret = *s;
    ret->entries = xcalloc(s->n_entries + 1, sizeof *s->entries);
    for (size_t i = 0; i < s->n_entries; i++) {
        ret->entries[i] = s->entries[i];
        ret->entries[i].data = xmemdup(s->entries[i].data, s->entries[i].len);
    }
    if (s->snapshot.index > 0) {
        ret->snapshot.config = xmemdup(s->snapshot.config, s->snapshot.config_len);
        ret->snapshot.data = xmemdup(s->snapshot.data, s->snapshot.len + 1);
    }
    return 0;
}

static int kv_get(void *arg, const char *key, void **ret, size_t *ret_len, struct err *err)
{
    const struct disk *d = &((struct node *)arg)->disk;
    bool group = strcmp(key, VOTER_GROUPS_KEY_GROUP) == 0;
    bool known =
        group ? d->lineage != NULL : strcmp(key, VOTER_GROUPS_KEY_STORE) == 0 && d->store != 0;
    if (!known)
        return err_set(err, ERR_NOT_FOUND, "%s is not there", key);
    *ret_len = sizeof d->store;
    *ret = group ? voter_history_pack(d->lineage, ret_len) : xmemdup(&d->store, sizeof d->store);
    return 0;
}

static struct pending *disk_add(struct node *n, struct store_batch *b, void *arg)
{
    struct pending *p = xcalloc(1, sizeof *p);
    p->batch = b;
    p->arg = arg;
    bool slow = n->slow_until > n->w->now;
    p->due = MAX(n->w->now, n->disk.held_until) + rnd(n->w, slow ? 300 : 4);
    *n->disk.last = p;
    n->disk.last = &p->next;
    return p;
}

static int disk_submit(void *arg, struct store_batch *b, store_done_cb cb, void *cb_arg,
                       struct err *err)
{
    struct node *n = arg;
    if (n->disk.dead) {
        store_batch_free(b);
        return err_set(err, ERR_IO, "crashed");
    }
    disk_add(n, b, cb_arg)->done = cb;
    return 0;
}

static int disk_submit_wait(void *arg, struct store_batch *b, struct err *err)
{
    struct node *n = arg;
    if (n->disk.dead) {
        store_batch_free(b);
        return err_set(err, ERR_IO, "crashed");
    }
    for (struct pending *p = n->disk.first; p != NULL; p = p->next)
        write_batch(&n->disk, &p->batch);
    write_batch(&n->disk, &b);
    return 0;
}

static int disk_snapshot_get(void *arg, store_raft_snapshot_cb cb, void *cb_arg,
                             struct err *err _unused_)
{
    disk_add(arg, NULL, cb_arg)->snapshot = cb;
    return 0;
}

static void answer_snapshot(struct node *n, struct pending *p)
{
    const struct store_raft_snapshot *s = &n->disk.on_disk.snapshot;
    struct store_raft_snapshot copy = *s;
    struct err err;
    if (n->disk.dead || s->index == 0) {
        err_set(&err, ERR_NOT_FOUND, "no snapshot");
        p->snapshot(p->arg, &err, &copy);
        return;
    }
    copy.data = xmemdup(s->data, s->len + 1);
    p->snapshot(p->arg, NULL, &copy);
    free(copy.data);
}

static void disk_answer(struct node *n)
{
    struct pending *p = n->disk.first;
    n->disk.first = p->next;
    if (p->next == NULL)
        n->disk.last = &n->disk.first;
    struct err err;
    if (p->snapshot != NULL) {
        answer_snapshot(n, p);
    } else if (n->disk.dead) {
        store_batch_free(TAKE_PTR(p->batch));
        err_set(&err, ERR_IO, "crashed");
        p->done(p->arg, &err);
    } else {
        write_batch(&n->disk, &p->batch);
        p->done(p->arg, NULL);
    }
    free(p);
}

static void disk_run(struct node *n)
{
    while (n->disk.first != NULL && n->disk.first->due <= n->w->now)
        disk_answer(n);
}

#endif
