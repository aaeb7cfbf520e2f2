#include "agent/core/planning/voter_safety.h"

#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet.h"
#include "proto/base/failure_domain.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

/* The voters cannot change while a permit is valid, so the votes leave before the evacuation. */
#define WARNING_MILLIMINUTES 45000
#define CHANGE_MS 60000 /* for the leader to move a vote once it may */

const char *voter_safety_get_domain(const struct view_host *host)
{
    if (host == NULL)
        return NULL;
    /* The mesh does not describe this agent's own host. */
    if (host->failure_domain == NULL && host->capability != NULL)
        return null_if_empty(or_empty(host->capability->failure_domain));
    return host->failure_domain;
}

bool voter_safety_is_in_hot_air(const struct view_host *host)
{
    const struct view_thermal *thermal = host != NULL ? view_thermal_of(host, false) : NULL;
    return thermal != NULL && thermal->verdict.air == THERMAL_AIR_HOT;
}

bool voter_safety_loses_cooling(const struct view_host *host)
{
    if (!voter_safety_is_in_hot_air(host))
        return false;
    const struct thermal *verdict = &view_thermal_of(host, false)->verdict;
    bool nears_limit =
        verdict->minutes_left != QUANTITY_UNKNOWN && verdict->minutes_left <= WARNING_MILLIMINUTES;
    return verdict->state == THERMAL_FAILING || nears_limit;
}

/* Returns the host's failure domain without the rack, which is its last part, or NULL. To be freed.
 */
static char *copy_room(const struct view_host *host)
{
    const char *domain = or_empty(voter_safety_get_domain(host));
    const char *rack = strrchr(domain, '/');
    return rack != NULL ? xasprintf("%.*s", (int)(rack - domain), domain) : NULL;
}

static size_t count_voters(const struct node_conf *conf, const struct view *view, const char *room)
{
    size_t n = 0;
    for (size_t i = 0; i < conf->n_voters; i++)
        n += failure_domain_is_within(voter_safety_get_domain(view_find(view, conf->voters[i])),
                                      room);
    return n;
}

static bool is_unused_candidate(const struct step *s, const struct state *state,
                                const struct view_host *h)
{
    if (step_votes(s->conf, h->name) || voter_safety_is_in_hot_air(h))
        return false;
    enum host_state host_state = fleet_host_state(h, state, s);
    if (host_state != HOST_UP)
        return host_state == HOST_STANDBY;
    bool are_voters_fixed = s->conf->group.number == 0;
    msec uptime = sat_sub(s->now.wall, sat_signed(h->summary->incarnation));
    return are_voters_fixed || uptime >= s->conf->voters_patience + CHANGE_MS;
}

/* Returns the room that holds a quorum, or NULL. To be freed. */
static char *find_quorum_room(const struct node_conf *conf, const struct view *view)
{
    for (size_t i = 0; i < conf->n_voters; i++) {
        _cleanup_(freep) char *room = copy_room(view_find(view, conf->voters[i]));
        if (room != NULL && count_voters(conf, view, room) > conf->n_voters / 2)
            return TAKE_PTR(room);
    }
    return NULL;
}

int voter_safety_check_spread(const struct step *s, const struct view *view,
                              const struct state *state, const char **ret_candidate,
                              struct err *err)
{
    _cleanup_(freep) char *crowded = find_quorum_room(s->conf, view);
    if (crowded == NULL)
        return 0;
    /* With two rooms, one of them always holds a quorum, so only a spread without one is better. */
    size_t most_per_room = s->conf->n_voters / 2, n_seats = 0;
    const char *candidate = NULL;
    _cleanup_json_ json_t *seats = json_object();
    FOR_EACH_VIEW_HOST (h, view) {
        _cleanup_(freep) char *room = copy_room(h);
        bool votes = step_votes(s->conf, h->name);
        if (room == NULL || (!votes && !is_unused_candidate(s, state, h)))
            continue;
        json_int_t taken = json_integer_value(json_object_get(seats, room));
        json_object_set_new(seats, room, json_integer(taken + 1));
        n_seats += (size_t)taken < most_per_room;
        if (!votes && candidate == NULL && count_voters(s->conf, view, room) < most_per_room)
            candidate = h->name;
    }
    if (n_seats < s->conf->n_voters || candidate == NULL)
        return 0;
    *ret_candidate = candidate;
    return err_set(
        err, ERR_CONFLICT,
        "%zu of %zu voters are in %s, so its failure would cost the quorum; %s could vote instead",
        count_voters(s->conf, view, crowded), s->conf->n_voters, crowded, candidate);
}
