#include "agent/io/hostd/binding.h"

#include "proto/codec.h"

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessage *message,
                                                  const struct binding *b)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, b->field);
    REQUIRE(field == NULL || field->label == PROTOBUF_C_LABEL_OPTIONAL);
    return field;
}

static bool is_text(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES;
}

/* Returns the field's has_ flag. Strings and submessages have none. */
static protobuf_c_boolean *presence_flag(ProtobufCMessage *message,
                                         const ProtobufCFieldDescriptor *field)
{
    return (void *)((char *)message + field->quantifier_offset);
}

static void copy_integer(const ProtobufCFieldDescriptor *field, void *to, const void *from,
                         size_t size)
{
    bool is_wide = field->type == PROTOBUF_C_TYPE_INT64 || field->type == PROTOBUF_C_TYPE_UINT64;
    REQUIRE(size == (is_wide ? sizeof(uint64_t) : sizeof(uint32_t)));
    memcpy(to, from, size);
}

/* ---- struct to message ---- */

static ProtobufCMessage *write_submessage(const struct binding *b,
                                          const ProtobufCFieldDescriptor *field, const void *member)
{
    if (b->members == NULL) {
        const ProtobufCMessage *original;
        memcpy(&original, member, sizeof(void *));
        return original != NULL ? codec_copy(original) : NULL;
    }
    ProtobufCMessage *nested = codec_new_message(field->descriptor);
    binding_write(b->members, member, nested);
    return nested;
}

static void write_field(const struct binding *b, const ProtobufCFieldDescriptor *field,
                        const void *member, ProtobufCMessage *message)
{
    void *value = (char *)message + field->offset;
    const char *text = b->is_allocated ? *(char *const *)member : member;
    if (text == NULL)
        return;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        *(ProtobufCMessage **)value = write_submessage(b, field, member);
    else if (field->type == PROTOBUF_C_TYPE_STRING)
        *(char **)value = xstrdup(text);
    else if (field->type == PROTOBUF_C_TYPE_BYTES)
        *(ProtobufCBinaryData *)value = (ProtobufCBinaryData){strlen(text), (void *)xstrdup(text)};
    else if (field->type == PROTOBUF_C_TYPE_BOOL)
        *(protobuf_c_boolean *)value = *(const bool *)member;
    else
        copy_integer(field, value, member, b->size);
    if (field->quantifier_offset != 0)
        *presence_flag(message, field) = 1;
}

void binding_write(const struct binding *binding, const void *object, ProtobufCMessage *message)
{
    for (const struct binding *b = binding; b->field != NULL; b++) {
        const ProtobufCFieldDescriptor *field = find_field(message, b);
        if (field != NULL)
            write_field(b, field, (const char *)object + b->offset, message);
    }
}

/* ---- message to struct ---- */

static int read_text(const struct binding *b, const ProtobufCFieldDescriptor *field,
                     const void *value, void *member, struct err *err)
{
    ProtobufCBinaryData text;
    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        text = *(const ProtobufCBinaryData *)value;
    } else {
        char *string = *(char *const *)value;
        if (string == NULL)
            return 0;
        text = (ProtobufCBinaryData){strlen(string), (uint8_t *)string};
    }
    char *target = member;
    if (b->is_allocated)
        target = *(char **)member = xcalloc(1, text.len + 1);
    else if (text.len >= b->size)
        return err_set(err, ERR_INVALID, "\"%s\" is too long", b->field);
    if (text.len > 0)
        memcpy(target, text.data, text.len);
    target[text.len] = '\0';
    return 0;
}

static int read_submessage(const struct binding *b, ProtobufCMessage **value, void *member,
                           struct err *err)
{
    if (*value == NULL)
        return 0;
    if (b->members != NULL)
        return binding_read(b->members, *value, member, err);
    memcpy(member, value, sizeof(void *));
    *value = NULL;
    return 0;
}

static int read_field(const struct binding *b, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message, void *member, struct err *err)
{
    void *value = (char *)message + field->offset;
    if (field->quantifier_offset != 0 && !*presence_flag(message, field))
        return 0;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return read_submessage(b, value, member, err);
    if (is_text(field))
        return read_text(b, field, value, member, err);
    if (b->n_values != 0 && *(const uint32_t *)value >= b->n_values)
        return err_set(err, ERR_INVALID, "\"%s\" has an unknown value", b->field);
    if (field->type == PROTOBUF_C_TYPE_BOOL)
        *(bool *)member = *(const protobuf_c_boolean *)value != 0;
    else
        copy_integer(field, member, value, b->size);
    return 0;
}

int binding_read(const struct binding *binding, ProtobufCMessage *message, void *object,
                 struct err *err)
{
    for (const struct binding *b = binding; b->field != NULL; b++) {
        const ProtobufCFieldDescriptor *field = find_field(message, b);
        if (field != NULL && read_field(b, field, message, (char *)object + b->offset, err) < 0)
            return -(int)err->code;
    }
    return 0;
}
