#include "agent/io/host/storage/truncation.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/util.h"

#define SAMPLE_BYTES 4096
#define GAP_BYTES ((uint64_t)1 << 20) /* qcow2's own tables leave only smaller holes */
#define GAP_READS_MAX 512             /* keeps the comparison within the time of a query */
#define MIRROR_LAG_US 300000 /* after which a write of the guest has reached the copy too */

enum sample { SAMPLE_UNREADABLE, SAMPLE_ZERO, SAMPLE_DATA };

/* Leaves no page in the cache, because QEMU may write to the file with O_DIRECT. */
static enum sample read_sample(int fd, uint64_t offset)
{
    static const char zeros[SAMPLE_BYTES];
    char block[SAMPLE_BYTES];
    ssize_t n = pread(fd, block, sizeof block, (off_t)offset);
    posix_fadvise(fd, (off_t)offset, sizeof block, POSIX_FADV_DONTNEED);
    if (n < 0)
        return SAMPLE_UNREADABLE;
    return memcmp(block, zeros, (size_t)n) == 0 ? SAMPLE_ZERO : SAMPLE_DATA;
}

/* Takes the first block of data in each equal part of the file. */
static void take_samples(struct truncation_watch *watch, int fd)
{
    uint64_t part = (watch->size / TRUNCATION_SAMPLES / SAMPLE_BYTES + 1) * SAMPLE_BYTES;
    watch->n_samples = 0;
    for (uint64_t start = 0; start < watch->size; start += part) {
        off_t data = lseek(fd, (off_t)start, SEEK_DATA);
        if (data < 0 || (uint64_t)data >= start + part)
            continue;
        if (read_sample(fd, (uint64_t)data) == SAMPLE_DATA)
            watch->samples[watch->n_samples++] = (uint64_t)data;
    }
}

static bool has_lost_tail(const struct truncation_watch *watch, int fd)
{
    unsigned n = watch->n_samples;
    return n >= 2 && read_sample(fd, watch->samples[n - 1]) == SAMPLE_ZERO &&
           read_sample(fd, watch->samples[n - 2]) == SAMPLE_ZERO;
}

bool truncation_check(struct truncation_watch *watch, int fd)
{
    struct stat st;
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    if ((uint64_t)st.st_size < watch->size)
        return true;
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    /* The new samples come first, so that a truncation between the two steps is not missed. */
    struct truncation_watch next = {.has_header = watch->has_header, .size = (uint64_t)st.st_size};
    take_samples(&next, fd);
    if (watch->has_header && read_sample(fd, 0) == SAMPLE_ZERO)
        return true;
    if (has_lost_tail(watch, fd))
        return true;
    *watch = next;
    return false;
}

/* ---- a mirror beside its original ---- */

static uint64_t seek(int fd, uint64_t offset, int whence, uint64_t size)
{
    off_t found = lseek(fd, (off_t)offset, whence);
    return found < 0 ? size : MIN((uint64_t)found, size);
}

/* Both files have the guest's data at the same offsets. */
static bool raw_lacks_data(int original, int copy, uint64_t size)
{
    unsigned reads = 0;
    for (uint64_t at = seek(copy, 0, SEEK_HOLE, size); at < size && reads < GAP_READS_MAX;) {
        uint64_t end = seek(copy, at, SEEK_DATA, size), data = seek(original, at, SEEK_DATA, size);
        if (data >= end) {
            at = seek(copy, MAX(data, at + 1), SEEK_HOLE, size);
            continue;
        }
        reads++;
        if (read_sample(original, data) == SAMPLE_DATA) {
            usleep(MIRROR_LAG_US);
            reads += GAP_READS_MAX / 8;
            if (read_sample(copy, data) == SAMPLE_ZERO &&
                read_sample(original, data) == SAMPLE_DATA)
                return true;
        }
        at = seek(copy, MIN(data + GAP_BYTES, end), SEEK_HOLE, size);
    }
    return false;
}

struct extents {
    uint64_t data_bytes, largest_hole;
};

static struct extents measure(int fd, uint64_t size)
{
    struct extents e = {0};
    for (uint64_t at = 0; at < size;) {
        uint64_t data = seek(fd, at, SEEK_DATA, size);
        e.largest_hole = MAX(e.largest_hole, data - at);
        at = MAX(seek(fd, data, SEEK_HOLE, size), data + 1);
        e.data_bytes += at - data;
    }
    return e;
}

/* ZFS, for one, turns written zeros into holes. */
static bool keeps_written_zeros(int fd)
{
    static const uint32_t types[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                     TMPFS_MAGIC, OVERLAYFS_SUPER_MAGIC};
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 && ARRAY_CONTAINS(types, ARRAY_SIZE(types), (uint32_t)fs.f_type);
}

/* QEMU fills a new qcow2 image from its start. A discard leaves a hole too, but in both files. */
static bool qcow2_lacks_data(int original, uint64_t original_size, int copy, uint64_t size)
{
    struct extents e = measure(copy, size);
    if (e.largest_hole < GAP_BYTES || !keeps_written_zeros(copy))
        return false;
    usleep(MIRROR_LAG_US);
    e = measure(copy, size);
    return e.largest_hole >= GAP_BYTES &&
           measure(original, original_size).data_bytes > e.data_bytes + e.largest_hole / 2;
}

bool truncation_compare(const char *original, const char *copy, const char *format)
{
    struct stat a, b;
    _cleanup_(closep) int from = open(original, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    _cleanup_(closep) int to = open(copy, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fstat(from, &a) < 0 || fstat(to, &b) < 0 || !S_ISREG(a.st_mode))
        return false;
    if (strcmp(format, "qcow2") == 0)
        return qcow2_lacks_data(from, (uint64_t)a.st_size, to, (uint64_t)b.st_size);
    return strcmp(format, "raw") == 0 && a.st_size == b.st_size &&
           raw_lacks_data(from, to, (uint64_t)b.st_size);
}
