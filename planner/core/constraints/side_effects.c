#include "planner/core/constraints/side_effects.h"

#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/file_changes.h"
#include "planner/core/constraints/fit_network.h"
#include "planner/core/model/cpu_list.h"
#include "planner/core/model/network.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

const char *side_effects_ejected_drive(const struct model_vm *vm)
{
    const struct model_need *need = FIND_BY_TEXT(vm->needs, vm->n_needs, kind, NEED_EJECT);
    return need != NULL ? need->of : NULL;
}

static enum fit_code refuse_network(const struct model *m, const struct model_vm *vm,
                                    const struct model_network *network, struct fit_refusal *ret)
{
    if (ret == NULL)
        return FIT_LOCAL_NETWORK;
    /* The command replaces the setting, so it must repeat the networks that are already allowed. */
    _cleanup_(buf_done) struct buf names = {0};
    for (int i = 0; i < m->movable_networks.n; i++)
        if (strcmp(m->movable_networks.items[i], "none") != 0)
            buf_addf(&names, "%s,", m->movable_networks.items[i]);
    buf_adds(&names, network->name);
    fit_refuse(ret, FIT_LOCAL_NETWORK, "%s is on the %s network %s; if it moves, %s", vm_label(vm),
               network_describe_kind(network->forward), network->name,
               network_describe_change(network->forward));
    return fit_relax(ret, FIT_LOCAL_NETWORK, "network", QUANTITY_UNKNOWN, network->name,
                     "let Skein move such VMs (%s), or use skein migrate --accept-loss networks",
                     SHELL("skein config set " NETWORK_MOVABLE_KEY " %s", names.data));
}

/* Returns the VM's i-th network if a migration from the host disturbs the guest on it. OVN moves a
 * port that exists on both hosts back and forth, unless the port's option requested-chassis is set.
 * A manager sets it, but Skein has no access to OVN's northbound database. */
static const struct model_network *find_disturbed_network(const struct model_host *host,
                                                          const struct model_vm *vm, int i)
{
    const struct model_network *network = network_find(host, vm->networks.items[i]);
    if (network == NULL)
        return NULL;
    if (network->forward == FORWARD_OVN)
        return vm->carried ? NULL : network;
    return network_ends_at_host(network->forward, network->uplink) ? network : NULL;
}

enum fit_code side_effects_check_networks(const struct model *m, const struct model_vm *vm,
                                          struct fit_refusal *ret)
{
    for (int i = 0; i < vm->networks.n; i++) {
        const struct model_network *network = find_disturbed_network(&m->hosts[vm->host], vm, i);
        if (network != NULL && !network_is_movable(m, network->name))
            return refuse_network(m, vm, network, ret);
    }
    return FIT_OK;
}

enum fit_code side_effects_check(const struct model *m, const struct model_vm *vm,
                                 struct fit_refusal *ret)
{
    const struct model_host *host = &m->hosts[vm->host];
    if (host->state == HOST_DRAINING)
        return vm->accepts_network_loss ? FIT_OK : side_effects_check_networks(m, vm, ret);
    if (!m->is_automatic || fit_network_source_is_absent(host))
        return FIT_OK;
    enum fit_code code = side_effects_check_networks(m, vm, ret);
    if (code != FIT_OK)
        return code;
    /* A guest that was just created may still be reading its cloud-init image. */
    const char *drive = side_effects_ejected_drive(vm);
    if (drive == NULL)
        return FIT_OK;
    fit_refuse(ret, FIT_MEDIUM,
               "the file of the medium in drive %s of %s is gone, and policies do not eject media",
               drive, vm_label(vm));
    return fit_relax(ret, FIT_MEDIUM, NULL, QUANTITY_UNKNOWN, NULL,
                     "migrate the VM explicitly, or run: %s",
                     SHELL("virsh change-media %s %s --eject --live",
                           shell_choose_vm_name_or_uuid(vm->name, vm->id), drive));
}

/* VMs share a caution, because a plan's size is limited. */
static void add_caution(json_t *doc, const struct model_vm *vm, const char *text)
{
    json_t *cautions = json_put_array(doc, "cautions");
    json_t *caution = json_find_object_by_string(cautions, "text", text);
    if (caution == NULL) {
        caution = json_pack("{s:s, s:[]}", "text", text, "vms");
        json_array_append_new(cautions, caution);
    }
    json_t *vms = json_object_get(caution, "vms");
    const char *last = json_string_value(json_array_get(vms, json_array_size(vms) - 1));
    if (!text_is(last, vm_label(vm))) /* several of its disks can give the same text */
        json_array_append_new(vms, json_string(vm_label(vm)));
}

