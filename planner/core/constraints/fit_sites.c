#include "planner/core/constraints/fit_sites.h"

#include "planner/core/constraints/needs.h"
#include "planner/core/model/network.h"
#include "proto/base/texts.h"

static const char *find_string(const struct model_strings *list, const char *text)
{
    size_t i = texts_index_n(list->items, list->n, text);
    return i < (size_t)list->n ? list->items[i] : NULL;
}

static const struct model_storage *find_pool(const struct model_host *h, const char *name)
{
    return FIND_BY_TEXT(h->storage, h->n_storage, name, name);
}

/* The persistent definition can name further networks. */
static bool vm_uses(const void *arg, enum site_map_kind kind, const char *name)
{
    const struct fit_crossing *x = arg;
    const struct model_vm *vm = x->vm;
    const struct model_storage *pool = find_pool(x->from, name);
    if (kind != SITE_MAP_NETWORKS)
        return find_string(&vm->storage, name) != NULL &&
               (pool != NULL && pool->shared == TRI_NO) == (kind == SITE_MAP_POOLS);
    for (int i = 0; i < vm->n_needs; i++)
        if (strcmp(vm->needs[i].kind, "network") == 0 &&
            strcmp(vm->needs[i].offer + strlen("network:"), name) == 0)
            return true;
    return find_string(&vm->networks, name) != NULL;
}

static struct site_map_host host_of(const struct model_host *h)
{
    return (struct site_map_host){h->name, h->offers.items, (size_t)h->offers.n};
}

/* Another manager would not keep to the budget of the link. A disk copy can replace the disk that
 * the other site has kept, so only a user may request it. */
bool fit_sites_are_open(const struct fit_crossing *x)
{
    const struct model_link *link = site_link(x->m, x->from->site, x->to->site);
    return link != NULL && link->is_open && x->to->drain_to_site == NULL && !x->vm->carried &&
           vm_can_migrate_live(x->vm) && !fit_has_local_disk(x->vm, x->from);
}

int fit_sites_map(const struct fit_crossing *x, struct site_map *ret, struct err *err)
{
    *ret = (struct site_map){0};
    if (!fit_sites_are_mapped(x))
        return 0;
    const struct model_link *link = site_link(x->m, x->from->site, x->to->site);
    const struct site_rules rules = {link->networks, link->pools, link->replicated,
                                     link->a != x->from->site};
    const struct site_map_move move = {vm_uses, x,
                                       x->copy_storage && fit_has_local_disk(x->vm, x->from),
                                       host_of(x->from), host_of(x->to)};
    return site_map_make(&rules, &move, ret, err);
}

static enum fit_code change_mapping(const struct fit_crossing *x, enum fit_code code,
                                    struct fit_refusal *ret)
{
    bool is_network = code == FIT_NETWORK;
    const struct model_link *link = site_link(x->m, x->from->site, x->to->site);
    return fit_relax(ret, code, NULL, QUANTITY_UNKNOWN, NULL,
                     "create the %s on %s, or change the setting links.%s.%s.%s",
                     is_network ? "network" : "pool", x->to->name, link->a, link->b,
                     is_network ? "networks" : "pools");
}

static enum fit_code check_networks(const struct fit_crossing *x, const struct site_map *map,
                                    struct fit_refusal *ret)
{
    const struct model_vm *vm = x->vm;
    char mapped[SITE_MAP_NAME_SIZE];
    if (map->networks[0] != '\0' && vm->managed_save == TRI_YES)
        return fit_relax(ret,
                         fit_refuse(ret, FIT_NETWORK,
                                    "the saved state of %s names networks that are mapped",
                                    vm_label(vm)),
                         NULL, QUANTITY_UNKNOWN, NULL, "start the VM, and migrate it live");
    for (int i = 0; i < vm->networks.n; i++) {
        const char *name = vm->networks.items[i];
        bool is_mapped = site_map_find(map->networks, false, name, mapped);
        if (!is_mapped && vm_boots_afresh(vm))
            continue;
        if (!x->to->networks.known)
            return fit_refuse(ret, FIT_UNKNOWN_NETWORKS, "the networks of %s are not known",
                              x->to->name);
        const char *there = is_mapped ? mapped : name;
        if (find_string(&x->to->networks, there) != NULL || network_is_on_demand(x->to, there))
            continue;
        if (is_mapped)
            fit_refuse(ret, FIT_NETWORK, "%s lacks network %s, to which network %s of %s is mapped",
                       x->to->name, mapped, name, vm_label(vm));
        else
            fit_refuse(ret, FIT_NETWORK, "%s lacks network %s, which %s needs", x->to->name, name,
                       vm_label(vm));
        return change_mapping(x, FIT_NETWORK, ret);
    }
    return FIT_OK;
}

