/* The loop thread's side of the store: batches, the queue to the storage thread, the answers back.
 *
 * A request goes queue -> storage thread -> answered list -> (uv_async) loop thread. Order is that
 * of submission throughout; what stands together at the head of the queue and writes is one
 * transaction. Shared between the threads, under the lock: queue, answered, stop, queued_bytes. */
#include "agent/io/store/store.h"

#include <pthread.h>
#include <signal.h>
#include <string.h>

#include "agent/io/store/request.h"
#include "agent/io/store/space_reserve.h"
#include "proto/base/util.h"

/* Bounds of what waits. Raft's batches are not counted against them: raft bounds itself, and a
 * refusal there would end this voter. */
#define PENDING_MAX 4096 /* requests, until they are answered */
#define QUEUE_MAX_BYTES (128u << 20)
#define GROUP_MAX_BYTES (16u << 20)    /* of one transaction: bounds how long a commit takes */
#define RESERVE_PART_BYTES (32u << 10) /* about what a small transaction writes */

struct list {
    struct request *first, **last;
};

struct store {
    struct store_conf conf;
    struct store_db *db; /* the storage thread's, while it runs */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t work, answer;
    struct list queue, answered;
    size_t queued_bytes; /* of batches counted against the bound */
    size_t queued_snapshot_bytes;
    bool stop;
    uv_async_t async;

    /* loop thread only */
    size_t pending;
    struct err failure;          /* code ERR_OK: none */
    struct err omitted_snapshot; /* likewise */
    bool announced;              /* on_fail was called */
    bool closing;                /* nothing is accepted any more */
    uint64_t audit_size;
    uint8_t audit_root[HASH_SIZE];
    void (*closed)(void *arg);
    void *closed_arg;

    bool broken; /* storage thread only: a write failed, no other may follow */
    struct err why;
};

static void list_add(struct list *l, struct request *r)
{
    r->next = NULL;
    if (l->first == NULL)
        l->last = &l->first;
    *l->last = r;
    l->last = &r->next;
}

static struct request *list_take(struct list *l)
{
    struct request *r = l->first;
    l->first = r->next;
    return r;
}

DEFINE_CLEANUP(struct store_batch, store_batch_free)

/* ---- the storage thread ---- */

static bool is_write(const struct request *r)
{
    return r->read == NULL;
}

/* Take the requests that are done together: one question, or writes up to a transaction's size. */
static bool take_group(struct store *s, struct list *ret)
{
    *ret = (struct list){0};
    pthread_mutex_lock(&s->lock);
    while (s->queue.first == NULL && !s->stop)
        pthread_cond_wait(&s->work, &s->lock);
    size_t bytes = 0;
    while (s->queue.first != NULL) {
        struct request *r = s->queue.first;
        if (ret->first != NULL &&
            (!is_write(r) || bytes + r->batch->bytes + r->batch->snapshot_bytes > GROUP_MAX_BYTES))
            break;
        list_add(ret, list_take(&s->queue));
        if (!is_write(r))
            break;
        bytes += r->batch->bytes + r->batch->snapshot_bytes;
        s->queued_snapshot_bytes -= r->batch->snapshot_bytes;
        s->queued_bytes -= r->batch->raft ? 0 : r->batch->bytes;
    }
    pthread_mutex_unlock(&s->lock);
    return ret->first != NULL;
}

static int write_group(struct store_db *db, const struct list *group, struct err *err)
{
    int rv = store_db_begin(db, err);
    for (struct request *r = group->first; r != NULL && rv >= 0; r = r->next) {
        for (size_t i = 0; i < r->batch->n && rv >= 0; i++)
            rv = store_db_apply(db, &r->batch->ops[i], err);
        r->audit_size = db->audit.size;
        merkle_root(&db->audit, r->audit_root);
    }
    return rv < 0 ? rv : store_db_commit(db, err);
}

/* Repeats a transaction that found the disk full. After a checkpoint, SQLite reuses the blocks of
 * its log, which is often enough. Other programs take what is left of released space, so the
 * reserve is spent in small parts. */
