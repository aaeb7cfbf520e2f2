/* what_if.c - the protected VMs and the hypothetical changes that a preview considers. */
#include "agent/core/planning/planning.h"
#include "agent/core/restart/restart_plan.h"
#include "planner/core/model/fleet_json.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/plan_request.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/refusals.h"

static bool is_placed(const json_t *request, const Skein__VmRecord *vm)
{
    return vm->protect &&
           json_find_object_by_string(json_object_get(request, "placed"), "uuid", vm->uuid) != NULL;
}

/* Reports that the VM's definition has a local medium, which can block a restart on other hosts. */
static json_t *medium_obstacle(const Skein__VmRecord *vm, const Skein__VmDefinition *d)
{
    return json_pack(
        "{s:s, s:o, s:o}", "code", fit_code_name(FIT_MEDIUM), "reason",
        json_sprintf("the definition of %s has the local file %s in drive %s, which the running VM "
                     "does not use",
                     vm->name, d->local_medium, d->local_medium_drive),
        "remedy",
        json_sprintf("remove the medium from the definition: %s",
                     SHELL("virsh change-media %s %s --eject --config",
                           shell_choose_vm_name_or_uuid(vm->name, vm->uuid),
                           d->local_medium_drive)));
}

void planning_list_protected_vms(const struct state *state, json_t *request,
                                 struct start_order *order, json_t *orders)
{
    json_t *uuids = json_array(), *host_cpu = json_array(), *obstacles = json_object();
    json_t *definitions = json_array();
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms(state_ha(state), &vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *vm = vms[i];
        _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
        struct err err;
        if (!vm->protect ||
            host_signed_peek(vm->definition, &skein__vm_definition__descriptor, &m, &err) < 0)
            continue;
        const Skein__VmDefinition *d = (const Skein__VmDefinition *)m;
        if (d->vm == NULL)
            continue;
        if (order != NULL)
            json_object_set_new(orders, vm->uuid, start_order_describe(order, state, d->vm));
        if (!protection_covers(vm) && !is_placed(request, vm))
            continue;
        json_array_append_new(uuids, json_string(vm->uuid));
        if (restart_vm_uses_host_cpu_model(d))
            json_array_append_new(host_cpu, json_string(vm->uuid));
        if (d->needs_differ || restart_accepts_weaker_confinement(state_settings(state), d))
            json_array_append_new(definitions, restart_describe_vm(state_settings(state), vm, d));
        if (d->local_medium != NULL && d->local_medium_drive != NULL)
            json_object_set_new(obstacles, vm->uuid, medium_obstacle(vm, d));
    }
    json_object_set_new(request, "definitions", definitions);
    json_object_set_new(request, "obstacles", obstacles);
    json_object_set_new(request, "vms", uuids);
    json_object_set_new(request, "host_cpu", host_cpu);
}

void planning_add_protected_vms_to_request(const struct state *state, json_t *request)
{
    const struct ha_consent *consent = ha_consent(state_ha(state));
    const char *kind = text_of(request, "kind");
    const json_t *placed = json_object_get(request, "placed");
    bool assumes_change = placed != NULL || json_object_get(request, "rule") != NULL;
    if (strcmp(kind, "drain") != 0 && strcmp(kind, "restart") != 0)
        return;
    if (json_object_get(request, "vms") != NULL || (consent == NULL && !assumes_change))
        return;
    planning_list_protected_vms(state, request, NULL, NULL);
    for (size_t i = 0; consent != NULL && consent->n_tags == 0 && i < json_array_size(placed);
         i++) {
        const json_t *vm = json_array_get(placed, i);
        /* A VM that is not in the inventory yet is assumed to be protected. */
        if (ha_vm(state_ha(state), text_of(vm, "uuid")) == NULL)
            json_array_append(json_object_get(request, "vms"), json_object_get(vm, "name"));
    }
}

/* Removes the rule if `rule` is JSON's null. */
static void assume_rule(json_t *snapshot, const char *name, const json_t *rule)
{
    json_t *rules = json_put_array(snapshot, "rules");
    for (size_t i = json_array_size(rules); i-- > 0;)
        if (json_path_equals(json_array_get(rules, i), "name", name))
            json_array_remove(rules, i);
    if (!json_is_null(rule))
        json_array_append_new(rules, json_deep_copy(rule));
}

/* Removes the tag if `value` is NULL. */
static void replace_tag(struct fleet_model *fleet, struct model_tags *tags, const char *key,
                        const char *value)
{
    struct model_tags changed = {0};
    for (int i = 0; i < tags->n; i++)
        if (strcmp(tags->items[i].key, key) != 0)
            fleet_set_tag(fleet, &changed, tags->items[i].key, tags->items[i].value);
    if (value != NULL)
        fleet_set_tag(fleet, &changed, fleet_copy_text(fleet, key), fleet_copy_text(fleet, value));
    *tags = changed;
}

static void assume_tag(struct fleet_model *fleet, const char *setting, const char *value)
{
    struct tag_key tag;
    if (!tag_setting_parse(setting, &tag))
        return;
    struct model_vm *vm = tag.kind == TAG_VM ? fleet_find_vm(fleet, tag.id) : NULL;
    struct model_host *host = tag.kind == TAG_HOST ? fleet_find_host(fleet, tag.id) : NULL;
    if (vm != NULL)
        replace_tag(fleet, &vm->tags, tag.key, value);
    if (host != NULL)
        replace_tag(fleet, &host->tags, tag.key, value);
    if (host != NULL && value != NULL && text_is(tag.key, TAG_FAILURE_DOMAIN))
        host->failure_domain = value[0] != '\0' ? fleet_copy_text(fleet, value) : NULL;
}

int planning_apply_what_if_changes(struct fleet_model *fleet, const struct plan_request *request,
                                   struct err *err)
{
    if (json_array_size(request->definitions) > 0)
        json_object_set_new(fleet->terms, "definitions", json_deep_copy(request->definitions));
    if (request->rule != NULL)
        assume_rule(fleet->terms, text_of(request->rule, "name"), request->rule);
    JSON_EACH_MEMBER (name, rule, request->rules)
        assume_rule(fleet->terms, name, rule);
    JSON_EACH_MEMBER (setting, value, request->tags)
        assume_tag(fleet, setting, json_string_value(value));
    JSON_EACH (name, request->restored) {
        struct model_host *host = fleet_find_host(fleet, json_string_value(name));
        if (host != NULL)
            host->state = HOST_UP;
    }
    JSON_EACH (vm, request->placed)
        if (fleet_assume_vm(fleet, vm, text_at(vm, "host"), VM_RUNNING, err) < 0)
            return err_wrap(err, "placed");
    return 0;
}
