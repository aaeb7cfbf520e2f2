#include "agent/io/effects/jobs.h"

#include <pthread.h>

#include "agent/core/execution/parking.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"

#define QUERY_THREADS 4
#define MIGRATE_THREADS 4
#define MANAGER_THREADS 4 /* a look, which may be long, and the moves beside it */
#define MANAGER_TIMEOUT (MANAGER_CALL_MS + 10000)
#define REACH_THREADS 8  /* a separate pool, so probes of guests never delay queries or fencing */
#define FENCE_THREADS 16 /* an unreachable device occupies one for up to a minute */
#define ABANDONED_MAX 8
#define QUERY_TIMEOUT 10000
#define ABORT_GRACE 30000
#define IDLE_S                                                                                     \
    5 /* a thread without work ends: its stack, and what malloc keeps for it, go back              \
       */
#define CLOSE_PATIENCE 1000   /* what busy threads get at the end, before they are left behind */
#define STACK_SIZE (2u << 20) /* libvirt's XDR and XML need far less; sanitizers do not */

enum lane_id {
    LANE_QUERY,
    LANE_OBSERVE,
    LANE_SHUTDOWN,
    LANE_MIGRATE,
    LANE_MANAGER,
    LANE_START,
    LANE_FENCE,
    LANE_REACH,
    LANES
};

/* A start waits for the start gate and for QEMU, and must not queue behind migrations. */
#define START_THREADS 4
#define START_TIMEOUT 120000

/* Observations have their own lane, so that hung queries of single VMs never silence the host. */
#define OBSERVE_THREADS 4

/* Each hung query also occupies one of libvirtd's workers, so a VM may have only this many. */
#define HUNG_QUERIES_PER_VM 3

enum task_state { TASK_QUEUED, TASK_RUNNING, TASK_ABANDONED };

/* Owned by its lane while queued; by its thread while it runs, and listed in the lane then. */
struct task {
    struct task *next;
    struct hv_job job;
    enum task_state state;
    msec started, deadline; /* of the loop's clock; 0: not started, none */
    bool aborted;           /* its time is up, an abort was asked for */
    bool internal;          /* our own abort: nobody waits for the result */
    struct hv_result result;
};

struct tasks {
    struct task *head, *tail;
};

struct lane {
    pthread_cond_t work;
    struct tasks queued;
    struct tasks running; /* abandoned ones too */
    unsigned wanted;      /* threads that serve at most */
    unsigned idle;        /* that wait for work, or have just been started for it */
    unsigned threads;     /* alive, abandoned ones included */
    unsigned abandoned;
};

/* What the loop and the threads share. Lock order: the pool's lock is the innermost; nothing of the
 * hypervisor is called under it. */
struct pool {
    pthread_mutex_t lock;
    struct hypervisor *hv;
    struct lane lanes[LANES];
    struct tasks done;
    uv_async_t *async; /* NULL once nobody listens */
    bool open;
    bool changed;
    unsigned threads; /* the last one to leave closes the hypervisor */
    unsigned refs;    /* threads and the loop's side */
    bool hv_closed;
    unsigned abandoned_max;
};

struct jobs {
    struct jobs_conf conf;
    struct pool *pool;
    uv_loop_t *loop;
    uv_async_t async;
    uv_timer_t timer;
    bool closing, stopped;
    unsigned handles;
    void (*closed)(void *arg);
    void *closed_arg;
};

struct worker {
    struct pool *pool;
    enum lane_id lane;
};

static void tasks_push(struct tasks *list, struct task *t)
{
    t->next = NULL;
    if (list->tail != NULL)
        list->tail->next = t;
    else
        list->head = t;
    list->tail = t;
}

static void tasks_remove(struct tasks *list, struct task *t)
{
    struct task **at = &list->head, *before = NULL;
    while (*at != t) {
        before = *at;
        at = &(*at)->next;
    }
    *at = t->next;
    if (list->tail == t)
        list->tail = before;
    t->next = NULL;
}

