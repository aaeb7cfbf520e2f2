#include "planner/core/model/migration.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/model/defects.h"
#include "proto/base/endpoint.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static const char *const modes[] = {

#define X(name, text) [MIGRATE_##name] = (text),
    MIGRATE_MODES(X)
#undef X
};

static const char *const storages[] = {

#define X(name, text) [MIGRATE_STORAGE_##name] = (text),
    MIGRATE_STORAGES(X)
#undef X
};

static const char *const features[] = {

#define X(name, text) [MIGRATION_##name] = (text),
    MIGRATION_FEATURES(X)
#undef X
};

static const char no_memory[] = "an offline migration does not transfer memory";
static const char no_move[] = "moving a disk to another pool does not transfer memory";
static const char one_disk[] = "moving a disk to another pool always copies the whole disk";
static const char no_prepared_memory[] = "preparing a copy does not transfer memory";
static const char all_disks[] = "preparing a copy always reads all local disks";
static const char no_multifd[] = "QEMU does not support post-copy over parallel connections";
static const char no_rdma[] = "QEMU supports only plain pre-copy on one connection over RDMA";
static const char tcp_only[] = "QEMU copies disks over TCP only";
static const char no_mirror[] = "a network failure after the switch to post-copy would leave disks "
                                "and memory on different hosts";

/* Pairs of migration features that cannot be combined. Two different modes also conflict. */
static const struct {
    enum migration_feature a, b;
    const char *why;
} conflicts[] = {
    {MIGRATION_STORAGE, MIGRATION_AUTO_CONVERGE, no_move},
    {MIGRATION_STORAGE, MIGRATION_XBZRLE, no_move},
    {MIGRATION_STORAGE, MIGRATION_PARALLEL, no_move},
    {MIGRATION_STORAGE, MIGRATION_STORAGE_ALL, one_disk},
    {MIGRATION_STORAGE, MIGRATION_STORAGE_INCREMENTAL, one_disk},
    {MIGRATION_PREPARE, MIGRATION_AUTO_CONVERGE, no_prepared_memory},
    {MIGRATION_PREPARE, MIGRATION_XBZRLE, no_prepared_memory},
    {MIGRATION_PREPARE, MIGRATION_PARALLEL, no_prepared_memory},
    {MIGRATION_PREPARE, MIGRATION_ZSTD, no_prepared_memory},
    {MIGRATION_PREPARE, MIGRATION_RDMA, no_prepared_memory},
    {MIGRATION_PREPARE, MIGRATION_STORAGE_ALL, all_disks},
    {MIGRATION_PREPARE, MIGRATION_STORAGE_INCREMENTAL, all_disks},
    {MIGRATION_POSTCOPY, MIGRATION_PARALLEL, no_multifd},
    {MIGRATION_POSTCOPY_AFTER_PRECOPY, MIGRATION_PARALLEL, no_multifd},
    {MIGRATION_POSTCOPY, MIGRATION_STORAGE_ALL, no_mirror},
    {MIGRATION_POSTCOPY, MIGRATION_STORAGE_INCREMENTAL, no_mirror},
    {MIGRATION_POSTCOPY_AFTER_PRECOPY, MIGRATION_STORAGE_ALL, no_mirror},
    {MIGRATION_POSTCOPY_AFTER_PRECOPY, MIGRATION_STORAGE_INCREMENTAL, no_mirror},
    {MIGRATION_POSTCOPY_AFTER_PRECOPY, MIGRATION_AUTO_CONVERGE,
     "the switch to post-copy happens before the guest would be throttled"},
    {MIGRATION_POSTCOPY_AFTER_PRECOPY, MIGRATION_XBZRLE,
     "the switch to post-copy happens before any page is sent a second time"},
    {MIGRATION_OFFLINE, MIGRATION_AUTO_CONVERGE, no_memory},
    {MIGRATION_OFFLINE, MIGRATION_XBZRLE, no_memory},
    {MIGRATION_OFFLINE, MIGRATION_PARALLEL, no_memory},
    {MIGRATION_OFFLINE, MIGRATION_STORAGE_INCREMENTAL,
     "an offline migration copies the files as they are, and reuses identical backing files"},
    {MIGRATION_XBZRLE, MIGRATION_PARALLEL,
     "QEMU does not support xbzrle compression over parallel connections"},
    {MIGRATION_ZSTD, MIGRATION_XBZRLE, "a migration can use only one compression method"},
    {MIGRATION_ZSTD, MIGRATION_POSTCOPY, no_multifd},
    {MIGRATION_ZSTD, MIGRATION_POSTCOPY_AFTER_PRECOPY, no_multifd},
    {MIGRATION_ZSTD, MIGRATION_OFFLINE, no_memory},
    {MIGRATION_ZSTD, MIGRATION_STORAGE, no_move},
    {MIGRATION_RDMA, MIGRATION_POSTCOPY, no_rdma},
    {MIGRATION_RDMA, MIGRATION_POSTCOPY_AFTER_PRECOPY, no_rdma},
    {MIGRATION_RDMA, MIGRATION_XBZRLE, no_rdma},
    {MIGRATION_RDMA, MIGRATION_PARALLEL, no_rdma},
    {MIGRATION_RDMA, MIGRATION_ZSTD, no_rdma},
    {MIGRATION_RDMA, MIGRATION_OFFLINE, no_memory},
    {MIGRATION_RDMA, MIGRATION_STORAGE, no_move},
    {MIGRATION_RDMA, MIGRATION_STORAGE_ALL, tcp_only},
    {MIGRATION_RDMA, MIGRATION_STORAGE_INCREMENTAL, tcp_only},
    {MIGRATION_STORAGE_ALL, MIGRATION_STORAGE_INCREMENTAL,
     "a disk is copied either whole or incrementally"},
};

