#include "planner/core/constraints/fit.h"
#include "planner/core/constraints/file_changes.h"
#include "planner/core/constraints/fit_defects.h"
#include "planner/core/constraints/fit_files.h"
#include "planner/core/constraints/fit_network.h"
#include "planner/core/constraints/fit_sites.h"
#include "planner/core/constraints/fit_storage.h"
#include "planner/core/constraints/needs.h"
#include "planner/core/constraints/physical_memory.h"
#include "planner/core/constraints/processor.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/handover_time.h"
#include "planner/core/model/manager.h"
#include "planner/core/model/model_extend.h"
#include "planner/core/model/network.h"
#include "proto/base/format.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum fit_code fit_refuse(struct fit_refusal *ret, enum fit_code code, const char *fmt, ...)
{
    if (ret == NULL)
        return code;
    *ret = (struct fit_refusal){.code = code, .amount = QUANTITY_UNKNOWN};
    FORMAT_ARGS(ret->message, sizeof ret->message, fmt);
    snprintf(ret->relax, sizeof ret->relax, "%s", refusal_get(code)->remedy);
    return code;
}

enum fit_code fit_relax(struct fit_refusal *ret, enum fit_code code, const char *unit,
                        int64_t amount, const char *subject, const char *fmt, ...)
{
    if (ret == NULL)
        return code;
    ret->unit = unit;
    ret->amount = amount;
    ret->subject = subject;
    FORMAT_ARGS(ret->relax, sizeof ret->relax, fmt);
    return code;
}

char *fit_sentence(const char *code, const struct fit_refusal *why)
{
    return why->relax[0] != '\0'
               ? xasprintf("%s: %s; possible if you %s", code, why->message, why->relax)
               : xasprintf("%s: %s", code, why->message);
}

/* ---- the VM alone ---- */

static enum fit_code check_vm_state(const struct model_vm *vm, struct fit_refusal *ret)
{
    const char *name = vm_label(vm);
    if (vm->state == VM_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_VM_STATE, "the state of %s is not known", name);
    if (vm->in_flight)
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s is already being migrated", name);
    if (!vm_can_migrate_live(vm))
        return fit_refuse(ret, FIT_VM_NOT_RUNNING, "%s is %s", name, vm_state_name(vm->state));
    if (vm->host == MODEL_NONE)
        return fit_refuse(ret, FIT_UNKNOWN_VM_HOST, "the host of %s is not known", name);
    if (vm->memory_mib == QUANTITY_UNKNOWN || vm->vcpus == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_VM_SIZE, "the %s of %s is not known",
                          vm->memory_mib == QUANTITY_UNKNOWN ? "memory" : "number of vCPUs", name);
    return FIT_OK;
}

/* What another manager runs it would start again where it was, or lose sight of. */
static enum fit_code refuse_managed(const struct model_vm *vm, struct fit_refusal *ret)
{
    enum fit_code c = fit_refuse(ret, FIT_MANAGED,
                                 "%s is managed by %s, which would not notice a migration by Skein",
                                 vm_label(vm), vm->manager);
    return fit_relax(ret, c, "manager", QUANTITY_UNKNOWN, vm->manager, "%s",
                     manager_remedy(vm->manager));
}

static bool is_job(const char *blocker)
{
    enum fit_code code = fit_blocker_code(blocker);
    return code == FIT_BLOCK_JOB || code == FIT_BACKUP || code == FIT_JOB_RUNS;
}

void fit_accept_losses(struct model_vm *vm, inventory_set accepted)
{
    int kept = 0;
    for (int i = 0; i < vm->blockers.n; i++)
        if (!inventory_lifts(accepted, fit_blocker_code(vm->blockers.items[i])))
            vm->blockers.items[kept++] = vm->blockers.items[i];
    vm->blockers.n = kept;
    kept = 0;
    for (int i = 0; i < vm->n_needs; i++)
        if (!inventory_lifts(accepted, needs_code(&vm->needs[i])))
            vm->needs[kept++] = vm->needs[i];
    vm->n_needs = kept;
    vm->accepts_network_loss = inventory_has(accepted, ITEM_NETWORKS);
    vm->accepts_attribute_loss = inventory_has(accepted, ITEM_FILE_ATTRIBUTES);
    fit_files_drop_user_waived_checks(vm, accepted);
}

