#include "planner/core/plan/predict.h"

#include <string.h>

#include "planner/core/constraints/fit_files.h"
#include "planner/core/model/defects.h"
#include "planner/core/model/handover_time.h"
#include "planner/core/model/kept_copies.h"
#include "planner/core/model/rekey.h"
#include "planner/core/model/sites.h"
#include "planner/core/model/way.h"
#include "planner/core/plan/speed_limit.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define DISK_READ_MIB_S 500 /* reading and hashing; what a SATA SSD delivers */
#define SWITCH_MS 40
#define SITE_SWITCH_MS 300 /* more between sites, for the round trips while the guest is paused */
/* TLS and framing leave about nine tenths of a link. */
#define LINK_EFFICIENCY_PCT 90
#define DEFAULT_DOWNTIME_MS 500
/* Data that QEMU counts as sent but that still waits in socket buffers, which adds to downtime.
 * Measured with one to eight migrations on links of 50 and 200 Mbit/s. */
#define QUEUED_KIB 1024
#define QUEUED_WITH_MULTIFD_KIB 1536 /* QEMU also holds one packet of 512 KiB */
#define QUEUED_WITH_DISKS_KIB 3072   /* the switchover also waits for the disk mirrors to flush */
/* QEMU samples 512 pages per GiB for one second, so a dirty rate has this resolution. */
#define DIRTY_RATE_STEP_KIB_S 2048
#define MAX_ROUNDS 30
/* A VM converges slowly if the data sent exceeds this multiple of its memory (1 if idle). */
#define HARDLY_CONVERGES_COPIES 3
/* From here one connection does not fill the link (QEMU copies about 1 GiB/s in one thread). */
#define PARALLEL_FROM_MIB_S 1200
/* After the switch to post-copy, each fault waits for a whole page, which takes seconds for 1 GiB.
 */
#define POSTCOPY_PAGE_MAX_KIB 2048

/* The zstd compression ratio for typical guest memory, in thousandths, and the throughput of one
 * core if the host has not measured it. All levels above 1 are modelled as level 3. */
#define ZSTD_RATIO 330
#define ZSTD_LEARN_MIN_MIB 32 /* a smaller size, derived from QEMU's RSS, is too inexact */
#define ZSTD_HIGHER_LEVEL_PERCENT 92
#define ZSTD_CORE_MIB_S 200
#define ZSTD_HIGHER_LEVEL_CORE_MIB_S 60
#define ZSTD_LEVEL_1_SPEEDUP 2 /* over the measured level 3, as seen in QEMU 10 */
#define ZSTD_DECOMPRESSION_SPEEDUP 3
/* The prediction assumes that compression gets at least this much CPU, even on a busy host. */
#define SPARE_MILLICORES_LEAST 500
#define MIGRATION_MILLICORES_LEAST 250 /* assumed CPU per migration, however many run */

/* In this file, a test for a positive value also excludes QUANTITY_UNKNOWN, which is negative. */
static int64_t stated_mbps(const struct model_host *h)
{
    return h->migration_mbps > 0 ? h->migration_mbps : SPEED_ASSUMED_LINK_MBPS;
}

bool predict_link_speed_is_known(const struct model *m, const struct planner_action *a)
{
    return m->hosts[a->from].migration_mbps > 0 || m->hosts[a->to].migration_mbps > 0 ||
           a->how.between_sites;
}

static bool is_assumed(const struct model_host *h, int64_t measured_mbps)
{
    return h->migration_mbps <= 0 && h->interface_mbps <= 0 && measured_mbps <= 0;
}

bool predict_action_assumes_link_speed(const struct model *m, const struct planner_action *a)
{
    return a->type == PLAN_MIGRATE && a->how.mode != MIGRATE_OFFLINE && a->how.link_mbps == 0 &&
           (is_assumed(&m->hosts[a->from], m->hosts[a->from].measured_out_mbps) ||
            is_assumed(&m->hosts[a->to], m->hosts[a->to].measured_in_mbps));
}

/* The path may be slower than the interface, so a cautious speed is at most the assumed one. */
static int64_t link_kib_s(const struct model_host *h, bool is_cautious)
{
    int64_t mbps = stated_mbps(h);
    if (h->migration_mbps <= 0 && h->interface_mbps > 0)
        mbps = is_cautious ? MIN(h->interface_mbps, mbps) : h->interface_mbps;
    return sat_mul(mbps, 1000000 / 8 * LINK_EFFICIENCY_PCT / 100) / 1024;
}

static uint32_t connections_for(int64_t mib_s)
{
    if (mib_s < PARALLEL_FROM_MIB_S)
        return 0;
    return (uint32_t)MIN(mib_s / MIGRATION_MIB_S_PER_CONNECTION, MIGRATION_CONNECTIONS_MAX);
}