static void task_free(struct task *t)
{
    hv_job_done(&t->job);
    hv_result_done(&t->result);
    free(t);
}

static void tasks_clear(struct tasks *list)
{
    while (list->head != NULL) {
        struct task *t = list->head;
        tasks_remove(list, t);
        task_free(t);
    }
}

static void pool_unref(struct pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    bool last = --pool->refs == 0;
    pthread_mutex_unlock(&pool->lock);
    if (!last)
        return;
    for (int i = 0; i < LANES; i++) {
        tasks_clear(&pool->lanes[i].queued);
        pthread_cond_destroy(&pool->lanes[i].work);
    }
    tasks_clear(&pool->done);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}

/* Locked. */
static void pool_wake(struct pool *pool)
{
    if (pool->async != NULL)
        uv_async_send(pool->async);
}

/* Locked. */
static void pool_deliver(struct pool *pool, struct task *t)
{
    if (t->internal || pool->async == NULL) {
        task_free(t);
        return;
    }
    tasks_push(&pool->done, t);
    pool_wake(pool);
}

/* Locked. The job's end as the waiting side shall see it, without its task. */
static void pool_deliver_error(struct pool *pool, const struct task *t, const struct err *err)
{
    struct task *answer = xcalloc(1, sizeof *answer);
    answer->internal = t->internal;
    answer->result = (struct hv_result){.job = t->job.id, .kind = t->job.kind, .err = *err};
    pool_deliver(pool, answer);
}

static void on_changed(void *arg)
{
    struct pool *pool = arg;
    pthread_mutex_lock(&pool->lock);
    pool->changed = true;
    pool_wake(pool);
    pthread_mutex_unlock(&pool->lock);
}

/* ---- threads ---- */

static void task_finish(struct pool *pool, struct lane *lane, struct task *t)
{
    tasks_remove(&lane->running, t);
    if (t->state == TASK_ABANDONED) {
        lane->abandoned--;
        task_free(t);
        return;
    }
    struct err *err = &t->result.err;
    if (t->aborted && err->code == ERR_CANCELLED)
        err_set(err, ERR_TIMEOUT, "the migration of %s did not finish within %u ms and was aborted",
                t->job.move.vm, t->job.move.timeout_ms);
    pool_deliver(pool, t);
}

/* The last thread out closes the hypervisor, so that the loop never blocks on it. */
static void worker_leave(struct pool *pool, struct lane *lane)
{
    lane->threads--;
    if (--pool->threads == 0) {
        pthread_mutex_unlock(&pool->lock);
        hypervisor_close(pool->hv);
        pthread_mutex_lock(&pool->lock);
        pool->hv_closed = true;
        pool_wake(pool);
    }
}

