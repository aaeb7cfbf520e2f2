#include "agent/core/base/arena_message.h"

static void *allocate(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

void *arena_copy_message(struct arena *arena, const ProtobufCMessage *message)
{
    const ProtobufCAllocator allocator = {.alloc = allocate, .allocator_data = arena};
    return codec_copy_with(&allocator, message);
}