static enum fit_code check_pools(const struct fit_crossing *x, const struct site_map *map,
                                 struct fit_refusal *ret)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    for (const char *at = map->pools; site_map_next(&at, from, to);) {
        const struct model_storage *pool = find_pool(x->to, to);
        /* Only the agents know which VMs have disks in a directory without a pool. */
        if (from[0] == '/' || (pool != NULL && pool->shared == TRI_NO))
            continue;
        fit_refuse(ret, FIT_STORAGE, "%s is mapped to %s, but %s has no local pool of that name",
                   from, to, x->to->name);
        return change_mapping(x, FIT_STORAGE, ret);
    }
    return FIT_OK;
}

enum fit_code fit_sites_check(const struct fit_crossing *x, struct fit_refusal *ret)
{
    struct site_map map;
    struct err why;
    if (fit_sites_map(x, &map, &why) < 0)
        return change_mapping(
            x, fit_refuse(ret, fit_code_from_name(why.cause), "%s: %s", vm_label(x->vm), why.msg),
            ret);
    enum fit_code code = check_networks(x, &map, ret);
    return code != FIT_OK ? code : check_pools(x, &map, ret);
}

static enum fit_code check_need(const struct fit_crossing *x, const struct site_map *map,
                                struct model_need need, struct fit_refusal *ret)
{
    struct model_vm vm = *x->vm;
    int item = 0;
    _cleanup_(freep) char *mapped = site_map_need(map, need.offer);
    if (mapped != NULL && mapped[0] == '\0')
        return FIT_OK;
    /* needs_check() compares the model's strings by their addresses. */
    const char *offered = mapped != NULL ? find_string(&x->to->offers, mapped) : need.offer;
    need.offer = offered != NULL ? offered : mapped;
    vm.needs = &need;
    vm.n_needs = 1;
    enum fit_code code = needs_check(&vm, x->to, &item, ret);
    if (code != FIT_OK && ret != NULL && ret->subject == mapped)
        ret->subject = NULL;
    return code;
}

enum fit_code fit_sites_check_needs(const struct fit_crossing *x, int *item,
                                    struct fit_refusal *ret)
{
    struct site_map map;
    struct err ignored; /* fit_sites_check() reports it */
    enum fit_code code = FIT_OK;
    fit_sites_map(x, &map, &ignored);
    while (code == FIT_OK && *item < x->vm->n_needs)
        code = check_need(x, &map, x->vm->needs[(*item)++], ret);
    return code;
}

enum fit_code fit_sites_check_restart(const struct fit_crossing *x, struct fit_refusal *ret)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    struct site_map map;
    struct err ignored;
    fit_sites_map(x, &map, &ignored);
    for (const char *at = map.networks; site_map_next(&at, from, to);)
        if (strcmp(from, to) != 0)
            return fit_relax(ret,
                             fit_refuse(ret, FIT_NETWORK,
                                        "network %s of %s is called %s in site %s, and a restart "
                                        "cannot change the VM's networks",
                                        from, vm_label(x->vm), to, x->to->site),
                             NULL, QUANTITY_UNKNOWN, NULL,
                             "give the network the same name in both sites");
    return FIT_OK;
}

/* A mount is described as "nfs filer:/vms on /srv/vms". */
static const char *mount_point(const struct model_storage *s)
{
    return s != NULL && s->mount != NULL ? strstr(s->mount, " on /") : NULL;
}

const struct model_storage *fit_sites_replica(const struct fit_crossing *x, const char *storage)
{
    if (!fit_sites_are_mapped(x))
        return NULL;
    const char *here = mount_point(find_pool(x->from, storage));
    const struct model_link *link = site_link(x->m, x->from->site, x->to->site);
    if (here == NULL || !site_map_find(link->replicated, false, storage, NULL))
        return NULL;
    for (int i = 0; i < x->to->n_storage; i++) {
        const char *there = mount_point(&x->to->storage[i]);
        if (there != NULL && strcmp(here, there) == 0)
            return &x->to->storage[i];
    }
    return NULL;
}

const struct model_storage *fit_sites_copy_target(const struct fit_crossing *x)
{
    char to[SITE_MAP_NAME_SIZE];
    struct site_map map;
    struct err ignored;
    if (!fit_sites_are_mapped(x) || fit_sites_map(x, &map, &ignored) < 0)
        return NULL;
    for (int i = 0; i < x->vm->storage.n; i++)
        if (site_map_find(map.pools, false, x->vm->storage.items[i], to))
            return find_pool(x->to, to);
    return NULL;
}