static bool read_own_way(const struct model_vm *vm, struct migration_choice *ret)
{
    const char *text = model_tag(&vm->tags, WAY_TAG);
    struct err err;
    return text != NULL && way_read(text, ret, &err) == 0;
}

/* Returns the host's measured migration rate, capped by a configured link speed. Without a
 * measurement, returns the link speed. */
static int64_t measured_kib_s(const struct model_host *h, int64_t measured_mbps, bool is_cautious)
{
    if (measured_mbps <= 0)
        return link_kib_s(h, is_cautious);
    int64_t kib_s = sat_mul(measured_mbps, 1000000 / 8) / 1024;
    return h->migration_mbps > 0 ? MIN(link_kib_s(h, is_cautious), kib_s) : kib_s;
}

/* A migration's hosts, and the average number of migrations that share its source (out) and its
 * destination (in). The numbers are in thousandths and include the migration itself. */
struct route {
    const struct model *m;
    int from, to;
    milli out, in;
};

static struct route route_of(const struct model *m, int from, int to, int64_t out, int64_t in)
{
    return (struct route){m, from, to, MAX(out, 1) * 1000, MAX(in, 1) * 1000};
}

/* What it is expected to get. */
static int64_t share_kib_s(struct route r, bool is_cautious)
{
    const struct model *m = r.m;
    const struct model_host *f = &m->hosts[r.from], *t = &m->hosts[r.to];
    int64_t a = measured_kib_s(f, f->measured_out_mbps, is_cautious);
    int64_t b = measured_kib_s(t, t->measured_in_mbps, is_cautious);
    if (f->migration_limit_mib_s > 0)
        a = MIN(a, sat_mul(f->migration_limit_mib_s, 1024));
    const struct model_link *link = site_budgeted_link(m, r.from, r.to);
    if (link != NULL) { /* such a link carries one migration at a time */
        a = MIN(a, (int64_t)site_budget_mib_s(link->mbps) * 1024);
    } else {
        a = sat_mul(a, 1000) / r.out;
        b = sat_mul(b, 1000) / r.in;
    }
    return MAX(MIN(a, b), 1024);
}

static int64_t round_trip_ms(const struct model *m, int from, int to)
{
    const struct model_link *link = site_link(m, m->hosts[from].site, m->hosts[to].site);
    return link != NULL ? link->round_trip_ms : QUANTITY_UNKNOWN;
}

static int64_t setup_ms(const struct model *m, int from, int to)
{
    int64_t measured = m->hosts[from].measured_setup_ms;
    if (m->hosts[from].site != m->hosts[to].site)
        return site_setup_ms(round_trip_ms(m, from, to));
    return measured == QUANTITY_UNKNOWN ? MIGRATION_SETUP_MS : measured;
}

struct api_client {
    int64_t memory_kib, dirty_kib_s, wset_kib;
};

/* What is not known: all memory in use, a quarter of the link dirtied, within a quarter of memory.
 */
static struct api_client guest_of(const struct model_vm *vm, int64_t kib_s)
{
    /* Swapped pages are sent too. Shared memory grows by empty pages, which cost almost nothing. */
    int64_t swapped_mib = vm->small_pages == TRI_YES ? 0 : MAX(vm->memory_growth_mib, 0);
    int64_t mib = vm->memory_used_mib != QUANTITY_UNKNOWN && vm->memory_used_mib > 0
                      ? MIN(sat_add(vm->memory_used_mib, swapped_mib), vm->memory_mib)
                      : vm->memory_mib;
    struct api_client g = {.memory_kib = sat_mul(MAX(mib, 1), 1024)};
    g.dirty_kib_s =
        vm->dirty_mib_s == QUANTITY_UNKNOWN ? kib_s / 4 : sat_mul(vm->dirty_mib_s, 1024) / 1000;
    g.wset_kib = vm->wset_mib == QUANTITY_UNKNOWN ? g.memory_kib / 4 : sat_mul(vm->wset_mib, 1024);
    g.wset_kib = MIN(g.wset_kib, g.memory_kib);
    return g;
}

static int64_t ms_for(int64_t kib, int64_t kib_s)
{
    return (sat_mul(kib, 1000) + kib_s - 1) / kib_s;
}

struct course {
    int64_t ms, sent_kib, rest_kib;
    bool converged;
};

static struct course precopy(struct api_client g, int64_t kib_s, int64_t downtime_ms, bool throttle)
{
    struct course c = {0};
    int64_t left = g.memory_kib;
    for (int round = 0; round < MAX_ROUNDS; round++) {
        if (round > 0 && ms_for(left, kib_s) + SWITCH_MS <= downtime_ms) {
            c.converged = true;
            break;
        }
        int64_t ms = ms_for(left, kib_s);
        c.ms = sat_add(c.ms, ms);
        c.sent_kib = sat_add(c.sent_kib, left);
        left = MIN(sat_mul(g.dirty_kib_s, ms) / 1000, g.wset_kib);
        if (throttle && round > 1) /* auto-converge: 20 % slower, then ten more each round */
            g.dirty_kib_s = g.dirty_kib_s * 8 / 10;
    }
    c.rest_kib = left;
    return c;
}