static int write_group_with_reserve(struct store *s, const struct list *group)
{
    struct store_db *db = s->db;
    const struct merkle_tree audit = db->audit;
    for (uint64_t bytes = 0;; bytes = MAX(2 * bytes, (uint64_t)RESERVE_PART_BYTES)) {
        db->is_full = false;
        int rv = write_group(db, group, &s->why);
        if (rv >= 0)
            return rv;
        bool may_repeat = db->is_full && s->conf.reserve != NULL;
        store_db_rollback(db);
        if (!may_repeat)
            return rv;
        if (bytes > 0 && !space_reserve_release(s->conf.reserve, bytes))
            return rv;
        db->audit = audit;
        sqlite3_wal_checkpoint_v2(db->sql, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    }
}

static void do_writes(struct store *s, const struct list *group)
{
    if (!s->broken && write_group_with_reserve(s, group) < 0)
        s->broken = true;
    for (struct request *r = group->first; r != NULL; r = r->next) {
        store_batch_free(TAKE_PTR(r->batch));
        if (s->broken)
            r->err = s->why;
    }
}

/* Hand over the answers; who waits for one releases it himself. */
static void post(struct store *s, struct list *group)
{
    pthread_mutex_lock(&s->lock);
    while (group->first != NULL) {
        struct request *r = list_take(group);
        r->answered = true;
        if (r->answer != NULL)
            list_add(&s->answered, r);
    }
    pthread_cond_broadcast(&s->answer);
    pthread_mutex_unlock(&s->lock);
    uv_async_send(&s->async);
}

static void answer_question(struct store_db *db, struct request *r)
{
    if (r->read(db, r, &r->err) >= 0)
        r->err.code = ERR_OK; /* what a successful read came across on its way */
}

static void *storage_thread(void *arg)
{
    struct store *s = arg;
    struct list group;
    while (take_group(s, &group)) {
        struct request *r = group.first;
        if (is_write(r))
            do_writes(s, &group);
        else
            answer_question(s->db, r);
        post(s, &group);
        sqlite3_db_release_memory(s->db->sql); /* the kernel caches the same pages */
    }
    return NULL;
}

/* ---- requests on the loop thread ---- */

void store_request_free(struct request *r)
{
    store_batch_free(r->batch);
    for (size_t i = 0; i < r->n_pairs; i++) {
        free(r->pairs[i].key);
        free(r->pairs[i].value);
    }
    free(r->pairs);
    for (size_t i = 0; i < r->n_audit; i++)
        free((char *)r->audit[i].record);
    free(r->audit);
    store_raft_state_done(&r->raft);
    free(r->data);
    free(r->key);
    free(r);
}

/* Answers that were waited for overtake others: the audit's head only moves forward. */
static void note_write(struct store *s, const struct request *r)
{
    if (r->err.code != ERR_OK) {
        if (s->failure.code == ERR_OK)
            s->failure = r->err;
    } else if (r->audit_size > s->audit_size) {
        s->audit_size = r->audit_size;
        memcpy(s->audit_root, r->audit_root, HASH_SIZE);
    }
}

static void announce_failure(struct store *s)
{
    if (s->failure.code == ERR_OK || s->announced)
        return;
    s->announced = true;
    if (s->conf.on_fail != NULL)
        s->conf.on_fail(s->conf.arg, &s->failure);
}

static void deliver(struct store *s, struct request *r)
{
    s->pending--;
    if (is_write(r))
        note_write(s, r);
    announce_failure(s);
    r->answer(r, r->err.code == ERR_OK ? NULL : &r->err);
    store_request_free(r);
}

/* Answers are delivered one by one: a callback may submit, or wait, and nothing is lost. */
static void deliver_answers(struct store *s)
{
    for (;;) {
        pthread_mutex_lock(&s->lock);
        struct request *r = s->answered.first != NULL ? list_take(&s->answered) : NULL;
        pthread_mutex_unlock(&s->lock);
        if (r == NULL)
            break;
        deliver(s, r);
    }
    announce_failure(s);
}

static void on_handle_closed(uv_handle_t *handle);

/* The thread ends once its queue is empty; what its last answers submit would find nobody. */
static void finish_closing(struct store *s)
{
    pthread_join(s->thread, NULL);
    deliver_answers(s);
    uv_close((uv_handle_t *)&s->async, on_handle_closed);
}

static void on_async(uv_async_t *async)
{
    struct store *s = async->data;
    deliver_answers(s);
    if (s->closing && !uv_is_closing((uv_handle_t *)async))
        finish_closing(s);
}

static bool is_full(struct store *s, size_t bytes)
{
    pthread_mutex_lock(&s->lock);
    bool full = s->queued_bytes + bytes > QUEUE_MAX_BYTES;
    pthread_mutex_unlock(&s->lock);
    return full || s->pending >= PENDING_MAX;
}

static void omit_excess_snapshots(struct store *s, struct store_batch *b)
{
    pthread_mutex_lock(&s->lock);
    size_t space = STORE_SNAPSHOT_MAX - s->queued_snapshot_bytes;
    pthread_mutex_unlock(&s->lock);
    s->omitted_snapshot.code = ERR_OK;
    if (b->snapshot_bytes <= space)
        return;
    err_set(&s->omitted_snapshot, ERR_LIMIT,
            "a snapshot of %zu MiB was not stored, because the write queue had space for %zu of at "
            "most %u MiB",
            b->snapshot_bytes >> 20, space >> 20, STORE_SNAPSHOT_MAX >> 20);
    store_batch_drop_snapshots(b);
}

const char *store_snapshot_problem(const struct store *s)
{
    return s->omitted_snapshot.code != ERR_OK ? s->omitted_snapshot.msg : NULL;
}

/* May this be queued? Only the loop thread adds, so that the answer stays true. */
static int admit(struct store *s, struct store_batch *b, struct err *err)
{
    if (s->closing)
        return err_set(err, ERR_IO, "%s is being closed", s->conf.path);
    if (s->failure.code != ERR_OK)
        return err_set(err, ERR_IO, "the store has failed: %s", s->failure.msg);
    if (b->err.code != ERR_OK)
        return err_set(err, b->err.code, "%s", b->err.msg);
    REQUIRE(!b->raft || s->conf.kind == STORE_OF_CONSENSUS);
    if (!b->raft && is_full(s, b->bytes))
        return err_set(err, ERR_LIMIT, "the write queue for %s is full", s->conf.path);
    if (b->snapshot_bytes > 0)
        omit_excess_snapshots(s, b);
    return 0;
}

static void enqueue(struct store *s, struct request *r)
{
    pthread_mutex_lock(&s->lock);
    list_add(&s->queue, r);
    if (is_write(r) && !r->batch->raft)
        s->queued_bytes += r->batch->bytes;
    if (is_write(r))
        s->queued_snapshot_bytes += r->batch->snapshot_bytes;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
}

int store_ask(struct store *s, struct request *r, struct err *err)
{
    enqueue(s, r);
    pthread_mutex_lock(&s->lock);
    while (!r->answered)
        pthread_cond_wait(&s->answer, &s->lock);
    pthread_mutex_unlock(&s->lock);
    return r->err.code == ERR_OK ? 0 : err_set(err, r->err.code, "%s", r->err.msg);
}

static void post_request(struct store *s, struct request *r)
{
    s->pending++;
    enqueue(s, r);
}

int store_ask_later(struct store *s, struct request *question, struct err *err)
{
    _cleanup_(store_request_freep) struct request *r = question;
    if (s->closing)
        return err_set(err, ERR_IO, "%s is being closed", s->conf.path);
    if (is_full(s, 0))
        return err_set(err, ERR_LIMIT, "the request queue for %s is full", s->conf.path);
    post_request(s, TAKE_PTR(r));
    return 0;
}

/* ---- writing ---- */

static void answer_write(struct request *r, const struct err *err)
{
    if (r->cb.done != NULL)
        r->cb.done(r->arg, err);
}

struct request *store_request_new(store_reader *read, store_answer *answer, void *arg)
{
    struct request *r = xcalloc(1, sizeof *r);
    r->read = read;
    r->answer = answer;
    r->arg = arg;
    return r;
}

int store_submit(struct store *s, struct store_batch *batch, store_done_cb cb, void *arg,
                 struct err *err)
{
    _cleanup_(store_batch_freep) struct store_batch *b = batch;
    int rv = admit(s, b, err);
    if (rv < 0)
        return rv;
    struct request *r = store_request_new(NULL, answer_write, arg);
    r->batch = TAKE_PTR(b);
    r->cb.done = cb;
    post_request(s, r);
    return 0;
}

int store_submit_wait(struct store *s, struct store_batch *batch, struct err *err)
{
    _cleanup_(store_batch_freep) struct store_batch *b = batch;
    int rv = admit(s, b, err);
    if (rv < 0)
        return rv;
    _cleanup_(store_request_freep) struct request *r = store_request_new(NULL, NULL, NULL);
    r->batch = TAKE_PTR(b);
    rv = store_ask(s, r, err);
    note_write(s, r);
    if (r->err.code != ERR_OK)
        uv_async_send(&s->async); /* on_fail is told from the loop */
    return rv;
}

bool store_failed(const struct store *s)
{
    return s->failure.code != ERR_OK;
}

size_t store_pending(const struct store *s)
{
    return s->pending;
}

void store_audit_head(const struct store *s, uint64_t *ret_size, uint8_t ret_root[HASH_SIZE])
{
    *ret_size = s->audit_size;
    memcpy(ret_root, s->audit_root, HASH_SIZE);
}

/* ---- opening and closing ---- */

/* Signals are the loop thread's. */
static int start_thread(struct store *s, struct err *err)
{
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int rc = pthread_create(&s->thread, NULL, storage_thread, s);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return rc == 0 ? 0 : err_set(err, ERR_NO_MEMORY, "storage thread: %s", strerror(rc));
}

static void store_free(struct store *s)
{
    if (s->db != NULL)
        store_db_close(s->db);
    pthread_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->work);
    pthread_cond_destroy(&s->answer);
    free(s);
}

