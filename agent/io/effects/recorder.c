#include "agent/io/effects/recorder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "planner/trace/ring.h"
#include "proto/base/log.h"

/* Compressing a larger snapshot would delay the loop's requests by more than 10 ms. */
#define INLINE_MAX ((size_t)1 << 20)

struct recorder {
    char *directory;
    struct recorder_conf conf;
    struct ring_writer writer;
    int fd;   /* of the file that grows; -1: none */
    msec due; /* mono */

    pthread_t thread;
    bool has_thread; /* until it is joined, the thread owns writer, fd and `large` */

    struct {
        char *text;
        size_t len;
        msec wall;
    } large;
};

struct recorder *recorder_new(const struct recorder_conf *conf)
{
    struct recorder *r = xcalloc(1, sizeof *r);
    *r = (struct recorder){.directory = xstrdup(conf->directory), .conf = *conf, .fd = -1};
    return r;
}

static void end_file(struct recorder *r)
{
    if (r->fd >= 0)
        close(r->fd);
    r->fd = -1;
    ring_writer_done(&r->writer);
}

static void join(struct recorder *r)
{
    if (r->has_thread)
        pthread_join(r->thread, NULL);
    r->has_thread = false;
}

void recorder_free(struct recorder *r)
{
    if (r == NULL)
        return;
    join(r);
    end_file(r);
    free(r->directory);
    free(r);
}

/* Names are times of the same length: the newest first. */
static int newest_first(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*b)->d_name, (*a)->d_name);
}

/* Drop the oldest files, until what is left is small and young enough. */
static void drop_old(const struct recorder *r, msec wall)
{
    struct dirent **files;
    int n = scandir(r->directory, &files, ring_is_file, newest_first);
    uint64_t sum = 0;
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", r->directory, files[i]->d_name);
        struct stat st;
        if (stat(path, &st) == 0) {
            sum += (uint64_t)st.st_size;
            msec age = wall - (msec)st.st_mtim.tv_sec * 1000;
            if (i > 0 && (sum > r->conf.bytes_max || age > r->conf.age_max))
                unlink(path);
        }
        free(files[i]);
    }
    if (n >= 0)
        free(files);
}

static int begin_file(struct recorder *r, msec wall, struct err *err)
{
    if (mkdir(r->directory, 0700) < 0 && errno != EEXIST)
        return err_set(err, ERR_IO, "%s: %s", r->directory, strerror(errno));
    _cleanup_(freep) char *path =
        xasprintf("%s/%015lld" RING_ENDING, r->directory, (long long)wall);
    r->fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_EXCL | O_CLOEXEC, 0600);
    if (r->fd < 0)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    drop_old(r, wall);
    return 0;
}

static int record(struct recorder *r, msec wall, const char *text, size_t len, struct err *err)
{
    _cleanup_(buf_done) struct buf out = {0};
    if (r->writer.n >= RING_RECORDS)
        end_file(r);
    int rc = r->fd < 0 ? begin_file(r, wall, err) : 0;
    if (rc == 0)
        rc = ring_pack(&r->writer, wall, text, len, &out, err);
    if (rc < 0)
        return rc;
    ssize_t n = write(r->fd, out.data, out.len);
    if (n != (ssize_t)out.len)
        return err_set(err, ERR_IO, "%s: %s", r->directory,
                       n < 0 ? strerror(errno) : "the disk is full");
    return 0;
}

static void record_or_warn(struct recorder *r, msec wall, const char *text, size_t len)
{
    struct err err;
    if (record(r, wall, text, len, &err) == 0)
        return;
    end_file(r); /* the next one begins another */
    log_warn("cannot record a cluster snapshot for backtesting: %s", err.msg);
}

static void *record_large(void *recorder)
{
    struct recorder *r = recorder;
    record_or_warn(r, r->large.wall, r->large.text, r->large.len);
    free(TAKE_PTR(r->large.text));
    return NULL;
}

void recorder_offer(struct recorder *r, msec mono, msec wall, const char *text, size_t len)
{
    if (r->conf.every == 0 || mono < r->due)
        return;
    r->due = mono + r->conf.every;
    join(r);
    if (len <= INLINE_MAX) {
        record_or_warn(r, wall, text, len);
        return;
    }
    r->large.text = xmemdup(text, len);
    r->large.len = len;
    r->large.wall = wall;
    r->has_thread = pthread_create(&r->thread, NULL, record_large, r) == 0;
    if (!r->has_thread)
        record_large(r);
}
