/* patch.h - the files through which a source makes the destination's copy equal to its own file.
 *
 * The source reaches the destination only through libvirt, which uploads and downloads contiguous
 * ranges of files. The destination therefore offers a spool directory beside its kept copies:
 *
 * | File           | Writer      | Contents                                                      |
 * |----------------|-------------|---------------------------------------------------------------|
 * | sums           | destination | Checksums of the copy's blocks. It grows as the copy is read. |
 * | part0, part1   | source      | Records, in turns. The destination applies them as they       |
 * |                |             | arrive, reads the blocks back, and then empties the file.     |
 *
 * The source is agent/io/libvirt/host/file_patch.c, and the destination is patch_receiver.c. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_PATCH_H
#define SKEIN_AGENT_IO_HOST_STORAGE_PATCH_H

#include "agent/io/host/storage/checksum.h"

#define PATCH_SPOOL_SUFFIX ".spool" /* for kept_copies_format_path() */
#define PATCH_SUMS "sums"
#define PATCH_PART "part%u"
#define PATCH_PARTS 2

/* The file of sums begins with zeros, so that libvirt sees no image header. Then come the key of
 * all checksums, which is new for each move, and the checksums of some evenly spread blocks, which
 * estimate the difference before the whole copy is read. */
#define PATCH_KEY_OFFSET ((uint64_t)4096)
#define PATCH_SAMPLES 256
#define PATCH_SAMPLES_OFFSET (PATCH_KEY_OFFSET + sizeof(struct checksum_key))
#define PATCH_SUMS_OFFSET (PATCH_SAMPLES_OFFSET + (uint64_t)PATCH_SAMPLES * HASH_SIZE)

enum patch_kind {
    PATCH_RESIZE = 1,  /* begins a pass over a sparse file of `length` bytes */
    PATCH_ALLOCATE,    /* the same for a file without holes */
    PATCH_DATA,        /* is followed by its data, which is at most one block */
    PATCH_ZERO,        /* the range becomes a hole */
    PATCH_END_OF_PART, /* the next record is in the other file */
    PATCH_END,         /* the copy is complete */
    PATCH_COMPRESSED,  /* like PATCH_DATA, but its `length` bytes are one zstd frame */
};

/* All members are little-endian. */
struct patch_record {
    uint64_t kind, offset, length;
};

/* Returns the offset of a sample in a file of this size. */
static inline uint64_t patch_locate_sample(uint64_t size, unsigned i)
{
    return checksum_count_blocks(size) * (2 * i + 1) / (2 * (uint64_t)PATCH_SAMPLES) *
           CHECKSUM_BLOCK_BYTES;
}

/* Returns where the file of sums has the checksum of the block that follows these bytes. */
static inline uint64_t patch_locate_sum(uint64_t bytes)
{
    return PATCH_SUMS_OFFSET + checksum_count_blocks(bytes) * HASH_SIZE;
}

#endif
