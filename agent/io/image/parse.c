#include "agent/io/image/parse.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"

#define L1_ENTRIES_MAX (4u << 20) /* QEMU's limit */
#define SAMPLED_TABLES 16
#define BLANK_READ_MAX ((off_t)64 << 20) /* bytes of zeros that are read to prove a file blank */

#define QCOW2_OFFSET_MASK UINT64_C(0x00fffffffffffe00)
#define QCOW2_COMPRESSED (UINT64_C(1) << 62)

/* Byte offsets in the qcow2 header. */
enum {
    AT_VERSION = 4,
    AT_BACKING = 8,
    AT_BACKING_SIZE = 16,
    AT_CLUSTER_BITS = 20,
    AT_CAPACITY = 24,
    AT_CRYPT_METHOD = 32,
    AT_L1_SIZE = 36,
    AT_L1 = 40,
    AT_SNAPSHOTS = 60,
    AT_INCOMPATIBLE = 72, /* a version 2 header ends here */
    AT_COMPATIBLE = 80,
    AT_HEADER_LENGTH = 100
};

/* Incompatible feature bits. */
enum { DIRTY = 1, CORRUPT = 2, DATA_FILE = 4, COMPRESSION_TYPE = 8, EXTENDED_L2 = 16 };

#define EXTENSION_BACKING_FORMAT 0xe2792acau
#define EXTENSION_FEATURE_NAMES 0x6803f857u
#define EXTENSION_BITMAPS 0x23852875u
#define EXTENSION_ENCRYPTION 0x0537be77u
#define EXTENSION_DATA_FILE 0x44415441u

#define LUKS_HEADER_SIZE 592
#define LUKS_SLOT_ACTIVE 0x00ac71f3u

enum { LUKS_CIPHER = 8, LUKS_MODE = 40, LUKS_PAYLOAD = 104, LUKS_SLOTS = 208, LUKS_SLOT_SIZE = 48 };

static uint32_t be32_at(const uint8_t *p)
{
    uint32_t value;
    memcpy(&value, p, sizeof value);
    return be32toh(value);
}

static uint64_t be64_at(const uint8_t *p)
{
    return (uint64_t)be32_at(p) << 32 | be32_at(p + 4);
}

static bool read_at(int fd, void *ret, size_t size, uint64_t offset)
{
    return offset <= INT64_MAX - size && pread(fd, ret, size, (off_t)offset) == (ssize_t)size;
}

static void set_unsupported(struct image *image, const char *feature)
{
    if (image->unsupported[0] == '\0')
        snprintf(image->unsupported, sizeof image->unsupported, "%s", feature);
}

/* A copy gets a new header with QEMU's default cipher and one key. Returns the size of the header
 * and key material in bytes. */
static uint64_t read_luks(int fd, uint64_t offset, struct image *image)
{
    uint8_t h[LUKS_HEADER_SIZE];
    unsigned keys = 0;
    image->encrypted = true;
    if (!read_at(fd, h, sizeof h, offset) || memcmp(h, LUKS_MAGIC, 8) != 0) {
        set_unsupported(image, "an encryption header other than LUKS1");
        return 0;
    }
    for (size_t at = LUKS_SLOTS; at < sizeof h; at += LUKS_SLOT_SIZE)
        keys += be32_at(h + at) == LUKS_SLOT_ACTIVE;
    if (keys > 1)
        set_unsupported(image, "more than one LUKS key slot");
    if (memcmp(h + LUKS_CIPHER, "aes", 4) != 0 || memcmp(h + LUKS_MODE, "xts-plain64", 12) != 0)
        set_unsupported(image, "a LUKS cipher other than aes-xts-plain64");
    return (uint64_t)be32_at(h + LUKS_PAYLOAD) * 512;
}

/* ---- qcow2 ---- */

/* QEMU resolves a relative name against the directory of the image. */
static void set_path(const char *image_path, const uint8_t *name, size_t len,
                     char ret[IMAGE_PATH_MAX])
{
    const char *slash = strrchr(image_path, '/');
    _cleanup_(freep) char *text = xasprintf("%.*s", (int)len, (const char *)name);
    bool relative = text[0] != '/' && text[strcspn(text, ":/")] != ':' && slash != NULL;
    snprintf(ret, IMAGE_PATH_MAX, "%.*s%s", relative ? (int)(slash - image_path + 1) : 0,
             image_path, text);
}

