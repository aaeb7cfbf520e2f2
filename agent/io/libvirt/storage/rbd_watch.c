#include "agent/io/libvirt/storage/rbd_watch.h"

#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#include "agent/io/libvirt/storage/rbd.h"
#include "proto/base/util.h"

/* A shorter migration needs no second listing unless it fails. */
#define POLL_INTERVAL_S 5

struct rbd_watch {
    virDomainPtr dom;
    json_t *before;
    json_t *at_start; /* NULL until data is sent; belongs to the thread while that runs */
    pthread_t thread;
    bool has_thread;
    sem_t stop;
};

static bool is_stopped_within_interval(struct rbd_watch *w)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += POLL_INTERVAL_S;
    return sem_clockwait(&w->stop, CLOCK_MONOTONIC, &until) == 0;
}

static void *list_clients_at_start(void *arg)
{
    struct rbd_watch *w = arg;
    virDomainJobInfo job;
    while (w->at_start == NULL && !is_stopped_within_interval(w))
        if (virDomainGetJobInfo(w->dom, &job) == 0 && job.dataProcessed > 0)
            w->at_start = rbd_list_clients(w->dom);
    return NULL;
}

static void stop_thread(struct rbd_watch *w)
{
    if (!w->has_thread)
        return;
    sem_post(&w->stop);
    pthread_join(w->thread, NULL);
    w->has_thread = false;
}

struct rbd_watch *rbd_watch_new(virDomainPtr dom)
{
    json_t *before = rbd_list_clients(dom);
    if (json_object_size(before) == 0) {
        json_decref(before);
        return NULL;
    }
    struct rbd_watch *w = xcalloc(1, sizeof *w);
    w->dom = dom;
    w->before = before;
    sem_init(&w->stop, 0, 0);
    w->has_thread = pthread_create(&w->thread, NULL, list_clients_at_start, w) == 0;
    return w;
}

void rbd_watch_blocklist_destination(struct rbd_watch *w)
{
    stop_thread(w);
    rbd_blocklist_new_clients(w->dom, w->before, w->at_start);
}

void rbd_watch_free(struct rbd_watch *w)
{
    if (w == NULL)
        return;
    stop_thread(w);
    sem_destroy(&w->stop);
    json_decref(w->before);
    json_decref(w->at_start);
    free(w);
}