/* How much more this VM sent than the series says, in thousandths: at the rate that it had then. A
 * factor beyond these bounds is no prediction's error but another VM. */
#define LEARN_LEAST 50
#define LEARN_MOST 4000

static int64_t learnt_factor(const struct model_vm *vm, struct api_client g, int64_t downtime_ms,
                             int64_t setup)
{
    if (vm->moved_ms <= 0 || vm->moved_mib <= 0)
        return 1000;
    int64_t ms = MAX(vm->moved_ms - setup, vm->moved_ms / 2);
    int64_t kib = sat_mul(vm->moved_mib, 1024);
    struct course c = precopy(g, MAX(sat_mul(kib, 1000) / MAX(ms, 1), 1024), downtime_ms, false);
    int64_t factor = sat_mul(kib, 1000) / MAX(c.sent_kib + c.rest_kib, 1);
    return MAX(MIN(factor, LEARN_MOST), LEARN_LEAST);
}

static int64_t allowed_downtime(const struct model_vm *vm)
{
    return vm->max_downtime_ms > 0 ? handover_time_deduct(vm, vm->max_downtime_ms)
                                   : DEFAULT_DOWNTIME_MS;
}

static void add_storage(const struct model_vm *vm, const struct model_host *to, int64_t kib_s,
                        const struct migration_choice *how, struct planner_estimate *ret)
{
    int64_t mib = vm->local_disk_mib == QUANTITY_UNKNOWN ? 0 : vm->local_disk_mib;
    /* If the VM has no local disk, add up the sizes of the files that are copied. */
    for (int i = 0; i < vm->n_files && vm->local_disk_mib <= 0; i++)
        mib = sat_add(mib, vm->files[i].mib);
    int64_t read_mib = 0, unchanged_mib = 0;
    struct model_file whole;
    int n_files;
    const struct model_file *files = kept_copies_list_files(vm, &whole, &n_files);
    for (int i = 0; i < n_files; i++) {
        /* The plan's list of files omits a read-only file that the destination already has. */
        if (!fit_copy_would_send_file(vm, &files[i], to))
            mib -= MIN(files[i].mib, mib);
        if (!kept_copies_apply(&files[i], how))
            continue;
        read_mib = sat_add(read_mib, files[i].mib);
        unchanged_mib = sat_add(unchanged_mib, kept_copies_file_mib(&files[i], to));
    }
    mib -= MIN(unchanged_mib, mib);
    ret->mib = sat_add(ret->mib, mib);
    /* QEMU copies the disks in one thread. */
    int64_t ms = ms_for(sat_mul(mib, 1024), MIN(kib_s, (int64_t)PARALLEL_FROM_MIB_S * 1024));
    if (how->link_mbps > 0 && how->bandwidth_mib_s >= site_budget_mib_s(how->link_mbps)) {
        /* The source shapes all disks together, which is not limited to whole MiB/s. */
        if (kib_s >= (int64_t)how->bandwidth_mib_s * 1024)
            ms = ms_for(sat_mul(mib, 1024), MAX(site_budget_kib_s(how->link_mbps), kib_s));
    } else if (how->between_sites && vm->local_disks > 1) { /* each disk has a fixed share */
        int64_t share_mib_s = MAX(how->bandwidth_mib_s / vm->local_disks, (int64_t)1);
        ms = MAX(ms, ms_for(sat_mul(vm->largest_disk_mib, 1024), share_mib_s * 1024));
    }
    /* Reading overlaps with sending. Without a recent copy, a running VM's disks are read twice. */
    int64_t read_ms = ms_for(sat_mul(read_mib, 1024), (int64_t)DISK_READ_MIB_S * 1024);
    ms = MAX(ms, read_ms);
    if (!migration_is_verbatim_copy(how) && unchanged_mib < read_mib / 8 * 7)
        ms = sat_add(ms, read_ms);
    ret->ms = sat_add(ret->ms, ms);
}

void predict_preparation(const struct model *m, struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    int64_t mib = MAX(vm->local_disk_mib, (int64_t)0);
    for (int i = 0; i < vm->n_files; i++) /* the other files are left for the migration */
        if (vm->files[i].by_difference != TRI_YES)
            mib -= MIN(vm->files[i].mib, mib);
    int64_t sent_mib = mib - MIN(kept_copies_vm_mib(vm, &m->hosts[a->to]), mib);
    /* The limits of the request and of the source also apply to the reading. */
    int64_t read_mib_s = MIN((int64_t)DISK_READ_MIB_S, MAX((int64_t)a->how.bandwidth_mib_s, 1));
    if (m->hosts[a->from].migration_limit_mib_s > 0)
        read_mib_s = MIN(read_mib_s, m->hosts[a->from].migration_limit_mib_s);
    int64_t read_ms = ms_for(sat_mul(mib, 1024), read_mib_s * 1024);
    int64_t link_ms =
        ms_for(sat_mul(sent_mib, 1024), share_kib_s(route_of(m, a->from, a->to, 1, 1), false));
    a->estimate = (struct planner_estimate){.ms = MAX(MAX(read_ms, link_ms), 1), .mib = sent_mib};
}