static const char *kind_name(enum hv_kind kind)
{
    static const char *const names[] = {
        [HV_OBSERVE] = "querying the host",
        [HV_LOOK] = "querying the VM",
        [HV_LOOK_REMOTE] = "querying the VM on the other host",
        [HV_PRECHECK] = "the pre-migration check on the source",
        [HV_DEFINITION] = "reading the VM's definition",
        [HV_EXAMINE] = "examining the VM",
        [HV_BASELINE] = "comparing the VM with its state before the migration",
        [HV_ADMIT] = "the admission check on the destination",
        [HV_MIGRATE] = "the migration",
        [HV_PROGRESS] = "querying the migration's progress",
        [HV_TUNE] = "changing the migration's downtime or bandwidth limit",
        [HV_AUTOSTART] = "restoring the VM's autostart flag",
        [HV_TRANSFER] = "transferring the VM's state",
        [HV_PROVE] = "verifying the disk copies",
        [HV_TAKE_PROOF] = "deleting the originals of the disk copies",
        [HV_POSTCOPY] = "switching to post-copy",
        [HV_ABORT] = "aborting the migration",
        [HV_TIDY] = "removing the VM's definition",
        [HV_RESUME] = "resuming the VM",
        [HV_DISCARD] = "removing the paused copy of the VM",
        [HV_HANDOVER] = "resuming or removing the paused copy of the VM",
        [HV_SHUTDOWN] = "requesting the VM's shutdown",
        [HV_SUSPEND] = "saving the VM",
        [HV_DESCRIBE] = "reading the VM's definition",
        [HV_START] = "starting the VM",
        [HV_FORGET] = "removing the obsolete copy of the VM",
        [HV_GATE] = "updating the start gate",
        [HV_DISK_LOOK] = "querying the disk",
        [HV_DISK_COPY] = "starting the disk copy",
        [HV_DISK_PIVOT] = "switching to the disk copy",
        [HV_DISK_ABORT] = "aborting the disk copy",
        [HV_DISK_TIDY] = "removing a disk file",
        [HV_STANDBY] = "entering standby",
        [HV_WAKE] = "waking the host",
        [HV_FENCE] = "the call to the fence device",
        [HV_ASK] = "calling the approval rules' hooks",
        [HV_OPEN] = "opening the firewall",
        [HV_CLOSE] = "closing the firewall",
        [HV_MANAGER] = "the call to the manager",
        [HV_TELL] = "applying the manager's data",
        [HV_REACH] = "probing the VM's addresses",
    };
    return names[kind];
}

/* What was agreed before it may not hold any more when its turn comes: it is asked for anew. */
static void call(struct hypervisor *hv, struct task *t)
{
    msec late = t->job.begin_by_mono != 0 ? clock_since_power() - t->job.begin_by_mono : 0;
    if (late <= 0) {
        hypervisor_call(hv, &t->job, &t->result);
        return;
    }
    t->result = (struct hv_result){.job = t->job.id, .kind = t->job.kind};
    err_set(&t->result.err, ERR_UNAVAILABLE,
            "%s was not started: the queued call missed its start deadline by %lld s (possible "
            "causes: a slow disk, hung calls or a host suspend)",
            kind_name(t->job.kind), (long long)late / 1000 + 1);
}

/* Locked. False: it is not needed. One that answers queries stays, and closes the hypervisor. */
static bool wait_for_work(struct pool *pool, enum lane_id id)
{
    struct lane *lane = &pool->lanes[id];
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += IDLE_S;
    bool in_vain = pthread_cond_clockwait(&lane->work, &pool->lock, CLOCK_MONOTONIC, &until) != 0;
    return !in_vain || lane->queued.head != NULL ||
           (id == LANE_QUERY && lane->threads - lane->abandoned == 1);
}

static void *worker_main(void *arg)
{
    struct worker self = *(struct worker *)arg;
    free(arg);
    struct pool *pool = self.pool;
    struct lane *lane = &pool->lanes[self.lane];
    pthread_mutex_lock(&pool->lock);
    while (pool->open && lane->threads - lane->abandoned <= lane->wanted) {
        struct task *t = lane->queued.head;
        if (t == NULL && wait_for_work(pool, self.lane))
            continue;
        if (t == NULL)
            break;
        lane->idle--;
        tasks_remove(&lane->queued, t);
        tasks_push(&lane->running, t);
        t->state = TASK_RUNNING;
        if (self.lane == LANE_MIGRATE)
            pool_wake(pool); /* the loop has the clock: it sets the deadline */
        pthread_mutex_unlock(&pool->lock);
        call(pool->hv, t);
        pthread_mutex_lock(&pool->lock);
        task_finish(pool, lane, t);
        lane->idle++;
    }
    lane->idle--;
    worker_leave(pool, lane);
    pthread_mutex_unlock(&pool->lock);
    pool_unref(pool);
    return NULL;
}

