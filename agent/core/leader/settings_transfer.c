#include "agent/core/leader/settings_transfer.h"

#include "proto/codec.h"

#define PART_BYTES (CODEC_FRAME_MAX / 4)

/* The parts are stored packed, because copying and freeing 50,000 values would stall the leader. */
struct shared_message {
    Skein__Settings versions;
    ProtobufCBinaryData *parts;
    size_t n_parts;
    size_t users;
};

/* The start of a part. */
struct cursor {
    uint32_t part;
    size_t removed, commands;
};

struct settings_transfer {
    struct shared_message *shared;
    size_t next_part;
};

/* Returns the part at the cursor, which borrows from the message, and advances the cursor. */
static Skein__Settings take_part(const Skein__Settings *all, struct cursor *at)
{
    Skein__Settings part = *all;
    part.n_revoked = at->part == 0 ? all->n_revoked : 0;
    part.removed = at->removed < all->n_removed ? &all->removed[at->removed] : NULL;
    part.commands = at->commands < all->n_commands ? &all->commands[at->commands] : NULL;
    part.n_removed = part.n_commands = 0;
    size_t bytes = part.n_revoked * sizeof *part.revoked;
    for (; at->removed < all->n_removed && bytes < PART_BYTES; part.n_removed++)
        bytes += strlen(all->removed[at->removed++]);
    for (; at->commands < all->n_commands && bytes < PART_BYTES; part.n_commands++)
        bytes += skein__settings_command__get_packed_size(all->commands[at->commands++]);
    CODEC_SET(&part, part, at->part);
    at->part++;
    return part;
}

static struct settings_transfer *start(struct shared_message *shared)
{
    struct settings_transfer *t = xcalloc(1, sizeof *t);
    t->shared = shared;
    shared->users++;
    return t;
}

struct settings_transfer *settings_transfer_new(const Skein__Settings *message)
{
    struct shared_message *shared = xcalloc(1, sizeof *shared);
    struct cursor end = {0};
    do {
        Skein__Settings part = take_part(message, &end);
        ProtobufCBinaryData packed;
        packed.data = codec_pack(&part.base, &packed.len);
        ARRAY_PUSH(shared->parts, shared->n_parts, packed);
    } while (end.removed < message->n_removed || end.commands < message->n_commands);
    shared->versions = (Skein__Settings){.changed_ms = message->changed_ms,
                                         .has_since_ms = message->has_since_ms,
                                         .since_ms = message->since_ms};
    return start(shared);
}

struct settings_transfer *settings_transfer_share(const struct settings_transfer *other)
{
    return start(other->shared);
}

void settings_transfer_free(struct settings_transfer *t)
{
    if (t != NULL && --t->shared->users == 0) {
        for (size_t i = 0; i < t->shared->n_parts; i++)
            free(t->shared->parts[i].data);
        free(t->shared->parts);
        free(t->shared);
    }
    free(t);
}

const Skein__Settings *settings_transfer_get_versions(const struct settings_transfer *t)
{
    return &t->shared->versions;
}

bool settings_transfer_is_finished(const struct settings_transfer *t)
{
    return t->next_part == t->shared->n_parts;
}

bool settings_transfer_continue(struct settings_transfer *t, struct step *s, const char *host,
                                size_t *sent)
{
    if (!settings_transfer_is_finished(t)) {
        const ProtobufCBinaryData *packed = &t->shared->parts[t->next_part++];
        Skein__Settings *part = skein__settings__unpack(NULL, packed->len, packed->data);
        REQUIRE(part != NULL);
        Skein__Frame frame = SKEIN__FRAME__INIT;
        CODEC_SET(part, parts, (uint32_t)t->shared->n_parts);
        frame.kind_case = SKEIN__FRAME__KIND_SETTINGS;
        frame.settings = part;
        effect_send(s, host, &frame);
        skein__settings__free_unpacked(part, NULL);
        *sent += packed->len;
    }
    return settings_transfer_is_finished(t);
}
