/* binding.h - copies the fields of a protobuf message to the members of a C struct, and back.
 *
 * A binding is a list of members that ends with a zeroed one. A member is copied only if the
 * message's type has an optional field of that name, so one binding can serve many types. */
#ifndef SKEIN_AGENT_IO_HOSTD_BINDING_H
#define SKEIN_AGENT_IO_HOSTD_BINDING_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* The field's type determines the member's: a bool, an integer of the same size, an array of char,
 * or an owned pointer to a message. The last three members below select other types. */
struct binding {
    const char *field;
    size_t offset, size;
    bool is_allocated;             /* an owned `char *`, which is NULL if the field is absent */
    uint32_t n_values;             /* an enum with this many values */
    const struct binding *members; /* a nested struct */
};

#define BIND_AS(name, type, member)                                                                \
    .field = (name), .offset = offsetof(struct type, member),                                      \
    .size = sizeof(__typeof__(((struct type *)NULL)->member))
#define BIND(type, member) BIND_AS(#member, type, member)

/* Fills a new message, which owns its copies. */
void binding_write(const struct binding *binding, const void *object, ProtobufCMessage *message);
/* Fills a zeroed struct, and moves the bound submessages into it. Refuses a text that does not fit
 * and an unknown enum value. The struct owns its pointers, even after a failure. */
int binding_read(const struct binding *binding, ProtobufCMessage *message, void *object,
                 struct err *err);

#endif
