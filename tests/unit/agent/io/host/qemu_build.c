/* The features of a QEMU build follow from its libraries. */
#include "tests/lib/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "agent/io/host/qemu_build.h"
#include "planner/core/model/defects.h"
#include "proto/base/texts.h"

static bool lacks(const char *program, size_t len, const char *feature)
{
    Skein__HostCapability cap = SKEIN__HOST_CAPABILITY__INIT;
    int fd = memfd_create("qemu", MFD_CLOEXEC);
    assert_int_equal(write(fd, program, len), len);
    _cleanup_(freep) char *path = xasprintf("/proc/self/fd/%d", fd);
    qemu_build_offer_features(path, &cap);
    close(fd);
    bool result = defect_qemu_lacks((const char *const *)cap.offers, cap.n_offers, feature);
    texts_free(cap.offers, cap.n_offers);
    return result;
}

static void only_a_real_qemu_lacks_features(void **state _unused_)
{
    static const char without_zstd[] = "\177ELF\0librdmacm.so.1\0libglib-2.0.so.0";
    static const char without_rdma[] = "\177ELF\0libglib-2.0.so.0\0libzstd.so.1";
    static const char wrapper[] = "#!/bin/sh\nexec qemu-system-x86_64 \"$@\"\n";
    assert_true(lacks(without_zstd, sizeof without_zstd, QEMU_OFFER_ZSTD));
    assert_false(lacks(without_zstd, sizeof without_zstd, QEMU_OFFER_RDMA));
    assert_false(lacks(without_rdma, sizeof without_rdma, QEMU_OFFER_ZSTD));
    assert_true(lacks(without_rdma, sizeof without_rdma, QEMU_OFFER_RDMA));
    assert_false(lacks(wrapper, sizeof wrapper, QEMU_OFFER_ZSTD));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_real_qemu_lacks_features)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
