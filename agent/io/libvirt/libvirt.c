/* libvirt/libvirt.c - the connection, its events, its errors. */
#include "agent/io/libvirt/libvirt.h"

#include <stdio.h>

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/migration/handover.h"
#include "agent/io/libvirt/observe/observer.h"
#include "agent/io/libvirt/storage/disks_proof.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/vm/definition.h"
#include "proto/base/clock.h"
#include "proto/base/format.h"
#include "proto/base/log.h"

#define KEEPALIVE_INTERVAL 2 /* seconds; of a silent libvirtd we know after 2 * (3 + 1) */
#define KEEPALIVE_COUNT 3
#define OPEN_PATIENCE 3000 /* how long a call waits for another one's attempt to connect */
#define BACKOFF_MIN 250
#define BACKOFF_MAX 10000

/* ---- errors ---- */

static enum err_code code_of(int code)
{
    static const struct {
        int libvirt;
        enum err_code code;
    } codes[] = {
        {VIR_ERR_NO_DOMAIN, ERR_NOT_FOUND},
        {VIR_ERR_OPERATION_ABORTED, ERR_CANCELLED},
        {VIR_ERR_OPERATION_TIMEOUT, ERR_TIMEOUT},
        {VIR_ERR_CPU_INCOMPATIBLE, ERR_INCOMPATIBLE},
        {VIR_ERR_MIGRATE_UNSAFE, ERR_INCOMPATIBLE},
        {VIR_ERR_CONFIG_UNSUPPORTED, ERR_INCOMPATIBLE},
        {VIR_ERR_NO_SUPPORT, ERR_UNSUPPORTED},
        {VIR_ERR_OPERATION_UNSUPPORTED, ERR_UNSUPPORTED},
        {VIR_ERR_ARGUMENT_UNSUPPORTED, ERR_UNSUPPORTED},
        {VIR_ERR_AUTH_FAILED, ERR_DENIED},
        {VIR_ERR_AUTH_CANCELLED, ERR_DENIED},
        {VIR_ERR_AUTH_UNAVAILABLE, ERR_DENIED},
        {VIR_ERR_ACCESS_DENIED, ERR_DENIED},
        {VIR_ERR_OPERATION_DENIED, ERR_DENIED},
        {VIR_ERR_NO_MEMORY, ERR_NO_MEMORY},
        {VIR_ERR_GNUTLS_ERROR, ERR_TLS},
        {VIR_ERR_RPC, ERR_UNAVAILABLE},
        {VIR_ERR_NO_CONNECT, ERR_UNAVAILABLE},
        {VIR_ERR_INVALID_CONN, ERR_UNAVAILABLE},
        {VIR_ERR_RESOURCE_BUSY, ERR_CONFLICT},
        {VIR_ERR_OPERATION_INVALID, ERR_CONFLICT},
        {VIR_ERR_DOM_EXIST, ERR_EXISTS},
    };

    for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
        if (codes[i].libvirt == code)
            return codes[i].code;
    return ERR_HYPERVISOR;
}

int libvirt_error(struct err *err, const char *fmt, ...)
{
    char doing[256];
    const virError *e = virGetLastError();
    FORMAT_ARGS(doing, sizeof doing, fmt);
    if (e == NULL || e->code == VIR_ERR_OK)
        return err_set(err, ERR_HYPERVISOR, "%s: libvirt failed without an error message", doing);
    const char *cause = cause_of_hypervisor_text(e->message);
    /* libvirt also reports a connection that breaks during the TLS handshake as a failed login. */
    bool has_lost_peer = e->code == VIR_ERR_AUTH_FAILED && strcmp(cause, CAUSE_CONNECTION) == 0;
    return err_set_cause(err, has_lost_peer ? ERR_UNAVAILABLE : code_of(e->code), cause,
                         "%s: %s (libvirt error %d)", doing,
                         e->message != NULL ? e->message : "no message", e->code);
}

