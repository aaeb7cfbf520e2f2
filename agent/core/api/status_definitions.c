#include "agent/core/api/status_definitions.h"

#include "agent/core/findings/defined_twice.h"
#include "agent/core/findings/duplicate_vm.h"
#include "agent/core/findings/replaced_vm.h"
#include "agent/core/sites/sites.h"
#include "planner/core/model/inventory.h"
#include "proto/canon.h"

#define FINDINGS_MAX 10

/* Returns true if a plan is migrating the VM, which is then briefly defined on two hosts. */
static bool is_in_running_plan(const struct api_context *c, const char *uuid)
{
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);)
        if (plan_item_live(at.item) && strcmp(at.item->move->uuid, uuid) == 0)
            return true;
    return false;
}

static json_t *describe_problem(const struct defined_twice *d, const char *vm)
{
    if (duplicate_vm_is_transient(d))
        return json_sprintf("VM %s is transient on %s, and its persistent definition is on %s", vm,
                            d->host, d->other);
    if (!d->is_certain)
        return json_sprintf("VM %s is defined on both %s and %s, and Skein does not start it, "
                            "because it is not known where the VM last ran",
                            vm, d->host, d->other);
    return json_sprintf("VM %s %s on %s, and has an outdated definition on %s", vm,
                        d->vm->state == SKEIN__VM_STATE__VM_STOPPED ? "last ran" : "runs", d->host,
                        d->other);
}

static void add_with_remedy(json_t *health, json_t *finding, const char *remedy)
{
    json_object_set_new(finding, "remedy", api_text(remedy));
    json_array_append_new(health, finding);
}

static void add_writer_findings(const struct api_context *c, const json_t *sites, json_t *health)
{
    struct duplicate_writer pairs[FINDINGS_MAX];
    size_t n = duplicate_vm_find_writers(c->view, sites, pairs, ARRAY_SIZE(pairs));
    for (const struct duplicate_writer *w = pairs; w < pairs + n; w++) {
        const char *vm = or_empty(w->vms[0]->name);
        json_t *message = json_sprintf("VM %s on %s and VM %s on %s write to the same disk (%s of "
                                       "the first): stop one of them at once (virsh destroy)",
                                       vm, w->hosts[0], or_empty(w->vms[1]->name), w->hosts[1],
                                       or_empty(w->disk->target));
        json_array_append_new(health, health_finding(CHECK_TWO_WRITERS, vm, message));
    }
}

static void add_recreated_findings(const struct api_context *c, const json_t *sites, json_t *health)
{
    struct duplicate_definition pairs[FINDINGS_MAX];
    size_t n = duplicate_vm_find_recreated(c->view, sites, pairs, ARRAY_SIZE(pairs));
    for (const struct duplicate_definition *d = pairs; d < pairs + n; d++) {
        const char *vm = d->vms[0]->name;
        json_t *message = json_sprintf(
            "two VMs named %s have the same disk: %s, which is shut off on %s, and %s on %s", vm,
            d->vms[0]->uuid, d->hosts[0], d->vms[1]->uuid, d->hosts[1]);
        add_with_remedy(
            health, health_finding(CHECK_DEFINED_TWICE, vm, message),
            "remove the unwanted VM with virsh undefine --keep-nvram --keep-tpm UUID; do not use "
            "a tool that also deletes its disks");
    }
}

static void add_lost_disk_finding(const char *vm, const char *host, json_t *health)
{
    json_t *message = json_sprintf("a disk image of VM %s on %s was deleted or replaced, and its "
                                   "data will be lost when the VM stops",
                                   vm, host);
    add_with_remedy(health, health_finding(CHECK_VM_STATE_LOST, vm, message),
                    "do not shut the VM down; move the image back, or save the open image with "
                    "virsh blockcopy VM DISK NEW-FILE --transient-job --wait --pivot");
}

static void add_lost_state_findings(const struct api_context *c, json_t *health)
{
    size_t n = 0;
    FOR_EACH_VIEW_HOST (host, c->view) {
        for (size_t i = 0; i < host->n_vms && n < FINDINGS_MAX; i++) {
            const Skein__VmDetail *vm = host->vms[i];
            if (vm->n_lost_items == 0 || vm->state == SKEIN__VM_STATE__VM_INCOMING)
                continue;
            n++;
            if (texts_contain_n(vm->lost_items, vm->n_lost_items,
                                inventory_name(ITEM_DISK_CONTENTS))) {
                add_lost_disk_finding(or_empty(vm->name), host->name, health);
                continue;
            }
            bool is_tpm = strcmp(vm->lost_items[0], inventory_name(ITEM_TPM_STATE)) == 0;
            json_t *message = json_sprintf("the file with the %s of VM %s on %s is gone, and its "
                                           "next start creates a blank one",
                                           is_tpm ? "TPM state" : "UEFI variables",
                                           or_empty(vm->name), host->name);
            json_array_append_new(health,
                                  health_finding(CHECK_VM_STATE_LOST, or_empty(vm->name), message));
        }
    }
}

void api_add_definition_findings(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *sites = sites_read(state_settings(c->state));
    add_writer_findings(c, sites, health);
    add_recreated_findings(c, sites, health);
    add_lost_state_findings(c, health);
    replaced_vm_add_findings(c->view, state_ha(c->state), state_settings(c->state), FINDINGS_MAX,
                             health);
    _cleanup_(freep) struct defined_twice *items = NULL;
    size_t total;
    size_t n =
        duplicate_vm_list_defined_twice(c->view, state_ha(c->state), FINDINGS_MAX, &items, &total);
    for (const struct defined_twice *d = items; d < items + n; d++) {
        if (is_in_running_plan(c, d->vm->uuid))
            continue;
        const char *vm = d->vm->name != NULL ? d->vm->name : d->vm->uuid;
        enum check check =
            duplicate_vm_is_transient(d) ? CHECK_DEFINED_ELSEWHERE : CHECK_DEFINED_TWICE;
        _cleanup_(freep) char *remedy = duplicate_vm_describe_remedy(d);
        add_with_remedy(health, health_finding(check, vm, describe_problem(d, vm)), remedy);
    }
    if (total <= FINDINGS_MAX)
        return;
    json_t *message =
        json_sprintf("%zu more VMs have a definition on another host", total - FINDINGS_MAX);
    add_with_remedy(health, health_finding(CHECK_DEFINED_TWICE, "VM", message),
                    "resolve the listed VMs, then run skein status again");
}
