/* arena_message.h - copies of protobuf messages that are freed together with their arena. */
#ifndef SKEIN_AGENT_CORE_BASE_ARENA_MESSAGE_H
#define SKEIN_AGENT_CORE_BASE_ARENA_MESSAGE_H

#include "planner/core/model/arena.h"
#include "proto/codec.h"

void *arena_copy_message(struct arena *arena, const ProtobufCMessage *message);

#endif