/* What stays comes before what passes. */
static enum fit_code check_blockers(const struct model_vm *vm, struct fit_refusal *ret)
{
    struct blocker b;
    if (vm->manager != NULL && !vm->carried)
        return refuse_managed(vm, ret);
    if (vm->blockers.n == 0)
        return FIT_OK;
    int i = 0;
    while (i + 1 < vm->blockers.n && is_job(vm->blockers.items[i]))
        i++;
    const char *text = vm->blockers.items[i];
    if (starts_with(text, MODEL_BLOCK_JOB))
        return fit_refuse(ret, FIT_BLOCK_JOB, "%s: %s", vm_label(vm), text);
    if (ret == NULL)
        return fit_blocker_code(text);
    blocker_read_vm(text, vm_label(vm), vm->id, &b);
    enum fit_code c = fit_refuse(ret, fit_blocker_code(text), "%s: %s", vm_label(vm), b.said);
    if (b.remedy[0] != '\0')
        return fit_relax(ret, c, "blocker", QUANTITY_UNKNOWN, text, "%s", b.remedy);
    return fit_relax(ret, c, "blocker", QUANTITY_UNKNOWN, text, "remove from %s: %s", vm_label(vm),
                     b.said);
}

const char *fit_find_host_device(const struct model_vm *vm)
{
    /* QEMU can migrate these, and a running VM that uses one has the blocker HOST_DEVICES. */
    static const char *const detachable[] = {"hostdev-usb", "host-port", NULL};
    for (int i = 0; i < vm->n_devices; i++) {
        const struct model_device *device = &vm->devices[i];
        if (device->migratable != TRI_YES || texts_contain(detachable, device->type))
            return device->type;
    }
    return NULL;
}

/* Host devices stay on their host, which matters only to a VM that is not shut off. */
static enum fit_code check_devices(const struct model_vm *vm, struct fit_refusal *ret)
{
    for (int i = 0; i < vm->n_devices && vm->state != VM_STOPPED; i++)
        if (!vm->devices[i].migratable) {
            const char *type = vm->devices[i].type;
            enum fit_code c = fit_refuse(
                ret, FIT_DEVICE, "%s has a device that cannot be migrated: %s", vm_label(vm), type);
            if (ret == NULL)
                return c;
            if (vm->carried) /* virsh would change the VM without its manager's knowledge */
                return fit_relax(ret, c, "device", QUANTITY_UNKNOWN, type,
                                 "migrate %s with its manager, or detach the device there",
                                 vm_label(vm));
            return fit_relax(
                ret, c, "device", QUANTITY_UNKNOWN, type, "detach %s from %s (%s)", type,
                shell_choose_vm_name_or_uuid(vm->name, vm->id),
                SHELL("virsh detach-device %s", shell_choose_vm_name_or_uuid(vm->name, vm->id)));
        }
    return FIT_OK;
}

/* A VM that moves again and again rests longer each time: twice as long for every move of the last
 * 24 h after the first, two hours at most unless the cooldown itself is longer. */
#define COOLDOWN_BACKED_OFF ((msec)2 * 3600000)

msec fit_get_cooldown_end(msec last_move, int64_t moves_24h, msec cooldown_ms)
{
    int64_t moves = moves_24h == QUANTITY_UNKNOWN ? 1 : moves_24h;
    msec rest = cooldown_ms;
    for (int64_t i = 1; i < moves && rest < COOLDOWN_BACKED_OFF; i++)
        rest = sat_mul(rest, 2);
    return sat_add(last_move, MAX(MIN(rest, COOLDOWN_BACKED_OFF), cooldown_ms));
}

static enum fit_code check_times(const struct model_vm *vm, msec now, msec cooldown_ms,
                                 struct fit_refusal *ret)
{
    char until[TIME_TEXT_SIZE];
    if (vm->hold_until != QUANTITY_UNKNOWN && vm->hold_until > now) {
        time_format(vm->hold_until, until);
        enum fit_code c = fit_refuse(ret, FIT_HOLD, "%s is held until %s", vm_label(vm), until);
        return fit_relax(ret, c, "wait_ms", sat_sub(vm->hold_until, now), NULL,
                         vm->hold_after_move == TRI_YES
                             ? "wait until %s, because %s was migrated manually"
                             : "wait until %s, or release the hold on %s",
                         until, vm_label(vm));
    }
    msec ready = vm->last_move == QUANTITY_UNKNOWN
                     ? QUANTITY_UNKNOWN
                     : fit_get_cooldown_end(vm->last_move, vm->moves_24h, cooldown_ms);
    if (cooldown_ms > 0 && ready != QUANTITY_UNKNOWN && ready > now) {
        time_format(ready, until);
        enum fit_code c = fit_refuse(ret, FIT_COOLDOWN,
                                     "%s was migrated recently, and its cooldown lasts until %s",
                                     vm_label(vm), until);
        return fit_relax(ret, c, "wait_ms", sat_sub(ready, now), NULL, "wait until %s", until);
    }
    return FIT_OK;
}

