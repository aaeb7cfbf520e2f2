/* voters_world.h - voters on simulated disks, network and clock, in one thread: partitions, delays,
 * loss, duplicates, reordering, slow disks, crashes that keep any prefix of what was being written.
 * raft, raft_io, consensus and council are the real ones. Everything follows from the seed. */
#ifndef SKEIN_TESTS_LIB_VOTERS_WORLD_H
#define SKEIN_TESTS_LIB_VOTERS_WORLD_H

#include <signal.h>

#include "tests/lib/voters_disk.h"

/* ---- clock, network ---- */

static uint64_t clock_now(void *arg)
{
    return ((struct node *)arg)->w->now;
}

static uint64_t clock_random(void *arg, uint64_t below)
{
    return rnd(((struct node *)arg)->w, below);
}

static void post(struct world *w, size_t from, size_t to, const uint8_t *bytes, size_t len)
{
    struct letter *l = xmalloc(sizeof *l + len);
    *l = (struct letter){.next = w->letters, .from = from, .to = to, .len = len};
    l->due = w->arrival != NULL ? w->arrival(w, from, to) : w->now + 1 + rnd(w, w->delay_ms);
    memcpy(l->bytes, bytes, len);
    w->letters = l;
}

static int node_send(void *arg, const char *host, const uint8_t *bytes, size_t len)
{
    struct node *n = arg;
    struct world *w = n->w;
    size_t to = (size_t)(host[2] - '1');
    assert_true(to < w->n && to != n->n);
    assert_true(len <= CONSENSUS_MESSAGE_MAX);
    if (n->disk.dead || w->cut[n->n][to])
        return rnd(w, 2) == 0 ? -ERR_UNAVAILABLE : 0;
    if (rnd(w, 100) < w->loss_percent)
        return 0;
    post(w, n->n, to, bytes, len);
    if (rnd(w, 100) < w->twice_percent)
        post(w, n->n, to, bytes, len);
    return 0;
}

static void deliver(struct world *w, struct letter *l)
{
    struct node *n = &w->nodes[l->to];
    struct err err;
    if (n->c != NULL && !w->cut[l->from][l->to] &&
        voter_groups_receive(n->c, names[l->from], l->bytes, l->len, &err) < 0 &&
        (n->replaces || err.code != ERR_UNSUPPORTED))
        BROKEN(w, "%s refuses a message: %s", names[l->to], err.msg);
    free(l);
}

static void network_run(struct world *w)
{
    for (struct letter **at = &w->letters; *at != NULL;) {
        struct letter *l = *at;
        if (l->due > w->now || w->now < w->nodes[l->to].stopped_until) {
            at = &l->next;
            continue;
        }
        *at = l->next;
        deliver(w, l);
        at = &w->letters; /* new ones came in front */
    }
}

/* ---- the state machine and what must hold ---- */

static void add_record(struct node *n, struct record r)
{
    ARRAY_RESERVE(n->log, n->log_cap, n->log_n + 1);
    n->log[n->log_n++] = r;
}

static void check_truth(struct node *n, struct record r)
{
    struct world *w = n->w;
    assert_true(r.index < ENTRIES_MAX);
    struct record *t = &w->truth[r.index];
    if (t->index == 0)
        *t = r;
    if (t->term != r.term || t->value != r.value)
        BROKEN(w, "%s applies value %llu of term %llu at %llu, another applied %llu of term %llu",
               names[n->n], (unsigned long long)r.value, (unsigned long long)r.term,
               (unsigned long long)r.index, (unsigned long long)t->value,
               (unsigned long long)t->term);
}

/* Does this entry name the next group, one that may follow? As state/voters.c. */
static bool names_group(const struct node *n, struct record r, const void *bytes, size_t len,
                        struct voter_group *ret)
{
    struct err err = {0};
    const uint8_t *b = bytes;
    if (len <= sizeof r.value + 1 || b[sizeof r.value] != 'G')
        return false;
    b += sizeof r.value + 1;
    Skein__VoterGroup *named = skein__voter_group__unpack(NULL, len - sizeof r.value - 1, b);
    assert_non_null(named);
    assert_ok(group_read(named, ret, &err), &err);
    skein__voter_group__free_unpacked(named, NULL);
    ret->index = r.index;
    ret->term = r.term;
    return group_check_next(&n->group, ret, &err) == 0;
}

