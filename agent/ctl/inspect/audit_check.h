/* audit_check.h - is an exported audit what its hosts signed? Needs the export and the machines'
 * root, nothing else. An export is a line of JSON that begins it (schema skein.audit/1: the
 * checkpoint, the heads of other logs, and the host's seal over both) and the records, a line
 * each, whose bytes are the leaves; several exports may stand in one file. Proofs
 * (skein.audit-proof/1, skein.audit-consistency/1) are lines of their own. */
#ifndef SKEIN_AGENT_CTL_INSPECT_AUDIT_CHECK_H
#define SKEIN_AGENT_CTL_INSPECT_AUDIT_CHECK_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/merkle.h"

struct audit_check_args {
    const char *roots;   /* machines.pem, or a directory with it (and perhaps cluster.json) */
    const char *anchors; /* a file of checkpoints kept elsewhere, one a line; NULL: none */
    int cosigned;        /* so many cosignatures are wanted of each checkpoint */
    bool all;            /* the log of every host is wanted that the exports' heads tell of */
};

/* An export's first line also has "blocks": the tree's node over each AUDIT_BLOCK records, to say
 * where a log is not what was signed. */
#define AUDIT_BLOCK_LEVEL 4
#define AUDIT_BLOCK (1u << AUDIT_BLOCK_LEVEL)

/* Reads the tree over the archived records, which an export omits, from the export's first line:
 * "archived": {"records", "peaks": [the lowest level first]}. Without that, the tree is empty. */
int audit_read_archived_tree(const json_t *head, struct merkle_tree *ret, struct err *err);

/* {"intact": true, "logs": [{"host", "records", "root", "at", "cosigned_by": [...], "file"}],
 *  "proofs": [{"host", "seq", "record"} ...], "notes": [...]}. The error names file and line. */
int audit_check(const struct audit_check_args *args, char *const *files, int n_files, msec now,
                json_t **ret, struct err *err);

#endif
