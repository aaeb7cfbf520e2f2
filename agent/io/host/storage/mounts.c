#include "agent/io/host/storage/mounts.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/statfs.h>
#include <time.h>

#include "agent/io/host/probe.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

#define MOUNTS_MAX 64
#define PROBE_INTERVAL 5000 /* ms between two probes of a healthy mount */
#define HUNG_AFTER 5000     /* ms without a response; a busy NFS server answers well within this */
#define CALL_TIMEOUT 2000   /* ms; a hypervisor job may take 10 s in total */

struct mount {
    char target[256]; /* "": the slot is free */
    msec started;     /* of the latest probe */
    bool probing;     /* a thread uses this slot */
    bool failed;      /* the latest probe returned an error that indicates a lost server */
    bool listed;      /* the latest mount table contains it */
    bool logged;      /* the log says that it hangs */
    bool shared;      /* false for other FUSE mounts, which are probed but not reported */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t finished = PTHREAD_COND_INITIALIZER;
static struct mount table[MOUNTS_MAX];

static bool start_thread(void *(*run)(void *), void *arg)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, arg) != 0)
        return false;
    pthread_detach(thread);
    return true;
}

/* Unlike stat, statfs is never answered from the client's cache. */
static bool server_responds(const char *target)
{
    struct statfs fs;
    return statfs(target, &fs) == 0 || (errno != ESTALE && errno != EIO && errno != ENOTCONN &&
                                        errno != EHOSTDOWN && errno != ETIMEDOUT);
}

/* sshfs and s3fs hang like NFS, although they do not count as shared storage. */
static bool is_unshared_fuse(const struct probe_mount *m)
{
    return !m->shared && (strcmp(m->type, "fuse") == 0 || starts_with(m->type, "fuse."));
}

/* ---- periodic probes; the functions that take a struct mount require the lock ---- */

static void *run_probe(void *arg)
{
    struct mount *m = arg;
    bool responds = server_responds(m->target);
    pthread_mutex_lock(&lock);
    m->probing = false;
    m->failed = !responds;
    pthread_mutex_unlock(&lock);
    return NULL;
}

static bool is_hung(const struct mount *m)
{
    return m->listed && (m->failed || (m->probing && clock_mono() - m->started >= HUNG_AFTER));
}

static struct mount *find_mount(const char *target)
{
    return FIND_BY_TEXT(table, MOUNTS_MAX, target, target);
}

/* Returns NULL if the table is full. */
static struct mount *find_or_add_mount(const char *target)
{
    struct mount *m = find_mount(target);
    if (m == NULL && (m = find_mount("")) != NULL)
        snprintf(m->target, sizeof m->target, "%s", target);
    return m;
}

static void poll_mount(struct mount *m)
{
    if (m->shared && is_hung(m) && !m->logged)
        log_warn("shared mount %s does not respond; migrations that use it will wait", m->target);
    else if (m->listed && !is_hung(m) && m->logged)
        log_info("shared mount %s responds again", m->target);
    m->logged = m->shared && is_hung(m);
    if (m->probing)
        return;
    if (!m->listed) {
        *m = (struct mount){0};
    } else if (m->started == 0 || clock_mono() - m->started >= PROBE_INTERVAL) {
        m->started = clock_mono();
        m->probing = start_thread(run_probe, m);
    }
}

void mounts_poll(const char *mounts)
{
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < MOUNTS_MAX; i++)
        table[i].listed = false;
    for (struct probe_mount entry; probe_mount_next(&mounts, &entry);) {
        struct mount *m = NULL;
        if (entry.shared)
            m = find_or_add_mount(entry.target);
        else if (is_unshared_fuse(&entry))
            m = find_mount(entry.target); /* added once it has hung */
        if (m == NULL)
            continue;
        m->listed = true;
        m->shared = entry.shared;
    }
    for (size_t i = 0; i < MOUNTS_MAX; i++)
        poll_mount(&table[i]);
    pthread_mutex_unlock(&lock);
}

bool mounts_hung(size_t index, char *ret, size_t size)
{
    bool found = false;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < MOUNTS_MAX && !found; i++) {
        found = table[i].shared && is_hung(&table[i]) && index-- == 0;
        if (found)
            snprintf(ret, size, "%s", table[i].target);
    }
    pthread_mutex_unlock(&lock);
    return found;
}