static bool node_apply(void *arg, uint64_t index, uint64_t term, const void *bytes, size_t len,
                       struct voter_group *ret_next)
{
    struct node *n = arg;
    struct record r = {.index = index, .term = term};
    assert_true(len >= sizeof r.value);
    memcpy(&r.value, bytes, sizeof r.value);
    if (n->log_n > 0 && index <= n->log[n->log_n - 1].index)
        BROKEN(n->w, "%s applies %llu out of order", names[n->n], (unsigned long long)index);
    check_truth(n, r);
    add_record(n, r);
    return names_group(n, r, bytes, len, ret_next);
}

/* Of each number there is one group, whoever tells of it; a first one is one when it has stores. */
static void node_group(void *arg, const struct voter_groups *council)
{
    const struct voter_group *group = voter_groups_group(council);
    struct node *n = arg;
    struct world *w = n->w;
    uint8_t digest[HASH_SIZE];
    assert_true(group->number < GROUPS_MAX);
    group_digest(group, digest);
    bool known = group->voters[0].store != 0 && w->known[group->number];
    if (known && memcmp(w->groups[group->number], digest, sizeof digest) != 0)
        BROKEN(w, "%s knows another group %llu", names[n->n], (unsigned long long)group->number);
    memcpy(w->groups[group->number], digest, sizeof digest);
    w->known[group->number] = group->voters[0].store != 0;
    w->newest = MAX(w->newest, group->number);
    if (!group_same(&n->group, group))
        n->log_n = 0; /* it is restored */
    n->group = *group;
    n->votes = voter_groups_votes(council);
}

/* A voucher is worth what it says: no key is stolen here. */
static int node_vouch(void *arg, const uint8_t digest[HASH_SIZE], uint8_t **ret, size_t *ret_len,
                      struct err *err _unused_)
{
    const struct node *n = arg;
    *ret_len = HASH_SIZE + strlen(names[n->n]);
    *ret = xmalloc(*ret_len);
    memcpy(*ret, digest, HASH_SIZE);
    memcpy(*ret + HASH_SIZE, names[n->n], *ret_len - HASH_SIZE);
    return 0;
}

static bool node_vouched(void *arg _unused_, const uint8_t digest[HASH_SIZE], const char *host,
                         const uint8_t *document, size_t len)
{
    return len == HASH_SIZE + strlen(host) && memcmp(document, digest, HASH_SIZE) == 0 &&
           memcmp(document + HASH_SIZE, host, strlen(host)) == 0;
}

static bool holds_value(const struct node *n, uint64_t value)
{
    for (size_t i = 0; i < n->log_n; i++)
        if (n->log[i].value == value)
            return true;
    return false;
}

/* Every acknowledged value is there. */
static void check_acked(struct node *n)
{
    for (uint64_t v = 1; v <= n->w->next_value; v++)
        if (n->w->acked[v] && !holds_value(n, v))
            BROKEN(n->w, "%s lacks the acknowledged value %llu", names[n->n],
                   (unsigned long long)v);
}

static void node_role(void *arg, uint64_t term, bool is_leader, const char *leader)
{
    struct node *n = arg;
    n->leader = is_leader;
    n->n_leaderless += !is_leader && leader == NULL;
    if (!is_leader)
        return;
    n->w->n_elections++;
    assert_true(term < ARRAY_SIZE(n->w->leader_of));
    uint64_t *of = &n->w->leader_of[term];
    if (*of != 0 && *of != n->n + 1)
        BROKEN(n->w, "two leaders in term %llu", (unsigned long long)term);
    *of = n->n + 1;
    check_acked(n);
}

static int node_snapshot(void *arg, void **ret, size_t *ret_len, struct err *err _unused_)
{
    struct node *n = arg;
    *ret_len = n->log_n * sizeof *n->log;
    *ret = xmemdup(n->log, *ret_len);
    return 0;
}

static bool node_start_snapshot(void *arg, consensus_snapshot_cb *done, void *done_arg)
{
    struct node *n = arg;
    if (n->image.done != NULL)
        return false;
    n->image.done = done;
    n->image.arg = done_arg;
    n->image.due = n->w->now + 2 * ELECTION_MS;
    buf_add(&n->image.bytes, n->log, n->log_n * sizeof *n->log);
    return true;
}

static void finish_image(struct node *n)
{
    if (n->image.done == NULL)
        return;
    _cleanup_(buf_done) struct buf bytes = n->image.bytes;
    n->image.bytes = (struct buf){0};
    n->image.n_packed++;
    TAKE_PTR(n->image.done)(n->image.arg, &n->image.outcome, &bytes);
}

