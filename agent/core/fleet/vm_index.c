#include "agent/core/fleet/vm_index.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

struct vm_index_entry {
    UT_hash_handle hh;
    struct vm_copy *first; /* never NULL */
    char uuid[];
};

static struct vm_index_entry *find_entry(const struct vm_index *index, const char *uuid)
{
    struct vm_index_entry *entry;
    HASH_FIND_STR(index->entries, uuid, entry);
    return entry;
}

static void add_copy(struct vm_index *index, struct vm_copy *copy)
{
    struct vm_index_entry *entry = find_entry(index, copy->vm->uuid);
    if (entry == NULL) {
        size_t size = strlen(copy->vm->uuid) + 1;
        entry = xcalloc(1, sizeof *entry + size);
        memcpy(entry->uuid, copy->vm->uuid, size);
        HASH_ADD_STR(index->entries, uuid, entry);
    }
    struct vm_copy **link = &entry->first;
    while (*link != NULL && strcmp((*link)->host->name, copy->host->name) <= 0)
        link = &(*link)->next;
    copy->next = *link;
    *link = copy;
}

static void remove_copy(struct vm_index *index, struct vm_copy *copy)
{
    struct vm_index_entry *entry = find_entry(index, copy->vm->uuid);
    REQUIRE(entry != NULL && index->entries != NULL);
    struct vm_copy **link = &entry->first;
    while (*link != copy)
        link = &(*link)->next;
    *link = copy->next;
    if (entry->first == NULL) {
        HASH_DEL(index->entries, entry);
        free(entry);
    }
}

struct vm_copy *vm_index_add_host(struct vm_index *index, const struct view_host *host)
{
    struct vm_copy *copies = xcalloc(host->n_vms, sizeof *copies);
    for (size_t i = 0; i < host->n_vms; i++) {
        copies[i] = (struct vm_copy){.host = host, .vm = host->vms[i], .position = i};
        if (copies[i].vm->uuid != NULL)
            add_copy(index, &copies[i]);
    }
    return copies;
}

void vm_index_remove_host(struct vm_index *index, struct vm_copy *copies, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (copies[i].vm->uuid != NULL)
            remove_copy(index, &copies[i]);
    free(copies);
}

const struct vm_copy *vm_index_find(const struct vm_index *index, const char *uuid)
{
    if (uuid == NULL)
        return NULL;
    const struct vm_index_entry *entry = find_entry(index, uuid);
    return entry != NULL ? entry->first : NULL;
}
