/* object.h - reads the JSON objects of the oVirt API. Pure.
 *
 * The engine sends booleans and most numbers as strings, and wraps a list in an object:
 * {"vm": [...]}. An empty list is {}. A missing or mistyped field reads as "", false or 0. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_OBJECT_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_OBJECT_H

#include "proto/canon.h"
#include "proto/json_read.h"

static inline bool ovirt_flag(const json_t *object, const char *path)
{
    return json_is_true(json_at(object, path)) || json_path_equals(object, path, "true");
}

/* Rounds down. Negative and absurdly large values read as 0. */
static inline uint64_t ovirt_number(const json_t *object, const char *path)
{
    const json_t *field = json_at(object, path);
    double value = json_is_number(field) ? json_number_value(field)
                                         : (double)strtoll(text_of(object, path), NULL, 10);
    return value > 0 && value < 1e15 ? (uint64_t)value : 0;
}

#endif