/* virtqemud keeps one connection to each other modular daemon for each client, and does not
 * reconnect after that daemon restarts. The client sees an RPC error on a live connection. */
static _Thread_local bool rpc_failed;

static void keep_quiet(void *arg _unused_,
                       virErrorPtr error) /* each failing call reports its own */
{
    rpc_failed = rpc_failed || error->domain == VIR_FROM_RPC;
}

/* ---- libvirt's event loop ---- */

static void *event_main(void *arg _unused_)
{
    for (;;)
        if (virEventRunDefaultImpl() < 0)
            nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    return NULL;
}

static void event_start(void)
{
    pthread_t thread;
    virSetErrorFunc(NULL, keep_quiet);
    if (virInitialize() < 0 || virEventRegisterDefaultImpl() < 0)
        log_fatal("libvirt cannot be initialized");
    if (pthread_create(&thread, NULL, event_main, NULL) != 0)
        log_fatal("cannot start libvirt's event thread");
    pthread_detach(thread);
}

/* ---- lifetime ---- */

void libvirt_unref(void *arg)
{
    struct libvirt *lv = arg;
    pthread_mutex_lock(&lv->lock);
    bool last = --lv->refs == 0;
    pthread_mutex_unlock(&lv->lock);
    if (!last)
        return;
    sensors_close(lv->sensors);
    observer_free(lv->observer);
    pthread_cond_destroy(&lv->cond);
    pthread_mutex_destroy(&lv->lock);
    free(lv->uri);
    free(lv->peer_uri);
    free(lv->far_mounts);
    free(lv->state_dir);
    free(lv->migration_ip);
    free(lv);
}

void libvirt_ref(struct libvirt *lv)
{
    pthread_mutex_lock(&lv->lock);
    lv->refs++;
    pthread_mutex_unlock(&lv->lock);
}

/* The hook only posts, so it may run under the lock; that is what lets watch() promise that none
 * runs after it. */
void libvirt_request_observation(struct libvirt *lv)
{
    pthread_mutex_lock(&lv->lock);
    if (lv->changed != NULL)
        lv->changed(lv->changed_arg);
    pthread_mutex_unlock(&lv->lock);
}

static void lv_watch(struct hypervisor *hv, hypervisor_changed changed, void *arg)
{
    struct libvirt *lv = (struct libvirt *)hv;
    pthread_mutex_lock(&lv->lock);
    lv->changed = changed;
    lv->changed_arg = arg;
    pthread_mutex_unlock(&lv->lock);
}

static void lv_reset(struct hypervisor *hv)
{
    struct libvirt *lv = (struct libvirt *)hv;
    pthread_mutex_lock(&lv->lock);
    lv->generation++;
    pthread_mutex_unlock(&lv->lock);
}

bool libvirt_is_local(const struct libvirt *lv)
{
    return lv->far_mounts == NULL && strstr(lv->uri, ":///") != NULL &&
           strncmp(lv->uri, "test:", 5) != 0;
}

/* ---- events ---- */

static void domain_news(struct libvirt *lv, virDomainPtr dom, enum libvirt_event kind)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    if (virDomainGetUUIDString(dom, uuid) == 0)
        libvirt_note_event(lv, uuid, kind);
    libvirt_request_observation(lv);
}

/* Of a migration that leaves, whoever began it. */
static void on_iteration(virConnectPtr conn _unused_, virDomainPtr dom, int iteration, void *arg)
{
    if (iteration == 1)
        domain_news(arg, dom, LIBVIRT_EVENT_LEAVES);
}

static void note_pause(struct libvirt *lv, virDomainPtr dom)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    if (virDomainGetUUIDString(dom, uuid) < 0)
        return;
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m = lv->moves; m != NULL; m = m->next)
        if (strcmp(m->uuid, uuid) == 0)
            m->paused_at = clock_mono();
    pthread_mutex_unlock(&lv->lock);
}

