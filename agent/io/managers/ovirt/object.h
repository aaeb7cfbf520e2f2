/* object.h - reads the JSON objects of the oVirt API. Pure.
 *
 * The engine sends booleans and most numbers as strings, and wraps a list in an object:
 * {"vm": [...]}. An empty list is {}. A missing or mistyped field reads as "", false or 0. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_OBJECT_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_OBJECT_H

#include "proto/canon.h"

/* path has dots between field names, such as "host.id". The result is borrowed. */
static inline json_t *ovirt_field(const json_t *object, const char *path)
{
    for (;;) {
        size_t n = strcspn(path, ".");
        json_t *field = json_object_getn(object, path, n);
        if (path[n] == '\0')
            return field;
        object = field;
        path += n + 1;
    }
}

static inline const char *ovirt_text(const json_t *object, const char *path)
{
    const char *text = json_string_value(ovirt_field(object, path));
    return text != NULL ? text : "";
}

static inline bool ovirt_is(const json_t *object, const char *path, const char *text)
{
    return strcmp(ovirt_text(object, path), text) == 0;
}

static inline bool ovirt_flag(const json_t *object, const char *path)
{
    return json_is_true(ovirt_field(object, path)) || ovirt_is(object, path, "true");
}

/* Rounds down. Negative and absurdly large values read as 0. */
static inline uint64_t ovirt_number(const json_t *object, const char *path)
{
    const json_t *field = ovirt_field(object, path);
    double value = json_is_number(field) ? json_number_value(field)
                                         : (double)strtoll(ovirt_text(object, path), NULL, 10);
    return value > 0 && value < 1e15 ? (uint64_t)value : 0;
}

/* The first item of an array whose field has this text; NULL if there is none. */
static inline json_t *ovirt_find(const json_t *array, const char *path, const char *text)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (ovirt_is(json_array_get(array, i), path, text))
            return json_array_get(array, i);
    return NULL;
}

#endif
