#include "planner/core/plan/tuning.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/plan/predict.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* Longer migrations gain nothing from a higher concurrency, and each would have less bandwidth. */
#define SHORT_MIGRATION_MS 60000
/* A link that is neither configured nor measured may be this many times slower than assumed. */
#define GUESSED_LINK_MARGIN 5
/* A setting that costs CPU time must cut the predicted duration to at most this percentage. */
#define WORTHWHILE_PERCENT 97
#define CLEARLY_FASTER_PERCENT 60 /* the same, for a source that is too hot or too busy */
/* A host's CPU usage includes only its VMs, so a higher zstd level needs a wide margin. */
#define HIGHER_LEVEL_IDLE_MILLICORES 4000
/* xbzrle helps only if pages are resent, and if its single thread can keep up with the link. */
#define XBZRLE_FROM_PERCENT 150 /* predicted transfer, as a percentage of the VM's memory */
#define XBZRLE_MAX_MIB_S 300

/* ---- concurrency ---- */

/* A drain that waits for approval is planned again as a list of moves, with the same settings. */
static bool is_drain(const struct planner_problem *p)
{
    return p->mode == PLANNER_DRAIN || (p->mode == PLANNER_MOVES && text_is(p->job_class, "drain"));
}

int64_t tuning_max_concurrency(const struct planner_problem *p)
{
    if (!is_drain(p) || p->deadline_ms != 0)
        return 0;
    return MAX(p->model->limits.drain_concurrency, (int64_t)0);
}

/* Predicts a pre-copy migration on a shared link, with zstd if that is supported and faster. */
static struct planner_action predict_sharing(const struct planner_problem *p, int vm, int from,
                                             int to, int64_t sharing)
{
    const struct model *m = p->model;
    struct planner_action plain = {.vm = vm, .from = from, .to = to};
    predict_move(m, vm, from, to, copy_rule_allows(p, vm), sharing, sharing, &plain.how,
                 &plain.estimate);
    plain.how.mode = MIGRATE_PRECOPY; /* never switch to post-copy because of link sharing */
    if (!predict_supports_zstd(m, &m->vms[vm], from, to) || predict_has_migration_tag(&m->vms[vm]))
        return plain;
    struct planner_action compressed = plain;
    compressed.how.zstd_level = 1;
    predict_on_shared_link(m, sharing, &compressed);
    return compressed.estimate.ms < plain.estimate.ms ? compressed : plain;
}

/* If convergence cannot be predicted, only the fixed limits determine the concurrency. */
static bool is_predictable(const struct model *m, int vm, int from, int to)
{
    return m->hosts[from].site == m->hosts[to].site && !m->vms[vm].carried &&
           m->vms[vm].dirty_mib_s != QUANTITY_UNKNOWN;
}

bool tuning_may_share_link(const struct planner_problem *p, int vm, int from, int to,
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
    bool is_guess = !predict_knows_link_speed(m, &shared) && m->hosts[from].measured_out_mbps <= 0;
    return predict_converges(m, &shared, sharing * (is_guess ? GUESSED_LINK_MARGIN : 1));
}

/* A rolling step's concurrency is at least limits.total, the limit of an ordinary step. */
bool tuning_allows_rolling(const struct planner_problem *p, int vm, int from, int to)
{
    int64_t lowest = p->model->limits.total;
    return lowest <= tuning_max_concurrency(p) && lowest > MIGRATION_COPYING(lowest) &&
           is_predictable(p->model, vm, from, to) && converges_among(p, vm, from, to, lowest);
}

/* A rolling step gets the maximum concurrency if its migrations are short and all converge. */
static int64_t choose_concurrency(const struct planner_problem *p,
                                  const struct planner_action *step, int n)
{
    int64_t most = tuning_max_concurrency(p), sum_ms = 0;
    for (const struct planner_action *a = step; a < step + n; a++) {
        if (!converges_among(p, a->vm, a->from, a->to, MIN(most, (int64_t)n)))
            return p->model->limits.total;
        sum_ms = sat_add(
            sum_ms, predict_sharing(p, a->vm, a->from, a->to, MIGRATION_COPYING(most)).estimate.ms);
    }
    return sum_ms / n <= SHORT_MIGRATION_MS ? most : p->model->limits.total;
}

