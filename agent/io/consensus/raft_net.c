/* Messages to and from the other voters, and the guards on them that raft_io.h lists. */
#include "agent/io/consensus/raft_backend.h"

#include <string.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"

/* ---- sending ---- */

static void answer_later(struct raft_backend *b, struct raft_io_send *req, int status)
{
    if (req == NULL || req->cb == NULL)
        return;
    struct later *l = xcalloc(1, sizeof *l);
    l->req = req;
    l->status = status;
    *b->later_end = l;
    b->later_end = &l->next;
}

bool raft_backend_flush(struct raft_backend *b)
{
    bool any = b->later != NULL;
    while (b->later != NULL) {
        struct later *l = b->later;
        b->later = l->next;
        if (b->later == NULL)
            b->later_end = &b->later;
        l->req->cb(l->req, b->closing ? RAFT_CANCELED : l->status);
        free(l);
    }
    return any;
}

static int transmit(struct raft_backend *b, size_t peer, const uint8_t *bytes, size_t len)
{
    return b->conf.send(b->conf.arg, b->conf.voters[peer], bytes, len) < 0 ? RAFT_NOCONNECTION : 0;
}

/* Send what the window allows. What the mesh refuses is sent again when the parts time out. */
static void send_parts(struct raft_backend *b, size_t peer)
{
    struct parts_out *out = &b->peers[peer].out;
    size_t offset, len, packed_len;
    while (parts_next(out, &offset, &len)) {
        _cleanup_(freep) uint8_t *packed =
            raft_wire_pack_part(&b->wire, out->id, out->bytes, out->len, offset, len, &packed_len);
        if (transmit(b, peer, packed, packed_len) != 0)
            return;
    }
}

static void send_packed(struct raft_backend *b, size_t peer, uint8_t *packed, size_t len,
                        struct raft_io_send *req)
{
    struct peer *p = &b->peers[peer];
    if (len <= PARTS_SIZE) {
        answer_later(b, req, transmit(b, peer, packed, len));
        free(packed);
    } else if (p->out.bytes != NULL) {
        answer_later(b, req, RAFT_NOCONNECTION); /* one at a time; libraft tries again */
        free(packed);
    } else {
        p->out_req = req;
        parts_start(&p->out, packed, len, b->conf.clock.now(b->conf.clock.arg));
        send_parts(b, peer);
    }
}

static void drop_parcel(struct raft_backend *b, struct parcel *p, int status)
{
    free(TAKE_PTR(p->bytes));
    answer_later(b, TAKE_PTR(p->req), status);
}

void raft_net_keep_promises(struct raft_backend *b)
{
    for (size_t i = 0; i < b->conf.n_voters; i++) {
        struct parcel p = b->peers[i].promised;
        b->peers[i].promised = (struct parcel){0};
        if (p.bytes != NULL)
            send_packed(b, i, p.bytes, p.len, p.req);
    }
}

static void note_match(struct raft_backend *b, uint64_t term, uint64_t index)
{
    if (term < b->match_term)
        return;
    b->match_index = term == b->match_term ? MAX(b->match_index, index) : index;
    b->match_term = term;
}

/* libraft found the append that it was just handed to fit this log. */
void raft_net_note_append(struct raft_backend *b)
{
    const struct raft_append_entries *a = b->appending;
    if (a != NULL)
        note_match(b, a->term, a->prev_log_index + a->n_entries);
}

/* What this voter may say of its log to the leader of this term, and should: what is committed is
 * in the leader's log for certain. libraft refuses what it has compacted, and a leader that goes
 * back one entry a heartbeat to where both have none would never find it out. */
static void guard_append_result(struct raft_backend *b, struct raft_append_entries_result *a)
{
    const struct raft *r = raft_of(b);
    bool of_this_term = b->appending != NULL && b->appending->term == a->term;
    uint64_t commit = MIN(r->commit_index, r->last_stored);
    if (of_this_term && a->rejected > 0 && a->rejected <= commit) {
        a->rejected = 0;
        a->last_log_index = commit;
        return;
    }
    if (a->rejected > 0) {
        bool differs = libraft_term_of(r, a->rejected) > 0; /* both have one there */
        /* 0.22 leaves it as it was in memory when it refuses a leader of the past. */
        a->last_log_index = MIN(a->rejected - 1, differs ? commit : a->last_log_index);
        return;
    }
    if (of_this_term)
        raft_net_note_append(b);
    uint64_t alike = b->match_term == a->term ? MAX(b->match_index, commit) : commit;
    a->last_log_index = MAX(MIN(a->last_log_index, alike), commit);
}

/* libraft answers a trial vote with the asker's own term: one with the longest log but an old term
 * would never learn why it is refused, and nobody else can win. */
