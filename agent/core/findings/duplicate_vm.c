#include "agent/core/findings/duplicate_vm.h"

#include "proto/base/util.h"

struct copy {
    const struct view_host *host;
    const Skein__VmDetail *vm;
    msec since;
};

static int by_uuid(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    int order = strcmp(x->vm->uuid, y->vm->uuid);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

static struct copy *running(const struct view *view, size_t *ret_n)
{
    struct copy *all = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        for (size_t k = 0; k < host->n_vms && !host->gone; k++) {
            if (host->runs_since[k] == 0)
                continue;
            ARRAY_APPEND(all, n, cap, (struct copy){host, host->vms[k], host->runs_since[k]});
        }
    }
    ARRAY_SORT(all, n, by_uuid);
    *ret_n = n;
    return all;
}

static bool at_once(const struct copy *a, const struct copy *b)
{
    msec until = MIN(a->host->detail_mono, b->host->detail_mono);
    return strcmp(a->vm->uuid, b->vm->uuid) == 0 &&
           until - MAX(a->since, b->since) >= DUPLICATE_VM_MS;
}

size_t duplicate_vm_find(const struct view *view, struct duplicate_vm **ret)
{
    size_t n, found = 0, cap = 0;
    _cleanup_(freep) struct copy *all = running(view, &n);
    *ret = NULL;
    for (size_t i = 1; i < n; i++) {
        bool told = found > 0 && strcmp((*ret)[found - 1].vm->uuid, all[i].vm->uuid) == 0;
        if (told || !at_once(&all[i - 1], &all[i]))
            continue;
        ARRAY_APPEND(*ret, found, cap,
                     (struct duplicate_vm){all[i].vm, {all[i - 1].host->name, all[i].host->name}});
    }
    return found;
}
