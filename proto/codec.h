/* codec.h - wire <-> domain: every message from outside is unpacked here, with a capped allocator
 * (1 MiB of empty submessages otherwise takes 84 MiB) and checked: names and texts are valid UTF-8
 * without control characters and of bounded length, counts and numbers are within reason.
 * Unknown fields are ignored: newer agents may send them. */
#ifndef SKEIN_PROTO_CODEC_H
#define SKEIN_PROTO_CODEC_H

#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/texts.h"
#include "proto/skein.pb-c.h"

/* Bytes of the replicated state; see agent/core/state/capacity.c. */
#define CODEC_IMAGE_MAX (640u << 20)
#define CODEC_FRAME_MAX (1u << 20) /* bytes of a frame on the wire */
/* Memory a decoded message may take, times its bytes: a VM of which little is said takes 9 times
 * (each string has an allocator's 16 bytes, the struct 344), empty submessages would take 84. */
#define CODEC_MEMORY_FACTOR 20
#define CODEC_MEMORY_FLOOR (64u << 10) /* at least this, however small the message is */
#define CODEC_NAME_MAX 255             /* host, VM, plan, action */
#define CODEC_TEXT_MAX 4096            /* messages for people */

/* Sets an optional number or flag of a message, and marks the field as present. */
#define CODEC_SET(message, field, ...)                                                             \
    ((message)->field = (__VA_ARGS__), (message)->has_##field = 1)

int codec_frame(const uint8_t *bytes, size_t len, Skein__Frame **ret, struct err *err);
/* What a frame begins with, by its first bytes alone: who may not say that needs not be understood.
 * 0: nothing that there is. What it turns out to hold may still be something else. */
unsigned codec_frame_kind(const uint8_t *bytes, size_t len);
int codec_entry(const uint8_t *bytes, size_t len, Skein__Entry **ret, struct err *err);
int codec_image(const uint8_t *bytes, size_t len, Skein__StateImage **ret, struct err *err);
int codec_journal(const uint8_t *bytes, size_t len, Skein__JournalRecord **ret, struct err *err);

/* Returns an allocator that subtracts from *budget, and fails when the budget is exhausted. */
ProtobufCAllocator codec_capped_allocator(size_t *budget);
/* Any other message of ours; what names it in the error. */
int codec_unpack(const ProtobufCMessageDescriptor *descriptor, const char *what,
                 const uint8_t *bytes, size_t len, ProtobufCMessage **ret, struct err *err);

/* May this text stand in a message? Valid UTF-8, no control character, at most max bytes. For
 * those who put outside text into messages: one bad name would have the whole refused. */
bool codec_text_ok(const char *text, size_t max);

/* Any message, packed with malloc. */
uint8_t *codec_pack(const ProtobufCMessage *message, size_t *ret_len);
/* A new message of the same kind: what over says where it says something, else what under says;
 * repeated fields of both. (Protocol Buffers: concatenated encodings merge.) */
ProtobufCMessage *codec_merge(const ProtobufCMessage *under, const ProtobufCMessage *over);
/* A deep copy; free with protobuf_c_message_free_unpacked(m, NULL). */
ProtobufCMessage *codec_copy(const ProtobufCMessage *message);
#define CODEC_COPY(message) ((__typeof__(((void)0, *(message))) *)codec_copy(&(message)->base))
/* Makes a deep copy with an allocator that cannot fail. NULL selects malloc(). */
ProtobufCMessage *codec_copy_with(const ProtobufCAllocator *allocator,
                                  const ProtobufCMessage *message);
/* Allocates an empty message of the given type. Free it with its free_unpacked() function. */
void *codec_new_message(const ProtobufCMessageDescriptor *descriptor);
/* Allocates a tag that holds copies of the key and the value. */
Skein__Tag *codec_new_tag(const char *key, const char *value);
/* Frees a list of n pointers to messages, and the messages. */
void codec_free_message_list(void *list, size_t n);
/* Do both say the same? Unknown fields are not looked at. */
bool codec_equal(const ProtobufCMessage *a, const ProtobufCMessage *b);

/* Of codec_frame only: a frame and all in it are one piece of memory, or few. Nothing in it can be
 * taken out. NULL is fine. */
void skein_frame_free(Skein__Frame *m);
DEFINE_CLEANUP(Skein__Frame, skein_frame_free)

static inline void skein_entry_free(Skein__Entry *m)
{
    skein__entry__free_unpacked(m, NULL);
}
DEFINE_CLEANUP(Skein__Entry, skein_entry_free)

#endif
