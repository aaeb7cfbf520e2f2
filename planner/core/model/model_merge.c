/* model_merge.c - merge a document's hosts and VMs into the previous model of a base
 * (model_base_update). Copying all VMs of a large cluster would take as long as a placement, so
 * their array is edited in place. */
#include "planner/core/model/model_parser.h"
#include "planner/core/model/prefetch.h"
#include "proto/base/sorted.h"

void model_keep_hosts(struct parser *p)
{
    const struct model *old = p->shared->previous;
    _cleanup_(freep) bool *replaced = xcalloc((size_t)old->n_hosts + 1, sizeof *replaced);
    for (size_t i = 0; i < p->n_hosts; i++) {
        int h = model_find_host(old, p->hosts[i].host.name);
        if (h != MODEL_NONE)
            replaced[h] = true;
    }
    ARRAY_RESERVE(p->hosts, p->cap_hosts, p->n_hosts + (size_t)old->n_hosts);
    for (int h = 0; h < old->n_hosts; h++) {
        if (replaced[h])
            continue;
        p->hosts[p->n_hosts] = (struct raw_host){.host = old->hosts[h], .index = MODEL_NONE};
        p->hosts[p->n_hosts++].host.n_vms = 0;
    }
}

/* For each host of the previous model, its new index, or MODEL_NONE if the document replaces the
 * host. The caller frees the result. */
static int *renumber_hosts(const struct parser *p, const struct model *old)
{
    int *ret = xcalloc((size_t)old->n_hosts + 1, sizeof *ret);
    for (int h = 0, now = 0; h < old->n_hosts; h++) {
        while (p->hosts[now].host.name != old->hosts[h].name)
            now++;
        ret[h] = p->hosts[now].index == MODEL_NONE ? now : MODEL_NONE;
    }
    return ret;
}

/* The first VM whose ID does not sort before `id`. */
static int lower_bound(const struct model *m, const char *id)
{
    return LOWER_BOUND(i, m->n_vms, strcmp(m->vms[i].id, id) < 0);
}

/* Clears everything that model_resolve() derives from other parts of the document. */
static void keep_vm(struct model_vm *vm, int host)
{
    /* After a fork, each page that is written has to be copied. */
    if (vm->host == host && vm->home == host && vm->n_namesakes == 0 && !vm->in_flight &&
        vm->keep_rule == MODEL_NONE && vm->in_flight_to == MODEL_NONE)
        return;
    vm->host = vm->home = host;
    vm->namesakes = NULL;
    vm->n_namesakes = 0;
    vm->keep_rule = vm->in_flight_to = MODEL_NONE;
    vm->in_flight = false;
}

/* Sets the new index of each VM of the previous model, or MODEL_NONE, and that of each VM of the
 * document. Returns the number of VMs, or an error. */
static int renumber_vms(const struct parser *p, const struct model *old, int *old_to, int *new_to)
{
    _cleanup_(freep) int *host_to = renumber_hosts(p, old);
    int n = 0, v = 0;
    for (size_t i = 0; i <= p->n_vms; i++) {
        const char *id = i < p->n_vms ? p->vms[i].vm.id : NULL;
        for (int end = id != NULL ? lower_bound(old, id) : old->n_vms; v < end; v++) {
            PREFETCH_FIELD(old, v, host);
            PREFETCH_FIELD(old, v, keep_rule);
            int host = old->vms[v].host != MODEL_NONE ? host_to[old->vms[v].host] : MODEL_NONE;
            old_to[v] = host != MODEL_NONE ? n++ : MODEL_NONE;
            keep_vm(&old->vms[v], host);
        }
        if (id == NULL)
            break;
        const struct model_vm *same = v < old->n_vms && old->vms[v].id == id ? &old->vms[v] : NULL;
        if (same != NULL && same->host != MODEL_NONE && host_to[same->host] != MODEL_NONE)
            return model_refuse_duplicate_vm(p, p->vms[i].index, id);
        new_to[i] = n++;
    }
    return n;
}

struct model_vm *model_reserve_vms(struct model_shared *shared, size_t n)
{
    ARRAY_RESERVE(shared->vms, shared->cap_vms, n + 1);
    return shared->vms;
}

int model_merge_vms(struct parser *p)
{
    static const struct model empty;
    const struct model *old = p->shared->previous != NULL ? p->shared->previous : &empty;
    _cleanup_(freep) int *old_to = xcalloc((size_t)old->n_vms + 1, sizeof *old_to);
    _cleanup_(freep) int *new_to = xcalloc(p->n_vms + 1, sizeof *new_to);
    int n = renumber_vms(p, old, old_to, new_to);
    if (n < 0)
        return n;
    struct model_vm *vms = p->m->vms = model_reserve_vms(p->shared, (size_t)n);
    p->m->n_vms = n;
    /* The VMs keep their order, so neither loop overwrites a VM that has yet to move. */
    for (int v = 0; v < old->n_vms; v++)
        if (old_to[v] != MODEL_NONE && old_to[v] < v)
            vms[old_to[v]] = vms[v];
    for (int v = old->n_vms; v-- > 0;)
        if (old_to[v] > v)
            vms[old_to[v]] = vms[v];
    for (size_t i = 0; i < p->n_vms; i++)
        vms[new_to[i]] = p->vms[i].vm;
    return 0;
}
