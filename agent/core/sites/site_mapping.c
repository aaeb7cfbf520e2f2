#include "agent/core/sites/site_mapping.h"

#include "agent/core/base/hv_needs.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/sites/sites.h"
#include "agent/core/storage/disk_check.h"
#include "proto/canon.h"

static bool is_local_pool(const Skein__HostCapability *host, const char *name)
{
    for (size_t i = 0; host != NULL && i < host->n_storage; i++)
        if (host->storage[i]->name != NULL && strcmp(host->storage[i]->name, name) == 0)
            return host->storage[i]->has_shared && !host->storage[i]->shared;
    return false;
}

static bool has_local_disk_in(const Skein__VmDetail *vm, const char *directory)
{
    static const struct migration_choice full_copy = {.storage = MIGRATE_STORAGE_ALL};
    for (size_t i = 0; i < vm->n_disks; i++)
        if (vm->disks[i]->path != NULL && disk_is_copied(vm->disks[i], &full_copy) &&
            disk_is_in_directory(vm->disks[i]->path, directory))
            return true;
    return false;
}

static bool vm_uses(const void *arg, enum site_map_kind kind, const char *name)
{
    const struct site_mapping_facts *facts = arg;
    const Skein__VmDetail *vm = facts->vm;
    if (kind == SITE_MAP_POOLS && name[0] == '/')
        return has_local_disk_in(vm, name);
    if (kind != SITE_MAP_NETWORKS)
        return texts_contain_n(vm->storage, vm->n_storage, name) &&
               is_local_pool(facts->from, name) == (kind == SITE_MAP_POOLS);
    _cleanup_(freep) char *at_next_start = xasprintf("network@+:%s", name);
    return texts_contain_n(vm->networks, vm->n_networks, name) ||
           texts_contain_n(vm->needs, vm->n_needs, at_next_start);
}

static struct site_map_host host_of(const char *name, const Skein__HostCapability *cap)
{
    struct site_map_host host = {.name = name};
    if (cap != NULL) {
        host.offers = (const char *const *)cap->offers;
        host.n_offers = cap->n_offers;
    }
    return host;
}

static int make(const struct site_mapping_facts *facts, const struct site_map_move *move,
                struct site_map *ret, struct err *err)
{
    _cleanup_json_ json_t *sites = sites_read(facts->settings), *links = NULL;
    *ret = (struct site_map){0};
    if (json_object_size(sites) == 0)
        return 0;
    const char *from = sites_of_host(sites, facts->view, move->from.name);
    links = sites_links(facts->settings);
    const json_t *link =
        sites_find_link(links, from, sites_of_host(sites, facts->view, move->to.name));
    if (link == NULL)
        return 0;
    const struct site_rules rules = {text_at(link, "networks"), text_at(link, "pools"),
                                     text_at(link, "replicated"),
                                     strcmp(text_at(link, "a"), from) != 0};
    return site_map_make(&rules, move, ret, err);
}

bool site_mapping_crosses(const struct site_mapping_facts *facts, const char *from, const char *to)
{
    _cleanup_json_ json_t *sites = sites_read(facts->settings);
    return sites_of_host(sites, facts->view, from) != sites_of_host(sites, facts->view, to);
}

int site_mapping_make(const struct site_mapping_facts *facts, const char *from, const char *to,
                      bool copies_disks, struct site_map *ret, struct err *err)
{
    const struct site_map_move move = {vm_uses, facts, copies_disks, host_of(from, facts->from),
                                       host_of(to, facts->to)};
    return make(facts, &move, ret, err);
}

/* The "directory:" offers that the destination has if the planned map is right. */
static json_t *assumed_offers(const struct site_map *map, const struct site_map_host *source)
{
    char from[SITE_MAP_NAME_SIZE], pool[SITE_MAP_NAME_SIZE], directory[SITE_MAP_NAME_SIZE];
    json_t *offers = json_array();
    for (const char *at = map->pools; site_map_next(&at, from, pool);) {
        const char *here = from[0] == '/' ? from : site_map_directory_of(source, from);
        if (here != NULL && site_map_find(map->directories, false, here, directory))
            json_array_append_new(offers, json_sprintf("directory:%s %s", pool, directory));
    }
    return offers;
}

int site_mapping_verify(const struct site_mapping_facts *facts, const struct plan_move *move,
                        struct err *err)
{
    static const struct site_map none;
    const struct site_map *planned = move->map != NULL ? move->map : &none;
    struct site_map expected;
    if (move->type != PLAN_MIGRATE || facts->vm == NULL || facts->vm->carried)
        return 0;
    if (move->map != NULL && facts->from == NULL)
        return err_set(err, ERR_INCOMPATIBLE,
                       "VM %s needs a mapping between sites, but %s has not reported its networks "
                       "and pools",
                       move->vm, move->from);
    struct site_map_move derived = {vm_uses, facts, move->how.storage != MIGRATE_STORAGE_NONE,
                                    host_of(move->from, facts->from), host_of(move->to, facts->to)};
    _cleanup_json_ json_t *assumed = assumed_offers(planned, &derived.from);
    _cleanup_(freep) const char **offers = xcalloc(json_array_size(assumed) + 1, sizeof(char *));
    for (size_t i = 0; facts->to == NULL && i < json_array_size(assumed); i++) {
        offers[derived.to.n_offers++] = json_string_value(json_array_get(assumed, i));
        derived.to.offers = offers;
    }
    /* With assumed offers, a failure can also mean that the plan lacks a mapping. */
    int rc = make(facts, &derived, &expected, err);
    if (rc < 0 && facts->to != NULL)
        return err_wrap(err, "%s: VM %s", err->cause, move->vm);
    if (rc == 0 && site_map_equal(planned, &expected))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "the plan does not map the networks and storage of VM %s from %s to %s as the "
                   "cluster settings do now; request the migration again",
                   move->vm, move->from, move->to);
}

int site_mapping_verify_source(const struct node_conf *conf, const struct view *view,
                               const Skein__VmDetail *vm, const struct hv_move *move,
                               struct err *err)
{
    const struct view_host *own = view_find(view, conf->host);
    const struct site_mapping_facts facts = {conf->settings, view, vm,
                                             own != NULL ? own->capability : NULL, NULL};
    const struct plan_move planned = {
        .type = PLAN_MIGRATE,
        .vm = (char *)move->vm,
        .from = (char *)conf->host,
        .to = (char *)move->to,
        .how = move->how,
        .map = site_map_is_empty(&move->map) ? NULL : (struct site_map *)&move->map};
    return site_mapping_verify(&facts, &planned, err);
}

void site_mapping_find_networks(const struct node_conf *conf, const struct view *view,
                                struct hv_move *move)
{
    struct site_mapping_facts facts = {.settings = conf->settings, .view = view};
    struct err ignored; /* the planner's part of the doctor reports it */
    if (reports_recall_vm(view_find(view, conf->host), move->uuid, &facts.vm) == TRI_YES)
        site_mapping_make(&facts, conf->host, move->to, false, &move->map, &ignored);
}
