/* changes.h - the old and new values of a signed command, for the timeline. Pure.
 * The values are read before and after the command, so they show its real effect. */
#ifndef SKEIN_AGENT_CORE_STATE_CHANGES_H
#define SKEIN_AGENT_CORE_STATE_CHANGES_H

#include "agent/core/state/state.h"

/* Returns a new object with the current text of each setting, tag, rule member and policy parameter
 * that the command can change. The command need not be valid. The result can contain secrets. */
json_t *changes_read_values(const struct state *st, const struct trust_command *c);

/* Returns the differences of two such objects, with secrets hidden, as a new
 * {SUBJECT: {KEY: [OLD, NEW]}}. SUBJECT is a tag's host or VM, and "" for all other values. */
json_t *changes_compare(const json_t *before, const json_t *after);

/* Returns the text, which may be NULL, or a placeholder if it can be a secret. */
const char *changes_hide_secret(const char *key, const char *text);

/* Adds one subject's differences to the record. */
void changes_add_to_record(const json_t *differences, Skein__TimelineRecord *record);

#endif
