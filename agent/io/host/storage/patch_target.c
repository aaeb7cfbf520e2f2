#include "agent/io/host/storage/patch_target.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include "agent/io/host/storage/file_attributes.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define STEP_BLOCKS ((size_t)256) /* are read at a time, so that records do not wait long */
#define STEP_BYTES (STEP_BLOCKS * CHECKSUM_BLOCK_BYTES)
#define SIZE_LIMIT ((uint64_t)1 << 55) /* keeps the positions of samples from overflowing */

struct range {
    uint64_t offset, end;
};

struct patch_target {
    int fd, sums;
    struct checksum_key key;
    int writers;      /* inotify; reports when another process closes the file after writing */
    struct stat left; /* the file after this module's last change */
    uint64_t size;
    bool is_allocated;
    uint64_t summed;       /* the bytes from the start that have checksums */
    struct range *written; /* whole blocks that have not been read back */
    size_t n_written, cap_written;
};

static int fail(struct err *err, const char *what)
{
    return err_set(err, ERR_IO, "cannot be %s: %s", what, strerror(errno));
}

/* ---- opening ---- */

void patch_target_free(struct patch_target *t)
{
    if (t == NULL)
        return;
    closep(&t->fd);
    closep(&t->sums);
    closep(&t->writers);
    free(t->written);
    free(t);
}

DEFINE_CLEANUP(struct patch_target, patch_target_free)

