#include "agent/io/libvirt/host/file_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/libvirt/host/file_window.h"
#include "agent/io/libvirt/host/host_file.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "proto/base/clock.h"

#define HOLE_RECEIVED (-3)          /* from virStreamRecvFlags() */
#define BURST_NS INT64_C(100000000) /* a limited copy may catch up on this much idle time */

/* libvirt refreshes the pool after each upload, which opens every volume of a volume group and
 * fails if one is being removed. An upload to a logical volume therefore spans several windows, all
 * of which the destination's libvirt may have to queue. */
#define VOLUME_UPLOAD_BYTES ((uint64_t)8 * FILE_WINDOW_BYTES)

/* ---- progress and bandwidth; all in struct libvirt_move ---- */

void file_copy_expect(const struct file_copy *c, uint64_t bytes)
{
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_move *m = libvirt_find_move(c->lv, c->uuid);
    if (m != NULL) {
        m->files.expected_bytes = MAX(m->files.expected_bytes, m->files.done_bytes + bytes);
        m->files.began = m->files.began != 0 ? m->files.began : clock_mono();
    }
    pthread_mutex_unlock(&c->lv->lock);
}

void file_copy_restart(const struct file_copy *c)
{
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_uploads *files = &libvirt_find_move(c->lv, c->uuid)->files;
    files->expected_bytes = files->done_bytes = 0;
    pthread_mutex_unlock(&c->lv->lock);
}

void file_copy_set_comparing(const struct file_copy *c, bool is_comparing)
{
    pthread_mutex_lock(&c->lv->lock);
    libvirt_find_move(c->lv, c->uuid)->files.is_comparing = is_comparing;
    pthread_mutex_unlock(&c->lv->lock);
}

/* Returns how long the bandwidth limit delays the data after these bytes. Requires the lock. */
static int64_t charge_ns(struct libvirt_uploads *files, size_t bytes)
{
    if (files->limit_mib_s == 0)
        return 0;
    int64_t now_ns = clock_mono() * 1000000;
    int64_t takes_ns = (int64_t)bytes * 1000000000 / ((int64_t)files->limit_mib_s << 20);
    files->next_ns = MAX(files->next_ns, now_ns - BURST_NS) + takes_ns;
    return files->next_ns - now_ns;
}

static void sleep_ns(int64_t ns)
{
    if (ns > 0)
        nanosleep(&(struct timespec){ns / 1000000000, ns % 1000000000}, NULL);
}

void file_copy_count_compared(const struct file_copy *c, size_t bytes)
{
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_uploads *files = &libvirt_find_move(c->lv, c->uuid)->files;
    /* The holes between small extents are read too, but were not expected. */
    files->done_bytes = MIN(files->done_bytes + bytes, files->expected_bytes);
    files->checked_bytes += bytes;
    int64_t wait_ns = files->limits_reading ? charge_ns(files, bytes) : 0;
    pthread_mutex_unlock(&c->lv->lock);
    sleep_ns(wait_ns);
}

void file_copy_count_compressed(const struct file_copy *c, size_t removed_bytes)
{
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_uploads *files = &libvirt_find_move(c->lv, c->uuid)->files;
    files->compressed_away_bytes += removed_bytes;
    int64_t wait_ns = files->limits_reading ? 0 : charge_ns(files, removed_bytes);
    pthread_mutex_unlock(&c->lv->lock);
    sleep_ns(wait_ns);
}

uint64_t file_copy_get_unchanged_mib(const struct libvirt_uploads *files, uint64_t data_bytes)
{
    uint64_t changed_bytes = files->sent_bytes + files->compressed_away_bytes;
    return (data_bytes - MIN(changed_bytes, data_bytes)) >> 20;
}

static void set_copying(const struct file_copy *c, bool is_copying)
{
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_move *m = libvirt_find_move(c->lv, c->uuid);
    if (m != NULL)
        m->files.is_copying = is_copying;
    pthread_mutex_unlock(&c->lv->lock);
}

