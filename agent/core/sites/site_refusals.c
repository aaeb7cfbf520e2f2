#include "agent/core/sites/site_refusals.h"

#include "agent/core/sites/site_mapping.h"
#include "agent/core/sites/sites.h"
#include "agent/core/storage/disk_check.h"
#include "agent/core/storage/shared_files.h"
#include "proto/canon.h"

/* The leader checks in its main loop. After PAIRS_COMPLETE pairs of a VM and a host, the check of
 * a VM ends at the first host that accepts the VM. The number of refusals is limited too, because
 * they must fit into one response. */
#define PAIRS_COMPLETE 1000
#define PAIRS_MAX 5000
#define REFUSALS_MAX 2000

static const struct migration_choice full_copy = {.storage = MIGRATE_STORAGE_ALL,
                                                  .between_sites = true};

struct survey {
    const struct settings *settings;
    const struct view *view;
    const struct view_host **destinations;
    size_t n_destinations, pairs, refusals;
};

static bool needs_copy(const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_disks && vm->state != SKEIN__VM_STATE__VM_STOPPED; i++)
        if (disk_is_copied(vm->disks[i], &full_copy))
            return true;
    return false;
}

static int check_pair(const struct survey *s, const Skein__VmDetail *vm,
                      const struct view_host *from, const struct view_host *to, struct err *err)
{
    struct site_map map;
    const struct site_mapping_facts facts = {s->settings, s->view, vm, from->capability,
                                             to->capability};
    const struct disk_move move = {vm, &full_copy, to->name, &map};
    if (site_mapping_make(&facts, from->name, to->name, true, &map, err) < 0)
        return err_wrap(err, "%s", err->cause);
    if (shared_files_check_return(s->view, &move, err) < 0)
        return -(int)err->code;
    return disk_check_move(&move, to->capability, to->vms, to->n_vms, err);
}

static void check_vm(struct survey *s, const Skein__VmDetail *vm, const struct view_host *from,
                     json_t *all)
{
    _cleanup_json_ json_t *by_host = json_object();
    for (size_t i = 0; i < s->n_destinations && s->pairs < PAIRS_MAX && s->refusals < REFUSALS_MAX;
         i++) {
        struct err why = {0};
        s->pairs++;
        if (check_pair(s, vm, from, s->destinations[i], &why) == -ERR_INCOMPATIBLE) {
            json_object_set_new(by_host, s->destinations[i]->name, json_string(why.msg));
            s->refusals++;
        } else if (s->pairs > PAIRS_COMPLETE) {
            break;
        }
    }
    if (json_object_size(by_host) > 0)
        json_object_set(all, vm->uuid, by_host);
}

static bool is_in_site(const json_t *sites, const struct view *view, const struct view_host *host,
                       const char *site)
{
    return host->capability != NULL && text_is(sites_of_host(sites, view, host->name), site);
}

json_t *site_refusals(const struct settings *settings, const struct view *view, const char *site,
                      const char *to_site)
{
    _cleanup_json_ json_t *sites = sites_read(settings);
    _cleanup_(freep) const struct view_host **destinations =
        xcalloc(view_count(view) + 1, sizeof(struct view_host *));
    struct survey s = {.settings = settings, .view = view, .destinations = destinations};
    json_t *all = json_object();
    FOR_EACH_VIEW_HOST (host, view)
        if (is_in_site(sites, view, host, to_site))
            destinations[s.n_destinations++] = host;
    FOR_EACH_VIEW_HOST (from, view) {
        if (!is_in_site(sites, view, from, site))
            continue;
        for (size_t k = 0; k < from->n_vms; k++)
            if (needs_copy(from->vms[k]))
                check_vm(&s, from->vms[k], from, all);
    }
    return all;
}
