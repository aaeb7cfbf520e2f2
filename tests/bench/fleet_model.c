/* fleet_model - measure the CPU time of each use of the fleet model, and of the detour through JSON
 * that it replaces.
 *
 * usage: fleet_model [HOSTS]    (default: 1000, with 50 VMs each) */
#include <time.h>

#include "agent/core/model/fleet.h"
#include "agent/core/model/fleet_check.h"
#include "agent/core/planning/placement_model.h"
#include "planner/core/model/fleet_json.h"
#include "tests/lib/placement_cluster.h"

#define VMS_PER_HOST 50

/* Returns the CPU milliseconds since the previous call. */
static double lap_ms(void)
{
    static clock_t last;
    clock_t previous = last;
    last = clock();
    return (double)(last - previous) * 1000 / CLOCKS_PER_SEC;
}

static void print_ratio(const char *what, double typed_ms, double json_ms)
{
    printf("%-28s %6.0f ms; through JSON %6.0f ms (%.1f times)\n", what, typed_ms, json_ms,
           json_ms / typed_ms);
}

static void measure_uses(const struct fleet_model *fleet)
{
    _cleanup_(model_freep) struct model *direct = NULL, *parsed = NULL;
    _cleanup_(buf_done) struct buf text = {0};
    struct recheck_action move = {.vm = fleet->vms[0].name,
                                  .uuid = fleet->vms[0].uuid,
                                  .from = fleet->vms[0].home_name,
                                  .to = fleet->hosts[1].name};
    const struct recheck_options options = {.with_fit = true};
    struct err err;

    REQUIRE(fleet_write_text(fleet, NULL, &text, &err) == 0);
    double write_ms = lap_ms();
    printf("%-28s %6.0f ms\n", "write the snapshot", write_ms);

    REQUIRE(model_from_fleet(fleet, &direct, &err) == 0);
    double typed_ms = lap_ms();
    REQUIRE(model_parse(text.data, text.len, &parsed, &err) == 0);
    print_ratio("resolve for a search", typed_ms, write_ms + lap_ms());

    fleet_recheck(fleet, options, &move, 1);
    typed_ms = lap_ms();
    json_t *snapshot = fleet_to_json(fleet);
    REQUIRE(plan_recheck(snapshot, &options, &move, 1, &err) == 0);
    json_decref(snapshot);
    print_ratio("validate a migration", typed_ms, lap_ms());
}

static void measure_ticks(struct cluster *c)
{
    const struct placement_source from = {leader_get_planning(c->leader), &c->step, c->view,
                                          c->state};
    struct placement_model *pm = placement_model_new();
    double longest_ms = 0;
    lap_ms();
    while (placement_model_lags(pm, &from, NULL)) {
        placement_model_tick(pm, &from);
        double ms = lap_ms();
        longest_ms = MAX(longest_ms, ms);
        cluster_wait(c, 100);
    }
    printf("%-28s %6.0f ms in the longest tick\n", "build the placement model", longest_ms);
    placement_model_free(pm);
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    long n_hosts = argc > 1 ? strtol(argv[1], NULL, 10) : 1000;
    if (n_hosts < 2 || n_hosts > 10000) {
        fprintf(stderr, "usage: fleet_model [HOSTS], with 2 to 10000 hosts\n");
        return 2;
    }
    struct cluster *c = cluster_new((size_t)n_hosts, VMS_PER_HOST, 1, NULL);
    lap_ms();
    struct fleet_model *fleet = fleet_build(c->view, c->state, &c->step, 1);
    printf("%-28s %6.0f ms\n", "build the fleet", lap_ms());
    measure_uses(fleet);
    fleet_model_free(fleet);
    measure_ticks(c);
    cluster_free(c);
    return 0;
}
