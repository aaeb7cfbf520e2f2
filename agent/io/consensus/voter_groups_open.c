/* Opening a council, and what it has on the disk: this store's number, the groups that are known,
 * and what was configured. */
#include "agent/io/consensus/voter_groups_impl.h"
#include "proto/codec.h"

#include <string.h>

static void put_number(struct voter_groups *c, struct store_batch *b)
{
    const struct raft_clock *clock = &c->seams.raft.clock;
    c->store_id = 1 + clock->random(clock->arg, (uint64_t)1 << 62);
    store_kv_put(b, VOTER_GROUPS_KEY_STORE, &c->store_id, sizeof c->store_id);
}

/* This store's number; a store that has none is given one. */
static int read_store(struct voter_groups *c, struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    _cleanup_(freep) void *value = NULL;
    size_t len = 0;
    int rc = c->seams.kv_get(disk->arg, VOTER_GROUPS_KEY_STORE, &value, &len, err);
    if (rc >= 0 && len != sizeof c->store_id)
        return err_set(err, ERR_IO, "the stored Raft store ID is damaged");
    if (rc >= 0)
        memcpy(&c->store_id, value, len);
    if (rc != -ERR_NOT_FOUND)
        return rc;
    struct store_batch *b = store_batch_new();
    put_number(c, b);
    return disk->submit_wait(disk->arg, b, err);
}

int voter_groups_keep(struct voter_groups *c, struct store_batch *b, struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    size_t len;
    CODEC_SET(c->lineage, seated, c->seated);
    _cleanup_(freep) uint8_t *bytes = voter_history_pack(c->lineage, &len);
    if (b == NULL)
        b = store_batch_new();
    store_kv_put(b, VOTER_GROUPS_KEY_GROUP, bytes, len);
    return disk->submit_wait(disk->arg, b, err);
}

int voter_groups_renumber(struct voter_groups *c, struct err *err)
{
    struct store_batch *b = store_batch_new();
    put_number(c, b);
    return voter_groups_keep(c, b, err);
}

/* Noted; and in the same write the groups are forgotten that the old configuration led to, else
 * they were back with the next start. */
static int note_configured(struct voter_groups *c, const uint8_t digest[HASH_SIZE], bool forget,
                           struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    struct store_batch *b = store_batch_new();
    store_kv_put(b, VOTER_GROUPS_KEY_CONFIGURED, digest, HASH_SIZE);
    if (forget)
        store_kv_delete(b, VOTER_GROUPS_KEY_GROUP);
    return disk->submit_wait(disk->arg, b, err);
}

static int read_lineage(struct voter_groups *c, struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    _cleanup_(freep) void *value = NULL;
    size_t len = 0;
    int rc = c->seams.kv_get(disk->arg, VOTER_GROUPS_KEY_GROUP, &value, &len, err);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    if ((rc = voter_history_unpack(value, len, &c->lineage, err)) < 0)
        return rc;
    voter_history_newest(c->lineage, &c->group);
    c->seated = c->lineage->has_seated ? c->lineage->seated /* else of the version before */
                                       : group_has(&c->group, c->self, c->store_id, true);
    return 0;
}

/* The groups that are known, if any. A host that does not vote and whose configuration was given
 * other voters begins with those: the ones that it knew may be gone (skein recover). */
static int read_chain(struct voter_groups *c, struct err *err)
{
    uint8_t digest[HASH_SIZE];
    _cleanup_(freep) void *last = NULL; /* digest of the configuration at the last start */
    size_t len = 0;
    int rc = read_lineage(c, err);
    if (rc < 0)
        return rc;
    group_digest(&c->configured, digest);
    rc = c->seams.kv_get(c->seams.raft.disk.arg, VOTER_GROUPS_KEY_CONFIGURED, &last, &len, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    bool noted = rc >= 0 && len == HASH_SIZE && memcmp(last, digest, len) == 0;
    bool changed = rc >= 0 && !noted;
    bool forget = c->lineage != NULL && changed && !c->seated;
    if (!noted && (rc = note_configured(c, digest, forget, err)) < 0)
        return rc;
    c->reconfigured = c->lineage != NULL && changed && c->seated;
    if (forget) {
        voter_history_free(c->lineage);
        c->lineage = NULL;
    }
    return 0;
}

static int look_for_log(struct voter_groups *c, bool *ret, struct err *err)
{
    const struct raft_disk *disk = &c->seams.raft.disk;
    struct store_raft_state log = {0};
    int rc = disk->load(disk->arg, &log, err);
    if (rc < 0)
        return rc;
    *ret = log.term != 0 || log.n_entries > 0 || log.snapshot.index != 0;
    store_raft_state_done(&log);
    return 0;
}

/* Where voters are replaced, one that has no log yet begins only together with all others. */
static int read_group(struct voter_groups *c, struct err *err)
{
    bool has_log = false;
    int rc = group_first(c->conf.first, c->conf.n_first, &c->configured, err);
    if (rc < 0 || (rc = read_chain(c, err)) < 0 || (rc = look_for_log(c, &has_log, err)) < 0)
        return rc;
    bool is_one = group_find(&c->configured, c->self) != NULL;
    if (c->lineage != NULL && c->group.number == 1 && !c->seated && !has_log &&
        group_has(&c->group, c->self, c->store_id, false)) {
        c->is_new = c->named = true; /* it had begun to */
        c->group = c->configured;
    }
    if (c->lineage != NULL)
        return 0;
    c->group = c->configured;
    c->lineage = voter_history_new(&c->group);
    c->is_new = c->conf.replaces && is_one && !has_log;
    c->seated = is_one && !c->is_new;
    return 0;
}

/* Creates the voter groups. `store` and `loop` are NULL if the test hooks (seams) replace them. */
static int open_council(const struct voter_groups_conf *conf,
                        const struct voter_groups_seams *seams, struct store *store,
                        uv_loop_t *loop, const struct voter_groups_callbacks *cb,
                        struct voter_groups **ret, struct err *err)
{
    _cleanup_(voter_groups_freep) struct voter_groups *c = xcalloc(1, sizeof *c);
    c->conf = *conf;
    c->cb = *cb;
    c->cluster = xstrdup(conf->cluster);
    c->self = xstrdup(conf->self);
    c->seams = *seams;
    c->store = store;
    c->loop = loop;
    int rc;
    if ((rc = read_store(c, err)) < 0 || (rc = read_group(c, err)) < 0)
        return rc;
    if (c->seated && !group_same(&c->group, &c->configured)) /* after skein recover */
        voter_groups_vouch(c);
    c->cb.on_group(c->cb.arg, c);
    if (c->seated && (rc = voter_groups_open_group(c, err)) < 0)
        return rc;
    *ret = TAKE_PTR(c);
    return 0;
}

int voter_groups_open_over(const struct voter_groups_conf *conf,
                           const struct voter_groups_seams *seams,
                           const struct voter_groups_callbacks *cb, struct voter_groups **ret,
                           struct err *err)
{
    return open_council(conf, seams, NULL, NULL, cb, ret, err);
}

static int store_kv(void *arg, const char *key, void **ret_value, size_t *ret_len, struct err *err)
{
    return store_kv_get(arg, key, ret_value, ret_len, err);
}

int voter_groups_open(const struct voter_groups_conf *conf, struct store *store, uv_loop_t *loop,
                      const struct voter_groups_callbacks *cb, struct voter_groups **ret,
                      struct err *err)
{
    const struct voter_groups_seams seams = {consensus_store_seams(store), store_kv};
    return open_council(conf, &seams, store, loop, cb, ret, err);
}
