/* pool_list.h - the storage pools of a host, even while one of them hangs.
 *
 * libvirt holds a pool's lock during a refresh, and a list needs the lock of every pool. The list
 * is therefore read in the background, with at most one call outstanding for each libvirt URI. The
 * functions are thread-safe. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_LIST_H
#define SKEIN_AGENT_IO_LIBVIRT_HOST_POOL_LIST_H

#include "agent/io/definition/xml.h"
#include "agent/io/libvirt/libvirt.h"

struct listed_pool {
    char *name, *xml;
    char uuid[VIR_UUID_STRING_BUFLEN]; /* "" if only a state file has named the pool */
    bool is_persistent;                /* not read by pool_list_read() */
    bool has_info;
    virStoragePoolInfo info;
};

struct pool_list {
    struct listed_pool *items; /* the active pools */
    size_t n;
    struct listed_pool *stopped; /* not read by pool_list_read() */
    size_t n_stopped;
    bool is_stale; /* libvirt has not answered in time, so this is an earlier list */
};

/* Returns true if the volumes are files in the pool's directory. */
bool pool_holds_files(const struct pool_xml *pool);

/* Waits a few seconds at most. ERR_UNAVAILABLE if there is neither a current nor an earlier list.
 */
int pool_list_get(virConnectPtr conn, struct pool_list *ret, struct err *err);
/* Reads the list on this connection, however long that takes. */
int pool_list_read(virConnectPtr conn, struct pool_list *ret, struct err *err);
void pool_list_done(struct pool_list *list);

/* Returns the names of the pools that hold up the list, to be freed with texts_free(). Does not
 * wait, so call it regularly. */
char **pool_list_find_hung(virConnectPtr conn, size_t *ret_n);

#endif
