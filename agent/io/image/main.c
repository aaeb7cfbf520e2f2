/* skein-image - parses the header of one disk image, in a sandboxed process.
 *
 * usage: skein-image PATH qcow2|raw FLAGS
 *
 * Standard input is the image, and standard output receives a struct image (host/storage/image.h).
 */
#include <stdio.h>
#include <unistd.h>

#include "agent/io/image/parse.h"
#include "planner/worker/confine.h"
#include "proto/base/util.h"

#define MEMORY_BYTES (256u << 20) /* the memory limit; a qcow2 L1 table takes up to 32 MiB */
#define CPU_SECONDS 10

int main(int argc, char **argv)
{
    const struct confine_limits limits = {MEMORY_BYTES, CPU_SECONDS, .seeks = true};
    static struct image image;
    struct err err;
    if (argc != 4) {
        fputs("usage: skein-image PATH qcow2|raw FLAGS\n", stderr);
        return 2;
    }
    if (confine_self(&limits, STDERR_FILENO, &err) < 0) {
        fprintf(stderr, "skein-image: %s\n", err.msg);
        return 1;
    }
    image_parse_header(STDIN_FILENO, argv[1], strcmp(argv[2], "qcow2") == 0,
                       (unsigned)strtoul(argv[3], NULL, 10), &image);
    _exit(write(STDOUT_FILENO, &image, sizeof image) == sizeof image ? 0 : 1);
}
