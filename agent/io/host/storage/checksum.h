/* checksum.h - checksums of a file or logical volume, which two hosts compare.
 *
 * Each block has its own checksum, and the checksum of the whole covers the size and the blocks'
 * offsets and checksums. A block of zeros counts as a hole, because file systems differ in where
 * they keep holes. Both hosts must use the same format: never change it.
 *
 * With a key, a block's checksum is its AES-256-GMAC tag (NIST SP 800-38D) with a nonce of zeros.
 * Two different blocks have the same tag with a probability below 2^-115, if their author knows
 * neither the key nor any tag. Without a key, it is BLAKE2b-256, which is much slower. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_CHECKSUM_H
#define SKEIN_AGENT_IO_HOST_STORAGE_CHECKSUM_H

#include "proto/base/err.h"
#include "proto/base/hash.h"

#define CHECKSUM_BLOCK_BYTES ((size_t)64 << 10) /* the default cluster size of qcow2 */

struct checksum_key {
    uint8_t bytes[HASH_SIZE];
};

/* Makes a random key. */
int checksum_make_key(struct checksum_key *ret, struct err *err);

struct checksum_block {
    uint64_t offset;
    size_t length;          /* only the last block is short */
    const uint8_t *data;    /* valid during the visit */
    uint8_t sum[HASH_SIZE]; /* all zeros for a block of zeros */
};

static inline uint64_t checksum_count_blocks(uint64_t size)
{
    return (size + CHECKSUM_BLOCK_BYTES - 1) / CHECKSUM_BLOCK_BYTES;
}

/* Returns true for the checksum of a block of zeros. */
bool checksum_is_zero(const uint8_t sum[HASH_SIZE]);

/* Receives each block that was read, in order. Most holes are not read. Returns false to stop. */
typedef bool (*checksum_visit)(const struct checksum_block *block, void *arg);

/* Reads a range that begins at a block, and ends at a block or at the end of the file. The
 * descriptor may use O_DIRECT, and the key may be NULL. Returns ERR_CANCELLED if `visit` stops it.
 */
int checksum_read(int fd, const struct checksum_key *key, uint64_t offset, uint64_t end,
                  checksum_visit visit, void *arg, struct err *err);

/* These build the checksum of the whole from the blocks' checksums, in ascending order. */
struct hash_run *checksum_begin(uint64_t size);
void checksum_add(struct hash_run *whole, uint64_t offset, const uint8_t sum[HASH_SIZE]);
void checksum_end(struct hash_run *whole, char ret[HASH_HEX_SIZE]);

/* Reads a whole file or block device in the same way, and returns its checksum. */
int checksum_compute(int fd, const struct checksum_key *key, checksum_visit visit, void *arg,
                     char ret[HASH_HEX_SIZE], struct err *err);

#endif
