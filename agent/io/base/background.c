#include "agent/io/base/background.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#include "proto/base/util.h"

/* Nothing of the loop's side is reached from the thread but async, under the lock, while somebody
 * listens. */
struct background {
    pthread_mutex_t lock;
    pthread_cond_t finished;
    struct background_conf conf;
    uv_async_t *async; /* frees itself when closed; NULL: there is no callback to run */
    struct background **owner;
    bool done;
    unsigned refs; /* the thread's and the loop's */
    void *work;
};

static void background_unref(struct background *e)
{
    pthread_mutex_lock(&e->lock);
    bool last = --e->refs == 0;
    pthread_mutex_unlock(&e->lock);
    if (!last)
        return;
    pthread_cond_destroy(&e->finished);
    pthread_mutex_destroy(&e->lock);
    e->conf.drop(e->work);
    free(e);
}

static void *thread_main(void *arg)
{
    struct background *e = arg;
    e->conf.run(e->work);
    pthread_mutex_lock(&e->lock);
    e->done = true;
    pthread_cond_broadcast(&e->finished);
    if (e->async != NULL)
        uv_async_send(e->async);
    pthread_mutex_unlock(&e->lock);
    background_unref(e);
    return NULL;
}

static void call_done(uv_async_t *async)
{
    struct background *e = async->data;
    *e->owner = NULL;
    e->conf.done(e->conf.arg, background_result(e));
    background_end(e);
}

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

int background_start(const struct background_conf *conf, void *work, struct background **ret,
                     struct err *err)
{
    struct background *e = xcalloc(1, sizeof *e);
    pthread_mutex_init(&e->lock, NULL);
    pthread_cond_init(&e->finished, NULL);
    e->conf = *conf;
    e->work = work;
    e->owner = ret;
    e->refs = 2;
    if (conf->done != NULL) {
        e->async = xcalloc(1, sizeof *e->async);
        uv_async_init(conf->loop, e->async, call_done);
        e->async->data = e;
    }
    pthread_attr_t attr;
    pthread_t thread;
    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    int rc = pthread_create(&thread, &attr, thread_main, e);
    pthread_attr_destroy(&attr);
    if (rc == 0) {
        *ret = e;
        return 0;
    }
    e->refs = 1;
    background_end(e);
    return err_set(err, ERR_CAPACITY, "cannot start a thread: %s", strerror(rc));
}

void *background_result(struct background *e)
{
    pthread_mutex_lock(&e->lock);
    bool done = e->done;
    pthread_mutex_unlock(&e->lock);
    return done ? e->work : NULL;
}

void *background_wait(struct background *e, msec until)
{
    const struct timespec end = {.tv_sec = until / 1000, .tv_nsec = until % 1000 * 1000000};
    pthread_mutex_lock(&e->lock);
    while (!e->done && pthread_cond_clockwait(&e->finished, &e->lock, CLOCK_MONOTONIC, &end) == 0)
        ;
    pthread_mutex_unlock(&e->lock);
    return background_result(e);
}

void background_end(struct background *e)
{
    if (e == NULL)
        return;
    pthread_mutex_lock(&e->lock);
    uv_async_t *async = TAKE_PTR(e->async);
    pthread_mutex_unlock(&e->lock);
    if (async != NULL)
        uv_close((uv_handle_t *)async, free_handle);
    background_unref(e);
}

void background_free_handle_data(uv_handle_t *handle)
{
    free(handle->data);
}
