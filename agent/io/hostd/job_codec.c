#include "agent/io/hostd/job_codec.h"

#include <pthread.h>

#include "proto/codec.h"

/* ---- jobs ---- */

const struct binding hostd_migration_choice_binding[] = {
    {BIND(migration_choice, mode), .n_values = MIGRATE_MODE_COUNT},
    {BIND(migration_choice, storage), .n_values = MIGRATE_STORAGE_COUNT},
    {BIND(migration_choice, auto_converge)},
    {BIND(migration_choice, xbzrle)},
    {BIND(migration_choice, parallel)},
    {BIND(migration_choice, plain)},
    {BIND(migration_choice, rdma)},
    {BIND(migration_choice, bandwidth_mib_s)},
    {BIND(migration_choice, downtime_ms)},
    {BIND(migration_choice, deadline_s)},
    {BIND(migration_choice, disks)},
    {BIND(migration_choice, pool)},
    {BIND(migration_choice, answers)},
    {BIND(migration_choice, accepted)},
    {BIND(migration_choice, between_sites)},
    {BIND(migration_choice, link_mbps)},
    {BIND(migration_choice, zstd_level)},
    {BIND(migration_choice, concurrent)},
    {0},
};

const struct binding hostd_site_map_binding[] = {
    {BIND(site_map, networks)},
    {BIND(site_map, pools)},
    {BIND(site_map, directories)},
    {BIND(site_map, replicated)},
    {0},
};

static const struct binding job_binding[] = {
    {BIND_AS("uuid", hv_job, move.uuid)},
    {BIND_AS("vm", hv_job, move.vm)},
    {BIND_AS("to", hv_job, move.to)},
    {BIND_AS("migration_address", hv_job, move.migration_address)},
    {BIND_AS("migration_ports", hv_job, move.migration_ports)},
    {BIND_AS("persistent", hv_job, move.persistent)},
    {BIND_AS("how", hv_job, move.how), .members = hostd_migration_choice_binding},
    {BIND_AS("answers", hv_job, move.how.answers)},
    {BIND_AS("accepted", hv_job, move.how.accepted)},
    {BIND_AS("zstd_level", hv_job, move.how.zstd_level)},
    {BIND_AS("parallel", hv_job, move.how.parallel)},
    {BIND_AS("map", hv_job, move.map), .members = hostd_site_map_binding},
    {BIND_AS("unlocked", hv_job, move.unlocked)},
    {BIND_AS("handover", hv_job, move.handover)},
    {BIND_AS("discards", hv_job, move.discards)},
    {BIND_AS("restarts", hv_job, move.restarts)},
    {BIND_AS("suspends_autostart", hv_job, move.autostart)},
    {BIND_AS("privileged", hv_job, move.privileged)},
    {BIND_AS("arrived", hv_job, move.arrived)},
    {BIND_AS("copy_stage", hv_job, move.copy_stage),
     .n_values = SKEIN__COPY_STAGE__COPY_ARRIVED + 1},
    {BIND_AS("keeps_copies", hv_job, move.keeps_copies)},
    {BIND_AS("synchronous_writes", hv_job, move.synchronous_writes)},
    {BIND_AS("loses_writes", hv_job, move.loses_writes)},
    {BIND_AS("bandwidth_mib_s", hv_job, move.bandwidth_mib_s)},
    {BIND_AS("first_downtime_ms", hv_job, move.first_downtime_ms)},
    {BIND_AS("timeout_ms", hv_job, move.timeout_ms)},
    {BIND_AS("run", hv_job, move.run)},
    {BIND_AS("sources", hv_job, move.sources)},
    {BIND_AS("copy", hv_job, move.copy)},
    {BIND_AS("left", hv_job, move.left)},
    {BIND_AS("released", hv_job, move.released)},
    {BIND_AS("released_by", hv_job, move.released_by)},
    {BIND_AS("incoming", hv_job, vm)},
    {BIND_AS("protected_uuids", hv_job, definition), .is_allocated = true},
    {BIND(hv_job, definition), .is_allocated = true},
    {BIND(hv_job, boot_guarded), .is_allocated = true},
    {BIND(hv_job, address_seal), .is_allocated = true},
    {BIND(hv_job, mac)},
    {BIND(hv_job, facts)},
    {BIND(hv_job, proof)},
    {BIND(hv_job, sought)},
    {BIND(hv_job, unwanted)},
    {BIND(hv_job, sensors)},
    {BIND(hv_job, bmc_turns)},
    {BIND(hv_job, action)},
    {BIND(hv_job, command)},
    {0},
};

