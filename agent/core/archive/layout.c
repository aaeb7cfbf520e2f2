#include "agent/core/archive/layout.h"

#include "proto/base/hash.h"
#include "proto/base/util.h"

const struct archive_metric archive_host_metrics[] = {
#define X(constant, ...) {__VA_ARGS__},
    ARCHIVE_HOST_METRICS(X)
#undef X
};

const struct archive_metric archive_vm_metrics[] = {
    [ARCHIVE_VM_CPU] = {.name = "cpu_percent", .precision = 100},
    [ARCHIVE_VM_MEMORY] = {.name = "memory_mib", .precision = 1000},
    [ARCHIVE_VM_STEAL] = {.name = "cpu_steal_percent", .precision = 100},
    [ARCHIVE_VM_DISK] = {.name = "io_mib_s", .precision = 10},
    [ARCHIVE_VM_NETWORK] = {.name = "net_mbps", .precision = 10},
};

const struct archive_metric archive_external_metric = {.name = "value", .precision = 1};

/* A day, a week, a month and a year each take 288 to 372 slots of one tier, so their charts cost
 * about the same. Each step divides the next. There are fewer hosts, so their details stay longer.
 */
static const struct {
    int step_seconds, host_hours, vm_hours;
} tiers[ARCHIVE_TIERS] = {
    [TIER_MINUTE] = {60, 48, 3},
    [TIER_5_MINUTES] = {300, 8 * 24, 36},
    [TIER_HALF_HOUR] = {1800, 35 * 24, 8 * 24},
    [TIER_2_HOURS] = {7200, 100 * 24, 32 * 24},
    [TIER_DAY] = {86400, ARCHIVE_DAYS * 24, ARCHIVE_DAYS * 24},
};

int64_t archive_step_seconds(unsigned tier)
{
    return tiers[tier].step_seconds;
}

int64_t archive_slots_kept(unsigned tier, unsigned shard)
{
    int64_t hours = shard <= SHARD_HOSTS ? tiers[tier].host_hours : tiers[tier].vm_hours;
    return hours * 3600 / tiers[tier].step_seconds;
}

int64_t archive_range_time(const struct archive_range *range, int64_t index)
{
    return (range->first + index) * archive_step_seconds(range->tier);
}

struct archive_range archive_range_in_tier(unsigned tier, int64_t from, int64_t until)
{
    int64_t step = archive_step_seconds(tier), first = from / step;
    return (struct archive_range){tier, first, (until - 1) / step - first + 1};
}

struct archive_range archive_select_range(unsigned shard, int64_t from, int64_t until, int64_t now)
{
    for (unsigned tier = 0; tier < TIER_DAY; tier++) {
        struct archive_range range = archive_range_in_tier(tier, from, until);
        int64_t age = now / archive_step_seconds(tier) - range.first;
        if (range.count <= ARCHIVE_POINTS_MAX && age < archive_slots_kept(tier, shard))
            return range;
    }
    return archive_range_in_tier(TIER_DAY, MAX(from, until - (int64_t)ARCHIVE_DAYS * 86400), until);
}

unsigned archive_locate_vm(const char *uuid, char ret_key[ARCHIVE_VM_KEY_SIZE])
{
    uint64_t hash = hash_fnv(HASH_FNV_START, uuid, strlen(uuid));
    hash ^= hash >> 32; /* the low bits of FNV depend only on the low bits of each byte */
    for (size_t i = 0; i + 1 < ARCHIVE_VM_KEY_SIZE; i++)
        ret_key[i] = "0123456789abcdef"[(hash >> (4 * i)) & 15];
    ret_key[ARCHIVE_VM_KEY_SIZE - 1] = '\0';
    return SHARD_VMS + (unsigned)(hash % (ARCHIVE_SHARDS - SHARD_VMS));
}
