/* served_storage.h - detects the storage that this host provides to other machines. Blocks. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_SERVED_STORAGE_H
#define SKEIN_AGENT_IO_HOST_STORAGE_SERVED_STORAGE_H

#include <stdbool.h>
#include <stddef.h>

/* Lists the services that the host provides, such as "Ceph", "NFS" and "NBD". Free the list with
 * texts_free(). root precedes the paths below /proc, /sys and /var, and is normally "". */
size_t served_storage_list(const char *root, char ***ret);

/* Returns the storage that a process serves, if its name alone shows that, or NULL. has_exports is
 * true if the kernel's NFS server exports a directory. Does not block. */
const char *served_storage_of_process(const char *name, bool has_exports);

#endif
