/* layout.h - what the archive measures, at which resolutions, and for how long. Pure.
 *
 * Time is divided into slots, once for each tier. The subjects are divided into shards, and one
 * block (block.h) holds one shard's measurements for one slot. All times are seconds since 1970.
 * The numbers of metrics, tiers and shards are stored on disk, so only append to the tables. */
#ifndef SKEIN_AGENT_CORE_ARCHIVE_LAYOUT_H
#define SKEIN_AGENT_CORE_ARCHIVE_LAYOUT_H

#include <stddef.h>

#include "proto/base/units.h"

/* How the values of hosts give the value of their zone and of the cluster. */
enum archive_total { TOTAL_SUM, TOTAL_MAX, TOTAL_MIN, TOTAL_BY_CORES, TOTAL_BY_MEMORY };

/* X(constant, name in the API, precision in thousandths, total, name in Lua)
 * A state is 1 while it holds, so its mean is a share of the time, and its sum counts hosts. */
#define ARCHIVE_HOST_METRICS(X)                                                                    \
    X(CPU, "cpu_percent", 100, TOTAL_BY_CORES, "cpu.util")                                         \
    X(MEMORY, "memory_percent", 100, TOTAL_BY_MEMORY, NULL)                                        \
    X(MEMORY_MIB, "memory_mib", 1000, TOTAL_SUM, "mem.used")                                       \
    X(NETWORK, "net_mbps", 10, TOTAL_SUM, NULL)                                                    \
    X(CPU_CELSIUS, "cpu_celsius", 100, TOTAL_MAX, "temp.cpu")                                      \
    X(CPU_LIMIT, "cpu_max_celsius", 100, TOTAL_MIN, NULL)                                          \
    X(INLET_CELSIUS, "inlet_celsius", 100, TOTAL_MAX, "temp.inlet")                                \
    X(INLET_LIMIT, "inlet_max_celsius", 100, TOTAL_MIN, NULL)                                      \
    X(OUTLET_CELSIUS, "outlet_celsius", 100, TOTAL_MAX, NULL)                                      \
    X(WATTS, "watts", 100, TOTAL_SUM, "power.watts")                                               \
    X(VMS, "vms", 100, TOTAL_SUM, NULL)                                                            \
    X(STANDBY, "standby", 1, TOTAL_SUM, NULL)                                                      \
    X(OFFLINE, "offline", 1, TOTAL_SUM, NULL)                                                      \
    X(OUT_OF_SERVICE, "out_of_service", 1, TOTAL_SUM, NULL)                                        \
    X(SAVED_WATTS, "saved_watts", 10, TOTAL_SUM, NULL)                                             \
    X(IDLE_WATTS, "idle_watts", 100, TOTAL_SUM, NULL)                                              \
    X(ESTIMATED, "standby_estimated", 1, TOTAL_SUM, NULL)                                          \
    X(UNRATED, "standby_without_power", 1, TOTAL_SUM, NULL)                                        \
    X(BUSIEST, "busiest_percent", 100, TOTAL_MAX, NULL)                                            \
    X(STANDBY_BOUND, "standby_bound", 1, TOTAL_SUM, NULL)

enum archive_host_metric {

#define X(constant, ...) ARCHIVE_##constant,
    ARCHIVE_HOST_METRICS(X)
#undef X
        ARCHIVE_N_HOST_METRICS
};

enum archive_vm_metric {
    ARCHIVE_VM_CPU,
    ARCHIVE_VM_MEMORY,
    ARCHIVE_VM_STEAL,
    ARCHIVE_VM_DISK,
    ARCHIVE_VM_NETWORK,
    ARCHIVE_N_VM_METRICS
};

struct archive_metric {
    const char *name;
    milli precision; /* the value that a stored 1 stands for */
    enum archive_total total;
    const char *lua_name; /* NULL: policies do not get its history */
};

extern const struct archive_metric archive_host_metrics[ARCHIVE_N_HOST_METRICS];
extern const struct archive_metric archive_vm_metrics[ARCHIVE_N_VM_METRICS];
extern const struct archive_metric archive_external_metric;

enum archive_shard {
    SHARD_ZONES,    /* by failure domain; the key "" is the cluster */
    SHARD_HOSTS,    /* by name */
    SHARD_EXTERNAL, /* by "HOST/NAME", or "/NAME" for a value of the cluster */
    SHARD_VMS,      /* the first of several, so that a VM's chart reads only a part of all VMs */
    ARCHIVE_SHARDS = SHARD_VMS + 8
};

enum archive_tier {
    TIER_MINUTE,
    TIER_5_MINUTES,
    TIER_HALF_HOUR,
    TIER_2_HOURS,
    TIER_DAY,
    ARCHIVE_TIERS
};

#define ARCHIVE_DAYS 400
#define ARCHIVE_POINTS_MAX 402 /* of one chart: all days, and a partial slot at either end */
#define ARCHIVE_VM_KEY_SIZE 13

struct archive_address {
    unsigned tier, shard;
    int64_t slot; /* its start time divided by the tier's step */
};

/* Consecutive slots of one tier. */
struct archive_range {
    unsigned tier;
    int64_t first, count;
};

int64_t archive_step_seconds(unsigned tier);
int64_t archive_slots_kept(unsigned tier, unsigned shard);
/* Returns the start time of the range's slot `index`. With range->count, that is its end. */
int64_t archive_range_time(const struct archive_range *range, int64_t index);
/* Returns the slots that overlap the period, which must not be empty. */
struct archive_range archive_range_in_tier(unsigned tier, int64_t from, int64_t until);
/* Selects the finest tier that still has the period, in at most ARCHIVE_POINTS_MAX slots. */
struct archive_range archive_select_range(unsigned shard, int64_t from, int64_t until, int64_t now);
/* Returns the VM's shard. The key is a 48-bit hash, because a UUID would double a row's size. */
unsigned archive_locate_vm(const char *uuid, char ret_key[ARCHIVE_VM_KEY_SIZE]);

#endif