const char *migrate_mode_name(enum migrate_mode mode)
{
    REQUIRE(mode < MIGRATE_MODE_COUNT);
    return modes[mode];
}

const char *migrate_storage_name(enum migrate_storage storage)
{
    REQUIRE(storage < MIGRATE_STORAGE_COUNT);
    return storages[storage];
}

bool migrate_mode_find(const char *name, enum migrate_mode *ret)
{
    size_t i = texts_index_n(modes, ARRAY_SIZE(modes), name);
    bool found = i < ARRAY_SIZE(modes);
    if (found)
        *ret = (enum migrate_mode)i;
    return found;
}

bool migrate_storage_find(const char *name, enum migrate_storage *ret)
{
    size_t i = texts_index_n(storages, ARRAY_SIZE(storages), name);
    bool found = i < ARRAY_SIZE(storages);
    if (found)
        *ret = (enum migrate_storage)i;
    return found;
}

bool migrate_is_postcopy(enum migrate_mode mode)
{
    return mode == MIGRATE_POSTCOPY || mode == MIGRATE_POSTCOPY_AFTER_PRECOPY;
}

const char *migration_conflict(enum migration_feature a, enum migration_feature b)
{
    if (a != b && (unsigned)MAX(a, b) < MIGRATE_MODE_COUNT) /* modes come first */
        return "a migration can use only one mode";
    for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
        if ((conflicts[i].a == a && conflicts[i].b == b) ||
            (conflicts[i].a == b && conflicts[i].b == a))
            return conflicts[i].why;
    return NULL;
}

/* ---- a choice ---- */

static unsigned features_of(const struct migration_choice *c)
{
    unsigned set = 1u << c->mode; /* modes come first, in the same order */
    set |= c->auto_converge ? 1u << MIGRATION_AUTO_CONVERGE : 0;
    set |= c->xbzrle ? 1u << MIGRATION_XBZRLE : 0;
    set |= c->parallel > 1 ? 1u << MIGRATION_PARALLEL : 0;
    set |= c->zstd_level > 0 ? 1u << MIGRATION_ZSTD : 0;
    set |= c->rdma ? 1u << MIGRATION_RDMA : 0;
    set |= c->storage == MIGRATE_STORAGE_ALL ? 1u << MIGRATION_STORAGE_ALL : 0;
    set |= c->storage == MIGRATE_STORAGE_INCREMENTAL ? 1u << MIGRATION_STORAGE_INCREMENTAL : 0;
    return set;
}