/* Locked. */
static int worker_start(struct pool *pool, enum lane_id id)
{
    struct worker *w = xmalloc(sizeof *w);
    *w = (struct worker){pool, id};
    pthread_attr_t attr;
    pthread_t thread;
    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK_SIZE);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    int rc = pthread_create(&thread, &attr, worker_main, w);
    pthread_attr_destroy(&attr);
    if (rc != 0) {
        free(w);
        return rc;
    }
    pool->lanes[id].threads++;
    pool->lanes[id].idle++;
    pool->threads++;
    pool->refs++;
    return 0;
}

/* Locked. Threads for what waits. Where none can be started, the next to end its call serves. */
static int lane_serve(struct pool *pool, enum lane_id id)
{
    struct lane *lane = &pool->lanes[id];
    unsigned waiting = 0;
    int rc = 0;
    for (const struct task *t = lane->queued.head; t != NULL && waiting < lane->wanted; t = t->next)
        waiting++;
    while (rc == 0 && lane->idle < waiting && lane->threads - lane->abandoned < lane->wanted &&
           lane->threads < lane->wanted + pool->abandoned_max)
        rc = worker_start(pool, id);
    pthread_cond_signal(&lane->work);
    return rc;
}

/* Locked. */
static void task_queue(struct pool *pool, enum lane_id id, struct task *t)
{
    struct err err;
    tasks_push(&pool->lanes[id].queued, t);
    int rc = lane_serve(pool, id);
    if (pool->lanes[id].threads > 0)
        return;
    err_set(&err, ERR_UNAVAILABLE, "%s was not started: cannot create a thread: %s",
            kind_name(t->job.kind), strerror(rc));
    tasks_remove(&pool->lanes[id].queued, t);
    pool_deliver_error(pool, t, &err);
    task_free(t);
}

/* ---- the loop's side ---- */

static msec loop_now(const struct jobs *jobs)
{
    return (msec)uv_now(jobs->loop) + 1; /* never 0, which means none */
}

/* Locked. When the next deadline passes, or 0. Gives migrations that have begun since their own. */
static msec next_deadline(struct jobs *jobs)
{
    msec next = 0, now = loop_now(jobs);
    for (int i = 0; i < LANES; i++) {
        struct lane *lane = &jobs->pool->lanes[i];
        for (struct task *t = lane->queued.head; t != NULL; t = t->next)
            if (t->deadline != 0 && (next == 0 || t->deadline < next))
                next = t->deadline;
        for (struct task *t = lane->running.head; t != NULL; t = t->next) {
            if (t->started == 0) {
                t->started = now;
                if (i == LANE_MIGRATE && t->job.move.timeout_ms != 0)
                    t->deadline = now + (msec)t->job.move.timeout_ms;
            }
            if (t->state == TASK_RUNNING && t->deadline != 0 && (next == 0 || t->deadline < next))
                next = t->deadline;
        }
    }
    return next;
}

static void on_timer(uv_timer_t *timer);

static void rearm(struct jobs *jobs)
{
    if (jobs->closing)
        return;
    pthread_mutex_lock(&jobs->pool->lock);
    msec next = next_deadline(jobs);
    pthread_mutex_unlock(&jobs->pool->lock);
    msec wait = next - loop_now(jobs);
    if (next == 0)
        uv_timer_stop(&jobs->timer);
    else
        uv_timer_start(&jobs->timer, on_timer, wait > 0 ? (uint64_t)wait : 0, 0);
}

/* Locked. The task hangs: answer for it, and let another thread serve in its place. */
static void task_abandon(struct pool *pool, enum lane_id id, struct task *t, const struct err *err)
{
    struct lane *lane = &pool->lanes[id];
    t->state = TASK_ABANDONED;
    lane->abandoned++;
    pool_deliver_error(pool, t, err);
    lane_serve(pool, id); /* failing: the hanging one serves again when it comes back */
}

