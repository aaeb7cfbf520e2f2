/* file_window.h - a part of a file in memory, on its way through libvirt's streams.
 *
 * A libvirt stream has no flow control: the receiver queues all that arrives faster than it can be
 * processed. A file is therefore copied in windows, each with a stream of its own. This bounds the
 * memory of the agent and of both libvirt daemons. Holes take no space in a window. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_WINDOW_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

/* libvirt scans the whole pool after each upload, so smaller windows would be slow. */
#define FILE_WINDOW_BYTES ((size_t)32 << 20)

struct file_extent {
    uint64_t length;
    const char *data; /* points into the window's buffer; NULL for a hole */
};

struct file_window {
    uint64_t offset, length; /* in the file, including the holes */
    char *buffer;            /* owned */
    size_t data_bytes;       /* the used part of the buffer */
    struct file_extent *extents;
    size_t n_extents, cap_extents;
};

void file_window_done(struct file_window *w);

/* Empties the window, and moves it to the end of what it contained. */
void file_window_advance(struct file_window *w);

/* Appends an extent of data, and returns the memory that the caller must fill. */
char *file_window_add_data(struct file_window *w, size_t length);

/* Fills an empty window from an open file of this size. Unless is_sparse is set, holes are read as
 * zeros. */
int file_window_read(struct file_window *w, int fd, uint64_t size, bool is_sparse, struct err *err);

/* Returns the number of bytes outside the holes of an open file. */
uint64_t file_window_count_data(int fd, uint64_t size);

/* The progress of a comparison. It starts zeroed. */
struct file_window_cursor {
    size_t extent;
    uint64_t offset; /* in that extent */
};

/* Compares the window's next bytes with `data`, which is NULL for a hole. A hole equals zeros,
 * because file systems differ in where they keep holes. Returns false beyond the window's end. */
bool file_window_matches(const struct file_window *w, struct file_window_cursor *at,
                         const char *data, uint64_t length);

#endif
