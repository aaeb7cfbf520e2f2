/* archive - the size, the writes and the query cost of a full archive of measurements and events.
 *
 * usage: archive DIRECTORY HOSTS VMS [MINUTES [DAYS]]
 *
 * Fills every tier to its retention with blocks of random load, and adds DAYS (default: 365) of
 * 1,000 migrations a day in plans of five. Then records MINUTES (default: 120) as an agent does,
 * and extrapolates the writes to a day. DIRECTORY must be empty, and on a disk. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/archive/queries.h"
#include "proto/base/clock.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define DAY ((int64_t)86400)
#define MIGRATIONS_PER_DAY 1000
#define PLAN_SIZE 5
#define REPETITIONS 5

struct bench {
    struct archive *archive;
    int64_t hosts, vms, now, events;
    unsigned seed;
};

static uint32_t draw(struct bench *b, int64_t limit)
{
    return (uint32_t)(rand_r(&b->seed) % limit);
}

static char *vm_uuid(int64_t index)
{
    return xasprintf("00000000-0000-4000-8000-%012lld", (long long)index);
}

static void sample_hosts(struct bench *b, struct archive_sample *sample)
{
    _cleanup_(freep) struct archive_host *hosts = xcalloc((size_t)b->hosts, sizeof *hosts);
    _cleanup_(freep) Skein__HostSummary *summaries = xcalloc((size_t)b->hosts, sizeof *summaries);
    for (int i = 0; i < b->hosts; i++) {
        Skein__HostSummary *s = &summaries[i];
        CODEC_SET(s, cores, 64);
        CODEC_SET(s, used_millicores, draw(b, 64000));
        CODEC_SET(s, memory_total_mib, 1 << 20);
        CODEC_SET(s, memory_used_mib, draw(b, 1 << 20));
        CODEC_SET(s, net_kbps, draw(b, 10000000));
        CODEC_SET(s, cpu_millicelsius, (int32_t)draw(b, 90000));
        CODEC_SET(s, cpu_max_millicelsius, 95000);
        CODEC_SET(s, inlet_millicelsius, (int32_t)draw(b, 30000));
        CODEC_SET(s, inlet_max_millicelsius, 35000);
        CODEC_SET(s, outlet_millicelsius, (int32_t)draw(b, 50000));
        CODEC_SET(s, power_milliwatts, draw(b, 600000));
        CODEC_SET(s, vms, draw(b, 100));
        hosts[i] = (struct archive_host){.name = xasprintf("hv%d", i),
                                         .failure_domain = xasprintf("dc1/rack%d", i / 10),
                                         .presence = PRESENCE_RUNNING,
                                         .summary = s};
    }
    archive_sample_add_hosts(sample, hosts, (size_t)b->hosts);
    for (int i = 0; i < b->hosts; i++) {
        free((char *)hosts[i].name);
        free((char *)hosts[i].failure_domain);
    }
}

static struct archive_sample take_sample(struct bench *b)
{
    struct archive_sample sample = {.has_all_reports = true};
    sample_hosts(b, &sample);
    for (int64_t i = 0; i < b->vms; i++) {
        _cleanup_(freep) char *uuid = vm_uuid(i);
        Skein__VmDetail vm = {.uuid = uuid, .state = SKEIN__VM_STATE__VM_RUNNING, .vcpus = 4};
        CODEC_SET(&vm, cpu_used_millicores, draw(b, 4000));
        CODEC_SET(&vm, memory_used_mib, draw(b, 32768));
        CODEC_SET(&vm, cpu_steal_milli, draw(b, 10000));
        CODEC_SET(&vm, io_milli_mib_s, draw(b, 100000));
        CODEC_SET(&vm, net_kbps, draw(b, 200000));
        archive_sample_add_vm(&sample, &vm);
    }
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++)
        archive_block_sort(&sample.shards[shard]);
    return sample;
}

static void maintain(struct bench *b)
{
    struct err err = {0};
    if (archive_maintain(b->archive, b->now, b->now * 1000, &err) < 0) {
        fprintf(stderr, "archive: %s\n", err.msg);
        exit(1);
    }
}

/* Blocks are not compressed, so repeating one block gives the same size as different ones. */
static void fill_tier(struct bench *b, unsigned tier, const struct archive_sample samples[2])
{
    int64_t step = archive_step_seconds(tier);
    struct buf blocks[ARCHIVE_SHARDS] = {0};
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++) {
        _cleanup_(buf_done) struct buf exact = {0};
        archive_block_add(&exact, &samples[0].shards[shard], step / 2);
        archive_block_add(&exact, &samples[1].shards[shard], step / 2);
        archive_block_merge(&blocks[shard], &exact);
    }
    for (int64_t age = archive_slots_kept(tier, SHARD_HOSTS); age > 0; age--) {
        for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++) {
            const struct archive_address at = {tier, shard, b->now / step - age};
            if (age <= archive_slots_kept(tier, shard) && blocks[shard].len > 0)
                archive_db_put_block(b->archive->db, at, &blocks[shard]);
        }
    }
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++)
        buf_done(&blocks[shard]);
}