static msec timeout_of(const struct jobs *jobs, enum lane_id id)
{
    if (id == LANE_START || id == LANE_SHUTDOWN)
        return START_TIMEOUT;
    return id == LANE_MANAGER ? MANAGER_TIMEOUT : jobs->conf.query_timeout;
}

/* Locked. True when a running query hung. */
static bool expire_queries(struct jobs *jobs, enum lane_id id, msec now)
{
    struct lane *lane = &jobs->pool->lanes[id];
    const char *whom = id == LANE_MANAGER ? "manager" : "hypervisor";
    struct err err;
    bool hung = false;
    for (struct task *t = lane->queued.head, *next; t != NULL; t = next) {
        next = t->next;
        if (t->deadline > now)
            continue;
        err_set(&err, ERR_TIMEOUT,
                "%s timed out after it waited %lld ms behind hung calls to the %s",
                kind_name(t->job.kind), (long long)timeout_of(jobs, id), whom);
        tasks_remove(&lane->queued, t);
        pool_deliver_error(jobs->pool, t, &err);
        task_free(t);
    }
    for (struct task *t = lane->running.head; t != NULL; t = t->next) {
        if (t->state != TASK_RUNNING || t->deadline > now)
            continue;
        err_set(&err, ERR_TIMEOUT, "%s took longer than %lld ms: the %s is not responding",
                kind_name(t->job.kind), (long long)timeout_of(jobs, id), whom);
        task_abandon(jobs->pool, id, t, &err);
        hung = true;
    }
    return hung;
}

/* Locked. */
static void queue_abort(struct jobs *jobs, const struct task *t, msec now)
{
    struct task *abort_task = xcalloc(1, sizeof *abort_task);
    abort_task->job = (struct hv_job){.kind = HV_ABORT, .move = t->job.move};
    abort_task->internal = true;
    abort_task->deadline = now + jobs->conf.query_timeout;
    task_queue(jobs->pool, LANE_QUERY, abort_task);
}

/* Locked. */
static void expire_migrations(struct jobs *jobs, msec now)
{
    struct lane *lane = &jobs->pool->lanes[LANE_MIGRATE];
    struct err err;
    for (struct task *t = lane->running.head; t != NULL; t = t->next) {
        if (t->state != TASK_RUNNING || t->deadline == 0 || t->deadline > now)
            continue;
        if (!t->aborted) {
            t->aborted = true;
            t->deadline = now + jobs->conf.abort_grace;
            queue_abort(jobs, t, now);
            continue;
        }
        err_set(&err, ERR_UNKNOWN,
                "the migration of %s did not finish within %u ms and could not be aborted",
                t->job.move.vm, t->job.move.timeout_ms);
        task_abandon(jobs->pool, LANE_MIGRATE, t, &err);
    }
}

static void finish_close(struct jobs *jobs);

static void on_timer(uv_timer_t *timer)
{
    struct jobs *jobs = timer->data;
    if (jobs->closing) {
        finish_close(jobs);
        return;
    }
    msec now = loop_now(jobs);
    pthread_mutex_lock(&jobs->pool->lock);
    bool hung = expire_queries(jobs, LANE_QUERY, now);
    hung |= expire_queries(jobs, LANE_OBSERVE, now);
    expire_queries(jobs, LANE_SHUTDOWN, now);
    expire_queries(jobs, LANE_MANAGER, now);
    expire_queries(jobs, LANE_START, now);
    expire_migrations(jobs, now);
    pthread_mutex_unlock(&jobs->pool->lock);
    if (hung && jobs->pool->hv->ops->reset != NULL)
        jobs->pool->hv->ops->reset(jobs->pool->hv);
    rearm(jobs);
}

