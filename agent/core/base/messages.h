/* messages.h - lists of pointers to protobuf messages. A list owns its messages. Pure. */
#ifndef SKEIN_AGENT_CORE_BASE_MESSAGES_H
#define SKEIN_AGENT_CORE_BASE_MESSAGES_H

#include "proto/codec.h"

/* Returns a new list with copies of the n messages, and sets *ret_n to n. */
static inline void *messages_copy(const void *list, size_t n, size_t *ret_n)
{
    ProtobufCMessage *const *messages = list;
    ProtobufCMessage **copies = xcalloc(n, sizeof(ProtobufCMessage *));
    for (size_t i = 0; i < n; i++)
        copies[i] = codec_copy(messages[i]);
    *ret_n = n;
    return copies;
}

/* Frees the message at this index, and shifts the later messages down. */
static inline void messages_remove(void *list, size_t *n, size_t at)
{
    ProtobufCMessage **messages = list;
    protobuf_c_message_free_unpacked(messages[at], NULL);
    memmove(&messages[at], &messages[at + 1], (--*n - at) * sizeof(ProtobufCMessage *));
}

#endif
