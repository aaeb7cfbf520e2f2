/* detail_parts.h - carries a host's report to the leader, in parts if it exceeds a frame. A part
 * has no summary, so leaders before 0.5.0 ignore it. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_DETAIL_PARTS_H
#define SKEIN_AGENT_CORE_FLEET_DETAIL_PARTS_H

#include "agent/core/base/step.h"

#define DETAIL_BYTES_MAX (16u << 20) /* before compression; a VM takes up to about 4 KiB */

/* Initialise it with zeros. */
struct detail_parts {
    struct arriving_detail *arriving; /* at most one for each host */
    size_t n;
    bool was_too_large; /* the last report could not be sent, which has been logged */
};

void detail_parts_send(struct detail_parts *d, struct step *s, const char *to,
                       Skein__HostDetail *detail);
/* Returns the report after its last part, and otherwise NULL. The caller frees it. */
Skein__HostDetail *detail_parts_receive(struct detail_parts *d, const char *from,
                                        const Skein__DetailPart *part);
void detail_parts_done(struct detail_parts *d);

#endif
