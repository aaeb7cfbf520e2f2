/* fields_value.h - unknown values and copies of the structs that fields.h describes. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FIELDS_VALUE_H
#define SKEIN_PLANNER_CORE_MODEL_FIELDS_VALUE_H

#include "planner/core/model/fields.h"

/* Makes every field of the item unknown, and zeroes its other members. */
void fields_init_item(const struct field_shape *shape, void *item);

/* Returns false if the field of obj is unknown. An empty string is unknown, and so is a value that
 * the reader would refuse, so that one host's bad report cannot spoil a whole snapshot. */
bool field_is_known(const struct field *f, const void *obj);

/* Returns false for NULL and for invalid UTF-8. Lists and tags omit such strings. */
bool field_text_is_valid(const char *text);

/* Has the same result as writing `from` and reading that text with fields_read_item(). */
int fields_copy_item(struct fields_ctx *c, const struct field_shape *shape, const void *from,
                     const struct where *w, void *to);

#endif
