/* checksum.h - checksums of a file or logical volume, which two hosts compare after a copy.
 *
 * Each block has its own SHA-256, and the checksum of the whole covers the size and the blocks'
 * offsets and checksums. A block of zeros counts as a hole, because file systems differ in where
 * they keep holes. Both hosts must use the same format: never change it. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_CHECKSUM_H
#define SKEIN_AGENT_IO_HOST_STORAGE_CHECKSUM_H

#include "proto/base/err.h"
#include "proto/base/hash.h"

#define CHECKSUM_BLOCK_BYTES ((size_t)1 << 20)

struct checksum_block {
    uint64_t offset;
    size_t length; /* only the last block is short */
    bool is_zero;  /* if so, `sum` is not set */
    uint8_t sum[HASH_SIZE];
};

/* Receives each block that was read, in order. Holes are not read. Returns false to stop. */
typedef bool (*checksum_visit)(const struct checksum_block *block, void *arg);

/* Reads an open file or block device. Returns ERR_CANCELLED if `visit` stops it. */
int checksum_compute(int fd, checksum_visit visit, void *arg, char ret[HASH_HEX_SIZE],
                     struct err *err);

#endif
