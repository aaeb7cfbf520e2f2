#include "agent/io/libvirt/storage/volume_wipe.h"

#include <pthread.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/log.h"

#define WAIT_MS 1000 /* less than other jobs wait for the lock of the leftovers */
#define POLL_US 20000

struct wipe {
    struct wipe *next;
    virStorageVolPtr volume; /* a reference of its own */
    char *path;              /* owned */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct wipe *wipes; /* those that are running */

static void end_wipe(struct wipe *wipe)
{
    pthread_mutex_lock(&lock);
    struct wipe **at = &wipes;
    while (*at != wipe)
        at = &(*at)->next;
    *at = wipe->next;
    pthread_mutex_unlock(&lock);
    virStorageVolFree(wipe->volume);
    free(wipe->path);
    free(wipe);
}

static void *run_wipe(void *arg)
{
    struct wipe *wipe = arg;
    if (virStorageVolWipe(wipe->volume, 0) < 0)
        log_warn("cannot zero the old volume %s: %s", wipe->path, virGetLastErrorMessage());
    else if (virStorageVolDelete(wipe->volume, 0) < 0)
        log_warn("cannot delete the old volume %s: %s", wipe->path, virGetLastErrorMessage());
    else
        log_info("zeroed and deleted the old volume %s", wipe->path);
    end_wipe(wipe);
    return NULL;
}

static int start_wipe(virStorageVolPtr volume, const char *path, struct err *err)
{
    pthread_t thread;
    struct wipe *wipe = xmalloc(sizeof *wipe);
    virStorageVolRef(volume);
    pthread_mutex_lock(&lock);
    *wipe = (struct wipe){.next = wipes, .volume = volume, .path = xstrdup(path)};
    wipes = wipe;
    pthread_mutex_unlock(&lock);

    int error = pthread_create(&thread, NULL, run_wipe, wipe);
    if (error != 0) {
        end_wipe(wipe);
        return err_set(err, ERR_UNAVAILABLE, "cannot start a thread: %s", strerror(error));
    }
    pthread_detach(thread);
    return 0;
}

static bool is_running(const char *path)
{
    pthread_mutex_lock(&lock);
    const struct wipe *wipe = wipes;
    while (wipe != NULL && strcmp(wipe->path, path) != 0)
        wipe = wipe->next;
    pthread_mutex_unlock(&lock);
    return wipe != NULL;
}

int volume_wipe_check_idle(const char *path, struct err *err)
{
    if (!is_running(path))
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "the old volume %s is still being zeroed", path);
}

int volume_wipe_and_delete(virStorageVolPtr volume, const char *path, struct err *err)
{
    if (volume_wipe_check_idle(path, err) < 0 || start_wipe(volume, path, err) < 0)
        return -(int)err->code;
    for (msec end = clock_mono() + WAIT_MS; is_running(path) && clock_mono() < end;)
        usleep(POLL_US);
    if (volume_wipe_check_idle(path, err) < 0)
        return -(int)err->code;
    if (access(path, F_OK) == 0)
        return err_set(err, ERR_IO, "cannot zero and delete %s; see the log of skein-hostd", path);
    return 0;
}
