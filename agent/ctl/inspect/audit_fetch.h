/* audit_fetch.h - reads a host's audit log from an agent in parts, with progress on standard error.
 */
#ifndef SKEIN_AGENT_CTL_INSPECT_AUDIT_FETCH_H
#define SKEIN_AGENT_CTL_INSPECT_AUDIT_FETCH_H

#include <stdio.h>

#include "agent/ctl/common/cli.h"
#include "proto/merkle.h"

/* In all functions, a NULL host is the host of the connected agent. */

/* Returns "/v1/audit" with this suffix, for that host. The caller frees the result. */
char *audit_path(const char *host, const char *suffix);

/* *ret is the agent's result for the last part, or for the first part that is not intact. */
int audit_fetch_verdict(const struct cli *cli, const char *host, json_t **ret, struct err *err);

/* An export's first line is complete only after its last record, so the records wait in a file. */
struct audit_export {
    const char *host;
    msec cutoff; /* for n_old */
    /* Results: */
    json_t *head;  /* owned */
    FILE *records; /* owned */
    struct merkle_tree tree;
    uint64_t n_archived; /* records that the export omits */
    uint64_t n_old;      /* records before the first one at or after the cutoff, including those */
    struct merkle_tree old_tree; /* of the first n_old records */
};

void audit_export_done(struct audit_export *e);
int audit_export_fetch(const struct cli *cli, struct audit_export *e, struct err *err);
/* name describes `to` in an error message. */
int audit_export_write(const struct audit_export *e, FILE *to, const char *name, struct err *err);

#endif