static bool host_supports_zstd(const struct model_host *h)
{
    bool libvirt_has_parameter = h->libvirt != NULL && strverscmp(h->libvirt, "9.4") >= 0;
    return libvirt_has_parameter && !defect_may_affect(QEMU_ZSTD_ZERO_PAGES, DEFECT_HOST(h)) &&
           !defect_qemu_lacks(h->offers.items, (size_t)h->offers.n, QEMU_OFFER_ZSTD);
}

/* A VM may still run on QEMU 9 after a host upgrade. If its process does not tell, its machine type
 * decides: older types avoid the defect, as they send zero pages differently. */
static bool may_run_on_qemu_9(const struct model_vm *vm)
{
    const char *qemu = vm->qemu != NULL ? vm->qemu : defect_qemu_of_machine(vm->machine);
    return defect_is_in_version(QEMU_ZSTD_ZERO_PAGES, qemu);
}

bool predict_migration_supports_zstd(const struct model *m, const struct model_vm *vm, int from,
                                     int to)
{
    return host_supports_zstd(&m->hosts[from]) && host_supports_zstd(&m->hosts[to]) &&
           !may_run_on_qemu_9(vm);
}

bool predict_vm_has_migration_settings_tag(const struct model_vm *vm)
{
    struct migration_choice own;
    return read_own_way(vm, &own);
}

/* The way that the VM's tag asks for, if it can be read and is allowed for this move. */
static bool take_own_way(const struct model_vm *vm, struct route r, struct migration_choice *how)
{
    struct migration_choice own;
    if (!read_own_way(vm, &own) || (migrate_is_postcopy(own.mode) &&
                                    (vm->postcopy_allowed != TRI_YES ||
                                     how->storage != MIGRATE_STORAGE_NONE || how->between_sites)))
        return false;
    if (!predict_migration_supports_zstd(r.m, vm, r.from, r.to))
        own.zstd_level = 0;
    own.storage = how->storage;
    own.between_sites = how->between_sites;
    own.link_mbps = how->link_mbps;
    own.downtime_ms = how->downtime_ms;
    own.bandwidth_mib_s = speed_lower_limit(own.bandwidth_mib_s, how->bandwidth_mib_s);
    *how = own;
    return true;
}

static int64_t capped(int64_t kib_s, const struct migration_choice *how)
{
    return how->bandwidth_mib_s > 0 ? MIN(kib_s, (int64_t)how->bandwidth_mib_s * 1024) : kib_s;
}

static int64_t expected_kib_s(struct route r, const struct migration_choice *how)
{
    return capped(share_kib_s(r, false), how);
}

int64_t predict_link_mib_s(const struct model *m, const struct planner_action *a)
{
    return expected_kib_s(route_of(m, a->from, a->to, 1, 1), &a->how) / 1024;
}

static bool converges(const struct model_vm *vm, int64_t kib_s, const struct migration_choice *how)
{
    return precopy(guest_of(vm, kib_s), kib_s, how->downtime_ms, false).converged;
}

/* Returns the series' estimate for the memory, without corrections. */
static struct planner_estimate series(struct api_client g, int64_t kib_s, int64_t setup,
                                      const struct migration_choice *how, bool throttle)
{
    if (!how->rdma)
        kib_s = MIN(kib_s, (int64_t)MAX(how->parallel, 1u) * PARALLEL_FROM_MIB_S * 1024);
    struct course c = precopy(g, kib_s, how->downtime_ms, throttle);
    if (how->mode == MIGRATE_POSTCOPY_AFTER_PRECOPY ||
        (how->mode == MIGRATE_POSTCOPY && !c.converged)) {
        int64_t ms = sat_add(ms_for(g.memory_kib, kib_s), ms_for(g.wset_kib, kib_s));
        return (struct planner_estimate){.ms = sat_add(ms, setup),
                                         .downtime_ms = 2 * SWITCH_MS,
                                         .mib = (g.memory_kib + g.wset_kib) / 1024};
    }
    if (!c.converged && how->auto_converge)
        c = precopy(g, kib_s, how->downtime_ms, true);
    int64_t stop = ms_for(c.rest_kib, kib_s) + SWITCH_MS;
    return (struct planner_estimate){.ms = sat_add(sat_add(c.ms, stop), setup),
                                     .downtime_ms = stop,
                                     .mib = (c.sent_kib + c.rest_kib + 1023) / 1024};
}

