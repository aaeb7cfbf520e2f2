/* dispatch.c - the leader's part. The leader keeps nothing that the fencers do not repeat, so a new
 * leader continues within a second. */
#include "agent/core/fence/fence_priv.h"

#define ORDER_EVERY_MS 1000
#define NEWS_MAX 1024

void fence_dispatch_clear(struct fence_dispatch *d)
{
    for (size_t i = 0; i < d->n_fencers; i++)
        skein__fence_report__free_unpacked(d->fencers[i].report, NULL);
    for (size_t i = 0; i < d->n_news; i++)
        skein__fence_note__free_unpacked(d->news[i].note, NULL);
    free(d->fencers);
    free(d->news);
    json_decref(d->without_leases);
    *d = (struct fence_dispatch){0};
}

void fence_dispatch_role(struct fence_dispatch *d, const struct fence_context *c)
{
    if (!fence_leads(c))
        fence_dispatch_clear(d);
    else if (d->leads_since == 0)
        d->leads_since = c->step->now.mono;
}

/* ---- queries ---- */

bool fence_leads(const struct fence_context *c)
{
    return strcmp(c->leader, c->step->conf->host) == 0;
}

const char *fence_fencer_at(const struct fence_context *c, size_t i)
{
    const struct ha_consent *consent = ha_consent(state_ha(c->state));
    const struct node_conf *conf = c->step->conf;
    if (consent != NULL && consent->n_fencers > 0)
        return i < consent->n_fencers ? consent->fencers[i] : NULL;
    return i < conf->n_voters ? conf->voters[i] : NULL;
}

bool fence_is_reachable(const struct fence_context *c, const char *host)
{
    const struct view_host *known = view_find(c->view, host);
    return strcmp(host, c->step->conf->host) == 0 || (known != NULL && view_reachable(known));
}

static struct fence_member *find_fencer(const struct fence_dispatch *d, const char *name)
{
    return FIND_BY_TEXT(d->fencers, d->n_fencers, name, name);
}

const Skein__FenceReport *fence_dispatch_report_of(const struct fence_dispatch *d,
                                                   const char *fencer)
{
    const struct fence_member *member = find_fencer(d, fencer);
    return member != NULL ? member->report : NULL;
}

size_t fence_dispatch_count(const struct fence_dispatch *d, const struct fence_context *c,
                            const char *fencer, const char *host, bool verified)
{
    Skein__FenceDevice *const *devices;
    size_t count = 0, n = fence_report_devices(fence_dispatch_report_of(d, fencer), host, &devices);
    for (size_t i = 0; i < n; i++)
        count += (state_fence_device(c->state, host, devices[i]->id) != NULL) == verified;
    return count;
}

const struct fence_news *fence_dispatch_news(const struct fence_dispatch *d,
                                             const Skein__FenceCase *about)
{
    const struct fence_news *best = NULL;
    for (size_t i = 0; i < d->n_news; i++)
        if (codec_equal(&d->news[i].note->about->base, &about->base) &&
            (best == NULL || (d->news[i].note->blocked && !best->note->blocked)))
            best = &d->news[i];
    return best;
}

/* ---- from the fencers ---- */

static bool is_from_fencer(const struct fence_context *c, const char *from)
{
    return fence_is_fencer(ha_consent(state_ha(c->state)), c->step->conf, from);
}

/* A report may arrive just before this agent learns that it is the leader. */
void fence_dispatch_report(struct fence_dispatch *d, const struct fence_context *c,
                           const char *from, const Skein__FenceReport *report)
{
    struct fence_member *member = find_fencer(d, from);
    if (!is_from_fencer(c, from) || report->n_devices > FENCE_REPORT_DEVICES_MAX + 1)
        return;
    for (size_t i = 0; i < report->n_devices; i++)
        if (report->devices[i]->host == NULL ||
            (report->devices[i]->id != NULL && report->devices[i]->name == NULL))
            return;
    if (member == NULL) {
        member = ARRAY_APPEND(d->fencers, d->n_fencers, d->cap_fencers, (struct fence_member){0});
        snprintf(member->name, sizeof member->name, "%s", from);
    }
    skein__fence_report__free_unpacked(member->report, NULL);
    member->report = (Skein__FenceReport *)codec_copy(&report->base);
}

