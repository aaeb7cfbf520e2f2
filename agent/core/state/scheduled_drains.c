#include "agent/core/state/scheduled_drains.h"

#include "agent/core/state/state_priv.h"
#include "proto/canon.h"

static bool read_schedule(const Skein__Vote *order, struct order *ret)
{
    /* The leader calls this often, so other orders are not parsed. */
    return order->has_command &&
           memmem(order->command.data, order->command.len, SCHEDULED_DRAIN_TYPE,
                  strlen(SCHEDULED_DRAIN_TYPE)) != NULL &&
           state_read_order(order, ret, &(struct err){0}) == 0 && ret->start_at != 0;
}

static bool drains_a_host(const struct state *st, const char *digest)
{
    char id[ADMIN_ID_SIZE];
    set_text(id, sizeof id, digest);
    Skein__HostAdmin *const *hosts = NULL;
    size_t n_hosts = admin_hosts(st->admin, &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        if (text_is(hosts[i]->drain, id))
            return true;
    return false;
}

bool state_scheduled_drain_has_started(const struct state *st, const Skein__Vote *order)
{
    return drains_a_host(st, order->key);
}

bool state_scheduled_drain_waits(const struct state *st, const Skein__Vote *order, msec wall,
                                 struct order *ret)
{
    return wall < (msec)order->expires_at_ms && read_schedule(order, ret) &&
           !drains_a_host(st, order->key);
}

static bool has_same_hosts(const struct order *a, const struct order *b)
{
    _cleanup_(freep) char *names = xstrdup(a->rolled);
    for (char *rest = names, *host; (host = strsep(&rest, " ")) != NULL;)
        if (host[0] != '\0' && !roll_names(b->rolled, host))
            return false;
    return strlen(a->rolled) == strlen(b->rolled); /* neither repeats a host */
}

const Skein__Vote *state_find_waiting_drain(const struct state *st, const struct order *schedule,
                                            msec wall)
{
    struct order o;
    for (size_t i = 0; i < st->n_orders; i++)
        if (state_scheduled_drain_waits(st, st->orders[i], wall, &o) &&
            has_same_hosts(&o, schedule))
            return st->orders[i];
    return NULL;
}

bool state_scheduled_drain_is_due(const struct state *st, const Skein__Vote *order, msec wall)
{
    struct order o;
    return state_scheduled_drain_waits(st, order, wall, &o) && wall >= o.start_at &&
           window_open(o.windows, o.n_windows, wall);
}

/* A host that is already draining or in maintenance stays under the command that put it there. */
static void omit_drained_hosts(const struct state *st, struct admin_command *drain,
                               struct buf *names)
{
    size_t kept = 0;
    for (size_t i = 0; i < drain->n_hosts; i++) {
        if (admin_drains(st->admin, drain->hosts[i]))
            continue;
        buf_addf(names, "%s%s", kept > 0 ? ", " : "", drain->hosts[i]);
        memmove(drain->hosts[kept++], drain->hosts[i], sizeof drain->hosts[i]);
    }
    drain->n_hosts = kept;
}

int state_start_scheduled_drain(struct state *st, const Skein__Vote *order, struct err *err)
{
    _cleanup_(trust_command_done) struct trust_command t = {0};
    _cleanup_(freep) struct admin_command *drain = xmalloc(sizeof *drain);
    _cleanup_(buf_done) struct buf names = {0};
    const struct trust *trust;
    if (!state_scheduled_drain_is_due(st, order, st->last.at))
        return err_set(err, ERR_STALE, "standing order %.12s is not a drain that is due",
                       order->key);
    if (state_trust(st, &trust, err) < 0 ||
        command_open(trust, st->conf->cluster_uuid, order->envelope.data, order->envelope.len,
                     st->last.at, &t, err) < 0 ||
        scheduled_drain_read(&t, st->last.at, drain, err) < 0)
        return -(int)err->code;
    set_text(st->last.who, sizeof st->last.who, t.person);
    omit_drained_hosts(st, drain, &names);
    if (drain->n_hosts == 0) {
        note_applied(st, STATE_ORDER, drain->nonce, "its hosts are already drained");
        st->last.verb = GATE_ORDER_REMOVE;
        state_drop_order(st, t.digest);
        return 0;
    }
    if (admin_apply(st->admin, drain, &order->envelope, st->last.at, st->last.with_reserves, err) <
        0)
        return -(int)err->code;
    timeline_note_command(st->timeline, drain, st->last.at);
    note_applied(st, STATE_ADMIN, names.data, drain->reason);
    st->last.admin = ADMIN_DRAIN;
    return 0;
}

json_t *state_list_started_drains(const struct state *st)
{
    json_t *started = json_array();
    struct order terms;
    Skein__Vote *const *orders = NULL;
    size_t n_orders = state_orders(st, &orders);
    for (size_t i = 0; i < n_orders; i++)
        if (read_schedule(orders[i], &terms) && drains_a_host(st, orders[i]->key))
            json_array_append_new(started, json_string(orders[i]->key));
    return started;
}

void state_drop_ended_drains(struct state *st, const json_t *started)
{
    JSON_EACH (digest, started)
        if (!drains_a_host(st, json_string_value(digest)))
            state_drop_order(st, json_string_value(digest));
}
