#include "planner/core/plan/tuning.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/plan/predict.h"
#include "proto/base/util.h"

/* The link idles for one or two seconds between steps, which a longer step hardly notices. */
#define WIDE_STEP_MAX_MS 60000
/* A link that is neither configured nor measured may be this many times slower than assumed. */
#define GUESSED_LINK_MARGIN 5
/* A setting that costs CPU time must shorten the predicted time to this share. */
#define WORTHWHILE_PERCENT 97
#define CLEARLY_FASTER_PERCENT 60 /* the same, for a source that is too hot or too busy */
/* xbzrle pays only if pages are sent again, and its one thread must keep up with the link. */
#define XBZRLE_FROM_PERCENT 150 /* of the VM's memory that is predicted to be sent */
#define XBZRLE_MAX_MIB_S 300

/* ---- concurrency ---- */

int64_t tuning_concurrency(const struct planner_problem *p)
{
    if (p->mode != PLANNER_DRAIN || p->deadline_ms != 0)
        return 0;
    return MAX(p->model->limits.drain_concurrency, (int64_t)0);
}

/* A pre-copy migration with zstd, if that is possible and faster. */
static struct planner_action predict_sharing(const struct planner_problem *p, int vm, int from,
                                             int to, int64_t sharing)
{
    const struct model *m = p->model;
    struct planner_action plain = {.vm = vm, .from = from, .to = to};
    predict_move(m, vm, from, to, copy_rule_allows(p, vm), sharing, sharing, &plain.how,
                 &plain.estimate);
    plain.how.mode = MIGRATE_PRECOPY; /* sharing must not be the cause of post-copy */
    if (!predict_supports_zstd(m, from, to) || predict_has_own_way(&m->vms[vm]))
        return plain;
    struct planner_action compressed = plain;
    compressed.how.zstd_level = 1;
    predict_shared(m, sharing, &compressed);
    return compressed.estimate.ms < plain.estimate.ms ? compressed : plain;
}

bool tuning_may_share(const struct planner_problem *p, int vm, int from, int to, int64_t sharing,
                      bool is_extra)
{
    const struct model *m = p->model;
    /* Without a prediction of convergence, only the limits decide. */
    if (m->hosts[from].site != m->hosts[to].site || m->vms[vm].carried ||
        m->vms[vm].dirty_mib_s == QUANTITY_UNKNOWN)
        return !is_extra;
    const struct planner_action shared = predict_sharing(p, vm, from, to, sharing);
    if (is_extra && shared.estimate.ms > WIDE_STEP_MAX_MS)
        return false;
    const struct planner_action alone = predict_sharing(p, vm, from, to, 1);
    if (!is_extra)
        return predict_converges(m, &shared, sharing) || !predict_converges(m, &alone, 1);
    bool is_guess = !predict_knows_link(m, &shared) && m->hosts[from].measured_out_mbps <= 0;
    return predict_converges(m, &shared, sharing * (is_guess ? GUESSED_LINK_MARGIN : 1)) &&
           shared.estimate.ms <= sat_mul(alone.estimate.ms, sharing);
}

/* Migrations between sites take turns on their link, so they never make a step wide. */
static bool exceeds_limits(const struct model *m, const struct planner_action *step, int n)
{
    for (const struct planner_action *a = step; a < step + n; a++) {
        int64_t out = 0, in = 0;
        if (a->how.between_sites)
            continue;
        for (int i = 0; i < n; i++) {
            out += step[i].from == a->from;
            in += step[i].to == a->to;
        }
        if (out > m->limits.outflow_per_host || in > m->limits.inflow_per_host ||
            n > m->limits.total)
            return true;
    }
    return false;
}

/* ---- compression ---- */

static void try_settings(const struct model *m, const struct planner_action *step, int n,
                         struct planner_action *tried, int64_t percent, struct planner_action *best)
{
    predict_again(m, step, n, tried);
    if (sat_mul(tried->estimate.ms, 100) <= sat_mul(best->estimate.ms, percent))
        *best = *tried;
}

static void choose_zstd(const struct planner_problem *p, const struct planner_action *step, int n,
                        struct planner_action *a)
{
    static const uint32_t levels[] = {1, 3}, connections[] = {0, 2, 4, 8};
    bool is_relief = p->mode == PLANNER_RELIEVE;
    struct planner_action best = *a, tried = *a;
    for (size_t i = 0; i < (is_relief ? 1 : ARRAY_SIZE(levels)); i++)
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
        m->vms[a->vm].carried || predict_has_own_way(&m->vms[a->vm]))
        return;
    if (predict_supports_zstd(m, a->from, a->to))
        choose_zstd(p, step, n, a);
    else if (p->mode == PLANNER_DRAIN && a->how.bandwidth_mib_s <= XBZRLE_MAX_MIB_S)
        a->how.xbzrle = resends_pages(m, a);
}

/* ---- a step ---- */

void tuning_choose(const struct planner_problem *p, struct planner_action *step, int n)
{
    const struct model *m = p->model;
    bool is_automatic = tuning_concurrency(p) > 0;
    bool is_wide = n <= tuning_concurrency(p) && exceeds_limits(m, step, n);
    for (struct planner_action *a = step; a < step + n; a++) {
        if (is_wide)
            a->how.concurrent = (uint32_t)n;
        /* A link whose speed is only assumed does not limit a drain. */
        if (is_automatic && !predict_knows_link(m, a) && !predict_has_own_way(&m->vms[a->vm]))
            a->how.bandwidth_mib_s = 0;
        if (is_automatic)
            predict_again(m, step, n, a);
        choose_compression(p, step, n, a);
    }
}
