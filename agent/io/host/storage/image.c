#include "agent/io/host/storage/image.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>

#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/installed.h"
#include "proto/base/path.h"
#include "proto/base/process.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"

#define CACHE_SLOTS 16384 /* of 3 KiB each, allocated on demand; a disk takes up to four */
#define SETTLED_S 2       /* once a timestamp is this old, any new write is certain to change it */

struct request {
    int fd;
    const char *path, *format;
    unsigned flags;
    struct stat st;
    uint8_t header[IMAGE_HEADER_SIZE];
};

/* ---- the parser's process ---- */

#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

static void set_boolean(bool *value)
{
    uint8_t byte;
    memcpy(&byte, value, sizeof byte);
    *value = byte != 0;
}

/* A malicious image may have compromised the parser, so treat the parser's output as untrusted. */
static void sanitise(struct image *image)
{
    bool *const booleans[] = {&image->readable, &image->encrypted, &image->lazy_refcounts,
                              &image->extended_l2, &image->blank};
    for (size_t i = 0; i < ARRAY_SIZE(booleans); i++)
        set_boolean(booleans[i]);
    for (size_t i = 0; i < IMAGE_BITMAPS_MAX; i++)
        TERMINATE(image->bitmap_names[i]);
    TERMINATE(image->backing);
    TERMINATE(image->backing_format);
    TERMINATE(image->data_file);
    TERMINATE(image->unsupported);
    image->hidden_holes = 0;
    if (image->backing[0] == '/') /* not a URL */
        path_simplify(image->backing);
    path_simplify(image->data_file);
}