static void on_async(uv_async_t *async)
{
    struct jobs *jobs = async->data;
    struct pool *pool = jobs->pool;
    pthread_mutex_lock(&pool->lock);
    struct tasks done = pool->done;
    pool->done = (struct tasks){0};
    bool changed = pool->changed, hv_closed = pool->hv_closed;
    pool->changed = false;
    pthread_mutex_unlock(&pool->lock);
    if (changed && !jobs->closing && jobs->conf.changed != NULL)
        jobs->conf.changed(jobs->conf.arg);
    while (done.head != NULL && !jobs->closing) {
        struct task *t = done.head;
        tasks_remove(&done, t);
        struct hv_result result = t->result;
        t->result = (struct hv_result){0};
        task_free(t);
        jobs->conf.done(jobs->conf.arg, &result);
    }
    tasks_clear(&done);
    if (jobs->closing && hv_closed)
        finish_close(jobs);
    rearm(jobs);
}

static struct pool *pool_new(struct hypervisor *hv, const struct jobs_conf *conf)
{
    struct pool *pool = xcalloc(1, sizeof *pool);
    pthread_mutex_init(&pool->lock, NULL);
    pool->hv = hv;
    pool->open = true;
    pool->refs = 1;
    pool->abandoned_max = conf->abandoned_max;
    pool->lanes[LANE_QUERY].wanted = conf->query_threads;
    pool->lanes[LANE_MIGRATE].wanted = conf->migrate_threads;
    pool->lanes[LANE_OBSERVE].wanted = OBSERVE_THREADS;
    pool->lanes[LANE_SHUTDOWN].wanted = PARKING_SHUTDOWNS_MAX;
    pool->lanes[LANE_START].wanted = START_THREADS;
    pool->lanes[LANE_MANAGER].wanted = hv->manager != NULL ? MANAGER_THREADS : 0;
    pool->lanes[LANE_FENCE].wanted = FENCE_THREADS;
    pool->lanes[LANE_REACH].wanted = REACH_THREADS;
    for (int i = 0; i < LANES; i++)
        pthread_cond_init(&pool->lanes[i].work, NULL);
    return pool;
}

static void set_defaults(struct jobs_conf *conf)
{
    conf->query_threads = conf->query_threads != 0 ? conf->query_threads : QUERY_THREADS;
    conf->migrate_threads = conf->migrate_threads != 0 ? conf->migrate_threads : MIGRATE_THREADS;
    conf->abandoned_max = conf->abandoned_max != 0 ? conf->abandoned_max : ABANDONED_MAX;
    conf->query_timeout = conf->query_timeout != 0 ? conf->query_timeout : QUERY_TIMEOUT;
    conf->abort_grace = conf->abort_grace != 0 ? conf->abort_grace : ABORT_GRACE;
}

int jobs_open(uv_loop_t *loop, struct hypervisor *hv, const struct jobs_conf *conf,
              struct jobs **ret, struct err *err)
{
    struct jobs *jobs = xcalloc(1, sizeof *jobs);
    jobs->conf = *conf;
    set_defaults(&jobs->conf);
    jobs->loop = loop;
    jobs->pool = pool_new(hv, &jobs->conf);
    pthread_mutex_lock(&jobs->pool->lock);
    int rc = worker_start(jobs->pool, LANE_QUERY); /* this thread stays; others start on demand */
    pthread_mutex_unlock(&jobs->pool->lock);
    if (rc != 0) {
        hypervisor_close(hv);
        pool_unref(jobs->pool);
        free(jobs);
        return err_set(err, ERR_LIMIT, "cannot start the threads for hypervisor calls: %s",
                       strerror(rc));
    }
    uv_async_init(loop, &jobs->async, on_async);
    uv_timer_init(loop, &jobs->timer);
    jobs->async.data = jobs->timer.data = jobs;
    pthread_mutex_lock(&jobs->pool->lock);
    jobs->pool->async = &jobs->async;
    pthread_mutex_unlock(&jobs->pool->lock);
    hv->ops->watch(hv, on_changed, jobs->pool);
    *ret = jobs;
    return 0;
}

