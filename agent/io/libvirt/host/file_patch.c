#include "agent/io/libvirt/host/file_patch.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <zstd.h>

#include "agent/io/definition/xml_disk.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/patch.h"
#include "agent/io/libvirt/host/host_file.h"
#include "proto/base/fd.h"

/* A stream has no flow control, so this bounds what the destination's libvirt has to queue. */
#define PART_BYTES ((uint64_t)16 << 20)
#define PART_RECORDS 2048 /* bounds the time that the destination needs for a part */
#define SUMS_BATCH 8192   /* the checksums of 512 MiB */
#define POLL_US 20000     /* while the destination reads or writes */
#define EQUAL_SAMPLES 7   /* for each differing one, from which on a copy counts as recent */
#define ZSTD_LEVEL 1
#define SPARE_NS_MAX INT64_C(200000000) /* bridges the time in which empty socket buffers fill */
#define SMALL_HOLES_BYTES ((uint64_t)1 << 20)

struct file_patch {
    const struct file_copy *copy;
    char *path;
    bool is_direct;
    virStoragePoolPtr pool; /* of the spool */
    virStorageVolPtr sums, parts[PATCH_PARTS];

    unsigned part;
    virStreamPtr stream; /* NULL: that part has not begun */
    uint64_t part_bytes, part_records;
    struct buf unsent;
    ZSTD_CCtx *compressor;
    int64_t spare_ns; /* spent waiting for the link, and not yet used for compression */
    char frame[CHECKSUM_BLOCK_BYTES];
};

/* One reading of the local file. */
struct pass {
    struct file_patch *patch;
    int fd;
    struct stat opened;
    uint64_t size;
    bool is_sparse;
    unsigned first_part; /* has the record that begins the pass */
    struct checksum_key key;
    struct hash_run *whole; /* NULL unless the file is at rest */
    struct err err;         /* why a visit has stopped the reading */

    uint64_t next;                  /* the offset of the first block that was not compared */
    uint64_t zero_from, zero_to;    /* a range to be zeroed, which is still growing */
    uint64_t data_from, data_to;    /* the latest extent of data that was looked up */
    uint8_t (*theirs)[HASH_SIZE];   /* the destination's checksums of ... */
    uint64_t theirs_from, n_theirs; /* ... these blocks */
};

/* ---- the spool ---- */

static char *name_pool(const char *spool)
{
    char hex[HASH_HEX_SIZE];
    hash_sha256_hex(spool, strlen(spool), hex);
    return xasprintf(HOST_FILE_POOL_PREFIX "%.16s", hex);
}

void file_patch_remove_pool(virConnectPtr conn, const char *spool)
{
    _cleanup_(freep) char *name = name_pool(spool);
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByName(conn, name);
    if (pool != NULL)
        virStoragePoolDestroy(pool);
}

static void stream_abort(virStreamPtr *stream)
{
    if (*stream == NULL)
        return;
    virStreamAbort(*stream);
    virStreamFree(*stream);
}

void file_patch_free(struct file_patch *p)
{
    if (p == NULL)
        return;
    stream_abort(&p->stream);
    virStorageVolFreep(&p->sums);
    for (unsigned i = 0; i < PATCH_PARTS; i++)
        virStorageVolFreep(&p->parts[i]);
    if (p->pool != NULL)
        virStoragePoolDestroy(p->pool);
    virStoragePoolFreep(&p->pool);
    buf_done(&p->unsent);
    ZSTD_freeCCtx(p->compressor);
    free(p->path);
    free(p);
}

struct file_patch *file_patch_open(const struct file_copy *c, const char *path, const char *to,
                                   bool is_direct)
{
    _cleanup_(file_patch_freep) struct file_patch *p = xcalloc(1, sizeof *p);
    _cleanup_(freep) char *spool = kept_copies_format_path(to, c->uuid, PATCH_SPOOL_SUFFIX);
    _cleanup_(freep) char *name = name_pool(spool);
    _cleanup_(freep) char *directory = disk_xml_escape(spool);
    _cleanup_(freep) char *xml = xasprintf(
        "<pool type='dir'><name>%s</name><target><path>%s</path></target></pool>", name, directory);
    *p = (struct file_patch){.copy = c, .path = xstrdup(path), .is_direct = is_direct};
    p->spare_ns = SPARE_NS_MAX;
    p->compressor = ZSTD_createCCtx();
    REQUIRE(p->compressor != NULL);
    file_patch_remove_pool(c->there, spool);
    p->pool = virStoragePoolCreateXML(c->there, xml, 0);
    if (p->pool == NULL)
        return NULL;
    for (unsigned i = 0; i < PATCH_PARTS; i++) {
        _cleanup_(freep) char *part = xasprintf(PATCH_PART, i);
        p->parts[i] = virStorageVolLookupByName(p->pool, part);
        if (p->parts[i] == NULL)
            return NULL;
    }
    p->sums = virStorageVolLookupByName(p->pool, PATCH_SUMS);
    return p->sums != NULL ? TAKE_PTR(p) : NULL;
}