static bool run_parser(const struct request *r, struct image *ret)
{
    _cleanup_(freep) char *program = installed_path("lib/skein/skein-image"),
                          *flags = xasprintf("%u", r->flags);
    int ends[2];
    pid_t pid;
    if (program == NULL || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return false;
    _cleanup_(closep) int ours = ends[0];
    const int files[] = {r->fd, ends[1], PROCESS_NULL};
    const struct process_conf conf = {
        .argv = (const char *const[]){program, r->path, r->format, flags, NULL},
        .env = (const char *const[]){NULL},
        .files = files,
        .n_files = ARRAY_SIZE(files),
        .close_others = true,
        .group = PROCESS_NEW_GROUP,
        .signals = PROCESS_SIGNALS_RESET_ALL};
    int rc = process_spawn(&conf, &pid);
    close(ends[1]);
    if (rc != 0)
        return false;
    bool answered = TEMP_FAILURE_RETRY(recv(ours, ret, sizeof *ret, MSG_WAITALL)) == sizeof *ret;
    process_kill_group(pid);
    if (answered)
        sanitise(ret);
    return answered;
}

/* ---- the cache of parsed headers, needed because each poll examines every image ---- */

struct cached {
    uint64_t id; /* of the file and the flags */
    time_t used_at;
    uint8_t key[HASH_SIZE];
    struct image image;
};

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct cached **cache; /* sorted by id */
static size_t n_cached, cap_cached;

/* This function and the next two require the lock. */
static struct cached *cache_find(uint64_t id)
{
    size_t at = LOWER_BOUND(i, n_cached, cache[i]->id < id);
    return at < n_cached && cache[at]->id == id ? cache[at] : NULL;
}

static void cache_evict_oldest(void)
{
    size_t oldest = 0;
    for (size_t i = 1; i < n_cached; i++)
        if (cache[i]->used_at < cache[oldest]->used_at)
            oldest = i;
    free(cache[oldest]);
    n_cached--;
    memmove(&cache[oldest], &cache[oldest + 1], (n_cached - oldest) * sizeof(struct cached *));
}

static void cache_put(const struct cached *entry)
{
    struct cached *old = cache_find(entry->id);
    if (old != NULL) {
        *old = *entry;
        return;
    }
    if (n_cached == CACHE_SLOTS)
        cache_evict_oldest();
    size_t at = LOWER_BOUND(i, n_cached, cache[i]->id < entry->id);
    ARRAY_INSERT(cache, n_cached, cap_cached, at, xmemdup(entry, sizeof *entry));
}

static void key_of(const struct request *r, uint8_t ret[HASH_SIZE])
{
    _cleanup_(buf_done) struct buf b = {0};
    buf_add(&b, r->header, sizeof r->header);
    buf_addf(&b, "%s %u %ju %ju %s", r->format, r->flags, (uintmax_t)r->st.st_dev,
             (uintmax_t)r->st.st_ino, r->path);
    if (!(r->flags & IMAGE_BY_HEADER))
        buf_add(&b, &r->st.st_ctim, sizeof r->st.st_ctim);
    if (!(r->flags & IMAGE_BY_HEADER) || strcmp(r->format, "raw") == 0)
        buf_add(&b, &r->st.st_size, sizeof r->st.st_size);
    hash_sha256(b.data, b.len, ret);
}

static bool parse(const struct request *r, struct image *ret)
{
    struct cached fresh = {.id = hash_fnv(HASH_FNV_START + r->flags, r->path, strlen(r->path)),
                           .used_at = time(NULL)};
    bool may_keep = (r->flags & IMAGE_BY_HEADER) || r->st.st_ctime + SETTLED_S < time(NULL);
    key_of(r, fresh.key);
    pthread_mutex_lock(&cache_lock);
    struct cached *known = cache_find(fresh.id);
    bool is_known = known != NULL && memcmp(known->key, fresh.key, HASH_SIZE) == 0;
    if (is_known) {
        *ret = known->image;
        known->used_at = fresh.used_at;
    }
    pthread_mutex_unlock(&cache_lock);
    if (is_known)
        return true;
    if (!run_parser(r, &fresh.image))
        return false;
    *ret = fresh.image;
    if (may_keep && ret->readable) {
        pthread_mutex_lock(&cache_lock);
        cache_put(&fresh);
        pthread_mutex_unlock(&cache_lock);
    }
    return true;
}

/* ---- the interface ---- */

bool image_read(const char *path, const char *format, unsigned flags, struct image *ret)
{
    struct request r = {.path = path, .format = format, .flags = flags};
    struct image image = {.readable = true};
    *ret = (struct image){0};
    /* Opening a device can have side effects. */
    if (stat(path, &r.st) < 0 || !S_ISREG(r.st.st_mode))
        return true;
    _cleanup_(closep) int fd = r.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_plain = format != NULL && strcmp(format, "raw") == 0 && !(flags & IMAGE_LUKS);
    if (fd < 0 || fstat(fd, &r.st) < 0 ||
        (!is_plain && pread(fd, r.header, sizeof r.header, 0) < 0))
        return true;
    if (format == NULL && memcmp(r.header, LUKS_MAGIC, 8) == 0)
        r.flags |= IMAGE_LUKS;
    if (format == NULL)
        r.format = memcmp(r.header, QCOW2_MAGIC, 4) == 0 ? "qcow2" : "raw";
    bool is_raw = strcmp(r.format, "raw") == 0, is_qcow2 = strcmp(r.format, "qcow2") == 0;
    image.capacity = (uint64_t)r.st.st_size;
    if ((is_qcow2 || (is_raw && (r.flags & (IMAGE_LUKS | IMAGE_BLANK)))) && !parse(&r, &image))
        return false;
    if (!image.readable)
        return true;
    snprintf(image.format, sizeof image.format, "%s", is_raw || is_qcow2 ? r.format : "");
    image.allocated = (uint64_t)r.st.st_blocks * 512;
    if (is_raw && (flags & IMAGE_ESTIMATE) && lseek(fd, 0, SEEK_HOLE) == r.st.st_size)
        image.hidden_holes = image.capacity - MIN(image.allocated, image.capacity);
    *ret = image;
    return true;
}
