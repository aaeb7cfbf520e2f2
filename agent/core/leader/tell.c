/* People's orders, from the planner to the agents that do not vote: the others have them from the
 * log. Told when they change and, since a link may have broken under the last telling, again every
 * now and then: about as often as the hosts themselves call with their details, so that a link
 * stands already. */
#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/settings_transfer.h"
#include "proto/base/hash.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

#define TELL_LOOK_MS 1000   /* how often is looked for changes */
#define TELL_AGAIN_MS 15000 /* likewise for those that have been told: as news.c's details */
/* Bytes of settings that one turn sends to all hosts together, so that the turn stays short. */
#define SETTINGS_TURN_BYTES (512u << 10)
#define BULLETINS_PER_TURN 100
#define SHARED_MS 5000 /* longer than a round over a large fleet */
#define ALL_SETTINGS (-1)
/* In a large fleet, a series of changes is sent after its end, so that hosts share one message. */
#define QUIET_MS 2000
#define QUIET_WAIT_MAX_MS 60000

static struct leader_told *told_of(struct leader *d, const char *host)
{
    size_t at = LOWER_BOUND(i, d->n_told, strcmp(d->told[i].host, host) < 0);
    if (at < d->n_told && strcmp(d->told[at].host, host) == 0)
        return &d->told[at];
    ARRAY_INSERT(d->told, d->n_told, d->cap_told, at, (struct leader_told){.host = xstrdup(host)});
    return &d->told[at];
}

static void bulletin_hash(const Skein__Bulletin *b, uint8_t ret[HASH_SIZE])
{
    size_t len;
    Skein__Bulletin copy = *b; /* the index alone is no news */
    copy.has_index = 0;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&copy.base, &len);
    hash_domain("skein.bulletin/1", bytes, len, ret);
}

static void tell_one(struct step *s, const struct state *state, const char *host,
                     struct leader_told *t)
{
    uint8_t hash[HASH_SIZE];
    bool due = t->at == 0 || s->now.mono - t->at >= TELL_AGAIN_MS;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    Skein__Bulletin *b = admin_bulletin(state_admin(state), host, state_index(state));
    b->inventory_revision = ha_revision(state_ha(state), host);
    b->has_inventory_revision = b->inventory_revision != 0;
    CODEC_SET(b, cluster_version, state_cluster_version(state));
    bulletin_hash(b, hash);
    if (due || memcmp(hash, t->hash, sizeof hash) != 0) {
        memcpy(t->hash, hash, sizeof hash);
        t->at = s->now.mono;
        frame.kind_case = SKEIN__FRAME__KIND_BULLETIN;
        frame.bulletin = b;
        effect_send(s, host, &frame);
    }
    skein__bulletin__free_unpacked(b, NULL);
}

/* Most hosts need the same message, which is slow to copy. since is ALL_SETTINGS or a version. */
static struct settings_transfer *share_transfer(const struct leader *d,
                                                const struct settings *settings, msec since)
{
    for (size_t i = 0; i < d->n_told; i++) {
        const struct settings_transfer *other = d->told[i].transfer;
        if (other == NULL)
            continue;
        const Skein__Settings *m = settings_transfer_get_versions(other);
        msec its_since = m->has_since_ms ? (msec)m->since_ms : ALL_SETTINGS;
        if (its_since == since && (msec)m->changed_ms == settings_changed_at(settings))
            return settings_transfer_share(other);
    }
    return NULL;
}

static struct settings_transfer *start_full_transfer(const struct leader *d,
                                                     const struct settings *settings)
{
    struct settings_transfer *shared = share_transfer(d, settings, ALL_SETTINGS);
    if (shared != NULL)
        return shared;
    return settings_transfer_new(settings_message(settings));
}

/* The cluster settings are sent until the host reports that it has accepted them. Returns NULL if
 * nothing is due. */
