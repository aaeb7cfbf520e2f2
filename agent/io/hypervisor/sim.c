#include "agent/io/hypervisor/sim.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "proto/codec.h"
#include "proto/frame.h"
#include "proto/sim.pb-c.h"

#define QUERY_PATIENCE                                                                             \
    20000 /* beyond that of agent/io/effects/jobs.h: a hanging call's thread ends */
#define BACKOFF_MIN 200
#define BACKOFF_MAX 5000

struct sim {
    struct hypervisor base;
    char *socket, *host;
    struct sensors *sensors; /* not asked: the world has its own */
    pthread_t watcher;
    int stop[2];         /* a pipe: a byte in it tells the watcher to end */
    struct hv_past past; /* before the first observation; results borrow it, so it never changes */

    pthread_mutex_t lock; /* of the two below */
    hypervisor_changed changed;
    void *changed_arg;
};

/* ---- one call ---- */

/* A temporary request of one kind, such as REQUEST(PRECHECK, .precheck = &move). */
#define REQUEST(kind, ...)                                                                         \
    (&(Skein__SimRequest){.base = PROTOBUF_C_MESSAGE_INIT(&skein__sim_request__descriptor),        \
                          .kind_case = SKEIN__SIM_REQUEST__KIND_##kind,                            \
                          __VA_ARGS__})

static int reply_error(const Skein__SimReply *reply, struct err *err)
{
    if (reply->code == NULL)
        return 0;
    enum err_code code = err_from_name(reply->code);
    const char *cause =
        reply->cause != NULL ? reply->cause : cause_of_hypervisor_text(reply->message);
    return err_set_cause(err, code != ERR_OK ? code : ERR_UNKNOWN, cause, "%s",
                         reply->message != NULL ? reply->message : reply->code);
}

static int read_reply(int fd, msec patience, Skein__SimReply **ret, struct err *err)
{
    _cleanup_(freep) uint8_t *bytes = NULL;
    ProtobufCMessage *m = NULL;
    size_t len;
    int rc = frame_receive(fd, patience, &bytes, &len, err);
    if (rc == 0)
        rc = codec_unpack(&skein__sim_reply__descriptor, "the world's reply", bytes, len, &m, err);
    if (rc == 0)
        *ret = (Skein__SimReply *)m;
    return rc;
}

/* *ret, when there is a reply, is the caller's, also when it says an error. */
static int call_host(const struct sim *sim, const char *host, msec patience,
                     Skein__SimRequest *request, Skein__SimReply **ret, struct err *err)
{
    int fd = frame_connect(sim->socket, err);
    if (fd < 0)
        return err_wrap(err, "the simulated world");
    CODEC_SET(request, id, 1);
    request->host = (char *)(uintptr_t)host;
    int rc = frame_send(fd, &request->base, err);
    if (rc == 0)
        rc = read_reply(fd, patience, ret, err);
    close(fd);
    return rc < 0 ? err_wrap(err, "the simulated world") : reply_error(*ret, err);
}

static int call(const struct sim *sim, Skein__SimRequest *request, Skein__SimReply **ret,
                struct err *err)
{
    return call_host(sim, sim->host, QUERY_PATIENCE, request, ret, err);
}

static void reply_drop(Skein__SimReply **p)
{
    skein__sim_reply__free_unpacked(*p, NULL);
}

#define _cleanup_reply_ _cleanup_(reply_drop)

/* Sends a request whose reply has no content. */
static int command(struct hypervisor *hv, Skein__SimRequest *request, struct err *err)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    return call((struct sim *)hv, request, &reply, err);
}

static int unexpected(struct err *err)
{
    return err_set(err, ERR_HYPERVISOR, "the simulator sent an unexpected response");
}

static Skein__SimMove move_message(const struct hv_move *move)
{
    Skein__SimMove m = SKEIN__SIM_MOVE__INIT;
    m.uuid = (char *)(uintptr_t)move->uuid;
    m.vm = (char *)(uintptr_t)move->vm;
    m.to = (char *)(uintptr_t)move->to;
    m.has_persistent = m.has_auto_converge = m.has_bandwidth_mib_s = 1;
    m.has_downtime_ms = m.has_parallel = 1;
    m.persistent = move->persistent;
    m.has_recover = m.has_xbzrle = 1;
    m.recover = move->recover;
    m.xbzrle = move->how.xbzrle;
    m.mode = (char *)(uintptr_t)migrate_mode_name(move->how.mode);
    m.copy_storage = (char *)(uintptr_t)migrate_storage_name(move->how.storage);
    m.auto_converge = move->how.auto_converge;
    m.bandwidth_mib_s = move->bandwidth_mib_s;
    m.downtime_ms = move->how.downtime_ms;
    m.parallel = move->how.parallel;
    m.disk = (char *)(uintptr_t)move->how.disks;
    m.pool = (char *)(uintptr_t)move->how.pool;
    m.copy = (char *)(uintptr_t)move->copy;
    m.left = (char *)(uintptr_t)move->left;
    m.map_networks = (char *)(uintptr_t)move->map.networks;
    m.map_pools = (char *)(uintptr_t)move->map.pools;
    return m;
}