static enum fit_code check_source(const struct model *m, const struct model_vm *vm,
                                  struct fit_refusal *ret)
{
    const struct model_host *h = &m->hosts[vm->host];
    if (h->state == HOST_UNKNOWN)
        return fit_refuse(ret, FIT_SOURCE_STATE, "the state of %s is not known", h->name);
    if (h->state == HOST_STANDBY || h->state == HOST_OFFLINE)
        return fit_refuse(ret, FIT_SOURCE_STATE, "%s is %s", h->name, host_state_name(h->state));
    return FIT_OK;
}

enum fit_code fit_suggest_relaxing_rule(struct fit_refusal *ret, enum fit_code code,
                                        const struct model_rule *rule, const char *names)
{
    /* The rules of policies and managers are named "KEY=VALUE" and "MANAGER: NAME", and a group of
     * a rule with "each" is named "RULE (KEY=VALUE)". */
    char name[FIT_TEXT_MAX];
    if (ret == NULL)
        return code;
    snprintf(name, sizeof name, "%s", rule->name);
    if (rule->is_group)
        name[strcspn(name, " ")] = '\0';
    if (strpbrk(name, "=: ") != NULL)
        return fit_relax(ret, code, "rule", QUANTITY_UNKNOWN, rule->name, "relax %s", names);
    return fit_relax(ret, code, "rule", QUANTITY_UNKNOWN, rule->name, "relax %s (%s)", names,
                     SHELL("skein rule set %s --off --for 2h", name));
}

static enum fit_code refuse_kept(const struct model_vm *vm, const struct model_rule *keep,
                                 struct fit_refusal *ret)
{
    if (starts_with(keep->name, MODEL_CLAIM)) {
        const char *plan = keep->name + strlen(MODEL_CLAIM);
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s has to wait for plan %.*s", vm_label(vm),
                          (int)strcspn(plan, "/"), plan);
    }
    size_t n = strlen(MODEL_BACK_OFF);
    if (strncmp(keep->name, MODEL_BACK_OFF, n) == 0) { /* nobody's rule: none can be removed */
        enum fit_code c = fit_refuse(ret, FIT_BACK_OFF, "%s", keep->name + n);
        return fit_relax(ret, c, "rule", QUANTITY_UNKNOWN, keep->name,
                         "wait, or request the migration explicitly (skein migrate)");
    }
    enum fit_code c =
        fit_refuse(ret, FIT_RULE_KEEP, "%s keeps %s on its current host", keep->name, vm_label(vm));
    return fit_suggest_relaxing_rule(ret, c, keep, keep->name);
}

enum fit_code fit_may_leave(const struct model *m, int v, struct fit_refusal *ret)
{
    const struct model_vm *vm = &m->vms[v];
    enum fit_code c = check_source(m, vm, ret);
    if (c == FIT_OK)
        c = check_blockers(vm, ret);
    if (c == FIT_OK)
        c = check_devices(vm, ret);
    return c != FIT_OK || vm->keep_rule == MODEL_NONE
               ? c
               : refuse_kept(vm, &m->rules[vm->keep_rule], ret);
}

enum fit_code fit_offline(const struct model *m, int v, int host, bool copy_storage,
                          struct fit_refusal *ret)
{
    const struct model_vm *vm = &m->vms[v];
    if (vm->in_flight || vm->host == MODEL_NONE)
        return fit_refuse(ret, FIT_IN_FLIGHT, "%s is being moved", vm_label(vm));
    if (vm->manager != NULL)
        return refuse_managed(vm, ret);
    enum fit_code c = fit_may_leave(m, v, ret);
    if (c == FIT_OK)
        c = fit_compatible(m, v, host, copy_storage, ret);
    if (c == FIT_OK && copy_storage)
        c = fit_check_copy_space(m, vm, &m->hosts[host], ret);
    return c;
}

static enum fit_code check_handover(const struct model_vm *vm, struct fit_refusal *ret)
{
    if (!handover_time_exceeds(vm, vm->max_downtime_ms))
        return FIT_OK;
    enum fit_code c =
        fit_refuse(ret, FIT_DOWNTIME_LIMIT,
                   "%s has no disk locks, so its handover adds about %lld ms of downtime, and its "
                   "limit is %lld ms",
                   vm_label(vm), (long long)handover_time_ms(vm), (long long)vm->max_downtime_ms);
    return fit_relax(ret, c, NULL, QUANTITY_UNKNOWN, NULL, "raise max_downtime_ms of %s",
                     vm_label(vm));
}

