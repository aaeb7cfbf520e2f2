#include "agent/io/consensus/voter_groups_impl.h"

#include <string.h>

#include "proto/base/log.h"
#include "proto/codec.h"
#include "proto/raft.pb-c.h"

#define SAY_EVERY_MS 100 /* to whoever has to hear of the next group */
#define SAY_GROUPS 8     /* the newest; who is further behind asks */

void voter_groups_free(struct voter_groups *c)
{
    voter_history_free(c->lineage);
    free(c->cluster);
    free(c->self);
    free(c);
}

const struct voter_group *voter_groups_group(const struct voter_groups *c)
{
    return &c->group;
}

uint64_t voter_groups_store(const struct voter_groups *c)
{
    return c->store_id;
}

const Skein__VoterGroups *voter_groups_lineage(const struct voter_groups *c)
{
    return c->lineage;
}

bool voter_groups_votes(const struct voter_groups *c)
{
    return c->seated;
}

bool voter_groups_is_new(const struct voter_groups *c)
{
    return c->is_new;
}

bool voter_groups_is_vouched(const struct voter_groups *c)
{
    bool as_configured = !c->named && group_same(&c->group, &c->configured);
    return as_configured || (!c->named && voter_history_vouched(c->lineage, &c->group));
}

static void fail(void *arg, const struct err *err)
{
    struct voter_groups *c = arg;
    c->cb.on_fail(c->cb.arg, err);
}

static struct voter_history_judge judge_of(const struct voter_groups *c)
{
    return (struct voter_history_judge){.arg = c->cb.arg, .holds = c->cb.vouched};
}

/* ---- telling others ---- */

static void say_to(struct voter_groups *c, const char *to)
{
    Skein__RaftMessage m = SKEIN__RAFT_MESSAGE__INIT;
    size_t len;
    if (strcmp(to, c->self) == 0)
        return;
    uint64_t newest = c->lineage->groups[c->lineage->n_groups - 1]->number;
    Skein__VoterGroups *part =
        voter_history_since(c->lineage, newest > SAY_GROUPS ? newest - SAY_GROUPS : 0);
    _cleanup_(freep) uint8_t *groups = voter_history_pack(part, &len);
    voter_history_free(part);
    m.kind_case = SKEIN__RAFT_MESSAGE__KIND_ENDED;
    m.ended = (ProtobufCBinaryData){.data = groups, .len = len};
    _cleanup_(freep) uint8_t *packed = codec_pack(&m.base, &len);
    c->cb.send(c->cb.arg, to, packed, len);
}

static bool may_say(struct voter_groups *c)
{
    const struct raft_clock *clock = &c->seams.raft.clock;
    uint64_t now = clock->now(clock->arg);
    if (c->said_at != 0 && now - c->said_at < SAY_EVERY_MS)
        return false;
    c->said_at = now;
    return true;
}

/* Those who vote, and those who will. */
static void say_to_voters(struct voter_groups *c)
{
    struct voter_group newest;
    voter_history_newest(c->lineage, &newest);
    for (size_t i = 0; i < c->group.n; i++)
        say_to(c, c->group.voters[i].host);
    for (size_t i = 0; i < newest.n; i++)
        if (group_find(&c->group, newest.voters[i].host) == NULL)
            say_to(c, newest.voters[i].host);
}

/* ---- the end of a group ---- */

static void switched(void *arg);

/* The lineage's newest group is vouched for. */
static void leave_group(struct voter_groups *c)
{
    voter_history_newest(c->lineage, &c->next);
    c->named = false;
    c->voucher_renewed = false;
    c->switching = true;
    say_to_voters(c); /* whoever led before is heard no more: they need not find out by that */
    if (c->opening)
        return; /* its log reached to the end: closed when it is open */
    if (c->consensus == NULL) {
        switched(c);
        return;
    }
    if (!c->reached)
        c->cb.on_role(c->cb.arg, c->term, false, NULL);
    consensus_close(c->consensus, switched, c);
}

static void leave_if_vouched(struct voter_groups *c)
{
    struct voter_group newest;
    voter_history_newest(c->lineage, &newest);
    if (voter_history_vouched(c->lineage, newest.number == 1 ? &newest : &c->group))
        leave_group(c);
}

