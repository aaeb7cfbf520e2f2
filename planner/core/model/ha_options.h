/* ha_options.h - the options of skein ha enable, as users type them. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_HA_OPTIONS_H
#define SKEIN_PLANNER_CORE_MODEL_HA_OPTIONS_H

#include <jansson.h>

/* Returns the options that reproduce the "consent" of GET /v1/ha, quoted for a shell. The caller
 * frees the text. */
char *ha_options_text(const json_t *consent);
/* Returns the quoted command that enables high availability with these options; to be freed. */
char *ha_options_build_command(const json_t *consent);

#endif