/* A post-copy needs an admin's exception instead of a handover. */
static int64_t handover_ms(const struct model_vm *vm, const struct migration_choice *how)
{
    return how->mode == MIGRATE_PRECOPY ? handover_time_ms(vm) : 0;
}

/* Estimates the memory transfer of a live migration at the given rate. */
static void estimate_memory(const struct model_vm *vm, int64_t kib_s, int64_t setup,
                            const struct migration_choice *how, struct planner_estimate *ret)
{
    struct api_client g = guest_of(vm, kib_s);
    *ret = series(g, kib_s, setup, how, false);
    if (how->between_sites)
        ret->downtime_ms = MAX(ret->downtime_ms, MIN(sat_add(ret->downtime_ms, SITE_SWITCH_MS),
                                                     (int64_t)how->downtime_ms));
    int64_t factor = learnt_factor(vm, g, allowed_downtime(vm), setup);
    ret->mib = MAX(sat_mul(ret->mib, factor) / 1000, 1);
    ret->ms = sat_add(setup, sat_mul(MAX(ret->ms - setup, 0), factor) / 1000);
    ret->downtime_ms = sat_add(ret->downtime_ms, handover_ms(vm, how));
    if (vm->moved_downtime_ms > 0) /* the measurement includes the handover, but the VM may grow */
        ret->downtime_ms = MAX(vm->moved_downtime_ms,
                               how->between_sites ? ret->downtime_ms : handover_ms(vm, how));
}

static milli spare_cores(const struct model_host *h)
{
    if (h->cores == QUANTITY_UNKNOWN || h->used_cores == QUANTITY_UNKNOWN)
        return SPARE_MILLICORES_LEAST;
    return MAX(h->cores - h->used_cores, (milli)SPARE_MILLICORES_LEAST);
}

/* Returns the compression rate that the hosts' spare CPUs allow. Each connection uses one core. */
static int64_t zstd_kib_s(struct route r, const struct migration_choice *how)
{
    const struct model_host *from = &r.m->hosts[r.from];
    bool is_higher = how->zstd_level > 1;
    /* A higher level saves little data, so TLS and the guests keep half of the spare CPU. */
    milli source = sat_mul(spare_cores(from), is_higher ? 500 : 1000) / r.out;
    milli destination =
        sat_mul(spare_cores(&r.m->hosts[r.to]), 1000 * ZSTD_DECOMPRESSION_SPEEDUP) / r.in;
    milli cores = MAX(MIN(source, destination), (milli)MIGRATION_MILLICORES_LEAST);
    cores = MIN(cores, (milli)MAX(how->parallel, 1u) * 1000);
    int64_t mib_s = is_higher ? ZSTD_HIGHER_LEVEL_CORE_MIB_S : ZSTD_CORE_MIB_S;
    if (from->zstd_mib_s > 0)
        mib_s = sat_mul(from->zstd_mib_s, is_higher ? 1 : ZSTD_LEVEL_1_SPEEDUP);
    return MAX(sat_mul(cores * 1024, mib_s) / 1000, (int64_t)1024);
}

/* Returns the compressed size as a fraction of raw_mib, in thousandths. */
static int64_t zstd_ratio(const struct model_vm *vm, int64_t raw_mib, uint32_t level)
{
    int64_t ratio = ZSTD_RATIO;
    if (vm->moved_zstd_mib > 0 && raw_mib >= ZSTD_LEARN_MIN_MIB)
        ratio = MAX(sat_mul(vm->moved_zstd_mib, 1000) / MAX(raw_mib, 1), (int64_t)LEARN_LEAST);
    if (ratio >= 10 * ZSTD_HIGHER_LEVEL_PERCENT) /* the memory is incompressible */
        return 1000;
    return level > 1 ? ratio * ZSTD_HIGHER_LEVEL_PERCENT / 100 : ratio;
}

/* Estimates a live migration. zstd compresses the memory, but not the disks. */
static void estimate(const struct model_vm *vm, struct route r, int64_t kib_s,
                     const struct migration_choice *how, struct planner_estimate *ret)
{
    int64_t setup = setup_ms(r.m, r.from, r.to);
    estimate_memory(vm, kib_s, setup, how, ret);
    if (how->zstd_level > 0) {
        int64_t ratio = zstd_ratio(vm, ret->mib, how->zstd_level);
        estimate_memory(vm, MIN(sat_mul(kib_s, 1000) / ratio, zstd_kib_s(r, how)), setup, how, ret);
        ret->mib = MAX(sat_mul(ret->mib, ratio) / 1000, 1);
    }
    if (how->storage != MIGRATE_STORAGE_NONE)
        add_storage(vm, &r.m->hosts[r.to], kib_s, how, ret);
}

