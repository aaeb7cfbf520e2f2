/* evaluate.h - runs EFFECT_EVALUATE in worker processes that the main loop monitors. Optimising
 * policies and shadow versions run one at a time. All other work runs in parallel with them, and
 * therefore never waits for an optimising policy. */
#ifndef SKEIN_AGENT_IO_EFFECTS_EVALUATE_H
#define SKEIN_AGENT_IO_EFFECTS_EVALUATE_H

#include <uv.h>

#include "agent/core/base/step.h"

struct evaluator; /* opaque; belongs to the loop thread */

struct evaluator_conf {
    uv_loop_t *loop;
    msec lua_ms; /* a policy's time in Lua */
    void *arg;
    /* evaluated is borrowed; NULL when err says what went wrong. Never from within a call. */
    void (*done)(void *arg, uint64_t token, const struct err *err,
                 const struct evaluated *evaluated);
};

struct evaluator *evaluator_open(const struct evaluator_conf *conf);
/* Takes e. It replaces a question to the same policy that has not begun: that gets no answer. */
void evaluator_run(struct evaluator *ev, uint64_t token, struct evaluation *e);
/* Kills what runs; no done comes any more. */
void evaluator_close(struct evaluator *ev);

#endif