void voter_groups_vouch(struct voter_groups *c)
{
    struct voter_group newest;
    struct err err = {0};
    uint8_t digest[HASH_SIZE], *document = NULL;
    size_t len = 0;
    if (voter_history_has_voucher(c->lineage, c->self))
        return;
    voter_history_newest(c->lineage, &newest);
    group_digest(&newest, digest);
    if (c->cb.vouch(c->cb.arg, digest, &document, &len, &err) < 0) {
        log_err(&err, "cannot sign this host's confirmation of the new voter set (group %llu)",
                (unsigned long long)newest.number);
        return;
    }
    voter_history_vouch(c->lineage, c->self, document, len);
    free(document);
}

void voter_groups_renew_voucher(struct voter_groups *c)
{
    const struct voter_history_judge judge = judge_of(c);
    struct err err = {0};
    uint8_t digest[HASH_SIZE];
    _cleanup_(freep) uint8_t *document = NULL;
    size_t len = 0;
    if (!c->conf.replaces || !c->seated || c->named || c->switching || c->closing)
        return;
    group_digest(&c->group, digest);
    if (voter_history_is_stale(c->lineage, c->self, &judge) &&
        c->cb.vouch(c->cb.arg, digest, &document, &len, &err) == 0 &&
        judge.holds(judge.arg, digest, c->self, document, len)) {
        voter_history_replace(c->lineage, c->self, document, len);
        c->voucher_renewed = true;
        if (voter_groups_keep(c, NULL, &err) < 0) {
            fail(c, &err);
            return;
        }
        c->cb.on_group(c->cb.arg, c);
    }
    /* Repeated, because a voter may be down, or may not know of the revocation yet. */
    if (c->voucher_renewed)
        say_to_voters(c);
}

/* The group ends with this entry, but goes on until enough know it that others believe them: a
 * leader tells the rest that it is agreed on, or the next leader does. */
static void applied(void *arg, uint64_t index, uint64_t term, const void *bytes, size_t len)
{
    struct voter_groups *c = arg;
    if (c->switching || c->reached)
        return; /* behind the group's last entry, or given up */
    c->applied = index;
    if (!c->cb.on_apply(c->cb.arg, index, term, bytes, len, &c->next))
        return;
    c->reached = c->named = true;
    c->cb.on_role(c->cb.arg, c->term, false, NULL);
    voter_history_add(c->lineage, &c->next);
    voter_groups_vouch(c);
    say_to_voters(c);
    leave_if_vouched(c);
}

static void role(void *arg, uint64_t term, bool is_leader, const char *leader)
{
    struct voter_groups *c = arg;
    if (c->switching || c->closing)
        return;
    c->term = MAX(c->term, term);
    c->leads = is_leader;
    if (!c->reached)
        c->cb.on_role(c->cb.arg, term, is_leader, leader);
}

/* None of a state beyond which the group has ended: a laggard would not see the end. */
static int snapshot(void *arg, void **ret_bytes, size_t *ret_len, struct err *err)
{
    struct voter_groups *c = arg;
    if (c->switching || c->reached)
        return err_set(err, ERR_UNAVAILABLE, "this voter group has been replaced");
    return c->cb.snapshot(c->cb.arg, ret_bytes, ret_len, err);
}

static bool start_snapshot(void *arg, consensus_snapshot_cb *done, void *done_arg)
{
    struct voter_groups *c = arg;
    return !c->switching && !c->reached && c->cb.start_snapshot != NULL &&
           c->cb.start_snapshot(c->cb.arg, done, done_arg);
}

static int restore(void *arg, uint64_t index, const void *bytes, size_t len, struct err *err)
{
    struct voter_groups *c = arg;
    if (c->switching || c->reached)
        return 0;
    int rc = c->cb.restore(c->cb.arg, index, bytes, len, err);
    if (rc >= 0)
        c->applied = index;
    return rc;
}

static int send_on(void *arg, const char *host, const uint8_t *bytes, size_t len)
{
    struct voter_groups *c = arg;
    return c->cb.send(c->cb.arg, host, bytes, len);
}

/* ---- a group's beginning ---- */

