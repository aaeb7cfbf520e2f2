/* common.c - opens databases, and converts protobuf messages to JSON. */
#include <inttypes.h>
#include <stdio.h>

#include "tests/compat/describe/describe.h"

void require_success(int rc, const char *what, const struct err *err)
{
    if (rc >= 0)
        return;
    fprintf(stderr, "describe-stored: %s: %s\n", what, err->msg);
    exit(1);
}

struct store *open_store(const char *path, enum store_kind kind)
{
    const struct store_conf conf = {.path = path, .kind = kind, .loop = uv_default_loop()};
    struct store *store = NULL;
    struct err err = {0};
    require_success(store_open(&conf, &store, &err), path, &err);
    return store;
}

void close_store(struct store *store)
{
    store_close(store, NULL, NULL);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

json_t *describe_bytes(const void *data, size_t len)
{
    char digest[HASH_HEX_SIZE];
    hash_sha256_hex(len > 0 ? data : "", len, digest);
    return json_sprintf("%zu bytes, SHA-256 %.16s", len, digest);
}

/* ---- messages ---- */

static size_t value_size(ProtobufCType type)
{
    if (type == PROTOBUF_C_TYPE_MESSAGE || type == PROTOBUF_C_TYPE_STRING)
        return sizeof(void *);
    if (type == PROTOBUF_C_TYPE_BYTES)
        return sizeof(ProtobufCBinaryData);
    switch ((int)type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    default:
        return sizeof(uint32_t);
    }
}

/* A number is described by its bits, which is exact for every type. */
// NOLINTNEXTLINE(misc-no-recursion): messages are nested
static json_t *describe_value(ProtobufCType type, const void *value, const struct trust *trust)
{
    if (type == PROTOBUF_C_TYPE_MESSAGE)
        return describe_message(*(const ProtobufCMessage *const *)value, trust);
    if (type == PROTOBUF_C_TYPE_STRING)
        return json_string(*(const char *const *)value);
    if (type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *bytes = value;
        return describe_bytes(bytes->data, bytes->len);
    }
    if (value_size(type) == sizeof(uint64_t))
        return json_integer(*(const int64_t *)value);
    return json_integer(*(const int32_t *)value);
}

static bool is_present(const ProtobufCFieldDescriptor *field, const char *message)
{
    const void *quantifier = message + field->quantifier_offset;
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
        return *(const uint32_t *)quantifier == field->id;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE || field->type == PROTOBUF_C_TYPE_STRING)
        return *(const void *const *)(const void *)(message + field->offset) != NULL;
    return field->label == PROTOBUF_C_LABEL_REQUIRED || *(const protobuf_c_boolean *)quantifier;
}

// NOLINTNEXTLINE(misc-no-recursion)
static json_t *describe_field(const ProtobufCFieldDescriptor *field, const char *message,
                              const struct trust *trust)
{
    const void *value = message + field->offset;
    if (field->label != PROTOBUF_C_LABEL_REPEATED)
        return is_present(field, message) ? describe_value(field->type, value, trust) : json_null();

    json_t *list = json_array();
    const char *items = *(const char *const *)value;
    size_t n = *(const size_t *)(const void *)(message + field->quantifier_offset);
    for (size_t i = 0; i < n; i++)
        json_array_append_new(
            list, describe_value(field->type, items + i * value_size(field->type), trust));
    return list;
}

/* A voter trusts its own snapshot, but skein-hostd verifies the commands in it again. */
static json_t *verify_command(const Skein__Vote *vote, const struct trust *trust)
{
    struct trust_command command = {0};
    struct err err = {0};
    require_success(trust->verify(trust->arg, vote->envelope.data, vote->envelope.len,
                                  (msec)vote->at_ms, &command, &err),
                    "a signed command", &err);
    json_t *result = json_pack("{s:s, s:O}", "signer", command.person, "command", command.command);
    trust_command_done(&command);
    return result;
}

// NOLINTNEXTLINE(misc-no-recursion)
json_t *describe_message(const ProtobufCMessage *message, const struct trust *trust)
{
    json_t *result = json_object();
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        _cleanup_(freep) char *key = xasprintf("%s#%" PRIu32, field->name, field->id);
        json_object_set_new(result, key, describe_field(field, (const char *)message, trust));
    }
    if (trust != NULL && message->descriptor == &skein__vote__descriptor)
        json_object_set_new(result, "verified",
                            verify_command((const Skein__Vote *)message, trust));
    return result;
}
