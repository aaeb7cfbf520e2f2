#include "agent/core/leader/settings_transfer.h"

#include "proto/codec.h"

#define PART_BYTES (CODEC_FRAME_MAX / 4)

struct shared_message {
    Skein__Settings *message;
    uint32_t parts;
    size_t users;
};

/* The start of a part. */
struct cursor {
    uint32_t part;
    size_t removed, commands;
};

struct settings_transfer {
    struct shared_message *shared;
    struct cursor next;
};

/* Returns the part at the cursor, which borrows from the message, and advances the cursor. */
static Skein__Settings take_part(const Skein__Settings *all, struct cursor *at, size_t *ret_bytes)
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
    *ret_bytes = bytes;
    return part;
}

static struct settings_transfer *start(struct shared_message *shared)
{
    struct settings_transfer *t = xcalloc(1, sizeof *t);
    t->shared = shared;
    shared->users++;
    return t;
}

struct settings_transfer *settings_transfer_new(Skein__Settings *message)
{
    struct shared_message *shared = xcalloc(1, sizeof *shared);
    struct cursor end = {0};
    size_t bytes;
    do {
        take_part(message, &end, &bytes);
    } while (end.removed < message->n_removed || end.commands < message->n_commands);
    shared->message = message;
    shared->parts = end.part;
    return start(shared);
}

struct settings_transfer *settings_transfer_share(const struct settings_transfer *other)
{
    return start(other->shared);
}

void settings_transfer_free(struct settings_transfer *t)
{
    if (t != NULL && --t->shared->users == 0) {
        skein__settings__free_unpacked(t->shared->message, NULL);
        free(t->shared);
    }
    free(t);
}

const Skein__Settings *settings_transfer_message(const struct settings_transfer *t)
{
    return t->shared->message;
}

bool settings_transfer_is_finished(const struct settings_transfer *t)
{
    return t->next.part == t->shared->parts;
}

bool settings_transfer_continue(struct settings_transfer *t, struct step *s, const char *host,
                                size_t *sent)
{
    if (!settings_transfer_is_finished(t)) {
        size_t bytes;
        Skein__Settings part = take_part(t->shared->message, &t->next, &bytes);
        Skein__Frame frame = SKEIN__FRAME__INIT;
        CODEC_SET(&part, parts, t->shared->parts);
        frame.kind_case = SKEIN__FRAME__KIND_SETTINGS;
        frame.settings = &part;
        effect_send(s, host, &frame);
        *sent += bytes;
    }
    return settings_transfer_is_finished(t);
}
