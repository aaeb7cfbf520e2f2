#include "agent/io/host/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "planner/core/constraints/needs.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

#define BLOCK ((off_t)1 << 20)
#define SMALL_FILE (16 * BLOCK) /* read in the caller's thread, in about 50 ms */
#define INLINE_BUDGET 1000      /* ms of each 3 s that callers may spend on small files */
#define BUDGET_PERIOD 3000
#define FORGET_AFTER 3600000 /* ms without a request for the file */

struct entry {
    char *path;
    struct stat stat; /* the version of the file that digest describes */
    char digest[DIGEST_SIZE];
    msec used;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries;
static size_t n_entries, cap_entries;
static bool working; /* the background thread runs */
static msec budget_since, budget_spent;

static bool same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* libvirt changes the ctime whenever it labels a file for a VM. Reading a large base image again
 * at every start would block migrations for minutes, so only small files depend on the ctime. */
static bool same_version(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           same_time(a->st_mtim, b->st_mtim) &&
           (a->st_size > SMALL_FILE || same_time(a->st_ctim, b->st_ctim));
}

/* Hashes the offset and contents of every block that is not all zero. */
static bool hash_blocks(int fd, off_t size, struct hash_run *hash)
{
    _cleanup_(freep) uint8_t *block = xmalloc(BLOCK);
    for (off_t at = 0; at < size; at += BLOCK) {
        off_t data = lseek(fd, at, SEEK_DATA);
        if (data < 0 && errno == ENXIO)
            break;
        at = MAX(at, data - data % BLOCK);
        ssize_t n = pread(fd, block, BLOCK, at);
        if (n <= 0 || n != MIN(BLOCK, size - at))
            return false;
        if (block[0] == 0 && memcmp(block, block + 1, (size_t)n - 1) == 0)
            continue;
        uint64_t offset = htole64((uint64_t)at);
        hash_more(hash, &offset, sizeof offset);
        hash_more(hash, block, (size_t)n);
    }
    return true;
}

static void compute(const char *path, off_t size, char ret[DIGEST_SIZE])
{
    uint8_t sum[HASH_SIZE];
    char hex[HASH_HEX_SIZE];
    uint64_t length = htole64((uint64_t)size);
    struct hash_run *hash = hash_begin("skein.file/1");
    hash_more(hash, &length, sizeof length);
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool complete = fd >= 0 && hash_blocks(fd, size, hash);
    hash_done(hash, sum);
    hash_hex(sum, hex);
    snprintf(ret, DIGEST_SIZE, "%.*s", DIGEST_SIZE - 1, complete ? hex : NEEDS_DIGEST_NONE);
}

/* ---- the cache; all of these functions require the lock ---- */

static bool is_pending(const struct entry *e)
{
    return strcmp(e->digest, NEEDS_DIGEST_PENDING) == 0;
}

static struct entry *find_entry(const char *path)
{
    return FIND_BY_TEXT(entries, n_entries, path, path);
}

static struct entry *add_entry(const char *path)
{
    for (size_t i = n_entries; i-- > 0;)
        if (clock_mono() - entries[i].used > FORGET_AFTER) {
            free(entries[i].path);
            entries[i] = entries[--n_entries];
        }
    return ARRAY_APPEND(entries, n_entries, cap_entries, (struct entry){.path = xstrdup(path)});
}

/* Releases the lock while it reads the file, which invalidates e. */
static void fill_entry(const struct entry *e, char ret[DIGEST_SIZE])
{
    _cleanup_(freep) char *path = xstrdup(e->path);
    struct stat version = e->stat;
    pthread_mutex_unlock(&lock);
    compute(path, version.st_size, ret);
    pthread_mutex_lock(&lock);
    struct entry *now = find_entry(path);
    if (now != NULL && same_version(&now->stat, &version))
        memcpy(now->digest, ret, DIGEST_SIZE);
}

static const struct entry *smallest_pending(void)
{
    const struct entry *best = NULL;
    for (size_t i = 0; i < n_entries; i++)
        if (is_pending(&entries[i]) &&
            (best == NULL || entries[i].stat.st_size < best->stat.st_size))
            best = &entries[i];
    return best;
}

static void *work(void *arg)
{
    char digest[DIGEST_SIZE];
    pthread_mutex_lock(&lock);
    for (const struct entry *e; (e = smallest_pending()) != NULL;)
        fill_entry(e, digest);
    working = false;
    pthread_mutex_unlock(&lock);
    return arg;
}

static void schedule(const struct entry *e, char ret[DIGEST_SIZE])
{
    pthread_t thread;
    msec now = clock_mono();
    if (now - budget_since >= BUDGET_PERIOD) {
        budget_since = now;
        budget_spent = 0;
    }
    if (e->stat.st_size <= SMALL_FILE && budget_spent < INLINE_BUDGET) {
        fill_entry(e, ret);
        budget_spent += clock_mono() - now;
    } else if (!working && pthread_create(&thread, NULL, work, NULL) == 0) {
        working = true;
        pthread_detach(thread);
    }
}

bool digest_file(const char *path, char ret[DIGEST_SIZE])
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    pthread_mutex_lock(&lock);
    struct entry *e = find_entry(path);
    if (e == NULL)
        e = add_entry(path);
    if (!same_version(&e->stat, &st)) {
        e->stat = st;
        snprintf(e->digest, sizeof e->digest, NEEDS_DIGEST_PENDING);
    }
    e->used = clock_mono();
    memcpy(ret, e->digest, DIGEST_SIZE);
    if (is_pending(e))
        schedule(e, ret);
    pthread_mutex_unlock(&lock);
    return true;
}
