/* enable_preview.h - the estimate and the list of changes that skein power enable shows first.
 *
 * Every figure about the saving comes from one replay of the policy, so the figures agree. */
#ifndef SKEIN_AGENT_CTL_POWER_ENABLE_PREVIEW_H
#define SKEIN_AGENT_CTL_POWER_ENABLE_PREVIEW_H

#include "agent/ctl/power/enabling.h"

/* Sets e->night, e->week and e->price. typed is the NULL-terminated list of --param.
 * The estimate only informs, so a failure is a warning. */
void enable_preview_estimate(struct enabling *e, const char *const *typed);

void enable_preview_print_estimate(const struct enabling *e);
void enable_preview_print_changes(const struct enabling *e);
/* Prints the estimate, and why no host can enter standby. Returns the exit status. */
int enable_preview_explain_no_saving(const struct enabling *e);

#endif