static void keep_news(struct fence_dispatch *d, const struct step *s, const char *from,
                      const Skein__FenceNote *note)
{
    Skein__FenceNote kept = *note;
    size_t i = 0;
    while (i < d->n_news && (strcmp(d->news[i].fencer, from) != 0 ||
                             !codec_equal(&d->news[i].note->about->base, &note->about->base)))
        i++;
    if (i == NEWS_MAX)
        return;
    if (i == d->n_news) {
        ARRAY_APPEND(d->news, d->n_news, d->cap_news, (struct fence_news){0});
        snprintf(d->news[i].fencer, sizeof d->news[i].fencer, "%s", from);
    }
    kept.has_change = 0;
    skein__fence_note__free_unpacked(d->news[i].note, NULL);
    d->news[i].note = (Skein__FenceNote *)codec_copy(&kept.base);
    d->news[i].at = s->now.mono;
}

/* A device that one fencer has removed stays verified while another fencer may have it. */
static bool is_still_used(const struct fence_dispatch *d, const struct fence_context *c,
                          const char *host, const char *id)
{
    const char *fencer;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++) {
        const Skein__FenceReport *report = fence_dispatch_report_of(d, fencer);
        if (report == NULL || fence_report_find(report, host, id) != NULL)
            return true;
    }
    return false;
}

void fence_dispatch_note(struct fence_dispatch *d, const struct fence_context *c, const char *from,
                         const Skein__FenceNote *note)
{
    const char *host = note->about->host;
    _cleanup_(decoded_freep) ProtobufCMessage *change = NULL;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    struct err err;
    bool revokes = note->about->loss == 0 && note->about->drill == 0;
    if (!fence_leads(c) || !is_from_fencer(c, from))
        return;
    if (note->message != NULL)
        keep_news(d, c->step, from, note);
    if (!note->has_change || (revokes && !state_fence_verified(c->state, host)) ||
        (note->removed != NULL && is_still_used(d, c, host, note->removed)) ||
        codec_unpack(&skein__host_signed__descriptor, "fencing", note->change.data,
                     note->change.len, &change, &err) < 0)
        return;
    entry.kind_case = SKEIN__ENTRY__KIND_FENCE;
    entry.fence = (Skein__HostSigned *)change;
    effect_propose(c->step, OWNER_FENCE, &entry);
}

/* ---- to the fencers ---- */

static bool is_available(const struct fence_context *c, const char *fencer, const char *host)
{
    return strcmp(fencer, host) != 0 && fence_is_reachable(c, fencer);
}

/* Does the fencer have a verified device that passed its last check? */
static bool is_ready(const struct fence_dispatch *d, const struct fence_context *c,
                     const char *fencer, const char *host)
{
    Skein__FenceDevice *const *devices = NULL;
    size_t n_devices = fence_report_devices(fence_dispatch_report_of(d, fencer), host, &devices);
    for (size_t i = 0; i < n_devices; i++)
        if (devices[i]->message == NULL &&
            state_fence_device(c->state, host, devices[i]->id) != NULL)
            return true;
    return false;
}

bool fence_dispatch_can_fence(const struct fence_dispatch *d, const struct fence_context *c,
                              const char *fencer, const char *host)
{
    return is_available(c, fencer, host) && is_ready(d, c, fencer, host);
}

static void order_loss(const struct fence_dispatch *d, const struct fence_context *c,
                       const Skein__HostRecord *lost)
{
    Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
    Skein__FenceOrder order = SKEIN__FENCE_ORDER__INIT;
    const char *fencer;
    about.host = lost->host;
    about.has_loss = order.has_rank = 1;
    about.loss = lost->loss;
    order.about = &about;
    for (int ready = 1; ready >= 0; ready--)
        for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++) {
            if (!is_available(c, fencer, lost->host) || is_ready(d, c, fencer, lost->host) != ready)
                continue;
            FENCE_SEND(c->step, fencer, ORDER, order, &order);
            order.rank++;
        }
}

