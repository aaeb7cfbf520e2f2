/* fields_write.h - writes the known fields of a struct as a JSON object. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FIELDS_WRITE_H
#define SKEIN_PLANNER_CORE_MODEL_FIELDS_WRITE_H

#include <jansson.h>

#include "planner/core/model/fields.h"

/* Appends canonical text (proto/canon.h). Tags and values must be valid and sorted by name. */
void fields_write_text(const struct field *table, const void *obj, struct buf *out);

/* Returns a new object. `like` is an earlier result or NULL. Equal lists of strings, such as CPU
 * features, are shared with it to save memory, and must not be modified. */
json_t *fields_write_json(const struct field *table, const void *obj, const json_t *like);

#endif