static const struct binding fence_call_binding[] = {
    {BIND(fence_call, device)},
    {BIND(fence_call, lease)},
    {BIND(fence_call, timeout)},
    {0},
};

static unsigned choose_operation(const struct hv_job *job)
{
    static const unsigned forgets[] = {[HV_FORGET_DEFINITION] = HOSTD_OP(FORGET_DEFINITION),
                                       [HV_FORGET_COPY] = HOSTD_OP(FORGET_COPY),
                                       [HV_FORGET_MIGRATION] = HOSTD_OP(FORGET_MIGRATION),
                                       [HV_FORGET_PANIC] = HOSTD_OP(FORGET_PANIC),
                                       [HV_FORGET_LATE_COPY] = HOSTD_OP(FORGET_LATE_COPY)};
    static const unsigned fences[] = {
        [FENCE_OP_LIST] = HOSTD_OP(FENCE_LIST),   [FENCE_OP_STATUS] = HOSTD_OP(FENCE_STATUS),
        [FENCE_OP_OFF] = HOSTD_OP(FENCE_OFF),     [FENCE_OP_ON] = HOSTD_OP(FENCE_ON),
        [FENCE_OP_PROBE] = HOSTD_OP(FENCE_PROBE), [FENCE_OP_LEASE] = HOSTD_OP(TRY_LEASE)};
    switch (job->kind) {
    case HV_OBSERVE:
        return HOSTD_OP(OBSERVE);
    case HV_LOOK:
        return HOSTD_OP(LOOK);
    case HV_LOOK_REMOTE:
        return HOSTD_OP(LOOK_REMOTE);
    case HV_PRECHECK:
        return HOSTD_OP(PRECHECK);
    case HV_EXAMINE:
        return HOSTD_OP(EXAMINE);
    case HV_BASELINE:
        return HOSTD_OP(BASELINE);
    case HV_PROGRESS:
        return HOSTD_OP(PROGRESS);
    case HV_DESCRIBE:
        return HOSTD_OP(DESCRIBE);
    case HV_DISK_LOOK:
        return HOSTD_OP(DISK_LOOK);
    case HV_DEFINITION:
        return HOSTD_OP(READ_DEFINITION);
    case HV_TELL:
        return HOSTD_OP(TELL);
    case HV_OPEN:
        return HOSTD_OP(OPEN_FIREWALL);
    case HV_CLOSE:
        return HOSTD_OP(CLOSE_FIREWALL);
    case HV_TUNE:
        return HOSTD_OP(TUNE);
    case HV_POSTCOPY:
        return HOSTD_OP(POSTCOPY);
    case HV_ABORT:
        return HOSTD_OP(ABORT);
    case HV_RESUME:
        return HOSTD_OP(RESUME);
    case HV_DISCARD:
        return HOSTD_OP(DISCARD);
    case HV_TRANSFER:
        return HOSTD_OP(TRANSFER);
    case HV_PROVE:
        return HOSTD_OP(PROVE);
    case HV_TAKE_PROOF:
        return HOSTD_OP(TAKE_PROOF);
    case HV_HANDOVER:
        return HOSTD_OP(HANDOVER);
    case HV_AUTOSTART:
        return HOSTD_OP(AUTOSTART);
    case HV_TIDY:
        return HOSTD_OP(TIDY);
    case HV_SUSPEND:
        return HOSTD_OP(SUSPEND);
    case HV_DISK_COPY:
        return HOSTD_OP(DISK_COPY);
    case HV_DISK_PIVOT:
        return HOSTD_OP(DISK_PIVOT);
    case HV_DISK_ABORT:
        return HOSTD_OP(DISK_ABORT);
    case HV_WAKE:
        return job->ends_standby ? HOSTD_OP(WAKE_VOTER) : HOSTD_OP(WAKE);
    case HV_ADMIT:
        return job->move.starts ? HOSTD_OP(ADMIT_START) : HOSTD_OP(ADMIT);
    case HV_MIGRATE:
        return job->move.recover ? HOSTD_OP(RECOVER_POSTCOPY) : HOSTD_OP(MIGRATE);
    case HV_START:
        if (job->definition != NULL)
            return HOSTD_OP(DEFINE_AND_START);
        if (job->action != NULL)
            return HOSTD_OP(START);
        return job->command != NULL ? HOSTD_OP(CLUSTER_START) : HOSTD_OP(DEFERRED_START);
    case HV_SHUTDOWN:
        if (job->action != NULL)
            return HOSTD_OP(SHUTDOWN);
        return job->command != NULL ? HOSTD_OP(CLUSTER_SHUTDOWN) : HOSTD_OP(REPEAT_SHUTDOWN);
    case HV_STANDBY:
        return job->power_off ? HOSTD_OP(POWER_OFF) : HOSTD_OP(STANDBY);
    case HV_DISK_TIDY:
        return job->move.released != 0 ? HOSTD_OP(RELEASE_FILE) : HOSTD_OP(DISK_TIDY);
    case HV_GATE:
        return job->definition != NULL ? HOSTD_OP(STORE_GATE) : HOSTD_OP(REMOVE_GATE);
    case HV_FORGET:
        return forgets[job->move.forget];
    case HV_FENCE:
        return job->fence != NULL ? fences[job->fence->op] : 0;
    case HV_ASK:
    case HV_MANAGER:
    case HV_REACH:
    case HV_KINDS:
        break;
    }
    return 0;
}

