/* check_line.h - the cluster's status as the result of a monitoring plugin. Pure.
 *
 * The format is that of the Monitoring Plugins' development guidelines, which Nagios, Icinga and
 * Naemon read: one line of text, a vertical bar, and the performance data. */
#ifndef SKEIN_AGENT_CTL_INSPECT_CHECK_LINE_H
#define SKEIN_AGENT_CTL_INSPECT_CHECK_LINE_H

#include <jansson.h>

/* The values are the plugin's exit statuses. */
enum check_state { CHECK_STATE_OK, CHECK_STATE_WARNING, CHECK_STATE_CRITICAL, CHECK_STATE_UNKNOWN };

/* Returns the line for an answer of GET /v1/status, without a newline. To be freed. */
char *check_line_from_status(const json_t *status, enum check_state *ret_state);
/* Returns a line without performance data. To be freed. */
char *check_line_from_text(enum check_state state, const char *text);

#endif
