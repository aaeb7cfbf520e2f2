/* reasons.h - the sentences of an explanation, with the main reason first. Pure. */
#ifndef SKEIN_AGENT_CORE_API_REASONS_H
#define SKEIN_AGENT_CORE_API_REASONS_H

#include <jansson.h>

/* An explanation is an object with "reasons": [{"code", "message", "remedy"}] and "command", which
 * is the first remedy. A remedy is a command, or NULL. Returns the new reason, which is borrowed.
 */
json_t *reasons_add(json_t *explanation, const char *code, const char *remedy, const char *format,
                    ...) __attribute__((format(printf, 4, 5)));

/* Sets the command, unless an earlier reason has. NULL is ignored. */
void reasons_suggest(json_t *explanation, const char *command);

#endif