static int check_wanted(const struct file_patch *p, struct err *err)
{
    if (libvirt_is_cancelled(p->copy->lv, p->copy->uuid))
        return err_set(err, ERR_CANCELLED, "the copy of %s was cancelled", p->path);
    return 0;
}

/* Waits until the size of a spool file is within these bounds. The agent ends a wait for a
 * destination that has failed or makes no progress. */
static int await_size(const struct file_patch *p, virStorageVolPtr volume, uint64_t least,
                      uint64_t most, uint64_t *ret, struct err *err)
{
    for (virStorageVolInfo info; check_wanted(p, err) == 0; usleep(POLL_US)) {
        if (virStorageVolGetInfoFlags(volume, &info, VIR_STORAGE_VOL_GET_PHYSICAL) < 0) {
            libvirt_error(err, "the destination no longer receives %s", p->path);
            err->code = ERR_UNAVAILABLE;
            break;
        }
        *ret = info.allocation;
        if (*ret >= least && *ret <= most)
            return 0;
    }
    return -(int)err->code;
}

static int await_empty_part(const struct file_patch *p, unsigned part, struct err *err)
{
    uint64_t size;
    return await_size(p, p->parts[part], 0, 0, &size, err);
}

static int download_sums(const struct file_patch *p, uint64_t offset, size_t length, void *ret,
                         struct err *err)
{
    _cleanup_(stream_abort) virStreamPtr stream = virStreamNew(p->copy->there, 0);
    unsigned flags = VIR_STORAGE_VOL_DOWNLOAD_SPARSE_STREAM;
    if (stream == NULL || virStorageVolDownload(p->sums, stream, offset, length, flags) < 0)
        return libvirt_error(err, "cannot read the checksums of the copy of %s", p->path);
    char *rest = ret, beyond;
    for (int n = 1; n != 0; rest += n, length -= (size_t)n) {
        n = length > 0 ? virStreamRecv(stream, rest, length) : virStreamRecv(stream, &beyond, 1);
        if (n < 0)
            return libvirt_error(err, "cannot read the checksums of the copy of %s", p->path);
        if ((n == 0) != (length == 0))
            return err_set(err, ERR_IO, "the checksums of the copy of %s are incomplete", p->path);
    }
    if (virStreamFinish(stream) < 0)
        return libvirt_error(err, "cannot read the checksums of the copy of %s", p->path);
    virStreamFree(TAKE_PTR(stream));
    return 0;
}

/* ---- records ---- */

static int64_t read_clock_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static void note_wait_for_link(struct file_patch *p, int64_t began_ns)
{
    p->spare_ns = MIN(p->spare_ns + read_clock_ns() - began_ns, SPARE_NS_MAX);
}

static int begin_part(struct file_patch *p, struct err *err)
{
    if (await_empty_part(p, p->part, err) < 0)
        return -(int)err->code;
    virStreamPtr stream = virStreamNew(p->copy->there, 0);
    if (stream != NULL && virStorageVolUpload(p->parts[p->part], stream, 0, 0, 0) == 0) {
        p->stream = stream;
        return 0;
    }
    int rc = libvirt_error(err, "cannot send %s", p->path);
    if (stream != NULL)
        virStreamFree(stream);
    return rc;
}

static int flush(struct file_patch *p, struct err *err)
{
    if (p->stream == NULL && begin_part(p, err) < 0)
        return -(int)err->code;
    int64_t began_ns = read_clock_ns();
    if (file_copy_send(p->copy, p->stream, p->unsent.data, p->unsent.len, p->path, err) < 0)
        return -(int)err->code;
    note_wait_for_link(p, began_ns);
    p->unsent.len = 0;
    return 0;
}