/* Locked. A migration that still waits is not begun. */
static void drop_queued(struct pool *pool, struct lane *lane, struct task *t)
{
    struct err err;
    err_set(&err, ERR_CANCELLED, "the migration of %s was cancelled before it started",
            t->job.move.vm);
    tasks_remove(&lane->queued, t);
    pool_deliver_error(pool, t, &err);
    task_free(t);
}

unsigned jobs_abort_moves(struct jobs *jobs, bool (*which)(void *arg, const struct hv_move *move),
                          void *arg)
{
    struct lane *lane = &jobs->pool->lanes[LANE_MIGRATE];
    unsigned n = 0;
    uv_update_time(jobs->loop);
    pthread_mutex_lock(&jobs->pool->lock);
    for (struct task *t = lane->queued.head, *next; t != NULL; t = next) {
        next = t->next;
        if (t->job.kind != HV_MIGRATE || !which(arg, &t->job.move))
            continue;
        drop_queued(jobs->pool, lane, t);
        n++;
    }
    for (struct task *t = lane->running.head; t != NULL; t = t->next) {
        if (t->job.kind != HV_MIGRATE || t->state != TASK_RUNNING || !which(arg, &t->job.move))
            continue;
        queue_abort(jobs, t, loop_now(jobs));
        n++;
    }
    pthread_mutex_unlock(&jobs->pool->lock);
    rearm(jobs);
    return n;
}

/* Locked. Takes the migration of this VM that still waits out of the queue; false when none does.
 */
static bool cancel_queued(struct pool *pool, const struct hv_job *abort_job)
{
    struct lane *lane = &pool->lanes[LANE_MIGRATE];
    for (struct task *t = lane->queued.head; t != NULL; t = t->next) {
        if (t->job.kind != HV_MIGRATE || strcmp(t->job.move.uuid, abort_job->move.uuid) != 0)
            continue;
        drop_queued(pool, lane, t);
        return true;
    }
    return false;
}

/* Locked. The core enforces its own limit on a job whose progress it polls. */
static void renew_timeout(struct jobs *jobs, const char *uuid)
{
    for (struct task *t = jobs->pool->lanes[LANE_MIGRATE].running.head; t != NULL; t = t->next)
        if ((t->job.kind == HV_MIGRATE || t->job.kind == HV_SUSPEND) && t->deadline != 0 &&
            !t->aborted && strcmp(t->job.move.uuid, uuid) == 0)
            t->deadline = loop_now(jobs) + (msec)t->job.move.timeout_ms;
}

static bool polls_vm(const struct hv_job *job)
{
    return job->kind == HV_LOOK || job->kind == HV_PROGRESS;
}

/* Locked. Returns true if the job polls a VM for which several earlier polls still hang. */
static bool would_hang(const struct pool *pool, const struct hv_job *job)
{
    unsigned hung = 0;
    for (const struct task *t = pool->lanes[LANE_QUERY].running.head; t != NULL; t = t->next)
        hung += t->state == TASK_ABANDONED && polls_vm(&t->job) &&
                strcmp(t->job.move.uuid, job->move.uuid) == 0;
    return polls_vm(job) && hung >= HUNG_QUERIES_PER_VM;
}

