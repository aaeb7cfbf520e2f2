#include "agent/io/host/boot.h"

#include "agent/io/host/probe.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

/* In /proc/PID/stat, starttime is field 22, and field 2 ends with the last parenthesis. */
#define SPACES_BEFORE_START_TIME 20

uint64_t boot_identity(void)
{
    _cleanup_(freep) char *boot_id = probe_read_text("/proc/sys/kernel/random/boot_id");
    _cleanup_(freep) char *stat = probe_read_text("/proc/1/stat");
    const char *field = strrchr(or_empty(stat), ')');
    for (int i = 0; field != NULL && i < SPACES_BEFORE_START_TIME; i++)
        field = strchr(field + 1, ' ');
    _cleanup_(freep) char *text =
        xasprintf("%s %llu", or_empty(boot_id), field != NULL ? strtoull(field, NULL, 10) : 0);
    uint8_t hash[HASH_SIZE];
    uint64_t identity;
    hash_domain("skein.boot/1", text, strlen(text), hash);
    memcpy(&identity, hash, sizeof identity);
    return identity;
}