static void encode_probe(const struct fence_call *call, Skein__Hostd__FenceProbe *probe)
{
    probe->addresses = xcalloc(call->n_addresses + 1, sizeof(char *));
    for (size_t i = 0; i < call->n_addresses; i++)
        probe->addresses[probe->n_addresses++] = xstrdup(call->addresses[i]);
    probe->guests = xcalloc(call->n_guests + 1, sizeof(char *));
    for (size_t i = 0; i < call->n_guests; i++)
        probe->guests[probe->n_guests++] = xstrdup(call->guests[i]);
}

Skein__Hostd__Request *hostd_encode_job(const struct hv_job *job)
{
    const ProtobufCFieldDescriptor *operation = protobuf_c_message_descriptor_get_field(
        &skein__hostd__request__descriptor, choose_operation(job));
    if (operation == NULL)
        return NULL;
    ProtobufCMessage *arguments = codec_new_message(operation->descriptor);
    Skein__Hostd__Request request = hostd_request_wrap(arguments);
    binding_write(job_binding, job, arguments);
    if (job->kind == HV_FENCE) {
        binding_write(fence_call_binding, job->fence, arguments);
        if (job->fence->op == FENCE_OP_PROBE)
            encode_probe(job->fence, request.fence_probe);
    }
    return xmemdup(&request, sizeof request);
}

static bool copy_addresses(char *const *addresses, size_t n, char (*ret)[FENCE_ADDRESS_SIZE])
{
    for (size_t i = 0; i < n; i++) {
        size_t size = strlen(addresses[i]) + 1;
        if (size > FENCE_ADDRESS_SIZE)
            return false;
        memcpy(ret[i], addresses[i], size);
    }
    return true;
}

