/* state/restore.c - combines a backup with the state of the running cluster.
 *
 * The backup supplies the configuration. Everything that grants a single action, or that says who
 * may sign, stays as the running cluster has it: the roster, the revocations, the plans with their
 * approvals, the tokens and the exceptions. */
#include "agent/core/ha/whole.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/cluster.h"
#include "agent/core/state/fence.h"
#include "agent/core/state/state_priv.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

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

bool state_order_outlasts_restore(const Skein__Vote *vote, struct order *ret)
{
    struct err err;
    return state_read_order(vote, ret, &err) == 0 && ret->rolled[0] == '\0';
}

int state_check_signed_after_restore(const struct state *st, const struct trust_command *c,
                                     struct err *err)
{
    msec signed_at = c->issued_at;
    /* A confirmation is valid equally long before and after it was signed, for wrong clocks. */
    if (strcmp(command_type(c), ha_verb_name(HA_CONFIRM)) == 0)
        signed_at += (c->expires_at - c->issued_at) / 2;
    if (st->cluster == NULL || signed_at >= (msec)st->cluster->not_before_ms ||
        st->last.at < (msec)st->cluster->not_before_ms) /* the clocks were ahead at the restore */
        return 0;
    return err_set(err, ERR_EXPIRED,
                   "%s signed this command before the cluster was restored; sign it again",
                   c->person);
}

/* ---- what the backup may not bring back ---- */

/* A drain may have ended since the backup, and would evacuate its host again. */
static void turn_drains_into_cordons(Skein__StateImage *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->n_hosts; i++) {
        Skein__HostAdmin *h = m->hosts[i];
        Skein__HostAdmin cordon = SKEIN__HOST_ADMIN__INIT;
        cordon.host = h->host;
        cordon.vote = h->vote;
        cordon.has_state = cordon.has_since_ms = 1;
        cordon.state = SKEIN__HOST_STATE__HOST_CORDONED;
        cordon.since_ms = h->since_ms;
        if (h->state != SKEIN__HOST_STATE__HOST_UP)
            m->hosts[kept++] = (Skein__HostAdmin *)codec_copy(&cordon.base);
        skein__host_admin__free_unpacked(h, NULL);
    }
    m->n_hosts = kept;
}

static void drop_ended_orders(const struct state *st, Skein__StateImage *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->n_orders; i++) {
        Skein__Vote *vote = m->orders[i];
        struct order order;
        if (state_order_outlasts_restore(vote, &order) &&
            !settings_is_revoked(st->settings, vote->key))
            m->orders[kept++] = vote;
        else
            skein__vote__free_unpacked(vote, NULL);
    }
    m->n_orders = kept;
}

static uint64_t newest_record(const Skein__StateImage *m)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < m->n_timeline; i++)
        newest = MAX(newest, m->timeline[i]->at_ms);
    return newest;
}

/* Moves into the backup's image what stays as the running cluster has it. */
static void keep_current(const struct state *st, Skein__StateImage *m)
{
    _cleanup_(image_freep) Skein__StateImage *now = state_image(st);
    Skein__FenceChange *const *devices;
    uint64_t newest = newest_record(m);
    EXCHANGE(m, now, index);
    EXCHANGE(m, now, term);
    EXCHANGE(m, now, roots);
    EXCHANGE(m, now, roll);
    EXCHANGE(m, now, reservations);
    EXCHANGE(m, now, inventory);
    EXCHANGE(m, now, cluster);
    EXCHANGE_LIST(m, now, plans);
    EXCHANGE_LIST(m, now, requests);
    EXCHANGE_LIST(m, now, used);
    EXCHANGE_LIST(m, now, tokens);
    EXCHANGE_LIST(m, now, exceptions);
    EXCHANGE_LIST(m, now, heads);
    EXCHANGE_LIST(m, now, told);
    EXCHANGE_LIST(m, now, alerts);
    /* A state that is older than the backup knows which orders were removed since. */
    if (state_lost_at(st) == 0 && now->n_timeline > 0 && now->timeline[0]->at_ms <= newest)
        EXCHANGE_LIST(m, now, orders);
    if (now->n_freezes > 0 || (m->n_freezes > 0 && m->freezes[0]->shutdown))
        EXCHANGE_LIST(m, now, freezes);
    if (state_fence_devices(st, NULL, &devices) > 0) {
        EXCHANGE(m, now, has_fence);
        EXCHANGE(m, now, fence);
    }
    m->timeline =
        xrealloc(m->timeline, m->n_timeline + now->n_timeline + 1, sizeof(Skein__TimelineRecord *));
    for (size_t i = 0; i < now->n_timeline; i++)
        if (now->timeline[i]->at_ms > newest)
            m->timeline[m->n_timeline++] =
                (Skein__TimelineRecord *)codec_copy(&now->timeline[i]->base);
}

/* Hosts take only settings that are newer than their copy. */
static void renew_settings(const struct state *st, Skein__StateImage *m)
{
    if (m->settings == NULL) {
        m->settings = xmalloc(sizeof *m->settings);
        skein__settings__init(m->settings);
    }
    m->settings->has_changed_ms = 1;
    m->settings->changed_ms = (uint64_t)MAX(st->last.at, settings_changed_at(st->settings) + 1);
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
                     rulebook_rules(st->rulebook, &rules) > 0 ||
                     json_object_size(settings_values(st->settings)) > 0))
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
        backup_open(file, st->conf->cluster_uuid, c->unverified ? NULL : trust, &image, err) < 0)
        return -(int)err->code;
    skein__roots__free_unpacked(TAKE_PTR(image->roots), NULL);
    if (state_restore(backup, image, err) < 0) /* also validates the image for the steps below */
        return err_wrap(err, "the backup is damaged");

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
    keep_current(st, image);
    struct state_change last = st->last;
    if (state_restore(st, image, err) < 0)
        return -(int)err->code;
    st->last = last;
    state_fence_forget_cases(st);
    ha_adopt_backup(st->ha, backup->ha, hosts, state_ha_time(st));
    set_text(st->last.about, sizeof st->last.about, text_of(file, "backup.taken_at"));
    return 0;
}

static void set_upload(struct state *st, struct buf *text)
{
    Skein__ClusterRecord *record = state_cluster_record(st);
    free(record->upload.data);
    record->has_upload = text->len > 0;
    record->upload = (ProtobufCBinaryData){text->len, (uint8_t *)text->data};
    *text = (struct buf){0};
}

int state_apply_restore(struct state *st, const struct cluster_command *c, msec issued_at,
                        struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_json_ json_t *file = NULL;
    if (check_can_restore(st, c->replace, err) < 0)
        return -(int)err->code;
    if (c->offset > 0 && (st->cluster == NULL || st->cluster->upload.len != c->offset))
        return err_set(err, ERR_CONFLICT, "another restore has interrupted this one; try again");
    if (c->offset > 0)
        buf_add(&text, st->cluster->upload.data, c->offset);
    buf_adds(&text, c->part);
    if (!cluster_command_is_final(c)) {
        set_upload(st, &text);
        return 0;
    }
    if (canon_parse(text.data, text.len, "the backup", &file, err) < 0 ||
        restore_file(st, file, c, err) < 0)
        return -(int)err->code;
    set_upload(st, &(struct buf){0});
    state_set_lost_at(st, 0);
    /* The record of the commands that were used since the backup is lost. */
    st->cluster->has_not_before_ms = 1;
    st->cluster->not_before_ms = (uint64_t)MIN(issued_at, st->last.at);
    return 0;
}
