#include "agent/io/host/storage/checksum.h"

#include <endian.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/util.h"

#define READ_BYTES (16 * CHECKSUM_BLOCK_BYTES)
#define ALIGNMENT ((size_t)4096) /* of buffers and lengths, for O_DIRECT */

static bool is_zero(const uint8_t *data, size_t length)
{
    return data[0] == 0 && memcmp(data, data + 1, length - 1) == 0;
}

bool checksum_is_zero(const uint8_t sum[HASH_SIZE])
{
    return is_zero(sum, HASH_SIZE);
}

/* Returns the offset of the next block that may hold data. A block device reports no holes. */
static uint64_t skip_holes(int fd, uint64_t offset, uint64_t end)
{
    off_t data = lseek(fd, (off_t)offset, SEEK_DATA);
    if (data < 0)
        return errno == ENXIO ? end : offset;
    return MAX(offset, (uint64_t)data - (uint64_t)data % CHECKSUM_BLOCK_BYTES);
}

static int read_exactly(int fd, uint8_t *buffer, size_t length, uint64_t offset, struct err *err)
{
    size_t aligned = (length + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    for (size_t done = 0; done < length;) {
        ssize_t n = pread(fd, buffer + done, aligned - done, (off_t)(offset + done));
        if (n <= 0)
            return err_set(err, ERR_IO, "%s", n < 0 ? strerror(errno) : "the file has shrunk");
        done += (size_t)n;
    }
    return 0;
}

int checksum_read(int fd, uint64_t offset, uint64_t end, checksum_visit visit, void *arg,
                  struct err *err)
{
    if (sodium_init() < 0) /* selects the vector instructions */
        return err_set(err, ERR_IO, "cannot initialise libsodium");
    _cleanup_(freep) uint8_t *memory = xmalloc(READ_BYTES + ALIGNMENT);
    uint8_t *buffer = memory + (ALIGNMENT - (uintptr_t)memory % ALIGNMENT);
    for (offset = skip_holes(fd, offset, end); offset < end;) {
        size_t length = MIN(end - offset, READ_BYTES);
        if (read_exactly(fd, buffer, length, offset, err) < 0)
            return -(int)err->code;
        for (size_t at = 0; at < length; at += CHECKSUM_BLOCK_BYTES) {
            struct checksum_block block = {.offset = offset + at,
                                           .length = MIN(length - at, CHECKSUM_BLOCK_BYTES),
                                           .data = buffer + at};
            if (!is_zero(block.data, block.length))
                crypto_generichash(block.sum, HASH_SIZE, block.data, block.length, NULL, 0);
            if (!visit(&block, arg))
                return err_set(err, ERR_CANCELLED, "the checksum was cancelled");
        }
        offset = skip_holes(fd, offset + length, end);
    }
    return 0;
}

static void add_number(struct hash_run *whole, uint64_t number)
{
    uint64_t bytes = htole64(number);
    hash_more(whole, &bytes, sizeof bytes);
}

struct hash_run *checksum_begin(uint64_t size)
{
    struct hash_run *whole = hash_begin("skein.blocks/1");
    add_number(whole, size);
    return whole;
}

void checksum_add(struct hash_run *whole, uint64_t offset, const uint8_t sum[HASH_SIZE])
{
    if (checksum_is_zero(sum))
        return;
    add_number(whole, offset);
    hash_more(whole, sum, HASH_SIZE);
}

void checksum_end(struct hash_run *whole, char ret[HASH_HEX_SIZE])
{
    uint8_t sum[HASH_SIZE];
    hash_done(whole, sum);
    hash_hex(sum, ret);
}

struct computation {
    struct hash_run *whole;
    checksum_visit visit;
    void *arg;
};

static bool add_block(const struct checksum_block *block, void *arg)
{
    const struct computation *c = arg;
    checksum_add(c->whole, block->offset, block->sum);
    return c->visit(block, c->arg);
}

int checksum_compute(int fd, checksum_visit visit, void *arg, char ret[HASH_HEX_SIZE],
                     struct err *err)
{
    char checksum[HASH_HEX_SIZE];
    off_t size = lseek(fd, 0, SEEK_END);
    if (size < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    struct computation c = {checksum_begin((uint64_t)size), visit, arg};
    int rc = checksum_read(fd, 0, (uint64_t)size, add_block, &c, err);
    checksum_end(c.whole, checksum);
    if (rc == 0)
        memcpy(ret, checksum, sizeof checksum);
    return rc;
}
