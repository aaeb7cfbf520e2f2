/* survey_storage.h - the part of a survey that depends on the storage settings.
 * Hosts without agents have no settings, so the survey assumes those that skein setup proposes. */
#ifndef SKEIN_AGENT_CTL_SURVEY_SURVEY_STORAGE_H
#define SKEIN_AGENT_CTL_SURVEY_SURVEY_STORAGE_H

#include <jansson.h>

#include "agent/ctl/survey/survey_policy.h"

/* Sets *ret to a copy of the snapshot with the missing storage settings added, or to NULL if no
 * setting is missing. The caller frees the copy. */
int survey_add_missing_storage_settings(const struct survey_input *in, char **ret, size_t *ret_len,
                                        struct err *err);

/* Returns true if some VM has a local disk, and no setting or tag says whether it may be copied. */
bool survey_lacks_local_disk_setting(const struct model *given);

/* Summarises the VMs that depend on the assumed storage settings, leaving out VMs that cannot move
 * anyway. `given` is the original snapshot, and `advice` was computed with the settings. Returns:
 *   {"copies": {"vms", "mib", "ms"},  VMs that move with a disk copy, one after the other
 *    "unlocked": {"vms"},             VMs that need storage.unlocked
 *    "command"}                       applies the assumed settings; null if there are none */
json_t *survey_summarize_storage_setting_needs(const struct model *given, const json_t *advice);

#endif
