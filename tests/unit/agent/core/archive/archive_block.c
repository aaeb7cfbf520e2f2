/* Blocks of measurements: exact sums, convergent merges, damaged input, and the energy saving. */
#include "agent/core/archive/saving.h"
#include "agent/core/sensors/curve.h"
#include "proto/codec.h"
#include "tests/lib/test.h"

static void add_value(struct buf *total, const char *key, milli value, int64_t seconds)
{
    _cleanup_(buf_done) struct buf sample = {0};
    archive_block_append(&sample, key, &value, &archive_external_metric, 1);
    archive_block_add(total, &sample, seconds);
}

static struct archive_cell find_cell(const struct buf *block, const char *key, size_t metric)
{
    struct archive_row row;
    for (size_t offset = 0; archive_block_next(block, &offset, &row);)
        if (strcmp(row.key, key) == 0)
            return archive_row_cell(&row, metric);
    return (struct archive_cell){0};
}

static void sums_are_exact_and_weighted_by_time(void **state _unused_)
{
    _cleanup_(buf_done) struct buf block = {0};
    add_value(&block, "b", -10, 50);
    add_value(&block, "a", 7, 1);
    add_value(&block, "b", -3, 7);
    add_value(&block, "b", QUANTITY_UNKNOWN, 3);
    struct archive_cell cell = find_cell(&block, "b", 0);
    assert_true(archive_block_is_valid(&block));
    assert_int_equal(cell.seconds, 57);
    assert_true(cell.sum == -521 && cell.max == -3);
}

static struct buf random_block(unsigned *seed)
{
    _cleanup_(buf_done) struct buf exact = {0};
    struct buf stored = {0};
    for (int i = 0; i < 6; i++) {
        const char key[] = {(char)('a' + rand_r(seed) % 4), '\0'};
        milli value = rand_r(seed) % 2000 - 1000;
        add_value(&exact, key, value, 1 + rand_r(seed) % 3);
    }
    archive_block_merge(&stored, &exact);
    return stored;
}

static void merges_converge_in_any_order(void **state _unused_)
{
    unsigned seed = 1;
    for (int round = 0; round < 500; round++) {
        struct buf parts[3];
        _cleanup_(buf_done) struct buf forward = {0}, backward = {0};
        for (size_t i = 0; i < 3; i++)
            parts[i] = random_block(&seed);
        for (size_t i = 0; i < 3; i++) {
            archive_block_merge(&forward, &parts[i]);
            archive_block_merge(&backward, &parts[2 - i]);
        }
        assert_int_equal(forward.len, backward.len);
        assert_memory_equal(forward.data, backward.data, forward.len);
        for (size_t i = 0; i < 3; i++) {
            assert_false(archive_block_merge(&forward, &parts[i]));
            buf_done(&parts[i]);
        }
    }
}

static void a_damaged_block_is_rejected_or_merges_into_a_valid_one(void **state _unused_)
{
    unsigned seed = 2, rejected = 0;
    for (int round = 0; round < 2000; round++) {
        _cleanup_(buf_done) struct buf block = random_block(&seed), other = random_block(&seed);
        size_t at = (size_t)rand_r(&seed) % other.len;
        other.data[at] = (char)rand_r(&seed);
        bool is_valid = archive_block_is_valid(&other);
        archive_block_merge(&block, &other);
        assert_true(!is_valid || archive_block_is_valid(&block));
        rejected += !is_valid;
    }
    assert_in_range(rejected, 500, 1900);
}

static milli saving_of_hv2(const struct archive_host *hosts, const json_t *origins)
{
    _cleanup_(freep) struct host_saving *savings = saving_compute(hosts, 2, origins, 5000);
    return savings[1].watts;
}

