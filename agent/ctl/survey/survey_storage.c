#include "agent/ctl/survey/survey_storage.h"

#include "agent/ctl/common/storage_needs.h"
#include "planner/core/model/kept_copies.h"
#include "planner/core/plan/predict.h"
#include "proto/canon.h"

static bool runs(const struct model_vm *vm)
{
    return vm->host != MODEL_NONE && vm_can_migrate_live(vm);
}

static bool needs_copy(const struct model *m, const struct model_vm *vm)
{
    return runs(vm) && fit_has_local_disk(vm, &m->hosts[vm->host]);
}

static bool needs_unlocked(const struct model_vm *vm)
{
    for (int i = 0; runs(vm) && i < vm->blockers.n; i++)
        if (storage_blocker_is_missing_disk_lock(vm->blockers.items[i]))
            return true;
    return false;
}

static struct storage_needs missing_settings(const struct model *m)
{
    struct storage_needs needs = {0};
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        needs.local += m->storage_local == STORAGE_LOCAL_UNSET && needs_copy(m, vm) &&
                       model_tag(&vm->tags, STORAGE_LOCAL_KEY) == NULL;
        needs.unlocked += needs_unlocked(vm);
    }
    return needs;
}

bool survey_lacks_local_disk_setting(const struct model *given)
{
    return missing_settings(given).local > 0;
}

static void lift_blockers(json_t *vm)
{
    json_t *blockers = json_object_get(vm, "blockers");
    for (size_t i = json_array_size(blockers); i-- > 0;)
        if (storage_blocker_is_missing_disk_lock(json_string_value(json_array_get(blockers, i))))
            json_array_remove(blockers, i);
}

int survey_add_missing_storage_settings(const struct survey_input *in, char **ret, size_t *ret_len,
                                        struct err *err)
{
    const struct storage_needs needs = missing_settings(in->model);
    _cleanup_json_ json_t *snapshot = NULL;
    *ret = NULL;
    if (needs.local == 0 && needs.unlocked == 0)
        return 0;
    if (canon_parse(in->text, in->len, "snapshot", &snapshot, err) < 0)
        return -(int)err->code;
    if (needs.local > 0)
        json_object_set_new(snapshot, "storage_local", json_string("drain"));
    JSON_EACH (vm, json_object_get(snapshot, "vms"))
        lift_blockers(vm);
    return canon_dump(snapshot, ret, ret_len, err);
}

static char *stuck_key(const char *host, const char *vm)
{
    return xasprintf("%s/%s", host, vm);
}

static json_t *stuck_set(const json_t *advice)
{
    json_t *set = json_object();
    JSON_EACH (one, json_object_get(advice, "stuck")) {
        _cleanup_(freep) char *key = stuck_key(text_or(one, "host", ""), text_or(one, "vm", ""));
        json_object_set_new(set, key, json_true());
    }
    return set;
}

/* Estimates the time to copy the VM to the next host, with no other traffic on the link. */
static int64_t copy_ms(const struct model *m, int vm)
{
    struct migration_choice how;
    struct planner_estimate estimate;
    int from = m->vms[vm].host;
    predict_move(m, vm, from, (from + 1) % m->n_hosts, true, 1, 1, &how, &estimate);
    return estimate.ms;
}

/* Returns a shallow copy of the VMs. No agent has judged their disks, so they are taken to move by
 * difference, which is the default, and reads the disks again after a first pass. */
static struct model_vm *assume_moves_by_difference(const struct model *m)
{
    struct model_vm *vms = xcalloc((size_t)m->n_vms + 1, sizeof *vms);
    for (int v = 0; v < m->n_vms; v++) {
        vms[v] = m->vms[v];
        if (vms[v].local_disk_mib <= 0 || kept_copies_are_made(&vms[v]))
            continue;
        vms[v].n_files = 0;
        vms[v].by_difference = TRI_YES;
    }
    return vms;
}

json_t *survey_summarize_storage_setting_needs(const struct model *given, const json_t *advice)
{
    _cleanup_(freep) struct model_vm *vms = assume_moves_by_difference(given);
    struct model installed = *given;
    installed.vms = vms;
    _cleanup_json_ json_t *stuck = stuck_set(advice);
    json_int_t copies = 0, unlocked = 0, mib = 0, ms = 0;
    for (int v = 0; v < given->n_vms; v++) {
        const struct model_vm *vm = &given->vms[v];
        if (!needs_copy(given, vm) && !needs_unlocked(vm))
            continue;
        _cleanup_(freep) char *key = stuck_key(given->hosts[vm->host].name, vm_label(vm));
        if (json_object_get(stuck, key) != NULL)
            continue;
        unlocked += needs_unlocked(vm);
        if (needs_copy(given, vm)) {
            copies++;
            mib = sat_add(mib, MAX(vm->local_disk_mib, (int64_t)0));
            ms = sat_add(ms, copy_ms(&installed, v));
        }
    }
    const struct storage_needs missing = missing_settings(given);
    _cleanup_json_ json_t *values = storage_propose_settings(&missing);
    _cleanup_(freep) char *command = storage_format_config_command(values);
    return json_pack("{s:{s:I, s:I, s:I}, s:{s:I}, s:s?}", "copies", "vms", copies, "mib", mib,
                     "ms", ms, "unlocked", "vms", unlocked, "command", command);
}
