/* The log, the term and the snapshot on the disk. */
#include "agent/io/consensus/raft_backend.h"

#include <string.h>

#include "agent/io/consensus/consensus_impl.h"

static struct disk_work *work_new(struct raft_backend *b, int kind)
{
    struct disk_work *w = xcalloc(1, sizeof *w);
    w->b = b;
    w->kind = kind;
    return w;
}

static void free_forgotten(struct disk_work *w)
{
    if (LIBRAFT_FORGETS_BUFS && (w->b->closing || raft_of(w->b)->last_stored != w->b->restoring))
        raft_free(w->installed);
}

/* libraft's form of a stored snapshot; takes its data. The voters are always the same. */
static struct raft_snapshot *snapshot_of(struct raft_backend *b, struct store_raft_snapshot *from)
{
    struct raft_snapshot *s = raft_calloc(1, sizeof *s);
    struct raft_buffer *buf = raft_calloc(1, sizeof *buf);
    REQUIRE(s != NULL && buf != NULL);
    s->index = from->index;
    s->term = from->term;
    raft_configuration_init(&s->configuration);
    for (unsigned i = 0; i < b->configuration.n; i++)
        REQUIRE(raft_configuration_add(&s->configuration, i + 1, b->conf.voters[i], RAFT_VOTER) ==
                0);
    s->configuration_index = 1;
    *buf = (struct raft_buffer){TAKE_PTR(from->data), from->len};
    s->bufs = buf;
    s->n_bufs = 1;
    return s;
}

/* What libraft does with a status is of use for none of these:
 * - an append while closing succeeds: its way of undoing one is wrong when two are under way;
 * - a snapshot that is written while closing is given up: nobody would free it;
 * - one that cannot be read is empty, and raft_net_send drops it: libraft would free what it never
 *   had. */
static void answer_work(struct disk_work *w, int status)
{
    struct raft_backend *b = w->b;
    switch (w->kind) {
    case WORK_APPEND:
        w->append->cb(w->append, b->closing ? 0 : status);
        break;
    case WORK_SNAPSHOT_PUT:
        w->put->cb(w->put, b->closing ? RAFT_CANCELED : status);
        free_forgotten(w);
        break;
    case WORK_SNAPSHOT_GET:
        w->get->cb(w->get, snapshot_of(b, &(struct store_raft_snapshot){0}), 0);
        break;
    case WORK_PROMISE:
    case WORK_TRUNCATE:
        break;
    }
    free(w);
}

/* The disk works no more: libraft is told nothing that it would act on; close answers these. */
static void set_aside(struct disk_work *w, const struct err *err)
{
    struct raft_backend *b = w->b;
    raft_backend_fail(b, err);
    w->next = b->stuck;
    b->stuck = w;
}

static void work_ended(struct raft_backend *b, int kind)
{
    b->disk_busy--;
    if (kind == WORK_APPEND && --b->appends_busy == 0)
        b->drain = false;
}

static void on_written(void *arg, const struct err *err)
{
    struct disk_work *w = arg;
    struct raft_backend *b = w->b;
    int kind = w->kind;
    consensus_enter(b->conf.consensus);
    work_ended(b, kind);
    if (err != NULL && !b->closing)
        set_aside(w, err);
    else
        answer_work(w, err == NULL ? 0 : RAFT_CANCELED);
    if (kind == WORK_APPEND && !b->closing)
        raft_net_deliver_held(b);
    if (kind == WORK_PROMISE && err == NULL && --b->promises == 0 && !b->closing)
        raft_net_keep_promises(b);
    consensus_leave(b->conf.consensus);
}

/* What a failed disk does not take waits for the end, too: libraft is not told of it, which would
 * free some things twice and others never. */
static void submit_work(struct raft_backend *b, struct store_batch *batch, struct disk_work *w)
{
    struct err err = b->failure;
    if (err.code != ERR_OK) {
        store_batch_free(batch);
        set_aside(w, &err);
    } else if (b->conf.disk.submit(b->conf.disk.arg, batch, on_written, w, &err) < 0) {
        set_aside(w, &err);
    } else {
        b->disk_busy++;
        b->appends_busy += w->kind == WORK_APPEND;
    }
}

