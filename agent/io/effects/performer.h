/* performer.h - carries the effects of a step out, in one place and one order: what must be durable
 * first (and the rest waits for the disk), then sends, proposals and answers, then jobs and
 * evaluations. Steps are performed in the order they came: none overtakes one that waits. Gossip
 * alone does not wait: a host whose disk is slow still answers its neighbours. */
#ifndef SKEIN_AGENT_IO_EFFECTS_PERFORMER_H
#define SKEIN_AGENT_IO_EFFECTS_PERFORMER_H

#include "agent/core/base/step.h"
#include "agent/io/store/store.h"

struct performer; /* opaque; belongs to the loop thread */

struct performer_hands {
    void *arg;
    /* Performs one effect, and may take ownership of its members by setting them to NULL. It is not
     * called while an earlier effect is still waiting for the disk. */
    void (*perform)(void *arg, struct effect *effect);
    void (*failed)(void *arg, const struct err *err); /* the store refused; nothing more happens */
};

struct performer *performer_new(struct store *store, const struct performer_hands *hands);
/* Takes all effects and leaves the list empty. */
void performer_take(struct performer *p, msec wall, struct effects *effects);
/* Nothing more is carried out from now on; answers of the store that are awaited are dropped. */
void performer_stop(struct performer *p);
/* After the store has closed. */
void performer_free(struct performer *p);

#endif