bool file_copy_get_progress(struct libvirt *lv, const char *uuid, struct hv_progress *ret)
{
    pthread_mutex_lock(&lv->lock);
    const struct libvirt_move *m = libvirt_find_move(lv, uuid);
    bool is_copying = m != NULL && (m->files.is_copying || m->files.is_comparing ||
                                    m->files.stage == SKEIN__COPY_STAGE__COPY_WRITTEN);
    if (is_copying) {
        ret->is_comparing = m->files.is_comparing;
        ret->total_mib = MAX(m->files.expected_bytes, m->files.done_bytes) >> 20;
        ret->transferred_mib = m->files.sent_bytes >> 20;
        ret->checked_bytes = m->files.checked_bytes;
        ret->remaining_mib = ret->total_mib - (m->files.done_bytes >> 20);
        ret->elapsed_ms = (uint64_t)(clock_mono() - m->files.began);
        uint64_t rate = (m->files.sent_bytes >> 10) * 1000000 / 1024 / (ret->elapsed_ms + 1);
        ret->bandwidth_milli_mib_s = (uint32_t)MIN(rate, (uint64_t)UINT32_MAX);
    }
    pthread_mutex_unlock(&lv->lock);
    return is_copying;
}

void file_copy_set_bandwidth(struct libvirt *lv, const char *uuid, uint32_t mib_s)
{
    pthread_mutex_lock(&lv->lock);
    struct libvirt_move *m = libvirt_find_move(lv, uuid);
    if (m != NULL)
        m->files.limit_mib_s = mib_s;
    pthread_mutex_unlock(&lv->lock);
}

/* Counts sent bytes, and waits until the bandwidth limit allows more. */
static void account(const struct file_copy *c, size_t bytes)
{
    int64_t wait_ns = 0;
    pthread_mutex_lock(&c->lv->lock);
    struct libvirt_move *m = libvirt_find_move(c->lv, c->uuid);
    if (m != NULL)
        m->files.sent_bytes += bytes;
    if (m != NULL && !m->files.is_comparing)
        m->files.done_bytes += bytes;
    if (m != NULL && !m->files.limits_reading)
        wait_ns = charge_ns(&m->files, bytes);
    pthread_mutex_unlock(&c->lv->lock);
    sleep_ns(wait_ns);
}

/* ---- streams ---- */

static void stream_abort(virStreamPtr *stream)
{
    if (*stream == NULL)
        return;
    virStreamAbort(*stream);
    virStreamFree(*stream);
}

/* An upload has been written when this returns. */
static int stream_finish(virStreamPtr *stream, const char *path, struct err *err)
{
    int rc = virStreamFinish(*stream) < 0 ? libvirt_error(err, "cannot close %s", path) : 0;
    virStreamFree(TAKE_PTR(*stream));
    return rc;
}

/* ---- the original ---- */

struct original {
    const char *path;
    uint64_t size;
    bool is_sparse;
    bool is_volume; /* a logical volume, whose size the caller has set */
    int fd;
    struct stat opened;
    struct file_window window;
};

static void original_close(struct original *o)
{
    if (o->fd >= 0)
        close(o->fd);
    file_window_done(&o->window);
}

