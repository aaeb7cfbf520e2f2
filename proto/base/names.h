/* names.h - reads lists of names, host names and host patterns as users type them. Pure.
 * Options, settings and inventories all use these functions. */
#ifndef SKEIN_PROTO_BASE_NAMES_H
#define SKEIN_PROTO_BASE_NAMES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

#define NAMES_COMMAS ","        /* separates names that can contain spaces, such as VM names */
#define NAMES_WORDS ", \t\r\n;" /* separates all other names */
#define HOST_LIST_MAX 10000

/* Returns a new array of the trimmed, non-empty items. text can be NULL. Bytes that are not UTF-8
 * are escaped, so that the item is reported as unknown instead of dropped. */
json_t *names_split(const char *text, const char *separators);

/* Calls each() for every name that the pattern stands for, until each() fails. A pattern can
 * contain Ansible's ranges: hv[1:3], hv[01:12], hv[0:8:2] or rack[a:f]. */
int names_expand_range_pattern(const char *pattern,
                               int (*each)(void *arg, const char *name, struct err *err), void *arg,
                               struct err *err);

/* Reads "hv1, hv2 hv[4:6]" into a new array. text can be NULL. A range that would exceed
 * HOST_LIST_MAX names stays one item, which matches no host. */
json_t *host_list_parse(const char *text);

/* Returns true if the name matches the pattern, which may have ranges and fnmatch(3) wildcards. */
bool host_pattern_matches(const char *pattern, const char *name);

/* Refuses a list with a pattern that does not mean what it seems to, such as hv[1..3]. */
int host_patterns_check(const char *text, struct err *err);

/* Returns the host part of "hv1:9100", "[::1]:9100" or "https://hv1/metrics", to be freed. */
char *address_extract_host(const char *text);

#endif
