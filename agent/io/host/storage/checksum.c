#include "agent/io/host/storage/checksum.h"

#include <aio.h>
#include <endian.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/hash_gmac.h"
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

/* Selects the vector instructions. */
static int init_library(struct err *err)
{
    return sodium_init() < 0 ? err_set(err, ERR_IO, "cannot initialise libsodium") : 0;
}

int checksum_make_key(struct checksum_key *ret, struct err *err)
{
    if (init_library(err) < 0)
        return -(int)err->code;
    randombytes_buf(ret->bytes, sizeof ret->bytes);
    return 0;
}

static void sum_block(struct checksum_block *block, struct hash_gmac *gmac)
{
    if (is_zero(block->data, block->length))
        return;
    if (gmac != NULL)
        hash_gmac_compute(gmac, block->data, block->length, block->sum);
    else
        crypto_generichash(block->sum, HASH_SIZE, block->data, block->length, NULL, 0);
}

/* Returns the offset of the next block that may hold data. A block device reports no holes. */
static uint64_t skip_holes(int fd, uint64_t offset, uint64_t end)
{
    off_t data = lseek(fd, (off_t)offset, SEEK_DATA);
    if (data < 0)
        return errno == ENXIO ? end : offset;
    return MAX(offset, (uint64_t)data - (uint64_t)data % CHECKSUM_BLOCK_BYTES);
}

/* A part of the file. The disk reads one chunk while the previous one is hashed. */
struct chunk {
    uint64_t offset;
    size_t length; /* 0 at the end of the range */
    uint8_t *memory, *data;
    struct aiocb request;
    bool is_requested;
};

static size_t align(size_t length)
{
    return (length + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
}

static void chunk_request(struct chunk *c, int fd, uint64_t offset, uint64_t end)
{
    c->offset = skip_holes(fd, offset, end);
    c->length = c->offset < end ? MIN(end - c->offset, READ_BYTES) : 0;
    if (c->length == 0)
        return;
    if (c->memory == NULL) {
        c->memory = xmalloc(READ_BYTES + ALIGNMENT);
        c->data = c->memory + (ALIGNMENT - (uintptr_t)c->memory % ALIGNMENT);
    }
    c->request = (struct aiocb){.aio_fildes = fd,
                                .aio_offset = (off_t)c->offset,
                                .aio_buf = c->data,
                                .aio_nbytes = align(c->length),
                                .aio_sigevent.sigev_notify = SIGEV_NONE};
    c->is_requested = aio_read(&c->request) == 0;
}

/* Returns the number of bytes that the request has read. */
static size_t chunk_await(struct chunk *c)
{
    if (!c->is_requested)
        return 0;
    while (aio_error(&c->request) == EINPROGRESS)
        aio_suspend(&(const struct aiocb *){&c->request}, 1, NULL);
    c->is_requested = false;
    ssize_t n = aio_return(&c->request);
    return n > 0 ? (size_t)n : 0;
}

static void chunk_done(struct chunk *c)
{
    chunk_await(c);
    free(c->memory);
}

/* Reads what the request has left, which also yields the cause of a failure. */
static int chunk_complete(struct chunk *c, int fd, struct err *err)
{
    for (size_t done = chunk_await(c); done < c->length;) {
        ssize_t n = pread(fd, c->data + done, align(c->length) - done, (off_t)(c->offset + done));
        if (n <= 0)
            return err_set(err, ERR_IO, "%s", n < 0 ? strerror(errno) : "the file has shrunk");
        done += (size_t)n;
    }
    return 0;
}

static bool chunk_visit(const struct chunk *c, struct hash_gmac *gmac, checksum_visit visit,
                        void *arg)
{
    for (size_t at = 0; at < c->length; at += CHECKSUM_BLOCK_BYTES) {
        struct checksum_block block = {.offset = c->offset + at,
                                       .length = MIN(c->length - at, CHECKSUM_BLOCK_BYTES),
                                       .data = c->data + at};
        sum_block(&block, gmac);
        if (!visit(&block, arg))
            return false;
    }
    return true;
}

int checksum_read(int fd, const struct checksum_key *key, uint64_t offset, uint64_t end,
                  checksum_visit visit, void *arg, struct err *err)
{
    if (init_library(err) < 0)
        return -(int)err->code;
    _cleanup_(hash_gmac_freep) struct hash_gmac *gmac =
        key != NULL ? hash_gmac_new(key->bytes) : NULL;
    _cleanup_(chunk_done) struct chunk one = {0}, other = {0};
    struct chunk *current = &one, *next = &other;
    chunk_request(current, fd, offset, end);
    while (current->length > 0) {
        if (chunk_complete(current, fd, err) < 0)
            return -(int)err->code;
        chunk_request(next, fd, current->offset + current->length, end);
        if (!chunk_visit(current, gmac, visit, arg))
            return err_set(err, ERR_CANCELLED, "the checksum was cancelled");
        struct chunk *visited = current;
        current = next;
        next = visited;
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

int checksum_compute(int fd, const struct checksum_key *key, checksum_visit visit, void *arg,
                     char ret[HASH_HEX_SIZE], struct err *err)
{
    char checksum[HASH_HEX_SIZE];
    off_t size = lseek(fd, 0, SEEK_END);
    if (size < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    struct computation c = {checksum_begin((uint64_t)size), visit, arg};
    int rc = checksum_read(fd, key, 0, (uint64_t)size, add_block, &c, err);
    checksum_end(c.whole, checksum);
    if (rc == 0)
        memcpy(ret, checksum, sizeof checksum);
    return rc;
}
