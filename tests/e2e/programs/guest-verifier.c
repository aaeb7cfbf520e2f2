/* The workload of a Linux test guest: it keeps rewriting and verifying its memory and its disk.
 *
 * usage: guest-verifier fill FILE MIB        write the disk's initial contents, on the host
 *        guest-verifier run DISK MIB         in the guest, with MIB of memory
 *
 * Each block's contents follow from its number and from how often it was written, so a lost write
 * is detected as well as a damaged block. When /verify exists, the program checks every block and
 * removes the file. It exits with a message at the first difference. */
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCK_BYTES ((size_t)1 << 20)
#define BLOCK_WORDS (BLOCK_BYTES / sizeof(uint64_t))
#define WRITE_INTERVAL_US 250000
#define STRIDE 7919 /* a prime, which spreads the writes */

struct area {
    size_t blocks;
    uint32_t *writes; /* of each block */
    uint64_t *memory; /* NULL for the disk */
    int fd;
};

static _Alignas(4096) uint64_t disk_buffer[BLOCK_WORDS];

static uint64_t first_word(const struct area *area, size_t block)
{
    return (uint64_t)block << 32 | area->writes[block];
}

/* A linear congruential generator, whose output zstd cannot compress. */
static uint64_t next_word(uint64_t word)
{
    return word * UINT64_C(6364136223846793005) + 1;
}

static uint64_t *words_of(const struct area *area, size_t block)
{
    return area->memory != NULL ? area->memory + block * BLOCK_WORDS : disk_buffer;
}

static void write_block(const struct area *area, size_t block)
{
    uint64_t *words = words_of(area, block), word = first_word(area, block);
    for (size_t i = 0; i < BLOCK_WORDS; i++, word = next_word(word))
        words[i] = word;
    if (area->memory == NULL &&
        pwrite(area->fd, words, BLOCK_BYTES, (off_t)(block * BLOCK_BYTES)) != (ssize_t)BLOCK_BYTES)
        err(1, "FAILED to write block %zu", block);
}

static void verify_block(const struct area *area, size_t block)
{
    uint64_t *words = words_of(area, block), word = first_word(area, block), difference = 0;
    if (area->memory == NULL &&
        pread(area->fd, words, BLOCK_BYTES, (off_t)(block * BLOCK_BYTES)) != (ssize_t)BLOCK_BYTES)
        err(1, "FAILED to read block %zu", block);
    for (size_t i = 0; i < BLOCK_WORDS; i++, word = next_word(word))
        difference |= words[i] ^ word;
    if (difference != 0)
        errx(1, "FAILED: %s block %zu differs", area->memory != NULL ? "memory" : "disk", block);
}

static void for_all_blocks(const struct area *area, void (*visit)(const struct area *, size_t))
{
    for (size_t block = 0; block < area->blocks; block++)
        visit(area, block);
}

static void rewrite_block(struct area *area, size_t turn)
{
    size_t block = turn * STRIDE % area->blocks;
    verify_block(area, block);
    area->writes[block]++;
    write_block(area, block);
}

static struct area new_area(size_t blocks, int fd)
{
    if (blocks == 0)
        errx(1, "FAILED: the size is below 1 MiB");
    struct area area = {.blocks = blocks, .writes = calloc(blocks, sizeof(uint32_t)), .fd = fd};
    if (fd < 0)
        area.memory = malloc(blocks * BLOCK_BYTES);
    if (area.writes == NULL || (fd < 0 && area.memory == NULL))
        err(1, "FAILED to allocate memory");
    return area;
}

static _Noreturn void run(struct area memory, struct area disk)
{
    for_all_blocks(&memory, write_block);
    for (size_t turn = 0;; turn++) {
        if (turn % 8 == 0)
            fprintf(stderr, "turn %zu\n", turn);
        rewrite_block(&memory, turn);
        rewrite_block(&disk, turn);
        if (unlink("/verify") == 0) {
            for_all_blocks(&memory, verify_block);
            for_all_blocks(&disk, verify_block);
            fprintf(stderr, "verified %zu MiB of memory and %zu MiB of disk\n", memory.blocks,
                    disk.blocks);
        }
        usleep(WRITE_INTERVAL_US);
    }
}

int main(int argc, char **argv)
{
    if (argc != 4)
        errx(2, "usage: guest-verifier fill|run FILE MIB");
    size_t mib = strtoul(argv[3], NULL, 10);
    int fd = open(argv[2], O_RDWR | O_CREAT | O_DIRECT | O_CLOEXEC, 0600);
    if (fd < 0)
        err(1, "FAILED to open %s", argv[2]);
    if (strcmp(argv[1], "run") == 0)
        run(new_area(mib, -1), new_area((size_t)lseek(fd, 0, SEEK_END) / BLOCK_BYTES, fd));
    struct area disk = new_area(mib, fd);
    for_all_blocks(&disk, write_block);
    free(disk.writes);
    return 0;
}
