#include "agent/io/archive/archive.h"

#include "proto/base/log.h"

/* By this time after a slot's end, the other hosts' measurements have normally arrived. */
#define SETTLE_SECONDS 90
#define PRUNE_EVERY_SECONDS 3600

/* ---- writing ---- */

static int64_t slot_in_tier(struct archive_address at, unsigned tier)
{
    return at.slot * archive_step_seconds(at.tier) / archive_step_seconds(tier);
}

void archive_store_block(struct archive *archive, struct archive_address at, const struct buf *rows)
{
    _cleanup_(buf_done) struct buf stored = {0};
    if (rows->len == 0)
        return;
    archive_db_get_block(archive->db, at, &stored);
    if (!archive_block_merge(&stored, rows))
        return;
    archive_db_put_block(archive->db, at, &stored);
    for (unsigned tier = at.tier + 1; tier < ARCHIVE_TIERS; tier++) {
        const struct archive_address coarser = {tier, at.shard, slot_in_tier(at, tier)};
        archive_db_set_outdated(archive->db, coarser, true);
    }
}

static void store_running_minute(struct archive *archive)
{
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++) {
        const struct archive_address at = {TIER_MINUTE, shard, archive->minute};
        archive_store_block(archive, at, &archive->running[shard]);
        buf_done(&archive->running[shard]);
        archive->running[shard] = (struct buf){0};
    }
}

void archive_record(struct archive *archive, struct archive_sample *sample, int64_t from,
                    int64_t until)
{
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++)
        archive_block_sort(&sample->shards[shard]);
    while (from < until) {
        int64_t minute = from / 60, end = MIN(until, (minute + 1) * 60);
        if (minute != archive->minute)
            store_running_minute(archive);
        archive->minute = minute;
        for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++)
            archive_block_add(&archive->running[shard], &sample->shards[shard], end - from);
        from = end;
    }
}

/* ---- reading ---- */

/* Fills the empty `rows`. If the stored block is outdated, the finer tiers complete it. */
static void read_block(struct archive *archive, struct archive_address at, const char *key,
                       struct buf *rows)
{
    const struct archive_address running = {TIER_MINUTE, at.shard, archive->minute};
    bool is_running = slot_in_tier(running, at.tier) == at.slot;
    _cleanup_(buf_done) struct buf newer = {0};
    archive_db_get_block(archive->db, at, rows);
    if (at.tier == TIER_MINUTE) {
        if (is_running)
            buf_add(&newer, archive->running[at.shard].data, archive->running[at.shard].len);
    } else if (is_running || archive_db_is_outdated(archive->db, at)) {
        struct archive_address finer = {at.tier - 1, at.shard, slot_in_tier(at, at.tier - 1)};
        for (; slot_in_tier(finer, at.tier) == at.slot; finer.slot++) {
            _cleanup_(buf_done) struct buf part = {0};
            read_block(archive, finer, key, &part);
            archive_block_add(&newer, &part, 1);
        }
    }
    if (key != NULL) {
        archive_block_filter(rows, key);
        archive_block_filter(&newer, key);
    }
    archive_block_merge(rows, &newer);
}

void archive_scan(struct archive *archive, const struct archive_range *range, unsigned shard,
                  const char *key, archive_row_visitor *visit, void *arg)
{
    _cleanup_(buf_done) struct buf rows = {0};
    for (int64_t i = 0; i < range->count; i++) {
        const struct archive_address at = {range->tier, shard, range->first + i};
        struct archive_row row;
        rows.len = 0;
        read_block(archive, at, key, &rows);
        for (size_t offset = 0; archive_block_next(&rows, &offset, &row);)
            visit(arg, i, &row);
    }
}

/* ---- maintenance ---- */

static void update_tier(struct archive *archive, unsigned tier, int64_t now)
{
    int64_t unsettled = (now - SETTLE_SECONDS) / archive_step_seconds(tier);
    struct archive_address at;
    while (archive_db_find_outdated(archive->db, tier, unsettled, &at)) {
        _cleanup_(buf_done) struct buf rows = {0};
        read_block(archive, at, NULL, &rows);
        archive_store_block(archive, at, &rows);
        archive_db_set_outdated(archive->db, at, false);
    }
}

int archive_maintain(struct archive *archive, int64_t now, msec wall, struct err *err)
{
    for (unsigned tier = TIER_MINUTE + 1; tier < ARCHIVE_TIERS; tier++)
        update_tier(archive, tier, now);
    if (llabs(now - archive->pruned_at) >= PRUNE_EVERY_SECONDS) {
        archive->pruned_at = now;
        archive_db_prune_blocks(archive->db);
        archive_db_prune_events(archive->db, wall);
    }
    return archive_db_commit(archive->db, err);
}

struct archive *archive_new(const char *state_dir)
{
    _cleanup_(freep) char *path = xasprintf("%s/" ARCHIVE_FILE, state_dir);
    struct archive *archive = xcalloc(1, sizeof *archive);
    archive->db = archive_db_new(path);
    return archive;
}

void archive_free(struct archive *archive)
{
    struct err err = {0};
    store_running_minute(archive);
    if (archive_db_commit(archive->db, &err) < 0)
        log_warn("cannot store the latest measurements: %s", err.msg);
    archive_db_free(archive->db);
    free(archive);
}

/* ---- replication ---- */

static char *position_name(const char *peer)
{
    return xasprintf("peer %s", peer);
}

int64_t archive_get_peer_position(struct archive *archive, const char *peer)
{
    _cleanup_(freep) char *name = position_name(peer);
    return archive_db_get_number(archive->db, name);
}

static void store_received_block(struct archive *archive, const Skein__ArchiveBlock *block)
{
    const struct buf rows = {.data = (char *)block->rows.data, .len = block->rows.len};
    const struct archive_address at = {block->tier, block->shard, block->slot};
    if (at.tier < ARCHIVE_TIERS && at.shard < ARCHIVE_SHARDS && at.slot >= 0 &&
        at.slot < TIME_MAX / 1000 / archive_step_seconds(at.tier) && archive_block_is_valid(&rows))
        archive_store_block(archive, at, &rows);
}

bool archive_apply_changes(struct archive *archive, const char *peer,
                           const Skein__ArchiveSync *changes)
{
    _cleanup_(freep) char *name = position_name(peer);
    if (changes->after != archive_db_get_number(archive->db, name))
        return false;
    for (size_t i = 0; i < changes->n_blocks; i++)
        store_received_block(archive, changes->blocks[i]);
    for (size_t i = 0; i < changes->n_events; i++)
        archive_db_put_received_event(archive->db, changes->events[i]);
    archive_db_set_number(archive->db, name, changes->last);
    return true;
}
