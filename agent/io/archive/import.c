#include "agent/io/archive/import.h"

#include <dirent.h>

#include "agent/core/sensors/curve.h"
#include "planner/core/model/metrics.h"
#include "planner/core/standby_bound.h"
#include "proto/base/clock.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"
#include "proto/codec.h"

#define FILE_MAX ((size_t)256 << 20)
#define MINUTES_MAX 15      /* for which one snapshot can stand */
#define POSITION "imported" /* the time of the last imported file; INT64_MAX after the last */

/* Copies one row of HOST_METRICS or VM_METRICS from `from` to the message `to`. */
#define COPY_METRIC(member, wire, ...)                                                             \
    if (from->member != QUANTITY_UNKNOWN)                                                          \
        CODEC_SET(to, wire, (__typeof__(to->wire))from->member);

struct host_messages {
    Skein__HostSummary summary;
    Skein__HostCapability capability;
    uint32_t curve[CURVE_LOADS];
};

static struct archive_host convert_host(const struct model_host *from, struct host_messages *m)
{
    Skein__HostSummary *to = &m->summary;
    struct archive_host host = {.name = from->name,
                                .failure_domain = from->failure_domain,
                                .presence = PRESENCE_RUNNING,
                                .summary = to,
                                .capability = &m->capability};
    skein__host_summary__init(to);
    skein__host_capability__init(&m->capability);
    HOST_METRICS(COPY_METRIC)
    COPY_METRIC(total_mib, memory_total_mib)
    CODEC_SET(to, cores, (uint32_t)(MAX(from->cores, 0) / 1000));
    if (from->curve_watts[0] != QUANTITY_UNKNOWN) {
        for (size_t i = 0; i < CURVE_LOADS; i++)
            m->curve[i] = (uint32_t)from->curve_watts[i];
        m->capability.curve_milliwatts = m->curve;
        m->capability.n_curve_milliwatts = CURVE_LOADS;
    }
    if (from->state == HOST_STANDBY)
        host.presence = PRESENCE_STANDBY;
    else if (from->state == HOST_OFFLINE)
        host.presence = PRESENCE_OFFLINE;
    else if (from->state != HOST_UP)
        to->state = SKEIN__HOST_STATE__HOST_CORDONED;
    return host;
}

static void add_vm(struct archive_sample *sample, const struct model_vm *from)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *to = &vm;
    if (from->state != VM_RUNNING)
        return;
    vm.uuid = (char *)from->uuid;
    vm.state = SKEIN__VM_STATE__VM_RUNNING;
    vm.vcpus = (uint32_t)MAX(from->vcpus, 0);
    VM_METRICS(COPY_METRIC)
    archive_sample_add_vm(sample, &vm);
}

static void sample_model(struct archive_sample *sample, const struct model *m)
{
    size_t n = (size_t)m->n_hosts;
    _cleanup_(freep) struct host_messages *messages = xcalloc(n + 1, sizeof *messages);
    _cleanup_(freep) struct archive_host *hosts = xcalloc(n + 1, sizeof *hosts);
    for (size_t i = 0; i < n; i++)
        hosts[i] = convert_host(&m->hosts[i], &messages[i]);
    sample->standby_bound = (milli)standby_compute_max_standby_hosts(m, QUANTITY_UNKNOWN) * 1000;
    archive_sample_add_hosts(sample, hosts, n);
    for (int i = 0; i < m->n_vms; i++)
        add_vm(sample, &m->vms[i]);
}

static void import_snapshot(struct archive *archive, const struct archive_import *import,
                            milli standby_watts)
{
    const struct ring_reader *r = &import->reader;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(archive_sample_done) struct archive_sample sample = {.standby_watts = standby_watts,
                                                                   .has_all_reports = true};
    struct err err = {0};
    if (r->at < 0 || r->at > TIME_MAX || model_parse(r->text, r->text_len, &m, &err) < 0)
        return;
    sample_model(&sample, m);
    /* The recorder waited for the next evaluation, so it skipped a minute now and then. */
    int64_t first = r->at / 60000, last = (r->at + import->interval) / 60000;
    last = MIN(last, first + MINUTES_MAX);
    for (unsigned shard = 0; shard < ARCHIVE_SHARDS; shard++) {
        _cleanup_(buf_done) struct buf minute = {0};
        archive_block_sort(&sample.shards[shard]);
        archive_block_add(&minute, &sample.shards[shard], 60);
        for (int64_t slot = first; slot <= last; slot++)
            archive_store_block(archive, (struct archive_address){TIER_MINUTE, shard, slot},
                                &minute);
    }
}

static void close_file(struct archive_import *import)
{
    ring_reader_done(&import->reader);
    import->reader = (struct ring_reader){0};
    free(TAKE_PTR(import->file));
}

/* Files are named by the time of their first snapshot. */
static bool open_next_file(struct archive_import *import, msec after)
{
    struct dirent **files = NULL;
    int n = scandir(import->directory, &files, ring_is_file, alphasort);
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", import->directory, files[i]->d_name);
        msec time = strtoll(files[i]->d_name, NULL, 10);
        struct err err = {0};
        free(files[i]);
        if (import->file != NULL || time <= after || time >= import->started_at)
            continue;
        if (file_read(path, FILE_MAX, &import->file, &import->reader.len, &err) < 0)
            log_warn("cannot import recorded measurements: %s", err.msg);
        import->file_time = time;
    }
    free(files);
    import->reader.data = import->file;
    return import->file != NULL;
}

void archive_import_continue(struct archive *archive, struct archive_import *import,
                             milli standby_watts, msec budget)
{
    msec deadline = clock_mono() + budget;
    struct err err = {0};
    while (!import->is_finished && clock_mono() < deadline &&
           archive_db_check(archive->db, &err) == 0) {
        if (import->file == NULL &&
            !open_next_file(import, archive_db_get_number(archive->db, POSITION))) {
            archive_db_set_number(archive->db, POSITION, INT64_MAX);
            import->is_finished = true;
        } else if (ring_next(&import->reader, &err) > 0) {
            import_snapshot(archive, import, standby_watts);
        } else {
            archive_db_set_number(archive->db, POSITION, import->file_time);
            close_file(import);
        }
    }
}

void archive_import_done(struct archive_import *import)
{
    close_file(import);
    free(TAKE_PTR(import->directory));
}