static void put_event(struct bench *b, enum archive_event_kind kind, int64_t at, json_t *document)
{
    b->events++;
    int64_t id = (int64_t)hash_fnv(HASH_FNV_START, &b->events, sizeof b->events);
    archive_db_put_event(b->archive->db,
                         &(struct archive_event){id, 1, kind, at * 1000, at * 1000, document});
}

static void add_plan(struct bench *b, int64_t at)
{
    /* This stands for a report of five migrations, and takes 1.4 kB when it is compressed. */
    char incompressible[2400] = "";
    for (size_t i = 0; i + 1 < sizeof incompressible; i++)
        incompressible[i] = (char)('a' + draw(b, 26));
    _cleanup_json_ json_t *report = json_pack("{s:s}", "why", incompressible);
    put_event(b, ARCHIVED_REPORT, at, report);
    for (int i = 0; i < PLAN_SIZE; i++) {
        uint32_t vm = draw(b, b->vms), from = draw(b, b->hosts), to = draw(b, b->hosts);
        _cleanup_(freep) char *uuid = vm_uuid(vm);
        _cleanup_json_ json_t *record = json_pack(
            "{s:o, s:s, s:o, s:s, s:o, s:o, s:s, s:s, s:s, s:s, s:s, s:s, s:i, s:{s:s, s:i, s:i}}",
            "at", archive_time_json(at), "event", "migrate", "vm", json_sprintf("web%u", vm),
            "uuid", uuid, "host", json_sprintf("hv%u", from), "to", json_sprintf("hv%u", to),
            "state", "SUCCEEDED", "approvers", "admin (standing order)", "cause", "policy",
            "policy", "night_consolidation", "plan", "3f2a9c1b7d10", "reason",
            "policy night_consolidation: 3 hosts can enter standby until 05:30; empties hv12",
            "downtime_ms", 60, "parameters", "mode", "precopy", "parallel", 4, "downtime_ms", 300);
        put_event(b, ARCHIVED_MIGRATION, at, record);
    }
    if (draw(b, 10) == 0) {
        _cleanup_json_ json_t *standby = json_pack("{s:s, s:s, s:s}", "event", "standby", "cause",
                                                   "policy", "policy", "night_consolidation");
        put_event(b, ARCHIVED_STANDBY, at, standby);
    }
}

static double read_io_counter(const char *key)
{
    FILE *io = fopen("/proc/self/io", "re");
    char line[128];
    double bytes = 0;
    REQUIRE(io != NULL);
    while (fgets(line, sizeof line, io) != NULL)
        if (starts_with(line, key))
            bytes = strtod(line + strlen(key), NULL);
    fclose(io);
    return bytes;
}

/* As after a reboot. Pages that are read back can cost more writes than pages that stay cached. */
static void drop_from_page_cache(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    REQUIRE(fd >= 0);
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
}

/* Two other voters have measured the hosts at other moments, so their blocks replace ours. */
static void receive_from_voters(struct bench *b)
{
    for (int voter = 0; voter < 2; voter++) {
        _cleanup_(archive_sample_done) struct archive_sample sample = {0};
        sample_hosts(b, &sample);
        for (unsigned shard = SHARD_ZONES; shard <= SHARD_HOSTS; shard++) {
            _cleanup_(buf_done) struct buf block = {0};
            archive_block_sort(&sample.shards[shard]);
            archive_block_add(&block, &sample.shards[shard], 60);
            archive_store_block(
                b->archive, (struct archive_address){TIER_MINUTE, shard, b->now / 60 - 2}, &block);
        }
    }
    archive_db_set_number(b->archive->db, "peer", b->now);
}