enum fit_code fit_movable(const struct model *m, int v, msec now, msec cooldown_ms, bool override,
                          struct fit_refusal *ret)
{
    const struct model_vm *vm = &m->vms[v];
    enum fit_code c = check_vm_state(vm, ret);
    if (c == FIT_OK)
        c = fit_may_leave(m, v, ret);
    if (c == FIT_OK)
        c = side_effects_check(m, vm, ret);
    if (c == FIT_OK && !override)
        c = check_times(vm, now, cooldown_ms, ret);
    if (c == FIT_OK && !override && m->is_automatic)
        c = check_handover(vm, ret);
    return c;
}

/* ---- the pair ---- */

static enum fit_code check_host_state(const struct model_host *h, struct fit_refusal *ret)
{
    if (h->state == HOST_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_HOST_STATE, "the state of %s is not known", h->name);
    if (h->state != HOST_UP) {
        bool is_noun = h->state == HOST_MAINTENANCE || h->state == HOST_QUARANTINE;
        enum fit_code c = fit_refuse(ret, FIT_HOST_STATE, "%s is %s%s", h->name,
                                     is_noun ? "in " : "", host_state_name(h->state));
        if (h->state == HOST_OFFLINE)
            return fit_relax(ret, c, "host_state", QUANTITY_UNKNOWN, "up", "bring %s back up",
                             h->name);
        if (h->state == HOST_STANDBY)
            return fit_relax(ret, c, "host_state", QUANTITY_UNKNOWN, "up",
                             "wake %s (skein host wake)", h->name);
        return fit_relax(ret, c, "host_state", QUANTITY_UNKNOWN, "up", "%s %s",
                         h->state == HOST_CORDONED ? "uncordon" : "restore", h->name);
    }
    if (h->implausible != NULL)
        return fit_refuse(ret, FIT_HOST_IMPLAUSIBLE, "%s: %s", h->name, h->implausible);
    bool is_size_known = host_memory_for_vms_mib(h) != QUANTITY_UNKNOWN;
    /* A host whose hypervisor is down reports no size, and waiting for one would not help. */
    if (!is_size_known && h->cannot_receive != NULL)
        return fit_refuse(ret, FIT_CANNOT_RECEIVE, "%s cannot receive VMs: %s", h->name,
                          h->cannot_receive);
    if (!is_size_known)
        return fit_refuse(ret, FIT_UNKNOWN_MEMORY, "the memory size of %s is not known", h->name);
    if (h->cores == QUANTITY_UNKNOWN)
        return fit_refuse(ret, FIT_UNKNOWN_CPU, "the number of CPU cores of %s is not known",
                          h->name);
    return FIT_OK;
}

/* Cores are promised more than once to many VMs together, never to one: its processors would wait
 * for each other. One that is wider than its own host already may go where it is no worse off. */
static enum fit_code check_width(const struct model *m, const struct model_vm *vm,
                                 const struct model_host *h, struct fit_refusal *ret)
{
    int64_t home = vm->home != MODEL_NONE ? m->hosts[vm->home].cores : QUANTITY_UNKNOWN;
    if (vm->state == VM_STOPPED || vm->vcpus == QUANTITY_UNKNOWN || h->cores == QUANTITY_UNKNOWN ||
        sat_mul(vm->vcpus, 1000) <= h->cores || (home > 0 && home <= h->cores))
        return FIT_OK;
    if (ret == NULL) /* fast path for the search, which needs no message */
        return FIT_VCPUS;
    enum fit_code c =
        fit_refuse(ret, FIT_VCPUS, "%s has %" PRId64 " vCPUs, more than %s has cores (%" PRId64 ")",
                   vm_label(vm), vm->vcpus, h->name, h->cores / 1000);
    if (vm->carried)
        return fit_relax(ret, c, "vcpus", vm->vcpus - h->cores / 1000, NULL,
                         "choose a larger host");
    return fit_relax(ret, c, "vcpus", vm->vcpus - h->cores / 1000, NULL,
                     "give %s at most %" PRId64 " vCPUs (%s), or choose a larger host",
                     shell_choose_vm_name_or_uuid(vm->name, vm->id), h->cores / 1000,
                     SHELL("virsh setvcpus %s %" PRId64 " --live",
                           shell_choose_vm_name_or_uuid(vm->name, vm->id), h->cores / 1000));
}