/* Chooses parallel connections if one is not safe. Returns true if *how has changed. */
static bool avoid_key_update(const struct model_vm *vm, struct route r,
                             struct migration_choice *how)
{
    struct rekey_vm size = {.memory_mib = vm->memory_mib, .machine = vm->machine, .qemu = vm->qemu};
    if (vm->carried || rekey_assess(how, &size) == REKEY_NONE)
        return false;
    struct planner_estimate memory;
    estimate_memory(vm, expected_kib_s(r, how), setup_ms(r.m, r.from, r.to), how, &memory);
    size.forecast_mib = memory.mib;
    struct migration_choice limited = *how;
    limited.bandwidth_mib_s =
        speed_lower_limit(how->bandwidth_mib_s, speed_admin_cap(r.m, r.from, r.to));
    if (!rekey_avoid(&limited, &size, r.m->hosts[r.from].counts_tls_records != TRI_NO))
        return false;
    uint32_t mib_s =
        speed_lower_limit(speed_link_mib_s(r.m, r.from, r.to), limited.bandwidth_mib_s);
    rekey_use_connections(how, MAX(connections_for(mib_s), 2u));
    return true;
}

/* Replaces post-copy if a lost connection would stall the guest for good. */
static void avoid_unrecoverable_postcopy(struct route r, struct migration_choice *how)
{
    if (!migrate_is_postcopy(how->mode) ||
        !defect_may_affect(LIBVIRT_POSTCOPY_RECOVERY, DEFECT_HOST(&r.m->hosts[r.to])))
        return;
    uint32_t mib_s = speed_lower_limit(speed_link_mib_s(r.m, r.from, r.to), how->bandwidth_mib_s);
    rekey_use_connections(how, connections_for(mib_s));
}

static bool prefers_postcopy(const struct model_vm *vm, struct route r,
                             const struct migration_choice *how)
{
    return vm->postcopy_allowed == TRI_YES && how->storage == MIGRATE_STORAGE_NONE &&
           vm->hugepages_kib <= POSTCOPY_PAGE_MAX_KIB &&
           !converges(vm, expected_kib_s(r, how), how);
}

static struct migration_choice basic_settings(const struct model_vm *vm, struct route r,
                                              bool copy_storage)
{
    const struct model_link *link = site_budgeted_link(r.m, r.from, r.to);
    return (struct migration_choice){
        .mode = MIGRATE_PRECOPY,
        .storage = copy_storage ? MIGRATE_STORAGE_ALL : MIGRATE_STORAGE_NONE,
        .auto_converge = true,
        .between_sites = r.m->hosts[r.from].site != r.m->hosts[r.to].site,
        .link_mbps = link != NULL ? (uint32_t)MIN(link->mbps, (int64_t)UINT32_MAX) : 0,
        .bandwidth_mib_s = speed_default_limit(r.m, r.from, r.to),
        .downtime_ms = (uint32_t)MIN(allowed_downtime(vm), (int64_t)UINT32_MAX)};
}

/* Chooses the mode and the connections for the bandwidth limit in *how, and estimates the result.
 */
static void complete_settings(const struct model_vm *vm, struct route r,
                              struct migration_choice *how, struct planner_estimate *ret)
{
    how->parallel = connections_for(
        speed_lower_limit(speed_link_mib_s(r.m, r.from, r.to), how->bandwidth_mib_s));
    if (!take_own_way(vm, r, how)) {
        if (how->between_sites) { /* no post-copy: an outage of the link would stop the VM */
            how->xbzrle = how->parallel == 0;
        } else if (prefers_postcopy(vm, r, how)) {
            how->mode = MIGRATE_POSTCOPY; /* which does not go over several connections */
            how->parallel = 0;
        }
    }
    avoid_unrecoverable_postcopy(r, how);
    avoid_key_update(vm, r, how);
    estimate(vm, r, expected_kib_s(r, how), how, ret);
}

void predict_move(const struct model *m, int v, int from, int to, bool copy_storage,
                  int64_t out_count, int64_t in_count, struct migration_choice *how,
                  struct planner_estimate *ret)
{
    const struct route r = route_of(m, from, to, out_count, in_count);
    *how = basic_settings(&m->vms[v], r, copy_storage);
    complete_settings(&m->vms[v], r, how, ret);
}

static bool is_optional_work(const struct planner_problem *p)
{
    if (p->job_class != NULL)
        return text_is(p->job_class, "optimise");
    return p->mode == PLANNER_BALANCE || p->mode == PLANNER_CONSOLIDATE;
}

