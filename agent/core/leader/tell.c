/* People's orders, from the planner to the agents that do not vote: the others have them from the
 * log. Told when they change and, since a link may have broken under the last telling, again every
 * now and then: about as often as the hosts themselves call with their details, so that a link
 * stands already. */
#include "agent/core/leader/leader_priv.h"
#include "proto/base/hash.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

#define TELL_LOOK_MS 1000   /* how often is looked for changes */
#define TELL_AGAIN_MS 15000 /* likewise for those that have been told: as news.c's details */
#define SETTINGS_PART_BYTES (CODEC_FRAME_MAX / 4)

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

/* The number of commands, from this one on, that go into one frame. */
static size_t part_length(const Skein__Settings *all, size_t from)
{
    size_t n = 0;
    for (size_t bytes = 0; from + n < all->n_commands && bytes < SETTINGS_PART_BYTES; n++)
        bytes += skein__settings_command__get_packed_size(all->commands[from + n]);
    return n;
}

static void send_settings(struct step *s, const char *host, const Skein__Settings *all)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    Skein__Settings part = *all;
    part.has_part = part.has_parts = 1;
    part.parts = all->n_commands == 0;
    for (size_t from = 0; from < all->n_commands; from += part_length(all, from))
        part.parts++;
    frame.kind_case = SKEIN__FRAME__KIND_SETTINGS;
    frame.settings = &part;
    for (size_t from = 0; part.part < part.parts; from += part.n_commands, part.part++) {
        part.n_commands = part_length(all, from);
        part.commands = part.n_commands > 0 ? &all->commands[from] : NULL;
        effect_send(s, host, &frame);
        part.n_revoked = 0;
    }
}

/* The cluster settings are sent until the host reports that it has accepted them. */
static void tell_settings(struct step *s, const struct settings *settings,
                          const struct view_host *h, struct leader_told *t)
{
    const Skein__HostChecks *checks = h->capability != NULL ? h->capability->checks : NULL;
    msec version = settings_changed_at(settings);
    if (checks == NULL || version == 0 || checks->settings_ms == (uint64_t)version) {
        t->settings_sent = 0;
        return;
    }
    if (t->settings_sent == version && s->now.mono - t->settings_at < TELL_AGAIN_MS)
        return;
    t->settings_sent = version;
    t->settings_at = s->now.mono;
    send_settings(s, h->name, settings_message(settings));
}

void leader_tell_others(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state)
{
    if (s->now.mono < d->bulletin_at)
        return;
    d->bulletin_at = s->now.mono + TELL_LOOK_MS;
    bool changed = state_index(state) != d->told_index;
    d->told_index = state_index(state);
    FOR_EACH_VIEW_HOST (h, view) {
        if (!view_reachable(h) || step_votes(d->conf, h->name))
            continue;
        struct leader_told *t = told_of(d, h->name);
        if (changed || t->at == 0 || s->now.mono - t->at >= TELL_AGAIN_MS)
            tell_one(s, state, h->name, t);
        tell_settings(s, state_settings(state), h, t);
    }
}

void leader_told_clear(struct leader *d)
{
    for (size_t i = 0; i < d->n_told; i++)
        free(d->told[i].host);
    free(TAKE_PTR(d->told));
    d->n_told = d->cap_told = 0;
}
