#include "planner/core/constraints/fit_defects.h"

#include <string.h>

#include "planner/core/constraints/passthrough.h"
#include "planner/core/constraints/processor.h"
#include "planner/core/model/defects.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define OFFER_KVM "accelerator:kvm"
#define QEMU_REPORTS_HT "10.0"
#define QEMU_CURRENT_MULTIFD "9.0"
#define QEMU_LARGE_QUEUES_FIRST "10.0.13"
#define QEMU_LARGE_QUEUES_END "10.1"

static bool is_before(const char *version, const char *other)
{
    return version != NULL && strverscmp(version, other) < 0;
}

static enum fit_code refuse_software(enum defect_id id, const struct model_vm *vm, const char *host,
                                     const struct defect_host *software, struct fit_refusal *ret)
{
    if (ret == NULL)
        return FIT_VERSION_DEFECT;
    const struct defect *defect = defect_get(id);
    _cleanup_(freep) char *effect = defect_describe(id, software);
    fit_refuse(ret, FIT_VERSION_DEFECT, "%s is affected by defect %s on %s: %s", vm_label(vm),
               defect->name, host, effect);
    return fit_relax(ret, FIT_VERSION_DEFECT, NULL, QUANTITY_UNKNOWN, NULL, "on %s, %s", host,
                     defect->response);
}

static enum fit_code refuse(enum defect_id id, const struct model_vm *vm,
                            const struct model_host *affected, struct fit_refusal *ret)
{
    return refuse_software(id, vm, affected->name, DEFECT_HOST(affected), ret);
}

/* The source's versions do not matter, because the VM may have started before an upgrade. */
static bool rejects_topology(const struct model_vm *vm, const struct model_host *to)
{
    if (vm->implicit_ht != TRI_YES || is_before(to->qemu, QEMU_REPORTS_HT))
        return false;
    return defect_may_affect(LIBVIRT_TOPOLOGY_FLAGS, DEFECT_HOST(to));
}

static bool rejects_multifd(const char *running, const struct model_host *to)
{
    if (running == to->qemu || !is_before(running, QEMU_CURRENT_MULTIFD))
        return false;
    return defect_affects(QEMU_MULTIFD_FROM_OLDER, DEFECT_HOST(to));
}

/* These stable releases give every virtio queue 1,024 entries, which exceeds the destination's
 * limit. A guest that booted on an older QEMU keeps its smaller queues, but libvirt does not report
 * their sizes. */
static bool rejects_queues(const char *running, const struct model_host *to)
{
    if (running == to->qemu)
        return false;
    bool has_large_queues =
        !is_before(running, QEMU_LARGE_QUEUES_FIRST) && is_before(running, QEMU_LARGE_QUEUES_END);
    return has_large_queues && defect_affects(QEMU_VIRTIO_QUEUE_SIZE, DEFECT_HOST(to));
}

/* libvirt compares the flags only for a named model, which includes a running host-model. */
static bool has_compared_vmx(const struct model_vm *vm)
{
    return texts_contain_n(vm->cpu_features.items, vm->cpu_features.n, "vmx") &&
           !processor_is_hosts(vm->cpu_model);
}

/* An affected libvirt accepts such VMs only from another affected one. It can also send them to a
 * fixed version, but not to a version from before the defect. */
static enum fit_code check_vmx(const struct model_vm *vm, const struct model_host *from,
                               const struct model_host *to, struct fit_refusal *ret)
{
    const enum defect_id id = LIBVIRT_VMX_FLAGS;
    if (from->libvirt == to->libvirt || !has_compared_vmx(vm))
        return FIT_OK;
    if (defect_affects(id, DEFECT_HOST(from)) && defect_affects(id, DEFECT_HOST(to)))
        return FIT_OK;
    if (defect_may_affect(id, DEFECT_HOST(to)))
        return refuse(id, vm, to, ret);
    bool precedes_defect = is_before(to->libvirt, defect_get(id)->versions[0].first);
    if (precedes_defect && defect_may_affect(id, DEFECT_HOST(from)))
        return refuse(id, vm, from, ret);
    return FIT_OK;
}

bool fit_defects_is_emulated(const struct model_vm *vm)
{
    bool is_described = false; /* every definition from libvirt names its emulator */
    for (int i = 0; i < vm->n_needs; i++) {
        if (text_is(vm->needs[i].offer, OFFER_KVM))
            return false;
        if (text_is(vm->needs[i].kind, "emulator"))
            is_described = true;
    }
    return is_described;
}

enum fit_code fit_defects_check_copy(const struct model *m, const struct model_vm *vm, int source,
                                     struct fit_refusal *ret)
{
    const struct model_host *from = &m->hosts[source];
    if (vm->state != VM_RUNNING) /* only a write can be lost */
        return FIT_OK;
    const struct defect_host running =
        defect_host_running(DEFECT_HOST(from), fit_running_qemu(m, vm, from));
    if (!defect_affects(QEMU_MIRROR_LOSES_WRITES, &running))
        return FIT_OK;
    return refuse_software(QEMU_MIRROR_LOSES_WRITES, vm, from->name, &running, ret);
}

enum fit_code fit_defects_check(const struct model *m, const struct model_vm *vm, int source,
                                int destination, struct fit_refusal *ret)
{
    const struct model_host *from = &m->hosts[source], *to = &m->hosts[destination];
    /* The source of a restart or a placement has no QEMU version. */
    if (from->qemu == NULL)
        return FIT_OK;
    enum fit_code c = passthrough_check(m, vm, from, to, ret);
    if (c != FIT_OK || vm->state == VM_STOPPED)
        return c;
    if (rejects_topology(vm, to))
        return refuse(LIBVIRT_TOPOLOGY_FLAGS, vm, to, ret);
    const char *running = fit_running_qemu(m, vm, from);
    if (vm->state == VM_RUNNING && fit_defects_is_emulated(vm)) {
        const struct defect_host software = defect_host_running(DEFECT_HOST(from), running);
        if (defect_affects(QEMU_EMULATION_LOSES_WRITES, &software))
            return refuse_software(QEMU_EMULATION_LOSES_WRITES, vm, from->name, &software, ret);
    }
    if (rejects_multifd(running, to))
        return refuse(QEMU_MULTIFD_FROM_OLDER, vm, to, ret);
    if (rejects_queues(running, to))
        return refuse(QEMU_VIRTIO_QUEUE_SIZE, vm, to, ret);
    return check_vmx(vm, from, to, ret);
}
