/* parts.h - compresses a message that exceeds a frame, and splits it into parts. The parts follow
 * each other on one link. Pure. */
#ifndef SKEIN_AGENT_CORE_BASE_PARTS_H
#define SKEIN_AGENT_CORE_BASE_PARTS_H

#include "proto/base/util.h"
#include "proto/codec.h"

#define PART_MAX (CODEC_FRAME_MAX - 4096)
#define PARTS_MAX 3 /* a link queues 4 MiB, and other frames need space too */

/* Returns the number of parts, or 0 if the message is too large. The caller frees *ret. */
size_t parts_compress(const void *data, size_t len, struct buf *ret);
ProtobufCBinaryData parts_get(const struct buf *packed, size_t index); /* borrows from packed */

struct message_part {
    uint64_t id; /* of the message */
    uint32_t index, count;
    ProtobufCBinaryData data;
};

/* A message whose parts are arriving. Initialise it with zeros. */
struct parts {
    uint64_t id;
    uint32_t next; /* index */
    struct buf packed;
};

/* Returns false if more parts are expected. Otherwise sets *ret to the message, or leaves *ret
 * unchanged if a part is missing or the message is invalid or longer than len_max. */
bool parts_assemble(struct parts *p, const struct message_part *part, size_t len_max,
                    struct buf *ret);
void parts_done(struct parts *p);

#endif