static int node_restore(void *arg, uint64_t index, const void *bytes, size_t len,
                        struct err *err _unused_)
{
    struct node *n = arg;
    size_t count = len / sizeof(struct record);
    if (count < n->log_n)
        BROKEN(n->w, "%s goes back by a restore", names[n->n]);
    n->log_n = 0;
    for (size_t i = 0; i < count; i++) {
        struct record r;
        memcpy(&r, (const uint8_t *)bytes + i * sizeof r, sizeof r);
        check_truth(n, r);
        add_record(n, r);
        if (r.index > index)
            BROKEN(n->w, "%s restores what came after the snapshot", names[n->n]);
    }
    n->w->n_restores++;
    return 0;
}

static void node_fail(void *arg, const struct err *err)
{
    struct node *n = arg;
    if (!n->disk.dead)
        BROKEN(n->w, "%s failed: %s", names[n->n], err->msg);
}

/* ---- life and death ---- */

static void start(struct node *n)
{
    struct voter_groups_conf conf = {.cluster = "c",
                                     .first = names,
                                     .n_first = n->w->first,
                                     .replaces = n->w->now >= n->w->replaces_at,
                                     .self = names[n->n],
                                     .election_timeout_ms = ELECTION_MS,
                                     .snapshot_threshold = n->w->default_log ? 0 : 12,
                                     .snapshot_trailing = n->w->default_log ? 0 : 4};
    struct voter_groups_seams seams = {
        .raft = {.disk = {n, disk_load, disk_submit, disk_submit_wait, disk_snapshot_get},
                 .clock = {n, clock_now, clock_random}},
        .kv_get = kv_get};
    struct voter_groups_callbacks cb = {.arg = n,
                                        .send = node_send,
                                        .on_apply = node_apply,
                                        .on_role = node_role,
                                        .snapshot = node_snapshot,
                                        .start_snapshot = node_start_snapshot,
                                        .restore = node_restore,
                                        .on_fail = node_fail,
                                        .vouch = node_vouch,
                                        .vouched = node_vouched,
                                        .on_group = node_group};
    n->replaces = conf.replaces;
    n->disk.dead = false;
    n->disk.last = &n->disk.first;
    n->log_n = 0;
    n->group = (struct voter_group){0};
    struct err err = {0};
    assert_ok(voter_groups_open_over(&conf, &seams, &cb, &n->c, &err), &err);
}

static void on_closed(void *arg)
{
    ((struct node *)arg)->c = NULL;
}

static void end_node(struct node *n)
{
    voter_groups_close(n->c, on_closed, n);
    while (n->disk.first != NULL)
        disk_answer(n);
    assert_null(n->c);
    n->leader = false;
    finish_image(n);
}

/* Some of what was being written arrives, the rest never does. */
static void crash(struct node *n)
{
    size_t under_way = 0;
    for (struct pending *p = n->disk.first; p != NULL; p = p->next)
        under_way++;
    size_t keep = under_way > 0 ? rnd(n->w, under_way + 1) : 0;
    for (struct pending *p = n->disk.first; p != NULL && keep > 0; p = p->next, keep--)
        write_batch(&n->disk, &p->batch);
    n->disk.dead = true;
    n->w->n_crashes++;
    end_node(n);
}

static void on_proposed(void *arg, uint64_t index, const struct err *err)
{
    struct world *w = arg;
    if (err != NULL) {
        w->n_unknown += err->code == ERR_UNKNOWN;
        return;
    }
    uint64_t value = w->truth[index].value;
    assert_true(value > 0);
    w->acked[value] = true;
    w->n_acked++;
}

static void propose(struct world *w)
{
    struct node *n = &w->nodes[rnd(w, w->n)];
    if (n->c == NULL || !n->leader || w->next_value + 1 >= ENTRIES_MAX / 4)
        return;
    uint64_t value = w->next_value + 1;
    size_t len = sizeof value + w->entry_bytes;
    _cleanup_(freep) uint8_t *bytes = xcalloc(1, len);
    memcpy(bytes, &value, sizeof value);
    struct err err;
    if (voter_groups_propose(n->c, bytes, len, on_proposed, w, &err) >= 0)
        w->next_value = value;
}

/* ---- schedules ---- */

