#include "agent/core/ha/dictionaries.h"

#include "proto/base/sorted.h"

static ProtobufCBinaryData *dictionary_of(const Skein__VmRecord *vm)
{
    Skein__HostSigned *definition = vm->definition;
    return definition != NULL && definition->dictionary.len > 0 ? &definition->dictionary : NULL;
}

static int compare(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b)
{
    if (a->len != b->len)
        return a->len < b->len ? -1 : 1;
    return a->data == b->data ? 0 : memcmp(a->data, b->data, a->len);
}

static size_t position(const struct dictionaries *all, const ProtobufCBinaryData *bytes)
{
    return LOWER_BOUND(i, all->n, compare(&all->items[i].bytes, bytes) < 0);
}

void dictionaries_share(struct dictionaries *all, Skein__VmRecord *vm)
{
    ProtobufCBinaryData *own = dictionary_of(vm);
    if (own == NULL)
        return;
    size_t at = position(all, own);
    if (at < all->n && compare(&all->items[at].bytes, own) == 0) {
        free(own->data);
    } else {
        ARRAY_INSERT(all->items, all->n, all->cap, at, (struct dictionary){.bytes = *own});
        all->bytes += own->len;
    }
    struct dictionary *shared = &all->items[at];
    *own = shared->bytes;
    shared->users++;
    if (!vm->protect && shared->unprotected_users++ == 0)
        all->unprotected_bytes += own->len;
}

void dictionaries_unshare(struct dictionaries *all, Skein__VmRecord *vm)
{
    ProtobufCBinaryData *own = dictionary_of(vm);
    if (own == NULL)
        return;
    size_t at = position(all, own);
    REQUIRE(at < all->n && all->items[at].bytes.data == own->data);
    struct dictionary *shared = &all->items[at];
    if (!vm->protect && --shared->unprotected_users == 0)
        all->unprotected_bytes -= own->len;
    if (--shared->users > 0) {
        own->data = xmemdup(own->data, own->len);
        return;
    }
    all->bytes -= own->len;
    memmove(shared, shared + 1, (--all->n - at) * sizeof *shared);
}

size_t dictionaries_number(const struct dictionaries *all, const Skein__VmRecord *vm)
{
    const ProtobufCBinaryData *own = dictionary_of(vm);
    return own != NULL ? position(all, own) + 1 : 0;
}

void dictionaries_done(struct dictionaries *all)
{
    for (size_t i = 0; i < all->n; i++)
        free(all->items[i].bytes.data);
    free(all->items);
    *all = (struct dictionaries){0};
}
