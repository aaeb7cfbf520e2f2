/* probe_zstd.c - measures how fast this host's CPU compresses data. */
#include <zstd.h>

#include "agent/io/host/probe.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"

uint32_t probe_zstd_mib_s(void)
{
    enum { SAMPLE_BYTES = 1 << 20, LEVEL = 3, ROUNDS = 4 };

    _cleanup_(freep) char *sample = xmalloc(SAMPLE_BYTES), *compressed = xmalloc(SAMPLE_BYTES);
    _cleanup_(fclosep) FILE *program = fopen("/proc/self/exe", "re");
    size_t len = program != NULL ? fread(sample, 1, SAMPLE_BYTES, program) : 0;
    msec start = clock_read(CLOCK_THREAD_CPUTIME_ID);
    for (int i = 0; i < ROUNDS; i++)
        ZSTD_compress(compressed, SAMPLE_BYTES, sample, len, LEVEL);
    msec cpu_ms = MAX(clock_read(CLOCK_THREAD_CPUTIME_ID) - start, (msec)1);
    return (uint32_t)((len * ROUNDS * 1000 / (size_t)cpu_ms) >> 20);
}