static void step(struct world *w)
{
    w->now++;
    for (size_t i = 0; i < w->n; i++) {
        struct node *n = &w->nodes[i];
        if (n->c == NULL || w->now < n->stopped_until)
            continue;
        disk_run(n);
        if (w->now >= n->image.due)
            finish_image(n);
        if ((w->now + i) % TICK_MS == 0 || w->now == n->stopped_until) /* before it reads */
            voter_groups_tick(n->c);
    }
    network_run(w);
}

static inline void heal(struct world *w)
{
    memset(w->cut, 0, sizeof w->cut);
}

static inline void cut_some(struct world *w)
{
    heal(w);
    unsigned how = (unsigned)rnd(w, 3);
    size_t lone = rnd(w, w->n);
    for (size_t i = 0; i < w->n; i++)
        for (size_t k = 0; k < w->n; k++)
            w->cut[i][k] = how == 0   ? (i == lone) != (k == lone)        /* one alone */
                           : how == 1 ? rnd(w, 3) == 0                    /* any ways */
                                      : (i < w->n / 2) != (k < w->n / 2); /* halves */
}

static inline void trouble(struct world *w)
{
    struct node *n = &w->nodes[rnd(w, w->n)];
    switch (rnd(w, 6)) {
    case 0:
        cut_some(w);
        break;
    case 1:
        heal(w);
        break;
    case 2:
        if (n->c != NULL)
            crash(n);
        if (n->c == NULL && rnd(w, 2) == 0)
            start(n); /* back at once, with what it had written and nobody else has */
        break;
    case 3:
        n->slow_until = w->now + rnd(w, 400);
        break;
    default:
        if (n->c == NULL)
            start(n);
        break;
    }
}

/* A REQUIRE that does not hold is a finding of the seed, too. */
static struct world *newest_world;

static void aborted(int signal _unused_)
{
    BROKEN(newest_world, "it aborts");
}

/* n nodes, of which the first vote at the beginning. */
static struct world *world_of(uint64_t seed, size_t n, size_t first, uint64_t replaces_at)
{
    struct world *w = newest_world = xcalloc(1, sizeof *w);
    signal(SIGABRT, aborted);
    w->seed = w->rng = seed;
    w->n = n;
    w->first = first;
    w->replaces_at = replaces_at;
    w->delay_ms = 5;
    for (size_t i = 0; i < n; i++) {
        w->nodes[i].w = w;
        w->nodes[i].n = i;
        w->nodes[i].disk.store = ++w->stores;
        start(&w->nodes[i]);
    }
    return w;
}

static inline struct world *world_new(uint64_t seed, size_t n)
{
    return world_of(seed, n, n, UINT64_MAX);
}

static void world_free(struct world *w)
{
    for (size_t i = 0; i < w->n; i++) {
        struct node *n = &w->nodes[i];
        if (n->c != NULL)
            end_node(n);
        store_raft_state_done(&n->disk.on_disk);
        voter_history_free(n->disk.lineage);
        free(n->log);
    }
    while (w->letters != NULL) {
        struct letter *l = w->letters;
        w->letters = l->next;
        free(l);
    }
    free(w);
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *s = getenv(name);
    return s != NULL ? strtoull(s, NULL, 10) : otherwise;
}

static inline void run_for(struct world *w, uint64_t ms)
{
    for (uint64_t until = w->now + ms; w->now < until;)
        step(w);
}

static inline struct node *wait_for_leader(struct world *w, uint64_t ms)
{
    for (uint64_t until = w->now + ms; w->now < until;) {
        step(w);
        for (size_t i = 0; i < w->n; i++)
            if (w->nodes[i].c != NULL && w->nodes[i].leader && !w->cut[i][(i + 1) % w->n])
                return &w->nodes[i];
    }
    BROKEN(w, "no leader after %llu ms", (unsigned long long)ms);
    return NULL;
}

static inline void propose_some(struct world *w, size_t count)
{
    size_t want = w->n_acked + count;
    for (uint64_t until = w->now + 20000; w->n_acked < want && w->now < until;) {
        propose(w);
        step(w);
    }
    if (w->n_acked < want)
        BROKEN(w, "%zu entries were not agreed on", want - w->n_acked);
}

/* Have all applied as much? */
static inline bool all_alike(const struct world *w)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->nodes[i].log_n != w->nodes[0].log_n)
            return false;
    return true;
}

static inline bool has_leader(const struct world *w)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->nodes[i].c != NULL && w->nodes[i].leader)
            return true;
    return false;
}

#endif
