#include "tls/signed/batch_tree.h"

#include "proto/canon.h"

#define NODE_DOMAIN "skein.batch-node/1" /* so that no payload has the digest of a node */

static size_t count_levels(size_t leaves)
{
    size_t levels = 0;
    while (((size_t)1 << levels) < leaves)
        levels++;
    return levels;
}

/* ret may be one of the children. */
static void join(const uint8_t *left, const uint8_t *right, uint8_t ret[HASH_SIZE])
{
    struct hash_run *run = hash_begin(NODE_DOMAIN);
    hash_more(run, left, HASH_SIZE);
    hash_more(run, right, HASH_SIZE);
    hash_done(run, ret);
}

json_t *batch_tree_list_positions(const json_t *digests)
{
    size_t count = json_array_size(digests), width = (size_t)1 << count_levels(count);
    /* The root is node 1, and the children of node k are 2k and 2k + 1. */
    _cleanup_(freep) uint8_t(*nodes)[HASH_SIZE] = xcalloc(2 * width, HASH_SIZE);
    JSON_EACH_AT (i, digest, digests)
        REQUIRE(hash_from_hex(json_string_value(digest), nodes[width + i]));
    for (size_t k = width - 1; k > 0; k--)
        join(nodes[2 * k], nodes[2 * k + 1], nodes[k]);

    json_t *positions = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *path = json_array();
        char hex[HASH_HEX_SIZE];
        for (size_t k = width + i; k > 1; k /= 2) {
            hash_hex(nodes[k ^ 1], hex);
            json_array_append_new(path, json_string(hex));
        }
        json_array_append_new(positions, json_pack("{s:I, s:I, s:o}", "index", (json_int_t)i,
                                                   "count", (json_int_t)count, "path", path));
    }
    return positions;
}

int batch_tree_get_signed_document(const char *digest, const json_t *position, json_t **ret,
                                   struct err *err)
{
    uint8_t node[HASH_SIZE], sibling[HASH_SIZE];
    char root[HASH_HEX_SIZE];
    int index, count;
    json_t *path;
    if (json_unpack(json_unconst(position), "{s:i, s:i, s:o !}", "index", &index, "count", &count,
                    "path", &path) < 0)
        return err_set(err, ERR_INVALID, "batch: expected only the fields index, count and path");
    if (index < 0 || index >= count || json_array_size(path) != count_levels((size_t)count))
        return err_set(err, ERR_INVALID, "batch: the index and the path do not fit the count");

    REQUIRE(hash_from_hex(digest, node));
    JSON_EACH_AT (level, item, path) {
        if (!hash_from_hex(or_empty(json_string_value(item)), sibling))
            return err_set(err, ERR_INVALID, "batch: the path must contain only SHA-256 digests");
        if ((index >> level) % 2 == 0)
            join(node, sibling, node);
        else
            join(sibling, node, node);
    }
    hash_hex(node, root);
    *ret = json_pack("{s:i, s:s}", "count", count, "root", root);
    return 0;
}
