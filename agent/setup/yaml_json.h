/* yaml_json.h - reads a YAML document into JSON values with libyaml. Pure.
 * Every scalar becomes a string or null. Aliases and merge keys (<<) are expanded. */
#ifndef SKEIN_AGENT_SETUP_YAML_JSON_H
#define SKEIN_AGENT_SETUP_YAML_JSON_H

#include <jansson.h>

#include "proto/base/err.h"

#define YAML_JSON_DEPTH_MAX 32
#define YAML_JSON_NODES_MAX 1000000          /* after expansion, because nested aliases multiply */
#define YAML_JSON_ALIAS_BYTES_MAX (16 << 20) /* that all aliases together expand to */

/* Reads the first document of text. An empty document gives JSON's null.
 * Error messages begin with what, and never quote the text, which may contain secrets. */
int yaml_json_read(const char *text, const char *what, json_t **ret, struct err *err);

/* The same, but refuses what would be lost silently: a repeated key, a tag such as !vault, text
 * in {...} that lacks a value, and a second document. Records the line of each key in the object
 * `lines`. */
int yaml_json_read_strict(const char *text, const char *what, json_t **ret, json_t *lines,
                          struct err *err);
/* Returns the line of a key in one of that document's mappings, or 0. */
size_t yaml_json_get_line(const json_t *lines, const json_t *mapping, const char *key);

#endif
