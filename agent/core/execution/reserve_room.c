/* reserve_room.c - is there room? What this host offers, what is taken of it here and by what is
 * expected, what one VM more needs. */
#include "agent/core/base/memory.h"
#include "agent/core/execution/reserve_priv.h"
#include "agent/core/fleet/reports.h"
#include "planner/core/model/arrival_memory.h"
#include "planner/core/model/metrics.h"
#include "proto/base/texts.h"

bool reserve_takes_room(const Skein__VmDetail *vm)
{
    return !vm->has_state ||
           (vm->state != SKEIN__VM_STATE__VM_STOPPED && vm->state != SKEIN__VM_STATE__VM_CRASHED);
}

const Skein__VmDetail *reserve_find_vm(Skein__VmDetail *const *vms, size_t n, const char *uuid)
{
    for (size_t i = 0; i < n; i++)
        if (vms[i]->uuid != NULL && strcmp(vms[i]->uuid, uuid) == 0)
            return vms[i];
    return NULL;
}

struct need {
    int64_t memory_mib, vcpus, pages;
};

static void need_add(struct need *sum, const struct need *more)
{
    sum->memory_mib = sat_add(sum->memory_mib, more->memory_mib);
    sum->vcpus = sat_add(sum->vcpus, more->vcpus);
    sum->pages = sat_add(sum->pages, more->pages);
}

bool reserve_size_known(const Skein__VmDetail *vm)
{
    return vm->has_memory_mib && vm->memory_mib != 0 && vm->has_vcpus && vm->vcpus != 0;
}

/* What a VM takes: pages of its size, or plain memory; pages of other sizes than page_kib are not
 * counted here. False where the size is unknown. */
static bool need_of(const Skein__VmDetail *vm, uint32_t page_kib, struct need *ret)
{
    *ret = (struct need){0};
    if (!reserve_size_known(vm))
        return false;
    ret->vcpus = vm->vcpus;
    if (!vm->has_hugepages_kib || vm->hugepages_kib == 0)
        ret->memory_mib = sat_signed(vm->memory_mib);
    else if (vm->hugepages_kib == page_kib)
        ret->pages = (sat_mul(sat_signed(vm->memory_mib), 1024) + page_kib - 1) / page_kib;
    return true;
}

/* What a hold takes beyond the domains that are there. From the journal only plain sizes are known:
 * counted as plain memory. */
static struct need need_of_hold(const struct hold *h, uint32_t page_kib)
{
    struct need need = {.memory_mib = sat_signed(h->record->memory_mib), .vcpus = h->record->vcpus};
    /* A definition takes nothing, and neither does a kept copy. */
    if (h->how.mode == MIGRATE_OFFLINE || h->how.mode == MIGRATE_PREPARE)
        return (struct need){0};
    if (h->vm != NULL)
        need_of(h->vm, page_kib, &need);
    return need;
}

static int64_t free_pages(const struct room *room, uint32_t page_kib)
{
    const Skein__HostCapability *c = room->capability;
    for (size_t i = 0; c != NULL && i < c->n_hugepages; i++)
        if (c->hugepages[i]->size_kib == page_kib && c->hugepages[i]->has_free)
            return sat_signed(c->hugepages[i]->free);
    return 0;
}

static bool accepts(const Skein__HostSummary *s, const struct hold *h)
{
    if (s->state == SKEIN__HOST_STATE__HOST_DRAINING)
        return h->is_guest_return && !s->shuts_down;
    if (s->state == SKEIN__HOST_STATE__HOST_CORDONED)
        return h->starts_defined_vm;
    return s->state == SKEIN__HOST_STATE__HOST_UP;
}

