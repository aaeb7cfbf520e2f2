#include "agent/core/state/backup.h"

#include <zstd.h>

#include "agent/core/state/fence.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/base64.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define COMPRESSION_LEVEL 1 /* fastest level, because compression blocks the main loop */

/* The files that must be backed up separately. Most of them contain private keys, so the backup
 * lists them without including them. */
static const char *const companions[][3] = {
    {"/etc/skein", "each host", "agent.conf, hooks and fence devices"},
    {"/etc/pki/skein", "each host", "the agent's key and certificate, and the roster"},
    {"~/skein-identity", "offline", "the root CAs, for new hosts, users and certificates"},
    {"~/.config/skein", "each user's workstation", "the user's key and contexts"},
};

/* ---- making a backup ---- */

/* Serialises the state for a backup. Plans become history, as a restore never resumes a plan. */
static char *encode_state(const struct state *st)
{
    Skein__StateImage *image = state_image(st);
    for (size_t i = 0; i < st->n_plans; i++) {
        const struct plan *p = st->plans[i];
        image->timeline = xrealloc(image->timeline, image->n_timeline + p->body->n_moves + 1,
                                   sizeof(Skein__TimelineRecord *));
        for (size_t k = 0; k < p->body->n_moves; k++) {
            Skein__TimelineRecord *record = timeline_record_of(p, &p->items[k]);
            if (record != NULL)
                image->timeline[image->n_timeline++] = record;
        }
    }
    Skein__StateImage kept = *image;
    kept.n_plans = kept.n_requests = kept.n_tokens = 0;
    kept.cluster = NULL;
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&kept.base, &len);
    skein__state_image__free_unpacked(image, NULL);

    size_t capacity = ZSTD_compressBound(len);
    _cleanup_(freep) uint8_t *compressed = xmalloc(capacity);
    size_t size = ZSTD_compress(compressed, capacity, bytes, len, COMPRESSION_LEVEL);
    REQUIRE(!ZSTD_isError(size));
    return base64_encode(compressed, size);
}

static int digest_header(const json_t *header, uint8_t ret[HASH_SIZE], struct err *err)
{
    char hex[HASH_HEX_SIZE];
    if (canon_digest(BACKUP_SCHEMA, header, hex, err) < 0)
        return -(int)err->code;
    hash_from_hex(hex, ret);
    return 0;
}

static json_t *describe_contents(const struct state *st)
{
    Skein__VmRecord *const *vms;
    Skein__FenceChange *const *devices;
    Skein__Rule *const *rules;
    json_t *orders = json_array();
    for (size_t i = 0; i < st->n_orders; i++) {
        struct order order;
        if (state_standing_order_is_restorable(st->orders[i], &order))
            json_array_append_new(orders, json_pack("{s:s, s:s}", "policy", order.policy, "person",
                                                    st->orders[i]->person));
    }
    return json_pack("{s:b, s:i, s:i, s:i, s:i, s:o}", "ha_enabled", ha_consent(st->ha) != NULL,
                     "vms", (int)ha_vms(st->ha, &vms), "fence_devices",
                     (int)state_fence_devices(st, NULL, &devices), "rules",
                     (int)rulebook_rules(st->rulebook, &rules), "settings",
                     (int)settings_count(st->settings), "orders", orders);
}

int backup_create_from_cluster_state(const struct state *st, const json_t *hosts, msec wall,
                                     json_t **ret, struct err *err)
{
    const struct node_conf *conf = st->conf;
    _cleanup_(freep) char *state = encode_state(st), *signature = NULL;
    char digest[HASH_HEX_SIZE];
    uint8_t hash[HASH_SIZE];
    hash_sha256_hex(state, strlen(state), digest);
    json_t *files = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(companions); i++)
        json_array_append_new(files, json_pack("{s:s, s:s, s:s}", "path", companions[i][0], "where",
                                               companions[i][1], "content", companions[i][2]));
    _cleanup_json_ json_t *header = json_pack(
        "{s:s, s:s, s:s, s:o, s:s, s:O, s:o, s:o, s:s}", "cluster", conf->cluster, "cluster_uuid",
        conf->cluster_uuid, "host", conf->host, "taken_at",
        canon_time((uint64_t)wall / 1000 * 1000), "version", skein_version, "hosts", hosts,
        "contents", describe_contents(st), "host_files", files, "state_sha256", digest);
    if (conf->trust->sign_as_host == NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s has no key to sign with", conf->host);
    if (digest_header(header, hash, err) < 0 ||
        conf->trust->sign_as_host(conf->trust, conf->host, hash, wall, &signature, err) < 0)
        return err_wrap(err, "cannot sign the backup");
    *ret = json_pack("{s:s, s:O, s:s, s:s}", "schema", BACKUP_SCHEMA, "backup", header, "signature",
                     signature, "state", state);
    return 0;
}

/* ---- reading a backup ---- */

static int decode_state(const char *text, Skein__StateImage **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf compressed = {0};
    if (!base64_decode(text, &compressed))
        return err_set(err, ERR_INVALID, "the state is not valid base64");
    size_t len = (size_t)MIN(ZSTD_getFrameContentSize(compressed.data, compressed.len),
                             (unsigned long long)CODEC_IMAGE_MAX);
    _cleanup_(freep) uint8_t *bytes = xmalloc(len + 1);
    size_t found = ZSTD_decompress(bytes, len, compressed.data, compressed.len);
    if (found != len)
        return err_set(err, ERR_INVALID, "the state cannot be decompressed");
    return codec_image(bytes, len, ret, err);
}

static int verify(const json_t *file, const struct trust *trust, struct err *err)
{
    const char *host = text_of(file, "backup.host"), *signature = text_of(file, "signature");
    uint8_t hash[HASH_SIZE];
    struct err why;
    if (digest_header(json_at(file, "backup"), hash, &why) == 0 &&
        trust->verify_host(trust, host, hash, signature, strlen(signature),
                           sat_add(time_at(file, "backup.taken_at"), 999), &why) == 0)
        return 0;
    return err_set(err, ERR_DENIED,
                   "the signature of the backup is not valid (%.200s); if the certificate of %.64s "
                   "has been replaced since the backup, and you trust the file, use --unverified",
                   why.msg, host);
}

int backup_verify_and_unpack(const json_t *file, const char *cluster_uuid,
                             const struct trust *trust, Skein__StateImage **ret, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    if (strcmp(text_of(file, "schema"), BACKUP_SCHEMA) != 0)
        return err_set(err, ERR_INVALID, "the file is not a backup of the format " BACKUP_SCHEMA);
    if (strcmp(text_of(file, "backup.cluster_uuid"), cluster_uuid) != 0)
        return err_set(err, ERR_DENIED,
                       "the backup belongs to another cluster; set the hosts up with the identity "
                       "directory of that cluster");
    const char *state = text_of(file, "state");
    hash_sha256_hex(state, strlen(state), digest);
    if (strcmp(text_of(file, "backup.state_sha256"), digest) != 0)
        return err_set(err, ERR_INVALID, "the backup is damaged: its checksum does not match");
    if (trust != NULL && verify(file, trust, err) < 0)
        return -(int)err->code;
    if (decode_state(state, ret, err) < 0)
        return err_wrap(err, "the backup is damaged");
    return 0;
}
