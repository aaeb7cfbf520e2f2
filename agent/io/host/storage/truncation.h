/* truncation.h - detects that a file was truncated while QEMU writes to it.
 *
 * The size alone does not show that, because QEMU's next write extends the file again. Each check
 * therefore notes some blocks with data, spread over the file. A truncation turns all of them
 * beyond the cut into zeros. The guest can zero or discard a block too, so one block is no
 * evidence. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_TRUNCATION_H
#define SKEIN_AGENT_IO_HOST_STORAGE_TRUNCATION_H

#include <stdbool.h>
#include <stdint.h>

#define TRUNCATION_SAMPLES 32

/* What the previous check has seen. Only has_header is set before the first one. */
struct truncation_watch {
    bool has_header; /* the format begins with a header, which is never zero */
    uint64_t size;
    uint64_t samples[TRUNCATION_SAMPLES]; /* ascending offsets of blocks that were not zero */
    unsigned n_samples;
};

/* Returns true if the regular file was truncated since the previous check. */
bool truncation_check(struct truncation_watch *watch, int fd);

/* A local copy can be truncated and grow again between two checks. Returns true if a complete
 * mirror has holes that its original does not explain. Neither path may be on a shared mount. */
bool truncation_compare(const char *original, const char *copy, const char *format);

#endif
