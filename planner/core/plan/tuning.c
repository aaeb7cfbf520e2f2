#include "planner/core/plan/tuning.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/speed_limit.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* A drain raises its concurrency only if its migrations take at most this long on average. */
#define SHORT_MIGRATION_MS 60000
/* The minimum number of slots: one migration copies data while the next one is prepared. */
#define FEWEST_SLOTS 2
/* More slots are preferred if the step then takes at most this percentage of the shortest time. */
#define MORE_SLOTS_PERCENT 110
/* A link that is neither configured nor measured may be as slow as this. */
#define SLOWEST_GUESSED_LINK_MBPS 200
/* A setting that costs CPU time must cut the predicted duration to at most this percentage. */
#define WORTHWHILE_PERCENT 97
#define CLEARLY_FASTER_PERCENT 60 /* like WORTHWHILE_PERCENT, for a hot or overloaded source */
/* Above about 1 Gbit/s, zstd takes CPU time from TLS unless the source has this much to spare. */
#define FAST_LINK_MIB_S 120
#define FAST_LINK_IDLE_MILLICORES 2500
/* A higher zstd level requires this much idle CPU, because the measured usage includes only the
 * VMs. Half of a small host suffices, but in a rolling step only with a measured zstd speed. */
#define HIGHER_LEVEL_IDLE_MILLICORES 4000
/* xbzrle helps only if pages are resent, and if its single thread can keep up with the link. */
#define XBZRLE_FROM_PERCENT 150 /* predicted transfer, as a percentage of the VM's memory */
#define XBZRLE_MAX_MIB_S 300

/* ---- concurrency ---- */

/* Returns true for a drain, including a waiting drain that is planned again as a list of moves. */
static bool is_drain(const struct planner_problem *p)
{
    return p->mode == PLANNER_DRAIN || (p->mode == PLANNER_MOVES && text_is(p->job_class, "drain"));
}

int64_t tuning_get_max_concurrency(const struct planner_problem *p)
{
    if ((!is_drain(p) && !p->packed) || p->deadline_ms != 0)
        return 0;
    return MAX(p->model->limits.drain_concurrency, (int64_t)0);
}

static bool keeps_source_limit(const struct model *m, const struct planner_action *a)
{
    return migration_can_keep_limit(&a->how, m->hosts[a->from].migration_limit_mib_s,
                                    m->limits.outflow_per_host);
}

static bool competes_with_tls(const struct model *m, const struct planner_action *a)
{
    const struct model_host *h = &m->hosts[a->from];
    return predict_link_mib_s(m, a) > FAST_LINK_MIB_S && h->cores != QUANTITY_UNKNOWN &&
           h->cores - MAX(h->used_cores, (milli)0) < FAST_LINK_IDLE_MILLICORES;
}

/* If the link carries a VM within a second, starting and finishing the migrations of a rolling step
 * takes longer than their data. Compression would take CPU time from that work. Behind a fast
 * interface the bound is two seconds, because slow hosts also lower the measured rate. */
static bool may_use_zstd(const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    int64_t seconds = m->hosts[a->from].interface_mbps > SPEED_ASSUMED_LINK_MBPS ? 2 : 1;
    return predict_migration_supports_zstd(m, vm, a->from, a->to) && keeps_source_limit(m, a) &&
           !competes_with_tls(m, a) &&
           (a->how.concurrent == 0 || vm->memory_mib / seconds > predict_link_mib_s(m, a));
}

/* Predicts a pre-copy migration on a shared link, with zstd if that is supported and faster. */
static struct planner_action predict_sharing(const struct planner_problem *p, int vm, int from,
                                             int to, int64_t sharing)
{
    const struct model *m = p->model;
    struct planner_action plain = {.vm = vm, .from = from, .to = to};
    predict_move(m, vm, from, to, copy_rule_allows_disk_copy(p, vm), sharing, sharing, &plain.how,
                 &plain.estimate);
    plain.how.mode = MIGRATE_PRECOPY; /* never switch to post-copy because of link sharing */
    plain.how.concurrent = (uint32_t)tuning_get_max_concurrency(p); /* the worst case for zstd */
    predict_migration_time_on_shared_link(m, sharing, &plain);
    struct planner_action compressed = plain;
    compressed.how.zstd_level = 1;
    if (!may_use_zstd(m, &compressed) || predict_vm_has_migration_settings_tag(&m->vms[vm]))
        return plain;
    predict_migration_time_on_shared_link(m, sharing, &compressed);
    return compressed.estimate.ms < plain.estimate.ms ? compressed : plain;
}

/* Returns true if convergence can be predicted: same site, no manager, and a known dirty rate. */
static bool is_predictable(const struct model *m, int vm, int from, int to)
{
    return m->hosts[from].site == m->hosts[to].site && !m->vms[vm].carried &&
           m->vms[vm].dirty_mib_s != QUANTITY_UNKNOWN;
}

