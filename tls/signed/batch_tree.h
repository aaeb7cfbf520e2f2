/* batch_tree.h - lets one signature cover several envelopes, each of which verifies alone. Pure.
 *
 * The payloads' digests are the leaves of a binary hash tree, which zeros fill to a power of two.
 * A key or a passkey signs {"count": N, "root": HEX}. Each envelope has its position in the member
 * "batch": {"index": I, "count": N, "path": [HEX, ...]}, where the path lists the siblings from the
 * leaf upwards. An envelope therefore reveals nothing of the others, which may contain secrets. */
#ifndef SKEIN_TLS_SIGNED_BATCH_TREE_H
#define SKEIN_TLS_SIGNED_BATCH_TREE_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/hash.h"

#define BATCH_SCHEMA "skein.batch/1"

/* Returns a new list with the position of each digest in this list of hexadecimal digests. */
json_t *batch_tree_list_positions(const json_t *digests);

/* Returns the new document that the signature must cover if the digest has this position. */
int batch_tree_get_signed_document(const char *digest, const json_t *position, json_t **ret,
                                   struct err *err);

#endif
