/* Opening: the configuration, libraft's start, and the store, loop and clock beneath it. */
#include <string.h>
#include <sys/random.h>

#include "agent/io/consensus/consensus_impl.h"
#include "agent/io/consensus/raft_wire.h"
#include "proto/base/sorted.h"

#define ELECTION_TIMEOUT_MS 1000

/* libraft keeps its log in memory, some 2 kB an entry. It is compacted when it has become about as
 * large as the state: a small state is cheap to write and to send, a large one is written seldom.
 */
#define ENTRY_BYTES 2048
#define SNAPSHOT_THRESHOLD_LEAST 32
#define SNAPSHOT_THRESHOLD_MOST 1024
#define SNAPSHOT_TRAILING_LEAST 32
#define SNAPSHOT_TRAILING_MOST 256
/* Entries with VM definitions are much larger, so the log also has a limit in bytes. */
#define LOG_BYTES_MIN ((size_t)64 << 10)
#define LOG_SHARE_OF_STATE 4 /* the log may grow to a quarter of the state's size */
#define LARGE_TRAILING_MIN 4

static int copy_voters(struct consensus *c, const struct consensus_conf *conf, struct err *err)
{
    if (conf->n_voters < 1 || conf->n_voters > CONSENSUS_VOTERS_MAX)
        return err_set(err, ERR_INVALID, "voters: %zu hosts are listed; expected 1 to %d",
                       conf->n_voters, CONSENSUS_VOTERS_MAX);
    for (size_t i = 0; i < conf->n_voters; i++) {
        size_t len = strlen(conf->voters[i]);
        if (len == 0 || len > CONSENSUS_HOST_MAX)
            return err_set(err, ERR_INVALID, "voters: invalid host name length (%zu bytes)", len);
        c->voters[i] = xstrdup(conf->voters[i]);
    }
    qsort(c->voters, conf->n_voters, sizeof c->voters[0], compare_texts);
    c->self = conf->n_voters;
    for (size_t i = 0; i < conf->n_voters; i++) {
        if (i > 0 && strcmp(c->voters[i], c->voters[i - 1]) == 0)
            return err_set(err, ERR_INVALID, "voters: %s is listed twice", c->voters[i]);
        if (strcmp(c->voters[i], conf->self) == 0)
            c->self = i;
    }
    if (c->self == conf->n_voters)
        return err_set(err, ERR_INVALID, "voters: this host (%s) is not listed", conf->self);
    return 0;
}

static int check_conf(struct consensus *c, const struct consensus_conf *conf, struct err *err)
{
    c->conf = *conf;
    struct consensus_conf *k = &c->conf;
    k->voters = NULL;
    k->self = k->cluster = NULL;
    if (k->election_timeout_ms == 0)
        k->election_timeout_ms = ELECTION_TIMEOUT_MS;
    if (k->heartbeat_ms == 0)
        k->heartbeat_ms = MAX(k->election_timeout_ms / 10, 1u);
    if (k->heartbeat_ms >= k->election_timeout_ms || k->election_timeout_ms > 600000)
        return err_set(err, ERR_INVALID,
                       "invalid Raft timing (heartbeat %u ms, election timeout %u ms): the timeout "
                       "must be longer than the heartbeat and at most 600000 ms",
                       k->heartbeat_ms, k->election_timeout_ms);
    return copy_voters(c, conf, err);
}

static int new_backend(struct consensus *c, const char *cluster, struct err *err)
{
    struct raft_backend_conf conf = {.cluster = cluster,
                                     .voters = (const char *const *)c->voters,
                                     .n_voters = c->conf.n_voters,
                                     .self = c->self,
                                     .group = c->conf.group,
                                     .base_index = c->conf.base_index,
                                     .eager = c->conf.eager,
                                     .election_timeout_ms = c->conf.election_timeout_ms,
                                     .disk = c->seams.disk,
                                     .clock = c->seams.clock,
                                     .consensus = c,
                                     .arg = c->cb.arg,
                                     .send = c->cb.send};
    c->conf.group = NULL; /* the caller's */
    return raft_backend_new(&conf, &c->backend, err);
}

static bool log_is_large(const struct consensus *c)
{
    return c->log_bytes >= MAX(c->state_bytes / LOG_SHARE_OF_STATE, LOG_BYTES_MIN);
}

void consensus_count_entry(struct consensus *c, size_t len)
{
    c->log_bytes += len;
    c->log_entries++;
    if (c->conf.snapshot_threshold == 0 && log_is_large(c))
        raft_set_snapshot_threshold(&c->raft, 1);
}

