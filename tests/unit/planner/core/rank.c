/* The ranking of hosts for a new VM. tests/bench/admission.c measures its effect over time. */
#include "planner/core/rank.h"
#include "tests/lib/test.h"

#include <math.h>

#include "proto/base/util.h"

#define HOSTS 4
#define UNITS 128 /* of a host's scarce resource: GiB or vCPUs */

struct fleet {
    enum rank_resource scarce;
    int left[HOSTS]; /* units */
    double used_cores[HOSTS];
    bool closed[HOSTS];
};

/* A VM needs half as much of a host's other resource as of the scarce one. */
static struct rank_vm vm_of(const struct fleet *f, int64_t units)
{
    return (struct rank_vm){.size = {units * (f->scarce == RANK_MIB ? 1024 : 2048),
                                     f->scarce == RANK_MIB ? units / 4 : units},
                            .cores = 0.2};
}

static struct rank_host host_at(const void *fleet, int i)
{
    const struct fleet *f = fleet;
    struct rank_vm all = vm_of(f, UNITS), used = vm_of(f, UNITS - f->left[i]);
    struct rank_host h = {.closed = f->closed[i], .cores = 64, .used_cores = f->used_cores[i]};
    for (enum rank_resource r = RANK_MIB; r < RANK_RESOURCES; r++) {
        h.capacity[r] = (double)all.size[r] * (r == f->scarce ? 1 : 2);
        h.left[r] = h.capacity[r] - (double)used.size[r];
    }
    return h;
}

static int choose(const struct fleet *f, int units)
{
    static const int sizes[] = {4, 4, 4, 4, 8, 8, 16, 32};
    struct rank rank = {0};
    struct rank_vm vm = vm_of(f, units);
    double least = INFINITY;
    int best = -1;
    for (size_t i = 0; i < 5 * ARRAY_SIZE(sizes); i++) {
        struct rank_vm running = vm_of(f, sizes[i % ARRAY_SIZE(sizes)]);
        rank_count_vm(&rank, &running);
    }
    rank_survey(&rank, HOSTS, host_at, f);
    for (int i = 0; i < HOSTS; i++) {
        struct rank_host h = host_at(f, i);
        double cost = rank_cost(&rank, &vm, &h);
        assert_true(isfinite(cost));
        if (!h.closed && f->left[i] >= units && cost < least) {
            least = cost;
            best = i;
        }
    }
    return best;
}

static void a_half_empty_cluster_is_spread(void **state)
{
    (void)state;
    assert_int_equal(choose(&(struct fleet){.left = {8, 96, 120, 64}}, 4), 2);
}

static void a_small_vm_leaves_the_large_gap_open(void **state)
{
    (void)state;
    for (enum rank_resource r = RANK_MIB; r < RANK_RESOURCES; r++) {
        assert_int_equal(choose(&(struct fleet){.scarce = r, .left = {32, 12, 32, 32}}, 4), 1);
        assert_int_equal(choose(&(struct fleet){.scarce = r, .left = {32, 32, 20, 32}}, 16), 2);
    }
}

/* A gap of 32 units can admit one large VM or eight small ones. */
static void an_almost_full_cluster_keeps_no_large_gap(void **state)
{
    (void)state;
    for (enum rank_resource r = RANK_MIB; r < RANK_RESOURCES; r++) {
        assert_int_equal(choose(&(struct fleet){.scarce = r, .left = {4, 32}}, 4), 1);
        assert_int_equal(choose(&(struct fleet){.scarce = r, .left = {4, 32, 32, 32}}, 4), 0);
    }
}

static void a_closed_host_is_not_free_capacity(void **state)
{
    (void)state;
    struct fleet f = {.left = {48, 4, 48, UNITS}};
    assert_int_equal(choose(&f, 4), 3);
    f.closed[3] = true;
    assert_int_equal(choose(&f, 4), 1);
}

static void packing_avoids_a_busy_host(void **state)
{
    (void)state;
    assert_int_equal(choose(&(struct fleet){.left = {20, 20}, .used_cores = {56, 8}}, 16), 1);
}

static void an_overcommitted_cluster_has_finite_costs(void **state)
{
    (void)state;
    assert_int_equal(choose(&(struct fleet){.left = {-400, -400, 8, -400}}, 4), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_half_empty_cluster_is_spread),
                                       cmocka_unit_test(a_small_vm_leaves_the_large_gap_open),
                                       cmocka_unit_test(an_almost_full_cluster_keeps_no_large_gap),
                                       cmocka_unit_test(a_closed_host_is_not_free_capacity),
                                       cmocka_unit_test(packing_avoids_a_busy_host),
                                       cmocka_unit_test(an_overcommitted_cluster_has_finite_costs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