int patch_target_open(const char *path, const char *sums, const struct checksum_key *key,
                      struct patch_target **ret, struct err *err)
{
    _cleanup_(patch_target_freep) struct patch_target *t = xcalloc(1, sizeof *t);
    t->sums = t->writers = -1;
    t->fd = file_attributes_open_for_writing(path);
    if (t->fd < 0 || fstat(t->fd, &t->left) < 0)
        return fail(err, "opened");
    posix_fadvise(t->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    t->writers = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (t->writers < 0 || inotify_add_watch(t->writers, path, IN_CLOSE_WRITE) < 0)
        return fail(err, "watched");
    t->sums = open(sums, O_RDWR | O_CLOEXEC | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
    if (t->sums < 0 || pwrite(t->sums, key, sizeof *key, PATCH_KEY_OFFSET) != sizeof *key)
        return fail(err, "compared");
    t->key = *key;
    *ret = TAKE_PTR(t);
    return 0;
}

/* ---- other writers ---- */

static int check_unchanged(const struct patch_target *t, struct err *err)
{
    struct stat now;
    struct inotify_event event;
    if (fstat(t->fd, &now) < 0)
        return fail(err, "examined");
    if (now.st_size < t->left.st_size)
        return err_set(err, ERR_CONFLICT, "was truncated");
    bool is_newer = memcmp(&now.st_mtim, &t->left.st_mtim, sizeof now.st_mtim) != 0;
    /* The time alone would miss a write in the same clock tick as one of this module. */
    if (is_newer || read(t->writers, &event, sizeof event) > 0)
        return err_set(err, ERR_CONFLICT, "was modified by another program");
    return 0;
}

static int note_change(struct patch_target *t, struct err *err)
{
    if (fstat(t->fd, &t->left) < 0)
        return fail(err, "examined");
    return (uint64_t)t->left.st_size == t->size ? 0 : err_set(err, ERR_CONFLICT, "was truncated");
}

/* ---- writing ---- */

static int write_at(int fd, const void *data, size_t length, uint64_t offset)
{
    return lseek(fd, (off_t)offset, SEEK_SET) < 0 ? -1 : write_all(fd, data, length);
}

/* A file system without preallocation, such as ZFS, would not store written zeros either. */
static int allocate(const struct patch_target *t, uint64_t offset, uint64_t length)
{
    if (!t->is_allocated || length == 0 || fallocate(t->fd, 0, (off_t)offset, (off_t)length) == 0)
        return 0;
    return errno == EOPNOTSUPP ? 0 : -1;
}

static int write_zeros(const struct patch_target *t, uint64_t offset, uint64_t length)
{
    static const char zeros[4096];
    int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    if (fallocate(t->fd, mode, (off_t)offset, (off_t)length) == 0)
        return allocate(t, offset, length);
    if (errno != EOPNOTSUPP)
        return -1;
    for (uint64_t done = 0; done < length; done += sizeof zeros)
        if (write_at(t->fd, zeros, MIN(length - done, sizeof zeros), offset + done) < 0)
            return -1;
    return 0;
}

static void note_written(struct patch_target *t, uint64_t offset, uint64_t end)
{
    struct range blocks = {offset - offset % CHECKSUM_BLOCK_BYTES,
                           MIN(checksum_count_blocks(end) * CHECKSUM_BLOCK_BYTES, t->size)};
    struct range *last = t->n_written > 0 ? &t->written[t->n_written - 1] : NULL;
    if (last != NULL && blocks.offset >= last->offset && blocks.offset <= last->end)
        last->end = MAX(last->end, blocks.end);
    else
        ARRAY_APPEND(t->written, t->n_written, t->cap_written, blocks);
}

int patch_target_write(struct patch_target *t, uint64_t offset, uint64_t length, const void *data,
                       struct err *err)
{
    if (length == 0 || offset > t->summed || length > t->summed - offset)
        return err_set(err, ERR_INVALID, "has received data for a range that was not compared");
    if (check_unchanged(t, err) < 0)
        return -(int)err->code;
    int rc = data != NULL ? write_at(t->fd, data, length, offset) : write_zeros(t, offset, length);
    if (rc < 0)
        return fail(err, "written");
    note_written(t, offset, offset + length);
    return note_change(t, err);
}

/* ---- checksums ---- */

struct step {
    uint64_t offset;
    uint8_t sums[STEP_BLOCKS][HASH_SIZE];
};

static bool collect(const struct checksum_block *block, void *arg)
{
    struct step *s = arg;
    memcpy(s->sums[(block->offset - s->offset) / CHECKSUM_BLOCK_BYTES], block->sum, HASH_SIZE);
    return true;
}

/* Reads at most one step, and stores its checksums at this position in the file of sums. */
static int sum_up(const struct patch_target *t, struct range r, uint64_t position, struct err *err)
{
    struct step s = {.offset = r.offset};
    if (checksum_read(t->fd, &t->key, r.offset, r.end, collect, &s, err) < 0)
        return check_unchanged(t, err) < 0 ? -(int)err->code : err_wrap(err, "cannot be read");
    size_t length = checksum_count_blocks(r.end - r.offset) * HASH_SIZE;
    return write_at(t->sums, s.sums, length, position) < 0 ? fail(err, "compared") : 0;
}

/* The checksums must describe the disk, and not the page cache. */
static int flush_cache(const struct patch_target *t, struct range r, struct err *err)
{
    if (fdatasync(t->fd) < 0)
        return fail(err, "written to disk");
    posix_fadvise(t->fd, (off_t)r.offset, (off_t)(r.end - r.offset), POSIX_FADV_DONTNEED);
    return 0;
}

/* Scattered blocks arrive sooner if the disk gets all requests at once. */
static void prefetch(const struct patch_target *t, struct range r)
{
    posix_fadvise(t->fd, (off_t)r.offset, (off_t)(r.end - r.offset), POSIX_FADV_WILLNEED);
}

int patch_target_read_back(struct patch_target *t, struct err *err)
{
    if (t->n_written == 0)
        return 0;
    const struct range *first = t->written, *last = &t->written[t->n_written - 1];
    if (flush_cache(t, (struct range){first->offset, last->end}, err) < 0)
        return -(int)err->code;
    for (const struct range *w = first; w <= last; w++)
        prefetch(t, *w);
    for (const struct range *w = first; w <= last; w++)
        for (uint64_t at = w->offset; at < w->end; at += STEP_BYTES) {
            struct range step = {at, MIN(at + STEP_BYTES, w->end)};
            if (sum_up(t, step, patch_locate_sum(at), err) < 0)
                return -(int)err->code;
        }
    t->n_written = 0;
    return 0;
}

int patch_target_read_ahead(struct patch_target *t, struct err *err)
{
    if (t->summed == t->size)
        return check_unchanged(t, err);
    off_t found = lseek(t->fd, (off_t)t->summed, SEEK_DATA);
    uint64_t data = found >= 0 ? (uint64_t)found - (uint64_t)found % CHECKSUM_BLOCK_BYTES : 0;
    if (found < 0 && errno == ENXIO)
        data = t->size;
    /* The checksums of a hole are zeros, and so a hole in the file of sums. */
    if (data > t->summed) {
        t->summed = MIN(data, t->size);
        return ftruncate(t->sums, (off_t)patch_locate_sum(t->summed)) < 0 ? fail(err, "compared")
                                                                          : 1;
    }
    struct range step = {t->summed, MIN(t->summed + STEP_BYTES, t->size)};
    if (sum_up(t, step, patch_locate_sum(step.offset), err) < 0)
        return -(int)err->code;
    t->summed = step.end;
    return 1;
}

static struct range locate_sample(const struct patch_target *t, unsigned i)
{
    uint64_t offset = patch_locate_sample(t->size, i);
    return (struct range){offset, MIN(offset + CHECKSUM_BLOCK_BYTES, t->size)};
}

static int take_samples(const struct patch_target *t, struct err *err)
{
    if (t->size == 0)
        return 0;
    for (unsigned i = 0; i < PATCH_SAMPLES; i++)
        prefetch(t, locate_sample(t, i));
    for (unsigned i = 0; i < PATCH_SAMPLES; i++) {
        uint64_t position = PATCH_SAMPLES_OFFSET + (uint64_t)i * HASH_SIZE;
        if (sum_up(t, locate_sample(t, i), position, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int patch_target_resize(struct patch_target *t, uint64_t size, bool is_allocated, struct err *err)
{
    bool is_first = t->size == 0;
    if (size > SIZE_LIMIT)
        return err_set(err, ERR_INVALID, "would be too large");
    if (patch_target_read_back(t, err) < 0 || check_unchanged(t, err) < 0)
        return -(int)err->code;
    /* The block at the lower of the two ends gets another length, and so another checksum. */
    uint64_t common = MIN(t->size, size);
    if (size != t->size)
        t->summed = MIN(t->summed, common - common % CHECKSUM_BLOCK_BYTES);
    t->size = size;
    t->is_allocated = is_allocated;
    if (ftruncate(t->fd, (off_t)size) < 0 || allocate(t, 0, size) < 0)
        return fail(err, "resized");
    if (ftruncate(t->sums, (off_t)patch_locate_sum(t->summed)) < 0)
        return fail(err, "compared");
    if (note_change(t, err) < 0)
        return -(int)err->code;
    if (!is_first)
        return 0;
    return flush_cache(t, (struct range){0, size}, err) < 0 ? -(int)err->code
                                                            : take_samples(t, err);
}

int patch_target_finish(struct patch_target *t, struct file_record *record, struct err *err)
{
    struct step s;
    int rc = 0;
    REQUIRE(t->summed == t->size && t->n_written == 0);
    struct hash_run *whole = checksum_begin(t->size);
    for (s.offset = 0; s.offset < t->size && rc == 0; s.offset += STEP_BYTES) {
        size_t n = checksum_count_blocks(MIN(t->size - s.offset, STEP_BYTES));
        ssize_t length = pread(t->sums, s.sums, n * HASH_SIZE, (off_t)patch_locate_sum(s.offset));
        if (length != (ssize_t)(n * HASH_SIZE))
            rc = fail(err, "compared");
        for (size_t i = 0; i < n && rc == 0; i++)
            checksum_add(whole, s.offset + i * CHECKSUM_BLOCK_BYTES, s.sums[i]);
    }
    checksum_end(whole, record->checksum);
    file_record_seal(record);
    return rc < 0 ? rc : check_unchanged(t, err);
}