void consensus_fit_log(struct consensus *c, size_t state_bytes)
{
    unsigned entries = (unsigned)MIN(state_bytes / ENTRY_BYTES, (size_t)SNAPSHOT_THRESHOLD_MOST);
    /* Writing a large image delays the log's appends, so it must not recur every few seconds. */
    unsigned large_state_entries = (unsigned)(state_bytes / LOG_SHARE_OF_STATE / ENTRY_BYTES);
    unsigned threshold = c->conf.snapshot_threshold, trailing = c->conf.snapshot_trailing;
    if (threshold == 0)
        threshold = MAX(MAX(entries, large_state_entries), (unsigned)SNAPSHOT_THRESHOLD_LEAST);
    if (trailing == 0)
        trailing = MAX(entries * SNAPSHOT_TRAILING_MOST / SNAPSHOT_THRESHOLD_MOST,
                       (unsigned)SNAPSHOT_TRAILING_LEAST);
    if (c->conf.snapshot_trailing == 0 && log_is_large(c))
        trailing = MIN(trailing, MAX(c->log_entries / 4, (unsigned)LARGE_TRAILING_MIN));
    c->state_bytes = state_bytes;
    c->log_bytes = c->log_entries = 0;
    raft_set_snapshot_threshold(&c->raft, threshold);
    raft_set_snapshot_trailing(&c->raft, trailing);
}

static int start_raft(struct consensus *c, struct err *err)
{
    struct raft *r = &c->raft;
    consensus_set_fsm(c);
    if (raft_init(r, &c->backend->io, &c->fsm, c->self + 1, c->voters[c->self]) != 0)
        return err_set(err, ERR_NO_MEMORY, "raft: %s", raft_errmsg(r));
    c->raft_ready = true;
    r->data = c;
    raft_set_election_timeout(r, c->conf.election_timeout_ms);
    raft_set_heartbeat_timeout(r, c->conf.heartbeat_ms);
    raft_set_install_snapshot_timeout(r, 10 * c->conf.election_timeout_ms);
    consensus_fit_log(c, 0);
    raft_set_pre_vote(r, true);
    libraft_set_limits(r, RAFT_WIRE_APPEND_ENTRIES);
    int rv = raft_start(r);
    if (c->failed)
        return err_set(err, c->failure.code, "%s", c->failure.msg);
    if (rv != 0)
        return err_set(err, ERR_IO, "cannot start Raft: %s %s", raft_strerror(rv), raft_errmsg(r));
    return 0;
}

int consensus_open_over(const struct consensus_conf *conf, const struct consensus_seams *seams,
                        const struct consensus_callbacks *cb, struct consensus **ret,
                        struct err *err)
{
    _cleanup_(consensus_freep) struct consensus *c = xcalloc(1, sizeof *c);
    c->cb = *cb;
    c->seams = *seams;
    c->waiting_end = &c->waiting;
    int rv;
    if ((rv = check_conf(c, conf, err)) < 0 || (rv = new_backend(c, conf->cluster, err)) < 0)
        return rv;
    c->quiet = true;
    consensus_enter(c);
    rv = start_raft(c, err);
    if (rv < 0) {
        if (c->raft_ready) { /* no disk operation is pending, so close at once */
            c->closing = true;
            raft_close(&c->raft, NULL);
            raft_backend_finish_close(c->backend);
        }
        return rv;
    }
    consensus_leave(c);
    c->quiet = false;
    *ret = TAKE_PTR(c);
    return 0;
}

/* ---- over the store and the loop ---- */

static int disk_load(void *arg, struct store_raft_state *ret, struct err *err)
{
    return store_raft_load(arg, ret, err);
}

static int disk_submit(void *arg, struct store_batch *b, store_done_cb cb, void *cb_arg,
                       struct err *err)
{
    return store_submit(arg, b, cb, cb_arg, err);
}

static int disk_submit_wait(void *arg, struct store_batch *b, struct err *err)
{
    return store_submit_wait(arg, b, err);
}

static int disk_snapshot_get(void *arg, store_raft_snapshot_cb cb, void *cb_arg, struct err *err)
{
    return store_raft_snapshot_get(arg, cb, cb_arg, err);
}

static uint64_t clock_now(void *arg _unused_)
{
    return uv_hrtime() / 1000000;
}

static uint64_t clock_random(void *arg _unused_, uint64_t below)
{
    uint64_t v = 0;
    REQUIRE(getrandom(&v, sizeof v, 0) == sizeof v);
    return v % below;
}

static void on_timer(uv_timer_t *timer)
{
    consensus_tick(timer->data);
}

struct consensus_seams consensus_store_seams(struct store *store)
{
    return (struct consensus_seams){
        .disk = {store, disk_load, disk_submit, disk_submit_wait, disk_snapshot_get},
        .clock = {NULL, clock_now, clock_random}};
}

int consensus_open(const struct consensus_conf *conf, struct store *store, uv_loop_t *loop,
                   const struct consensus_callbacks *cb, struct consensus **ret, struct err *err)
{
    struct consensus_seams seams = consensus_store_seams(store);
    struct consensus *c = NULL;
    int rv = consensus_open_over(conf, &seams, cb, &c, err);
    if (rv < 0)
        return rv;
    c->has_timer = true;
    uv_timer_init(loop, &c->timer);
    c->timer.data = c;
    /* Twice a heartbeat: a tick that comes a little early would otherwise skip every second one. */
    uint64_t every = MAX(c->conf.heartbeat_ms / 2, 1u);
    uv_timer_start(&c->timer, on_timer, every, every);
    *ret = c;
    return 0;
}