bool migration_is_verbatim_copy(const struct migration_choice *c)
{
    return c->mode == MIGRATE_OFFLINE && c->storage != MIGRATE_STORAGE_NONE;
}

bool migration_uses_multifd(const struct migration_choice *c)
{
    return c->parallel > 1 || c->zstd_level > 0;
}

/* QEMU checks its bandwidth limit every 100 ms, but a multifd connection sends packets of 512 KiB
 * and counts them only afterwards. One more packet is queued. */
uint32_t migration_multifd_excess_mib_s(const struct migration_choice *c)
{
    return migration_uses_multifd(c) ? 5 * (MAX(c->parallel, 1u) + 1) : 0;
}

bool migration_can_keep_limit(const struct migration_choice *c, int64_t limit_mib_s,
                              int64_t outflow)
{
    int64_t senders = MAX((int64_t)MIGRATION_COPYING(c->concurrent), outflow);
    return limit_mib_s <= 0 || limit_mib_s > sat_mul(senders, migration_multifd_excess_mib_s(c));
}

/* "vda,sdb": targets as a guest sees them, no commas at the ends. */
static bool disks_ok(const char *disks)
{
    char last = ',';
    for (const char *c = disks; *c != '\0'; last = *c++)
        if (!isalnum((unsigned char)*c) && !(*c == ',' && last != ','))
            return false;
    return disks[0] == '\0' || last != ',';
}

/* One disk, and where it goes: several are several actions, each with an end of its own. */
static int check_pool(const struct migration_choice *c, struct err *err)
{
    bool alone = c->mode == MIGRATE_STORAGE;
    if (!alone && c->pool[0] != '\0')
        return err_set(
            err, ERR_INVALID,
            "a pool can be specified only when moving a disk to another pool (--storage)");
    if (alone && (c->pool[0] == '\0' || c->disks[0] == '\0' || strchr(c->disks, ',') != NULL))
        return err_set(err, ERR_INVALID,
                       "moving a disk to another pool requires exactly one disk and one pool "
                       "(--storage DISK=POOL)");
    if (alone && c->deadline_s > 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "moving a disk to another pool does not support a deadline");
    return 0;
}

static int check_preparation(const struct migration_choice *c, struct err *err)
{
    if (c->bandwidth_mib_s == 0)
        return err_set(err, ERR_INVALID, "preparing a copy requires a bandwidth limit");
    if (c->plain || c->between_sites)
        return err_set(err, ERR_UNSUPPORTED, "a copy is prepared only over TLS, and within a site");
    if (c->deadline_s > 0 || c->accepted != 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "preparing a copy supports neither a deadline nor accepted losses");
    return 0;
}

int migration_check(const struct migration_choice *c, struct err *err)
{
    unsigned set = features_of(c);
    if (check_pool(c, err) < 0)
        return -(int)err->code;
    if (c->disks[0] != '\0' && c->storage == MIGRATE_STORAGE_NONE && c->mode != MIGRATE_STORAGE)
        return err_set(err, ERR_INVALID,
                       "a list of disks requires a storage copy (--copy-storage)");
    if (migration_is_verbatim_copy(c) && c->disks[0] != '\0')
        return err_set(err, ERR_UNSUPPORTED,
                       "an offline migration copies all local disks; omit --disks");
    if (migration_is_verbatim_copy(c) && c->between_sites)
        return err_set(err, ERR_UNSUPPORTED,
                       "the disks of a shut-off VM are copied only within a site; start the VM "
                       "first (virsh start --paused is enough)");
    if (c->rdma && !c->plain)
        return err_set(err, ERR_UNSUPPORTED, "RDMA cannot be encrypted, so tls must be false");
    if (c->rdma && c->between_sites)
        return err_set(err, ERR_UNSUPPORTED, "RDMA is not supported between sites");
    if (c->deadline_s > MIGRATION_DEADLINE_MAX_S)
        return err_set(err, ERR_INVALID, "the deadline must be at most %d days",
                       MIGRATION_DEADLINE_MAX_S / 86400);
    if (!disks_ok(c->disks))
        return err_set(err, ERR_INVALID, "\"%s\" is not a list of disk targets such as vda,vdb",
                       c->disks);
    for (unsigned a = 0; a < MIGRATION_FEATURE_COUNT; a++)
        for (unsigned b = a + 1; b < MIGRATION_FEATURE_COUNT; b++) {
            const char *why = migration_conflict(a, b);
            if ((set & 1u << a) != 0 && (set & 1u << b) != 0 && why != NULL)
                return err_set(err, ERR_UNSUPPORTED, "%s cannot be combined with %s: %s",
                               features[a], features[b], why);
        }
    return c->mode == MIGRATE_PREPARE ? check_preparation(c, err) : 0;
}

