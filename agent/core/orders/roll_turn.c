#include "agent/core/orders/roll_turn.h"

/* Grace period after a time window closes, as a host learns of its turn with a short delay. */
#define OVERRUN_MS 60000

static void check_time(const struct roll_command *roll, msec wall, struct err *err)
{
    const struct roll_terms *t = &roll->terms;
    if (wall >= roll->expires_at)
        err_set(err, ERR_EXPIRED, "the rolling update's signature has expired");
    else if (!window_open(t->windows, t->n_windows, wall) &&
             !window_open(t->windows, t->n_windows, wall - OVERRUN_MS))
        err_set(err, ERR_UNAVAILABLE,
                "the current time is outside the rolling update's time windows");
}

int roll_verify_host_update_is_signed(const struct trust *trust, const char *cluster_uuid,
                                      const char *host, msec wall, const Skein__RollAsk *ask,
                                      struct roll_task *ret, struct err *err)
{
    _cleanup_(freep) struct roll_command *c = xmalloc(sizeof *c);
    struct roll_task task = {.works = ask->works, .since_ms = ask->since_ms};
    if (roll_verify(ask->roll, trust, cluster_uuid, wall, c, err) < 0)
        return -(int)err->code;
    if (c->verb != ROLL_START || !roll_names(c->terms.hosts, host))
        return err_set(err, ERR_DENIED,
                       "the command signed by %s is not a rolling update of this host", c->person);
    memcpy(task.roll, c->id, sizeof task.roll);
    memcpy(task.run, c->id, sizeof task.run);
    memcpy(task.program, c->terms.program, sizeof task.program);
    check_time(c, wall, &task.not_now);

    /* The program runs once for the "roll" command, and once more for each "roll-resume". */
    if (ask->again != NULL) {
        if (roll_verify(ask->again, trust, cluster_uuid, wall, c, err) < 0)
            return -(int)err->code;
        if (c->verb != ROLL_RESUME || c->skip || strcmp(c->id, task.roll) != 0)
            return err_set(err, ERR_DENIED, "no user has signed a retry of rolling update %s",
                           task.roll);
        memcpy(task.run, c->digest, sizeof task.run - 1);
    }
    *ret = task;
    return 0;
}