void side_effects_add_cautions(json_t *doc, const struct model_vm *vm,
                               const struct model_host *from)
{
    for (int i = 0; i < vm->networks.n; i++) {
        const struct model_network *network = find_disturbed_network(from, vm, i);
        if (network == NULL)
            continue;
        const char *cause = network->forward == FORWARD_OVN ? "has the guest's port on both hosts"
                                                            : "ends at its host";
        _cleanup_(freep) char *text =
            xasprintf("the %s network %s %s, so %s", network_describe_kind(network->forward),
                      network->name, cause, network_describe_change(network->forward));
        add_caution(doc, vm, text);
    }
    for (int i = 0; i < vm->n_needs; i++) {
        if (strcmp(vm->needs[i].kind, NEED_EJECT) != 0)
            continue;
        _cleanup_(freep) char *text =
            xasprintf("Skein ejects the medium in drive %s, because its file is gone and the "
                      "persistent definition no longer has it",
                      vm->needs[i].of);
        add_caution(doc, vm, text);
    }
}

struct caution_target {
    json_t *doc;
    const struct model_vm *vm;
};

static void add_drawback(void *arg, enum fit_code code _unused_, const char *text)
{
    const struct caution_target *target = arg;
    add_caution(target->doc, target->vm, text);
}

/* Adds the drawbacks of a migration's destination, including those that the plan itself causes. */
static void add_drawbacks(json_t *doc, const struct model *m, const struct planner_result *r,
                          const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    drawbacks_list(m, a->vm, a->to, add_drawback, &(struct caution_target){doc, vm});
    if (vm->dedicated_cpus == NULL || vm->carried)
        return;
    for (const struct planner_action *earlier = r->actions; earlier < a; earlier++) {
        if (earlier->type != PLAN_MIGRATE || earlier->to != a->to || earlier->from == a->from)
            continue;
        const struct model_vm *other = &m->vms[earlier->vm];
        long cpu = cpu_list_find_common(other->dedicated_cpus, vm->dedicated_cpus);
        if (cpu < 0)
            continue;
        _cleanup_(freep) char *text =
            xasprintf("VM %s also moves to %s, and both are pinned to CPU %ld", vm_label(other),
                      m->hosts[a->to].name, cpu);
        add_caution(doc, vm, text);
        return;
    }
}

static void add_file_changes(json_t *doc, const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    for (int i = 0; i < vm->n_needs; i++) {
        _cleanup_(freep) char *text = file_changes_describe(&vm->needs[i], &m->hosts[a->from],
                                                            &m->hosts[a->to], a->how.storage);
        if (text != NULL)
            add_caution(doc, vm, text);
    }
}

/* Skein's own migrations use TLS, but it can neither choose nor see what a manager uses. */
static void add_manager(json_t *doc, const struct model_vm *vm)
{
    _cleanup_(freep) char *text =
        xasprintf("%s performs the migration, which is not encrypted unless %s is configured to "
                  "encrypt it",
                  vm->manager, vm->manager);
    add_caution(doc, vm, text);
}

void side_effects_put_cautions(json_t *doc, const struct model *m, const struct planner_result *r)
{
    for (int i = 0; i < r->n_actions; i++) {
        const struct planner_action *a = &r->actions[i];
        if (a->overrides[0] != '\0') {
            _cleanup_(freep) char *text = xasprintf("this plan overrides %s", a->overrides);
            add_caution(doc, &m->vms[a->vm], text);
        }
        if (a->type == PLAN_MIGRATE && a->from == m->vms[a->vm].host)
            side_effects_add_cautions(doc, &m->vms[a->vm], &m->hosts[a->from]);
        if (a->type == PLAN_MIGRATE) {
            add_drawbacks(doc, m, r, a);
            add_file_changes(doc, m, a);
        }
        if (a->type == PLAN_MIGRATE && m->vms[a->vm].carried)
            add_manager(doc, &m->vms[a->vm]);
    }
}

static void add_network_user(json_t *list, const struct model *m,
                             const struct model_network *network, const struct model_vm *vm)
{
    json_t *item = json_find_object_by_string(list, "name", network->name);
    if (item == NULL) {
        item = json_pack("{s:s, s:s, s:s, s:b, s:[]}", "name", network->name, "kind",
                         network_describe_kind(network->forward), "change",
                         network_describe_change(network->forward), "movable",
                         network_is_movable(m, network->name), "vms");
        json_array_append_new(list, item);
    }
    json_array_append_new(json_object_get(item, "vms"), json_string(vm_label(vm)));
}

json_t *side_effects_list_local_networks(const struct model *m)
{
    json_t *list = json_array();
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        if (vm->host == MODEL_NONE || !vm_can_migrate_live(vm))
            continue;
        for (int i = 0; i < vm->networks.n; i++) {
            const struct model_network *network =
                network_find_local(&m->hosts[vm->host], vm->networks.items[i]);
            if (network != NULL)
                add_network_user(list, m, network, vm);
        }
    }
    return list;
}