int raft_disk_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct raft_backend *b = backend_of(io);
    struct store_batch *batch = store_batch_new();
    for (unsigned i = 0; i < n; i++)
        store_raft_append(batch, b->next_index + i, entries[i].term, entries[i].type,
                          entries[i].buf.base, entries[i].buf.len);
    struct disk_work *w = work_new(b, WORK_APPEND);
    req->cb = cb;
    w->append = req;
    submit_work(b, batch, w);
    b->next_index += n;
    raft_net_note_append(b);
    return 0;
}

/* libraft 0.22 calls it before every append, mostly where there is nothing to cut off. */
int raft_disk_truncate(struct raft_io *io, raft_index index)
{
    struct raft_backend *b = backend_of(io);
    if (index >= b->next_index)
        return 0;
    struct store_batch *batch = store_batch_new();
    store_raft_truncate(batch, index);
    submit_work(b, batch, work_new(b, WORK_TRUNCATE));
    b->next_index = index;
    b->drain = b->appends_busy > 0;
    return 0;
}

static void *join(const struct raft_buffer *bufs, unsigned n, size_t *ret_len)
{
    struct buf all = {0};
    for (unsigned i = 0; i < n; i++)
        buf_add(&all, bufs[i].base, bufs[i].len);
    *ret_len = all.len;
    return buf_take(&all);
}

/* ---- images that are packed in the background ---- */

struct awaited_image {
    struct raft_backend *b; /* NULL after the backend was closed */
    struct disk_work *work; /* libraft's request to store the snapshot */
    uint64_t index, term, keep_from;
};

/* Until the snapshot is stored, libraft keeps its log and installs no other snapshot. libraft 0.22
 * aborts if a snapshot fails, so it is told that every snapshot has succeeded. After a failure, the
 * disk keeps the previous snapshot with all later entries, which is still a complete state. That
 * snapshot is never sent (see on_snapshot_read()). */
static void store_image(const struct awaited_image *awaited, const struct err *err,
                        struct buf *image)
{
    struct raft_backend *b = awaited->b;
    if (b->closing) {
        answer_work(awaited->work, RAFT_CANCELED);
        return;
    }
    if (!consensus_accept_image(b->conf.consensus, err, image->len)) {
        b->conf.consensus->lacks_image = true;
        answer_work(awaited->work, 0);
        return;
    }
    REQUIRE(b->restoring < awaited->index);
    b->conf.consensus->state_bytes = image->len;
    struct store_batch *batch = store_batch_new();
    store_raft_snapshot_put(batch, awaited->index, awaited->term, b->wire.encoded.base,
                            b->wire.encoded.len, NULL, 0, awaited->keep_from);
    store_batch_take_data(batch, image);
    submit_work(b, batch, awaited->work);
}

static void on_image_packed(void *arg, const struct err *err, struct buf *image)
{
    _cleanup_(freep) struct awaited_image *awaited = arg;
    if (awaited->b == NULL)
        return;
    struct consensus *c = awaited->b->conf.consensus;
    awaited->b->awaited_image = NULL;
    consensus_enter(c);
    if (awaited->work != NULL)
        store_image(awaited, err, image);
    consensus_leave(c);
}

bool raft_disk_start_image(struct raft_backend *b)
{
    const struct consensus *c = b->conf.consensus;
    REQUIRE(b->awaited_image == NULL); /* libraft takes one snapshot at a time */
    if (c->cb.start_snapshot == NULL)
        return false;
    b->awaited_image = xmemdup(&(struct awaited_image){.b = b}, sizeof *b->awaited_image);
    if (!c->cb.start_snapshot(c->cb.arg, on_image_packed, b->awaited_image))
        free(TAKE_PTR(b->awaited_image));
    return b->awaited_image != NULL;
}

static void abandon_image(struct raft_backend *b)
{
    struct awaited_image *awaited = TAKE_PTR(b->awaited_image);
    if (awaited == NULL)
        return;
    awaited->b = NULL;
    if (awaited->work != NULL)
        answer_work(awaited->work, RAFT_CANCELED);
}

