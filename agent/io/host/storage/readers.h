/* readers.h - finds programs that have a disk image open, such as a backup tool. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_READERS_H
#define SKEIN_AGENT_IO_HOST_STORAGE_READERS_H

#include <stdbool.h>

/* Returns true if a process has the file open. This process and the emulators of VMs do not count.
 * The function compares paths in /proc, so a file system that hangs does not block it. A file that
 * was opened through a symbolic link is found only by its real path.
 *
 * A false result proves nothing. The packaged services lack CAP_SYS_PTRACE on purpose, and then the
 * kernel hides the files of most processes. */
bool file_is_open_in_other_process(const char *path);

#endif
