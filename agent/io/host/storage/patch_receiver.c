#include "agent/io/host/storage/patch_receiver.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <zstd.h>

#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/patch_target.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define POLL_US 5000           /* between two looks at a part that has no new record */
#define ABANDONED_MS 120000    /* without patch_receiver_poll(), after which the move has ended */
#define MIGRATION_DUE_MS 30000 /* from the last patch until libvirt shows the incoming VM */
#define STOP_WAIT_MS 3000      /* well below the timeout of a request */

struct receiver {
    struct receiver *next;
    struct file_record file; /* the path and the UUID never change */
    char *spool;
    struct checksum_key key;
    bool is_kept; /* the file is a kept copy, and no VM is arriving */

    /* The lock guards these. */
    bool is_running, is_stopping;
    msec polled_at, ended_at; /* monotonic */
    struct err failure;       /* why it has ended; ERR_OK if the file is complete */

    /* Only the thread uses these. */
    struct patch_target *target;
    ZSTD_DCtx *decompressor;
    unsigned part;
    int part_fd;
    uint64_t position; /* of the next record in that part */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;
static struct receiver *receivers;

/* ---- the spool ---- */

static bool remove_spool(const char *spool)
{
    FOR_EACH_DIR_ENTRY (entry, dir, spool)
        unlinkat(dirfd(dir), entry->d_name, 0);
    return rmdir(spool) == 0 || errno == ENOENT;
}

/* The name never disappears, because libvirt would forget the volume. Unlike a truncation, a new
 * file does not make the file system write the old data out. */
static int empty_part(const struct receiver *r, unsigned part, struct err *err)
{
    _cleanup_(freep) char *fresh = xasprintf("%s/new", r->spool);
    _cleanup_(freep) char *path = xasprintf("%s/" PATCH_PART, r->spool, part);
    _cleanup_(closep) int fd =
        open(fresh, O_WRONLY | O_CLOEXEC | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
    if (fd < 0 || rename(fresh, path) < 0)
        return err_set(err, ERR_IO, "cannot be received in %s: %s", r->spool, strerror(errno));
    return 0;
}

static int open_part(struct receiver *r, unsigned part, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" PATCH_PART, r->spool, part);
    closep(&r->part_fd);
    r->part = part;
    r->position = 0;
    r->part_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (r->part_fd < 0)
        return err_set(err, ERR_IO, "cannot be received in %s: %s", r->spool, strerror(errno));
    return 0;
}

static int open_spool(struct receiver *r, struct err *err)
{
    _cleanup_(freep) char *sums = xasprintf("%s/" PATCH_SUMS, r->spool);
    if (!remove_spool(r->spool) || mkdir(r->spool, S_IRWXU) < 0)
        return err_set(err, ERR_IO, "cannot create %s: %s", r->spool, strerror(errno));
    for (unsigned part = 0; part < PATCH_PARTS; part++)
        if (empty_part(r, part, err) < 0)
            return -(int)err->code;
    if (open_part(r, 0, err) < 0 || checksum_make_key(&r->key, err) < 0)
        return -(int)err->code;
    return patch_target_open(r->file.path, sums, &r->key, &r->target, err);
}

/* ---- the thread ---- */

static int check_wanted(const struct receiver *r, struct err *err)
{
    pthread_mutex_lock(&lock);
    bool is_wanted = !r->is_stopping && clock_mono() - r->polled_at < ABANDONED_MS;
    pthread_mutex_unlock(&lock);
    if (!is_wanted)
        return err_set(err, ERR_CANCELLED, "was abandoned by its source");
    /* Its space is needed, and is freed only when the file is closed. */
    if (r->is_kept && access(r->file.path, F_OK) < 0)
        return err_set(err, ERR_CANCELLED, "was deleted");
    return 0;
}

/* Returns 1 if the next record has arrived completely, and 0 if not. */
static int read_record(struct receiver *r, struct patch_record *ret, void *data, struct err *err)
{
    struct patch_record wire;
    ssize_t n = pread(r->part_fd, &wire, sizeof wire, (off_t)r->position);
    if (n != (ssize_t)sizeof wire)
        return n < 0 ? err_set(err, ERR_IO, "cannot be received: %s", strerror(errno)) : 0;
    *ret = (struct patch_record){le64toh(wire.kind), le64toh(wire.offset), le64toh(wire.length)};
    bool has_data = ret->kind == PATCH_DATA || ret->kind == PATCH_COMPRESSED;
    uint64_t length = has_data ? ret->length : 0;
    if (length > CHECKSUM_BLOCK_BYTES)
        return err_set(err, ERR_INVALID, "has received a record that is too long");
    n = pread(r->part_fd, data, length, (off_t)(r->position + sizeof wire));
    if (n != (ssize_t)length)
        return n < 0 ? err_set(err, ERR_IO, "cannot be received: %s", strerror(errno)) : 0;
    r->position += sizeof wire + length;
    return 1;
}

/* With data NULL, the range becomes zeros. */
static int write_range(struct receiver *r, const struct patch_record *record, const char *data,
                       struct err *err)
{
    uint64_t skipped = 0;
    if (r->is_kept && record->offset < KEPT_COPIES_NOTICE_BYTES) {
        skipped = KEPT_COPIES_NOTICE_BYTES - record->offset;
        if (skipped >= record->length)
            return 0;
    }
    return patch_target_write(r->target, record->offset + skipped, record->length - skipped,
                              data != NULL ? data + skipped : NULL, err);
}

static int write_compressed(struct receiver *r, const struct patch_record *record,
                            const void *frame, struct err *err)
{
    _cleanup_(freep) char *data = xmalloc(CHECKSUM_BLOCK_BYTES);
    size_t length =
        ZSTD_decompressDCtx(r->decompressor, data, CHECKSUM_BLOCK_BYTES, frame, record->length);
    if (ZSTD_isError(length))
        return err_set(err, ERR_INVALID, "has received a damaged record: %s",
                       ZSTD_getErrorName(length));
    return write_range(r, &(struct patch_record){PATCH_DATA, record->offset, length}, data, err);
}

static int apply_record(struct receiver *r, const struct patch_record *record, const void *data,
                        struct err *err)
{
    /* The space that a kept copy occupies shows how much of it has arrived. */
    bool allocates = record->kind == PATCH_ALLOCATE && !r->is_kept;
    switch (record->kind) {
    case PATCH_RESIZE:
    case PATCH_ALLOCATE:
        return patch_target_resize(r->target, record->length, allocates, err);
    case PATCH_DATA:
        return write_range(r, record, data, err);
    case PATCH_COMPRESSED:
        return write_compressed(r, record, data, err);
    case PATCH_ZERO:
        return write_range(r, record, NULL, err);
    case PATCH_END_OF_PART:
        if (patch_target_read_back(r->target, err) < 0 || empty_part(r, r->part, err) < 0)
            return -(int)err->code;
        return open_part(r, (r->part + 1) % PATCH_PARTS, err);
    case PATCH_END:
        return patch_target_read_back(r->target, err);
    default:
        return err_set(err, ERR_INVALID, "has received an unknown record");
    }
}

/* Records come first, and the rest of the file is read while none is waiting. */
static int receive(struct receiver *r, struct file_record *ret, struct err *err)
{
    _cleanup_(freep) char *data = xmalloc(CHECKSUM_BLOCK_BYTES);
    struct patch_record record = {0};
    bool is_complete = false;
    while (check_wanted(r, err) == 0) {
        int found = is_complete ? 0 : read_record(r, &record, data, err);
        if (found < 0 || (found > 0 && apply_record(r, &record, data, err) < 0))
            break;
        if (found > 0) {
            is_complete = record.kind == PATCH_END;
            continue;
        }
        int more = patch_target_read_ahead(r->target, err);
        if (more < 0)
            break;
        if (more == 0 && is_complete)
            return patch_target_finish(r->target, ret, err);
        if (more == 0)
            usleep(POLL_US);
    }
    return -(int)err->code;
}

static void close_files(struct receiver *r)
{
    patch_target_free(TAKE_PTR(r->target));
    closep(&r->part_fd);
}

static void *run(void *arg)
{
    struct receiver *r = arg;
    struct file_record result = r->file;
    struct err err = {0};
    r->decompressor = ZSTD_createDCtx();
    REQUIRE(r->decompressor != NULL);
    receive(r, &result, &err);
    ZSTD_freeDCtx(TAKE_PTR(r->decompressor));
    close_files(r);
    if (r->is_kept && err.code == ERR_OK)
        kept_copies_mark_complete(r->file.path);
    pthread_mutex_lock(&lock);
    memcpy(r->file.version, result.version, sizeof result.version);
    memcpy(r->file.checksum, result.checksum, sizeof result.checksum);
    r->failure = err;
    r->is_running = false;
    r->ended_at = clock_mono();
    pthread_cond_broadcast(&ended);
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* ---- the list ---- */

/* Requires the lock. */
static struct receiver *find(const char *path)
{
    struct receiver *r = receivers;
    while (r != NULL && strcmp(r->file.path, path) != 0)
        r = r->next;
    return r;
}

/* Requires the lock. */
static bool is_running(const char *uuid)
{
    for (const struct receiver *r = receivers; r != NULL; r = r->next)
        if (r->is_running && strcmp(r->file.uuid, uuid) == 0)
            return true;
    return false;
}

static void receiver_free(struct receiver *r)
{
    free(r->spool);
    free(r);
}

static int start(const char *disk, const char *path, const char *uuid, struct err *err)
{
    pthread_t thread;
    struct receiver *r = xcalloc(1, sizeof *r);
    r->spool = kept_copies_format_path(disk, uuid, PATCH_SPOOL_SUFFIX);
    r->is_kept = strcmp(path, disk) != 0;
    r->part_fd = -1;
    r->is_running = true;
    r->polled_at = clock_mono();
    int rc = file_record_init(path, uuid, "", FILE_KIND_DISK_COPY, &r->file, err);
    if (rc == 0)
        rc = open_spool(r, err);
    if (rc == 0 && pthread_create(&thread, NULL, run, r) != 0)
        rc = err_set(err, ERR_LIMIT, "cannot start a thread");
    if (rc < 0) {
        close_files(r);
        remove_spool(r->spool);
        receiver_free(r);
        return rc;
    }
    pthread_detach(thread);
    pthread_mutex_lock(&lock);
    r->next = receivers;
    receivers = r;
    pthread_mutex_unlock(&lock);
    return 0;
}

int patch_receiver_start(const char *path, const char *uuid, struct err *err)
{
    if (kept_copies_make_directory(path, err) < 0)
        return -(int)err->code;
    return start(path, path, uuid, err);
}

int patch_receiver_start_kept(const char *disk, const char *uuid, struct err *err)
{
    _cleanup_(freep) char *path = NULL;
    if (kept_copies_create(disk, uuid, &path, err) < 0)
        return -(int)err->code;
    return start(disk, path, uuid, err);
}

void patch_receiver_renew_kept(const char *uuid)
{
    pthread_mutex_lock(&lock);
    for (struct receiver *r = receivers; r != NULL; r = r->next)
        if (r->is_kept && strcmp(r->file.uuid, uuid) == 0)
            r->polled_at = clock_mono();
    pthread_mutex_unlock(&lock);
}

int patch_receiver_stop(const char *uuid, struct err *err)
{
    msec end = clock_mono() + STOP_WAIT_MS;
    const struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    pthread_mutex_lock(&lock);
    for (struct receiver *r = receivers; r != NULL; r = r->next)
        r->is_stopping = r->is_stopping || strcmp(r->file.uuid, uuid) == 0;
    while (is_running(uuid) && pthread_cond_clockwait(&ended, &lock, CLOCK_MONOTONIC, &until) == 0)
        ;
    bool has_stopped = !is_running(uuid);
    for (struct receiver **at = &receivers; *at != NULL;) {
        struct receiver *r = *at;
        if (r->is_running || !r->is_stopping) {
            at = &r->next;
            continue;
        }
        *at = r->next;
        receiver_free(r);
    }
    pthread_mutex_unlock(&lock);
    return has_stopped ? 0
                       : err_set(err, ERR_UNAVAILABLE, "an earlier copy is still being written");
}

int patch_receiver_poll(const char *path, struct err *err)
{
    pthread_mutex_lock(&lock);
    struct receiver *r = find(path);
    *err = r != NULL ? r->failure : (struct err){0};
    if (r != NULL)
        r->polled_at = clock_mono();
    pthread_mutex_unlock(&lock);
    return -(int)err->code;
}

bool patch_receiver_get_key(const char *path, struct checksum_key *ret)
{
    pthread_mutex_lock(&lock);
    const struct receiver *r = find(path);
    if (r != NULL)
        *ret = r->key;
    pthread_mutex_unlock(&lock);
    return r != NULL;
}

bool patch_receiver_is_active(const char *uuid)
{
    bool found = false;
    pthread_mutex_lock(&lock);
    for (const struct receiver *r = receivers; r != NULL; r = r->next)
        if (!r->is_kept && strcmp(r->file.uuid, uuid) == 0 && r->failure.code == ERR_OK)
            found = found || r->is_running || clock_mono() - r->ended_at < MIGRATION_DUE_MS;
    pthread_mutex_unlock(&lock);
    return found;
}

bool patch_receiver_get_checksum(struct file_record *record)
{
    struct file_record result;
    const struct receiver *r;
    pthread_mutex_lock(&lock);
    while ((r = find(record->path)) != NULL && r->is_running)
        pthread_cond_wait(&ended, &lock);
    bool is_complete = r != NULL && r->failure.code == ERR_OK;
    if (is_complete)
        result = r->file;
    pthread_mutex_unlock(&lock);
    if (!is_complete || file_record_state(&result, NULL) != FILE_INTACT)
        return false;
    memcpy(record->version, result.version, sizeof result.version);
    memcpy(record->checksum, result.checksum, sizeof result.checksum);
    return true;
}

bool patch_receiver_remove_spool(const char *spool)
{
    bool is_used = false;
    pthread_mutex_lock(&lock);
    for (const struct receiver *r = receivers; r != NULL; r = r->next)
        is_used = is_used || (r->is_running && strcmp(r->spool, spool) == 0);
    pthread_mutex_unlock(&lock);
    return !is_used && remove_spool(spool);
}
