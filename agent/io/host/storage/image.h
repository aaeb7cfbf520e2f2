/* image.h - reads the headers of disk images: raw, LUKS and qcow2.
 *
 * libvirt does not report internal snapshots, bitmaps or key slots, and asking QEMU would taint the
 * VM. A guest can write headers, so a confined process parses them (agent/io/image). The function
 * blocks; use host/storage/mounts.h for files on shared storage. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_IMAGE_H
#define SKEIN_AGENT_IO_HOST_STORAGE_IMAGE_H

#include <stdbool.h>
#include <stdint.h>

#define IMAGE_PATH_MAX 1024
#define IMAGE_BITMAPS_MAX 16
#define IMAGE_HEADER_SIZE 8192 /* QEMU writes less than 2 KiB of header and extensions */
#define QCOW2_MAGIC "QFI\xfb"
#define LUKS_MAGIC "LUKS\xba\xbe\0\1" /* with version 1, the only one that QEMU opens */

/* Contains no pointers, so it can be copied. */
struct image {
    bool readable;      /* a regular file whose header was read; if not, all else is zero */
    char format[8];     /* "raw" or "qcow2"; "" for any other format */
    bool encrypted;     /* with LUKS */
    bool blank;         /* the image is known to contain no data and no snapshot */
    uint64_t capacity;  /* bytes, as the guest sees the disk */
    uint64_t allocated; /* bytes that the file occupies */
    uint64_t
        hidden_holes;    /* bytes of a raw file that are not allocated, but that SEEK_HOLE misses */
    uint64_t compressed; /* estimated bytes of guest data in compressed clusters */
    uint32_t cluster_size;
    bool lazy_refcounts, extended_l2;
    uint32_t snapshots, bitmaps;
    char bitmap_names[IMAGE_BITMAPS_MAX][64]; /* of the first bitmaps */
    char backing[IMAGE_PATH_MAX];             /* an absolute path or a URL; "": none */
    char backing_format[16];
    char data_file[IMAGE_PATH_MAX];
    char unsupported[64]; /* a feature that a copy would not preserve; "": none */
};

enum image_flags {
    IMAGE_LUKS = 1,     /* the definition says that this raw file is encrypted */
    IMAGE_ESTIMATE = 2, /* also fill compressed and hidden_holes, which reads up to 16 clusters */
    IMAGE_BLANK = 4,    /* also determine image.blank */
    IMAGE_BY_HEADER = 8 /* reuse a cached result while the header is unchanged */
};

/* format comes from the VM's definition. NULL probes for qcow2 and LUKS, which is safe only if the
 * result is used to refuse an operation, because a guest can write any header to a raw disk.
 * Returns false if the parser failed, in which case the files that the image uses are unknown. */
bool image_read(const char *path, const char *format, unsigned flags, struct image *ret);

#endif
