#include "agent/core/fleet/vm_index.h"

#include <search.h>

static int compare_uuids(const void *a, const void *b)
{
    const struct vm_copy *x = a, *y = b;
    return strcmp(x->vm->uuid, y->vm->uuid);
}

/* A tree node begins with the pointer to its key, which also serves as the head of the list. */
static void add_copy(struct vm_index *index, struct vm_copy *copy)
{
    struct vm_copy **link = tsearch(copy, &index->root, compare_uuids);
    REQUIRE(link != NULL);
    if (*link == copy)
        return;
    while (*link != NULL && strcmp((*link)->host->name, copy->host->name) <= 0)
        link = &(*link)->next;
    copy->next = *link;
    *link = copy;
}

static void remove_copy(struct vm_index *index, struct vm_copy *copy)
{
    struct vm_copy **link = tfind(copy, &index->root, compare_uuids);
    REQUIRE(link != NULL);
    if (*link == copy && copy->next == NULL) {
        tdelete(copy, &index->root, compare_uuids);
        return;
    }
    while (*link != copy)
        link = &(*link)->next;
    *link = copy->next;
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
    const Skein__VmDetail vm = {.uuid = (char *)uuid};
    struct vm_copy *const *first = tfind(&(struct vm_copy){.vm = &vm}, &index->root, compare_uuids);
    return first != NULL ? *first : NULL;
}