static void append(struct file_patch *p, struct patch_record r, const void *data)
{
    const struct patch_record wire = {htole64(r.kind), htole64(r.offset), htole64(r.length)};
    buf_add(&p->unsent, &wire, sizeof wire);
    buf_add(&p->unsent, data, data != NULL ? r.length : 0);
    p->part_bytes += data != NULL ? r.length : 0;
    p->part_records++;
}

static int end_part(struct file_patch *p, enum patch_kind kind, struct err *err)
{
    append(p, (struct patch_record){.kind = kind}, NULL);
    if (flush(p, err) < 0)
        return -(int)err->code;
    int64_t began_ns = read_clock_ns();
    int rc = virStreamFinish(p->stream) < 0 ? libvirt_error(err, "cannot send %s", p->path) : 0;
    note_wait_for_link(p, began_ns);
    virStreamFree(TAKE_PTR(p->stream));
    p->part = (p->part + 1) % PATCH_PARTS;
    p->part_bytes = p->part_records = 0;
    return rc;
}

static int send_record(struct file_patch *p, struct patch_record r, const void *data,
                       struct err *err)
{
    append(p, r, data);
    if (p->part_bytes >= PART_BYTES || p->part_records >= PART_RECORDS)
        return end_part(p, PATCH_END_OF_PART, err);
    bool has_room = p->unsent.len + sizeof r + CHECKSUM_BLOCK_BYTES <= FILE_COPY_CHUNK_BYTES;
    return has_room ? 0 : flush(p, err);
}

/* Returns the size of the frame, or 0 if the data is better sent as it is. Compression gets only as
 * much time as the link has kept the source waiting, so that it does not slow a fast link down. */
static size_t compress(struct file_patch *p, const void *data, size_t length)
{
    if (p->spare_ns <= 0)
        return 0;
    int64_t began_ns = read_clock_ns();
    size_t size = ZSTD_compressCCtx(p->compressor, p->frame, length - 1, data, length, ZSTD_LEVEL);
    p->spare_ns -= read_clock_ns() - began_ns;
    return ZSTD_isError(size) ? 0 : size; /* data that does not shrink does not fit */
}

static int send_data(struct file_patch *p, uint64_t offset, const void *data, size_t length,
                     struct err *err)
{
    size_t size = compress(p, data, length);
    if (size == 0)
        return send_record(p, (struct patch_record){PATCH_DATA, offset, length}, data, err);
    file_copy_count_compressed(p->copy, length - size);
    return send_record(p, (struct patch_record){PATCH_COMPRESSED, offset, size}, p->frame, err);
}

/* ---- one pass ---- */

static void pass_done(struct pass *s)
{
    char unused[HASH_HEX_SIZE];
    if (s->whole != NULL)
        checksum_end(s->whole, unused);
    file_copy_set_comparing(s->patch->copy, false);
    closep(&s->fd);
    free(s->theirs);
}