static void guard_vote_result(const struct raft *r, struct raft_request_vote_result *a)
{
    if (libraft_is_trial(a) && !a->vote_granted)
        a->term = MAX(a->term, r->current_term);
}

/* Parts take their time, and may have to wait: the follower must hear of its leader meanwhile. What
 * is known to match serves as the place, so that nothing is refused. */
static void send_heartbeat(struct raft_backend *b, size_t peer, struct raft_append_entries a)
{
    const struct raft *r = raft_of(b);
    if (r->state != RAFT_LEADER)
        return;
    uint64_t match = libraft_match_index(r, peer + 1);
    uint64_t term = libraft_term_of(r, match);
    if (term > 0) {
        a.prev_log_index = match;
        a.prev_log_term = term;
    }
    a.n_entries = 0;
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .append_entries = a};
    size_t len;
    _cleanup_(freep) uint8_t *packed = raft_wire_pack(&b->wire, &m, &len);
    transmit(b, peer, packed, len);
}

void raft_backend_announce_commit(struct raft_backend *b)
{
    const struct raft *r = raft_of(b);
    const struct raft_append_entries a = {.term = r->current_term,
                                          .leader_commit = r->commit_index};
    for (size_t peer = 0; peer < b->conf.n_voters; peer++)
        if (peer != b->conf.self && libraft_match_index(r, peer + 1) >= r->commit_index)
            send_heartbeat(b, peer, a);
}

/* libraft sends entries with every heartbeat until they are answered. Large ones that have just
 * arrived are not worth another way. */
static bool has_arrived(struct raft_backend *b, size_t peer, uint64_t prev_index)
{
    struct peer *p = &b->peers[peer];
    if (p->out.bytes != NULL)
        return false;
    if (p->out_prev == prev_index && b->conf.clock.now(b->conf.clock.arg) < p->out_again)
        return true;
    p->out_prev = prev_index;
    return false;
}

/* Is it for another voter, and true? libraft may read the leader's id out of a union that holds
 * something else by now, and 0.22 gives a newer snapshot than it meant to send the older one's
 * term. */
static bool may_send(struct raft_backend *b, struct raft_message *m)
{
    if (m->server_id < 1 || m->server_id > b->conf.n_voters || m->server_id == b->conf.self + 1)
        return false;
    if (m->type == RAFT_REQUEST_VOTE) /* see take_vote */
        return m->request_vote.last_log_index >= b->conf.base_index;
    if (m->type != RAFT_INSTALL_SNAPSHOT)
        return true;
    struct raft_install_snapshot *s = &m->install_snapshot;
    s->last_term = libraft_term_of(raft_of(b), s->last_index);
    return s->last_term > 0;
}

int raft_net_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                  raft_io_send_cb cb)
{
    struct raft_backend *b = backend_of(io);
    struct raft_message m = *message;
    req->cb = cb;
    if (!may_send(b, &m)) {
        answer_later(b, req, RAFT_NOCONNECTION);
        return 0;
    }
    if (m.type == RAFT_APPEND_ENTRIES_RESULT)
        guard_append_result(b, &m.append_entries_result);
    if (m.type == RAFT_REQUEST_VOTE_RESULT)
        guard_vote_result(raft_of(b), &m.request_vote_result);
    size_t peer = (size_t)m.server_id - 1, len;
    uint8_t *packed = raft_wire_pack(&b->wire, &m, &len);
    if (m.type == RAFT_APPEND_ENTRIES && len > PARTS_SIZE) {
        send_heartbeat(b, peer, m.append_entries);
        if (has_arrived(b, peer, m.append_entries.prev_log_index)) {
            answer_later(b, req, RAFT_NOCONNECTION);
            free(packed);
            return 0;
        }
    }
    if (b->promises == 0) {
        send_packed(b, peer, packed, len, req);
        return 0;
    }
    drop_parcel(b, &b->peers[peer].promised, RAFT_NOCONNECTION);
    b->peers[peer].promised = (struct parcel){packed, len, req};
    return 0;
}

/* ---- receiving ---- */

/* Drop the first entries of a message; the place moves on behind them. */
static void skip_entries(struct raft_append_entries *a, unsigned n)
{
    a->prev_log_index += n;
    a->prev_log_term = a->entries[n - 1].term;
    a->n_entries -= n;
    if (a->n_entries > 0) {
        memmove(a->entries, a->entries + n, a->n_entries * sizeof *a->entries);
        return;
    }
    raft_free(a->entries[0].batch);
    raft_free(TAKE_PTR(a->entries));
}

/* What is committed here is the same there. libraft must not see it: entries before its compacted
 * log it takes for new ones and appends them at the wrong place. */
static void skip_committed(const struct raft *r, struct raft_append_entries *a)
{
    if (a->n_entries > 0 && a->prev_log_index < r->commit_index)
        skip_entries(a, (unsigned)MIN(a->n_entries, r->commit_index - a->prev_log_index));
}

