/* file_attributes.h - the owner, group, mode and ACL of a file, in a form that holds on other
 * hosts.
 *
 * Users and groups are named, because hosts number them differently. QEMU's own account is
 * ATTRIBUTES_QEMU, because distributions also name it differently. An ID without a name is
 * "+NUMBER". A name that the destination lacks never gains access for anybody else. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_FILE_ATTRIBUTES_H
#define SKEIN_AGENT_IO_HOST_STORAGE_FILE_ATTRIBUTES_H

#include <sys/types.h>

#include "proto/codec.h"

#define ATTRIBUTES_QEMU ":qemu" /* no name contains a colon */

struct account {
    uid_t user;
    gid_t group;
};

/* Returns NULL unless path is a regular file on a responsive file system. The caller frees it. */
Skein__FileAttributes *file_attributes_read(const char *path, struct account qemu);

/* Replaces the owner and group in `a` with those that libvirt restores when the file's VM stops.
 * Returns false if libvirt has recorded none, or if this process lacks CAP_SYS_ADMIN. */
bool file_attributes_read_remembered_owner(const char *path, struct account qemu,
                                           Skein__FileAttributes *a);

bool file_attributes_can_read_remembered_owners(void);

/* Returns a user or group of `a` that this host cannot give to a copy, or NULL. */
const char *file_attributes_find_unknown_name(const Skein__FileAttributes *a, struct account qemu);

/* What libvirt can set when it creates a file. */
struct file_permissions {
    struct account owner;
    mode_t mode; /* without the access that only the ACL grants */
};

/* Maps the attributes to this host. An unknown owner becomes QEMU, and an unknown group root. With
 * a NULL, the file is private to root. */
struct file_permissions file_attributes_map(const Skein__FileAttributes *a, struct account qemu);

/* Returns true if the file has exactly these permissions, and the ACL of `a`. */
bool file_attributes_match(const char *path, const Skein__FileAttributes *a,
                           struct file_permissions p, struct account qemu);

/* Sets the owner, group and mode of an existing file. Refuses symbolic and hard links, which would
 * change a file elsewhere. Needs CAP_CHOWN, but not CAP_FOWNER. */
int file_attributes_set_permissions(const char *path, struct file_permissions p, struct err *err);

/* Gives a new file the ACL of `a`, and removes what it has inherited from its directory. Entries of
 * unknown users and groups are left out. Needs CAP_CHOWN, but not CAP_FOWNER. */
int file_attributes_set_acl(const char *path, const Skein__FileAttributes *a, struct account qemu,
                            struct err *err);

/* Returns true if this process can set ACLs in the directory. */
bool file_attributes_can_set_acl(const char *directory);

/* Opens another user's file. Returns the descriptor, or -1 with errno set. Needs CAP_CHOWN. */
int file_attributes_open_for_writing(const char *path);

/* Allocates the holes in the file's first bytes. This changes neither the data nor the size, so a
 * VM may be using the file. */
int file_attributes_allocate(const char *path, uint64_t bytes, struct err *err);

#endif
