/* json_scan.h - finds values in canonical JSON text without parsing it. Pure.
 * The history of a large cluster has megabytes, of which a reader needs a few series. The text must
 * be valid, and have no white space. */
#ifndef SKEIN_PLANNER_CORE_MODEL_JSON_SCAN_H
#define SKEIN_PLANNER_CORE_MODEL_JSON_SCAN_H

#include <stdbool.h>
#include <stddef.h>

struct json_scan_member {
    const char *key; /* without its quotes, but still escaped */
    size_t key_len;
    const char *value;
};

/* Returns the comma, bracket or NUL that follows the value. */
const char *json_scan_skip(const char *value);
/* Reads the member after the brace or comma at `at`. Returns false at the end of the object. */
bool json_scan_member(const char *at, struct json_scan_member *ret);
/* Returns the member's value, or NULL. `object` can be NULL or any other value. */
const char *json_scan_find(const char *object, const char *key);

#endif
