#include "agent/io/base/background.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#include "proto/base/util.h"

/* Nothing of the loop's side is reached from the thread but async, under the lock, while somebody
 * listens. */
struct background {
    pthread_mutex_t lock;
    struct background_conf conf;
    bool wanted, done;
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
    if (e->wanted)
        uv_async_send(e->conf.async);
    pthread_mutex_unlock(&e->lock);
    background_unref(e);
    return NULL;
}

int background_start(const struct background_conf *conf, void *work, struct background **ret,
                     struct err *err)
{
    struct background *e = xcalloc(1, sizeof *e);
    pthread_mutex_init(&e->lock, NULL);
    e->conf = *conf;
    e->work = work;
    e->wanted = conf->async != NULL;
    e->refs = 2;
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
    background_unref(e);
    return err_set(err, ERR_CAPACITY, "cannot start a thread: %s", strerror(rc));
}

void *background_result(struct background *e)
{
    pthread_mutex_lock(&e->lock);
    bool done = e->done;
    pthread_mutex_unlock(&e->lock);
    return done ? e->work : NULL;
}

void background_end(struct background *e)
{
    if (e == NULL)
        return;
    pthread_mutex_lock(&e->lock);
    e->wanted = false;
    pthread_mutex_unlock(&e->lock);
    background_unref(e);
}