static void read_bitmaps(int fd, const uint8_t *extension, struct image *image)
{
    uint8_t entry[24];
    uint64_t at = be64_at(extension + 16);
    image->bitmaps = be32_at(extension);
    for (size_t i = 0; i < MIN(image->bitmaps, (uint32_t)IMAGE_BITMAPS_MAX); i++) {
        if (!read_at(fd, entry, sizeof entry, at))
            return;
        size_t len = be32_at(entry + 16) & 0xffff;
        uint64_t name = at + sizeof entry + be32_at(entry + 20);
        if (len < sizeof image->bitmap_names[i] && !read_at(fd, image->bitmap_names[i], len, name))
            return;
        at = (name + len + 7) & ~UINT64_C(7);
    }
}

static void read_extensions(int fd, const char *path, const uint8_t *h, size_t at,
                            struct image *image)
{
    while (at <= IMAGE_HEADER_SIZE - 8 && at != be64_at(h + AT_BACKING)) {
        uint32_t type = be32_at(h + at), len = be32_at(h + at + 4);
        const uint8_t *data = h + at + 8;
        if (type == 0)
            return;
        if (len > IMAGE_HEADER_SIZE - 8 - at)
            break;
        if (type == EXTENSION_BACKING_FORMAT)
            snprintf(image->backing_format, sizeof image->backing_format, "%.*s", (int)len, data);
        else if (type == EXTENSION_BITMAPS && len >= 24)
            read_bitmaps(fd, data, image);
        else if (type == EXTENSION_ENCRYPTION && len >= 16)
            read_luks(fd, be64_at(data), image);
        else if (type == EXTENSION_DATA_FILE)
            set_path(path, data, len, image->data_file);
        else if (type != EXTENSION_FEATURE_NAMES)
            break;
        at += 8 + ((len + 7) & ~7u);
    }
    if (at != be64_at(h + AT_BACKING))
        set_unsupported(image, "an unknown qcow2 header extension");
}

/* Returns the offsets of the L2 tables that exist, or NULL. The caller frees the array. */
static uint64_t *read_l1(int fd, const uint8_t *h, size_t *ret_n)
{
    size_t size = be32_at(h + AT_L1_SIZE);
    if (size > L1_ENTRIES_MAX)
        return NULL;
    _cleanup_(freep) uint64_t *table = xcalloc(size + 1, sizeof *table);
    if (!read_at(fd, table, size * sizeof *table, be64_at(h + AT_L1)))
        return NULL;
    *ret_n = 0;
    for (size_t i = 0; i < size; i++)
        if ((be64toh(table[i]) & QCOW2_OFFSET_MASK) != 0)
            table[(*ret_n)++] = be64toh(table[i]) & QCOW2_OFFSET_MASK;
    return TAKE_PTR(table);
}

/* Extrapolates from evenly spaced L2 tables. It is exact for up to 8 GiB with 64 KiB clusters. */
static void estimate_compressed(int fd, const uint8_t *h, struct image *image)
{
    size_t n = 0, sampled = 0;
    uint64_t clusters = 0;
    _cleanup_(freep) uint64_t *tables = read_l1(fd, h, &n);
    _cleanup_(freep) uint8_t *l2 = xmalloc(image->cluster_size);
    for (size_t i = 0; tables != NULL && i < n; i += (n + SAMPLED_TABLES - 1) / SAMPLED_TABLES) {
        if (!read_at(fd, l2, image->cluster_size, tables[i]))
            continue;
        sampled++;
        for (size_t at = 0; at < image->cluster_size; at += image->extended_l2 ? 16 : 8)
            clusters += (be64_at(l2 + at) & QCOW2_COMPRESSED) != 0;
    }
    if (sampled > 0)
        image->compressed = clusters * n / sampled * image->cluster_size;
}

static void read_features(const uint8_t *h, struct image *image)
{
    uint64_t incompatible = be64_at(h + AT_INCOMPATIBLE);
    image->extended_l2 = (incompatible & EXTENDED_L2) != 0;
    image->lazy_refcounts = (be64_at(h + AT_COMPATIBLE) & 1) != 0;
    if (incompatible & CORRUPT)
        set_unsupported(image, "a qcow2 header that is marked corrupt");
    if (incompatible & DATA_FILE)
        set_unsupported(image, "an external data file");
    if (incompatible & ~(uint64_t)(DIRTY | COMPRESSION_TYPE | EXTENDED_L2))
        set_unsupported(image, "an unknown qcow2 feature");
}

