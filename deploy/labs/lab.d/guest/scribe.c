/* scribe.c - the guest writes to its first disk and discards all the time, and notices a lost
 * write.
 *
 * Step N = 1, 2, ... concerns slot N % SLOTS of the first 32 MiB, which must be zeros at first. It
 * checks that the slot has the result of step N - SLOTS. Then it discards the slot if N is a
 * multiple of 5, and otherwise writes N to it. The disk must have discard='unmap'. */
#include "guest.h"

#define SLOTS 509U /* a prime, so that each slot is written and discarded in turns */
#define SLOT_SECTORS 128U
#define WORDS 1024U
#define MAY_UNMAP 1U

static volatile uint32_t block[WORDS] __attribute__((aligned(4096)));
static uint32_t step;   /* the last one that the disk has acknowledged */
static int is_repeated; /* the next step may have happened before this boot */

static uint32_t result_of(uint32_t n)
{
    return n % 5 == 0 ? 0 : n;
}

/* Returns the slot's number, or UINT32_MAX if it holds none. */
static uint32_t read_slot(uint32_t slot)
{
    if (!disk_request(DISK_READ, slot * SLOT_SECTORS, block, sizeof block))
        return UINT32_MAX;
    for (uint32_t i = 1; i < WORDS; i++)
        if (block[i] != block[0])
            return UINT32_MAX;
    return block[0];
}

uint32_t scribe_start(void)
{
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const uint32_t n = read_slot(slot);

        if (n != UINT32_MAX && n > step)
            step = n;
    }
    is_repeated = 1;
    return step;
}

static int write_slot(uint32_t n)
{
    const uint32_t sector = n % SLOTS * SLOT_SECTORS;

    for (uint32_t i = 0; i < WORDS; i++)
        block[i] = result_of(n);
    if (result_of(n))
        return disk_request(DISK_WRITE, sector, block, sizeof block);
    block[0] = sector; /* struct virtio_blk_discard_write_zeroes */
    block[2] = SLOT_SECTORS;
    if (!disk_request(DISK_DISCARD, 0, block, 4 * sizeof *block))
        return 0;
    /* A discard is only a hint, which QEMU ignores during any mirror job. Zeroing is binding. */
    block[3] = MAY_UNMAP;
    return disk_request(DISK_ZERO, 0, block, 4 * sizeof *block);
}

int scribe_write(uint32_t *ret_step)
{
    const uint32_t n = step + 1, found = read_slot(n % SLOTS);
    const int was_intact =
        found == (n > SLOTS ? result_of(n - SLOTS) : 0) || (is_repeated && found == result_of(n));

    is_repeated = 0;
    *ret_step = step = n;
    return write_slot(n) && was_intact;
}
