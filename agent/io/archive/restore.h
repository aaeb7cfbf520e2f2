/* restore.h - merges a backup of the archive into the running archive, as if it were another copy.
 *
 * Replacing the file instead would lose the newer data, and the other copies would not fetch the
 * restored data, because its sequence numbers are old. */
#ifndef SKEIN_AGENT_IO_ARCHIVE_RESTORE_H
#define SKEIN_AGENT_IO_ARCHIVE_RESTORE_H

#include "agent/io/archive/archive.h"

#define ARCHIVE_RESTORE_FILE ARCHIVE_FILE ".restore"

/* If the directory has that file, merges it for about `budget`. The progress survives a restart.
 * At the end, the file is renamed with the suffix ".done" or ".failed". */
void archive_restore_continue(struct archive *archive, const char *state_dir, msec wall,
                              msec budget);

#endif
