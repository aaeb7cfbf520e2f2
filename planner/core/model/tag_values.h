/* tag_values.h - checks the tags that Skein itself interprets, at the time a user sets them. Pure.
 * The voters do not use these checks, so stored tags stay valid. */
#ifndef SKEIN_PLANNER_CORE_MODEL_TAG_VALUES_H
#define SKEIN_PLANNER_CORE_MODEL_TAG_VALUES_H

#include "planner/core/model/tag_key.h"

/* The leader moves the votes to the hosts with this tag, as far as it can. */
#define TAG_VOTER "voter"
#define TAG_VOTER_PREFERRED "preferred"

/* The host tag of skein power wake-on-lan. */
#define TAG_WAKE_ON_LAN "power.wake_on_lan"
#define TAG_WAKE_ON_LAN_ON "on"
/* The host tag that lists the pools, mounts and networks that a standby may lose. */
#define TAG_STANDBY_IGNORE "standby.ignore"

/* Refuses a value that Skein would ignore. */
int tag_value_check(enum tag_kind kind, const char *key, const char *value, struct err *err);
/* Fails if the key is probably meant for Skein, but has no effect. Users may choose any key, so
 * report this as a warning. */
int tag_key_check_spelling(enum tag_kind kind, const char *key, struct err *err);

#define TAG_WEAKER_CONFINEMENT "ha.weaker-confinement"
#define TAG_ANY_CPU_REVISION "cpu.any-revision"

/* Returns true if the value of a flag, which may be NULL, is "yes" or "true". */
bool tag_value_is_yes(const char *value);

#endif