static int check_host(const struct room *room, const struct hold *self, struct err *err)
{
    const Skein__HostSummary *s = room->summary;
    if (s == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the state of this host has not been read yet");
    if (reports_get_hypervisor_state(s) == TRI_NO)
        return err_set(err, ERR_UNAVAILABLE, "the hypervisor is not responding");
    if (s->has_state && !accepts(s, self))
        return err_set(err, ERR_UNAVAILABLE, "this host accepts no VMs in its current state");
    if (!s->has_cores || s->cores == 0 || !s->has_memory_total_mib)
        return err_set(err, ERR_CAPACITY, "this host's CPU core count or memory size is not known");
    if (s->memory_used_mib > s->memory_total_mib || s->memory_reserved_mib > s->memory_total_mib)
        return err_set(err, ERR_CAPACITY, "this host reports implausible memory statistics");
    return 0;
}

/* What the host has for VMs, after reserve, pools and overcommit. */
static struct need offer_of(const struct room *room, uint32_t page_kib)
{
    const Skein__HostSummary *s = room->summary;
    int64_t cpu_milli = s->has_cpu_overcommit_milli ? s->cpu_overcommit_milli : 1000;
    return (struct need){.memory_mib = memory_capacity_mib(s, room->capability),
                         .vcpus = sat_mul(s->cores, cpu_milli) / 1000,
                         .pages = free_pages(room, page_kib)};
}

/* Taken by the domains that are here (arriving ones too) and by the other holds. Pages in use are
 * off the free ones already, except those of domains still to come. */
static int sum_taken(const struct reserve *r, const struct room *room, const struct hold *self,
                     uint32_t page_kib, struct need *ret, struct err *err)
{
    struct need one;
    *ret = (struct need){0};
    for (size_t i = 0; i < room->n_vms; i++) {
        const Skein__VmDetail *vm = room->vms[i];
        if (!reserve_takes_room(vm) ||
            (vm->uuid != NULL && strcmp(vm->uuid, self->record->uuid) == 0))
            continue;
        if (!need_of(vm, 0, &one))
            return err_set(err, ERR_CAPACITY,
                           "the size of %s, which is already on this host, is not known",
                           vm->name != NULL ? vm->name : "a VM");
        need_add(ret, &one);
    }
    for (size_t i = 0; i < r->n; i++) {
        const struct hold *h = r->holds[i];
        const Skein__VmDetail *here = reserve_find_vm(room->vms, room->n_vms, h->record->uuid);
        if (h == self || (here != NULL && reserve_takes_room(here)))
            continue;
        one = need_of_hold(h, page_kib);
        need_add(ret, &one);
    }
    return 0;
}

/* Returns the physical memory that the hold's VM will take here, beyond what it has taken. */
static int64_t get_outstanding_mib(const struct room *room, const struct hold *h)
{
    int64_t mib = need_of_hold(h, 0).memory_mib;
    if (mib > 0 && h->vm != NULL)
        mib = arrival_memory_mib(sat_signed(memory_resident_mib(h->vm)),
                                 METRIC_GET(h->vm, memory_growth_mib), mib);
    const Skein__VmDetail *here = reserve_find_vm(room->vms, room->n_vms, h->record->uuid);
    if (here == NULL || !reserve_takes_room(here))
        return mib;
    if (here->state != SKEIN__VM_STATE__VM_INCOMING)
        return 0;
    return MAX(sat_sub(mib, sat_signed(here->memory_used_mib)), 0);
}

/* HV_ADMIT compares one VM with the available memory, and does not know the other reservations.
 * Without overcommit, the capacity already covers them. */
static int check_physical_memory(const struct reserve *r, const struct room *room,
                                 const struct hold *self, struct err *err)
{
    const Skein__HostSummary *s = room->summary;
    if (s->memory_overcommit_milli <= 1000 || !s->has_memory_used_mib)
        return 0;
    /* A guest that boots takes its memory gradually, and a manager admits its own VMs. */
    if (texts_equal(self->record->from, self->record->to) || self->vm->carried)
        return 0;
    int64_t others_mib = 0, needed_mib = get_outstanding_mib(room, self);
    for (size_t i = 0; i < r->n; i++)
        if (r->holds[i] != self)
            others_mib = sat_add(others_mib, get_outstanding_mib(room, r->holds[i]));
    int64_t available_mib = sat_signed(s->memory_total_mib - s->memory_used_mib);
    if (needed_mib == 0 || others_mib == 0 || sat_add(needed_mib, others_mib) <= available_mib)
        return 0;
    return err_set(err, ERR_CAPACITY,
                   "%s uses %lld MiB of memory on arrival, but other arriving VMs need %lld of the "
                   "%lld MiB that are available",
                   self->record->vm, (long long)needed_mib, (long long)others_mib,
                   (long long)available_mib);
}

/* Cores are promised twice, but not to one VM; unless the host that it leaves has no more. */
static bool is_too_wide(const Skein__VmDetail *vm, int64_t vcpus, uint32_t cores)
{
    uint64_t at_home = 0;
    for (size_t i = 0; vm->home != NULL && i < vm->home->n_numa; i++)
        at_home += vm->home->numa[i]->cores;
    return vcpus > (int64_t)cores && at_home > cores;
}

int reserve_check_room(const struct reserve *r, const struct room *room, const struct hold *self,
                       struct err *err)
{
    uint32_t page_kib = self->vm->has_hugepages_kib ? self->vm->hugepages_kib : 0;
    struct need need = need_of_hold(self, page_kib), taken;
    if (check_host(room, self, err) < 0)
        return -(int)err->code;
    const Skein__VmDetail *here = reserve_find_vm(room->vms, room->n_vms, self->record->uuid);
    if (here != NULL && reserve_takes_room(here))
        return err_set(err, ERR_CONFLICT, "%s is on this host already", self->record->vm);
    if (sum_taken(r, room, self, page_kib, &taken, err) < 0)
        return -(int)err->code;
    struct need offer = offer_of(room, page_kib);
    if (need.memory_mib > 0 && sat_add(taken.memory_mib, need.memory_mib) > offer.memory_mib)
        return err_set(err, ERR_CAPACITY, "%s needs %lld MiB, but %lld of %lld MiB are taken",
                       self->record->vm, (long long)need.memory_mib, (long long)taken.memory_mib,
                       (long long)offer.memory_mib);
    if (is_too_wide(self->vm, need.vcpus, room->summary->cores))
        return err_set(err, ERR_CAPACITY, "%s has %lld vCPUs, but this host has %u cores",
                       self->record->vm, (long long)need.vcpus, room->summary->cores);
    if (need.vcpus > 0 && sat_add(taken.vcpus, need.vcpus) > offer.vcpus)
        return err_set(err, ERR_CAPACITY, "%s needs %lld vCPUs, but %lld of %lld are taken",
                       self->record->vm, (long long)need.vcpus, (long long)taken.vcpus,
                       (long long)offer.vcpus);
    if (sat_add(taken.pages, need.pages) > offer.pages)
        return err_set(err, ERR_CAPACITY,
                       "%s needs %lld huge pages of %u KiB, but only %lld are free",
                       self->record->vm, (long long)need.pages, page_kib,
                       (long long)MAX(offer.pages - taken.pages, 0));
    return check_physical_memory(r, room, self, err);
}