/* ---- compression ---- */

static void try_settings(const struct model *m, const struct planner_action *step, int n,
                         struct planner_action *tried, int64_t percent, struct planner_action *best)
{
    predict_again(m, step, n, tried);
    if (sat_mul(tried->estimate.ms, 100) <= sat_mul(best->estimate.ms, percent))
        *best = *tried;
}

static bool has_idle_cores(const struct model_host *h)
{
    return h->cores != QUANTITY_UNKNOWN && h->used_cores != QUANTITY_UNKNOWN &&
           h->cores - h->used_cores >= HIGHER_LEVEL_IDLE_MILLICORES;
}

static void choose_zstd(const struct planner_problem *p, const struct planner_action *step, int n,
                        struct planner_action *a)
{
    static const uint32_t levels[] = {1, 3}, connections[] = {0, 2, 4, 8};
    bool is_relief = p->mode == PLANNER_RELIEVE;
    /* A higher level saves little data, and doubles the time if the CPU is scarcer than assumed. */
    bool spares_cpu = is_relief || !has_idle_cores(&p->model->hosts[a->from]);
    struct planner_action best = *a, tried = *a;
    for (size_t i = 0; i < (spares_cpu ? 1 : ARRAY_SIZE(levels)); i++)
        for (size_t k = 0; k < ARRAY_SIZE(connections); k++) {
            tried.how.zstd_level = levels[i];
            tried.how.parallel = connections[k];
            try_settings(p->model, step, n, &tried, WORTHWHILE_PERCENT, &best);
        }
    if (!is_relief ||
        sat_mul(best.estimate.ms, 100) <= sat_mul(a->estimate.ms, CLEARLY_FASTER_PERCENT))
        *a = best;
}

static bool resends_pages(const struct model *m, const struct planner_action *a)
{
    const struct model_vm *vm = &m->vms[a->vm];
    return vm->dirty_mib_s != QUANTITY_UNKNOWN && a->how.storage == MIGRATE_STORAGE_NONE &&
           sat_mul(a->estimate.mib, 100) >= sat_mul(vm->memory_mib, XBZRLE_FROM_PERCENT);
}

static void choose_compression(const struct planner_problem *p, const struct planner_action *step,
                               int n, struct planner_action *a)
{
    const struct model *m = p->model;
    if (p->how != NULL || a->how.mode != MIGRATE_PRECOPY || a->how.between_sites ||
        m->vms[a->vm].carried || predict_has_migration_tag(&m->vms[a->vm]))
        return;
    if (predict_supports_zstd(m, &m->vms[a->vm], a->from, a->to))
        choose_zstd(p, step, n, a);
    else if (is_drain(p) && a->how.bandwidth_mib_s <= XBZRLE_MAX_MIB_S)
        a->how.xbzrle = resends_pages(m, a);
}

/* ---- a step ---- */

void tuning_choose_params(const struct planner_problem *p, struct planner_action *step, int n,
                          bool is_rolling)
{
    const struct model *m = p->model;
    bool is_automatic = tuning_max_concurrency(p) > 0;
    uint32_t concurrent = is_rolling ? (uint32_t)choose_concurrency(p, step, n) : 0;
    for (struct planner_action *a = step; a < step + n; a++) {
        a->how.concurrent = concurrent;
        /* Do not cap a drain's bandwidth at a link speed that is only assumed. */
        if (is_automatic && !predict_knows_link_speed(m, a) &&
            !predict_has_migration_tag(&m->vms[a->vm]))
            a->how.bandwidth_mib_s = 0;
        if (is_automatic)
            predict_again(m, step, n, a);
        choose_compression(p, step, n, a);
    }
}
