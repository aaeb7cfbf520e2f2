#include "agent/io/host/storage/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/base/state_file.h"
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
#define PAUSE_AFTER 120000   /* ms without a request, after which a file is not read any further */
#define RATE_MIB_S 200       /* leaves the disk to the guests; 1 TiB takes 87 minutes */
#define SLICE_BLOCKS 32      /* after each slice, a smaller file can overtake a large one */
#define STORED_MAX 4096
#define STORE_NAME "checksums.json"

/* A checksum that is being computed. */
struct progress {
    struct hash_run *hash; /* NULL: not begun */
    off_t offset;
};

struct entry {
    char *path;
    struct stat stat; /* the version of the file that digest describes */
    char digest[DIGEST_SIZE];
    msec used;
    struct progress progress;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry *entries;
static size_t n_entries, cap_entries;
static char *store_directory; /* NULL: none */
static json_t *stored;        /* maps store_key() to a checksum */
static bool working;          /* the background thread runs */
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

static void progress_done(struct progress *p)
{
    uint8_t unused[HASH_SIZE];
    if (p->hash != NULL)
        hash_done(p->hash, unused);
    *p = (struct progress){0};
}

/* Hashes the offset and contents of each block of the next slice that is not all zero. */
static bool hash_slice(int fd, off_t size, struct progress *p)
{
    _cleanup_(freep) uint8_t *block = xmalloc(BLOCK);
    for (int i = 0; i < SLICE_BLOCKS && p->offset < size; i++) {
        off_t data = lseek(fd, p->offset, SEEK_DATA);
        if (data < 0 && errno == ENXIO) {
            p->offset = size;
            break;
        }
        off_t at = MAX(p->offset, data - data % BLOCK);
        ssize_t n = pread(fd, block, BLOCK, at);
        if (n <= 0 || n != MIN(BLOCK, size - at))
            return false;
        p->offset = at + n;
        if (block[0] == 0 && memcmp(block, block + 1, (size_t)n - 1) == 0)
            continue;
        uint64_t offset = htole64((uint64_t)at);
        hash_more(p->hash, &offset, sizeof offset);
        hash_more(p->hash, block, (size_t)n);
    }
    return true;
}

/* Reads one slice. Sets ret to NEEDS_DIGEST_PENDING if more remain. */
static void compute(const char *path, off_t size, struct progress *p, char ret[DIGEST_SIZE])
{
    uint8_t sum[HASH_SIZE];
    char hex[HASH_HEX_SIZE];
    if (p->hash == NULL) {
        uint64_t length = htole64((uint64_t)size);
        *p = (struct progress){.hash = hash_begin("skein.file/1")};
        hash_more(p->hash, &length, sizeof length);
    }
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool readable = fd >= 0 && hash_slice(fd, size, p);
    if (readable && p->offset < size) {
        snprintf(ret, DIGEST_SIZE, NEEDS_DIGEST_PENDING);
        return;
    }
    hash_done(TAKE_PTR(p->hash), sum);
    hash_hex(sum, hex);
    snprintf(ret, DIGEST_SIZE, "%.*s", DIGEST_SIZE - 1, readable ? hex : NEEDS_DIGEST_NONE);
}

/* ---- the stored checksums; these functions require the lock ---- */

/* The device number is left out, because it can change at a reboot. */
static char *store_key(const struct entry *e)
{
    return xasprintf("%ju %jd %jd.%09ld %s", (uintmax_t)e->stat.st_ino, (intmax_t)e->stat.st_size,
                     (intmax_t)e->stat.st_mtim.tv_sec, e->stat.st_mtim.tv_nsec, e->path);
}

static void load_digest(struct entry *e)
{
    _cleanup_(freep) char *key = store_key(e);
    const char *digest = json_string_value(json_object_get(stored, key));
    bool is_valid = digest != NULL && strlen(digest) == DIGEST_SIZE - 1;
    snprintf(e->digest, sizeof e->digest, "%s", is_valid ? digest : NEEDS_DIGEST_PENDING);
}

static void store_digest(const struct entry *e)
{
    if (stored == NULL || e->stat.st_size <= SMALL_FILE || strlen(e->digest) != DIGEST_SIZE - 1)
        return;
    _cleanup_(freep) char *key = store_key(e);
    if (json_object_size(stored) >= STORED_MAX)
        json_object_del(stored, json_object_iter_key(json_object_iter(stored)));
    json_object_set_new(stored, key, json_string(e->digest));
    state_file_write(store_directory, STORE_NAME, stored);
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
            progress_done(&entries[i].progress);
            entries[i] = entries[--n_entries];
        }
    return ARRAY_APPEND(entries, n_entries, cap_entries, (struct entry){.path = xstrdup(path)});
}

/* Releases the lock while it reads the file, which invalidates e. */
static void fill_entry(struct entry *e, char ret[DIGEST_SIZE])
{
    _cleanup_(freep) char *path = xstrdup(e->path);
    struct stat version = e->stat;
    struct progress progress = e->progress;
    e->progress = (struct progress){0};
    pthread_mutex_unlock(&lock);
    compute(path, version.st_size, &progress, ret);
    pthread_mutex_lock(&lock);
    struct entry *now = find_entry(path);
    if (now == NULL || !same_version(&now->stat, &version)) {
        progress_done(&progress);
        return;
    }
    memcpy(now->digest, ret, DIGEST_SIZE);
    now->progress = progress;
    store_digest(now);
}

static struct entry *smallest_pending(void)
{
    struct entry *best = NULL;
    for (size_t i = 0; i < n_entries; i++)
        if (is_pending(&entries[i]) && clock_mono() - entries[i].used < PAUSE_AFTER &&
            (best == NULL || entries[i].stat.st_size < best->stat.st_size))
            best = &entries[i];
    return best;
}

static void *work(void *arg)
{
    char digest[DIGEST_SIZE];
    pthread_mutex_lock(&lock);
    for (struct entry *e; (e = smallest_pending()) != NULL;) {
        msec next_slice_at = clock_mono() + SLICE_BLOCKS * 1000 / RATE_MIB_S;
        fill_entry(e, digest);
        msec delay = next_slice_at - clock_mono();
        if (delay <= 0 || strcmp(digest, NEEDS_DIGEST_PENDING) != 0)
            continue;
        pthread_mutex_unlock(&lock);
        usleep((useconds_t)delay * 1000);
        pthread_mutex_lock(&lock);
    }
    working = false;
    pthread_mutex_unlock(&lock);
    return arg;
}

static void schedule(struct entry *e, char ret[DIGEST_SIZE])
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

void digest_open(const char *state_dir)
{
    pthread_mutex_lock(&lock);
    replace_copy(&store_directory, state_dir);
    json_decref(stored);
    stored = state_file_read(state_dir, STORE_NAME);
    if (!json_is_object(stored)) {
        json_decref(stored);
        stored = json_object();
    }
    pthread_mutex_unlock(&lock);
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
        progress_done(&e->progress);
        load_digest(e);
    }
    e->used = clock_mono();
    memcpy(ret, e->digest, DIGEST_SIZE);
    if (is_pending(e))
        schedule(e, ret);
    pthread_mutex_unlock(&lock);
    return true;
}