bool tuning_converges_on_shared_link(const struct planner_problem *p, int vm, int from, int to,
                                     int64_t sharing)
{
    if (!is_predictable(p->model, vm, from, to))
        return true;
    const struct planner_action shared = predict_sharing(p, vm, from, to, sharing);
    const struct planner_action alone = predict_sharing(p, vm, from, to, 1);
    return predict_converges(p->model, &shared, sharing) || !predict_converges(p->model, &alone, 1);
}

static bool converges_among(const struct planner_problem *p, int vm, int from, int to,
                            int64_t sharing)
{
    const struct model *m = p->model;
    const struct planner_action shared = predict_sharing(p, vm, from, to, sharing);
    int64_t mbps = m->hosts[from].interface_mbps;
    if (mbps <= 0 || mbps > SPEED_ASSUMED_LINK_MBPS)
        mbps = SPEED_ASSUMED_LINK_MBPS;
    if (!predict_link_speed_is_known(m, &shared) && m->hosts[from].measured_out_mbps <= 0)
        sharing *= (mbps + SLOWEST_GUESSED_LINK_MBPS - 1) / SLOWEST_GUESSED_LINK_MBPS;
    return predict_converges(m, &shared, sharing);
}

static bool is_only_source(const struct planner_problem *p, int host)
{
    for (int i = 0; i < p->n_moves; i++)
        if (p->model->vms[p->moves[i].vm].host != host)
            return false;
    return p->n_sources <= 1;
}

/* The slot limit applies to the whole cluster, so FEWEST_SLOTS is used only if one host drains. */
int64_t tuning_get_max_parallel_migrations(const struct planner_problem *p, int vm, int from,
                                           int to)
{
    int64_t total = p->model->limits.total;
    if (total > tuning_get_max_concurrency(p) || total <= FEWEST_SLOTS ||
        !is_predictable(p->model, vm, from, to))
        return 0;
    if (converges_among(p, vm, from, to, total))
        return total;
    if (is_only_source(p, from) && tuning_converges_on_shared_link(p, vm, from, to, FEWEST_SLOTS))
        return FEWEST_SLOTS;
    return 0;
}

/* Returns true if all migrations converge with this number of slots. If the number exceeds
 * limits.total, the migrations must also be short on average. */
static bool allows_slots(const struct planner_problem *p, const struct planner_action *step, int n,
                         int64_t slots)
{
    int64_t sum_ms = 0;
    for (const struct planner_action *a = step; a < step + n; a++) {
        if (!converges_among(p, a->vm, a->from, a->to, MIN(slots, (int64_t)n)))
            return false;
        sum_ms = sat_add(
            sum_ms,
            predict_sharing(p, a->vm, a->from, a->to, MIGRATION_COPYING(slots)).estimate.ms);
    }
    return slots <= p->model->limits.total || sum_ms / n <= SHORT_MIGRATION_MS;
}

/* ---- compression ---- */

static bool is_faster(const struct planner_action *a, const struct planner_action *b, int percent)
{
    return sat_mul(a->estimate.ms, 100) <= sat_mul(b->estimate.ms, percent);
}

static bool has_idle_cores(const struct model_host *h, bool is_rolling)
{
    bool half_suffices = !is_rolling || h->zstd_mib_s > 0;
    return h->cores != QUANTITY_UNKNOWN && h->used_cores != QUANTITY_UNKNOWN &&
           (h->cores - h->used_cores >= HIGHER_LEVEL_IDLE_MILLICORES ||
            (half_suffices && h->used_cores <= h->cores / 2));
}

static void choose_zstd(const struct planner_problem *p, const struct planner_action *step, int n,
                        struct planner_action *a)
{
    static const uint32_t levels[] = {1, 3}, connections[] = {0, 2, 4, 8};
    bool is_relief = p->mode == PLANNER_RELIEVE;
    /* Try a higher zstd level only with idle CPUs: it saves little data and can double the time. */
    bool is_rolling = a->how.concurrent > 0;
    bool spares_cpu = is_relief || !has_idle_cores(&p->model->hosts[a->from], is_rolling);
    struct planner_action best = *a, tried = *a;
    for (size_t i = 0; i < (spares_cpu ? 1 : ARRAY_SIZE(levels)); i++)
        for (size_t k = 0; k < ARRAY_SIZE(connections); k++) {
            tried.how.zstd_level = levels[i];
            tried.how.parallel = connections[k];
            predict_again(p->model, step, n, &tried);
            if (may_use_zstd(p->model, &tried) && is_faster(&tried, &best, WORTHWHILE_PERCENT))
                best = tried;
        }
    if (!is_relief || is_faster(&best, a, CLEARLY_FASTER_PERCENT))
        *a = best;
}

static bool resends_pages(const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    return vm->dirty_mib_s != QUANTITY_UNKNOWN && a->how.storage == MIGRATE_STORAGE_NONE &&
           sat_mul(a->estimate.mib, 100) >= sat_mul(vm->memory_mib, XBZRLE_FROM_PERCENT);
}