/* Two hosts with 10 cores: 100 W when idle, plus 20 W for each core on hv1, and 10 W on hv2. */
static void the_saving_includes_the_extra_power_of_the_other_hosts(void **state _unused_)
{
    Skein__HostSummary summaries[2];
    Skein__HostCapability capabilities[2];
    uint32_t curves[2][CURVE_LOADS];
    struct archive_host hosts[] = {
        {.name = "hv1",
         .failure_domain = "dc/a",
         .presence = PRESENCE_RUNNING,
         .summary = &summaries[0],
         .capability = &capabilities[0]},
        {.name = "hv2",
         .failure_domain = "dc/b",
         .presence = PRESENCE_STANDBY,
         .summary = &summaries[1],
         .capability = &capabilities[1]},
        {.name = "hv3", .failure_domain = "dc/b", .presence = PRESENCE_STANDBY},
        {.name = "hv4", .failure_domain = "other", .presence = PRESENCE_UNKNOWN},
    };
    for (uint32_t i = 0; i < 2; i++) {
        skein__host_summary__init(&summaries[i]);
        skein__host_capability__init(&capabilities[i]);
        CODEC_SET(&summaries[i], cores, 10);
        for (uint32_t cores = 0; cores < CURVE_LOADS; cores++)
            curves[i][cores] = 100000 + cores * (2 - i) * 10000;
        capabilities[i].curve_milliwatts = curves[i];
        capabilities[i].n_curve_milliwatts = CURVE_LOADS;
    }
    CODEC_SET(&summaries[0], used_millicores, 5000);
    Skein__VmDetail vm = {.uuid = (char *)"moved",
                          .state = SKEIN__VM_STATE__VM_RUNNING,
                          .cpu_used_millicores = 4000,
                          .memory_used_mib = 2048};
    Skein__VmDetail *const vms[] = {&vm};
    json_t *origins = json_pack("{s:s}", "moved", "hv2");
    hosts[0].vms = vms;
    hosts[0].n_vms = 1;
    _cleanup_(archive_sample_done) struct archive_sample sample = {
        .standby_watts = 5000, .has_all_reports = true, .origins = origins};
    archive_sample_add_hosts(&sample, hosts, ARRAY_SIZE(hosts));
    /* The baseline is 120 W + 140 W, and the hosts use 200 W + 5 W. hv3 has no readings, and
     * saves the assumed 120 W, less 5 W. */
    assert_int_equal(sample.saved_watts, 55000 + 115000);
    const struct buf *zones = &sample.shards[SHARD_ZONES];
    assert_int_equal(find_cell(zones, "dc", ARCHIVE_STANDBY).max, 2000);
    assert_int_equal(find_cell(zones, "dc/b", ARCHIVE_ESTIMATED).max, 1000);
    assert_int_equal(find_cell(zones, "dc/b", ARCHIVE_UNRATED).max, 1000);
    /* Five of twenty cores are in use, and the host in standby has no reading of its own. */
    assert_int_equal(find_cell(zones, "dc", ARCHIVE_CPU).max, 250);
    assert_int_equal(find_cell(&sample.shards[SHARD_HOSTS], "hv2", ARCHIVE_CPU).seconds, 0);
    /* Without hv4, the cluster has a peak but no totals. */
    assert_int_equal(find_cell(zones, "", ARCHIVE_BUSIEST).max, 500);
    assert_int_equal(find_cell(zones, "", ARCHIVE_CPU).seconds, 0);

    assert_int_equal(saving_of_hv2(hosts, NULL), 95000);
    CODEC_SET(&summaries[1], memory_total_mib, 1024); /* two of the VM's cores are spread */
    assert_int_equal(saving_of_hv2(hosts, origins), 65000);
    hosts[1].is_booting = true;
    assert_int_equal(-saving_of_hv2(hosts, origins), 30000);
    hosts[1].presence = PRESENCE_RUNNING;
    CODEC_SET(&summaries[1], used_millicores, 0);
    assert_int_equal(saving_of_hv2(hosts, origins), 0);
    hosts[1].woke_recently = true;
    assert_int_equal(-saving_of_hv2(hosts, origins), 30000);
    json_decref(origins);
}

static void a_vm_that_two_hosts_report_counts_once(void **state _unused_)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail moved = {.uuid = (char *)"moved", .state = SKEIN__VM_STATE__VM_RUNNING};
    Skein__VmDetail stopped = {.uuid = (char *)"stopped", .state = SKEIN__VM_STATE__VM_STOPPED};
    Skein__VmDetail *const vms[] = {&moved, &stopped};
    const struct archive_host hosts[] = {
        {.name = "hv1", .summary = &summary, .vms = vms, .n_vms = 2},
        {.name = "hv2", .summary = &summary, .vms = vms, .n_vms = 1},
    };
    _cleanup_(archive_sample_done) struct archive_sample sample = {.has_all_reports = true};
    CODEC_SET(&summary, vms, 1);
    archive_sample_add_hosts(&sample, hosts, ARRAY_SIZE(hosts));
    assert_int_equal(find_cell(&sample.shards[SHARD_ZONES], "", ARCHIVE_VMS).max, 10); /* tenths */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_are_exact_and_weighted_by_time),
        cmocka_unit_test(a_vm_that_two_hosts_report_counts_once),
        cmocka_unit_test(merges_converge_in_any_order),
        cmocka_unit_test(a_damaged_block_is_rejected_or_merges_into_a_valid_one),
        cmocka_unit_test(the_saving_includes_the_extra_power_of_the_other_hosts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