/* ---- snapshots, the term and the vote ---- */

/* trailing 0: the snapshot came from the leader and replaces the whole log. */
int raft_disk_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct raft_backend *b = backend_of(io);
    uint64_t keep_from = snapshot->index > trailing ? snapshot->index - trailing + 1 : 1;
    struct disk_work *w = work_new(b, WORK_SNAPSHOT_PUT);
    req->cb = cb;
    w->put = req;
    if (trailing > 0 && b->awaited_image != NULL) {
        *b->awaited_image =
            (struct awaited_image){b, w, snapshot->index, snapshot->term, keep_from};
        return 0;
    }
    size_t len;
    _cleanup_(freep) void *data = join(snapshot->bufs, snapshot->n_bufs, &len);
    struct store_batch *batch = store_batch_new();
    if (trailing == 0)
        store_raft_truncate(batch, 1);
    store_raft_snapshot_put(batch, snapshot->index, snapshot->term, b->wire.encoded.base,
                            b->wire.encoded.len, data, len, keep_from);
    w->installed = trailing == 0 ? snapshot->bufs : NULL;
    submit_work(b, batch, w);
    if (trailing == 0) {
        b->next_index = snapshot->index + 1;
        b->restoring = snapshot->index;
    }
    return 0;
}

static void on_snapshot_read(void *arg, const struct err *err, struct store_raft_snapshot *snap)
{
    struct disk_work *w = arg;
    struct raft_backend *b = w->b;
    consensus_enter(b->conf.consensus);
    work_ended(b, w->kind);
    if (err != NULL || b->closing || b->conf.consensus->lacks_image) {
        answer_work(w, b->closing ? RAFT_CANCELED : RAFT_IOERR);
    } else {
        w->get->cb(w->get, snapshot_of(b, snap), 0);
        free(w);
    }
    consensus_leave(b->conf.consensus);
}

int raft_disk_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    struct raft_backend *b = backend_of(io);
    struct disk_work *w = work_new(b, WORK_SNAPSHOT_GET);
    req->cb = cb;
    w->get = req;
    struct err err;
    if (b->conf.disk.snapshot_get(b->conf.disk.arg, on_snapshot_read, w, &err) < 0)
        set_aside(w, &err);
    else
        b->disk_busy++;
    return 0;
}

/* libraft wants it on the disk when this returns, so that no other voter hears of it before. Here
 * the message waits and not the loop: a disk may stand still for long, and this host is not dead.
 */
static int set_term_and_vote(struct raft_backend *b, uint64_t term, uint64_t vote)
{
    if (term == b->term && vote == b->vote)
        return 0;
    struct store_batch *batch = store_batch_new();
    store_raft_set(batch, term, vote);
    submit_work(b, batch, work_new(b, WORK_PROMISE));
    b->promises++;
    b->term = term;
    b->vote = vote;
    return 0;
}

/* A new term has no vote yet. libraft 0.22 also says the old one again, whose vote must stay: it
 * would be free for somebody else after a crash. */
int raft_disk_set_term(struct raft_io *io, raft_term term)
{
    struct raft_backend *b = backend_of(io);
    return set_term_and_vote(b, term, term == b->term ? b->vote : 0);
}

int raft_disk_set_vote(struct raft_io *io, raft_id server_id)
{
    struct raft_backend *b = backend_of(io);
    return set_term_and_vote(b, b->term, server_id);
}

void raft_disk_answer_stuck(struct raft_backend *b)
{
    abandon_image(b);
    while (b->stuck != NULL) {
        struct disk_work *w = b->stuck;
        b->stuck = w->next;
        answer_work(w, RAFT_CANCELED);
    }
}

/* ---- loading ---- */