void predict_action(const struct planner_problem *p, bool copy_storage, int64_t out_count,
                    int64_t in_count, struct planner_action *a)
{
    const struct model_vm *vm = &p->model->vms[a->vm];
    const struct route r = route_of(p->model, a->from, a->to, out_count, in_count);
    a->how = basic_settings(vm, r, copy_storage);
    if (is_optional_work(p) && !vm->carried) {
        a->optional_limit_mib_s = speed_optional_limit(p->model, a, out_count, in_count);
        a->how.bandwidth_mib_s = speed_lower_limit(a->how.bandwidth_mib_s, a->optional_limit_mib_s);
    }
    complete_settings(vm, r, &a->how, &a->estimate);
}

bool predict_replaces_single_connection(const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    const struct rekey_vm size = {
        .memory_mib = vm->memory_mib, .machine = vm->machine, .qemu = vm->qemu};
    struct migration_choice tagged = a->how;
    const struct route r = route_of(m, a->from, a->to, 1, 1);
    if (a->has_requested_settings) /* the source replaces them */
        return rekey_assess(&a->how, &size) == REKEY_LIKELY;
    return a->has_replaced_settings ||
           (take_own_way(vm, r, &tagged) && rekey_needs_one_connection(&tagged) &&
            avoid_key_update(vm, r, &tagged));
}

const char *predict_describe_bandwidth_setting(const struct model *m,
                                               const struct planner_action *a)
{
    struct migration_choice tag;
    if (a->has_requested_settings)
        return "the request";
    if (read_own_way(&m->vms[a->vm], &tag) && tag.bandwidth_mib_s == a->how.bandwidth_mib_s)
        return "the tag " WAY_TAG;
    return "the policy";
}

void predict_migration_time_on_shared_link(const struct model *m, int64_t sharing,
                                           struct planner_action *a)
{
    const struct route r = route_of(m, a->from, a->to, sharing, sharing);
    estimate(&m->vms[a->vm], r, expected_kib_s(r, &a->how), &a->how, &a->estimate);
}

static int64_t data_kib(const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    int64_t disks = a->how.storage != MIGRATE_STORAGE_NONE ? MAX(vm->local_disk_mib, 0) : 0;
    return sat_add(guest_of(vm, 0).memory_kib, sat_mul(disks, 1024));
}

static struct route route_in_step(const struct model *m, const struct planner_action *step, int n,
                                  const struct planner_action *a)
{
    struct route r = {m, a->from, a->to, 0, 0};
    for (const struct planner_action *other = step; other < step + n; other++) {
        if (other->type != PLAN_MIGRATE)
            continue;
        /* A smaller VM finishes earlier, so it shares the link for only part of the time. */
        milli weight = 1000;
        if (a->how.concurrent > 0)
            weight = MIN(sat_mul(data_kib(m, other), 1000) / data_kib(m, a), weight);
        r.out += other->from == a->from ? weight : 0;
        r.in += other->to == a->to ? weight : 0;
    }
    milli copying = (milli)MIGRATION_COPYING(a->how.concurrent) * 1000;
    if (a->how.concurrent > 0 && r.out > copying) {
        r.in = MIN(MAX(r.in * copying / r.out, (milli)1000), (milli)a->how.concurrent * 1000);
        r.out = copying;
    }
    return r;
}

void predict_again(const struct model *m, const struct planner_action *step, int n,
                   struct planner_action *a)
{
    const struct route r = route_in_step(m, step, n, a);
    if (!a->has_requested_settings) {
        avoid_unrecoverable_postcopy(r, &a->how);
        avoid_key_update(&m->vms[a->vm], r, &a->how);
    }
    estimate(&m->vms[a->vm], r, expected_kib_s(r, &a->how), &a->how, &a->estimate);
}

/* Returns the duration of a step whose migrations queue for slots. The bottleneck is the busiest
 * source's link or CPUs, or the number of slots. */
static int64_t rolling_ms(const struct model *m, const struct planner_action *step, int n)
{
    _cleanup_(freep) int64_t *sending = xcalloc((size_t)m->n_hosts + 1, sizeof *sending);
    int64_t longest = 0, sum = 0;
    for (const struct planner_action *a = step; a < step + n; a++) {
        int64_t setup = setup_ms(m, a->from, a->to);
        int64_t alone = sat_mul(a->estimate.ms - setup, 1000) / route_in_step(m, step, n, a).out;
        if (m->hosts[a->from].cores > 0)
            alone = MAX(alone, PREDICT_PREPARATION_CPU_MS * 1000 / m->hosts[a->from].cores);
        sending[a->from] = sat_add(sending[a->from], alone);
        longest = MAX(longest, sat_add(sending[a->from], setup));
        sum = sat_add(sum, a->estimate.ms);
    }
    return MAX(longest, sum / step->how.concurrent);
}

/* The time until the link is free for the next action. */
static int64_t link_turn_ms(const struct model *m, const struct planner_action *a, bool is_followed)
{
    int64_t round_trip = round_trip_ms(m, a->from, a->to);
    int64_t whole = sat_add(a->estimate.ms, site_check_ms(round_trip));
    if (!is_followed || m->limits.outflow_per_host < 2 || m->limits.total < 2 ||
        !site_allows_overlap(a->estimate.ms, round_trip))
        return whole;
    return MAX(a->estimate.ms - site_setup_ms(round_trip), whole / 2); /* two overlap at most */
}