static struct settings_transfer *start_transfer(const struct leader *d, const struct step *s,
                                                const struct settings *settings,
                                                const struct view_host *h, struct leader_told *t)
{
    const Skein__HostChecks *checks = h->capability != NULL ? h->capability->checks : NULL;
    msec version = settings_changed_at(settings);
    if (checks == NULL || version == 0 || checks->settings_ms == (uint64_t)version) {
        t->settings_sent = 0;
        t->settings_at = s->now.mono;
        return NULL;
    }
    if (d->n_told > BULLETINS_PER_TURN && term_is_recent(s, version, QUIET_MS) &&
        s->now.mono - t->settings_at < QUIET_WAIT_MAX_MS)
        return NULL;
    bool awaits_report = t->settings_sent != 0 && s->now.mono - t->settings_at < TELL_AGAIN_MS;
    if (awaits_report && t->settings_sent == version)
        return NULL;
    struct settings_transfer *shared = share_transfer(d, settings, (msec)checks->settings_ms);
    if (shared != NULL)
        return shared;
    Skein__Settings *changes = settings_changes(settings, (msec)checks->settings_ms);
    /* Continue from the copy that was just sent. A host has ignored that copy if its own is newer,
     * as after a loss of the voters' state. */
    if (changes == NULL && awaits_report && checks->settings_ms < (uint64_t)t->settings_sent)
        changes = settings_changes(settings, t->settings_sent);
    if (changes == NULL)
        return start_full_transfer(d, settings);
    struct settings_transfer *transfer = settings_transfer_new(changes);
    skein__settings__free_unpacked(changes, NULL);
    return transfer;
}

/* A finished transfer is kept while it is current, so that the next hosts can share its message. */
static void continue_transfer(struct step *s, const struct state *state, struct leader_told *t,
                              size_t *sent)
{
    if (t->transfer == NULL)
        return;
    if (settings_transfer_is_finished(t->transfer)) {
        if (s->now.mono - t->settings_at >= SHARED_MS ||
            t->settings_sent != settings_changed_at(state_settings(state)))
            settings_transfer_free(TAKE_PTR(t->transfer));
    } else if (*sent < SETTINGS_TURN_BYTES && !task_should_yield(s) &&
               settings_transfer_continue(t->transfer, s, t->host, sent)) {
        t->settings_sent = (msec)settings_transfer_get_versions(t->transfer)->changed_ms;
        t->settings_at = s->now.mono;
    }
}

static void tell_host(struct leader *d, struct step *s, const struct state *state,
                      const struct view_host *h, size_t *sent)
{
    if (view_is_own(h) || !view_reachable(h) || step_votes(d->conf, h->name))
        return;
    struct leader_told *t = told_of(d, h->name);
    if (t->index != state_index(state) || t->at == 0 || s->now.mono - t->at >= TELL_AGAIN_MS)
        tell_one(s, state, h->name, t);
    t->index = state_index(state);
    if (*sent >= SETTINGS_TURN_BYTES || t->transfer != NULL || task_should_yield(s))
        return;
    t->transfer = start_transfer(d, s, state_settings(state), h, t);
    continue_transfer(s, state, t, sent);
}

/* A round over a large fleet takes several ticks. Transfers that are under way come first, so that
 * few copies of the settings exist at a time. */
void leader_tell_others(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state)
{
    size_t sent = 0;
    for (size_t i = 0; i < d->n_told; i++)
        continue_transfer(s, state, &d->told[i], &sent);
    if (d->bulletin_next == 0) {
        if (s->now.mono < d->bulletin_at)
            return;
        d->bulletin_at = s->now.mono + TELL_LOOK_MS;
    }
    size_t end = MIN(d->bulletin_next + BULLETINS_PER_TURN, view_count(view));
    for (size_t i = d->bulletin_next; i < end; i++)
        tell_host(d, s, state, view_at(view, i), &sent);
    d->bulletin_next = end < view_count(view) ? end : 0;
    if (d->bulletin_next == 0 && sent >= SETTINGS_TURN_BYTES) /* more hosts need the settings */
        d->bulletin_at = s->now.mono;
}

void leader_told_clear(struct leader *d)
{
    for (size_t i = 0; i < d->n_told; i++) {
        free(d->told[i].host);
        settings_transfer_free(d->told[i].transfer);
    }
    free(TAKE_PTR(d->told));
    d->n_told = d->cap_told = 0;
}
