/* loop_meter.h - measures the CPU time of each turn of an event loop.
 *
 * The agent's loop also sends Raft's heartbeats, so a turn as long as the election timeout causes
 * an election. CPU time, unlike elapsed time, does not depend on the host's load. */
#ifndef SKEIN_AGENT_IO_BASE_LOOP_METER_H
#define SKEIN_AGENT_IO_BASE_LOOP_METER_H

#include <uv.h>

#include "proto/base/units.h"

#define LOOP_METER_MINUTES 6 /* five whole minutes and the current one */

struct loop_meter {
    uv_prepare_t handle; /* the owner closes it */
    int64_t turn_began_us;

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

#endif