int64_t predict_step_duration_ms(const struct model *m, const struct planner_action *step, int n)
{
    int64_t longest = step->how.concurrent > 0 ? rolling_ms(m, step, n) : 0;
    for (int i = 0; i < n; i++)
        longest = MAX(longest, step[i].estimate.ms);
    for (const struct model_link *link = m->links; link < m->links + m->n_links; link++) {
        _cleanup_(freep) bool *is_followed = xcalloc((size_t)m->n_hosts + 1, sizeof(bool));
        int64_t sum = 0;
        for (int i = n; i-- > 0;) {
            if (site_budgeted_link(m, step[i].from, step[i].to) != link)
                continue;
            sum = sat_add(sum, link_turn_ms(m, &step[i], is_followed[step[i].from]));
            is_followed[step[i].from] = true;
        }
        longest = MAX(longest, sum);
    }
    return longest;
}

bool predict_converges(const struct model *m, const struct planner_action *a, int64_t sharing)
{
    const struct model_vm *vm = &m->vms[a->vm];
    const struct route r = route_of(m, a->from, a->to, sharing, sharing);
    int64_t kib_s = capped(share_kib_s(r, true), &a->how);
    int64_t queued = migration_uses_multifd(&a->how) ? QUEUED_WITH_MULTIFD_KIB : QUEUED_KIB;
    if (a->how.storage != MIGRATE_STORAGE_NONE)
        queued = QUEUED_WITH_DISKS_KIB;
    if (sharing > 1 && ms_for(queued, kib_s) + SWITCH_MS > a->how.downtime_ms)
        return false;
    if (a->how.zstd_level > 0) {
        int64_t ratio = zstd_ratio(vm, guest_of(vm, 0).memory_kib / 1024, a->how.zstd_level);
        kib_s = MIN(sat_mul(kib_s, 1000) / ratio, zstd_kib_s(r, &a->how));
    }
    if (sharing > 2 && vm->dirty_mib_s > 0) /* with two slots, only one VM copies at a time */
        kib_s = MAX(kib_s - DIRTY_RATE_STEP_KIB_S, (int64_t)1);
    return migrate_is_postcopy(a->how.mode) || converges(vm, kib_s, &a->how);
}

bool predict_migration_converges_slowly(const struct model *m, int v)
{
    const struct model_vm *vm = &m->vms[v];
    if (vm->dirty_mib_s == QUANTITY_UNKNOWN || vm->host == MODEL_NONE ||
        vm->postcopy_allowed == TRI_YES)
        return false;
    const struct model_host *host = &m->hosts[vm->host];
    int64_t kib_s = MAX(measured_kib_s(host, host->measured_out_mbps, false), 1024);
    struct api_client g = guest_of(vm, kib_s);
    if (g.dirty_kib_s < kib_s / 2)
        return false;
    struct course c = precopy(g, kib_s, allowed_downtime(vm), false);
    return !c.converged || c.sent_kib > sat_mul(g.memory_kib, HARDLY_CONVERGES_COPIES);
}

void predict_as_asked(const struct model *m, int v, int from, int to,
                      const struct migration_choice *asked, struct migration_choice *how,
                      struct planner_estimate *ret)
{
    const struct model_vm *vm = &m->vms[v];
    struct migration_choice chosen = *asked;
    chosen.between_sites = how->between_sites;
    chosen.link_mbps = how->link_mbps;
    chosen.bandwidth_mib_s = how->bandwidth_mib_s;
    if (asked->bandwidth_mib_s > 0)
        chosen.bandwidth_mib_s =
            speed_lower_limit(asked->bandwidth_mib_s, speed_admin_cap(m, from, to));
    chosen.downtime_ms = (uint32_t)handover_time_deduct(vm, asked->downtime_ms);
    if (asked->downtime_ms == 0 || vm->max_downtime_ms > 0)
        chosen.downtime_ms = speed_lower_limit(chosen.downtime_ms, how->downtime_ms);
    *how = chosen;
    int64_t kib_s = expected_kib_s(route_of(m, from, to, 1, 1), how);
    int64_t setup = setup_ms(m, from, to);
    if (how->mode == MIGRATE_OFFLINE)
        *ret = (struct planner_estimate){.ms = setup};
    else
        *ret = series(guest_of(vm, kib_s), kib_s, setup, how, how->auto_converge);
    ret->downtime_ms = sat_add(ret->downtime_ms, handover_ms(vm, how));
    if (how->storage != MIGRATE_STORAGE_NONE)
        add_storage(vm, &m->hosts[to], kib_s, how, ret);
}
