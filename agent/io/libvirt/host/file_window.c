#include "agent/io/libvirt/host/file_window.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/util.h"

void file_window_done(struct file_window *w)
{
    free(w->buffer);
    free(w->extents);
    *w = (struct file_window){0};
}

void file_window_advance(struct file_window *w)
{
    w->offset += w->length;
    w->length = 0;
    w->data_bytes = w->n_extents = 0;
}

static void add_extent(struct file_window *w, const char *data, uint64_t length)
{
    ARRAY_APPEND(w->extents, w->n_extents, w->cap_extents, (struct file_extent){length, data});
    w->length += length;
}

char *file_window_add_data(struct file_window *w, size_t length)
{
    REQUIRE(length <= FILE_WINDOW_BYTES - w->data_bytes);
    if (w->buffer == NULL)
        w->buffer = xmalloc(FILE_WINDOW_BYTES);
    char *data = w->buffer + w->data_bytes;
    w->data_bytes += length;
    add_extent(w, data, length);
    return data;
}

/* Returns where the next data or hole begins. After an error, everything counts as data. */
static uint64_t seek(int fd, uint64_t offset, int whence, uint64_t size)
{
    off_t found = lseek(fd, (off_t)offset, whence);
    if (found >= 0)
        return MIN((uint64_t)found, size);
    return whence == SEEK_DATA && errno != ENXIO ? offset : size;
}

static int read_exactly(int fd, char *data, size_t length, uint64_t offset, struct err *err)
{
    for (size_t done = 0; done < length;) {
        ssize_t n = pread(fd, data + done, length - done, (off_t)(offset + done));
        if (n <= 0)
            return err_set(err, ERR_IO, "%s", n < 0 ? strerror(errno) : "the file has shrunk");
        done += (size_t)n;
    }
    return 0;
}

int file_window_read(struct file_window *w, int fd, uint64_t size, bool is_sparse, struct err *err)
{
    while (w->offset + w->length < size && w->data_bytes < FILE_WINDOW_BYTES) {
        uint64_t offset = w->offset + w->length;
        uint64_t start = is_sparse ? seek(fd, offset, SEEK_DATA, size) : offset;
        if (start > offset) {
            add_extent(w, NULL, start - offset);
            continue;
        }
        /* The lower bound ensures progress if the file changes between the two calls. */
        uint64_t end = is_sparse ? MAX(seek(fd, start, SEEK_HOLE, size), start + 1) : size;
        size_t length = (size_t)MIN(end - start, (uint64_t)(FILE_WINDOW_BYTES - w->data_bytes));
        if (read_exactly(fd, file_window_add_data(w, length), length, start, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

uint64_t file_window_count_data(int fd, uint64_t size)
{
    uint64_t bytes = 0;
    for (uint64_t start = seek(fd, 0, SEEK_DATA, size); start < size;) {
        uint64_t end = MAX(seek(fd, start, SEEK_HOLE, size), start + 1);
        bytes += end - start;
        start = seek(fd, end, SEEK_DATA, size);
    }
    return bytes;
}

static bool is_zero(const char *data, size_t length)
{
    return data == NULL || (data[0] == 0 && memcmp(data, data + 1, length - 1) == 0);
}

static bool is_equal(const char *a, const char *b, uint64_t length)
{
    if (a != NULL && b != NULL)
        return memcmp(a, b, (size_t)length) == 0;
    return is_zero(a, (size_t)length) && is_zero(b, (size_t)length);
}

bool file_window_matches(const struct file_window *w, struct file_window_cursor *at,
                         const char *data, uint64_t length)
{
    for (uint64_t done = 0; done < length;) {
        if (at->extent == w->n_extents)
            return false;
        const struct file_extent *extent = &w->extents[at->extent];
        uint64_t n = MIN(length - done, extent->length - at->offset);
        if (!is_equal(extent->data != NULL ? extent->data + at->offset : NULL,
                      data != NULL ? data + done : NULL, n))
            return false;
        done += n;
        at->offset += n;
        if (at->offset == extent->length)
            *at = (struct file_window_cursor){.extent = at->extent + 1};
    }
    return true;
}