/* ---- observe, look ---- */

static bool detail_ok(const Skein__HostDetail *d)
{
    if (d->summary == NULL || d->capability == NULL)
        return false;
    for (size_t i = 0; i < d->n_vms; i++) {
        const Skein__VmDetail *vm = d->vms[i];
        if (vm->uuid == NULL || !uuid_is_valid(vm->uuid) || vm->name == NULL ||
            (i > 0 && strcmp(d->vms[i - 1]->uuid, vm->uuid) >= 0))
            return false;
    }
    return true;
}

/* The agent follows the later changes of the speed itself. */
static void learn_past(struct sim *sim, const Skein__SimClock *clock)
{
    struct hv_past *past = &sim->past;
    if (past->n > 0)
        return;
    for (; past->n < MIN(clock->n_past, ARRAY_SIZE(past->corners)); past->n++) {
        past->corners[past->n].wall = MIN(sat_signed(clock->past[past->n]->wall_ms), TIME_MAX);
        past->corners[past->n].world = MIN(sat_signed(clock->past[past->n]->at_ms), TIME_MAX);
    }
}

static int sim_observe(struct hypervisor *hv, Skein__HostDetail **ret, struct hv_clock *ret_clock,
                       struct err *err)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    Skein__SimNothing nothing = SKEIN__SIM_NOTHING__INIT;
    msec began = clock_wall();
    int rc = call((struct sim *)hv, REQUEST(OBSERVE, .observe = &nothing), &reply, err);
    if (rc < 0)
        return rc;
    const Skein__SimClock *clock = reply->clock;
    if (reply->kind_case != SKEIN__SIM_REPLY__KIND_DETAIL || !detail_ok(reply->detail) ||
        clock == NULL || clock->speed_milli == 0 || clock->at_ms > INT64_MAX / 2)
        return unexpected(err);
    *ret = TAKE_PTR(reply->detail);
    reply->kind_case = SKEIN__SIM_REPLY__KIND__NOT_SET;
    if (hv->sensors != NULL)
        sensors_filter_simulated(hv->sensors, (*ret)->summary);
    (*ret)->summary->has_observed_at_ms = 1;
    (*ret)->summary->observed_at_ms = (uint64_t)began;
    learn_past((struct sim *)hv, clock);
    *ret_clock = (struct hv_clock){.wall = clock_wall(),
                                   .world = (msec)clock->at_ms,
                                   .speed_milli = clock->speed_milli,
                                   .ends_at = sat_signed(clock->until_ms),
                                   .past = &((struct sim *)hv)->past};
    return 0;
}

/* So much of the world's time in real time, by the speed that the world says it has. */
static msec real_span(const Skein__SimClock *clock, uint64_t ms)
{
    uint64_t speed = clock != NULL && clock->speed_milli != 0 ? clock->speed_milli : 1000;
    return MAX((msec)(MIN(ms, (uint64_t)INT64_MAX / 1000) * 1000 / speed), (msec)1);
}

static int look(const struct sim *sim, const char *host, const char *uuid, struct hv_seen *ret,
                struct err *err)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    int rc = call_host(sim, host, QUERY_PATIENCE, REQUEST(LOOK, .look = (char *)(uintptr_t)uuid),
                       &reply, err);
    if (rc < 0)
        return rc;
    if (reply->kind_case != SKEIN__SIM_REPLY__KIND_SEEN)
        return unexpected(err);
    const Skein__SimSeen *s = reply->seen;
    *ret = (struct hv_seen){.present = s->present,
                            .state = s->state,
                            .persistent = s->persistent,
                            .job = s->job,
                            .job_ms = s->has_job_ms ? real_span(reply->clock, s->job_ms) : 0};
    snprintf(ret->reason, sizeof ret->reason, "%s", s->reason != NULL ? s->reason : "");
    return 0;
}