void jobs_submit(struct jobs *jobs, struct hv_job *job)
{
    REQUIRE(!jobs->closing);
    struct pool *pool = jobs->pool;
    struct task *t = xcalloc(1, sizeof *t);
    t->job = hv_job_take(job);
    uv_update_time(jobs->loop);
    bool takes_long = t->job.kind == HV_MIGRATE || t->job.kind == HV_SUSPEND ||
                      t->job.kind == HV_TRANSFER || t->job.kind == HV_STANDBY ||
                      t->job.kind == HV_WAKE;
    enum lane_id id = takes_long                  ? LANE_MIGRATE
                      : t->job.kind == HV_MANAGER ? LANE_MANAGER
                                                  : LANE_QUERY;
    if (t->job.kind == HV_START || t->job.kind == HV_FORGET ||
        (t->job.kind == HV_DISK_TIDY && t->job.move.released != 0))
        id = LANE_START;
    /* Deleting takes long, but an earlier proof must not queue behind the migration that waits for
     * it. */
    if (t->job.kind == HV_TAKE_PROOF && t->job.proof->stage == SKEIN__COPY_STAGE__COPY_ARRIVED)
        id = LANE_MIGRATE;
    if (t->job.kind == HV_OBSERVE)
        id = LANE_OBSERVE;
    if (t->job.kind == HV_SHUTDOWN)
        id = LANE_SHUTDOWN;
    if (t->job.kind == HV_REACH)
        id = LANE_REACH;
    if (t->job.kind == HV_FENCE && t->job.fence->op != FENCE_OP_LIST)
        id = LANE_FENCE; /* the driver has its own timeouts */
    else if (id != LANE_MIGRATE)
        t->deadline = loop_now(jobs) + timeout_of(jobs, id);
    pthread_mutex_lock(&pool->lock);
    if (t->job.kind == HV_PROGRESS)
        renew_timeout(jobs, t->job.move.uuid);
    if (t->job.kind == HV_ABORT && cancel_queued(pool, &t->job)) {
        t->result = (struct hv_result){.job = t->job.id, .kind = HV_ABORT};
        pool_deliver(pool, t);
    } else if (would_hang(pool, &t->job)) {
        t->result = (struct hv_result){.job = t->job.id, .kind = t->job.kind};
        err_set(&t->result.err, ERR_TIMEOUT,
                "%s was not started: the hypervisor has not answered earlier queries of this VM",
                kind_name(t->job.kind));
        pool_deliver(pool, t);
    } else {
        task_queue(pool, id, t);
    }
    pthread_mutex_unlock(&pool->lock);
    rearm(jobs);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct jobs *jobs = handle->data;
    if (--jobs->handles > 0)
        return;
    pool_unref(jobs->pool);
    void (*closed)(void *) = jobs->closed;
    void *arg = jobs->closed_arg;
    free(jobs);
    if (closed != NULL)
        closed(arg);
}

static void finish_close(struct jobs *jobs)
{
    if (jobs->stopped)
        return;
    jobs->stopped = true;
    pthread_mutex_lock(&jobs->pool->lock);
    jobs->pool->async = NULL;
    pthread_mutex_unlock(&jobs->pool->lock);
    jobs->handles = 2;
    uv_close((uv_handle_t *)&jobs->async, on_handle_closed);
    uv_close((uv_handle_t *)&jobs->timer, on_handle_closed);
}

void jobs_close(struct jobs *jobs, void (*closed)(void *arg), void *arg)
{
    struct pool *pool = jobs->pool;
    jobs->closing = true;
    jobs->closed = closed;
    jobs->closed_arg = arg;
    pool->hv->ops->watch(pool->hv, NULL, NULL);
    pthread_mutex_lock(&pool->lock);
    pool->open = false;
    for (int i = 0; i < LANES; i++) {
        tasks_clear(&pool->lanes[i].queued);
        pthread_cond_broadcast(&pool->lanes[i].work);
    }
    pthread_mutex_unlock(&pool->lock);
    uv_timer_start(&jobs->timer, on_timer, CLOSE_PATIENCE, 0);
}

struct jobs_load jobs_load(const struct jobs *jobs)
{
    struct jobs_load load = {0};
    pthread_mutex_lock(&jobs->pool->lock);
    for (int i = 0; i < LANES; i++) {
        const struct lane *lane = &jobs->pool->lanes[i];
        for (const struct task *t = lane->queued.head; t != NULL; t = t->next)
            load.queued++;
        for (const struct task *t = lane->running.head; t != NULL; t = t->next)
            load.running += t->state == TASK_RUNNING;
        load.abandoned += lane->abandoned;
    }
    pthread_mutex_unlock(&jobs->pool->lock);
    return load;
}
