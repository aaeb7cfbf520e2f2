/* archiver.h - POST /v1/audit/archive: deletes the oldest audit records on an admin's signed
 * command, after the admin has exported them. Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_AUDIT_ARCHIVER_H
#define SKEIN_AGENT_IO_AUDIT_ARCHIVER_H

#include "agent/io/audit/api_audit.h"

struct archiver {
    const struct api_audit_conf *conf;
    uint64_t archived;     /* records */
    uint64_t batches_left; /* of the deletion that is under way */
    uint64_t token;        /* of the request that waits for its receipt to be stored, or 0 */
};

void archiver_init(struct archiver *a, const struct api_audit_conf *conf);
void archiver_call(struct archiver *a, msec wall, uint64_t token, const Skein__ApiCall *call);

#endif
