#include "agent/io/host/boot.h"

#include <stdio.h>

#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/util.h"

/* In /proc/PID/stat, starttime is field 22, and field 2 ends with the last parenthesis. */
#define SPACES_BEFORE_START_TIME 20

static void read_line(const char *path, char *ret, int size)
{
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    if (file == NULL || fgets(ret, size, file) == NULL)
        ret[0] = '\0';
}

uint64_t boot_identity(void)
{
    char boot_id[64], stat[1024];
    read_line("/proc/sys/kernel/random/boot_id", boot_id, sizeof boot_id);
    read_line("/proc/1/stat", stat, sizeof stat);
    const char *field = strrchr(stat, ')');
    for (int i = 0; field != NULL && i < SPACES_BEFORE_START_TIME; i++)
        field = strchr(field + 1, ' ');
    _cleanup_(freep) char *text =
        xasprintf("%s %llu", boot_id, field != NULL ? strtoull(field, NULL, 10) : 0);
    uint8_t hash[HASH_SIZE];
    uint64_t identity;
    hash_domain("skein.boot/1", text, strlen(text), hash);
    memcpy(&identity, hash, sizeof identity);
    return identity;
}