static enum fit_code check_networks(const struct model_vm *vm, const struct model_host *h,
                                    int *item, struct fit_refusal *ret)
{
    if (vm_boots_afresh(vm)) /* its definition goes; it wants its networks when it starts */
        *item = vm->networks.n;
    if (*item < vm->networks.n && !h->networks.known) {
        *item = vm->networks.n;
        return fit_refuse(ret, FIT_UNKNOWN_NETWORKS, "the networks of %s are not known", h->name);
    }
    while (*item < vm->networks.n) {
        const char *net = vm->networks.items[(*item)++];
        if (model_list_has(&h->networks, net) || network_is_on_demand(h, net))
            continue;
        enum fit_code c = fit_refuse(ret, FIT_NETWORK, "%s lacks network %s, which %s needs",
                                     h->name, net, vm_label(vm));
        if (h->hooks.n > 0)
            return fit_relax(ret, c, "network", QUANTITY_UNKNOWN, net,
                             "attach %s to %s or, if a hook creates it, add it to the setting %s",
                             net, h->name, NETWORK_ON_DEMAND_KEY);
        return fit_relax(ret, c, "network", QUANTITY_UNKNOWN, net, "attach %s to %s", net, h->name);
    }
    return FIT_OK;
}

/* Red Hat's QEMU has only its own machine types, such as pc-q35-rhel9.4.0. */
static bool is_other_qemu_build(const struct model_strings *machines, const char *wanted)
{
    bool red_hat = false;
    for (int i = 0; i < machines->n; i++)
        red_hat = red_hat || strstr(machines->items[i], "-rhel") != NULL;
    return red_hat != (strstr(wanted, "-rhel") != NULL);
}

static enum fit_code check_machine(const struct model_vm *vm, const struct model_host *h,
                                   struct fit_refusal *ret)
{
    if (vm->machine == NULL)
        return FIT_OK;
    if (!h->machines.known)
        return fit_refuse(ret, FIT_UNKNOWN_MACHINES, "the machine types of %s are not known",
                          h->name);
    if (model_list_has(&h->machines, vm->machine))
        return FIT_OK;
    enum fit_code c = fit_refuse(ret, FIT_MACHINE, "%s lacks machine type %s, which %s uses",
                                 h->name, vm->machine, vm_label(vm));
    if (is_other_qemu_build(&h->machines, vm->machine))
        return fit_relax(ret, c, "machine", QUANTITY_UNKNOWN, vm->machine,
                         "change the VM's machine type while it is shut off, because Red Hat's "
                         "machine types and those of other distributions are not interchangeable");
    return fit_relax(ret, c, "machine", QUANTITY_UNKNOWN, vm->machine, "upgrade QEMU on %s",
                     h->name);
}

static enum fit_code check_numa(const struct model_vm *vm, const struct model_host *h,
                                struct fit_refusal *ret)
{
    if (vm->numa_nodes == QUANTITY_UNKNOWN || vm->numa_nodes <= 0 || vm->state == VM_STOPPED)
        return FIT_OK;
    if (!h->numa_known)
        return fit_refuse(ret, FIT_UNKNOWN_NUMA, "the NUMA nodes of %s are not known", h->name);
    int64_t fitting = 0;
    for (int i = 0; i < h->n_numa; i++) {
        const struct model_numa *n = &h->numa[i];
        if (n->cores == QUANTITY_UNKNOWN || n->free_mib == QUANTITY_UNKNOWN)
            return fit_refuse(ret, FIT_UNKNOWN_NUMA,
                              "the CPUs or memory of NUMA node %d of %s are not known", i, h->name);
        fitting += sat_mul(n->cores, vm->numa_nodes) >= sat_mul(vm->vcpus, 1000) &&
                   sat_mul(n->free_mib, vm->numa_nodes) >= vm->memory_mib;
    }
    if (fitting >= vm->numa_nodes)
        return FIT_OK;
    return fit_refuse(ret, FIT_NUMA,
                      "%s needs %" PRId64 " NUMA nodes, %s has %" PRId64 " with room", vm_label(vm),
                      vm->numa_nodes, h->name, fitting);
}

int64_t fit_hugepages(const struct model_vm *vm)
{
    if (vm->hugepages_kib == QUANTITY_UNKNOWN || vm->hugepages_kib <= 0 ||
        vm->memory_mib == QUANTITY_UNKNOWN)
        return 0;
    return (sat_mul(vm->memory_mib, 1024) + vm->hugepages_kib - 1) / vm->hugepages_kib;
}

