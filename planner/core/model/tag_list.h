/* tag_list.h - reads tags and tag selectors as users type them: "role = db, env=prod". Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_TAG_LIST_H
#define SKEIN_PLANNER_CORE_MODEL_TAG_LIST_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* Appends "KEY=VALUE" or "KEY" to the array for each item of the text, without the spaces around
 * keys and values. A value can contain commas, as in "home=hv1,hv2". */
int tag_list_parse(const char *text, json_t *list, struct err *err);

/* Parses KEY=VALUE items into the object. Refuses a missing value, or two values for one key. */
int tag_list_parse_into_object(const char *text, json_t *tags, struct err *err);

/* Returns the value of the subject's tag, or NULL. */
typedef const char *tag_list_lookup(const void *subject, const char *key);

/* Returns true if the subject has all the tags of a list from tag_list_parse(). */
bool tag_list_matches(const json_t *selectors, tag_list_lookup *lookup, const void *subject);
/* The same for an object that maps keys to values, which may be NULL. */
bool tag_list_matches_object(const json_t *selectors, const json_t *tags);

#endif