static enum libvirt_event classify_lifecycle(int event, int detail)
{
    switch (event) {
    case VIR_DOMAIN_EVENT_STARTED:
        return LIBVIRT_EVENT_STARTED;
    case VIR_DOMAIN_EVENT_SHUTDOWN:
        if (detail == VIR_DOMAIN_EVENT_SHUTDOWN_HOST)
            return LIBVIRT_EVENT_TERMINATED;
        return LIBVIRT_EVENT_CHANGED;
    case VIR_DOMAIN_EVENT_RESUMED:
    case VIR_DOMAIN_EVENT_STOPPED:
    case VIR_DOMAIN_EVENT_UNDEFINED:
        return LIBVIRT_EVENT_SETTLED;
    case VIR_DOMAIN_EVENT_SUSPENDED:
        if (detail == VIR_DOMAIN_EVENT_SUSPENDED_MIGRATED)
            return LIBVIRT_EVENT_SWITCHES_OVER;
        return LIBVIRT_EVENT_CHANGED;
    default:
        return LIBVIRT_EVENT_CHANGED;
    }
}

static void note_stop(struct libvirt *lv, virDomainPtr dom, int event, int detail)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    bool is_stopped =
        event == VIR_DOMAIN_EVENT_STOPPED && (detail == VIR_DOMAIN_EVENT_STOPPED_SHUTDOWN ||
                                              detail == VIR_DOMAIN_EVENT_STOPPED_DESTROYED);
    if (virDomainGetUUIDString(dom, uuid) == 0)
        observer_note_stop(lv->observer, uuid, is_stopped);
}

static int on_lifecycle(virConnectPtr conn _unused_, virDomainPtr dom, int event, int detail,
                        void *arg)
{
    if (event == VIR_DOMAIN_EVENT_SUSPENDED && detail == VIR_DOMAIN_EVENT_SUSPENDED_MIGRATED)
        note_pause(arg, dom);
    if (event == VIR_DOMAIN_EVENT_STARTED || event == VIR_DOMAIN_EVENT_STOPPED)
        note_stop(arg, dom, event, detail);
    domain_news(arg, dom, classify_lifecycle(event, detail));
    return 0;
}

