/* loop_meter.h - measures the CPU time of each turn of an event loop.
 *
 * The agent's loop also sends Raft's heartbeats, so a turn as long as the election timeout causes
 * an election. CPU time, unlike elapsed time, does not depend on the host's load. */
#ifndef SKEIN_AGENT_IO_BASE_LOOP_METER_H
#define SKEIN_AGENT_IO_BASE_LOOP_METER_H

#include <uv.h>

#include "proto/base/units.h"

#define LOOP_METER_MINUTES 6 /* five whole minutes and the current one */
#define LOOP_METER_LONG_TURN_US 25000
#define LOOP_METER_DELAYS_MAX 8 /* turns or ticks in a row */

struct loop_meter {
    uv_prepare_t handle; /* the owner closes it */
    int64_t turn_began_us, last_turn_us;
    bool has_forked;                    /* in this turn; page faults then slow all further work */
    unsigned long_turns, yielded_ticks; /* in a row */
    bool has_tick_yielded;

    struct {
        int64_t minute, longest_us;
    } recent[LOOP_METER_MINUTES];
};

/* Starts measuring. The meter must be zeroed. */
void loop_meter_start(struct loop_meter *meter, uv_loop_t *loop);
/* Records a turn that ended at the loop time `now`. */
void loop_meter_record_turn(struct loop_meter *meter, msec now, int64_t cpu_us);
/* Returns the CPU time of the longest turn in the last five to six minutes. */
int64_t loop_meter_get_longest_us(const struct loop_meter *meter, msec now);

/* If this turn is already long, or the last one was very long, restarts the timer for a later turn
 * and returns true. The loop then handles Raft's messages first. A series of long turns ends the
 * delay. */
bool loop_meter_postpone_timer(const struct loop_meter *meter, uv_timer_t *timer,
                               uv_timer_cb callback);
/* Returns true if the rest of a tick's periodic work should wait for the next tick. */
bool loop_meter_tick_should_yield(struct loop_meter *meter);
void loop_meter_end_tick(struct loop_meter *meter);

#endif
