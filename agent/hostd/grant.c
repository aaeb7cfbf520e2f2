#include "agent/hostd/grant.h"

#include <stdio.h>

#include "agent/io/hostd/job_codec.h"
#include "proto/codec.h"

static const struct binding grant_binding[] = {
    {BIND(grant, type), .n_values = PLAN_PREPARE_COPY + 1},
    {BIND(grant, is_source)},
    {BIND(grant, defines)},
    {BIND(grant, is_return)},
    {BIND(grant, permit)},
    {BIND(grant, use)},
    {BIND(grant, granted_at)},
    {BIND_AS("uuid", grant, move.uuid)},
    {BIND_AS("vm", grant, move.vm)},
    {BIND_AS("to", grant, move.to)},
    {BIND_AS("how", grant, move.how), .members = hostd_migration_choice_binding},
    {BIND_AS("map", grant, move.map), .members = hostd_site_map_binding},
    {BIND_AS("copy", grant, move.copy)},
    {BIND_AS("left", grant, move.left)},
    {BIND_AS("migration_address", grant, move.migration_address)},
    {BIND_AS("migration_ports", grant, move.migration_ports)},
    {0},
};

uint8_t *grant_encode(const struct grant *grant, size_t *ret_len)
{
    ProtobufCMessage *message = codec_new_message(&skein__hostd__grant__descriptor);
    binding_write(grant_binding, grant, message);
    uint8_t *bytes = codec_pack(message, ret_len);
    protobuf_c_message_free_unpacked(message, NULL);
    return bytes;
}

/* ---- the raw structs that version 0.4.0 stored; never change them ---- */

struct choice_0_4 {
    uint32_t mode, storage;
    uint8_t auto_converge, xbzrle;
    uint32_t parallel;
    uint8_t plain, rdma;
    uint32_t bandwidth_mib_s, downtime_ms, deadline_s;
    char disks[128], pool[128], answers[256];
    uint32_t accepted;
    uint8_t between_sites;
    uint32_t link_mbps, zstd_level, concurrent;
};

struct move_0_4 {
    char uuid[37], vm[256], to[256];
    char unused_before_how[273];
    struct choice_0_4 how;
    char networks[512], pools[256], directories[512], replicated[256];
    char unused_before_copy[288];
    char copy[256], left[512];
    int64_t unused_released;
};

struct grant_0_4 {
    uint32_t type;
    uint8_t is_source, defines;
    char permit[65], use[80];
    struct move_0_4 move;
};

#define COPY_TEXT(to, from) snprintf(to, sizeof(to), "%.*s", (int)sizeof(from) - 1, from)

static struct migration_choice convert_choice(const struct choice_0_4 *old)
{
    struct migration_choice how = {
        .mode = (enum migrate_mode)old->mode,
        .storage = (enum migrate_storage)old->storage,
        .auto_converge = old->auto_converge,
        .xbzrle = old->xbzrle,
        .parallel = old->parallel,
        .plain = old->plain,
        .rdma = old->rdma,
        .bandwidth_mib_s = old->bandwidth_mib_s,
        .downtime_ms = old->downtime_ms,
        .deadline_s = old->deadline_s,
        .accepted = old->accepted,
        .between_sites = old->between_sites,
        .link_mbps = old->link_mbps,
        .zstd_level = old->zstd_level,
        .concurrent = old->concurrent,
    };
    COPY_TEXT(how.disks, old->disks);
    COPY_TEXT(how.pool, old->pool);
    COPY_TEXT(how.answers, old->answers);
    return how;
}

static bool decode_0_4(const uint8_t *bytes, size_t len, struct grant *ret)
{
    struct grant_0_4 old;
    if (len != sizeof old)
        return false;
    memcpy(&old, bytes, sizeof old);
    if (old.type > PLAN_WAKE || old.move.how.mode >= MIGRATE_MODE_COUNT ||
        old.move.how.storage >= MIGRATE_STORAGE_COUNT)
        return false;
    ret->type = (enum plan_action_type)old.type;
    ret->is_source = old.is_source;
    ret->defines = old.defines;
    ret->move.how = convert_choice(&old.move.how);
    COPY_TEXT(ret->permit, old.permit);
    COPY_TEXT(ret->use, old.use);
    COPY_TEXT(ret->move.uuid, old.move.uuid);
    COPY_TEXT(ret->move.vm, old.move.vm);
    COPY_TEXT(ret->move.to, old.move.to);
    COPY_TEXT(ret->move.map.networks, old.move.networks);
    COPY_TEXT(ret->move.map.pools, old.move.pools);
    COPY_TEXT(ret->move.map.directories, old.move.directories);
    COPY_TEXT(ret->move.map.replicated, old.move.replicated);
    COPY_TEXT(ret->move.copy, old.move.copy);
    COPY_TEXT(ret->move.left, old.move.left);
    return true;
}

bool grant_decode(const uint8_t *bytes, size_t len, struct grant *ret)
{
    struct err err;
    *ret = (struct grant){0};
    /* The old struct begins with a byte below 8, which cannot begin a protobuf message. */
    if (len == 0 || bytes[0] < 8)
        return decode_0_4(bytes, len, ret);
    ProtobufCMessage *message =
        protobuf_c_message_unpack(&skein__hostd__grant__descriptor, NULL, len, bytes);
    bool is_valid = message != NULL && binding_read(grant_binding, message, ret, &err) == 0;
    protobuf_c_message_free_unpacked(message, NULL);
    return is_valid;
}
