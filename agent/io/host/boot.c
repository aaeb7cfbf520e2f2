#include "agent/io/host/boot.h"

#include <time.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

/* In /proc/PID/stat, starttime is field 22, and field 2 ends with the last parenthesis. */
#define SPACES_BEFORE_START_TIME 20

/* Returns the start of the process in clock ticks since the kernel's boot, or 0. */
static unsigned long long read_start(pid_t pid)
{
    _cleanup_(freep) char *path = xasprintf("/proc/%ld/stat", (long)pid);
    _cleanup_(freep) char *stat = probe_read_text(path);
    const char *field = strrchr(or_empty(stat), ')');
    for (int i = 0; field != NULL && i < SPACES_BEFORE_START_TIME; i++)
        field = strchr(field + 1, ' ');
    return field != NULL ? strtoull(field, NULL, 10) : 0;
}

msec boot_get_age(void)
{
    struct timespec now;
    if (clock_gettime(CLOCK_BOOTTIME, &now) != 0)
        return INT64_MAX;
    return (msec)now.tv_sec * 1000 - (msec)read_start(1) * 1000 / sysconf(_SC_CLK_TCK);
}

msec boot_get_age_at_start_of(pid_t pid)
{
    msec ticks = (msec)read_start(pid);
    if (ticks == 0)
        return INT64_MAX;
    return (ticks - (msec)read_start(1)) * 1000 / sysconf(_SC_CLK_TCK);
}

uint64_t boot_identity(void)
{
    _cleanup_(freep) char *boot_id = probe_read_text("/proc/sys/kernel/random/boot_id");
    _cleanup_(freep) char *text = xasprintf("%s %llu", or_empty(boot_id), read_start(1));
    uint8_t hash[HASH_SIZE];
    uint64_t identity;
    hash_domain("skein.boot/1", text, strlen(text), hash);
    memcpy(&identity, hash, sizeof identity);
    return identity;
}
