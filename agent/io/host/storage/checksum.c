#include "agent/io/host/storage/checksum.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/util.h"

/* Returns the offset of the next block that may hold data. A block device reports no holes. */
static uint64_t skip_holes(int fd, uint64_t offset, uint64_t size)
{
    off_t data = lseek(fd, (off_t)offset, SEEK_DATA);
    if (data < 0)
        return errno == ENXIO ? size : offset;
    return MAX(offset, (uint64_t)data - (uint64_t)data % CHECKSUM_BLOCK_BYTES);
}

static int read_block(int fd, uint8_t *buffer, struct checksum_block *block, struct err *err)
{
    for (size_t done = 0; done < block->length;) {
        ssize_t n = pread(fd, buffer + done, block->length - done, (off_t)(block->offset + done));
        if (n <= 0)
            return err_set(err, ERR_IO, "%s", n < 0 ? strerror(errno) : "the file has shrunk");
        done += (size_t)n;
    }
    block->is_zero = buffer[0] == 0 && memcmp(buffer, buffer + 1, block->length - 1) == 0;
    if (!block->is_zero)
        hash_sha256(buffer, block->length, block->sum);
    return 0;
}

static void add_number(struct hash_run *whole, uint64_t number)
{
    uint64_t bytes = htole64(number);
    hash_more(whole, &bytes, sizeof bytes);
}

static int add_blocks(int fd, uint64_t size, checksum_visit visit, void *arg,
                      struct hash_run *whole, struct err *err)
{
    _cleanup_(freep) uint8_t *buffer = xmalloc(CHECKSUM_BLOCK_BYTES);
    for (uint64_t offset = skip_holes(fd, 0, size); offset < size;) {
        struct checksum_block block = {.offset = offset,
                                       .length = MIN(size - offset, CHECKSUM_BLOCK_BYTES)};
        if (read_block(fd, buffer, &block, err) < 0)
            return -(int)err->code;
        if (!visit(&block, arg))
            return err_set(err, ERR_CANCELLED, "the checksum was cancelled");
        if (!block.is_zero) {
            add_number(whole, offset);
            hash_more(whole, block.sum, sizeof block.sum);
        }
        offset = skip_holes(fd, offset + block.length, size);
    }
    return 0;
}

int checksum_compute(int fd, checksum_visit visit, void *arg, char ret[HASH_HEX_SIZE],
                     struct err *err)
{
    uint8_t sum[HASH_SIZE];
    off_t size = lseek(fd, 0, SEEK_END);
    if (size < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    struct hash_run *whole = hash_begin("skein.blocks/1");
    add_number(whole, (uint64_t)size);
    int rc = add_blocks(fd, (uint64_t)size, visit, arg, whole, err);
    hash_done(whole, sum);
    if (rc == 0)
        hash_hex(sum, ret);
    return rc;
}
