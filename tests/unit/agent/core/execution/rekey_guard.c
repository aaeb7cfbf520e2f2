/* The hosts keep a migration below the TLS key update, whatever its plan says. */
#include "tests/lib/test.h"

#include "agent/core/execution/rekey_guard.h"

static const struct migration_choice precopy = {.auto_converge = true, .downtime_ms = 512};
static const struct migration_choice postcopy = {.mode = MIGRATE_POSTCOPY};

static Skein__VmDetail vm_of(uint64_t gib)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.has_memory_mib = 1;
    vm.memory_mib = gib * 1024;
    return vm;
}

/* For a VM of 8 GiB. */
static enum rekey_advice advice_after(const struct migration_choice *how, uint64_t sent_gib)
{
    const Skein__VmDetail vm = vm_of(8);
    const struct hv_progress progress = {
        .running = true, .total_mib = 8192, .tls_records = sent_gib << 19};
    return rekey_guard_check_progress(how, &vm, &progress, 0);
}

static void the_source_replaces_an_unsafe_connection(void **state _unused_)
{
    const Skein__VmDetail small = vm_of(4), large = vm_of(1024);
    assert_int_equal(rekey_guard_choose_connections(&precopy, &large, false), 8);
    assert_int_equal(rekey_guard_choose_connections(&postcopy, &large, false), 8);
    assert_int_equal(rekey_guard_choose_connections(&precopy, &small, false), 0);
    assert_int_equal(rekey_guard_choose_connections(&precopy, &small, true), 2);
}

static void precopy_is_aborted_with_room_for_the_switchover(void **state _unused_)
{
    assert_int_equal(advice_after(&precopy, 22), REKEY_CONTINUE);
    assert_int_equal(advice_after(&precopy, 23), REKEY_ABORT);
    /* A restarted agent does not know whether the migration fell back from zstd. */
    assert_int_equal(advice_after(&(struct migration_choice){.zstd_level = 1}, 24), REKEY_ABORT);
    assert_int_equal(advice_after(&(struct migration_choice){.downtime_ms = 60000}, 16),
                     REKEY_ABORT);
    assert_int_equal(advice_after(&(struct migration_choice){.parallel = 2}, 70), REKEY_CONTINUE);
    assert_int_equal(advice_after(&(struct migration_choice){.plain = true}, 70), REKEY_CONTINUE);
}

static void postcopy_starts_only_while_all_memory_fits(void **state _unused_)
{
    assert_int_equal(advice_after(&postcopy, 15), REKEY_CONTINUE);
    assert_int_equal(advice_after(&postcopy, 16), REKEY_SWITCH);
    assert_int_equal(advice_after(&postcopy, 20), REKEY_ABORT);
    const struct hv_progress switched = {.postcopy = true, .tls_records = REKEY_RECORDS};
    assert_int_equal(rekey_guard_check_progress(&postcopy, NULL, &switched, 0), REKEY_CONTINUE);
}

static void the_count_continues_without_samples(void **state _unused_)
{
    const struct hv_progress last = {
        .total_mib = 8192, .tls_records = 20 << 19, .bandwidth_milli_mib_s = 1024000};
    assert_int_equal(rekey_guard_check_progress(&precopy, NULL, &last, 2000), REKEY_CONTINUE);
    assert_int_equal(rekey_guard_check_progress(&precopy, NULL, &last, 3000), REKEY_ABORT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_source_replaces_an_unsafe_connection),
        cmocka_unit_test(precopy_is_aborted_with_room_for_the_switchover),
        cmocka_unit_test(postcopy_starts_only_while_all_memory_fits),
        cmocka_unit_test(the_count_continues_without_samples),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
