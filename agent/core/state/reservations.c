/* state/reservations.c - a copy of the leader's placement reservations, for the next leader. No
 * vote depends on the reservations. The leader decides when a reservation ends. */
#include "agent/core/state/state_priv.h"

/* The leader stays below these limits. Beyond them, the oldest reservations are dropped. */
#define RECORDS_MAX 4096

static void drop_key(struct state *st, uint64_t key)
{
    for (size_t i = 0; i < st->n_reservations; i++)
        if (st->reservations[i]->key == key) {
            messages_remove(st->reservations, &st->n_reservations, i);
            return;
        }
}

static void apply_limits(struct state *st)
{
    size_t bytes = 0;
    for (size_t i = 0; i < st->n_reservations; i++)
        bytes += st->reservations[i]->vm.len;
    while (st->n_reservations > RECORDS_MAX || bytes > STATE_RESERVATION_BYTES) {
        bytes -= st->reservations[0]->vm.len;
        messages_remove(st->reservations, &st->n_reservations, 0);
    }
}

int state_apply_reservations(struct state *st, const Skein__Reservations *m, struct err *err)
{
    if (m->n_added > RECORDS_MAX || m->n_ended > RECORDS_MAX)
        return err_set(err, ERR_LIMIT, "a log entry changes more than %d reservations",
                       RECORDS_MAX);
    for (size_t i = 0; i < m->n_added; i++)
        if (m->added[i]->host == NULL || !m->added[i]->has_vm ||
            m->added[i]->expires_at_ms > INT64_MAX / 2)
            return err_set(err, ERR_INVALID, "a reservation lacks its host, VM or expiry time");
    for (size_t i = 0; i < m->n_ended; i++)
        drop_key(st, m->ended[i]);
    ARRAY_RESERVE(st->reservations, st->cap_reservations, st->n_reservations + m->n_added);
    for (size_t i = 0; i < m->n_added; i++) {
        drop_key(st, m->added[i]->key);
        st->reservations[st->n_reservations++] = CODEC_COPY(m->added[i]);
    }
    apply_limits(st);
    st->last.kind = STATE_RESERVATIONS;
    return 0;
}

size_t state_reservations(const struct state *st, Skein__Reservation *const **ret)
{
    *ret = st->reservations;
    return st->n_reservations;
}
