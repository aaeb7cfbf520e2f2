/* state/restore.c - merges a backup into the state of the running cluster.
 *
 * The configuration comes from the backup. Authorizations keep their current values: the roster,
 * the revocations, the plans with their approvals, the tokens and the exceptions. The current
 * records of hosts and VMs are kept too, because they are newer than the backup. */
#include "agent/core/ha/whole.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/fence.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* A stored upload starts with the time of its latest part, written with this many digits. */
#define UPLOAD_TIME_DIGITS 19
/* An incomplete upload expires after this time. A client sends each part within seconds. */
#define UPLOAD_KEPT_MS 300000
/* The limits of a voter without large tables (capacity.h). */
#define SMALL_BACKUP_BYTES (64u << 20)
#define SMALL_IMAGE_BYTES (128u << 20)
#define NEEDS_LARGE_TABLES "a backup of this size requires version 0.5.0 or later on all voters"
#define PARTS_ARE_GONE                                                                             \
    "the earlier parts of the backup have expired, or another restore has replaced them; try "     \
    "again"

static void image_free(Skein__StateImage *image)
{
    skein__state_image__free_unpacked(image, NULL);
}
DEFINE_CLEANUP(Skein__StateImage, image_free)

#define EXCHANGE(a, b, member)                                                                     \
    do {                                                                                           \
        __typeof__((a)->member) kept = (a)->member;                                                \
        (a)->member = (b)->member;                                                                 \
        (b)->member = kept;                                                                        \
    } while (0)
#define EXCHANGE_LIST(a, b, member)                                                                \
    do {                                                                                           \
        EXCHANGE(a, b, member);                                                                    \
        EXCHANGE(a, b, n_##member);                                                                \
    } while (0)

bool state_standing_order_is_restorable(const Skein__Vote *vote, struct order *ret)
{
    struct err err;
    return state_read_order(vote, ret, &err) == 0 && ret->rolled[0] == '\0';
}

int state_reject_stale_command(const struct state *st, const struct trust_command *c,
                               struct err *err)
{
    /* A host loss confirmation is exempt: it is backdated, and its loss ID prevents a replay. */
    if (strcmp(command_type(c), ha_verb_name(HA_CONFIRM)) == 0)
        return 0;
    if (st->cluster == NULL || c->issued_at >= (msec)st->cluster->not_before_ms ||
        st->last.at < (msec)st->cluster->not_before_ms) /* the clocks may have been set back */
        return 0;
    return err_set(err, ERR_EXPIRED,
                   "%s signed this command before the cluster was restored; sign it again",
                   c->person);
}

/* Commands signed before issued_at are rejected from now on, as the replay records were lost. */
void state_clear_state_loss(struct state *st, msec issued_at)
{
    state_set_state_loss_time(st, 0);
    CODEC_SET(st->cluster, not_before_ms, (uint64_t)MIN(issued_at, st->last.at));
}

/* ---- state that a restore must not bring back ---- */

/* Converts the backup's drains to cordons, as a drain may have ended since the backup was made. */
static void turn_drains_into_cordons(Skein__StateImage *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->n_hosts; i++) {
        Skein__HostAdmin *h = m->hosts[i];
        Skein__HostAdmin cordon = SKEIN__HOST_ADMIN__INIT;
        cordon.host = h->host;
        cordon.vote = h->vote;
        CODEC_SET(&cordon, state, SKEIN__HOST_STATE__HOST_CORDONED);
        CODEC_SET(&cordon, since_ms, h->since_ms);
        if (h->state != SKEIN__HOST_STATE__HOST_UP)
            m->hosts[kept++] = (Skein__HostAdmin *)codec_copy(&cordon.base);
        skein__host_admin__free_unpacked(h, NULL);
    }
    m->n_hosts = kept;
}