static int sim_look(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err)
{
    const struct sim *sim = (struct sim *)hv;
    return look(sim, sim->host, uuid, ret, err);
}

static int sim_look_remote(struct hypervisor *hv, const struct hv_move *move, struct hv_seen *ret,
                           struct err *err)
{
    return look((struct sim *)hv, move->to, move->uuid, ret, err);
}

/* ---- the move ---- */

static int sim_precheck(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    Skein__SimMove m = move_message(move);
    return command(hv, REQUEST(PRECHECK, .precheck = &m), err);
}

/* A simulated guest has one thing at most in its way. */
static int sim_examine(struct hypervisor *hv, const struct hv_move *move, struct hv_findings *ret,
                       struct err *err)
{
    struct err refused = {0};
    if (move->uuid[0] == '\0') /* its hosts have nothing that could be set wrongly */
        return 0;
    if (sim_precheck(hv, move, &refused) < 0) {
        if (refused.code == ERR_UNAVAILABLE || refused.code == ERR_TIMEOUT)
            return err_set(err, refused.code, "%s", refused.msg);
        finding_add(ret, err_name(refused.code), "see the evidence", "%s", refused.msg);
    }
    return 0;
}

static int sim_admit(struct hypervisor *hv, const struct hv_move *move, const Skein__VmDetail *vm,
                     struct err *err)
{
    Skein__SimMove m = move_message(move);
    Skein__SimAdmit admit = SKEIN__SIM_ADMIT__INIT;
    admit.move = &m;
    admit.vm = (Skein__VmDetail *)(uintptr_t)vm;
    return command(hv, REQUEST(ADMIT, .admit = &admit), err);
}

static int sim_migrate(struct hypervisor *hv, const struct hv_move *move, struct hv_stats *ret,
                       struct err *err)
{
    const struct sim *sim = (struct sim *)hv;
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    Skein__SimMove m = move_message(move);
    int rc = call_host(sim, sim->host, -1, REQUEST(MIGRATE, .migrate = &m), &reply, err);
    if (reply != NULL && reply->kind_case == SKEIN__SIM_REPLY__KIND_STATS)
        *ret = (struct hv_stats){.downtime_ms = reply->stats->downtime_ms,
                                 .transferred_mib = reply->stats->transferred_mib,
                                 .elapsed_ms = reply->stats->elapsed_ms};
    else if (rc == 0)
        rc = unexpected(err);
    return rc;
}

static int sim_progress(struct hypervisor *hv, const char *uuid, struct hv_progress *ret,
                        struct err *err)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    int rc =
        call((struct sim *)hv, REQUEST(PROGRESS, .progress = (char *)(uintptr_t)uuid), &reply, err);
    if (rc < 0)
        return rc;
    if (reply->kind_case != SKEIN__SIM_REPLY__KIND_PROGRESS)
        return unexpected(err);
    const Skein__SimProgress *p = reply->progress;
    *ret = (struct hv_progress){.running = p->running,
                                .postcopy = p->postcopy,
                                .total_mib = p->total_mib,
                                .remaining_mib = p->remaining_mib,
                                .transferred_mib = p->transferred_mib,
                                .elapsed_ms = p->elapsed_ms,
                                .dirty_milli_mib_s = p->dirty_milli_mib_s,
                                .bandwidth_milli_mib_s = p->bandwidth_milli_mib_s,
                                .iteration = p->iteration,
                                .throttle_percent = p->throttle_percent};
    return 0;
}

static int sim_postcopy(struct hypervisor *hv, const char *uuid, struct err *err)
{
    return command(hv, REQUEST(POSTCOPY, .postcopy = (char *)(uintptr_t)uuid), err);
}

static int sim_abort(struct hypervisor *hv, const char *uuid, struct err *err)
{
    return command(hv, REQUEST(ABORT, .abort = (char *)(uintptr_t)uuid), err);
}

static int sim_tidy(struct hypervisor *hv, const char *uuid, struct err *err)
{
    return command(hv, REQUEST(TIDY, .tidy = (char *)(uintptr_t)uuid), err);
}

static int sim_shutdown(struct hypervisor *hv, const struct hv_move *move, struct err *err)
{
    char *uuid = (char *)(uintptr_t)move->uuid;
    if (move->autostart)
        return command(hv, REQUEST(SHUTDOWN_FOR_POLICY, .shutdown_for_policy = uuid), err);
    return command(hv, REQUEST(SHUTDOWN, .shutdown = uuid), err);
}

