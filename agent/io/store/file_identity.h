/* file_identity.h - notices that a voter's database has been replaced by a copy.
 *
 * A voter that is restored from a backup has forgotten votes and log entries that the others rely
 * on. A copy has another birth time than its original, so PATH.identity records that time. A
 * restored disk image looks like a host that was off, and is not noticed. */
#ifndef SKEIN_AGENT_IO_STORE_FILE_IDENTITY_H
#define SKEIN_AGENT_IO_STORE_FILE_IDENTITY_H

#include "proto/base/err.h"

/* Call this before the database is opened. ERR_CONFLICT: the file is not the recorded one. */
int file_identity_check(const char *path, struct err *err);

/* Call this after the database has been opened. */
int file_identity_record(const char *path, struct err *err);

#endif
