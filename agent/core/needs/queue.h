/* queue.h - the order in which needs are planned. Pure.
 *
 * In each tick, the producers state what is needed. The queue serves the needs by the priority of
 * their kind. Within a priority, the scope that has waited longest goes first. Needs are derived
 * from the replicated state and the reports, so a new leader finds the same ones. */
#ifndef SKEIN_AGENT_CORE_NEEDS_QUEUE_H
#define SKEIN_AGENT_CORE_NEEDS_QUEUE_H

#include "agent/core/term/term.h"

#define NEED_KEEPS_TURN ((msec)-1)

struct need;
struct needs_pass;

struct producer {
    const char *name;
    /* Begins to plan for the need, and returns the pause before the scope's next attempt. Returns
     * NEED_KEEPS_TURN if the producer is busy. */
    msec (*plan)(struct needs_pass *pass, const struct need *need);
};

struct need {
    const struct producer *producer;
    enum work_kind kind;
    /* The producer's name and the subject, such as "return hv3". The plan is proposed under this
     * key. */
    char scope[LEADER_KEY_SIZE];
    const void *subject; /* for the producer; valid until the queue has been served */
    bool is_stated;      /* in this tick */
    uint64_t turn;
    msec retry_at; /* monotonic */
};

struct need_queue {
    struct need *needs;
    size_t n_needs, capacity;
    uint64_t last_turn;
};

/* `name` distinguishes the producer's scopes, and is NULL if it has only one. */
void need_queue_state(struct need_queue *queue, const struct producer *producer,
                      enum work_kind kind, const char *name, const void *subject);
/* Serves the stated needs, except those whose scope is pausing or has an uncommitted plan. */
void need_queue_serve(struct need_queue *queue, const struct term *term, const struct step *s,
                      struct needs_pass *pass);
void need_queue_clear(struct need_queue *queue);

#endif
