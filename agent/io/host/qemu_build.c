#include "agent/io/host/qemu_build.h"

#include <string.h>

#include "planner/core/model/defects.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

/* The names of the libraries are in the dynamic string table, at 0.8 MB in QEMU 10. */
#define HEAD_BYTES (4U << 20)

static bool contains(const char *head, size_t len, const char *library)
{
    return memmem(head, len, library, strlen(library)) != NULL;
}

void qemu_build_offer_features(const char *program, Skein__HostCapability *cap)
{
    _cleanup_(fclosep) FILE *file = fopen(program, "re");
    if (file == NULL)
        return;
    _cleanup_(freep) char *head = xmalloc(HEAD_BYTES);
    size_t len = fread(head, 1, HEAD_BYTES, file);
    if (!contains(head, len, "libglib-2.0.so.")) /* which every QEMU needs */
        return;
    ARRAY_PUSH(cap->offers, cap->n_offers, xstrdup(QEMU_OFFER_LISTED));
    if (contains(head, len, "librdmacm.so."))
        ARRAY_PUSH(cap->offers, cap->n_offers, xstrdup(QEMU_OFFER_RDMA));
    if (contains(head, len, "libzstd.so."))
        ARRAY_PUSH(cap->offers, cap->n_offers, xstrdup(QEMU_OFFER_ZSTD));
}