enum inventory_mode migration_inventory_mode(const struct migration_choice *c)
{
    if (c->mode == MIGRATE_STORAGE)
        return INVENTORY_POOL;
    if (c->mode == MIGRATE_OFFLINE)
        return INVENTORY_OFFLINE;
    return c->storage == MIGRATE_STORAGE_NONE ? INVENTORY_LIVE : INVENTORY_COPY;
}

static bool within(uint32_t limit, uint32_t asked)
{
    return asked == 0 || (limit > 0 && limit <= asked);
}

bool migration_keeps_to(const struct migration_choice *c, const struct migration_choice *asked)
{
    return c->mode == asked->mode && c->storage == asked->storage &&
           c->auto_converge == asked->auto_converge && c->xbzrle == asked->xbzrle &&
           c->parallel == asked->parallel && c->zstd_level == asked->zstd_level &&
           c->plain == asked->plain && c->rdma == asked->rdma && c->accepted == asked->accepted &&
           within(c->bandwidth_mib_s, asked->bandwidth_mib_s) &&
           within(c->downtime_ms, asked->downtime_ms) && within(c->deadline_s, asked->deadline_s) &&
           strcmp(c->disks, asked->disks) == 0 && strcmp(c->pool, asked->pool) == 0;
}

/* ---- as JSON ---- */

static int read_word(const json_t *o, const char *place, const char *key, const char **ret,
                     struct err *err)
{
    const json_t *v = json_object_get(o, key);
    *ret = NULL;
    if (v == NULL || json_is_null(v))
        return 0;
    *ret = json_string_value(v);
    return *ret != NULL ? 0 : err_set(err, ERR_INVALID, "%s.%s: must be a string", place, key);
}

static int read_disks(const json_t *o, const char *place, struct migration_choice *c,
                      struct err *err)
{
    const json_t *list = json_object_get(o, "disks");
    size_t len = 0;
    if (list == NULL || json_is_null(list))
        return 0;
    if (!json_is_array(list))
        return err_set(err, ERR_INVALID, "%s.disks: must be a list of disk targets", place);
    c->disks[0] = '\0';
    JSON_EACH_AT (i, disk, list) {
        const char *name = json_string_value(disk);
        if (name == NULL || name[0] == '\0' || strchr(name, ',') != NULL ||
            len + strlen(name) + 2 > sizeof c->disks)
            return err_set(err, ERR_INVALID, "%s.disks[%zu]: not a disk target such as vda", place,
                           i);
        len +=
            (size_t)snprintf(c->disks + len, sizeof c->disks - len, "%s%s", i > 0 ? "," : "", name);
    }
    return 0;
}

int migration_add_answer(struct migration_choice *c, const char *endpoint, struct err *err)
{
    size_t len = strlen(c->answers), room = sizeof c->answers - len;
    if (!endpoint_is_valid(endpoint))
        return err_set(err, ERR_INVALID, "\"%.64s\" is not an address and port like 192.0.2.7:443",
                       endpoint);
    if (strlen(endpoint) + 2 > room)
        return err_set(err, ERR_LIMIT, "too many addresses to probe");
    snprintf(c->answers + len, room, "%s%s", len > 0 ? " " : "", endpoint);
    return 0;
}

static int read_answers(const json_t *o, const char *place, struct migration_choice *c,
                        struct err *err)
{
    const json_t *list = json_object_get(o, "answers");
    if (list == NULL || json_is_null(list))
        return 0;
    if (!json_is_array(list))
        return err_set(err, ERR_INVALID, "%s.answers: must be a list of addresses", place);
    c->answers[0] = '\0';
    JSON_EACH_AT (i, one, list) {
        if (migration_add_answer(c, or_empty(json_string_value(one)), err) < 0)
            return err_wrap(err, "%s.answers[%zu]", place, i);
    }
    return 0;
}

