/* state/told.c - what each receiver of notices has been told. Nothing is judged by it: a voter of a
 * version that does not keep it costs a notice that comes twice, and no more. */
#include "agent/core/state/state_priv.h"

#define RECEIVERS_MAX 64 /* those that no configuration names any more are the first to go */

const Skein__Told *state_told(const struct state *st, const char *receiver)
{
    return FIND_POINTER_BY_TEXT(st->told, st->n_told, receiver, receiver);
}

int state_apply_told(struct state *st, const Skein__Told *told, struct err *err)
{
    if (told->receiver == NULL || told->n_keys > STATE_TOLD_KEYS_MAX)
        return err_set(
            err, ERR_INVALID,
            "notification record: the receiver is missing, or there are more than %d notifications",
            STATE_TOLD_KEYS_MAX);
    size_t i = FIND_POINTER_INDEX_BY_TEXT(st->told, st->n_told, receiver, told->receiver);
    if (i < st->n_told && st->told[i]->number >= told->number)
        return err_set(err, ERR_STALE, "notification record: message %llu was already recorded",
                       (unsigned long long)told->number);
    if (i < st->n_told)
        messages_remove(st->told, &st->n_told, i);
    else if (st->n_told == RECEIVERS_MAX)
        messages_remove(st->told, &st->n_told, 0);
    ARRAY_APPEND(st->told, st->n_told, st->cap_told, (Skein__Told *)codec_copy(&told->base));
    st->last.kind = STATE_TOLD;
    return 0;
}
