/* A disk image whose header a guest has written. */
#include <sys/mman.h>

#include "agent/io/image/parse.h"
#include "proto/base/err.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(closep) int fd = memfd_create("image", MFD_CLOEXEC);
    struct image image;
    REQUIRE(fd >= 0 && write(fd, bytes, len) == (ssize_t)len);
    for (int is_qcow2 = 0; is_qcow2 <= 1; is_qcow2++) {
        image_parse_header(fd, "/pool/disk", is_qcow2, IMAGE_LUKS | IMAGE_ESTIMATE | IMAGE_BLANK,
                           &image);
        REQUIRE(strlen(image.backing) < sizeof image.backing);
        REQUIRE(!image.blank || (image.snapshots == 0 && image.unsupported[0] == '\0'));
        REQUIRE(is_qcow2 || image.capacity <= len);
    }
    return 0;
}