static int sim_suspend(struct hypervisor *hv, const char *uuid, struct err *err)
{
    return command(hv, REQUEST(SUSPEND, .suspend = (char *)(uintptr_t)uuid), err);
}

static int sim_start(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    Skein__SimStart start = SKEIN__SIM_START__INIT;
    start.uuid = (char *)(uintptr_t)job->move.uuid;
    start.has_definition = job->definition != NULL;
    if (start.has_definition)
        start.definition =
            (ProtobufCBinaryData){strlen(job->definition), (uint8_t *)job->definition};
    if (job->kind == HV_FORGET && job->move.forget == HV_FORGET_MIGRATION)
        return err_set(&ret->err, ERR_CONFLICT, "the simulator ends broken migrations by itself");
    if (job->kind == HV_FORGET && job->move.forget == HV_FORGET_PANIC)
        return err_set(&ret->err, ERR_CONFLICT, "simulated guests do not panic");
    if (job->kind == HV_FORGET && job->move.forget == HV_FORGET_LATE_COPY)
        return err_set(&ret->err, ERR_CONFLICT, "the simulator starts no second copy of a VM");
    if (job->kind == HV_FORGET)
        return command(hv, REQUEST(FORGET, .forget = start.uuid), &ret->err);
    if (job->kind == HV_START)
        return command(hv, REQUEST(START, .start = &start), &ret->err);
    int rc = call((struct sim *)hv, REQUEST(DESCRIBE, .describe = &start), &reply, &ret->err);
    if (rc < 0)
        return rc;
    if (reply->kind_case != SKEIN__SIM_REPLY__KIND_VM)
        return err_set(&ret->err, ERR_HYPERVISOR, "the simulator did not describe the VM");
    ret->vm = TAKE_PTR(reply->vm);
    return sim_look(hv, job->move.uuid, &ret->seen, &ret->err);
}

static int sim_disk(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                    struct hv_disk *ret, struct err *err)
{
    _cleanup_reply_ Skein__SimReply *reply = NULL;
    Skein__SimMove m = move_message(move);
    Skein__SimDiskRequest disk = SKEIN__SIM_DISK_REQUEST__INIT;
    CODEC_SET(&disk, verb, (Skein__SimDiskVerb)(kind - HV_DISK_LOOK));
    disk.move = &m;
    int rc = call((struct sim *)hv, REQUEST(DISK, .disk = &disk), &reply, err);
    if (rc < 0 || kind != HV_DISK_LOOK)
        return rc;
    if (reply->kind_case != SKEIN__SIM_REPLY__KIND_DISK || reply->disk->place > HV_DISK_BUSY)
        return unexpected(err);
    const Skein__SimDisk *d = reply->disk;
    *ret = (struct hv_disk){.running = d->running,
                            .place = (enum hv_disk_place)d->place,
                            .total_mib = d->total_mib,
                            .done_mib = d->done_mib};
    snprintf(ret->path, sizeof ret->path, "%s", d->path != NULL ? d->path : "");
    return 0;
}

/* Its migrations leave nothing behind that could go on. */
static int sim_no_repair(struct hypervisor *hv _unused_, const char *uuid, struct err *err)
{
    return err_set(err, ERR_UNSUPPORTED, "the simulator cannot repair VM %s", uuid);
}

/* ---- changes ---- */

static void tell_changed(struct sim *sim)
{
    pthread_mutex_lock(&sim->lock);
    if (sim->changed != NULL)
        sim->changed(sim->changed_arg);
    pthread_mutex_unlock(&sim->lock);
}

static void sim_watch(struct hypervisor *hv, hypervisor_changed changed, void *arg)
{
    struct sim *sim = (struct sim *)hv;
    pthread_mutex_lock(&sim->lock);
    sim->changed = changed;
    sim->changed_arg = arg;
    pthread_mutex_unlock(&sim->lock);
}