static void drop_ended_orders(const struct state *st, Skein__StateImage *m)
{
    struct order order;
    for (size_t i = m->n_orders; i-- > 0;)
        if (!state_standing_order_is_restorable(m->orders[i], &order) ||
            settings_is_revoked(st->settings, m->orders[i]->key))
            messages_remove(m->orders, &m->n_orders, i);
}

/* ---- state that keeps its current value ---- */

static void digest_record(const Skein__TimelineRecord *r, char ret[HASH_HEX_SIZE])
{
    uint8_t hash[HASH_SIZE];
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&r->base, &len);
    hash_sha256(bytes, len, hash);
    hash_hex(hash, ret);
}

/* Returns true if the current state descends from the backup: the current history contains the
 * backup's last command or event, or is at its size limit and may have dropped that record. */
static bool continues_backup(const Skein__StateImage *m, const Skein__StateImage *now)
{
    size_t end = m->n_timeline;
    while (end > 0 && m->timeline[end - 1]->plan != NULL)
        end--;
    for (size_t i = 0; i < now->n_timeline && end > 0; i++)
        if (codec_equal(&now->timeline[i]->base, &m->timeline[end - 1]->base))
            return true;
    return now->n_timeline == TIMELINE_MAX;
}

/* Merges the backup's history with the current history, without duplicates. */
static void merge_history(const struct state *st, Skein__StateImage *m, Skein__StateImage *now)
{
    _cleanup_json_ json_t *known = json_object();
    char digest[HASH_HEX_SIZE];
    size_t kept = 0;
    for (size_t i = 0; i < now->n_timeline; i++) {
        digest_record(now->timeline[i], digest);
        json_object_set_new(known, digest, json_true());
    }
    for (size_t i = 0; i < m->n_timeline; i++) {
        Skein__TimelineRecord *r = m->timeline[i];
        digest_record(r, digest);
        if (json_object_get(known, digest) == NULL && state_find_plan(st, r->plan) == NULL)
            m->timeline[kept++] = r;
        else
            skein__timeline_record__free_unpacked(r, NULL);
    }
    m->timeline = xrealloc(m->timeline, kept + now->n_timeline + 1, sizeof(void *));
    for (size_t i = 0; i < now->n_timeline; i++)
        m->timeline[kept++] = now->timeline[i];
    m->n_timeline = kept;
    now->n_timeline = 0;
}