static enum fit_code check_hugepage_pool(const struct model_vm *vm, const struct model_host *h,
                                         struct fit_refusal *ret)
{
    if (fit_hugepages(vm) == 0 || vm->state == VM_STOPPED)
        return FIT_OK;
    if (!h->hugepages_known)
        return fit_refuse(ret, FIT_UNKNOWN_HUGEPAGES, "the huge pages of %s are not known",
                          h->name);
    for (int i = 0; i < h->n_hugepages; i++)
        if (h->hugepages[i].size_kib == vm->hugepages_kib) {
            if (h->hugepages[i].free != QUANTITY_UNKNOWN)
                return FIT_OK;
            return fit_refuse(ret, FIT_UNKNOWN_HUGEPAGES, "the free huge pages of %s are not known",
                              h->name);
        }
    int64_t pages = fit_hugepages(vm);
    enum fit_code c =
        fit_refuse(ret, FIT_HUGEPAGES,
                   "%s needs %" PRId64 " pages of %" PRId64 " KiB, %s has none of that size",
                   vm_label(vm), pages, vm->hugepages_kib, h->name);
    return fit_relax(ret, c, "hugepages", pages, NULL,
                     "give %s %" PRId64 " pages of %" PRId64 " KiB", h->name, pages,
                     vm->hugepages_kib);
}

/* "7.2.22" -> 7002; -1 where it does not begin so. */
static int64_t version_number(const char *s)
{
    char *end;
    unsigned long major = strtoul(s, &end, 10);
    if (end == s || *end != '.' || major > 9999)
        return -1;
    const char *second = end + 1;
    unsigned long minor = strtoul(second, &end, 10);
    if (end == second || minor > 999)
        return -1;
    return (int64_t)(major * 1000 + minor);
}

static enum fit_code check_arch(const struct model_host *h, const struct model_host *from,
                                struct fit_refusal *ret)
{
    if (from->arch == NULL || h->arch == from->arch)
        return FIT_OK;
    return fit_refuse(ret, FIT_ARCH, "%s is %s, %s is %s", from->name, from->arch, h->name,
                      h->arch != NULL ? h->arch : "unknown");
}

static enum fit_code check_versions(const struct model *m, const struct model_vm *vm,
                                    const struct model_host *h, const struct model_host *from,
                                    struct fit_refusal *ret)
{
    if (from->qemu == NULL)
        return FIT_OK;
    const char *running = fit_running_qemu(m, vm, from);
    int64_t have = h->qemu == NULL ? -1 : version_number(h->qemu);
    int64_t want = running == h->qemu ? have : version_number(running);
    if (have < 0 || want < 0)
        return fit_refuse(ret, FIT_UNKNOWN_VERSION, "the QEMU version of %s is not known",
                          have < 0 ? h->name : from->name);
    if (have >= want)
        return FIT_OK;
    enum fit_code c = fit_refuse(ret, FIT_QEMU_OLDER, "%s has QEMU %s, older than %s on %s",
                                 h->name, h->qemu, running, from->name);
    return fit_relax(ret, c, "qemu", QUANTITY_UNKNOWN, running, "upgrade QEMU on %s to %s", h->name,
                     running);
}

/* libvirt keeps one VM of a name on a host, whether it runs or not. A manager gives it names of
 * its own. */
static enum fit_code check_name(const struct model *m, const struct model_vm *vm,
                                const struct model_host *h, struct fit_refusal *ret)
{
    for (int i = 0; i < vm->n_namesakes && !vm->carried; i++) {
        const struct model_vm *other = &m->vms[vm->namesakes[i]];
        if (other->id == vm->id || other->name != vm->name || other->host != h - m->hosts)
            continue;
        enum fit_code c = fit_refuse(ret, FIT_NAME_TAKEN, "another VM on %s is called %s (%s)",
                                     h->name, vm->name, other->id);
        return fit_relax(
            ret, c, "name", QUANTITY_UNKNOWN, vm->name,
            "rename one of the two while it is shut off: %s",
            SHELL("virsh domrename %s NAME", shell_choose_vm_name_or_uuid(vm->name, vm->id)));
    }
    return FIT_OK;
}

/* libvirt restores NAME.save at the next start of any VM of that name, whatever its disks contain
 * by then (qemuDomainObjStart). */