static int read_accepted(const json_t *o, const char *place, struct migration_choice *c,
                         struct err *err)
{
    const json_t *list = json_object_get(o, "accept_loss");
    if (list == NULL || json_is_null(list))
        return 0;
    if (!json_is_array(list))
        return err_set(err, ERR_INVALID, "%s.accept_loss: must be a list of item names", place);
    c->accepted = 0;
    JSON_EACH_AT (i, item, list) {
        if (inventory_accept(or_empty(json_string_value(item)), &c->accepted, err) < 0)
            return err_wrap(err, "%s.accept_loss[%zu]", place, i);
    }
    return 0;
}

static int read_number(const json_t *o, const char *place, const char *key, uint32_t max,
                       uint32_t *ret, struct err *err)
{
    const json_t *v = json_object_get(o, key);
    if (v == NULL || json_is_null(v))
        return 0;
    if (!json_is_integer(v) || json_integer_value(v) < 0 || json_integer_value(v) > max)
        return err_set(err, ERR_INVALID, "%s.%s: not a whole number from 0 to %u", place, key, max);
    *ret = (uint32_t)json_integer_value(v);
    return 0;
}

static int read_flag(const json_t *o, const char *place, const char *key, bool *ret,
                     struct err *err)
{
    const json_t *v = json_object_get(o, key);
    if (v == NULL || json_is_null(v))
        return 0;
    *ret = json_is_true(v);
    return json_is_boolean(v)
               ? 0
               : err_set(err, ERR_INVALID, "%s.%s: must be true or false", place, key);
}

static int read_numbers(const json_t *o, const char *place, struct migration_choice *c,
                        struct err *err)
{
    if (read_number(o, place, "parallel", 255, &c->parallel, err) < 0 ||
        read_number(o, place, "zstd_level", MIGRATION_ZSTD_LEVEL_MAX, &c->zstd_level, err) < 0 ||
        read_number(o, place, "concurrent", UINT32_MAX, &c->concurrent, err) < 0 ||
        read_number(o, place, "bandwidth_mib_s", UINT32_MAX, &c->bandwidth_mib_s, err) < 0 ||
        read_number(o, place, "link_mbps", UINT32_MAX, &c->link_mbps, err) < 0 ||
        read_number(o, place, "downtime_ms", UINT32_MAX, &c->downtime_ms, err) < 0 ||
        read_number(o, place, "deadline_s", UINT32_MAX, &c->deadline_s, err) < 0)
        return -(int)err->code;
    return 0;
}

static int read_words(const json_t *o, const char *place, struct migration_choice *c,
                      struct err *err)
{
    const char *mode, *compression, *storage, *pool;
    if (read_word(o, place, "mode", &mode, err) < 0 ||
        read_word(o, place, "compression", &compression, err) < 0 ||
        read_word(o, place, "copy_storage", &storage, err) < 0 ||
        read_word(o, place, "pool", &pool, err) < 0)
        return -(int)err->code;
    if (mode != NULL && !migrate_mode_find(mode, &c->mode))
        return err_set(err, ERR_UNSUPPORTED, "%s.mode: \"%.64s\" is not supported by this version",
                       place, mode);
    if (compression != NULL && strcmp(compression, "xbzrle") != 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "%s.compression: \"%.64s\" is not supported; expected xbzrle", place,
                       compression);
    if (compression != NULL)
        c->xbzrle = true;
    if (storage != NULL &&
        (!migrate_storage_find(storage, &c->storage) || c->storage == MIGRATE_STORAGE_NONE))
        return err_set(err, ERR_INVALID, "%s.copy_storage: must be \"all\" or \"incremental\"",
                       place);
    if (pool != NULL && strlen(pool) >= sizeof c->pool)
        return err_set(err, ERR_LIMIT, "%s.pool: longer than %zu bytes", place, sizeof c->pool - 1);
    if (pool != NULL)
        snprintf(c->pool, sizeof c->pool, "%s", pool);
    return 0;
}