DEFINE_CLEANUP(struct store, store_free)

static void on_handle_closed(uv_handle_t *handle)
{
    struct store *s = handle->data;
    void (*closed)(void *arg) = s->closed;
    void *arg = s->closed_arg;
    store_free(s);
    if (closed != NULL)
        closed(arg);
}

int store_open(const struct store_conf *conf, struct store **ret, struct err *err)
{
    _cleanup_(store_freep) struct store *s = xcalloc(1, sizeof *s);
    pthread_mutex_init(&s->lock, NULL);
    pthread_cond_init(&s->work, NULL);
    pthread_cond_init(&s->answer, NULL);
    int rv = store_db_open(conf, &s->db, err);
    if (rv < 0)
        return rv;
    s->conf = *conf;
    s->conf.path = s->db->path;
    s->audit_size = s->db->audit.size;
    merkle_root(&s->db->audit, s->audit_root);
    if ((rv = uv_async_init(conf->loop, &s->async, on_async)) < 0)
        return err_set(err, ERR_IO, "%s: event loop: %s", s->conf.path, uv_strerror(rv));
    s->async.data = s;
    if ((rv = start_thread(s, err)) < 0) {
        uv_close((uv_handle_t *)&TAKE_PTR(s)->async, on_handle_closed);
        return rv;
    }
    *ret = TAKE_PTR(s);
    return 0;
}

void store_close(struct store *s, void (*closed)(void *arg), void *arg)
{
    s->closed = closed;
    s->closed_arg = arg;
    s->closing = true;
    atomic_store(&s->db->closing, true);
    pthread_mutex_lock(&s->lock);
    s->stop = true;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
    uv_async_send(&s->async);
}
