#include "agent/core/planning/voter_seats.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_safety.h"
#include "proto/base/texts.h"

struct seat {
    enum quorum_seat kind;
    const char *why; /* follows the host's name; NULL if it is up or leaving */
};

static bool is_leaving(const struct seat_change *change, const char *host)
{
    return texts_contain_n(change->leaving, change->n_leaving, host);
}

static bool is_in_maintenance(const struct departures *d, const char *host)
{
    return admin_host_state(state_admin(d->state), host) == SKEIN__HOST_STATE__HOST_MAINTENANCE;
}

static struct seat judge_running_host(const struct seat_change *change, const char *host)
{
    if (change->answers == NULL || probes_confirm(change->answers, host))
        return (struct seat){SEAT_UP, NULL};
    if (probes_is_overdue(change->answers, host))
        return (struct seat){SEAT_UNCONFIRMED, "does not answer"};
    return (struct seat){SEAT_UNCONFIRMED, "has not answered yet"};
}

static struct seat judge_voter(const struct departures *d, const struct seat_change *change,
                               const char *host)
{
    if (is_leaving(change, host))
        return (struct seat){SEAT_LEAVING, NULL};
    if (is_in_maintenance(d, host))
        return (struct seat){SEAT_AWAY, "is in maintenance"};
    if (change->drained_voters_leave && admin_drains(state_admin(d->state), host))
        return (struct seat){SEAT_AWAY, "is drained"};
    if (text_is(sleeping_voter_find_expected(d->step, d->view, d->state), host))
        return (struct seat){SEAT_WAKING, reports_describe(CONDITION_ASLEEP)};
    if (!reports_are_recent(view_find(d->view, host), d->step)) {
        enum host_condition condition = reports_judge_by_name(d->view, d->state, d->step, host);
        return (struct seat){SEAT_AWAY, reports_describe(condition)};
    }
    if (!view_reachable(view_find(d->view, host)))
        return (struct seat){SEAT_AWAY, "does not answer"};
    if (!departure_host_remains(d, host))
        return (struct seat){SEAT_AWAY, "is being updated, or is about to go down"};
    return judge_running_host(change, host);
}

static bool may_succeed_voter(const struct departures *d, const struct seat_change *change,
                              const struct view_host *h)
{
    if (step_votes(d->step->conf, h->name) || is_leaving(change, h->name))
        return false;
    if (!departure_host_remains(d, h->name) || voter_safety_is_in_hot_air(h))
        return false;
    return fleet_host_state(h, d->state, d->step) == HOST_UP;
}

/* Fills at most n_free seats. The caller has not counted those. Returns how many stay free. */
static size_t seat_successors(const struct departures *d, const struct seat_change *change,
                              size_t n_free, struct quorum_seats *seats)
{
    size_t n_unconfirmed = 0;
    FOR_EACH_VIEW_HOST (h, d->view) {
        if (n_free == 0 || n_unconfirmed == GROUP_VOTERS_MAX)
            break;
        if (!may_succeed_voter(d, change, h))
            continue;
        if (judge_running_host(change, h->name).kind == SEAT_UP) {
            seats->n[SEAT_UP]++;
            n_free--;
        } else {
            n_unconfirmed++;
        }
    }
    n_unconfirmed = MIN(n_unconfirmed, n_free);
    seats->n[SEAT_UNCONFIRMED] += n_unconfirmed;
    return n_free - n_unconfirmed;
}

struct quorum_seats voter_seats_count(const struct departures *d, const struct seat_change *change)
{
    const struct node_conf *conf = d->step->conf;
    bool moves_votes = change->moves_votes && conf->group.number != 0; /* 0: they are fixed */
    struct quorum_seats seats = {0};
    size_t n_free = 0;
    for (size_t i = 0; i < conf->n_voters; i++) {
        const char *voter = conf->voters[i];
        if (moves_votes && (is_leaving(change, voter) || is_in_maintenance(d, voter)))
            n_free++;
        else
            seats.n[judge_voter(d, change, voter).kind]++;
    }
    n_free = seat_successors(d, change, n_free, &seats);
    /* Of two voters, the one that stays becomes the only voter. */
    if (conf->n_voters != 2)
        seats.n[SEAT_AWAY] += n_free;
    return seats;
}

bool voter_seats_has_successor(const struct departures *d, const char *voter)
{
    const struct node_conf *conf = d->step->conf;
    const struct seat_change change = {.leaving = &voter, .n_leaving = 1};
    struct quorum_seats seats = {0};
    if (conf->group.number == 0)
        return false;
    /* In a handover, the successor votes beside the only voter for a moment. */
    return conf->n_voters == 2 || seat_successors(d, &change, 1, &seats) == 0;
}

bool voter_seats_update_needs_handover(const struct step *s, const struct state *state,
                                       const char *host)
{
    const Skein__Roll *roll = state_roll(state);
    if (s->conf->n_voters > 2 || s->conf->voters_patience == 0 || roll_is_over(roll))
        return false;
    const Skein__RollHost *h = roll_host(roll, host);
    return h != NULL && h->stage == ROLL_STAGE(DRAINS) && step_votes(s->conf, host);
}

bool voter_seats_await_answers(const struct departures *d, const struct seat_change *change)
{
    const struct node_conf *conf = d->step->conf;
    struct quorum_seats expected = {0};
    for (size_t i = 0; i < conf->n_voters; i++) {
        enum quorum_seat kind = judge_voter(d, change, conf->voters[i]).kind;
        if (kind == SEAT_UNCONFIRMED && probes_is_overdue(change->answers, conf->voters[i]))
            kind = SEAT_AWAY;
        expected.n[kind]++;
    }
    return quorum_judge(expected) == QUORUM_UNCONFIRMED;
}

char *voter_seats_describe_absent(const struct departures *d, const struct seat_change *change)
{
    const struct node_conf *conf = d->step->conf;
    struct buf text = {0};
    for (size_t i = 0; i < conf->n_voters; i++) {
        const char *why = judge_voter(d, change, conf->voters[i]).why;
        if (why != NULL)
            buf_addf(&text, "%svoter %s %s", text.len > 0 ? ", " : "", conf->voters[i], why);
    }
    if (text.len == 0)
        buf_adds(&text, "too few voters would remain");
    return buf_take(&text);
}
