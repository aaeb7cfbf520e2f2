/* space_reserve.h - a preallocated file that keeps the databases writable on a full file system.
 *
 * VMs' thin disks often share the file system of the state directory, and the event that pauses
 * the VMs must not take a voter away too. Thread-safe. */
#ifndef SKEIN_AGENT_IO_STORE_SPACE_RESERVE_H
#define SKEIN_AGENT_IO_STORE_SPACE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#define SPACE_RESERVE_FILE "reserve"
#define SPACE_RESERVE_BYTES (UINT64_C(32) << 20)

/* Gives the reserve in `directory` this size, if at least as much space stays free. */
void space_reserve_fill(const char *directory, uint64_t bytes);

/* Frees up to `bytes`. Returns false if the reserve is empty or missing. */
bool space_reserve_release(const char *directory, uint64_t bytes);

/* Frees enough space to open the databases, which creates their auxiliary files. */
void space_reserve_prepare_start(const char *directory);

#endif
