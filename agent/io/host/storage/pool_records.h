/* pool_records.h - remembers the file system behind each storage pool, and decides whether a pool
 * may take disks.
 *
 * A pool is recorded when it is first seen. Each record is a file in the directory "pools" of the
 * state directory, and is read for each decision, so that another process can delete it. A fault
 * has the form "PROBLEM; REMEDY". The functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_POOL_RECORDS_H
#define SKEIN_AGENT_IO_HOST_STORAGE_POOL_RECORDS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* A pool as libvirt lists it. */
struct pool_facts {
    const char *name;
    const char *path; /* of its target */
    const char *uuid; /* "" if libvirt has not answered; is_persistent is then unknown too */
    bool is_persistent;
    bool is_active;
    bool holds_files;
};

/* Until this is called, nothing is recorded. */
void pool_records_open(const char *state_dir);

/* Returns the fault of an active pool, which the caller frees, or NULL. */
char *pool_records_check(const char *mounts, const struct pool_facts *pool);

/* Takes all pools that libvirt has. Returns an object that maps the name of each recorded pool that
 * has stopped, or has not survived a reboot, to its fault. */
json_t *pool_records_find_lost(const struct pool_facts *pools, size_t n);

/* Returns a new array with the directory of each recorded pool. */
json_t *pool_records_list_directories(void);

/* Deletes a pool's record, so that the pool's present state counts as right. */
int pool_records_accept(const char *state_dir, const char *name, struct err *err);

#endif
