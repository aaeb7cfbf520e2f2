#include "agent/io/hypervisor/pods/residents.h"

#include <stdio.h>

#include "planner/core/model/manager.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/codec.h"

void residents_done(struct residents *r)
{
    for (size_t i = 0; i < r->n; i++)
        skein__vm_detail__free_unpacked(r->items[i].vm, NULL);
    free(r->items);
    *r = (struct residents){0};
}

static const Skein__ManagerVm *owner_of(const Skein__ManagerFacts *facts, const char *pod)
{
    for (size_t i = 0; i < facts->n_vms; i++) {
        const Skein__ManagerVm *vm = facts->vms[i];
        for (size_t k = 0; k < vm->n_places; k++)
            if (text_is(vm->places[k]->value, pod) && vm->vm != NULL && vm->vm->uuid != NULL)
                return vm;
    }
    return NULL;
}

/* One that the API no longer has here is what it was, for as long as its QEMU runs. */
static void name(struct resident *resident, const Skein__ManagerVm *told, const char *host)
{
    bool home = told != NULL && text_is(told->host, host);
    resident->busy = home && told->busy != NULL;
    if (home || (told != NULL && text_is(told->to, host))) {
        skein__vm_detail__free_unpacked(resident->vm, NULL);
        resident->vm = (Skein__VmDetail *)codec_copy(&told->vm->base);
        if (!home)
            resident->vm->state = SKEIN__VM_STATE__VM_INCOMING;
    }
    if (resident->vm != NULL)
        resident->vm->has_leaving = resident->vm->leaving =
            home && told->to != NULL && !text_is(told->to, host);
}

void residents_update(struct residents *r, const struct cgroup_node *node,
                      const Skein__ManagerFacts *facts, const char *host, msec now)
{
    struct residents fresh = {xcalloc(node->n_pods + 1, sizeof *fresh.items), node->n_pods};
    for (size_t i = 0; i < fresh.n; i++) {
        struct resident *resident = &fresh.items[i];
        resident->pod = node->pods[i];
        for (size_t k = 0; k < r->n; k++)
            if (text_is(r->items[k].pod.uid, resident->pod.uid)) {
                resident->vm = TAKE_PTR(r->items[k].vm);
                resident->rate = r->items[k].rate;
                break;
            }
        name(resident, owner_of(facts, resident->pod.uid), host);
        cpu_rate_add(&resident->rate, resident->pod.use.cpu_us, now);
    }
    residents_done(r);
    *r = fresh;
}

static const struct resident *find(const struct residents *r, const char *uuid)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->items[i].vm != NULL && text_is(r->items[i].vm->uuid, uuid))
            return &r->items[i];
    return NULL;
}

static Skein__VmDetail *describe(const struct resident *resident)
{
    Skein__VmDetail *vm = (Skein__VmDetail *)codec_copy(&resident->vm->base);
    replace_copy(&vm->manager, MANAGER_KUBEVIRT); /* also when the API no longer lists it here */
    vm->has_persistent = vm->persistent = 1;      /* the cluster keeps its definition */
    vm->has_cpu_used_millicores = resident->rate.known;
    vm->cpu_used_millicores = cpu_rate_millicores(&resident->rate);
    vm->has_memory_used_mib = resident->pod.use.memory_mib >= 0;
    vm->memory_used_mib = (uint64_t)MAX(resident->pod.use.memory_mib, 0);
    if (vm->has_memory_mib) /* the pod has its QEMU and libvirt, too */
        vm->memory_used_mib = MIN(vm->memory_used_mib, vm->memory_mib);
    return vm;
}

DEFINE_TEXT_ORDER(compare_vms, Skein__VmDetail *, ->uuid)

void residents_tell(const struct residents *r, Skein__HostDetail *detail)
{
    detail->vms = xcalloc(r->n + 1, sizeof *detail->vms);
    detail->summary->has_vms = 1;
    for (const struct resident *each = r->items; each < r->items + r->n; each++) {
        detail->summary->vms += each->vm == NULL;
        if (each->vm == NULL || find(r, each->vm->uuid) != each)
            continue;
        detail->vms[detail->n_vms++] = describe(each);
        detail->summary->vms += each->vm->state != SKEIN__VM_STATE__VM_INCOMING;
    }
    qsort(detail->vms, detail->n_vms, sizeof *detail->vms, compare_vms);
}

int residents_look(const struct residents *r, const char *uuid, struct hv_seen *ret,
                   struct err *err)
{
    const struct resident *found = find(r, uuid);
    for (size_t i = 0; i < r->n && found == NULL; i++)
        if (r->items[i].vm == NULL)
            return err_set(err, ERR_UNAVAILABLE,
                           "KubeVirt has not reported yet which VM runs in pod %s",
                           r->items[i].pod.uid);
    *ret = (struct hv_seen){.present = found != NULL, .persistent = found != NULL};
    if (found == NULL)
        return 0;
    ret->state = found->vm->state;
    ret->job = found->busy;
    if (ret->state == SKEIN__VM_STATE__VM_PAUSED)
        snprintf(ret->reason, sizeof ret->reason, HV_REASON_USER);
    return 0;
}