int voter_groups_open_group(struct voter_groups *c, struct err *err)
{
    const char *voters[GROUP_VOTERS_MAX];
    uint8_t digest[HASH_SIZE];
    for (size_t i = 0; i < c->group.n; i++)
        voters[i] = c->group.voters[i].host;
    group_digest(&c->group, digest);
    struct consensus_conf conf = {.cluster = c->cluster,
                                  .voters = voters,
                                  .n_voters = c->group.n,
                                  .self = c->self,
                                  .group = c->group.number > 1 ? digest : NULL,
                                  .base_index = c->group.index,
                                  .eager = c->leads,
                                  .election_timeout_ms = c->conf.election_timeout_ms,
                                  .heartbeat_ms = c->conf.heartbeat_ms,
                                  .snapshot_threshold = c->conf.snapshot_threshold,
                                  .snapshot_trailing = c->conf.snapshot_trailing};
    struct consensus_callbacks cb = {.arg = c,
                                     .send = send_on,
                                     .on_apply = applied,
                                     .on_role = role,
                                     .snapshot = snapshot,
                                     .start_snapshot = start_snapshot,
                                     .restore = restore,
                                     .on_fail = fail};
    c->opening = true;
    int rc = c->loop != NULL ? consensus_open(&conf, c->store, c->loop, &cb, &c->consensus, err)
                             : consensus_open_over(&conf, &c->seams.raft, &cb, &c->consensus, err);
    c->opening = false;
    if (rc >= 0 && c->switching)
        consensus_close(c->consensus, switched, c);
    return rc;
}

/* What is committed for certain, as whoever names the next group knows, is applied here too, if it
 * is here. */
static void replay(struct voter_groups *c, const struct store_raft_state *log)
{
    bool here = false;
    for (size_t i = 0; i < log->n_entries; i++)
        here |= log->entries[i].index == c->next.index && log->entries[i].term == c->next.term;
    for (size_t i = 0; here && !c->reached && i < log->n_entries; i++) {
        const struct store_raft_entry *e = &log->entries[i];
        struct voter_group next;
        if (e->index <= c->applied || e->index > c->next.index || e->type != RAFT_COMMAND)
            continue;
        c->applied = e->index;
        c->reached = c->cb.on_apply(c->cb.arg, e->index, e->term, e->data, e->len, &next);
    }
}

/* The log of the new group: of who saw the old one's end, the state as of then; of another, what it
 * has that is committed, if anything. */
static int write_log(struct voter_groups *c, struct store_batch *b,
                     const struct store_raft_state *log, struct err *err)
{
    const char *voters[GROUP_VOTERS_MAX];
    struct raft_configuration configuration;
    struct raft_buffer encoded = {0};
    const struct store_raft_snapshot *s = &log->snapshot;
    uint64_t term = MAX(MAX(log->term, s->term), MAX(c->next.term, (uint64_t)1));
    for (size_t i = 0; i < c->next.n; i++)
        voters[i] = c->next.voters[i].host;
    _cleanup_(freep) void *image = NULL;
    size_t len = 0;
    int rc = raft_voters_encode(voters, c->next.n, &configuration, &encoded, err);
    if (rc >= 0 && c->reached)
        rc = c->cb.snapshot(c->cb.arg, &image, &len, err);
    if (rc >= 0) {
        store_raft_truncate(b, 1);
        store_raft_set(b, term, 0);
        if (c->reached)
            store_raft_snapshot_put(b, c->next.index, c->next.term, encoded.base, encoded.len,
                                    image, len, c->next.index + 1);
        else if (s->index > 0)
            store_raft_snapshot_put(b, s->index, s->term, encoded.base, encoded.len, s->data,
                                    s->len, s->index + 1);
        else
            store_raft_append(b, 1, 1, RAFT_CHANGE, encoded.base, encoded.len);
    }
    raft_configuration_close(&configuration);
    raft_free(encoded.base);
    return rc;
}

static int write_group(struct voter_groups *c, struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    struct store_raft_state log = {0};
    bool voted = c->seated, follows = c->next.number == c->group.number + 1;
    int rc = disk->load(disk->arg, &log, err);
    if (rc < 0)
        return rc;
    if (voted)
        replay(c, &log);
    struct store_batch *b = store_batch_new();
    c->seated = group_has(&c->next, c->self, c->store_id, voted && follows);
    if (c->next.number > 1 && c->seated) /* the first one's log begins as it always did */
        rc = write_log(c, b, &log, err);
    store_raft_state_done(&log);
    if (rc < 0) {
        store_batch_free(b);
        return rc;
    }
    return voter_groups_keep(c, b, err);
}

static void close_further(struct voter_groups *c)
{
    void (*closed)(void *arg) = c->closed;
    void *arg = c->closed_arg;
    voter_groups_free(c);
    if (closed != NULL)
        closed(arg);
}

