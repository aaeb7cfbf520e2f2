/* host_file.h - finds, creates, opens and deletes single files on a host through libvirt's storage
 * API. The agent itself may not write below /var/lib/libvirt, and cannot reach another host's
 * files. If no storage pool covers the file's directory, a transient pool exists during the call.
 * file_copy.h copies whole files. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_FILE_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_FILE_H

#include "agent/io/libvirt/libvirt.h"

#define HOST_FILE_POOL_PREFIX "skein-transfer-" /* of the transient pools */

/* Returns 1 if conn's host has the file, 0 if not, or a negative error. */
int host_file_exists(virConnectPtr conn, const char *path, struct err *err);

/* Like host_file_exists(), and sets *ret to the size of an existing file or logical volume. */
int host_file_get_size(virConnectPtr conn, const char *path, uint64_t *ret, struct err *err);

/* Creates a sparse file with this size and this <permissions> element. An existing file is an
 * error. */
int host_file_create(virConnectPtr conn, const char *path, uint64_t size, const char *permissions,
                     struct err *err);

/* Succeeds if the file does not exist. */
int host_file_delete(virConnectPtr conn, const char *path, struct err *err);

struct host_file_range {
    uint64_t offset, length;
    bool is_sparse; /* the stream carries holes; writing a hole truncates the file at its end */
};

/* These open a stream for a part of an existing file. The caller finishes and frees the stream. */
int host_file_open_for_reading(virConnectPtr conn, const char *path, struct host_file_range range,
                               virStreamPtr *ret, struct err *err);
int host_file_open_for_writing(virConnectPtr conn, const char *path, struct host_file_range range,
                               virStreamPtr *ret, struct err *err);

#endif