static int decode_fence_call(Skein__Hostd__Request *request, struct fence_call *ret,
                             struct err *err)
{
    if (binding_read(fence_call_binding, hostd_request_get_arguments(request), ret, err) < 0)
        return -(int)err->code;
    if (request->operation_case != HOSTD_OP(FENCE_PROBE))
        return 0;
    const Skein__Hostd__FenceProbe *probe = request->fence_probe;
    if (probe->timeout < 0 || probe->timeout > INT32_MAX ||
        probe->n_addresses > FENCE_ADDRESSES_MAX || probe->n_guests > FENCE_GUESTS_MAX ||
        !copy_addresses(probe->addresses, probe->n_addresses, ret->addresses) ||
        !copy_addresses(probe->guests, probe->n_guests, ret->guests))
        return err_set(err, ERR_INVALID, "the probe exceeds a limit");
    ret->n_addresses = probe->n_addresses;
    ret->n_guests = probe->n_guests;
    return 0;
}

int hostd_decode_job(Skein__Hostd__Request *request, enum hv_kind kind, struct hv_job *ret,
                     struct err *err)
{
    *ret = (struct hv_job){.kind = kind};
    int rc = binding_read(job_binding, hostd_request_get_arguments(request), ret, err);
    if (rc == 0 && kind == HV_FENCE) {
        ret->fence = xcalloc(1, sizeof *ret->fence);
        rc = decode_fence_call(request, ret->fence, err);
    }
    return rc < 0 ? err_wrap(err, "the job is malformed") : 0;
}

/* ---- errors and findings ---- */

static const struct binding error_binding[] = {
    {BIND(err, code), .n_values = ERR_COUNT},
    {BIND(err, msg)},
    {BIND(err, cause)},
    {0},
};

static const struct binding finding_binding[] = {
    {BIND(hv_finding, code)},
    {BIND(hv_finding, advice)},
    {BIND(hv_finding, evidence)},
    {BIND(hv_finding, remedy)},
    {0},
};

Skein__Hostd__Error *hostd_encode_error(const struct err *err)
{
    Skein__Hostd__Error *message = codec_new_message(&skein__hostd__error__descriptor);
    binding_write(error_binding, err, &message->base);
    return message;
}

int hostd_decode_error(Skein__Hostd__Error *message, struct err *ret)
{
    struct err err = {0};
    if (message == NULL)
        return 0;
    binding_read(error_binding, &message->base, &err, &err); /* a failure replaces the error */
    if (ret != NULL)
        *ret = err;
    return -(int)err.code;
}

Skein__Hostd__Findings *hostd_encode_findings(const struct hv_findings *findings)
{
    Skein__Hostd__Findings *message = codec_new_message(&skein__hostd__findings__descriptor);
    message->n_items = findings->n;
    message->items = xcalloc(findings->n + 1, sizeof(Skein__Hostd__Finding *));
    for (size_t i = 0; i < findings->n; i++) {
        message->items[i] = codec_new_message(&skein__hostd__finding__descriptor);
        binding_write(finding_binding, &findings->items[i], &message->items[i]->base);
    }
    return message;
}

