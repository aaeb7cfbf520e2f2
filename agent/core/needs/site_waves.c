/* site_waves.c - decides when a site drain needs its next wave. */
#include <stdio.h>

#include "agent/core/needs/needs.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/sites/site_refusals.h"
#include "agent/core/sites/sites.h"

#define WAVE_CHECK_MS 1000
#define WAVE_WATCH_MS 200 /* poll interval during a wave; short, to keep the link busy */
/* A new leader cannot report the end of a drain until the hosts have sent their details again. The
 * leader and the voters therefore leave the site only this long after the last wave. */
#define VACATE_DELAY_MS 3000

json_t *needs_next_site_drain(struct needs *needs, const struct step *s, const struct view *view,
                              const struct state *state)
{
    struct requests *r = &needs->requests;
    if (s->now.mono < r->wave_at || term_is_busy(needs->term, LEADER_WAVE_KEY))
        return NULL;
    _cleanup_json_ json_t *drains = sites_drains(state, s->now.wall);
    if (json_object_size(drains) == 0 || !term_knows_fleet(needs->term, s, view))
        return NULL;
    r->wave_at = s->now.mono + WAVE_CHECK_MS;
    /* Several drains take turns, so that one with blocked VMs does not delay the others. */
    void *at = json_object_iter(drains);
    for (size_t i = r->wave_turn++ % json_object_size(drains); i > 0; i--)
        at = json_object_iter_next(drains, at);
    json_t *drain = json_object_iter_value(at);
    struct err err;
    int rc = sites_verify_waves(drain, state, view, s->now.wall, &err);
    if (rc == -ERR_UNAVAILABLE)
        r->wave_at = s->now.mono + WAVE_WATCH_MS;
    if (rc < 0 || sites_vms_left(drain, view, state, needs->term->conf) == 0)
        return NULL;
    json_object_set_new(drain, "refusals",
                        site_refusals(state_settings(state), view, text_at(drain, "site"),
                                      text_at(drain, "to_site")));
    const char *digest = text_at(drain, "digest");
    if (strcmp(r->wave_order, digest) != 0)
        r->wave_obstacle[0] = '\0';
    snprintf(r->wave_order, sizeof r->wave_order, "%s", digest);
    return json_incref(drain);
}

const char *needs_site_drain_obstacle(const struct needs *needs, const char *digest)
{
    const struct requests *r = &needs->requests;
    return r->wave_obstacle[0] != '\0' && strcmp(r->wave_order, digest) == 0 ? r->wave_obstacle
                                                                             : NULL;
}

bool needs_site_is_vacated(const struct needs *needs, const struct step *s, const struct view *view,
                           const struct state *state, const json_t *drains, const char *host)
{
    const json_t *drain = sites_drain_of(drains, host);
    if (drain == NULL)
        return false;
    FOR_EACH_PLAN (p, state)
        if (site_drain_is_wave(p->body) &&
            sites_drain_of(drains, p->body->moves[0].from) == drain &&
            (plan_state_running(p->state) || s->now.wall - p->changed_at < VACATE_DELAY_MS))
            return false;
    return term_knows_fleet(needs->term, s, view) &&
           sites_vms_left(drain, view, state, needs->term->conf) == 0;
}