static void on_metadata(virConnectPtr conn _unused_, virDomainPtr dom, int type _unused_,
                        const char *uri _unused_, void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

static void on_device(virConnectPtr conn _unused_, virDomainPtr dom, const char *device _unused_,
                      void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

static void on_block_job(virConnectPtr conn _unused_, virDomainPtr dom, const char *disk _unused_,
                         int type _unused_, int status _unused_, void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

static void on_disk(virConnectPtr conn _unused_, virDomainPtr dom, const char *before _unused_,
                    const char *after _unused_, const char *device _unused_, int reason _unused_,
                    void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

/* The only sign that a medium is put in or ejected. */
static void on_tray(virConnectPtr conn _unused_, virDomainPtr dom, const char *device _unused_,
                    int reason _unused_, void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

/* It was pinned anew. */
static void on_tunable(virConnectPtr conn _unused_, virDomainPtr dom,
                       virTypedParameterPtr params _unused_, int n _unused_, void *arg)
{
    domain_news(arg, dom, LIBVIRT_EVENT_CHANGED);
}

static void on_job_completed(virConnectPtr conn _unused_, virDomainPtr dom,
                             virTypedParameterPtr params, int n, void *arg)
{
    struct libvirt *lv = arg;
    char uuid[VIR_UUID_STRING_BUFLEN];
    unsigned long long downtime = 0, bytes = 0, disk_bytes = 0, elapsed = 0;
    if (virDomainGetUUIDString(dom, uuid) < 0)
        return;
    virTypedParamsGetULLong(params, n, VIR_DOMAIN_JOB_DOWNTIME, &downtime);
    virTypedParamsGetULLong(params, n, VIR_DOMAIN_JOB_DATA_PROCESSED, &bytes);
    virTypedParamsGetULLong(params, n, VIR_DOMAIN_JOB_DISK_PROCESSED, &disk_bytes);
    virTypedParamsGetULLong(params, n, VIR_DOMAIN_JOB_TIME_ELAPSED, &elapsed);
    pthread_mutex_lock(&lv->lock);
    for (struct libvirt_move *m = lv->moves; m != NULL; m = m->next) {
        if (strcmp(m->uuid, uuid) != 0)
            continue;
        m->completed = true;
        m->stats.downtime_ms = (uint32_t)MIN(downtime, UINT32_MAX);
        m->stats.transferred_mib = (bytes + (1 << 19)) >> 20; /* to the nearest MiB */
        m->disk_mib = MIN(disk_bytes, bytes) >> 20;
        m->stats.elapsed_ms = elapsed;
    }
    pthread_cond_broadcast(&lv->cond);
    pthread_mutex_unlock(&lv->lock);
}

static void on_closed(virConnectPtr conn _unused_, int reason _unused_, void *arg)
{
    struct libvirt *lv = arg;
    pthread_mutex_lock(&lv->lock);
    lv->generation++; /* the others have lost the same libvirtd; the next call connects anew */
    pthread_mutex_unlock(&lv->lock);
    libvirt_request_observation(lv);
}

/* ---- the connection ---- */

static void events_register(struct libvirt *lv, virConnectPtr conn, int ids[LIBVIRT_EVENTS])
{
    static const struct {
        int id;
        virConnectDomainEventGenericCallback callback;
    } events[] = {
        {VIR_DOMAIN_EVENT_ID_LIFECYCLE, VIR_DOMAIN_EVENT_CALLBACK(on_lifecycle)},
        {VIR_DOMAIN_EVENT_ID_METADATA_CHANGE, VIR_DOMAIN_EVENT_CALLBACK(on_metadata)},
        {VIR_DOMAIN_EVENT_ID_DEVICE_ADDED, VIR_DOMAIN_EVENT_CALLBACK(on_device)},
        {VIR_DOMAIN_EVENT_ID_DEVICE_REMOVED, VIR_DOMAIN_EVENT_CALLBACK(on_device)},
        {VIR_DOMAIN_EVENT_ID_BLOCK_JOB_2, VIR_DOMAIN_EVENT_CALLBACK(on_block_job)},
        {VIR_DOMAIN_EVENT_ID_DISK_CHANGE, VIR_DOMAIN_EVENT_CALLBACK(on_disk)},
        {VIR_DOMAIN_EVENT_ID_TRAY_CHANGE, VIR_DOMAIN_EVENT_CALLBACK(on_tray)},
        {VIR_DOMAIN_EVENT_ID_TUNABLE, VIR_DOMAIN_EVENT_CALLBACK(on_tunable)},
        {VIR_DOMAIN_EVENT_ID_MIGRATION_ITERATION, VIR_DOMAIN_EVENT_CALLBACK(on_iteration)},
        {VIR_DOMAIN_EVENT_ID_JOB_COMPLETED, VIR_DOMAIN_EVENT_CALLBACK(on_job_completed)},
    };

    for (size_t i = 0; i < LIBVIRT_EVENTS; i++)
        ids[i] = -1;
    for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
        libvirt_ref(lv);
        ids[i] = virConnectDomainEventRegisterAny(conn, NULL, events[i].id, events[i].callback, lv,
                                                  libvirt_unref);
        if (ids[i] < 0) /* some drivers lack some; polling sees the change later */
            libvirt_unref(lv);
    }
    /* Without a reference: some drivers accept it and never free it. None runs any more once it is
     * unregistered. */
    virConnectRegisterCloseCallback(conn, on_closed, lv, NULL);
}

static void events_drop(virConnectPtr conn, const int ids[LIBVIRT_EVENTS])
{
    if (conn == NULL)
        return;
    for (size_t i = 0; i < LIBVIRT_EVENTS; i++)
        if (ids[i] >= 0)
            virConnectDomainEventDeregisterAny(conn, ids[i]);
    virConnectUnregisterCloseCallback(conn, on_closed);
    virConnectClose(conn);
}

static int refuse_prompt(_unused_ virConnectCredentialPtr credentials, _unused_ unsigned n,
                         _unused_ void *opaque)
{
    return -1;
}

/* oVirt hosts require SASL. libvirt reads the name and password from its auth.conf, but offers
 * password mechanisms only if the caller declares those credential types. */
static virConnectPtr open_read_write(const char *uri)
{
    static int types[] = {VIR_CRED_AUTHNAME, VIR_CRED_PASSPHRASE};
    static virConnectAuth auth = {types, ARRAY_SIZE(types), refuse_prompt, NULL};
    return virConnectOpenAuth(uri, &auth, 0);
}

virConnectPtr libvirt_connect(const char *uri, bool read_only, struct err *err)
{
    virConnectPtr conn = read_only ? virConnectOpenReadOnly(uri) : open_read_write(uri);
    if (conn != NULL)
        return conn;
    libvirt_error(err, "connecting to %s", uri);
    if (err->code == ERR_HYPERVISOR || err->code == ERR_UNSUPPORTED)
        err->code = ERR_UNAVAILABLE; /* it is not there: mostly a plain system error */
    return NULL;
}

/* Only the thread that opens comes here, with nothing locked. */
static int events_connect(struct libvirt *lv, struct err *err)
{
    int ids[LIBVIRT_EVENTS], old_ids[LIBVIRT_EVENTS];
    if (lv->far_mounts != NULL) /* it is looked at once */
        return 0;
    pthread_mutex_lock(&lv->lock);
    bool good = lv->events != NULL && virConnectIsAlive(lv->events) == 1;
    pthread_mutex_unlock(&lv->lock);
    if (good)
        return 0;
    virConnectPtr conn = libvirt_connect(lv->uri, false, err);
    if (conn == NULL)
        return -(int)err->code;
    events_register(lv, conn, ids);
    virConnectSetKeepAlive(conn, KEEPALIVE_INTERVAL, KEEPALIVE_COUNT);
    libvirt_note_event(lv, NULL, LIBVIRT_EVENT_CHANGED);
    pthread_mutex_lock(&lv->lock);
    virConnectPtr old = lv->events;
    memcpy(old_ids, lv->event_ids, sizeof old_ids);
    lv->events = conn;
    memcpy(lv->event_ids, ids, sizeof ids);
    pthread_mutex_unlock(&lv->lock);
    events_drop(old, old_ids);
    return 0;
}

/* Locked on entry and exit. */
static int call_connect(struct libvirt *lv, struct libvirt_call *ret, struct err *err)
{
    lv->opening = true;
    ret->generation = lv->generation;
    pthread_mutex_unlock(&lv->lock);
    int rc = events_connect(lv, err);
    if (rc == 0) {
        ret->conn = libvirt_connect(lv->uri, lv->far_mounts != NULL, err);
        rc = ret->conn != NULL ? 0 : -(int)err->code;
    }
    pthread_mutex_lock(&lv->lock);
    lv->opening = false;
    if (rc == 0) {
        lv->failures = 0;
    } else {
        msec pause = (msec)BACKOFF_MIN << MIN(lv->failures, 6u);
        lv->failures++;
        lv->retry_at = clock_mono() + MIN(pause, (msec)BACKOFF_MAX);
        lv->last_open = *err;
    }
    pthread_cond_broadcast(&lv->cond);
    return rc;
}

static bool idle_is_good(const struct libvirt *lv, size_t i)
{
    return lv->idle_generation[i] == lv->generation && virConnectIsAlive(lv->idle[i]) == 1;
}

/* Locked. */
static virConnectPtr idle_take(struct libvirt *lv)
{
    for (size_t i = 0; i < LIBVIRT_IDLE; i++)
        if (lv->idle[i] != NULL && idle_is_good(lv, i))
            return TAKE_PTR(lv->idle[i]);
    return NULL;
}

/* Closes those that are not to be used again; only when libvirtd just answered, as closing asks it.
 */
static void idle_clean(struct libvirt *lv)
{
    for (size_t i = 0; i < LIBVIRT_IDLE; i++) {
        virConnectPtr conn = NULL;
        pthread_mutex_lock(&lv->lock);
        if (lv->idle[i] != NULL && !idle_is_good(lv, i))
            conn = TAKE_PTR(lv->idle[i]);
        pthread_mutex_unlock(&lv->lock);
        if (conn != NULL)
            virConnectClose(conn);
    }
}

/* Locked. False when the patience is over. */
static bool wait_until(struct libvirt *lv, msec end)
{
    struct timespec ts = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    return pthread_cond_timedwait(&lv->cond, &lv->lock, &ts) == 0;
}

/* Locked. */
static int call_open(struct libvirt *lv, struct libvirt_call *ret, struct err *err)
{
    msec end = clock_mono() + OPEN_PATIENCE;
    while (lv->opening)
        if (!wait_until(lv, end))
            return err_set(err, ERR_UNAVAILABLE, "libvirt at %s is not responding", lv->uri);
    if (lv->closed)
        return err_set(err, ERR_UNAVAILABLE, "the agent is stopping");
    if (lv->failures > 0 && clock_mono() < lv->retry_at) {
        *err = lv->last_open;
        return -(int)err->code;
    }
    return call_connect(lv, ret, err);
}

int libvirt_begin(struct libvirt *lv, struct libvirt_call *ret, struct err *err)
{
    struct libvirt_call call = {.lv = lv};
    int rc = 0;
    pthread_mutex_lock(&lv->lock);
    call.generation = lv->generation;
    call.conn = idle_take(lv);
    bool fresh = call.conn == NULL;
    if (fresh)
        rc = call_open(lv, &call, err);
    pthread_mutex_unlock(&lv->lock);
    if (rc < 0)
        return rc;
    if (fresh)
        idle_clean(lv);
    *ret = call;
    return 0;
}

int libvirt_begin_domain(struct hypervisor *hv, const char *uuid, struct libvirt_call *ret,
                         struct err *err)
{
    int rc = libvirt_begin((struct libvirt *)hv, ret, err);
    return rc < 0 ? rc : libvirt_domain(ret->conn, uuid, &ret->dom, err);
}

void libvirt_end(struct libvirt_call *call)
{
    if (call->dom != NULL)
        virDomainFree(TAKE_PTR(call->dom));
    struct libvirt *lv = call->lv;
    virConnectPtr conn = TAKE_PTR(call->conn);
    if (conn == NULL)
        return;
    bool good = virConnectIsAlive(conn) == 1;
    bool stale = rpc_failed && libvirt_find_kind("") == LIBVIRT_MODULAR;
    rpc_failed = false;
    pthread_mutex_lock(&lv->lock);
    lv->generation += stale;
    good = good && !lv->closed && call->generation == lv->generation;
    for (size_t i = 0; i < LIBVIRT_IDLE && good && conn != NULL; i++) {
        if (lv->idle[i] != NULL)
            continue;
        lv->idle_generation[i] = call->generation;
        lv->idle[i] = TAKE_PTR(conn);
    }
    pthread_mutex_unlock(&lv->lock);
    if (conn != NULL)
        virConnectClose(conn);
}

/* ---- open, close ---- */

static int lv_open(const struct hypervisor_conf *conf, const char *uri, struct hypervisor **ret,
                   struct err *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const char *peer = conf->peer_uri != NULL ? conf->peer_uri : LIBVIRT_PEER_URI;
    if (strstr(uri, ":/") == NULL)
        return err_set(err, ERR_INVALID, "hypervisor: \"%s\" is not a libvirt URI like \"%s\"", uri,
                       "qemu:///system");
    if (strstr(peer, "HOST") == NULL)
        return err_set(err, ERR_INVALID, "hypervisor: \"%s\" lacks HOST", peer);
    pthread_once(&once, event_start);
    if (conf->state_dir != NULL)
        file_records_open(conf->state_dir);
    if (conf->state_dir != NULL)
        copy_proof_open(conf->state_dir);
    struct libvirt *lv = xcalloc(1, sizeof *lv);
    lv->base.ops = &hypervisor_libvirt_ops;
    lv->uri = xstrdup(uri);
    lv->peer_uri = xstrdup(peer);
    lv->far_mounts = conf->far_mounts != NULL ? xstrdup(conf->far_mounts) : NULL;
    lv->state_dir = conf->state_dir != NULL ? xstrdup(conf->state_dir) : NULL;
    lv->migration_ip = conf->migration_ip != NULL ? xstrdup(conf->migration_ip) : NULL;
    lv->sensors = conf->sensors;
    lv->observer = observer_new(lv);
    lv->refs = 1;
    pthread_mutex_init(&lv->lock, NULL);
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&lv->cond, &attr);
    pthread_condattr_destroy(&attr);
    *ret = &lv->base;
    return 0;
}

static void lv_close(struct hypervisor *hv)
{
    struct libvirt *lv = (struct libvirt *)hv;
    pthread_mutex_lock(&lv->lock);
    virConnectPtr events = TAKE_PTR(lv->events), idle[LIBVIRT_IDLE];
    memcpy(idle, lv->idle, sizeof idle);
    memset(lv->idle, 0, sizeof lv->idle);
    lv->changed = NULL;
    lv->closed = true;
    pthread_mutex_unlock(&lv->lock);
    events_drop(events, lv->event_ids);
    for (size_t i = 0; i < LIBVIRT_IDLE; i++)
        if (idle[i] != NULL)
            virConnectClose(idle[i]);
    libvirt_unref(lv);
}

/* For a VM that has been deleted, only the events tell how its last run ended. */
static int lv_look(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err)
{
    if (libvirt_look(hv, uuid, ret, err) < 0)
        return -(int)err->code;
    if (!ret->present && observer_was_stopped(((struct libvirt *)hv)->observer, uuid))
        snprintf(ret->reason, sizeof ret->reason, "%s", HV_REASON_SHUT_DOWN);
    return 0;
}

const struct hypervisor_ops hypervisor_libvirt_ops = {
    .scheme = "libvirt",
    .open = lv_open,
    .close = lv_close,
    .watch = lv_watch,
    .reset = lv_reset,
    .observe = libvirt_observe,
    .look = lv_look,
    .look_remote = libvirt_look_remote,
    .precheck = libvirt_precheck,
    .examine = libvirt_examine,
    .baseline = libvirt_baseline,
    .definition = libvirt_definition,
    .admit = libvirt_admit,
    .migrate = libvirt_migrate,
    .progress = libvirt_progress,
    .tune = libvirt_tune,
    .postcopy = libvirt_postcopy,
    .abort = libvirt_abort,
    .prepare_copy = libvirt_prepare_copy,
    .delete_copies = kept_space_delete_unwanted,
    .tidy = libvirt_tidy,
    .transfer = libvirt_transfer,
    .prove = libvirt_prove,
    .take_proof = libvirt_take_proof,
    .resume = libvirt_resume,
    .discard = libvirt_discard,
    .handover = libvirt_resume_or_remove_paused_dest_vm,
    .shutdown = libvirt_shutdown,
    .suspend = libvirt_suspend,
    .start = libvirt_start,
    .gate = libvirt_gate,
    .disk = libvirt_disk,
    .autostart = libvirt_autostart,
};
