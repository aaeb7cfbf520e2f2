/* device_files.h - reads the files in fence.directory, which describe each host's BMC and other
 * fence devices. The calls block, and need root. */
#ifndef SKEIN_AGENT_IO_HOST_DEVICE_FILES_H
#define SKEIN_AGENT_IO_HOST_DEVICE_FILES_H

#include <stdint.h>

#include "agent/setup/bmc_record.h"

/* Lists the hosts that have a file, sorted. Free the list with texts_free(). */
size_t device_files_list_hosts(const char *directory, char ***ret);

/* *ret_version changes with the file, and is also set if the file is invalid. */
int device_files_load(const char *directory, const char *host, struct fence_devices *ret,
                      uint64_t *ret_version, struct err *err);

/* Returns the same version without reading the file, or 0 if there is no file. */
uint64_t device_files_get_version(const char *directory, const char *host);

/* Returns the wall-clock time at which the file got this version. */
static inline uint64_t device_files_version_to_ms(uint64_t version)
{
    return version / 1000000;
}

/* Returns ERR_NOT_FOUND if the directory has no BMC for the host. */
int device_files_load_bmc(const char *directory, const char *host, struct bmc_record *ret,
                          struct err *err);

#endif
