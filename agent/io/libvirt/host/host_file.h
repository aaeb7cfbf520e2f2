/* host_file.h - reads, writes and deletes single files on a host through libvirt's storage API.
 * The agent itself may not write below /var/lib/libvirt, and cannot reach another host's files.
 * If no storage pool covers the file's directory, a transient pool exists during the call. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_FILE_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_HOST_FILE_H

#include "agent/io/libvirt/libvirt.h"

enum host_file_state { HOST_FILE_ABSENT, HOST_FILE_EQUAL, HOST_FILE_DIFFERENT };

/* Returns 1 if conn's host has the file, 0 if not, or a negative error. */
int host_file_exists(virConnectPtr conn, const char *path, struct err *err);

/* Compares conn's file with this machine's file at the same path. */
int host_file_compare(virConnectPtr conn, const char *path, enum host_file_state *ret,
                      struct err *err);

/* Copies this machine's file to the same path on conn's host. An existing file is an error unless
 * replace is set. Stops with ERR_CANCELLED when the migration of the VM with this UUID is
 * cancelled. A partial file stays. */
int host_file_upload(struct libvirt *lv, const char *uuid, virConnectPtr conn, const char *path,
                     bool replace, struct err *err);

/* Uploads a local file into the empty file at the same path in one of conn's pools, and verifies
 * the copy. Returns 1 after an upload, and 0 if the remote file is missing or already has the right
 * size. Fails like host_file_upload(), and also if the remote file has any other size. */
int host_file_upload_if_remote_is_empty(struct libvirt *lv, const char *uuid, virConnectPtr conn,
                                        const char *path, struct err *err);

/* Succeeds if the file does not exist. */
int host_file_delete(virConnectPtr conn, const char *path, struct err *err);

/* Sets the sizes in *ret if the VM's migration is uploading a file. */
void host_file_get_progress(struct libvirt *lv, const char *uuid, struct hv_progress *ret);

#endif
