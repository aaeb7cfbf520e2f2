/* world_observe.c - what a host's hypervisor says: of the host, of a guest, of a move to come. */
#include <math.h>
#include <stdio.h>

#include "agent/core/base/health.h"
#include "agent/core/base/hv_needs.h"
#include "agent/core/base/memory.h"
#include "agent/sim/world_priv.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/order.h"
#include "proto/codec.h"

/* ---- observe ---- */

DEFINE_TEXT_ORDER(by_uuid, Skein__VmDetail *, ->uuid)

static Skein__VmDetail *observe_domain(const struct domain *d)
{
    const struct api_client *g = d->guest;
    Skein__VmDetail *vm = CODEC_COPY(g->detail);
    bool runs = d->state == SKEIN__VM_STATE__VM_RUNNING, active = domain_active(d);
    CODEC_SET(vm, state, d->state);
    CODEC_SET(vm, persistent, d->persistent);
    vm->has_leaving = vm->leaving = d->job != NULL && d->job->source == d;
    vm->has_migrated = vm->migrated = runs && d->arrived && strcmp(d->reason, "migrated") == 0;
    vm->has_cpu_used_millicores = runs;
    vm->cpu_used_millicores = runs ? (uint32_t)lround(g->used * 1000) : 0;
    vm->has_memory_used_mib = active;
    vm->memory_used_mib = active ? (uint64_t)g->used_mib : 0;
    vm->has_dirty_milli_mib_s = vm->has_wset_mib = runs;
    vm->dirty_milli_mib_s = runs ? (uint32_t)(g->dirty_mib_s * 1000) : 0;
    vm->wset_mib = runs ? (uint64_t)g->wset_mib : 0;
    vm->has_last_move_ms = g->last_move > 0;
    vm->last_move_ms = vm->has_last_move_ms ? (uint64_t)g->last_move : 0;
    return vm;
}

static int32_t shown(double now, double held)
{
    double celsius = MIN(MAX(celsius_shown(now, held), -1e6), 1e6);
    return (int32_t)lround(celsius * 1000);
}

/* Pressure as the kernel tells it: the share of time in which some task had to wait. */
static uint32_t pressure(double wanted, double had)
{
    return wanted > had ? (uint32_t)lround((wanted - had) / wanted * 100000) : 0;
}

#define FAILED_FAN 0.5 /* a smaller loss of cooling, as from dust, raises no alarm in the BMC */

static void observe_cooling(const struct host *h, Skein__HostCapability *c)
{
    if (!isnan(h->cpu_held)) /* the real values would contradict the held sensor */
        return;
    CODEC_SET(c, fan_percent, (uint32_t)lround(heat_fan_percent(h)));
    CODEC_SET(c, throttled_percent, (uint32_t)lround(100 * h->throttled));
}

static Skein__HostSummary *observe_host(const struct host *h)
{
    Skein__HostSummary *s = codec_new_message(&skein__host_summary__descriptor);
    double used_mib = h->reserved_mib;
    uint32_t vms = 0;
    for (size_t i = 0; i < h->n_domains; i++) {
        if (!domain_active(h->domains[i]))
            continue;
        vms += h->domains[i]->state != SKEIN__VM_STATE__VM_INCOMING; /* it runs where it is from */
        used_mib += h->domains[i]->guest->used_mib;
    }
    s->has_pressure_cpu_milli = s->has_pressure_memory_milli = s->has_pressure_io_milli = 1;
    CODEC_SET(s, cores, (uint32_t)h->cores);
    CODEC_SET(s, used_millicores, (uint32_t)lround(h->used * 1000));
    CODEC_SET(s, memory_total_mib, (uint64_t)h->memory_mib);
    CODEC_SET(s, memory_used_mib, (uint64_t)MIN(used_mib, h->memory_mib));
    s->pressure_cpu_milli = pressure(h->demand, h->cores);
    s->pressure_memory_milli = pressure(used_mib, h->memory_mib);
    CODEC_SET(s, inlet_millicelsius, shown(h->inlet, h->inlet_held));
    CODEC_SET(s, inlet_max_millicelsius, shown(h->inlet_max, NAN));
    CODEC_SET(s, cpu_millicelsius, shown(h->cpu, h->cpu_held));
    CODEC_SET(s, cpu_max_millicelsius, shown(h->cpu_max, NAN));
    if (h->inlet_critical > 0)
        CODEC_SET(s, inlet_critical_celsius, (uint32_t)lround(h->inlet_critical));
    if (h->reports_throttle)
        CODEC_SET(s, cpu_throttle_celsius, (uint32_t)lround(h->cpu_throttle));
    if (h->fan <= FAILED_FAN)
        s->failed_parts = xstrdup("Fan 1");
    CODEC_SET(s, power_milliwatts, (uint32_t)lround(h->watts * 1000));
    CODEC_SET(s, vms, vms);
    CODEC_SET(s, hypervisor_ok, 1);
    return s;
}