/* ---- single calls ---- */

/* Freed by the caller, or by the thread if the caller has abandoned it. */
struct pending_call {
    void (*call)(void *data);
    bool done, abandoned;
    max_align_t data[];
};

static void *run_call(void *arg)
{
    struct pending_call *p = arg;
    p->call(p->data);
    pthread_mutex_lock(&lock);
    bool abandoned = p->abandoned;
    p->done = true;
    pthread_cond_broadcast(&finished);
    pthread_mutex_unlock(&lock);
    if (abandoned)
        free(p);
    return NULL;
}

static bool find_shared(const char *mounts, const char *path, struct probe_mount *ret)
{
    _cleanup_(freep) char *real = probe_follow(mounts, path);
    return probe_mount_of(mounts, real, ret) && ret->shared;
}

static bool call_shared(const char *target, void (*call)(void *data), void *data, size_t size)
{
    struct timespec until;
    struct pending_call *p = xcalloc(1, sizeof *p + size);
    p->call = call;
    memcpy(p->data, data, size);
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += CALL_TIMEOUT / 1000;
    pthread_mutex_lock(&lock);
    const struct mount *m = find_mount(target);
    bool started = (m == NULL || !is_hung(m)) && start_thread(run_call, p);
    while (started && !p->done &&
           pthread_cond_clockwait(&finished, &lock, CLOCK_MONOTONIC, &until) == 0)
        ;
    bool done = p->done;
    p->abandoned = !done;
    pthread_mutex_unlock(&lock);
    if (done)
        memcpy(data, p->data, size);
    if (done || !started)
        free(p);
    return done; /* NOLINT(clang-analyzer-unix.Malloc): the thread frees an abandoned call */
}

bool mounts_call(const char *mounts, const char *path, void (*call)(void *data), void *data,
                 size_t size)
{
    struct probe_mount m;
    if (find_shared(mounts, path, &m))
        return call_shared(m.target, call, data, size);
    call(data);
    return true;
}

struct verification {
    struct probe_mount mount;
    bool responds;
};

static void verify(void *data)
{
    struct verification *v = data;
    v->responds = server_responds(v->mount.target);
}

int mounts_verify(const char *mounts, const char *path, struct err *err)
{
    struct verification v = {0};
    if (path[0] != '/' || !find_shared(mounts, path, &v.mount) ||
        (call_shared(v.mount.target, verify, &v, sizeof v) && v.responds))
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "shared mount %s (%.200s) does not respond",
                   v.mount.target, v.mount.source);
}

bool mounts_is_on_hung_fuse(const char *mounts, const char *path)
{
    struct verification v = {0};
    if (path[0] != '/' || !probe_mount_of(mounts, path, &v.mount) || !is_unshared_fuse(&v.mount) ||
        call_shared(v.mount.target, verify, &v, sizeof v))
        return false;
    pthread_mutex_lock(&lock);
    struct mount *m = find_or_add_mount(v.mount.target);
    if (m != NULL) /* further calls fail at once, until a periodic probe gets a response */
        m->listed = m->failed = true;
    pthread_mutex_unlock(&lock);
    return true;
}

bool mounts_is_dead(const char *mounts, const char *path)
{
    struct verification v = {0};
    if (!probe_mount_of(mounts, path, &v.mount))
        return false;
    if (!v.mount.shared && !is_unshared_fuse(&v.mount))
        return false;
    if (mounts_is_on_hung_fuse(mounts, path))
        return true;
    return !call_shared(v.mount.target, verify, &v, sizeof v) || !v.responds;
}

/* NFS has had DEALLOCATE since version 4.2. For FUSE it depends on the daemon. */
bool mounts_punch_holes(const char *mounts, const char *path)
{
    static const char *const types[] = {"ceph", "gfs2", "ocfs2", "gpfs"};
    struct probe_mount m, entry;
    bool punches = false;
    if (!find_shared(mounts, path, &m))
        return true;
    if (texts_contain_n(types, ARRAY_SIZE(types), m.type))
        return true;
    for (const char *line = mounts; probe_mount_next(&mounts, &entry); line = mounts)
        if (strcmp(entry.target, m.target) == 0)
            punches = strcmp(entry.type, "nfs4") == 0 &&
                      memmem(line, (size_t)(mounts - line), ",vers=4.2", 9) != NULL;
    return punches;
}
