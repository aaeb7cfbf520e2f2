/* site_waves.c - decides when a site drain needs its next wave. */
#include <stdio.h>

#include "agent/core/needs/needs.h"
#include "agent/core/orders/site_drain.h"
#include "agent/core/sites/site_refusals.h"
#include "agent/core/sites/sites.h"

#define WAVE_RETRY_MS 5000 /* between two attempts to plan a wave */
#define WAVE_CHECK_MS 1000
#define WAVE_WATCH_MS 200 /* poll interval during a wave; short, to keep the link busy */
/* A new leader cannot report the end of a drain until the hosts have sent their details again. The
 * leader and the voters therefore leave the site only this long after the last wave. */
#define VACATE_DELAY_MS 3000

static json_t *build_wave_request(const struct needs_pass *pass, const json_t *drain)
{
    const char *from = text_at(drain, "site"), *to = text_at(drain, "to_site");
    json_t *order = json_deep_copy(drain);
    json_object_set_new(order, "refusals",
                        site_refusals(state_settings(pass->state), pass->view, from, to));
    return json_pack("{s:s, s:s, s:o, s:o}", "kind", "wave", "class", "drain", "order", order,
                     "reason", json_sprintf(SITE_DRAIN_REASON, from, to));
}

static msec plan_wave(struct needs_pass *pass, const struct need *need)
{
    const json_t *drain = need->subject;
    struct requests *r = &pass->needs->requests;
    struct err err;
    if (!needs_can_plan_request(pass))
        return NEED_KEEPS_TURN;
    int rc = sites_verify_waves(drain, pass->state, pass->view, pass->s->now.wall, &err);
    if (rc == -ERR_UNAVAILABLE) /* the last wave is still running */
        return WAVE_WATCH_MS;
    if (rc < 0 || sites_vms_left(drain, pass->view, pass->state, pass->s) == 0)
        return WAVE_CHECK_MS;
    if (needs_plan_request(pass, need, text_at(drain, "person"), build_wave_request(pass, drain)) ==
        0)
        snprintf(r->site_drain, sizeof r->site_drain, "%s", text_at(drain, "digest"));
    /* A blocked drain must leave time for less urgent requests, also if a search is slow. */
    return WAVE_RETRY_MS + (msec)view_count_vms(pass->view);
}

void needs_state_site_waves(struct needs_pass *pass)
{
    static const struct producer producer = {"site drain", plan_wave};
    pass->site_drains = sites_drains(pass->state, pass->s->now.wall);
    if (json_object_size(pass->site_drains) == 0)
        json_object_clear(pass->needs->wave_obstacles);
    JSON_EACH_MEMBER (site, drain, pass->site_drains)
        need_queue_state(&pass->needs->queue, &producer, WORK_DRAIN, text_at(drain, "digest"),
                         drain);
}

const char *needs_site_drain_obstacle(const struct needs *needs, const char *digest)
{
    return json_string_value(json_object_get(needs->wave_obstacles, digest));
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
    return term_knows_fleet(needs->term, s, view) && sites_vms_left(drain, view, state, s) == 0;
}
