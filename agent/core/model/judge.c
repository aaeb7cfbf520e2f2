#include "agent/core/model/judge.h"

#include "agent/core/model/fleet_files.h"
#include "agent/core/model/reported.h"
#include "planner/core/constraints/fit.h"
#include "planner/core/constraints/processor.h"

#define SOURCE "(source)"

/* Capacity is not judged. An older source does not report its capability, and is then assumed to
 * have the destination's pools. */
static void add_hosts(struct fleet_model *fleet, const struct judge_pair *pair)
{
    fleet_put_host(fleet, SOURCE);
    struct model_host *to = fleet_put_host(fleet, pair->to_name), *from = &fleet->hosts[0];
    from->state = to->state = HOST_UP;
    fleet_set_capability(fleet, to, pair->to);
    to->on_demand_networks = fleet_split_names(fleet, pair->on_demand);
    if (pair->from != NULL) {
        fleet_set_capability(fleet, from, pair->from);
    } else {
        from->storage = to->storage;
        from->n_storage = to->n_storage;
    }
}

static void add_vm(struct fleet_model *fleet, const struct judge_pair *pair)
{
    const Skein__VmDetail *detail = pair->vm;
    struct model_vm *vm = fleet_put_vm(fleet, detail->uuid != NULL ? detail->uuid : "?");
    vm->name = detail->name;
    vm->home_name = SOURCE;
    vm->state = pair->offline ? VM_STOPPED : VM_RUNNING;
    vm->vcpus = METRIC_GET(detail, vcpus);
    vm->memory_mib = METRIC_GET(detail, memory_mib);
    fleet_set_needs(fleet, vm, detail);
    fleet_add_read_only_files(fleet, detail, NULL, vm); /* disk_check.h checks the writable disks */
    if (pair->from == NULL && processor_is_hosts(detail->cpu_model))
        vm->cpu_model = NULL; /* the planner has compared the two */
}

/* The map becomes the rules of a link between the two hosts. */
static void add_map(struct fleet_model *fleet, const struct site_map *map)
{
    fleet->hosts[0].site = "source";
    fleet->hosts[1].site = "destination";
    json_object_set_new(fleet->terms, "site_links",
                        json_pack("[{s:s, s:s, s:s, s:s, s:s}]", "a", "source", "b", "destination",
                                  "networks", map->networks, "pools", map->pools, "replicated",
                                  map->replicated));
}

int judge_pair(const struct judge_pair *pair, judge_found found, void *arg, struct err *err)
{
    struct fit_refusal why;
    struct fit_at at = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    if (pair->to_name == NULL || strcmp(pair->to_name, SOURCE) == 0)
        return err_set(err, ERR_INVALID, "the destination has no valid name");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    add_hosts(fleet, pair);
    add_vm(fleet, pair);
    if (pair->map != NULL && !site_map_is_empty(pair->map))
        add_map(fleet, pair->map);
    int rc = model_from_fleet(fleet, &m, err);
    if (rc < 0)
        return rc;
    int from = model_find_host(m, SOURCE), to = model_find_host(m, pair->to_name);
    for (enum fit_code c; (c = fit_next(m, 0, from, to, pair->copy_storage, &at, &why)) != FIT_OK;)
        if (!inventory_lifts(pair->accepted, c))
            found(arg, fit_code_name(c), why.message, why.relax);
    return 0;
}