static int original_open(struct original *o, struct err *err)
{
    o->fd = open(o->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (o->fd < 0 || fstat(o->fd, &o->opened) < 0)
        return err_set(err, ERR_IO, "cannot read %s: %s", o->path, strerror(errno));
    if (o->is_volume)
        return 0;
    if (!S_ISREG(o->opened.st_mode))
        return err_set(err, ERR_INCOMPATIBLE, "%s is not a regular file", o->path);
    o->size = (uint64_t)o->opened.st_size;
    /* SEEK_HOLE also finds preallocated space, which must stay allocated. */
    o->is_sparse = (uint64_t)o->opened.st_blocks * 512 < o->size;
    return 0;
}

static uint64_t data_bytes(const struct original *o)
{
    return o->is_sparse ? file_window_count_data(o->fd, o->size) : o->size;
}

uint64_t file_copy_measure(const char *path)
{
    _cleanup_(original_close) struct original o = {.path = path, .fd = -1};
    return original_open(&o, &(struct err){0}) == 0 ? data_bytes(&o) : 0;
}

static bool was_modified(const struct original *o)
{
    struct stat now;
    return fstat(o->fd, &now) < 0 ||
           memcmp(&now.st_mtim, &o->opened.st_mtim, sizeof now.st_mtim) != 0;
}

/* Returns 1 if it has read another window, and 0 at the end. */
static int read_next_window(struct original *o, struct err *err)
{
    file_window_advance(&o->window);
    if (!o->is_volume && was_modified(o))
        return err_set(err, ERR_CONFLICT, "%s was modified while it was being copied", o->path);
    if (file_window_read(&o->window, o->fd, o->size, o->is_sparse, err) < 0)
        return err_wrap(err, "cannot read %s", o->path);
    return o->window.length > 0;
}

/* ---- one window ---- */

int file_copy_send(const struct file_copy *c, virStreamPtr stream, const char *data, size_t length,
                   const char *name, struct err *err)
{
    for (size_t sent = 0; sent < length;) {
        if (libvirt_is_cancelled(c->lv, c->uuid))
            return err_set(err, ERR_CANCELLED, "the copy of %s was cancelled", name);
        int n = virStreamSend(stream, data + sent, MIN(length - sent, FILE_COPY_CHUNK_BYTES));
        if (n <= 0)
            return libvirt_error(err, "cannot write %s", name);
        sent += (size_t)n;
        account(c, (size_t)n);
    }
    return 0;
}

static int send_window(const struct file_copy *c, virStreamPtr stream, const struct file_window *w,
                       const char *to, struct err *err)
{
    for (const struct file_extent *e = w->extents; e < w->extents + w->n_extents; e++) {
        if (e->data != NULL && file_copy_send(c, stream, e->data, e->length, to, err) < 0)
            return -(int)err->code;
        if (e->data == NULL && virStreamSendHole(stream, (long long)e->length, 0) < 0)
            return libvirt_error(err, "cannot write %s", to);
    }
    return 0;
}

/* Returns 1 if the destination's file has the contents of the window, and 0 if not. */
static int compare_window(const struct file_copy *c, const struct original *o, const char *to,
                          struct err *err)
{
    const struct file_window *w = &o->window;
    struct file_window_cursor at = {0};
    _cleanup_(stream_abort) virStreamPtr stream = NULL;
    _cleanup_(freep) char *chunk = xmalloc(FILE_COPY_CHUNK_BYTES);
    const struct host_file_range range = {w->offset, w->length, o->is_sparse};
    if (host_file_open_for_reading(c->there, to, range, &stream, err) < 0)
        return -(int)err->code;
    for (;;) {
        int n =
            virStreamRecvFlags(stream, chunk, FILE_COPY_CHUNK_BYTES, VIR_STREAM_RECV_STOP_AT_HOLE);
        long long length = n;
        if (n == 0)
            break;
        if (n == HOLE_RECEIVED && virStreamRecvHole(stream, &length, 0) < 0)
            length = -1;
        if (length < 0)
            return libvirt_error(err, "cannot read %s", to);
        if (!file_window_matches(w, &at, n > 0 ? chunk : NULL, (uint64_t)length))
            return 0;
    }
    return stream_finish(&stream, to, err) < 0 ? -(int)err->code : at.extent == w->n_extents;
}

/* ---- whole files ---- */

static int copy_windows(const struct file_copy *c, struct original *o, const char *to,
                        struct err *err)
{
    const struct file_window *w = &o->window;
    _cleanup_(stream_abort) virStreamPtr stream = NULL;
    struct host_file_range upload = {0};
    for (;;) {
        int more = read_next_window(o, err);
        if (more <= 0)
            return more;
        if (stream == NULL) {
            upload = (struct host_file_range){w->offset, w->length, o->is_sparse};
            if (o->is_volume)
                upload.length = MIN(o->size - w->offset, VOLUME_UPLOAD_BYTES);
            if (host_file_open_for_writing(c->there, to, upload, &stream, err) < 0)
                return -(int)err->code;
        }
        if (send_window(c, stream, w, to, err) < 0)
            return -(int)err->code;
        bool is_complete = w->offset + w->length == upload.offset + upload.length;
        if (is_complete && stream_finish(&stream, to, err) < 0)
            return -(int)err->code;
    }
}

static int copy_contents(const struct file_copy *c, struct original *o, const char *to,
                         struct err *err)
{
    file_copy_expect(c, data_bytes(o));
    set_copying(c, true);
    int rc = copy_windows(c, o, to, err);
    set_copying(c, false);
    return rc;
}

int file_copy_compare(const struct file_copy *c, const char *path, enum file_copy_target *ret,
                      struct err *err)
{
    _cleanup_(original_close) struct original o = {.path = path, .fd = -1};
    uint64_t size = 0;
    int exists = original_open(&o, err) < 0 ? -1 : host_file_get_size(c->there, path, &size, err);
    if (exists < 0)
        return -(int)err->code;
    *ret = exists > 0 ? FILE_COPY_DIFFERENT : FILE_COPY_ABSENT;
    if (exists == 0 || size != o.size)
        return 0;
    int more, equal = 1;
    while (equal > 0 && (more = read_next_window(&o, err)) != 0)
        equal = more < 0 ? more : compare_window(c, &o, path, err);
    if (equal > 0)
        *ret = FILE_COPY_EQUAL;
    return MIN(equal, 0);
}

int file_copy_create(const struct file_copy *c, const char *path, bool replace, struct err *err)
{
    _cleanup_(original_close) struct original o = {.path = path, .fd = -1};
    _cleanup_call_ struct libvirt_call here = {0};
    _cleanup_(freep) char *permissions = NULL;
    if (libvirt_begin(c->lv, &here, err) < 0 ||
        likeness_remote_permissions_xml(path, here.conn, c->there, &permissions, err) < 0)
        return -(int)err->code;
    /* The local file is opened first: its contents survive even if both paths are one file. */
    if (original_open(&o, err) < 0 || (replace && host_file_delete(c->there, path, err) < 0) ||
        host_file_create(c->there, path, o.size, permissions, err) < 0)
        return -(int)err->code;
    enum file_copy_target copy;
    if (copy_contents(c, &o, path, err) < 0 || file_copy_compare(c, path, &copy, err) < 0)
        return -(int)err->code;
    if (copy != FILE_COPY_EQUAL)
        return err_set(err, ERR_IO,
                       "the copy of %s differs from the original; check the free space and the "
                       "disks of the destination",
                       path);
    return 0;
}

/* The VM may have got other disks after the destination prepared its files. */
static int check_prepared(const struct file_copy *c, const char *to, uint64_t expected_size,
                          struct err *err)
{
    uint64_t size = 0;
    int exists = host_file_get_size(c->there, to, &size, err);
    if (exists < 0)
        return exists;
    if (exists == 0 || size != expected_size)
        return err_set(err, ERR_CONFLICT, "the destination has not prepared %s for the copy", to);
    return 0;
}

int file_copy_fill(const struct file_copy *c, const char *path, const char *to, struct err *err)
{
    _cleanup_(original_close) struct original o = {.path = path, .fd = -1};
    if (original_open(&o, err) < 0 || check_prepared(c, to, 0, err) < 0)
        return -(int)err->code;
    return copy_contents(c, &o, to, err);
}

int file_copy_fill_volume(const struct file_copy *c, const char *path, uint64_t size,
                          const char *to, struct err *err)
{
    _cleanup_(original_close) struct original o = {
        .path = path, .size = size, .is_volume = true, .fd = -1};
    if (original_open(&o, err) < 0 || check_prepared(c, to, size, err) < 0)
        return -(int)err->code;
    return copy_contents(c, &o, to, err);
}