int hostd_decode_findings(Skein__Hostd__Findings *message, struct hv_findings *ret, struct err *err)
{
    ret->n = 0;
    if (message->n_items > HV_FINDINGS_MAX)
        return err_set(err, ERR_INVALID, "there are too many findings");
    for (; ret->n < message->n_items; ret->n++) {
        struct hv_finding *finding = &ret->items[ret->n];
        *finding = (struct hv_finding){0};
        if (binding_read(finding_binding, &message->items[ret->n]->base, finding, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* ---- results ---- */

static const struct binding clock_binding[] = {
    {BIND(hv_clock, wall)},
    {BIND(hv_clock, world)},
    {BIND(hv_clock, speed_milli)},
    {0},
};

static const struct binding seen_binding[] = {
    {BIND(hv_seen, present)},
    {BIND(hv_seen, state)},
    {BIND(hv_seen, persistent)},
    {BIND(hv_seen, autostart)},
    {BIND(hv_seen, job)},
    {BIND(hv_seen, job_ms)},
    {BIND(hv_seen, job_name)},
    {BIND(hv_seen, transfer_pending)},
    {BIND(hv_seen, reason)},
    {BIND(hv_seen, awaits_proof)},
    {BIND(hv_seen, receives_disks)},
    {BIND(hv_seen, run)},
    {0},
};

static const struct binding progress_binding[] = {
    {BIND(hv_progress, running)},
    {BIND(hv_progress, postcopy)},
    {BIND(hv_progress, shaped)},
    {BIND(hv_progress, total_mib)},
    {BIND(hv_progress, remaining_mib)},
    {BIND(hv_progress, transferred_mib)},
    {BIND(hv_progress, elapsed_ms)},
    {BIND(hv_progress, tls_records)},
    {BIND(hv_progress, dirty_milli_mib_s)},
    {BIND(hv_progress, bandwidth_milli_mib_s)},
    {BIND(hv_progress, iteration)},
    {BIND(hv_progress, throttle_percent)},
    {BIND(hv_progress, copy_stage), .n_values = SKEIN__COPY_STAGE__COPY_ARRIVED + 1},
    {BIND(hv_progress, checked_bytes)},
    {BIND(hv_progress, is_comparing)},
    {0},
};

static const struct binding stats_binding[] = {
    {BIND(hv_stats, downtime_ms)},
    {BIND(hv_stats, transferred_mib)},
    {BIND(hv_stats, elapsed_ms)},
    {BIND(hv_stats, saved_mib)},
    {0},
};

static const struct binding disk_binding[] = {
    {BIND(hv_disk, running)},   {BIND(hv_disk, place)},    {BIND(hv_disk, path)},
    {BIND(hv_disk, total_mib)}, {BIND(hv_disk, done_mib)}, {0},
};

static const struct binding fence_result_binding[] = {
    {BIND(fence_result, on)},
    {BIND(fence_result, libvirt)},
    {BIND(fence_result, alive)},
    {BIND(fence_result, devices)},
    {0},
};

static const struct binding result_binding[] = {
    {BIND(hv_result, err), .members = error_binding},
    {BIND(hv_result, detail)},
    {BIND(hv_result, clock), .members = clock_binding},
    {BIND(hv_result, hung_mount)},
    {BIND(hv_result, seen), .members = seen_binding},
    {BIND(hv_result, vm)},
    {BIND(hv_result, progress), .members = progress_binding},
    {BIND(hv_result, stats), .members = stats_binding},
    {BIND(hv_result, disk), .members = disk_binding},
    {BIND(hv_result, fence), .members = fence_result_binding},
    {BIND(hv_result, definition)},
    {BIND(hv_result, proof)},
    {BIND(hv_result, address_seal), .is_allocated = true},
    {0},
};

Skein__Hostd__JobResult *hostd_encode_result(const struct hv_result *result)
{
    Skein__Hostd__JobResult *message = codec_new_message(&skein__hostd__job_result__descriptor);
    binding_write(result_binding, result, &message->base);
    if (result->findings != NULL)
        message->findings = hostd_encode_findings(result->findings);
    message->obstacle = copy_or_null(result->obstacle);
    message->baseline = xcalloc(result->baseline.n + 1, sizeof(char *));
    for (size_t i = 0; i < result->baseline.n; i++)
        message->baseline[message->n_baseline++] = xstrdup(result->baseline.lines[i]);
    return message;
}

/* Returns a shared copy of the text that is never freed. Only a few distinct texts occur. */
static const char *intern(const char *text)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static char **known;
    static size_t n, cap;
    pthread_mutex_lock(&lock);
    size_t i = texts_index_n(known, n, text);
    const char *same = i < n ? known[i] : *ARRAY_APPEND(known, n, cap, xstrdup(text));
    pthread_mutex_unlock(&lock);
    return same;
}

void hostd_decode_result(Skein__Hostd__JobResult *message, struct hv_result *ret)
{
    if (binding_read(result_binding, &message->base, ret, &ret->err) < 0)
        return;
    if (message->findings != NULL) {
        ret->findings = xcalloc(1, sizeof *ret->findings);
        hostd_decode_findings(message->findings, ret->findings, &ret->err);
    }
    if (message->obstacle != NULL)
        ret->obstacle = intern(message->obstacle);
    ret->baseline = (struct baseline){TAKE_PTR(message->baseline), message->n_baseline};
    message->n_baseline = 0;
}
