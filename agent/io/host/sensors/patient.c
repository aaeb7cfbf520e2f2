#include "agent/io/host/sensors/patient.h"

#include <pthread.h>
#include <time.h>

#include "proto/base/clock.h"
#include "proto/base/util.h"

struct reading {
    pthread_t thread;
    void (*read)(struct sensor_list *list, unsigned flags);
    unsigned flags;
    struct sensor_list list;
    msec began, ended; /* monotonic */
};

static void *run(void *arg)
{
    struct reading *r = arg;
    r->read(&r->list, r->flags);
    r->ended = clock_mono();
    return NULL;
}

/* True: none runs any more. */
static bool await(struct patient *p, msec patience)
{
    msec at = clock_wall() + patience;
    const struct timespec until = {.tv_sec = at / 1000, .tv_nsec = at % 1000 * 1000000};
    if (p->running == NULL)
        return true;
    if (pthread_timedjoin_np(p->running->thread, NULL, &until) != 0)
        return false;
    sensor_list_done(&p->last);
    p->last = p->running->list;
    p->last_at = p->running->ended;
    p->slow = p->running->ended - p->running->began > p->patience;
    free(TAKE_PTR(p->running));
    return true;
}

void patient_read(struct patient *p, void (*read)(struct sensor_list *list, unsigned flags),
                  unsigned flags, struct sensor_list *list)
{
    if (await(p, 0)) {
        p->running = xmalloc(sizeof *p->running);
        *p->running = (struct reading){.read = read, .flags = flags, .began = clock_mono()};
        if (pthread_create(&p->running->thread, NULL, run, p->running) != 0)
            free(TAKE_PTR(p->running));
        await(p, p->slow ? 0 : p->patience);
    }
    for (size_t i = 0; i < p->last.n && clock_mono() - p->last_at <= p->fresh; i++)
        sensor_list_add(list, &p->last.items[i]);
}

bool patient_done(struct patient *p)
{
    bool ended = await(p, p->patience);
    if (!ended)
        pthread_detach(p->running->thread);
    sensor_list_done(&p->last);
    return ended;
}
