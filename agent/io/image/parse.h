/* parse.h - the parser of qcow2 and LUKS headers, which only skein-image runs.
 * The layouts are those of QEMU's docs/interop/qcow2.txt and the LUKS1 specification. */
#ifndef SKEIN_AGENT_IO_IMAGE_PARSE_H
#define SKEIN_AGENT_IO_IMAGE_PARSE_H

#include "agent/io/host/storage/image.h"

/* Parses the header into *ret, except for format, allocated and hidden_holes. The only system calls
 * are pread() and lseek() on fd. `path` is used only to resolve relative file names. */
void image_parse_header(int fd, const char *path, bool is_qcow2, unsigned flags, struct image *ret);

#endif
