/* pool_storage.h - identifies the file system behind a storage pool's directory.
 *
 * libvirt knows a pool only by its directory, and starts it in an empty mount point too. Device
 * names and numbers can change at each boot, so they are no part of the identity. The parameter
 * mounts is the mount table (host/probe.h). */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_POOL_STORAGE_H
#define SKEIN_AGENT_IO_HOST_STORAGE_POOL_STORAGE_H

#include <stdbool.h>
#include <stdint.h>

struct pool_storage {
    char mount_point[256];
    char type[64];  /* "ext4"; "shared" for any shared file system */
    char id[256];   /* tells file systems of that type apart; "" if the type offers nothing */
    uint64_t inode; /* of the directory; 0 on a shared file system */
    bool has_files; /* the directory contains a regular file */
};

enum pool_sight {
    POOL_SEEN,       /* all members are set */
    POOL_UNREADABLE, /* only mount_point is set */
    POOL_UNSEEN,     /* the mount hangs, or an automounter has yet to mount it */
};

enum pool_change {
    POOL_SAME,
    POOL_NEW_DISK,  /* a file system has been mounted over an empty pool, which hides nothing */
    POOL_COVERED,   /* a file system has been mounted over the pool's files */
    POOL_UNMOUNTED, /* the directory is now on a file system further up */
    POOL_REPLACED,  /* the mount point has another file system */
};

/* Does not access a shared file system. */
enum pool_sight pool_storage_read(const char *mounts, const char *directory,
                                  struct pool_storage *ret);

/* Pure. */
enum pool_change pool_storage_compare(const struct pool_storage *known,
                                      const struct pool_storage *now);

/* Returns the mount point that the text of /etc/fstab gives the directory, if nothing is mounted
 * there, or else NULL. The caller frees it. */
char *pool_storage_find_missing_mount(const char *mounts, const char *fstab, const char *directory);

/* Returns the path of an entry in a local directory that leads to a dead mount, or NULL. libvirt
 * stops a pool when a refresh meets such an entry. The caller frees it. */
char *pool_storage_find_dead_entry(const char *mounts, const char *directory);

#endif