static enum fit_code check_saved_image(const struct model_vm *vm, const struct model_host *h,
                                       struct fit_refusal *ret)
{
    if (vm->carried || !model_list_has(&h->saved_images, vm->name))
        return FIT_OK;
    enum fit_code c = fit_refuse(ret, FIT_STALE_STATE,
                                 "%s has an old managed save image named after %s, which libvirt "
                                 "would restore at the VM's next start",
                                 h->name, vm->name);
    return fit_relax(ret, c, "saved_image", QUANTITY_UNKNOWN, vm->name,
                     "move /var/lib/libvirt/qemu/save/%s.save on %s to another directory", vm->name,
                     h->name);
}

/* The destination's libvirt rejects the migration cookie in both cases, also offline
 * (qemuMigrationCookieXMLParse, qemuMigrationCookieParse). */
static enum fit_code check_daemons(const struct model_vm *vm, const struct model_host *h,
                                   const struct model_host *from, struct fit_refusal *ret)
{
    if (vm->carried || h == from)
        return FIT_OK;
    if (h->host_uuid != NULL && h->host_uuid == from->host_uuid)
        return fit_refuse(
            ret, FIT_SAME_HOST_UUID,
            "%s and %s have the same host UUID (%s), so libvirt treats them as one host",
            from->name, h->name, h->host_uuid);
    if (h->lock_manager != NULL && from->lock_manager != NULL &&
        h->lock_manager != from->lock_manager)
        return fit_refuse(ret, FIT_LOCK_MANAGER, "the lock manager is %s on %s, but %s on %s",
                          from->lock_manager, from->name, h->lock_manager, h->name);
    return FIT_OK;
}

/* A manager moves VMs between its own hosts, and counts on their room being its own. */
static enum fit_code check_carrier(const struct model_vm *vm, const struct model_host *h,
                                   const struct model_host *from, struct fit_refusal *ret)
{
    /* No host is known as the manager's until the manager has answered once. */
    for (int i = 0; vm->carried && h->carrier == NULL && i < vm->blockers.n; i++)
        if (fit_blocker_code(vm->blockers.items[i]) == FIT_MANAGER_SILENT)
            return fit_refuse(ret, FIT_MANAGER_SILENT, "%s has not reported whether it manages %s",
                              vm->manager, h->name);
    if (vm->carried && h->carrier != vm->manager)
        return fit_refuse(ret, FIT_OTHER_MANAGER,
                          "%s is managed by %s, and %s is not one of that manager's hosts",
                          vm_label(vm), vm->manager, h->name);
    if (!vm->carried && h->carrier != NULL && h->carrier != from->carrier)
        return fit_refuse(ret, FIT_OTHER_MANAGER, "%s is a host of %s, which does not manage %s",
                          h->name, h->carrier, vm_label(vm));
    return FIT_OK;
}

static enum fit_code check_needs(const struct fit_crossing *x, int *item, struct fit_refusal *ret)
{
    enum fit_code c;
    bool is_sent;
    do {
        c = fit_sites_are_mapped(x) ? fit_sites_check_needs(x, item, ret)
                                    : needs_check(x->vm, x->to, item, ret);
        is_sent = c != FIT_OK && fit_disk_copy_provides_required_file(
                                     x->vm, &x->vm->needs[*item - 1], x->from, x->to);
    } while (is_sent && x->copy_storage);
    if (is_sent && (c == FIT_MEDIUM || c == FIT_FILE) && ret != NULL) {
        _cleanup_(freep) char *other = xstrdup(ret->relax);
        fit_relax(ret, c, "copy_storage", QUANTITY_UNKNOWN, "all", "use --copy-storage, or %s",
                  other);
    }
    return c;
}

/* Lists go on at at->item, and count on; all else leaves it at 0. */
static enum fit_code check_pair(const struct model *m, const struct model_vm *vm,
                                const struct model_host *h, const struct model_host *from,
                                bool copy_storage, struct fit_at *at, struct fit_refusal *ret)
{
    const struct fit_crossing x = {m, vm, from, h, copy_storage};
    switch (at->check) {
    case 0:
        return check_carrier(vm, h, from, ret);
    case 1:
        return check_arch(h, from, ret);
    case 2:
        return check_versions(m, vm, h, from, ret);
    case 3:
        return processor_check(m, vm, h, from, ret);
    case 4:
        return check_machine(vm, h, ret);
    case 5:
        return fit_sites_are_mapped(&x) ? fit_sites_check(&x, ret)
                                        : check_networks(vm, h, &at->item, ret);
    case 6:
        return fit_check_storage(m, vm, h, from, &at->item, ret);
    case 7:
        return fit_check_local_disk(m, vm, h, from, copy_storage, ret);
    case 8:
        return check_numa(vm, h, ret);
    case 9:
        return check_hugepage_pool(vm, h, ret);
    case 10:
        return check_width(m, vm, h, ret);
    case 11:
        return check_needs(&x, &at->item, ret);
    case 12:
        return check_name(m, vm, h, ret);
    case 13:
        return check_saved_image(vm, h, ret);
    case 14:
        return check_daemons(vm, h, from, ret);
    case 15:
        return fit_network_check(&x, ret);
    default:
        return FIT_COUNT;
    }
}