static void begin_group(struct voter_groups *c)
{
    struct err err;
    bool first = c->next.number == 1 && strcmp(c->next.voters[0].host, c->self) == 0;
    int rc = write_group(c, &err);
    if (rc >= 0) {
        c->group = c->next;
        c->is_new = c->switching = c->reached = false;
        c->leads = c->leads || first; /* somebody has to */
        if (c->seated)
            voter_groups_vouch(c);
        c->cb.on_group(c->cb.arg, c);
        if (!c->closing && c->seated)
            rc = voter_groups_open_group(c, &err);
    }
    if (rc < 0) {
        err_wrap(&err, "cannot start voter group %llu", (unsigned long long)c->next.number);
        fail(c, &err);
    }
}

static void finish_close(struct voter_groups *c)
{
    if (c->consensus == NULL)
        close_further(c);
    else if (!c->switching) /* else it is being closed already */
        consensus_close(c->consensus, switched, c);
}

static void switched(void *arg)
{
    struct voter_groups *c = arg;
    c->consensus = NULL;
    c->busy = true;
    if (!c->closing)
        begin_group(c);
    c->busy = false;
    if (c->closing)
        finish_close(c);
}

/* ---- what others know ---- */

/* Is this how all might begin, with this store of this host? */
static bool may_begin_with(const struct voter_groups *c, const struct voter_group *first)
{
    bool same = first->number == 1 && first->n == c->configured.n &&
                group_has(first, c->self, c->store_id, false);
    for (size_t i = 0; same && i < first->n; i++)
        same = first->voters[i].store != 0 &&
               strcmp(first->voters[i].host, c->configured.voters[i].host) == 0;
    return same;
}

/* Once for this store: all others would have to say the same. It is on the disk before it is said.
 */
static void begin_with(struct voter_groups *c, const Skein__VoterGroups *said)
{
    struct voter_group first;
    struct err err;
    if (group_read(said->groups[0], &first, &err) < 0 || !may_begin_with(c, &first))
        return;
    voter_history_free(c->lineage);
    c->lineage = voter_history_new(&first);
    c->named = true;
    voter_groups_vouch(c);
    if (voter_groups_keep(c, NULL, &err) < 0)
        fail(c, &err);
    else
        c->cb.on_group(c->cb.arg, c);
}

void voter_groups_begin_anew(struct voter_groups *c)
{
    struct err err;
    if (!c->is_new || !c->named || c->closing)
        return;
    voter_history_free(c->lineage);
    c->lineage = voter_history_new(&c->configured);
    c->named = false;
    if (voter_groups_renumber(c, &err) < 0)
        fail(c, &err);
    else
        c->cb.on_group(c->cb.arg, c);
}

/* A host that has nothing but its configuration; or one that voted when it stopped, learned since
 * that it does not any more, and whose configuration was given other voters: those that it followed
 * to may be gone, and never vouch for who came after them (skein recover). */
static bool take_root(struct voter_groups *c, const Skein__VoterGroups *said)
{
    const struct voter_history_judge judge = judge_of(c);
    bool alone = c->consensus == NULL &&
                 (group_same(&c->group, &c->configured) || (c->reconfigured && !c->seated));
    Skein__VoterGroups *root = alone ? voter_history_root(&c->configured, said, &judge) : NULL;
    if (root == NULL)
        return false;
    voter_history_free(c->lineage);
    c->lineage = root;
    c->reconfigured = false;
    return true;
}

void voter_groups_hear(struct voter_groups *c, const Skein__VoterGroups *said)
{
    const struct voter_history_judge judge = judge_of(c);
    struct err err;
    if (!c->conf.replaces || c->switching || c->closing)
        return;
    if (take_root(c, said)) {
        leave_group(c);
        return;
    }
    if (c->is_new && !c->named)
        begin_with(c, said);
    bool more = voter_history_merge(c->lineage, said, &judge);
    if (c->named)
        leave_if_vouched(c);
    else if (voter_history_follow(c->lineage, said, &judge) > 0)
        leave_group(c);
    else if (more && voter_groups_keep(c, NULL, &err) < 0)
        fail(c, &err);
    else if (more)
        c->cb.on_group(c->cb.arg, c);
}

/* ---- messages ---- */