/* The voters stand for election one after the other, from the one behind their leader on: two at
 * the same time would have to wait and begin anew. */
static void await_turn(struct raft_backend *b)
{
    struct raft *r = raft_of(b);
    size_t n = b->conf.n_voters, leader = (size_t)r->follower_state.current_leader.id;
    if (r->state != RAFT_FOLLOWER || leader == 0)
        return;
    unsigned turn = (unsigned)((b->conf.self + n - leader) % n), t = b->conf.election_timeout_ms;
    r->follower_state.randomized_election_timeout = t + turn * t / CONSENSUS_VOTERS_MAX;
}

/* No leader has another entry where this log's is committed: one of the two is no true log. */
static bool contradicts(struct raft_backend *b, const struct raft_append_entries *a)
{
    const struct raft *r = raft_of(b);
    raft_term term = libraft_term_of(r, a->prev_log_index);
    if (a->prev_log_index > r->commit_index || term == 0 || term == a->prev_log_term ||
        a->term < r->current_term)
        return false;
    struct err err;
    err_set(&err, ERR_INTERNAL,
            "committed log entry %llu on this host differs from the leader's entry",
            (unsigned long long)a->prev_log_index);
    raft_backend_fail(b, &err);
    return true;
}

static void take_append(struct raft_backend *b, struct raft_message *m)
{
    struct raft_append_entries *a = &m->append_entries;
    skip_committed(raft_of(b), a);
    if (contradicts(b, a) || (b->drain && a->n_entries > 0)) {
        raft_wire_release(m); /* what has to wait, the leader sends again */
        return;
    }
    a->leader_commit = MIN(a->leader_commit, a->prev_log_index + a->n_entries);
    struct raft_append_entries handed = *a;
    b->appending = &handed;
    b->recv(&b->io, m);
    b->appending = NULL;
    await_turn(b);
}

static void take_install(struct raft_backend *b, struct raft_message *m)
{
    const struct raft_install_snapshot *s = &m->install_snapshot;
    if (libraft_in_snapshot(raft_of(b))) {
        raft_wire_release(m); /* the leader sends it again */
        return;
    }
    if (libraft_term_of(raft_of(b), s->last_index) == s->last_term)
        note_match(b, s->term, s->last_index);
    b->recv(&b->io, m);
}

/* A leader may count answers only when an entry of its own term is the last on its disk. */
static bool may_count(struct raft_backend *b)
{
    const struct raft *r = raft_of(b);
    return r->state != RAFT_LEADER || libraft_term_of(r, r->last_stored) == r->current_term;
}

/* What was found to match stays so. A late refusal would take libraft back behind it, where 0.22
 * sends no more entries. */
static bool is_outdated(const struct raft *r, raft_id from, struct raft_append_entries_result *a)
{
    uint64_t match = libraft_match_index(r, from);
    if (a->rejected == 0 || a->term != r->current_term)
        return false;
    a->last_log_index = MAX(a->last_log_index, match);
    return a->rejected <= match;
}

static void take_append_result(struct raft_backend *b, struct raft_message *m)
{
    struct peer *p = &b->peers[m->server_id - 1];
    if (is_outdated(raft_of(b), m->server_id, &m->append_entries_result))
        return;
    p->held = !may_count(b);
    if (p->held)
        p->answer = *m;
    else
        b->recv(&b->io, m);
}

void raft_net_deliver_held(struct raft_backend *b)
{
    for (size_t i = 0; i < b->conf.n_voters; i++) {
        struct peer *p = &b->peers[i];
        if (!p->held || !may_count(b))
            continue;
        p->held = false;
        b->recv(&b->io, &p->answer);
    }
}

/* A leader that has been silent for the time-out is none: libraft holds to it until this voter's
 * own, longer patience ends, and refuses all that ask earlier. Who asks has waited all of that
 * time; its last word from the leader need not have come later than this one's. */
static void forget_silent_leader(struct raft_backend *b)
{
    struct raft *r = raft_of(b);
    uint64_t now = b->conf.clock.now(b->conf.clock.arg);
    uint64_t patience = b->conf.election_timeout_ms - b->conf.election_timeout_ms / 10;
    if (r->state == RAFT_FOLLOWER && now >= r->election_timer_start + patience)
        r->follower_state.current_leader.id = 0;
}

/* A log that does not reach to where the group began lacks what was agreed on before: two voters
 * that both begin with nothing must not elect each other. */
static void take_vote(struct raft_backend *b, struct raft_message *m)
{
    if (m->request_vote.last_log_index < b->conf.base_index)
        return;
    forget_silent_leader(b);
    b->recv(&b->io, m);
}

