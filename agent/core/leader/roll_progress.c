/* roll_progress.c - the progress of a rolling update, from the stages of its hosts (roll.c). */
#include "agent/core/leader/leader_progress.h"
#include "agent/core/planning/needed.h"
#include "agent/core/progress/drains.h"

static void describe_end(const Skein__Roll *roll, struct progress *ret)
{
    struct progress_names left = {0};
    for (size_t i = 0; i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage == ROLL_STAGE(LEFT))
            progress_add_name(&left, roll->hosts[i]->host);
    if (roll->state == ROLL_STATE(CANCELLED))
        progress_set(ret, PROGRESS_CANCELLED, NULL, "the rolling update was %s", roll->reason);
    else if (left.n > 0)
        progress_set(ret, PROGRESS_SKIPPED, NULL, "the rolling update has finished without %s",
                     left.text);
    else
        progress_set(ret, PROGRESS_DONE, NULL, "the rolling update has finished");
}

/* The update waits for an absent host until its own timeout, so the host does not block it. */
static bool describe_absence(const struct progress_context *c, const char *host,
                             struct progress *ret)
{
    if (!progress_check_host(c, host, ret))
        return false;
    if (ret->code == PROGRESS_HOST_SILENT)
        ret->code = PROGRESS_HOST_AWAY;
    return true;
}

static void describe_draining(const struct leader *d, const struct progress_context *c,
                              const char *host, const char *news, struct progress *ret)
{
    progress_of_drain(c, host, ret);
    if (ret->code == PROGRESS_HOST_SILENT)
        ret->code = PROGRESS_HOST_AWAY;
    enum progress_state state = progress_get_state(ret);
    if (state != PROGRESS_STATE_SUCCEEDED && state != PROGRESS_STATE_FAILED)
        return;
    if (describe_absence(c, host, ret))
        return;
    if (leader_roll_host_must_stay_up(d, c->state, host))
        progress_set(ret, PROGRESS_NO_NEXT_HOST, host, "the update of %s is waiting: %s", host,
                     news);
    else
        progress_set(ret, PROGRESS_STARTING, host, "the update of %s is about to begin", host);
}

/* Returns false if the update is not waiting for this host. */
static bool describe_host(const struct leader *d, const struct progress_context *c,
                          const Skein__RollHost *h, struct progress *ret)
{
    const char *news = leader_roll_news(d, c->s, c->state, h->host);
    if (h->stage == ROLL_STAGE(DRAINS)) {
        describe_draining(d, c, h->host, news, ret);
        return true;
    }
    if (h->stage == ROLL_STAGE(WORKS)) { /* its reboot is part of the work */
        progress_set(ret, PROGRESS_RUNNING, h->host, "%s is being updated%s%s", h->host,
                     news[0] != '\0' ? ": " : "", news);
        return true;
    }
    bool is_asleep = planning_host_is_in_standby(c->s, c->view, c->state, h->host);
    if (h->stage == ROLL_STAGE(DONE))
        return !is_asleep && !admin_drains(state_admin(c->state), h->host) &&
               describe_absence(c, h->host, ret);
    if (h->stage > ROLL_STAGE(DONE))
        return false;

    const struct plan *wake = state_find_wake_plan(c->state, h->host);
    if (wake != NULL) {
        progress_of_plan(c, wake, ret);
        return true;
    }
    if (describe_absence(c, h->host, ret)) {
        if (is_asleep) /* the update wakes the host, and stops if that fails */
            ret->remedy = "";
        return true;
    }
    if (h->stage == ROLL_STAGE(WAITS))
        return false;
    progress_set(ret, PROGRESS_UNCONFIRMED, h->host, "%s is checking whether it needs the update",
                 h->host);
    return true;
}

static bool describe_hosts(const struct leader *d, const struct progress_context *c,
                           const Skein__Roll *roll, struct progress *ret)
{
    bool found = false;
    for (size_t i = 0; i < roll->n_hosts; i++) {
        struct progress of_host;
        if (!describe_host(d, c, roll->hosts[i], &of_host))
            continue;
        if (!found || progress_precedes(&of_host, ret))
            *ret = of_host;
        found = true;
    }
    return found;
}

/* Returns false if nothing keeps the next host from beginning. */
static bool describe_hold(const struct progress_context *c, struct progress *ret)
{
    struct err held;
    if (state_roll_goes(c->state, c->s->now.wall, &held) != -ERR_UNAVAILABLE)
        return false;
    if (admin_freeze(state_admin(c->state), c->s->now.wall) != NULL) {
        progress_set(ret, PROGRESS_FROZEN, NULL, "%s", held.msg);
    } else {
        progress_set(ret, PROGRESS_WINDOW, NULL, "%s", held.msg);
        ret->remedy = "wait; to see the windows, run: skein roll show";
    }
    return true;
}

const char *leader_find_roll_host_to_skip(const struct state *state)
{
    const Skein__Roll *roll = state_roll(state);
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++) {
        const Skein__RollHost *h = roll->hosts[i];
        if (h->failed && h->stage == ROLL_STAGE(WORKS) &&
            !admin_is_taken(state_admin(state), h->host, roll->id))
            return h->host;
    }
    return NULL;
}

void leader_get_roll_progress(const struct leader *d, const struct progress_context *c,
                              struct progress *ret)
{
    const Skein__Roll *roll = state_roll(c->state);
    if (roll == NULL) {
        progress_set(ret, PROGRESS_NOT_ORDERED, NULL, "no rolling update has been started");
        return;
    }
    if (roll_is_over(roll)) {
        describe_end(roll, ret);
        return;
    }
    if (roll->state == ROLL_STATE(STOPPED)) {
        progress_set(ret, PROGRESS_ROLL_STOPPED, NULL, "the rolling update has stopped: %s",
                     roll->reason);
        if (leader_find_roll_host_to_skip(c->state) != NULL)
            ret->remedy = "check that the script has ended, and run: skein roll resume --skip";
        return;
    }

    /* A script that has begun runs to its end, even after a pause or during a freeze. */
    bool is_updating = roll_count(roll, ROLL_STAGE(WORKS)) > 0;
    if (!is_updating && roll->state == ROLL_STATE(PAUSED)) {
        progress_set(ret, PROGRESS_PAUSED, NULL, "the rolling update was %s", roll->reason);
        ret->remedy = "run: skein roll resume";
        return;
    }
    if (!is_updating && describe_hold(c, ret))
        return;
    if (describe_hosts(d, c, roll, ret))
        return;
    const char *obstacle = leader_roll_news(d, c->s, c->state, NULL);
    if (obstacle[0] != '\0')
        progress_set(ret, PROGRESS_NO_NEXT_HOST, NULL, "%s", obstacle);
    else
        progress_set(ret, PROGRESS_PLANNING, NULL, "the leader is choosing the next host");
}
