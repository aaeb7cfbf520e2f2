/* file_copy.h - copies a local file or logical volume to another host, byte for byte and in
 * constant memory. A sparse file stays sparse, and a fully
 * allocated file stays allocated. A partial file remains after a failure. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_COPY_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_FILE_COPY_H

#include "agent/io/libvirt/libvirt.h"

/* The migration that a copy belongs to. The copy reports its progress there, obeys its bandwidth
 * limit, and stops with ERR_CANCELLED when it is cancelled. */
struct file_copy {
    struct libvirt *lv;
    const char *uuid;    /* of the VM */
    virConnectPtr there; /* the destination */
};

#define FILE_COPY_CHUNK_BYTES                                                                      \
    ((size_t)262120) /* the largest message that every libvirt accepts                             \
                      */

enum file_copy_target { FILE_COPY_ABSENT, FILE_COPY_EQUAL, FILE_COPY_DIFFERENT };

/* Compares the local file with the destination's file at the same path. */
int file_copy_compare(const struct file_copy *c, const char *path, enum file_copy_target *ret,
                      struct err *err);

/* Creates the file at the same path, and reads it back, because no proof covers a file that the
 * destination has not prepared. An existing file is an error unless `replace` is set. */
int file_copy_create(const struct file_copy *c, const char *path, bool replace, struct err *err);

/* Writes the file into the empty file `to`, which the destination has prepared. */
int file_copy_fill(const struct file_copy *c, const char *path, const char *to, struct err *err);

/* Writes a logical volume of `size` bytes into the volume `to` of the same size. */
int file_copy_fill_volume(const struct file_copy *c, const char *path, uint64_t size,
                          const char *to, struct err *err);

/* Returns the number of bytes that a copy of the file sends, or 0 if it cannot be read. */
uint64_t file_copy_measure(const char *path);

/* Announces that the next copies send this many bytes, so that their progress has one total. */
void file_copy_expect(const struct file_copy *c, uint64_t bytes);

/* Lets the progress start from zero, for another pass over the same files. */
void file_copy_restart(const struct file_copy *c);

/* While a file is compared (file_patch.h), the progress follows the reading instead of the sending.
 */
void file_copy_set_comparing(const struct file_copy *c, bool is_comparing);
void file_copy_count_compared(const struct file_copy *c, size_t bytes);
/* The bandwidth limit counts the data before compression, so it also bounds the disks' load. */
void file_copy_count_compressed(const struct file_copy *c, size_t removed_bytes);

/* Returns how much of the files' data the destination already had. */
uint64_t file_copy_get_unchanged_mib(const struct libvirt_uploads *files, uint64_t data_bytes);

/* Writes to an upload's stream, within the bandwidth limit. `name` is for errors. */
int file_copy_send(const struct file_copy *c, virStreamPtr stream, const char *data, size_t length,
                   const char *name, struct err *err);

/* Returns true and fills *ret if the VM's migration is copying files. */
bool file_copy_get_progress(struct libvirt *lv, const char *uuid, struct hv_progress *ret);

/* Changes the bandwidth limit of the VM's copies. 0 removes the limit. */
void file_copy_set_bandwidth(struct libvirt *lv, const char *uuid, uint32_t mib_s);

#endif
