/* When a storage pool counts as filling up. */
#include "tests/lib/test.h"

#include "agent/core/storage/pool_usage.h"
#include "proto/base/util.h"

#define GIB INT64_C(1024)

static enum pool_fill judge(int64_t total_mib, int64_t free_mib, struct pool_usage usage)
{
    Skein__Pool pool = SKEIN__POOL__INIT;
    CODEC_SET(&pool, total_mib, (uint64_t)total_mib);
    CODEC_SET(&pool, free_mib, (uint64_t)free_mib);
    return pool_usage_judge(&pool, &usage);
}

static void warns_only_if_thin_disks_are_at_risk(void **state _unused_)
{
    const struct pool_usage thin = {.growth_mib = 5000 * GIB}, nearly_thick = {.growth_mib = GIB};
    assert_int_equal(judge(100 * GIB, 15 * GIB, thin), POOL_FILL_OK);
    assert_int_equal(judge(100 * GIB, 14 * GIB, thin), POOL_FILL_LOW);
    assert_int_equal(judge(100 * GIB, 14 * GIB, nearly_thick), POOL_FILL_OK);
    assert_int_equal(judge(100 * GIB, 4 * GIB, nearly_thick), POOL_FILL_BELOW_RESERVE);
    assert_int_equal(judge(100 * GIB, 0, (struct pool_usage){0}), POOL_FILL_OK);
    assert_int_equal(judge(100 * GIB, 0, (struct pool_usage){.has_unknown = true}),
                     POOL_FILL_BELOW_RESERVE);
    assert_int_equal(judge(10000 * GIB, 151 * GIB, thin), POOL_FILL_OK);
    assert_int_equal(judge(10000 * GIB, 149 * GIB, thin), POOL_FILL_LOW);
}

static void counts_the_writable_disks_in_the_pools_directory(void **state _unused_)
{
    static const char *const paths[] = {"/srv/my vms/a", "/srv/my vms/iso", "/srv/my vms/sub/b"};
    char *offers[] = {(char *)"directory:my vms /srv/my vms"};
    Skein__Pool pool = SKEIN__POOL__INIT, *pools[] = {&pool};
    Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__DiskImage images[3], *disks[3];
    struct pool_usage usage = {0};
    for (size_t i = 0; i < ARRAY_SIZE(images); i++) {
        disks[i] = &images[i];
        skein__disk_image__init(disks[i]);
        disks[i]->path = (char *)paths[i];
        CODEC_SET(disks[i], capacity_bytes, UINT64_C(1) << 30);
        CODEC_SET(disks[i], allocated_mib, 24);
    }
    disks[1]->read_only = true;
    pool.name = (char *)"my vms";
    host.offers = offers;
    host.storage = pools;
    host.n_offers = host.n_storage = 1;
    vm.disks = disks;
    vm.n_disks = ARRAY_SIZE(disks);
    pool_usage_add_vms(&usage, &host, &pool, vms, 1);
    assert_int_equal(usage.growth_mib, 1000);
    assert_ptr_equal(pool_usage_find_pool(&host, disks[0]), &pool);
    assert_null(pool_usage_find_pool(&host, disks[2]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(warns_only_if_thin_disks_are_at_risk),
        cmocka_unit_test(counts_the_writable_disks_in_the_pools_directory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
