/* ha_options.h - the options of skein ha enable, as users type them. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_HA_OPTIONS_H
#define SKEIN_PLANNER_CORE_MODEL_HA_OPTIONS_H

#include <jansson.h>

/* The default of --fence-timeout. It outlasts the outages from which a switch recovers by itself:
 * spanning tree takes up to 50 s, and LACP at the slow rate 90 s. */
#define HA_OPTIONS_FENCE_TIMEOUT_S 120

/* Returns the options that reproduce the "consent" of GET /v1/ha, quoted for a shell. The caller
 * frees the text. */
char *ha_options_text(const json_t *consent);
/* Returns the quoted command that enables high availability with these options; to be freed. */
char *ha_options_build_command(const json_t *consent);

#endif