/* False: the watcher shall end. */
static bool watch_wait(const struct sim *sim, int fd, int timeout)
{
    struct pollfd p[] = {{.fd = sim->stop[0], .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    TEMP_FAILURE_RETRY(poll(p, fd >= 0 ? 2 : 1, timeout));
    return p[0].revents == 0;
}

static int watch_begin(const struct sim *sim, struct err *err)
{
    Skein__SimNothing nothing = SKEIN__SIM_NOTHING__INIT;
    Skein__SimRequest *request = REQUEST(WATCH, .host = sim->host, .watch = &nothing);
    int fd = frame_connect(sim->socket, err);
    if (fd >= 0 && frame_send(fd, &request->base, err) < 0) {
        close(fd);
        fd = -1;
    }
    return fd;
}

/* Every message says that something changed, the first one too: what was missed is seen then.
 * Returns when the connection is lost, or refused, or the watcher shall end. */
static void watch_follow(struct sim *sim, int fd, bool *ret_good)
{
    struct err err = {0};
    while (watch_wait(sim, fd, -1)) {
        _cleanup_reply_ Skein__SimReply *reply = NULL;
        if (read_reply(fd, QUERY_PATIENCE, &reply, &err) < 0 || reply_error(reply, &err) < 0)
            return;
        *ret_good = true;
        tell_changed(sim);
    }
}

static void *watcher_main(void *arg)
{
    struct sim *sim = arg;
    int pause = 0;
    while (watch_wait(sim, -1, pause)) {
        struct err err = {0};
        bool good = false;
        int fd = watch_begin(sim, &err);
        if (fd >= 0) {
            watch_follow(sim, fd, &good);
            close(fd);
        }
        pause = good ? BACKOFF_MIN : MIN(MAX(2 * pause, BACKOFF_MIN), BACKOFF_MAX);
    }
    return NULL;
}

/* A simulated VM has no XML: its VmDetail is its whole definition. */
static int sim_definition(struct hypervisor *hv _unused_, const char *uuid,
                          Skein__VmDefinition **ret, const char **ret_obstacle,
                          struct err *err _unused_)
{
    *ret_obstacle = NULL;
    *ret = codec_new_message(&skein__vm_definition__descriptor);
    char *xml = xasprintf("<domain type='test'>\n  <uuid>%s</uuid>\n</domain>", uuid);
    (*ret)->has_xml = 1;
    (*ret)->xml = (ProtobufCBinaryData){strlen(xml), (uint8_t *)xml};
    return 0;
}

/* ---- open, close ---- */

static void sim_free(struct sim *sim)
{
    close(sim->stop[0]);
    close(sim->stop[1]);
    sensors_close(sim->sensors);
    pthread_mutex_destroy(&sim->lock);
    free(sim->socket);
    free(sim->host);
    free(sim);
}

static int sim_open(const struct hypervisor_conf *conf, const char *socket, struct hypervisor **ret,
                    struct err *err)
{
    if (socket[0] != '/')
        return err_set(err, ERR_INVALID, "hypervisor \"sim:%s\": expected the path of a socket",
                       socket);
    struct sim *sim = xcalloc(1, sizeof *sim);
    if (pipe2(sim->stop, O_CLOEXEC) < 0) {
        free(sim);
        return err_set(err, ERR_IO, "no pipe: %m");
    }
    sim->base.ops = &hypervisor_sim_ops;
    sim->socket = xstrdup(socket);
    sim->host = xstrdup(conf->host);
    pthread_mutex_init(&sim->lock, NULL);
    int rc = pthread_create(&sim->watcher, NULL, watcher_main, sim);
    if (rc != 0) {
        sim_free(sim);
        return err_set(err, ERR_IO, "no thread: %s", strerror(rc));
    }
    sim->sensors = conf->sensors;
    *ret = &sim->base;
    return 0;
}

static void sim_close(struct hypervisor *hv)
{
    struct sim *sim = (struct sim *)hv;
    sim_watch(hv, NULL, NULL);
    REQUIRE(write(sim->stop[1], "", 1) == 1);
    pthread_join(sim->watcher, NULL);
    sim_free(sim);
}

/* Simulated migrations start with the longest allowed downtime, so they need no tuning. */
const struct hypervisor_ops hypervisor_sim_ops = {
    .scheme = "sim",
    .open = sim_open,
    .close = sim_close,
    .watch = sim_watch,
    .observe = sim_observe,
    .look = sim_look,
    .look_remote = sim_look_remote,
    .precheck = sim_precheck,
    .examine = sim_examine,
    .definition = sim_definition,
    .admit = sim_admit,
    .migrate = sim_migrate,
    .progress = sim_progress,
    .postcopy = sim_postcopy,
    .abort = sim_abort,
    .tidy = sim_tidy,
    .resume = sim_no_repair,
    .discard = sim_no_repair,
    .shutdown = sim_shutdown,
    .suspend = sim_suspend,
    .start = sim_start,
    .disk = sim_disk,
};
