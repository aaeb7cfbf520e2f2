#include "agent/ctl/common/backup_image.h"

#include <zstd.h>

#include "proto/base/base64.h"
#include "proto/json_read.h"

int backup_image_decode(const json_t *file, Skein__StateImage **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf compressed = {0};
    if (!base64_decode(text_of(file, "state"), &compressed))
        return err_set(err, ERR_INVALID, "the backup is damaged");
    unsigned long long len = ZSTD_getFrameContentSize(compressed.data, compressed.len);
    _cleanup_(freep) uint8_t *bytes = len <= CODEC_IMAGE_MAX ? xmalloc(len + 1) : NULL;
    if (bytes == NULL || ZSTD_decompress(bytes, len, compressed.data, compressed.len) != len)
        return err_set(err, ERR_INVALID, "the backup is damaged");
    return codec_image(bytes, len, ret, err);
}