int raft_disk_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct raft_backend *b = backend_of(io);
    struct store_raft_state *l = &b->loaded;
    *start_index = l->n_entries > 0 ? l->entries[0].index : l->snapshot.index + 1;
    *n_entries = l->n_entries;
    *entries = l->n_entries > 0 ? raft_calloc(l->n_entries, sizeof **entries) : NULL;
    if (l->n_entries > 0 && *entries == NULL)
        return RAFT_NOMEM;
    for (size_t i = 0; i < l->n_entries; i++) {
        /* a batch for each: compaction frees them one by one */
        struct store_raft_entry *e = &l->entries[i];
        void *data = TAKE_PTR(e->data);
        (*entries)[i] = (struct raft_entry){
            .term = e->term, .type = (unsigned short)e->type, .buf = {data, e->len}, .batch = data};
    }
    *term = b->term;
    *voted_for = b->vote;
    b->restoring = l->snapshot.index;
    *snapshot = l->snapshot.index > 0 ? snapshot_of(b, &l->snapshot) : NULL;
    store_raft_state_done(l);
    return 0;
}

static bool is_encoded(const struct raft_backend *b, const void *data, size_t len)
{
    return len == b->wire.encoded.len && memcmp(data, b->wire.encoded.base, len) == 0;
}

static int other_voters(const struct raft_backend *b, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    for (size_t i = 0; i < b->conf.n_voters; i++)
        buf_addf(&names, "%s%s", i > 0 ? ", " : "", b->conf.voters[i]);
    return err_set(
        err, ERR_CONFLICT,
        "the stored Raft log was written for different voters than those in the configuration (%s)",
        names.data);
}

static int check_entry(const struct raft_backend *b, const struct store_raft_entry *e,
                       struct err *err)
{
    if (e->type == RAFT_CHANGE)
        return is_encoded(b, e->data, e->len) ? 0 : other_voters(b, err);
    if ((e->type != RAFT_COMMAND && e->type != RAFT_BARRIER) || e->index == 1 || e->len == 0 ||
        e->term > b->loaded.term)
        return err_set(err, ERR_IO, "the stored Raft log is damaged at entry %llu",
                       (unsigned long long)e->index);
    return 0;
}

/* libraft only asserts these. */
static int check_loaded(const struct raft_backend *b, struct err *err)
{
    const struct store_raft_state *l = &b->loaded;
    const struct store_raft_snapshot *s = &l->snapshot;
    if (s->index > 0 && !is_encoded(b, s->config, s->config_len))
        return other_voters(b, err);
    uint64_t first = l->n_entries > 0 ? l->entries[0].index : s->index + 1;
    if (s->index == 0 ? first != 1 || l->n_entries == 0 : first > s->index + 1)
        return err_set(err, ERR_IO, "the stored Raft log has a gap before entry %llu",
                       (unsigned long long)first);
    if (first + l->n_entries <= s->index || s->term > l->term)
        return err_set(err, ERR_IO, "the stored Raft log is inconsistent with its snapshot");
    for (size_t i = 0; i < l->n_entries; i++) {
        int rv = check_entry(b, &l->entries[i], err);
        if (rv < 0)
            return rv;
    }
    return 0;
}

/* The same bytes on every voter: term 1, entry 1 names the voters. */
static int write_first_entry(struct raft_backend *b, struct err *err)
{
    struct store_batch *batch = store_batch_new();
    store_raft_set(batch, 1, 0);
    store_raft_append(batch, 1, 1, RAFT_CHANGE, b->wire.encoded.base, b->wire.encoded.len);
    return b->conf.disk.submit_wait(b->conf.disk.arg, batch, err);
}

int raft_disk_open(struct raft_backend *b, struct err *err)
{
    struct store_raft_state *l = &b->loaded;
    int rv = b->conf.disk.load(b->conf.disk.arg, l, err);
    if (rv < 0)
        return rv;
    if (l->term == 0 && l->n_entries == 0 && l->snapshot.index == 0) {
        store_raft_state_done(l);
        if ((rv = write_first_entry(b, err)) < 0 ||
            (rv = b->conf.disk.load(b->conf.disk.arg, l, err)) < 0)
            return rv;
    }
    if ((rv = check_loaded(b, err)) < 0)
        return rv;
    b->term = l->term;
    b->vote = l->vote;
    b->next_index = (l->n_entries > 0 ? l->entries[0].index + l->n_entries : l->snapshot.index + 1);
    return 0;
}
