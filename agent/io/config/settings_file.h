/* settings_file.h - a host's stored copy of the cluster settings, which contains secrets.
 *
 * A store with many tags has megabytes. Recent changes of its tags therefore go into a second file,
 * PATH.changes, and the main file is rewritten only occasionally. */
#ifndef SKEIN_AGENT_IO_CONFIG_SETTINGS_FILE_H
#define SKEIN_AGENT_IO_CONFIG_SETTINGS_FILE_H

#include "agent/core/orders/settings.h"

#define SETTINGS_FILE_NAME "cluster-settings"

/* *base is the version in the main file, or 0. The caller keeps it between the calls. */

/* Fails with ERR_NOT_FOUND if nothing is stored. */
int settings_file_load(const char *path, struct settings *s, msec *base, struct err *err);
int settings_file_save(const char *path, const struct settings *s, msec *base, struct err *err);

#endif
