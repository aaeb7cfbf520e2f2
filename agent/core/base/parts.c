#include "agent/core/base/parts.h"

#include <zstd.h>

#define LEVEL 1 /* zstd's fastest level, because the main loop waits for it */

size_t parts_compress(const void *data, size_t len, struct buf *ret)
{
    size_t capacity = (size_t)PARTS_MAX * PART_MAX;
    _cleanup_(freep) char *packed = xmalloc(capacity);
    size_t size = ZSTD_compress(packed, capacity, data, len, LEVEL);
    if (ZSTD_isError(size))
        return 0;
    *ret = (struct buf){.data = TAKE_PTR(packed), .len = size, .cap = capacity};
    return (size + PART_MAX - 1) / PART_MAX;
}

ProtobufCBinaryData parts_get(const struct buf *packed, size_t index)
{
    size_t offset = index * PART_MAX;
    return (ProtobufCBinaryData){.data = (uint8_t *)packed->data + offset,
                                 .len = MIN(PART_MAX, packed->len - offset)};
}

static void decompress(const struct buf *packed, size_t len_max, struct buf *ret)
{
    unsigned long long len = ZSTD_getFrameContentSize(packed->data, packed->len);
    if (len == 0 || len > len_max) /* zstd reports errors as very large sizes */
        return;
    _cleanup_(freep) char *data = xmalloc((size_t)len);
    if (ZSTD_decompress(data, (size_t)len, packed->data, packed->len) == (size_t)len)
        *ret = (struct buf){.data = TAKE_PTR(data), .len = (size_t)len, .cap = (size_t)len};
}

void parts_done(struct parts *p)
{
    buf_done(&p->packed);
    *p = (struct parts){0};
}

bool parts_assemble(struct parts *p, const struct message_part *part, size_t len_max,
                    struct buf *ret)
{
    if (part->index == 0) {
        parts_done(p);
        p->id = part->id;
    }
    if (p->id != part->id || part->index != p->next || part->count > PARTS_MAX ||
        part->data.len == 0)
        return true;
    buf_add(&p->packed, part->data.data, part->data.len);
    if (++p->next < part->count)
        return false;
    decompress(&p->packed, len_max, ret);
    parts_done(p);
    return true;
}
