/* pool_faults.h - compares the pools that libvirt lists with this host's records of them
 * (host/storage/pool_records.h). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_FAULTS_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_FAULTS_H

#include <jansson.h>

#include "agent/io/definition/xml.h"
#include "agent/io/libvirt/host/pool_list.h"

/* Returns why an active pool takes no disks, which the caller frees, or NULL. */
char *pool_faults_check(const char *mounts, const struct listed_pool *pool,
                        const struct pool_xml *xml);

/* Returns an object that maps the name of each lost pool to its fault. The list must be current. */
json_t *pool_faults_find_lost(const struct pool_list *list);

#endif
