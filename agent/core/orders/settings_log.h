/* settings_log.h - the keys of the cluster settings that changed recently. Pure; internal to
 * settings.c. The log is not replicated: if it lacks a version, the whole store is copied instead.
 */
#ifndef SKEIN_AGENT_CORE_ORDERS_SETTINGS_LOG_H
#define SKEIN_AGENT_CORE_ORDERS_SETTINGS_LOG_H

#include <jansson.h>

#include "proto/base/units.h"

struct settings_log {
    struct settings_change *changes; /* the oldest comes first */
    size_t n, cap;
};

void settings_log_done(struct settings_log *log);
/* Starts the record of one update of the store, which has this version before the update. */
void settings_log_begin(struct settings_log *log, msec version);
void settings_log_add(struct settings_log *log, const char *key);
/* See settings_changed_keys(). */
json_t *settings_log_keys_since(const struct settings_log *log, msec version);

#endif