enum fit_code fit_next(const struct model *m, int v, int source, int host, bool copy_storage,
                       struct fit_at *at, struct fit_refusal *ret)
{
    enum fit_code c = FIT_OK;
    while (c == FIT_OK) {
        c = check_pair(m, &m->vms[v], &m->hosts[host], &m->hosts[source], copy_storage, at, ret);
        if (c == FIT_OK || at->item == 0)
            *at = (struct fit_at){.check = at->check + 1};
    }
    return c == FIT_COUNT ? FIT_OK : c;
}

/* A VM on the staging host is new, and does not belong to a site yet. */
static enum fit_code check_site(const struct model_vm *vm, const struct model_host *h,
                                const struct model_host *from, enum site_reach reach,
                                struct fit_refusal *ret)
{
    if (h->site == from->site || reach == REACH_ANY_SITE ||
        (reach == REACH_FAILOVER_SITE && h->site != NULL && h->site == from->failover_site) ||
        strcmp(from->name, MODEL_STAGING_HOST) == 0)
        return FIT_OK;
    return fit_refuse(ret, FIT_SITE, "%s is in site %s, but %s is in site %s", h->name,
                      site_label(h->site), vm_label(vm), site_label(from->site));
}

static enum fit_code fit_within(const struct model *m, int v, int source, int host,
                                bool copy_storage, enum site_reach reach, struct fit_refusal *ret)
{
    struct fit_at at = {0};
    if (source == host)
        return fit_refuse(ret, FIT_HOST_IS_SOURCE, "%s is on %s", vm_label(&m->vms[v]),
                          m->hosts[host].name);
    const struct fit_crossing x = {m, &m->vms[v], &m->hosts[source], &m->hosts[host], false};
    if (reach == REACH_OWN_SITE && x.from->site != x.to->site && fit_sites_are_open(&x))
        reach = REACH_ANY_SITE;
    enum fit_code c = check_site(x.vm, x.to, x.from, reach, ret);
    if (c == FIT_OK && reach != REACH_ANY_SITE && fit_sites_are_mapped(&x))
        c = fit_sites_check_restart(&x, ret);
    if (c == FIT_OK)
        c = check_host_state(&m->hosts[host], ret);
    if (c == FIT_OK)
        c = fit_next(m, v, source, host, copy_storage, &at, ret);
    return c == FIT_OK ? physical_check_resident(&m->vms[v], &m->hosts[host], ret) : c;
}

/* The N+1 check asks this about restarts, so the failover site counts. */
enum fit_code fit_from(const struct model *m, int v, int source, int host, bool copy_storage,
                       struct fit_refusal *ret)
{
    return fit_within(m, v, source, host, copy_storage, REACH_FAILOVER_SITE, ret);
}

/* A start needs no listener, and a manager has its own connections. */
static enum fit_code check_reception(const struct model_vm *vm, const struct model_host *from,
                                     const struct model_host *h, struct fit_refusal *ret)
{
    if (h->cannot_receive == NULL || vm->carried || fit_network_source_is_absent(from))
        return FIT_OK;
    return fit_refuse(ret, FIT_CANNOT_RECEIVE, "no VM can migrate to %s: %s", h->name,
                      h->cannot_receive);
}

enum fit_code fit_compatible(const struct model *m, int vm, int host, bool copy_storage,
                             struct fit_refusal *ret)
{
    const struct model_vm *v = &m->vms[vm];
    const struct fit_crossing x = {m, v, &m->hosts[v->host], &m->hosts[host], copy_storage};
    enum fit_code c = fit_within(m, vm, v->host, host, copy_storage, v->reach, ret);
    if (c == FIT_OK)
        c = check_reception(v, x.from, x.to, ret);
    if (c == FIT_OK)
        c = fit_network_check_arrival(&x, ret);
    if (c == FIT_OK)
        c = file_changes_check(&x, ret);
    if (c == FIT_OK && fit_has_local_disk(v, x.from) && !v->carried)
        c = fit_defects_check_copy(m, v, v->host, ret);
    return c == FIT_OK ? fit_defects_check(m, v, v->host, host, ret) : c;
}