/* Opens the file, and sends its size. */
static int announce_pass(struct pass *s, struct err *err)
{
    struct file_patch *p = s->patch;
    file_copy_set_comparing(p->copy, true);
    s->fd = open(p->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | (p->is_direct ? O_DIRECT : 0));
    if (s->fd < 0 || fstat(s->fd, &s->opened) < 0)
        return err_set(err, ERR_IO, "cannot read %s: %s", p->path, strerror(errno));
    if (!S_ISREG(s->opened.st_mode))
        return err_set(err, ERR_INCOMPATIBLE, "%s is not a regular file", p->path);
    posix_fadvise(s->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    s->size = (uint64_t)s->opened.st_size;
    /* Even a preallocated qcow2 image has small holes in its metadata. */
    uint64_t tolerance = MIN(s->size / 64, SMALL_HOLES_BYTES);
    s->is_sparse = (uint64_t)s->opened.st_blocks * S_BLKSIZE + tolerance < s->size;
    s->theirs = xcalloc(SUMS_BATCH, HASH_SIZE);
    s->first_part = p->part;
    append(p, (struct patch_record){s->is_sparse ? PATCH_RESIZE : PATCH_ALLOCATE, 0, s->size},
           NULL);
    if (end_part(p, PATCH_END_OF_PART, err) < 0)
        return -(int)err->code;
    return download_sums(p, PATCH_KEY_OFFSET, sizeof s->key, &s->key, err);
}

/* Afterwards, the destination has taken its samples, and its checksums cover all earlier passes. */
static int await_destination(const struct pass *s, struct err *err)
{
    return await_empty_part(s->patch, s->first_part, err);
}

static int begin_pass(struct pass *s, struct err *err)
{
    return announce_pass(s, err) < 0 ? -(int)err->code : await_destination(s, err);
}

/* Returns the destination's checksum of the block, or NULL with s->err set. */
static const uint8_t *get_their_sum(struct pass *s, uint64_t offset)
{
    uint64_t block = offset / CHECKSUM_BLOCK_BYTES, position = patch_locate_sum(offset), size = 0;
    if (block < s->theirs_from + s->n_theirs)
        return s->theirs[block - s->theirs_from];
    if (await_size(s->patch, s->patch->sums, position + HASH_SIZE, UINT64_MAX, &size, &s->err) < 0)
        return NULL;
    s->theirs_from = block;
    s->n_theirs = MIN((size - position) / HASH_SIZE, (uint64_t)SUMS_BATCH);
    if (download_sums(s->patch, position, s->n_theirs * HASH_SIZE, s->theirs, &s->err) < 0)
        return NULL;
    return s->theirs[0];
}

static int flush_zeros(struct pass *s)
{
    const struct patch_record r = {PATCH_ZERO, s->zero_from, s->zero_to - s->zero_from};
    s->zero_from = s->zero_to;
    return r.length > 0 ? send_record(s->patch, r, NULL, &s->err) : 0;
}

static int send_zeros(struct pass *s, uint64_t offset, uint64_t end)
{
    if (offset != s->zero_to) {
        if (flush_zeros(s) < 0)
            return -(int)s->err.code;
        s->zero_from = offset;
    }
    s->zero_to = end;
    return 0;
}

/* Compares the blocks up to this offset, which are holes. */
static int compare_holes(struct pass *s, uint64_t end)
{
    for (; s->next < end; s->next += CHECKSUM_BLOCK_BYTES) {
        const uint8_t *theirs = get_their_sum(s, s->next);
        if (theirs == NULL)
            return -(int)s->err.code;
        if (!checksum_is_zero(theirs) &&
            send_zeros(s, s->next, MIN(s->next + CHECKSUM_BLOCK_BYTES, s->size)) < 0)
            return -(int)s->err.code;
    }
    return 0;
}

/* Finds the first extent of data that ends after the offset. After an error, all is data. */
static void find_data(struct pass *s, uint64_t offset)
{
    if (offset < s->data_to)
        return;
    off_t data = s->is_sparse ? lseek(s->fd, (off_t)offset, SEEK_DATA) : (off_t)offset;
    if (data < 0)
        data = errno == ENXIO ? (off_t)s->size : (off_t)offset;
    off_t hole = s->is_sparse ? lseek(s->fd, data, SEEK_HOLE) : -1;
    s->data_from = (uint64_t)data;
    s->data_to = hole > data ? (uint64_t)hole : s->size;
}

/* A hole within a block stays a hole, so that the copy needs no more space than the original. */
static int send_block(struct pass *s, const struct checksum_block *block)
{
    uint64_t end = block->offset + block->length;
    for (uint64_t at = block->offset; at < end;) {
        find_data(s, at);
        bool is_hole = at < s->data_from;
        uint64_t stop = MIN(is_hole ? s->data_from : s->data_to, end);
        const uint8_t *data = block->data + (at - block->offset);
        if (is_hole && send_zeros(s, at, stop) < 0)
            return -(int)s->err.code;
        if (!is_hole &&
            (flush_zeros(s) < 0 || send_data(s->patch, at, data, stop - at, &s->err) < 0))
            return -(int)s->err.code;
        at = stop;
    }
    return 0;
}

static bool was_modified(const struct pass *s)
{
    struct stat now;
    return fstat(s->fd, &now) < 0 ||
           memcmp(&now.st_mtim, &s->opened.st_mtim, sizeof now.st_mtim) != 0;
}

static int check_at_rest(const struct pass *s, struct err *err)
{
    if (s->whole == NULL || !was_modified(s))
        return 0;
    return err_set(err, ERR_CONFLICT, "%s was modified while it was being copied", s->patch->path);
}

static bool compare_block(const struct checksum_block *block, void *arg)
{
    struct pass *s = arg;
    if (check_wanted(s->patch, &s->err) < 0 || check_at_rest(s, &s->err) < 0 ||
        compare_holes(s, block->offset) < 0)
        return false;
    if (s->whole != NULL)
        checksum_add(s->whole, block->offset, block->sum);
    file_copy_count_compared(s->patch->copy, block->length);
    if (checksum_is_zero(block->sum)) /* it counts as a hole */
        return true;
    const uint8_t *theirs = get_their_sum(s, block->offset);
    if (theirs == NULL)
        return false;
    s->next = block->offset + CHECKSUM_BLOCK_BYTES;
    return memcmp(theirs, block->sum, HASH_SIZE) == 0 || send_block(s, block) == 0;
}

static int send_differences(struct pass *s, enum patch_kind last, struct err *err)
{
    int rc = checksum_read(s->fd, &s->key, 0, s->size, compare_block, s, err);
    if (rc < 0 && s->err.code == ERR_OK)
        return err_wrap(err, "cannot read %s", s->patch->path);
    if (rc < 0 || compare_holes(s, s->size) < 0 || flush_zeros(s) < 0) {
        *err = s->err;
        return -(int)err->code;
    }
    return check_at_rest(s, err) < 0 ? -(int)err->code : end_part(s->patch, last, err);
}

static bool take_sum(const struct checksum_block *block, void *ret)
{
    memcpy(ret, block->sum, HASH_SIZE);
    return true;
}

static int take_samples(const struct pass *s, uint8_t (*ret)[HASH_SIZE], struct err *err)
{
    /* The disk gets all requests at once. O_DIRECT would not use their results. */
    for (unsigned i = 0; i < PATCH_SAMPLES && !s->patch->is_direct; i++)
        posix_fadvise(s->fd, (off_t)patch_locate_sample(s->size, i), CHECKSUM_BLOCK_BYTES,
                      POSIX_FADV_WILLNEED);
    for (unsigned i = 0; i < PATCH_SAMPLES; i++) {
        uint64_t offset = patch_locate_sample(s->size, i);
        uint64_t end = MIN(offset + CHECKSUM_BLOCK_BYTES, s->size);
        if (checksum_read(s->fd, &s->key, offset, end, take_sum, ret[i], err) < 0)
            return err_wrap(err, "cannot read %s", s->patch->path);
    }
    return 0;
}

/* Returns 1 if the samples show that the destination has nearly all of the data. */
static int is_recent_copy(struct pass *s, struct err *err)
{
    uint8_t ours[PATCH_SAMPLES][HASH_SIZE] = {0};
    unsigned equal = 0, different = 0;
    /* The samples cost a seek each, so both hosts take them at the same time. */
    if (take_samples(s, ours, err) < 0 || await_destination(s, err) < 0 ||
        download_sums(s->patch, PATCH_SAMPLES_OFFSET, sizeof ours, s->theirs, err) < 0)
        return -(int)err->code;
    for (unsigned i = 0; i < PATCH_SAMPLES; i++) {
        if (checksum_is_zero(ours[i]))
            continue;
        if (memcmp(ours[i], s->theirs[i], HASH_SIZE) == 0)
            equal++;
        else
            different++;
    }
    return equal > EQUAL_SAMPLES * different;
}

int file_patch_send_early(struct file_patch *p, struct err *err)
{
    _cleanup_(pass_done) struct pass s = {.patch = p, .fd = -1};
    if (announce_pass(&s, err) < 0)
        return -(int)err->code;
    int is_recent = is_recent_copy(&s, err);
    if (is_recent != 0)
        return MIN(is_recent, 0);
    return send_differences(&s, PATCH_END_OF_PART, err);
}

int file_patch_send_only_pass(struct file_patch *p, struct err *err)
{
    _cleanup_(pass_done) struct pass s = {.patch = p, .fd = -1};
    if (begin_pass(&s, err) < 0 || send_differences(&s, PATCH_END_OF_PART, err) < 0)
        return -(int)err->code;
    for (unsigned part = 0; part < PATCH_PARTS; part++)
        if (await_empty_part(p, part, err) < 0)
            return -(int)err->code;
    end_part(p, PATCH_END, &(struct err){0}); /* without it, the receiver times out */
    return 0;
}

int file_patch_send_last(struct file_patch *p, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(pass_done) struct pass s = {.patch = p, .fd = -1};
    if (begin_pass(&s, err) < 0)
        return -(int)err->code;
    s.whole = checksum_begin(s.size);
    if (send_differences(&s, PATCH_END, err) < 0)
        return -(int)err->code;
    checksum_end(TAKE_PTR(s.whole), ret);
    return 0;
}