int migration_read(const json_t *parameters, const char *place, struct migration_choice *ret,
                   struct err *err)
{
    struct migration_choice c = *ret;
    const json_t *tls = json_object_get(parameters, "tls");
    if (tls != NULL && !json_is_boolean(tls))
        return err_set(err, ERR_INVALID, "%s.tls: must be true or false", place);
    c.plain = json_is_false(tls);
    c.between_sites = json_is_true(json_object_get(parameters, "between_sites"));
    if (read_words(parameters, place, &c, err) < 0 ||
        read_numbers(parameters, place, &c, err) < 0 ||
        read_flag(parameters, place, "auto_converge", &c.auto_converge, err) < 0 ||
        read_flag(parameters, place, "rdma", &c.rdma, err) < 0 ||
        read_disks(parameters, place, &c, err) < 0 ||
        read_answers(parameters, place, &c, err) < 0 ||
        read_accepted(parameters, place, &c, err) < 0)
        return -(int)err->code;
    if (migration_check(&c, err) < 0)
        return err_wrap(err, "%s", place);
    *ret = c;
    return 0;
}

/* "a,b" as ["a", "b"]; nothing where it is empty. */
static void put_list(json_t *parameters, const char *key, const char *text, const char *separator)
{
    for (const char *at = text; *at != '\0';) {
        size_t len = strcspn(at, separator);
        json_array_append_new(json_put_array(parameters, key), json_stringn(at, len));
        at += len + (at[len] == separator[0]);
    }
}

static void put_accepted(json_t *parameters, inventory_set accepted)
{
    for (enum inventory_item i = 0; i < ITEM_COUNT; i++)
        if (inventory_has(accepted, i))
            json_array_append_new(json_put_array(parameters, "accept_loss"),
                                  json_string(inventory_name(i)));
}

void migration_write(const struct migration_choice *c, json_t *parameters)
{
    if (c->xbzrle)
        json_put_string(parameters, "compression", "xbzrle");
    /* Older agents refuse an unknown value of "compression", but they ignore an unknown key. */
    if (c->zstd_level > 0)
        json_put_integer(parameters, "zstd_level", c->zstd_level);
    if (c->rdma)
        json_put_flag(parameters, "rdma", true);
    if (c->concurrent > 0)
        json_put_integer(parameters, "concurrent", c->concurrent);
    if (c->storage != MIGRATE_STORAGE_NONE)
        json_put_string(parameters, "copy_storage", migrate_storage_name(c->storage));
    if (c->deadline_s > 0)
        json_put_integer(parameters, "deadline_s", c->deadline_s);
    json_put_text(parameters, "pool", c->pool);
    if (c->between_sites)
        json_put_flag(parameters, "between_sites", true);
    if (c->link_mbps > 0)
        json_put_integer(parameters, "link_mbps", c->link_mbps);
    put_list(parameters, "disks", c->disks, ",");
    put_list(parameters, "answers", c->answers, " ");
    put_accepted(parameters, c->accepted);
}

json_t *migration_request(const struct migration_choice *c)
{
    json_t *o =
        json_pack("{s:s, s:b, s:b, s:i}", "mode", migrate_mode_name(c->mode), "tls", !c->plain,
                  "auto_converge", c->auto_converge, "parallel", (int)c->parallel);
    if (c->bandwidth_mib_s > 0)
        json_put_integer(o, "bandwidth_mib_s", c->bandwidth_mib_s);
    if (c->downtime_ms > 0)
        json_put_integer(o, "downtime_ms", c->downtime_ms);
    migration_write(c, o);
    return o;
}

bool migration_qemu_allocates_sparse_holes(const char *version)
{
    return defect_is_in_version(QEMU_MIRROR_ALLOCATES_HOLES, version);
}

const char *migration_find_difference_obstacle(const struct migration_choice *how)
{
    if (how->storage != MIGRATE_STORAGE_ALL)
        return "only the top layers are copied";
    /* Only QEMU's traffic is shaped, and the paths may be mapped. */
    if (how->between_sites)
        return "it moves to another site";
    /* The destination's file may be the original itself, on storage not known to be shared. */
    if (inventory_has(how->accepted, ITEM_DESTINATION_FILES))
        return "files on the destination may be overwritten";
    return NULL;
}
