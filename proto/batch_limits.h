/* batch_limits.h - how much one signature can change (agent/core/state/batch.h). */
#ifndef SKEIN_PROTO_BATCH_LIMITS_H
#define SKEIN_PROTO_BATCH_LIMITS_H

#define BATCH_ROUTE "/v1/commands"
/* Each voter applies every command twice within one turn of its loop. */
#define BATCH_COMMANDS_MAX 128
#define BATCH_VALUES_MAX 1000 /* settings and tags; either limit takes about 0.1 s of CPU time */
#define BATCH_BYTES_MAX (960u << 10) /* a request to the leader must fit into one frame */

#endif