/* Of pages in use by guests the pools know nothing else: what is taken is not free. */
static void take_pages(const struct host *h, Skein__HostCapability *c)
{
    for (size_t i = 0; i < h->n_domains; i++) {
        const Skein__VmDetail *vm = h->domains[i]->guest->detail;
        if (!vm->has_hugepages_kib || vm->hugepages_kib == 0 || !h->domains[i]->arrived ||
            !domain_active(h->domains[i]))
            continue;
        for (size_t k = 0; k < c->n_hugepages; k++) {
            Skein__HugePages *p = c->hugepages[k];
            uint64_t pages = (vm->memory_mib << 10) / vm->hugepages_kib;
            if (p->size_kib == vm->hugepages_kib)
                p->free -= MIN(p->free, pages);
        }
    }
}

static Skein__HostCapability *observe_capability(const struct host *h)
{
    Skein__HostCapability *c = CODEC_COPY(h->capability);
    codec_free_message_list(TAKE_PTR(c->tags), c->n_tags);
    c->n_tags = 0; /* these, the place and the name are the configuration's */
    free(TAKE_PTR(c->failure_domain));
    free(TAKE_PTR(c->host));
    for (size_t i = 0; i < c->n_storage && h->disk_full; i++)
        c->storage[i]->free_mib = 0;
    for (size_t i = 0; i < c->n_storage && h->unmounted; i++) {
        if (c->storage[i]->shared)
            continue;
        ARRAY_PUSH(c->offers, c->n_offers,
                   xasprintf(POOL_FAULT_PREFIX "%s/" UNMOUNTED_FAULT, c->storage[i]->name));
        c->storage[i]->has_free_mib = c->storage[i]->has_total_mib = 0;
    }
    CODEC_SET(c, boot, h->n_boots);
    take_pages(h, c);
    observe_cooling(h, c);
    return c;
}

static void report_stalled_guests(const struct host *h, Skein__HostCapability *cap)
{
    for (size_t i = 0; i < h->n_domains; i++) {
        if (!text_is(h->domains[i]->reason, HV_REASON_POSTCOPY_FAILED))
            continue;
        Skein__HostFinding *f = codec_new_message(&skein__host_finding__descriptor);
        f->code = xstrdup(health_check(CHECK_VM_STALLED)->code);
        f->about = xstrdup(h->domains[i]->guest->detail->name);
        f->message = xasprintf("VM %s is stalled in post-copy", f->about);
        ARRAY_PUSH(cap->unresponsive, cap->n_unresponsive, f);
    }
}

Skein__HostDetail *world_observe(const struct world *w, size_t host)
{
    const struct host *h = w->hosts[host];
    Skein__HostDetail *detail = codec_new_message(&skein__host_detail__descriptor);
    detail->summary = observe_host(h);
    detail->capability = observe_capability(h);
    report_stalled_guests(h, detail->capability);
    detail->vms = xcalloc(h->n_domains, sizeof *detail->vms);
    for (size_t i = 0; i < h->n_domains; i++)
        detail->vms[detail->n_vms++] = observe_domain(h->domains[i]);
    ARRAY_SORT(detail->vms, detail->n_vms, by_uuid);
    return detail;
}

/* ---- look, pre-check ---- */

void world_look(const struct world *w, size_t host, const char *uuid, struct hv_seen *ret)
{
    const struct domain *d = domain_find(w->hosts[host], uuid);
    *ret = (struct hv_seen){0};
    if (d == NULL)
        return;
    ret->present = true;
    ret->state = d->state;
    ret->persistent = d->persistent;
    ret->job = d->job != NULL;
    ret->job_ms = d->job != NULL ? MAX(w->now - d->job->began, (msec)1) : 0;
    snprintf(ret->reason, sizeof ret->reason, "%s", d->reason);
}

static int check_leaving(const struct world *w, const struct domain *d, const struct hv_move *move,
                         struct err *err)
{
    const Skein__VmDetail *vm = d->guest->detail;
    bool runs = d->state == SKEIN__VM_STATE__VM_RUNNING;
    if (d->job != NULL || world_disk_is_copied(w, d))
        return err_set(err, ERR_CONFLICT, "VM \"%s\" has another job running", vm->name);
    if (!runs && !(d->state == SKEIN__VM_STATE__VM_STOPPED && d->persistent))
        return err_set(err, ERR_CONFLICT, "VM \"%s\" is not running (%s)", vm->name, d->reason);
    for (size_t i = 0; i < vm->n_devices; i++)
        if (!vm->devices[i]->migratable)
            return err_set(err, ERR_INCOMPATIBLE, "VM \"%s\" has a device that cannot be migrated",
                           vm->name);
    if (vm->n_blockers > 0)
        return err_set(err, ERR_INCOMPATIBLE, "VM \"%s\" cannot be migrated: %s", vm->name,
                       vm->blockers[0]);
    if (vm->local_disk_mib > 0 && move->how.storage == MIGRATE_STORAGE_NONE)
        return err_set(err, ERR_INCOMPATIBLE, "a disk of VM \"%s\" is local to this host",
                       vm->name);
    return 0;
}