static void measure_writes(struct bench *b, struct archive_sample samples[2], int64_t minutes)
{
    double written = read_io_counter("wchar:"), dirtied = read_io_counter("write_bytes:");
    double to_mb_per_day = 1440 / 1e6 / (double)minutes;
    for (int64_t minute = 0; minute < minutes; minute++) {
        for (int half = 0; half < 2; half++, b->now += 30)
            archive_record(b->archive, &samples[half], b->now, b->now + 30);
        if (minute % (1440 * PLAN_SIZE / MIGRATIONS_PER_DAY) == 0)
            add_plan(b, b->now);
        maintain(b);
        receive_from_voters(b);
    }
    printf("writes: %.0f MB a day; the kernel counts %.0f MB of dirty page cache\n",
           (read_io_counter("wchar:") - written) * to_mb_per_day,
           (read_io_counter("write_bytes:") - dirtied) * to_mb_per_day);
}

/* Returns the CPU milliseconds for a chart's measurements and marks. */
static double chart_cost(struct bench *b, const char *subject, int64_t seconds)
{
    static archive_query *const queries[] = {archive_query_measurements, archive_query_marks};
    _cleanup_(freep) char *query = xasprintf("seconds=%lld&%s", (long long)seconds, subject);
    const struct archive_request request = {.query = query, .now = b->now, .wall = b->now * 1000};
    msec start = clock_read(CLOCK_PROCESS_CPUTIME_ID);
    for (size_t i = 0; i < REPETITIONS * ARRAY_SIZE(queries); i++) {
        _cleanup_json_ json_t *response = NULL;
        struct err err = {0};
        int rc = queries[i % ARRAY_SIZE(queries)](b->archive, &request, &response, &err);
        REQUIRE(rc == 0);
        free(json_dumps(response, JSON_COMPACT));
    }
    return (double)(clock_read(CLOCK_PROCESS_CPUTIME_ID) - start) / REPETITIONS;
}

static void measure_baseline(struct bench *b)
{
    const struct archive_request request = {.query = "", .now = b->now, .wall = b->now * 1000};
    _cleanup_json_ json_t *origins = NULL;
    msec start = clock_read(CLOCK_PROCESS_CPUTIME_ID);
    archive_query_origins(b->archive, &request, &origins, &(struct err){0});
    printf("baseline of the saving: %zu VMs in %lld ms\n", json_object_size(origins),
           (long long)(clock_read(CLOCK_PROCESS_CPUTIME_ID) - start));
}

int main(int argc, char **argv)
{
    static const char *const subjects[] = {"zone=", "host=hv0",
                                           "vm=00000000-0000-4000-8000-000000000000"};
    struct bench b = {.now = 20819 * DAY, .seed = 1};
    int64_t minutes = 120, days = 365;
    if (argc < 4 || !quantity_parse_count(argv[2], 1, 10000, &b.hosts) ||
        !quantity_parse_count(argv[3], 1, 200000, &b.vms) ||
        (argc > 4 && !quantity_parse_count(argv[4], 1, 100000, &minutes)) ||
        (argc > 5 && !quantity_parse_count(argv[5], 1, ARCHIVE_DAYS, &days))) {
        fputs("usage: archive DIRECTORY HOSTS VMS [MINUTES [DAYS]]\n", stderr);
        return 2;
    }
    struct archive_sample samples[2];
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++)
        samples[i] = take_sample(&b);
    b.archive = archive_new(argv[1]);
    for (unsigned tier = 0; tier < ARCHIVE_TIERS; tier++)
        fill_tier(&b, tier, samples);
    for (int64_t age = days * DAY; age > 0; age -= DAY * PLAN_SIZE / MIGRATIONS_PER_DAY)
        add_plan(&b, b.now - age);
    maintain(&b);
    _cleanup_(freep) char *path = xasprintf("%s/" ARCHIVE_FILE, argv[1]);
    drop_from_page_cache(path);
    measure_writes(&b, samples, minutes);
    for (size_t i = 0; i < ARRAY_SIZE(subjects); i++) {
        double day = chart_cost(&b, subjects[i], DAY),
               year = chart_cost(&b, subjects[i], 365 * DAY);
        printf("chart of %.4s: day %.1f ms, year %.1f ms, ratio %.2f\n", subjects[i], day, year,
               year / day);
    }
    measure_baseline(&b);
    archive_free(b.archive);
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++)
        archive_sample_done(&samples[i]);
    struct stat file;
    if (stat(path, &file) < 0)
        return 1;
    printf("size: %lld MiB\n", (long long)file.st_size >> 20);
    return 0;
}
