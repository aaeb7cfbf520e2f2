/* way.h - migration settings as a short list, such as "xbzrle,bandwidth=50". skein tune tests such
 * lists, and a VM can request one with the tag WAY_TAG. Pure.
 *
 * The words: precopy (the default), postcopy, postcopy-after-precopy, no-auto-converge, xbzrle,
 * zstd, zstd=LEVEL, parallel=CONNECTIONS, bandwidth=MIB_S; any case, comma- or space-separated. */
#ifndef SKEIN_PLANNER_CORE_MODEL_WAY_H
#define SKEIN_PLANNER_CORE_MODEL_WAY_H

#include "planner/core/model/migration.h"

#define WAY_TAG "skein.migration"
#define WAY_SIZE 96
#define WAY_BANDWIDTH_MAX 1000000

/* ERR_INVALID names the word; ERR_UNSUPPORTED: two that do not go together. What the words cannot
 * say is zero in *ret. */
int way_read(const char *text, struct migration_choice *ret, struct err *err);
/* Fails if a VM's tag seems to be meant as migration settings, but the planner ignores the tag. */
int way_check_tag(const char *key, const char *value, struct err *err);
/* The fewest words that way_read reads as this way; "precopy" where it needs none. */
void way_write(const struct migration_choice *way, char ret[WAY_SIZE]);

#endif