static void hand_over(struct raft_backend *b, struct raft_message *m)
{
    switch (m->type) {
    case RAFT_REQUEST_VOTE:
        take_vote(b, m);
        break;
    case RAFT_APPEND_ENTRIES:
        take_append(b, m);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        take_append_result(b, m);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        take_install(b, m);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
    case RAFT_TIMEOUT_NOW:
    default:
        b->recv(&b->io, m);
        break;
    }
}

static int receive_message(struct raft_backend *b, size_t peer, const Skein__RaftMessage *wire,
                           struct err *err)
{
    struct raft_message m;
    int rv = raft_wire_decode(&b->wire, wire, peer + 1, &m, err);
    if (rv < 0)
        return rv;
    m.server_id = peer + 1;
    m.server_address = b->conf.voters[peer];
    hand_over(b, &m);
    return 0;
}

static int receive_bytes(struct raft_backend *b, size_t peer, const uint8_t *bytes, size_t len,
                         bool whole, struct err *err);

static void acknowledge_part(struct raft_backend *b, size_t peer)
{
    size_t len;
    struct parts_in *in = &b->peers[peer].in;
    _cleanup_(freep) uint8_t *ack = raft_wire_pack_part_ack(&b->wire, in->id, in->received, &len);
    transmit(b, peer, ack, len);
}

static int receive_part(struct raft_backend *b, size_t peer, const Skein__RaftPart *part,
                        struct err *err)
{
    struct parts_in *in = &b->peers[peer].in;
    bool whole = parts_add(in, part->id, part->total, part->offset, part->data.data, part->data.len,
                           RAFT_WIRE_MAX);
    if (part->id == in->id)
        acknowledge_part(b, peer);
    if (!whole)
        return 0;
    int rv = receive_bytes(b, peer, in->bytes, in->total, true, err);
    parts_in_reset(in);
    return rv;
}

static void finish_parts(struct raft_backend *b, size_t peer, int status)
{
    answer_later(b, TAKE_PTR(b->peers[peer].out_req), status);
}

static void receive_part_ack(struct raft_backend *b, size_t peer, const Skein__RaftPartAck *ack)
{
    uint64_t now = b->conf.clock.now(b->conf.clock.arg);
    if (parts_acked(&b->peers[peer].out, ack->id, ack->received, now)) {
        b->peers[peer].out_again = now + b->conf.election_timeout_ms;
        finish_parts(b, peer, 0);
    }
    send_parts(b, peer);
}

static void skein_raft_message_free(Skein__RaftMessage *m)
{
    skein__raft_message__free_unpacked(m, NULL);
}

DEFINE_CLEANUP(Skein__RaftMessage, skein_raft_message_free)

static int receive_bytes(struct raft_backend *b, size_t peer, const uint8_t *bytes, size_t len,
                         bool whole, struct err *err)
{
    _cleanup_(skein_raft_message_freep) Skein__RaftMessage *m = NULL;
    int rv = raft_wire_open(&b->wire, bytes, len, &m, err);
    if (rv < 0)
        return rv;
    if (!whole && m->kind_case == SKEIN__RAFT_MESSAGE__KIND_PART)
        return receive_part(b, peer, m->part, err);
    if (!whole && m->kind_case == SKEIN__RAFT_MESSAGE__KIND_PART_ACK) {
        receive_part_ack(b, peer, m->part_ack);
        return 0;
    }
    return receive_message(b, peer, m, err);
}

int raft_backend_receive(struct raft_backend *b, const char *from_host, const uint8_t *bytes,
                         size_t len, struct err *err)
{
    size_t peer = texts_index_n(b->conf.voters, b->conf.n_voters, from_host);
    int rv;
    if (peer == b->conf.n_voters || peer == b->conf.self)
        rv = err_set(err, ERR_DENIED,
                     "received a Raft message from %s, which is not one of the other voters",
                     from_host);
    else if (!b->started || b->closing || b->failure.code != ERR_OK)
        return err_set(err, ERR_IO, "Raft consensus has stopped on this host");
    else
        rv = receive_bytes(b, peer, bytes, len, false, err);
    b->refused += rv < 0;
    return rv;
}

/* ---- time and end ---- */

void raft_net_tick(struct raft_backend *b)
{
    uint64_t now = b->conf.clock.now(b->conf.clock.arg);
    for (size_t i = 0; i < b->conf.n_voters; i++) {
        if (parts_timeout(&b->peers[i].out, now, b->conf.election_timeout_ms))
            finish_parts(b, i, RAFT_NOCONNECTION);
        send_parts(b, i);
    }
}

void raft_net_close(struct raft_backend *b)
{
    for (size_t i = 0; i < b->conf.n_voters; i++) {
        parts_out_reset(&b->peers[i].out);
        finish_parts(b, i, RAFT_CANCELED);
        drop_parcel(b, &b->peers[i].promised, RAFT_CANCELED);
    }
}
