/* undo.h - what setup found on a host, so that it can be put back: files with their modes, owners
 * and times, folders, and which units were enabled and ran. Kept in a folder that only root reads,
 * as of the first time that each was touched. */
#ifndef SKEIN_AGENT_CTL_SETUP_UNDO_H
#define SKEIN_AGENT_CTL_SETUP_UNDO_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

struct undo {
    char *folder; /* owned */
    json_t *doc;  /* owned: {"files": {PATH: ...}, "units": {UNIT: ...}} */
};

int undo_open(const char *folder, struct undo *ret, struct err *err);
void undo_done(struct undo *u);
bool undo_exists(const char *folder);

/* Before it is changed: a file, or a folder, there or not. The folders above it, too. */
int undo_file(struct undo *u, const char *path, struct err *err);
/* True if the path did not exist before setup. */
bool undo_has_created(const struct undo *u, const char *path);
int undo_unit(struct undo *u, const char *unit, struct err *err);
/* Records a change of firewalld (open_ports.h) in the list "ports". */
int undo_ports(struct undo *u, json_t *change, struct err *err);

/* Did a setup end before its time? Then files may be new of which their readers do not know. */
bool undo_is_unfinished(const struct undo *u);
int undo_begin(struct undo *u, struct err *err);
/* After all was changed: what is there now, so that later changes by other hands are known. */
int undo_settle(struct undo *u, struct err *err);

/* Returns true for another program's file that an admin has edited since the setup. */
bool undo_keeps_edits(const char *path, const json_t *note);
/* Restores every file, except that a file for which undo_keeps_edits() is true only passes through
 * settings_revert(). Copies each edited file to the directory `aside`; *ret_kept is how many. */
int undo_files(const struct undo *u, const char *aside, unsigned *ret_kept, struct err *err);
/* Nothing is left to be undone. */
int undo_forget(const struct undo *u, struct err *err);

#endif