static void choose_xbzrle(const struct model *m, const struct planner_action *step, int n,
                          struct planner_action *a)
{
    if (MAX(a->how.bandwidth_mib_s, predict_link_mib_s(m, a)) > XBZRLE_MAX_MIB_S ||
        !resends_pages(m, a))
        return;
    a->how.xbzrle = true;
    a->how.parallel = 0;
    predict_again(m, step, n, a); /* restores the connections if the VM is too large for one */
}

static void choose_compression(const struct planner_problem *p, const struct planner_action *step,
                               int n, struct planner_action *a)
{
    const struct model *m = p->model;
    if (p->how != NULL || a->how.mode != MIGRATE_PRECOPY || a->how.between_sites ||
        m->vms[a->vm].carried || predict_vm_has_migration_settings_tag(&m->vms[a->vm]))
        return;
    if (predict_migration_supports_zstd(m, &m->vms[a->vm], a->from, a->to))
        choose_zstd(p, step, n, a);
    else if (is_drain(p))
        choose_xbzrle(m, step, n, a);
}

/* ---- the parameters of a whole step ---- */

/* Parallel connections exceed the limit that QEMU is given, which must not use up the share of the
 * link that optional work leaves. */
static void allow_for_multifd_excess(const struct model *m, const struct planner_action *step,
                                     int n, struct planner_action *a)
{
    uint32_t limit = a->optional_limit_mib_s, excess = migration_multifd_excess_mib_s(&a->how);
    if (limit == 0 || excess == 0)
        return;
    a->optional_limit_mib_s = limit - MIN(excess, limit / 2);
    a->how.bandwidth_mib_s = MIN(a->how.bandwidth_mib_s, a->optional_limit_mib_s);
    predict_again(m, step, n, a);
}

/* Completes the settings for this number of slots, and returns the step's predicted duration. */
static int64_t complete_step(const struct planner_problem *p, struct planner_action *step, int n,
                             int64_t slots)
{
    const struct model *m = p->model;
    bool is_automatic = tuning_get_max_concurrency(p) > 0;
    for (struct planner_action *a = step; a < step + n; a++) {
        a->how.concurrent = (uint32_t)slots;
        if (slots > 0 && p->packed && a->optional_limit_mib_s > 0) { /* they share the limit */
            int64_t copying = MIGRATION_COPYING(slots);
            a->optional_limit_mib_s = speed_optional_limit(m, a, copying, copying);
            a->how.bandwidth_mib_s =
                speed_lower_limit(a->how.bandwidth_mib_s, a->optional_limit_mib_s);
        }
        bool drops_zstd = a->how.zstd_level > 0 && !keeps_source_limit(m, a); /* from a tag */
        if (drops_zstd)
            a->how.zstd_level = 0;
        if (is_automatic || drops_zstd)
            predict_again(m, step, n, a);
        choose_compression(p, step, n, a);
        allow_for_multifd_excess(m, step, n, a);
    }
    return slots > 0 ? predict_step_duration_ms(m, step, n) : 0;
}

/* Chooses the step's concurrency. More slots hide the gaps between migrations, but a VM that gets
 * less bandwidth has to resend more pages. FEWEST_SLOTS hides the gaps only if each copy lasts as
 * long as the preparation of the next migration. */
static int64_t choose_slots(const struct planner_problem *p, const struct planner_action *step,
                            int n)
{
    int64_t most = tuning_get_max_concurrency(p);
    while (most > FEWEST_SLOTS && !allows_slots(p, step, n, most))
        most--;
    const int64_t choices[] = {FEWEST_SLOTS, p->model->limits.total, most};
    /* Creating and mirroring the destination's disks doubles the preparation. */
    int64_t preparations_ms = 0;
    for (const struct planner_action *a = step; a < step + n; a++)
        preparations_ms +=
            MIGRATION_PREPARATION_MS * (a->how.storage == MIGRATE_STORAGE_NONE ? 1L : 2L);
    int64_t chosen = FEWEST_SLOTS, shortest_ms = INT64_MAX;
    for (size_t i = 0; i < ARRAY_SIZE(choices); i++) {
        if (choices[i] < p->model->limits.total && shortest_ms < INT64_MAX)
            continue; /* FEWEST_SLOTS hides the gaps too, with more margin for the downtime */
        if (choices[i] > FEWEST_SLOTS && !allows_slots(p, step, n, choices[i]))
            continue;
        _cleanup_(freep) struct planner_action *tried = xmemdup(step, (size_t)n * sizeof *step);
        int64_t ms = complete_step(p, tried, n, choices[i]);
        if (choices[i] == FEWEST_SLOTS && ms < preparations_ms)
            continue;
        shortest_ms = MIN(shortest_ms, ms);
        if (sat_mul(ms, 100) <= sat_mul(shortest_ms, MORE_SLOTS_PERCENT))
            chosen = choices[i];
    }
    return chosen;
}

void tuning_choose_migration_params(const struct planner_problem *p, struct planner_action *step,
                                    int n, bool is_rolling)
{
    complete_step(p, step, n, is_rolling ? choose_slots(p, step, n) : 0);
}
