#include "agent/io/libvirt/storage/kept_disks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"

#define WAIT_MS 1500 /* less than other jobs wait for the lock of the leftovers */
#define POLL_MS 20

struct job {
    struct job *next;
    virConnectPtr conn; /* a reference of its own */
    char *pool, *path;  /* of the saved file; owned */
    struct file_record kept;
    bool has_ended;
    struct err err;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct job *jobs; /* an ended job stays until kept_disks_wait() has returned its result */

/* The name contains the time at which the VM left, so each kept disk has its own. */
static char *saved_path(const struct file_record *kept)
{
    char text[32] = "";
    struct tm utc;
    time_t seconds = (time_t)(kept->since / 1000);
    if (gmtime_r(&seconds, &utc) != NULL)
        strftime(text, sizeof text, "%Y%m%d-%H%M%S", &utc);
    return xasprintf("%s.kept-%s", kept->path, text);
}

bool kept_disks_is_saved(const struct file_record *kept)
{
    struct file_record saved;
    _cleanup_(freep) char *path = saved_path(kept);
    return file_record_get(path, &saved) && file_record_is_kept_for_site(&saved) &&
           file_record_state(&saved, NULL) == FILE_INTACT;
}

/* ---- copying ---- */

struct source {
    int fd;
    off_t size;
};

/* The new file is one hole. The kernel shares the blocks if the file system can. */
static int copy_data(const struct source *s, int to, struct err *err)
{
    for (off_t at = 0; (at = lseek(s->fd, at, SEEK_DATA)) >= 0;) {
        off_t hole = lseek(s->fd, at, SEEK_HOLE), written = at;
        if (hole < 0)
            break;
        ssize_t n = copy_file_range(s->fd, &at, to, &written, (size_t)(hole - at), 0);
        if (n <= 0)
            return err_set(err, ERR_IO, "cannot copy it: %s", strerror(n < 0 ? errno : ENODATA));
    }
    return errno == ENXIO ? 0 : err_set(err, ERR_IO, "cannot find the holes of the file: %m");
}

/* The copy is flushed, because the original is deleted next. */
static int write_file(const char *path, const struct source *s, struct err *err)
{
    struct stat st;
    _cleanup_(closep) int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot write to %s: %m", path);
    if (copy_data(s, fd, err) < 0)
        return -(int)err->code;
    if (fsync(fd) < 0 || fstat(fd, &st) < 0)
        return err_set(err, ERR_IO, "cannot flush %s: %m", path);
    return st.st_size == s->size ? 0 : err_set(err, ERR_IO, "%s has the wrong size", path);
}

/* The file is recorded as obsolete until it is complete, so it is deleted after a failure or a
 * crash. */
static int fill_volume(const struct job *job, const struct source *s, struct err *err)
{
    struct file_record saved;
    if (file_record_init(job->path, job->kept.uuid, job->kept.vm, FILE_KIND_DISK_COPY, &saved,
                         err) < 0)
        return -(int)err->code;
    saved.in_progress = false;
    saved.obsolete = true;
    saved.obsolete_since = clock_wall();
    if (file_record_put(&saved, err) < 0 || write_file(job->path, s, err) < 0)
        return -(int)err->code;
    if (file_record_state(&job->kept, NULL) != FILE_INTACT)
        return err_set(err, ERR_IO, "the file was modified or deleted meanwhile");
    saved.kind = FILE_KIND_OLD_DISK;
    saved.obsolete = false;
    saved.since = job->kept.since;
    snprintf(saved.keep, sizeof saved.keep, "%s", FILE_KEPT_FOR_SITE);
    snprintf(saved.copy, sizeof saved.copy, "%s", strrchr(job->kept.path, '/') + 1);
    file_record_seal(&saved);
    return file_record_put(&saved, err);
}

static int create_volume(const struct job *job, off_t size, virStorageVolPtr *ret, struct err *err)
{
    _cleanup_(freep) char *name = disk_xml_escape(strrchr(job->path, '/') + 1);
    _cleanup_(freep) char *xml =
        xasprintf("<volume><name>%s</name><capacity>%lld</capacity><allocation>0</allocation>"
                  "<target><format type='raw'/><permissions><mode>0600</mode><owner>%u</owner>"
                  "</permissions></target></volume>",
                  name, (long long)size, geteuid());
    _cleanup_pool_ virStoragePoolPtr pool = NULL;
    if (pool_open_for_creation(job->conn, job->pool, job->path, &pool, err) < 0)
        return -(int)err->code;
    *ret = virStorageVolCreateXML(pool, xml, 0);
    return *ret != NULL ? 0 : libvirt_error(err, "cannot create %s", job->path);
}

static int save_file(const struct job *job, struct err *err)
{
    struct stat st;
    _cleanup_volume_ virStorageVolPtr volume = NULL;
    _cleanup_(closep) int fd = open(job->kept.path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(err, ERR_IO, "cannot read the file: %m");
    if (create_volume(job, st.st_size, &volume, err) < 0)
        return -(int)err->code;
    int rc = fill_volume(job, &(struct source){fd, st.st_size}, err);
    if (rc < 0 && virStorageVolDelete(volume, 0) == 0)
        file_record_forget(job->path);
    return rc;
}

/* ---- jobs ---- */

static void job_free(struct job *job)
{
    virConnectClose(job->conn);
    free(job->pool);
    free(job->path);
    free(job);
}

static void *run_job(void *arg)
{
    struct job *job = arg;
    struct err why;
    if (save_file(job, &why) == 0) {
        log_info("VM %s: saved the kept disk as %s", job->kept.vm, job->path);
    } else {
        err_set_cause(&job->err, ERR_INCOMPATIBLE, "DISK_EXISTS",
                      "DISK_EXISTS: cannot save the kept disk %s under another name: %s; fix the "
                      "cause, or release the disk (skein leftovers --release)",
                      job->kept.path, why.msg);
        log_warn("VM %s: %s", job->kept.vm, job->err.msg);
    }
    pthread_mutex_lock(&lock);
    job->has_ended = true;
    pthread_mutex_unlock(&lock);
    return NULL;
}

static const struct job *find_running(const char *uuid)
{
    for (const struct job *job = jobs; job != NULL; job = job->next)
        if (!job->has_ended && strcmp(job->kept.uuid, uuid) == 0)
            return job;
    return NULL;
}

/* If all of the VM's jobs have ended, removes them and returns a failure among them. */
static int take_result(const char *uuid, struct err *err)
{
    struct job *ended = NULL;
    int rc = 0;
    pthread_mutex_lock(&lock);
    const struct job *running = find_running(uuid);
    if (running != NULL)
        rc = err_set(err, ERR_UNAVAILABLE, "the destination is still saving the kept disk %s as %s",
                     running->kept.path, running->path);
    for (struct job **at = &jobs; running == NULL && *at != NULL;) {
        struct job *job = *at;
        if (strcmp(job->kept.uuid, uuid) != 0) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        job->next = ended;
        ended = job;
    }
    pthread_mutex_unlock(&lock);
    while (ended != NULL) {
        struct job *job = ended;
        ended = job->next;
        if (job->err.code != ERR_OK) {
            *err = job->err;
            rc = -(int)err->code;
        }
        job_free(job);
    }
    return rc;
}

int kept_disks_wait(const char *uuid, struct err *err)
{
    struct err result = {0};
    msec until = clock_mono() + WAIT_MS;
    int rc;
    while ((rc = take_result(uuid, &result)) == -ERR_UNAVAILABLE && clock_mono() < until)
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    if (rc < 0)
        *err = result;
    return rc;
}

/* A restart of the agent can have interrupted an earlier attempt. */
static int delete_incomplete(virConnectPtr conn, const struct host_pool *pool,
                             const struct file_record *kept, struct err *err)
{
    struct file_record saved;
    _cleanup_(freep) char *path = saved_path(kept);
    if (!file_record_get(path, &saved) || !saved.obsolete ||
        file_record_state(&saved, NULL) != FILE_INTACT)
        return 0;
    return leftovers_delete_volume(conn, pool, path, err);
}

int kept_disks_save(virConnectPtr conn, const struct host_pool *pool,
                    const struct file_record *kept, struct err *err)
{
    pthread_t thread;
    if (delete_incomplete(conn, pool, kept, err) < 0)
        return -(int)err->code;
    struct job *job = xmalloc(sizeof *job);
    virConnectRef(conn);
    *job = (struct job){
        .conn = conn, .pool = xstrdup(pool->xml.name), .path = saved_path(kept), .kept = *kept};
    pthread_mutex_lock(&lock);
    int error = pthread_create(&thread, NULL, run_job, job);
    if (error == 0) {
        pthread_detach(thread);
        job->next = jobs;
        jobs = job;
    }
    pthread_mutex_unlock(&lock);
    if (error == 0)
        return 0;
    job_free(job);
    return err_set(err, ERR_UNAVAILABLE, "cannot start a thread: %s", strerror(error));
}

bool kept_disks_is_writing(const char *path)
{
    bool found = false;
    pthread_mutex_lock(&lock);
    for (const struct job *job = jobs; job != NULL; job = job->next)
        found = found || (!job->has_ended && strcmp(job->path, path) == 0);
    pthread_mutex_unlock(&lock);
    return found;
}

void kept_disks_offer(Skein__HostCapability *cap)
{
    pthread_mutex_lock(&lock);
    for (const struct job *job = jobs; job != NULL; job = job->next) {
        _cleanup_(freep) char *offer = xasprintf(DISK_SAVING_OFFER, job->kept.uuid);
        if (!job->has_ended)
            strings_add(&cap->offers, &cap->n_offers, offer);
    }
    pthread_mutex_unlock(&lock);
}