static void read_qcow2(int fd, const char *path, const uint8_t *h, unsigned flags,
                       struct image *image)
{
    uint8_t name[IMAGE_PATH_MAX];
    uint32_t version = be32_at(h + AT_VERSION), bits = be32_at(h + AT_CLUSTER_BITS);
    uint32_t name_size = be32_at(h + AT_BACKING_SIZE);
    if (memcmp(h, QCOW2_MAGIC, 4) != 0 || version < 2 || version > 3 || bits < 9 || bits > 21) {
        set_unsupported(image, "an invalid qcow2 header");
        return;
    }
    image->capacity = be64_at(h + AT_CAPACITY);
    image->cluster_size = 1u << bits;
    image->snapshots = be32_at(h + AT_SNAPSHOTS);
    if (be32_at(h + AT_CRYPT_METHOD) == 1)
        set_unsupported(image, "legacy qcow2 AES encryption");
    if (version == 3)
        read_features(h, image);
    read_extensions(fd, path, h, version == 3 ? be32_at(h + AT_HEADER_LENGTH) : AT_INCOMPATIBLE,
                    image);
    if (be64_at(h + AT_BACKING) != 0 && name_size > 0) {
        if (name_size < sizeof name && read_at(fd, name, name_size, be64_at(h + AT_BACKING)))
            set_path(path, name, name_size, image->backing);
        else
            set_unsupported(image, "an invalid backing file name");
    }
    if (flags & IMAGE_ESTIMATE)
        estimate_compressed(fd, h, image);
}

/* ---- blank images ---- */

/* *budget is the number of bytes that may still be read. */
static bool range_is_zero(int fd, off_t at, off_t end, off_t *budget)
{
    uint8_t block[4096];
    while (at < end) {
        off_t data = lseek(fd, at, SEEK_DATA);
        if (data >= end || (data < 0 && errno == ENXIO))
            return true;
        at = MAX(at, data);
        ssize_t n = pread(fd, block, (size_t)MIN((off_t)sizeof block, end - at), at);
        if (n <= 0 || (*budget -= n) < 0 || block[0] != 0 ||
            memcmp(block, block + 1, (size_t)n - 1) != 0)
            return false;
        at += n;
    }
    return true;
}

/* An image with preallocated metadata maps clusters that were never written. */
static bool qcow2_is_blank(int fd, const struct image *image, off_t *budget)
{
    uint8_t h[AT_INCOMPATIBLE];
    size_t n = 0;
    _cleanup_(freep) uint64_t *tables = read_at(fd, h, sizeof h, 0) ? read_l1(fd, h, &n) : NULL;
    _cleanup_(freep) uint8_t *l2 = xmalloc(image->cluster_size);
    if (image->backing[0] != '\0' && n > 0) /* even zeros hide the data of a backing file */
        return false;
    for (size_t i = 0; tables != NULL && i < n; i++) {
        *budget -= (off_t)image->cluster_size * 16; /* each entry costs a system call */
        if (*budget < 0 || !read_at(fd, l2, image->cluster_size, tables[i]))
            return false;
        for (size_t at = 0; at < image->cluster_size; at += image->extended_l2 ? 16 : 8) {
            off_t cluster = (off_t)(be64_at(l2 + at) & QCOW2_OFFSET_MASK);
            if ((be64_at(l2 + at) & QCOW2_COMPRESSED) != 0 ||
                (cluster != 0 &&
                 !range_is_zero(fd, cluster, cluster + image->cluster_size, budget)))
                return false;
        }
    }
    return tables != NULL;
}

static bool is_blank(int fd, const struct image *image)
{
    off_t budget = BLANK_READ_MAX;
    if (image->unsupported[0] != '\0' || image->snapshots > 0 || image->bitmaps > 0)
        return false;
    if (image->cluster_size != 0)
        return qcow2_is_blank(fd, image, &budget);
    return range_is_zero(fd, 0, lseek(fd, 0, SEEK_END), &budget);
}

void image_parse_header(int fd, const char *path, bool is_qcow2, unsigned flags, struct image *ret)
{
    uint8_t h[IMAGE_HEADER_SIZE] = {0};
    *ret = (struct image){.capacity = (uint64_t)lseek(fd, 0, SEEK_END)};
    if (is_qcow2 && pread(fd, h, sizeof h, 0) < 0)
        return;
    ret->readable = true;
    if (is_qcow2) {
        read_qcow2(fd, path, h, flags, ret);
    } else if (flags & IMAGE_LUKS) {
        uint64_t header = read_luks(fd, 0, ret);
        ret->capacity -= MIN(header, ret->capacity);
    }
    ret->blank = (flags & IMAGE_BLANK) && is_blank(fd, ret);
}
