#include "agent/io/host/storage/file_data.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

/* For a file that is being written, ZFS waits for a transaction before each answer. */
#define SEARCH_MS 100
#define CACHE_SLOTS 1024   /* more than the local disks of a host */
#define CACHE_MS 120000    /* a VM is described again as often */
#define CACHE_TOLERANCE 16 /* a file is searched again after its blocks have changed by 1/16 */
#define STAT_BLOCK_BYTES 512

struct measurement {
    dev_t device;
    ino_t inode;
    off_t size;
    uint64_t occupied, data; /* bytes */
    msec at;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct measurement cache[CACHE_SLOTS];

uint64_t file_data_measure(int fd, uint64_t size)
{
    msec end = clock_mono() + SEARCH_MS;
    uint64_t data = 0;
    for (off_t at = 0; (uint64_t)at < size;) {
        off_t first = lseek(fd, at, SEEK_DATA);
        if (first < 0 && errno == ENXIO) /* the rest is a hole */
            break;
        at = first < 0 ? first : lseek(fd, first, SEEK_HOLE);
        if (at <= first)
            return size;
        data += (uint64_t)(at - first);
        if (clock_mono() >= end)
            return (uint64_t)((double)data / (double)at * (double)size);
    }
    return data;
}

/* Btrfs compresses, but reports the blocks of the uncompressed data. */
static bool reports_all_blocks(int fd)
{
    struct statfs fs;
    if (fstatfs(fd, &fs) < 0)
        return false;
    switch ((uint32_t)fs.f_type) {
    case BTRFS_SUPER_MAGIC:
    case EXT4_SUPER_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
    case TMPFS_MAGIC:
    case XFS_SUPER_MAGIC:
        return true;
    default:
        return false;
    }
}

static bool is_still_valid(const struct measurement *old, const struct measurement *now)
{
    if (old->device != now->device || old->inode != now->inode)
        return false;
    if (old->size != now->size || now->at - old->at >= CACHE_MS)
        return false;
    uint64_t change = MAX(old->occupied, now->occupied) - MIN(old->occupied, now->occupied);
    return change <= old->occupied / CACHE_TOLERANCE;
}

uint64_t file_data_bytes(const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode))
        return 0;
    struct measurement now = {.device = st.st_dev,
                              .inode = st.st_ino,
                              .size = st.st_size,
                              .occupied = (uint64_t)st.st_blocks * STAT_BLOCK_BYTES,
                              .at = clock_mono()};
    if (now.occupied >= (uint64_t)now.size)
        return now.occupied;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || reports_all_blocks(fd))
        return now.occupied;

    struct measurement *slot = &cache[(st.st_dev + st.st_ino) % CACHE_SLOTS];
    pthread_mutex_lock(&lock);
    const struct measurement old = *slot;
    pthread_mutex_unlock(&lock);
    if (is_still_valid(&old, &now))
        return MAX(old.data, now.occupied);

    now.data = file_data_measure(fd, (uint64_t)now.size);
    pthread_mutex_lock(&lock);
    *slot = now;
    pthread_mutex_unlock(&lock);
    return MAX(now.data, now.occupied);
}
