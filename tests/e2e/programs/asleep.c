/* asleep.c - an agent that is stopped (SIGSTOP) was asleep: what its machine's suspend would be to
 * it.
 *
 * usage: LD_PRELOAD=asleep.so skein-agent ...
 *
 * While a machine sleeps its monotonic clock stands still, and the others go on. So the time in
 * which no thread of this process asked for the monotonic clock, when it is longer than an agent
 * ever leaves it alone, is taken off that clock. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <time.h>

#define NANO 1000000000LL
#define ASLEEP (5 * NANO)

int clock_gettime(clockid_t id, struct timespec *ret)
{
    static int (*real)(clockid_t, struct timespec *);
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static int64_t last, slept;
    if (real == NULL)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    if (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE)
        return real(id, ret);
    pthread_mutex_lock(&lock);
    int rc = real(CLOCK_MONOTONIC, ret);
    int64_t now = ret->tv_sec * NANO + ret->tv_nsec;
    if (last != 0 && now - last > ASLEEP)
        slept += now - last;
    last = now;
    ret->tv_sec = (now - slept) / NANO;
    ret->tv_nsec = (now - slept) % NANO;
    pthread_mutex_unlock(&lock);
    return rc;
}
