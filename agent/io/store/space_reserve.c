#include "agent/io/store/space_reserve.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/util.h"

#define START_BYTES (UINT64_C(512) << 10)

/* Both databases draw on one file. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns UINT64_MAX if the file system does not say. */
static uint64_t measure_free_bytes(const char *directory)
{
    struct statvfs fs;
    if (statvfs(directory, &fs) < 0 || fs.f_blocks == 0)
        return UINT64_MAX;
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

void space_reserve_fill(const char *directory, uint64_t bytes)
{
    _cleanup_(freep) char *path = xasprintf("%s/" SPACE_RESERVE_FILE, directory);
    struct stat st; /* a copy of the file can be sparse, so its blocks count */
    bool is_complete = stat(path, &st) == 0 && (uint64_t)st.st_blocks * S_BLKSIZE >= bytes;
    if (is_complete || measure_free_bytes(directory) < 2 * bytes)
        return;
    _cleanup_(closep) int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    /* posix_fallocate() would write zeros instead of failing, which blocks the caller. */
    if (fd >= 0)
        fallocate(fd, 0, 0, (off_t)bytes);
}

bool space_reserve_release(const char *directory, uint64_t bytes)
{
    _cleanup_(freep) char *path = xasprintf("%s/" SPACE_RESERVE_FILE, directory);
    pthread_mutex_lock(&lock);
    struct stat st;
    uint64_t size = stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
    bool has_released = size > 0 && truncate(path, (off_t)(size - MIN(size, bytes))) == 0;
    pthread_mutex_unlock(&lock);
    return has_released;
}

void space_reserve_prepare_start(const char *directory)
{
    while (measure_free_bytes(directory) < START_BYTES)
        if (!space_reserve_release(directory, START_BYTES))
            return;
}
