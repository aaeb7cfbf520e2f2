/* file_data.h - how much data a copy of a file stores.
 *
 * On a file system that compresses or deduplicates, such as ZFS, a file occupies fewer blocks than
 * it has data. QEMU and libvirt copy every range that the file system does not report as a hole. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_FILE_DATA_H
#define SKEIN_AGENT_IO_HOST_STORAGE_FILE_DATA_H

#include <stdint.h>

/* Returns the bytes of data in a local file, and at least the bytes that it occupies. Returns 0 if
 * there is no such regular file. Thread-safe, and cheap enough for every observation. */
uint64_t file_data_bytes(const char *path);

/* Returns the bytes of an open file that are not in holes. If the search takes too long, the rest
 * of the file is assumed to be as dense as the part before it. */
uint64_t file_data_measure(int fd, uint64_t size);

#endif