/* Which group is it of? libraft's border packs it first. */
static bool group_of(const uint8_t *bytes, size_t len, uint64_t *ret)
{
    if (len < 9 || bytes[0] != (1 << 3 | 1))
        return false;
    *ret = 0;
    for (size_t i = 0; i < 8; i++)
        *ret |= (uint64_t)bytes[1 + i] << 8 * i;
    return true;
}

static int hear_ended(struct voter_groups *c, const char *from, const uint8_t *bytes, size_t len,
                      struct err *err)
{
    Skein__VoterGroups *said = NULL;
    if (!c->conf.replaces)
        return err_set(err, ERR_UNSUPPORTED, "the voter set is fixed by this host's configuration");
    Skein__RaftMessage *m = skein__raft_message__unpack(NULL, len, bytes);
    int rc = m != NULL && m->kind_case == SKEIN__RAFT_MESSAGE__KIND_ENDED
                 ? voter_history_unpack(m->ended.data, m->ended.len, &said, err)
                 : err_set(err, ERR_INVALID, "raft message does not belong to a known voter group");
    skein__raft_message__free_unpacked(m, NULL);
    if (rc < 0)
        return rc;
    if (said->groups[said->n_groups - 1]->number < c->group.number && may_say(c))
        say_to(c, from);
    voter_groups_hear(c, said);
    voter_history_free(said);
    return 0;
}

int voter_groups_receive(struct voter_groups *c, const char *from_host, const uint8_t *bytes,
                         size_t len, struct err *err)
{
    uint64_t group;
    if (!group_of(bytes, len, &group))
        return err_set(err, ERR_INVALID, "raft message of %zu bytes is malformed", len);
    if (group == 0)
        return hear_ended(c, from_host, bytes, len, err);
    if (c->switching || c->is_new)
        return 0;
    if (c->consensus == NULL || group != consensus_group(c->consensus)) {
        if (may_say(c))
            say_to(c, from_host);
        return 0;
    }
    if (c->named && may_say(c))
        say_to_voters(c); /* again: what was said first may be lost */
    return consensus_receive(c->consensus, from_host, bytes, len, err);
}

/* ---- what the caller asks ---- */

struct asked {
    struct voter_groups *c;
    consensus_done_cb cb;
    void *arg;
};

/* What stands behind the group's last entry does not count. */
static void answered(void *arg, uint64_t index, const struct err *err)
{
    _cleanup_(freep) struct asked *q = arg;
    struct err ended;
    if (err == NULL && q->c->reached && index > q->c->next.index) {
        err_set(&ended, ERR_NOT_LEADER,
                "the voter group was replaced before the log entry took effect");
        err = &ended;
    }
    q->cb(q->arg, index, err);
}

static int check_votes(const struct voter_groups *c, struct err *err)
{
    if (c->consensus != NULL && !c->switching && !c->reached && !c->closing)
        return 0;
    return err_set(err, ERR_NOT_LEADER,
                   c->switching || c->reached ? "the voter set is changing" : "%s is not a voter",
                   c->self);
}

int voter_groups_propose(struct voter_groups *c, const void *bytes, size_t len,
                         consensus_done_cb cb, void *arg, struct err *err)
{
    int rc = check_votes(c, err);
    if (rc < 0)
        return rc;
    if (cb == NULL)
        return consensus_propose(c->consensus, bytes, len, NULL, NULL, err);
    struct asked *q = xcalloc(1, sizeof *q);
    *q = (struct asked){.c = c, .cb = cb, .arg = arg};
    rc = consensus_propose(c->consensus, bytes, len, answered, q, err);
    if (rc < 0)
        free(q);
    return rc;
}

int voter_groups_transfer(struct voter_groups *c, const char *host, struct err *err)
{
    int rc = check_votes(c, err);
    return rc < 0 ? rc : consensus_transfer(c->consensus, host, err);
}

void voter_groups_status(const struct voter_groups *c, struct consensus_status *ret)
{
    *ret = (struct consensus_status){0};
    if (c->consensus != NULL)
        consensus_status(c->consensus, ret);
    if (c->switching || c->reached)
        ret->leader = false;
}

void voter_groups_tick(struct voter_groups *c)
{
    if (c->consensus != NULL)
        consensus_tick(c->consensus);
}

void voter_groups_close(struct voter_groups *c, void (*closed)(void *arg), void *arg)
{
    c->closed = closed;
    c->closed_arg = arg;
    c->closing = true;
    if (!c->busy)
        finish_close(c);
}
