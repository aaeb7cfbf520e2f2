/* site_command.h - the command line that resumes a site drain, for hints. */
#ifndef SKEIN_AGENT_CTL_COMMON_SITE_COMMAND_H
#define SKEIN_AGENT_CTL_COMMON_SITE_COMMAND_H

#include <jansson.h>

/* A pause removes the order, so later hints do not know the drain's options. */
#define SITE_DRAIN_OPTIONS_HINT "(add any --together and --wave-size again)"

/* Returns the command line that starts an order of /v1/orders again. The caller frees it. */
char *site_drain_command(const json_t *order);

#endif
