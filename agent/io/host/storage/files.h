/* files.h - files of this host that VMs of others may name, too: media for their drives, firmware,
 * kernels, images that disks are based on. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_FILES_H
#define SKEIN_AGENT_IO_HOST_STORAGE_FILES_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/skein.pb-c.h"

#define FILES_MAX 384

/* "/usr/share/OVMF/OVMF_CODE_4M.fd 3653632": a path and how large it is, so that another file of
 * that name is not taken for it. False: there is none, or it is no plain file. */
bool files_name(const char *path, char *ret, size_t size);

/* Those in the usual folders and in more (of pools), FILES_MAX at most, sorted; the caller frees
 * them and the array. Folders on other file systems than their parent, and those that mounts
 * (the table) shows as shared, are not entered: a dead server must not hang us. */
char **files_list(const char *mounts, char *const *more, size_t n_more, size_t *ret_n);

/* Is it in that folder, or deeper? The folder may end in a slash. */
bool files_is_below(const char *path, const char *folder);
/* Is it in a folder that every host lists, whatever its pools are? */
bool files_is_usual(const char *path);

/* What this host says of a file that a VM of another uses: "file:PATH SIZE" or "absent:PATH"; the
 * caller frees it. NULL: it cannot tell, or would have to touch a file system that may hang. */
char *files_answer(const char *mounts, const char *path);

/* Adds that answer to cap's offers. For a file, it also adds "digest:PATH CHECKSUM" and an entry in
 * disk_files. */
void files_offer(const char *mounts, const char *path, Skein__HostCapability *cap);

/* Describes whatever is at a local path as the possible target of a disk copy. Returns NULL only if
 * it is certain that nothing is there. The caller frees the message. */
Skein__DiskFile *files_describe(const char *path);
/* Adds that description to cap->disk_files, once. */
void files_report(const char *path, Skein__HostCapability *cap);

/* Does a QEMU process have the image open? Also true if that cannot be determined. */
bool files_is_locked(const char *path);
/* Returns true if it is certain that no QEMU process has the image open for writing. */
bool files_is_at_rest(const char *path);

/* It is certain that nothing is at that absolute path any more. */
bool files_is_gone(const char *path);
/* The same on storage that may hang. It waits a second at most, and not at all while an earlier
 * question is unanswered: then it says no. */
bool files_is_gone_far(const char *path);

#define FILES_LINKS_MAX 128

/* The paths that lead to shared storage, as links or as mounts, among the usual folders of disks
 * and their entries; the caller frees them and the array. NULL: they are more than FILES_LINKS_MAX.
 */
char **files_links(const char *mounts, size_t *ret_n);
/* The same of these folders. */
char **files_links_in(const char *mounts, const char *const *folders, size_t n, size_t *ret_n);

#endif
