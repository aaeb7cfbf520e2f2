#include "agent/core/model/fleet_check.h"

#include "planner/check/rule_states.h"
#include "planner/core/model/fitness.h"
#include "planner/core/model/fleet_json.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

static struct vm_outline outline_vm(const void *ctx, int i)
{
    const struct fleet_model *fleet = ctx;
    const struct model_vm *vm = &fleet->vms[i];
    return (struct vm_outline){.name = vm->name,
                               .uuid = vm->uuid,
                               .host = vm->home_name,
                               .state = vm_state_name(vm->state),
                               .owner = vm->owner,
                               .vcpus = vm->vcpus,
                               .memory_mib = vm->memory_mib,
                               .memory_used_mib = vm->memory_used_mib,
                               .hugepages_kib = vm->hugepages_kib};
}

static const char *find_tag(const void *ctx, int i, const char *key)
{
    const struct fleet_model *fleet = ctx;
    return model_tag(&fleet->vms[i].tags, key);
}

static json_t *describe_vm(const void *ctx, int i, const json_t *like)
{
    const struct fleet_model *fleet = ctx;
    return fleet_vm_to_json(&fleet->vms[i], like);
}

static struct vm_source source_of(const struct fleet_model *fleet)
{
    return (struct vm_source){fleet, (int)fleet->n_vms, outline_vm, find_tag, describe_vm};
}

static json_t *snapshot_without_vms(const struct fleet_model *fleet)
{
    json_t *snapshot = json_copy(fleet->terms);
    json_object_set_new(snapshot, "hosts", fleet_hosts_to_json(fleet));
    return snapshot;
}

void fleet_recheck(const struct fleet_model *fleet, struct recheck_options options,
                   struct recheck_action *actions, size_t n)
{
    _cleanup_json_ json_t *snapshot = snapshot_without_vms(fleet);
    const struct vm_source vms = source_of(fleet);
    struct err err;
    options.vms = &vms;
    int rc = plan_recheck(snapshot, &options, actions, n, &err);
    REQUIRE(rc == 0); /* it fails only if the hosts or the VMs are missing */
}

void fleet_veto_hot_destinations(const struct fleet_model *fleet, struct recheck_action *actions,
                                 size_t n)
{
    if (!fitness_has_cool_host(fleet->hosts, fleet->n_hosts))
        return;
    for (const struct model_host *h = fleet->hosts; h < fleet->hosts + fleet->n_hosts; h++)
        for (size_t i = 0; fitness_is_in_hot_air(h) && i < n; i++)
            if (actions[i].veto == NULL && text_is(actions[i].to, h->name))
                actions[i].veto = "the destination is losing its cooling (HOT_INLET)";
}

json_t *fleet_rule_states(const struct fleet_model *fleet)
{
    _cleanup_json_ json_t *snapshot = snapshot_without_vms(fleet);
    const struct vm_source vms = source_of(fleet);
    return rule_states_compute(snapshot, &vms);
}