/* Reminds the fencer that has powered the host off, because its agent may have restarted since. */
static void order_power_on(const struct fence_context *c, const Skein__HostRecord *lost)
{
    const Skein__FenceChange *off = state_fence_find_power_off(c->state, lost, c->step->now.wall);
    Skein__FenceOrder order = SKEIN__FENCE_ORDER__INIT;
    if (off == NULL || off->fencer == NULL || !fence_is_reachable(c, off->fencer))
        return;
    order.about = off->about;
    FENCE_SEND(c->step, off->fencer, ORDER, order, &order);
}

/* The fencer with the most devices that still need a drill, and then with the most devices. */
static const char *choose_driller(const struct fence_dispatch *d, const struct fence_context *c,
                                  const char *host)
{
    const char *fencer, *best = NULL;
    size_t best_score = 0;
    for (size_t i = 0; (fencer = fence_fencer_at(c, i)) != NULL; i++) {
        size_t score = fence_dispatch_count(d, c, fencer, host, false) * (FENCE_VERIFIED_MAX + 1) +
                       fence_dispatch_count(d, c, fencer, host, true);
        if (is_available(c, fencer, host) && (best == NULL || score > best_score)) {
            best = fencer;
            best_score = score;
        }
    }
    return best;
}

static void order_drill(struct fence_dispatch *d, const struct fence_context *c,
                        const Skein__FenceDrill *drill)
{
    Skein__FenceOrder order = SKEIN__FENCE_ORDER__INIT;
    const char *fencer = drill->fencer;
    if (fencer == NULL && d->drill == drill->about->drill)
        fencer = d->driller;
    if (fencer == NULL || !fence_is_reachable(c, fencer))
        fencer = choose_driller(d, c, drill->about->host);
    if (fencer == NULL)
        return;
    if (fencer != d->driller)
        snprintf(d->driller, sizeof d->driller, "%s", fencer);
    d->drill = drill->about->drill;
    order.about = drill->about;
    CODEC_SET(&order, envelope, drill->envelope);
    FENCE_SEND(c->step, fencer, ORDER, order, &order);
}

static void expire_news(struct fence_dispatch *d, msec now)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->n_news; i++)
        if (now - d->news[i].at <= FENCE_FORGET_MS)
            d->news[kept++] = d->news[i];
        else
            skein__fence_note__free_unpacked(d->news[i].note, NULL);
    d->n_news = kept;
}

/* The search decodes every definition of the host, and a loss can stay unproven for hours. */
static bool has_leases(struct fence_dispatch *d, const struct fence_context *c,
                       const Skein__HostRecord *host)
{
    const json_t *searched = json_object_get(d->without_leases, host->host);
    if (searched != NULL && (uint64_t)json_integer_value(searched) == host->revision)
        return false;
    if (state_fence_has_leases(c->state, host->host))
        return true;
    if (d->without_leases == NULL)
        d->without_leases = json_object();
    json_object_set_new(d->without_leases, host->host, json_integer((json_int_t)host->revision));
    return false;
}

void fence_dispatch_tick(struct fence_dispatch *d, const struct fence_context *c)
{
    const Skein__FenceDrill *drill = state_fence_drill(c->state);
    struct moment now = c->step->now;
    if (!fence_leads(c) || now.mono < d->order_at)
        return;
    d->order_at = now.mono + ORDER_EVERY_MS;
    expire_news(d, now.mono);
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(c->state), &hosts);
    for (size_t i = 0; i < n_hosts; i++) {
        Skein__HostRecord *host = hosts[i];
        if (ha_is_lost(host) && !ha_is_proven_lost(host) &&
            (state_fence_verified(c->state, host->host) || has_leases(d, c, host)))
            order_loss(d, c, host);
        order_power_on(c, host);
    }
    if (fence_drill_is_open(drill, now.wall))
        order_drill(d, c, drill);
}
