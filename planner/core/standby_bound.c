#include "planner/core/standby_bound.h"

#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define MEMORY_PCT 90
#define CPU_PCT 85

static enum standby_obstacle find_obstacle_besides_vote(const struct model_host *h)
{
    if (h->standby_allowed != TRI_YES || text_is(model_tag(&h->tags, "standby"), "never"))
        return STANDBY_NOT_ALLOWED;
    return h->can_wake == TRI_YES ? STANDBY_POSSIBLE : STANDBY_UNTESTED;
}

enum standby_obstacle standby_find_obstacle(const struct model_host *h)
{
    if (h->state != HOST_UP && h->state != HOST_STANDBY)
        return STANDBY_OUT_OF_SERVICE;
    return host_vote_keeps_it_up(h) ? STANDBY_VOTER : find_obstacle_besides_vote(h);
}

enum standby_obstacle standby_find_cause(const struct model *m, const struct model_host *h)
{
    enum standby_obstacle obstacle = standby_find_obstacle(h);
    if (obstacle != STANDBY_VOTER || !sleeping_reserve_is_on(m))
        return obstacle;
    if (spare_order_host_is_chosen(h) && find_obstacle_besides_vote(h) != STANDBY_POSSIBLE)
        return find_obstacle_besides_vote(h);
    bool is_any_tested = false;
    for (const struct model_host *other = m->hosts; other < m->hosts + m->n_hosts; other++) {
        if (other->voter != TRI_YES)
            continue;
        if (!host_vote_keeps_it_up(other))
            return STANDBY_VOTER; /* only one voter may sleep */
        is_any_tested = is_any_tested || other->can_wake == TRI_YES;
    }
    /* Only the voter that should sleep takes a wake test. */
    if (is_any_tested && h->can_wake != TRI_YES)
        return STANDBY_VOTER;
    obstacle = find_obstacle_besides_vote(h);
    return obstacle == STANDBY_POSSIBLE ? STANDBY_VOTER : obstacle;
}

enum resource { PACKED_MEMORY, PACKED_CPU, MEMORY, VCPUS };

static int64_t capacity(const struct model *m, const struct model_host *h, enum resource r)
{
    int64_t memory = known_or_zero(host_memory_for_vms_mib(h));
    switch (r) {
    case PACKED_MEMORY: /* the result is at least the memory that the host's VMs already have */
        return MAX(sat_mul(memory, MEMORY_PCT) / 100, host_sum_vm_memory_mib(m, h));
    case PACKED_CPU:
        return sat_mul(known_or_zero(h->cores), CPU_PCT) / 100;
    case MEMORY:
        return memory;
    case VCPUS:
        break;
    }
    return known_or_zero(host_vcpus(h));
}

struct share {
    int64_t capacity;
    bool may_sleep;
    bool counts_in_standby;
};

DEFINE_DESCENDING_ORDER(largest_first, struct share, .capacity)

/* Returns the remaining capacity if only the `awake` largest standby-capable hosts stay awake, and
 * the `losses` largest awake hosts then fail. */
static int64_t capacity_left(const struct share *sorted, int n, int awake, int64_t losses)
{
    int64_t sum = 0;
    for (int i = 0; i < n; i++) {
        bool sleeps = sorted[i].may_sleep && awake <= 0;
        awake -= sorted[i].may_sleep;
        if (sleeps && !sorted[i].counts_in_standby)
            continue;
        if (!sleeps && losses > 0)
            losses--;
        else
            sum = sat_add(sum, sorted[i].capacity);
    }
    return sum;
}

static int most_asleep(const struct model *m, enum resource r, int64_t demand, int64_t losses)
{
    _cleanup_(freep) struct share *shares = xcalloc((size_t)m->n_hosts + 1, sizeof *shares);
    int n = 0, sleepers = 0, spare_voter = sleeping_reserve_find_spare_voter(m);
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        int host = (int)(h - m->hosts);
        enum standby_obstacle obstacle =
            host == spare_voter ? STANDBY_POSSIBLE : standby_find_obstacle(h);
        bool is_reserve = losses > 0 && sleeping_reserve_counts_host(m, host);
        if (obstacle != STANDBY_OUT_OF_SERVICE)
            shares[n++] =
                (struct share){capacity(m, h, r), obstacle == STANDBY_POSSIBLE, is_reserve};
        sleepers += obstacle == STANDBY_POSSIBLE;
    }
    qsort(shares, (size_t)n, sizeof *shares, largest_first);
    return sleepers -
           LOWER_BOUND(awake, sleepers, capacity_left(shares, n, awake, losses) < demand);
}

int standby_compute_max_standby_hosts(const struct model *m, milli used_cores)
{
    return standby_compute_bound(m, used_cores, MAX(m->limits.n_plus, (int64_t)1));
}

int standby_compute_bound(const struct model *m, milli used_cores, int64_t losses)
{
    int64_t memory = 0, vcpus = 0, cores = 0;
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        if (!vm_takes_resources(vm))
            continue;
        memory = sat_add(memory, known_or_zero(vm->memory_mib));
        vcpus = sat_add(vcpus, known_or_zero(vm->vcpus));
        cores = sat_add(cores, known_or_zero(vm->cpu_used_cores));
    }
    if (used_cores != QUANTITY_UNKNOWN)
        cores = used_cores;
    int packed =
        MIN(most_asleep(m, PACKED_MEMORY, memory, 0), most_asleep(m, PACKED_CPU, cores, 0));
    int reserved =
        MIN(most_asleep(m, MEMORY, memory, losses), most_asleep(m, VCPUS, vcpus, losses));
    return MIN(packed, reserved);
}