/* Moves the entries of now->member into m->member, replacing entries that have the same key. */
#define OVERLAY(m, now, member, key)                                                               \
    while ((now)->n_##member > 0) {                                                                \
        __typeof__(*(now)->member) entry = (now)->member[--(now)->n_##member];                     \
        size_t at = 0;                                                                             \
        while (at < (m)->n_##member && strcmp((m)->member[at]->key, entry->key) != 0)              \
            at++;                                                                                  \
        if (at < (m)->n_##member)                                                                  \
            protobuf_c_message_free_unpacked(&(m)->member[at]->base, NULL);                        \
        else                                                                                       \
            (m)->member = xrealloc((m)->member, ++(m)->n_##member, sizeof(void *));                \
        (m)->member[at] = entry;                                                                   \
    }

/* After a state loss, the leader soon records the hosts again, but without their wake tests and
 * standbys. Of such a record, only a status that rests on a report is newer than the backup. */
static void complete_host_records(Skein__StateImage *m, Skein__StateImage *now)
{
    for (size_t i = now->n_power; i-- > 0;) {
        Skein__HostPower *current = now->power[i];
        Skein__HostPower *old = FIND_POINTER_BY_TEXT(m->power, m->n_power, host, current->host);
        bool has_only_status = current->status != NULL && current->detail == NULL;
        if (old == NULL || !has_only_status || host_record_phase(current) == HOST_PHASE(REMOVED))
            continue;
        if (current->status->has_incarnation) {
            EXCHANGE(old, current, status);
            CODEC_SET(old, asleep, false);
        }
        messages_remove(now->power, &now->n_power, i);
    }
}

/* Keeps the current host states, holds, acknowledgements and history. After a state loss, the
 * backup fills gaps. */
static void keep_current_records(const struct state *st, Skein__StateImage *m,
                                 Skein__StateImage *now, bool continues)
{
    if (continues) {
        EXCHANGE_LIST(m, now, hosts);
        EXCHANGE_LIST(m, now, holds);
        EXCHANGE_LIST(m, now, acknowledgements);
        EXCHANGE_LIST(m, now, power);
        EXCHANGE_LIST(m, now, timeline);
        return;
    }
    OVERLAY(m, now, hosts, host)
    OVERLAY(m, now, holds, uuid)
    OVERLAY(m, now, acknowledgements, key)
    complete_host_records(m, now);
    OVERLAY(m, now, power, host)
    merge_history(st, m, now);
}

/* Moves the parts of the current state that a restore must keep into the backup's image m.
 * Returns true if the current state continues that of the backup. */
static bool keep_current(const struct state *st, Skein__StateImage *m)
{
    _cleanup_(image_freep) Skein__StateImage *now = state_image(st);
    bool continues = continues_backup(m, now);
    Skein__FenceChange *const *devices;
    EXCHANGE(m, now, index);
    EXCHANGE(m, now, term);
    EXCHANGE(m, now, has_cluster_version);
    EXCHANGE(m, now, cluster_version);
    EXCHANGE(m, now, has_speed_milli);
    EXCHANGE(m, now, speed_milli);
    EXCHANGE(m, now, has_large_tables);
    EXCHANGE(m, now, large_tables);
    EXCHANGE(m, now, roots);
    EXCHANGE(m, now, roll);
    EXCHANGE(m, now, night);
    EXCHANGE(m, now, reservations);
    EXCHANGE(m, now, inventory);
    EXCHANGE(m, now, cluster);
    EXCHANGE_LIST(m, now, plans);
    EXCHANGE_LIST(m, now, requests);
    EXCHANGE_LIST(m, now, used);
    EXCHANGE_LIST(m, now, tokens);
    EXCHANGE_LIST(m, now, exceptions);
    EXCHANGE_LIST(m, now, releases);
    EXCHANGE_LIST(m, now, heads);
    EXCHANGE_LIST(m, now, told);
    EXCHANGE_LIST(m, now, alerts);
    keep_current_records(st, m, now, continues);
    /* A voter that does not support the records must not differ from the others. */
    bool takes_table = now->stopped_vms != NULL && now->stopped_vms->n_vms == 0 &&
                       m->stopped_vms != NULL && st->version < CLUSTER_VERSION_0_8;
    if (continues || !takes_table)
        EXCHANGE(m, now, stopped_vms);
    if (continues || now->n_orders > 0)
        EXCHANGE_LIST(m, now, orders);
    if (continues || now->n_freezes > 0 || (m->n_freezes > 0 && m->freezes[0]->shutdown))
        EXCHANGE_LIST(m, now, freezes);
    if (continues || now->policies_paused != NULL)
        EXCHANGE(m, now, policies_paused);
    if (state_fence_devices(st, NULL, &devices) > 0) {
        EXCHANGE(m, now, has_fence);
        EXCHANGE(m, now, fence);
    }
    return continues;
}

/* Gives the restored settings a new timestamp, because hosts accept only newer settings. Also keeps
 * the current list of revoked standing orders, because a revocation is permanent. */
static void renew_settings(const struct state *st, Skein__StateImage *m)
{
    const Skein__Settings *current = settings_message(st->settings);
    if (m->settings == NULL)
        m->settings = codec_new_message(&skein__settings__descriptor);
    Skein__Settings *next = m->settings;
    CODEC_SET(next, changed_ms, (uint64_t)MAX(st->last.at, settings_changed_at(st->settings) + 1));
    next->revoked =
        xrealloc(next->revoked, next->n_revoked + current->n_revoked + 1, sizeof *next->revoked);
    for (size_t i = 0; i < current->n_revoked; i++)
        next->revoked[next->n_revoked++] = current->revoked[i];
}

/* ---- the restore ---- */

static int check_can_restore(const struct state *st, bool replace, struct err *err)
{
    Skein__Rule *const *rules;
    for (size_t i = 0; i < st->n_plans; i++)
        if (plan_state_running(st->plans[i]->state))
            return err_set(err, ERR_CONFLICT, "plan %s is running; wait for it, or run: %s",
                           st->plans[i]->body->id,
                           SHELL("skein plan cancel %s", st->plans[i]->body->id));
    if (!roll_is_over(st->roll))
        return err_set(err, ERR_CONFLICT, "a rolling update is open; try: skein roll cancel");
    if (!replace && (ha_consent(st->ha) != NULL || st->n_orders > 0 ||
                     rulebook_rules(st->rulebook, &rules) > 0 || settings_count(st->settings) > 0))
        return err_set(err, ERR_CONFLICT,
                       "the cluster is already configured; to overwrite its settings, tags, rules "
                       "and policies with those of the backup, use --replace");
    return 0;
}

static int restore_file(struct state *st, const json_t *file, const struct cluster_command *c,
                        struct err *err)
{
    const struct trust *trust;
    _cleanup_(image_freep) Skein__StateImage *image = NULL;
    _cleanup_(state_freep) struct state *backup = state_new(st->conf);
    if (state_trust(st, &trust, err) < 0 ||
        backup_verify_and_unpack(file, st->conf->cluster_uuid, c->unverified ? NULL : trust, &image,
                                 err) < 0)
        return -(int)err->code;
    size_t image_bytes = skein__state_image__get_packed_size(image);
    skein__roots__free_unpacked(TAKE_PTR(image->roots), NULL);
    if (state_restore(backup, image, err) < 0) /* also validates the image for the steps below */
        return err_wrap(err, "the backup is damaged");
    if (!st->has_large_tables &&
        (settings_count(backup->settings) > SETTINGS_KEYS_MAX || image_bytes > SMALL_IMAGE_BYTES))
        return err_set(err, ERR_LIMIT, NEEDS_LARGE_TABLES);

    _cleanup_json_ json_t *hosts = json_array();
    json_array_extend(hosts, (json_t *)c->hosts);
    const json_t *known = json_at(file, "backup.hosts");
    for (size_t i = 0; i < json_array_size(known); i++) {
        const char *name = json_string_value(json_array_get(known, i));
        if (name != NULL && admin_is_host_name(name))
            json_array_append_new(hosts, json_string(name));
    }

    turn_drains_into_cordons(image);
    drop_ended_orders(st, image);
    renew_settings(st, image);
    bool continues = keep_current(st, image);
    struct state_change last = st->last;
    /* Voters before 0.6.0 restart the hourly limit, and so does a cluster without its state. */
    Skein__FenceChange *const *devices;
    bool keeps_fence_limit =
        state_has_host_statuses(st) && state_fence_devices(st, NULL, &devices) > 0;
    if (state_restore(st, image, err) < 0)
        return -(int)err->code;
    st->last = last;
    state_clear_fence_operations(st, keeps_fence_limit);
    bool keeps_desired = st->version >= CLUSTER_VERSION_0_8;
    if (keeps_desired && backup->version < CLUSTER_VERSION_0_8)
        state_0_7_convert(backup);
    ha_import_backup(st->ha, backup->ha, hosts, state_ha_time(st));
    if (keeps_desired && !continues)
        ha_import_stops(st->ha, backup->ha, state_ha_time(st));
    set_text(st->last.about, sizeof st->last.about, text_of(file, "backup.taken_at"));
    return 0;
}

/* ---- the upload ---- */

static void drop_upload(struct state *st)
{
    if (st->cluster == NULL)
        return;
    free(TAKE_PTR(st->cluster->upload.data));
    st->cluster->upload.len = 0;
    st->cluster->has_upload = 0;
}

void state_expire_backup_upload(struct state *st)
{
    char digits[UPLOAD_TIME_DIGITS + 1] = "";
    if (st->cluster == NULL || st->cluster->upload.len < UPLOAD_TIME_DIGITS)
        return;
    memcpy(digits, st->cluster->upload.data, UPLOAD_TIME_DIGITS);
    if (llabs(sat_sub(st->last.at, strtoll(digits, NULL, 10))) >= UPLOAD_KEPT_MS)
        drop_upload(st);
}

int backup_check_cluster_version(const struct state *st, const struct cluster_command *c,
                                 struct err *err)
{
    if (st->version == CLUSTER_VERSION_NEWEST || !cluster_command_is_last_restore_chunk(c))
        return 0;
    _cleanup_(buf_done) struct buf text = {0};
    if (c->offset > 0) {
        if (st->cluster == NULL || st->cluster->upload.len != UPLOAD_TIME_DIGITS + c->offset)
            return err_set(err, ERR_CONFLICT, PARTS_ARE_GONE);
        buf_add(&text, st->cluster->upload.data + UPLOAD_TIME_DIGITS, c->offset);
    }
    buf_adds(&text, c->part);
    _cleanup_json_ json_t *file = NULL;
    _cleanup_(image_freep) Skein__StateImage *image = NULL;
    if (canon_parse(text.data, text.len, "the backup", &file, err) < 0 ||
        backup_verify_and_unpack(file, st->conf->cluster_uuid, NULL, &image, err) < 0)
        return -(int)err->code;
    if (image->cluster_version <= st->version)
        return 0;
    return state_require_cluster_version(st, CLUSTER_VERSION_NEWEST, "this backup", err);
}

/* Stores one part of the uploaded backup, and restores the backup after the last part. */
int state_apply_backup_restore_chunk(struct state *st, const struct cluster_command *c,
                                     msec issued_at, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_json_ json_t *file = NULL;
    if (!st->has_large_tables && c->size > SMALL_BACKUP_BYTES)
        return err_set(err, ERR_LIMIT, NEEDS_LARGE_TABLES);
    if (c->offset > 0 &&
        (st->cluster == NULL || st->cluster->upload.len != UPLOAD_TIME_DIGITS + c->offset))
        return err_set(err, ERR_CONFLICT, PARTS_ARE_GONE);
    char digits[UPLOAD_TIME_DIGITS + 1];
    snprintf(digits, sizeof digits, "%0*lld", UPLOAD_TIME_DIGITS, (long long)st->last.at);
    if (c->offset >
        0) { /* extend the upload in place, because a large backup has thousands of parts */
        text.len = st->cluster->upload.len;
        text.cap = text.len + strlen(c->part) + 1;
        text.data = xrealloc(TAKE_PTR(st->cluster->upload.data), text.cap, 1);
        memcpy(text.data, digits, UPLOAD_TIME_DIGITS);
    } else {
        buf_adds(&text, digits);
    }
    buf_adds(&text, c->part);
    drop_upload(st);
    if (check_can_restore(st, c->replace, err) < 0)
        return -(int)err->code;
    if (!cluster_command_is_last_restore_chunk(c)) {
        Skein__ClusterRecord *record = state_ensure_cluster_record(st);
        record->has_upload = 1;
        record->upload.len = text.len;
        record->upload.data = (uint8_t *)buf_take(&text);
        return 0;
    }
    if (canon_parse(text.data + UPLOAD_TIME_DIGITS, text.len - UPLOAD_TIME_DIGITS, "the backup",
                    &file, err) < 0 ||
        restore_file(st, file, c, err) < 0)
        return -(int)err->code;
    state_clear_state_loss(st, issued_at);
    return 0;
}
