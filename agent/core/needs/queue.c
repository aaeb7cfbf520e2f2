#include "agent/core/needs/queue.h"

#include <stdio.h>

#include "proto/base/sorted.h"

void need_queue_state(struct need_queue *queue, const struct producer *producer,
                      enum work_kind kind, const char *name, const void *subject)
{
    struct need stated = {.producer = producer};
    snprintf(stated.scope, sizeof stated.scope, "%s%s%.140s", producer->name,
             name != NULL ? " " : "", or_empty(name));
    struct need *need = FIND_BY_TEXT(queue->needs, queue->n_needs, scope, stated.scope);
    if (need == NULL) {
        stated.turn = ++queue->last_turn;
        need = ARRAY_APPEND(queue->needs, queue->n_needs, queue->capacity, stated);
    }
    need->kind = kind;
    need->subject = subject;
    need->is_stated = true;
}

static int by_priority_and_turn(const void *first, const void *second)
{
    const struct need *a = first, *b = second;
    int order = (int)work_get(a->kind)->priority - (int)work_get(b->kind)->priority;
    if (order != 0)
        return order;
    return (a->turn > b->turn) - (a->turn < b->turn);
}

/* A pause outlasts its need, so that a need that comes and goes cannot escape it. */
static void drop_met_needs(struct need_queue *queue, msec now)
{
    size_t kept = 0;
    for (size_t i = 0; i < queue->n_needs; i++) {
        struct need need = queue->needs[i];
        if (!need.is_stated && now >= need.retry_at)
            continue;
        need.is_stated = false;
        queue->needs[kept++] = need;
    }
    queue->n_needs = kept;
}

void need_queue_serve(struct need_queue *queue, const struct term *term, const struct step *s,
                      struct needs_pass *pass)
{
    const struct producer *previous = NULL;
    ARRAY_SORT(queue->needs, queue->n_needs, by_priority_and_turn);
    for (size_t i = 0; i < queue->n_needs; i++) {
        struct need *need = &queue->needs[i];
        if (!need->is_stated || s->now.mono < need->retry_at || term_is_busy(term, need->scope))
            continue;
        /* Consecutive needs of a producer can share a snapshot, so they stay in one turn. */
        if (need->producer != previous && task_should_yield(s))
            break;
        previous = need->producer;
        msec pause = need->producer->plan(pass, need);
        if (pause == NEED_KEEPS_TURN)
            continue;
        need->retry_at = s->now.mono + pause;
        need->turn = ++queue->last_turn;
    }
    drop_met_needs(queue, s->now.mono);
}

void need_queue_clear(struct need_queue *queue)
{
    free(queue->needs);
    *queue = (struct need_queue){0};
}