int world_precheck(const struct world *w, size_t host, const struct hv_move *move, struct err *err)
{
    size_t at;
    const struct host *h = w->hosts[host];
    const struct domain *d = domain_find(h, move->uuid);
    if (world_find_host(w, move->to, &at, err) < 0)
        return -(int)err->code;
    if (at == host)
        return err_set(err, ERR_INVALID, "VM %s is already on %s", move->uuid, h->name);
    if (d == NULL)
        return err_set(err, ERR_NOT_FOUND, "VM %s is not on %s", move->uuid, h->name);
    if (check_leaving(w, d, move, err) < 0)
        return -(int)err->code;
    const struct host *to = w->hosts[at];
    if (!host_runs(to) || to->unlinked || h->unlinked)
        return err_set(err, ERR_UNAVAILABLE, "%s is unreachable from %s", to->name, h->name);
    return 0;
}

/* ---- admit ---- */

static int admit_processor(const struct host *h, const Skein__VmDetail *vm, struct err *err)
{
    const Skein__HostCapability *c = h->capability;
    bool named = vm->cpu_model != NULL && strcmp(vm->cpu_model, "host-passthrough") != 0 &&
                 strcmp(vm->cpu_model, "host-model") != 0;
    if (vm->machine != NULL && !texts_contain_n(c->machines, c->n_machines, vm->machine))
        return err_set(err, ERR_INCOMPATIBLE, "machine type %s is not supported on this host",
                       vm->machine);
    if (named && !texts_contain_n(c->usable_models, c->n_usable_models, vm->cpu_model) &&
        (c->cpu_model == NULL || strcmp(c->cpu_model, vm->cpu_model) != 0))
        return err_set(err, ERR_INCOMPATIBLE, "this host's CPU cannot run CPU model %s",
                       vm->cpu_model);
    return 0;
}

static int admit_identity(const struct host *h, const struct hv_move *move, const char *name,
                          struct err *err)
{
    const struct domain *d = domain_find(h, move->uuid);
    if (d != NULL && domain_active(d))
        return err_set_cause(err, ERR_EXISTS, CAUSE_TWO_COPIES,
                             "VM \"%s\" is active here already (%s)", name, d->reason);
    for (size_t i = 0; i < h->n_domains; i++)
        if (h->domains[i] != d && strcmp(h->domains[i]->guest->detail->name, name) == 0)
            return err_set_cause(err, ERR_INCOMPATIBLE, CAUSE_NAME_TAKEN,
                                 "another VM on this host is named \"%s\"", name);
    return 0;
}

static int admit_places(const struct host *h, const struct hv_move *move, const Skein__VmDetail *vm,
                        struct err *err)
{
    Skein__VmDetail *mapped = CODEC_COPY(vm);
    guest_apply_map(mapped, &move->map);
    int rc = hv_admit_places(h->capability, mapped, err);
    skein__vm_detail__free_unpacked(mapped, NULL);
    return rc;
}

int world_admit(const struct world *w, size_t host, const struct hv_move *move,
                const Skein__VmDetail *vm, struct err *err)
{
    const struct host *h = w->hosts[host];
    const char *name = vm->name != NULL ? vm->name : move->vm;
    if (!vm->has_memory_mib)
        return err_set(err, ERR_INVALID, "the memory size of VM \"%s\" is unknown", name);
    if (admit_identity(h, move, name, err) < 0 || admit_processor(h, vm, err) < 0 ||
        admit_places(h, move, vm, err) < 0)
        return -(int)err->code;
    double free_mib = host_memory_available(h);
    if (free_mib < (double)memory_resident_mib(vm))
        return err_set(err, ERR_CAPACITY,
                       "VM \"%s\" needs %llu MiB, but only %.0f MiB are available", name,
                       (unsigned long long)memory_resident_mib(vm), free_mib);
    if (h->disk_full)
        return err_set_cause(err, ERR_CAPACITY, CAUSE_NO_SPACE, "the disk of %s is full", h->name);
    if (h->unmounted && move->how.storage != MIGRATE_STORAGE_NONE)
        return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                             "the local pool of %s takes no disks: " UNMOUNTED_FAULT, h->name);
    return 0;
}

/* ---- tidy ---- */

int world_tidy(struct world *w, size_t host, const char *uuid, struct err *err)
{
    struct domain *d = domain_find(w->hosts[host], uuid);
    if (d == NULL) /* tidy already */
        return 0;
    if (domain_active(d) || d->job != NULL)
        return err_set(err, ERR_CONFLICT,
                       "VM %s is active on this host (%s), so its definition is kept", uuid,
                       d->reason);
    domain_give_up(w, d);
    return 0;
}
