/* unapplied_edits.h - definitions that were edited during a migration, and that Skein could not
 * apply on the destination.
 *
 * Each edit is a file in STATE_DIR/unapplied-edits, and is a health finding until an operator
 * deletes the file. The file is a complete definition. Its first line is an XML comment with the
 * finding's text. */
#ifndef SKEIN_AGENT_IO_HOST_UNAPPLIED_EDITS_H
#define SKEIN_AGENT_IO_HOST_UNAPPLIED_EDITS_H

#include "proto/base/err.h"
#include "proto/skein.pb-c.h"

struct unapplied_edit {
    const char *uuid, *vm;
    const char *why;             /* why the edit was not applied */
    const char *before, *edited; /* the definitions, as libvirt formats them */
};

/* Saves the edit to a file in state_dir. Storing the same edit again replaces that file. */
int unapplied_edits_store(const char *state_dir, const struct unapplied_edit *edit,
                          struct err *err);

/* Adds a finding for each stored edit. */
void unapplied_edits_add_findings(const char *state_dir, Skein__HostChecks *checks);

#endif
