/* The simulated world: heat and load; and under random orders nothing that must always hold breaks.
 */
#include "tests/unit/agent/sim/sim_fixture.h"

/* ---- heat and load ---- */

static void test_heat_follows_load_and_fan(void **state)
{
    (void)state;
    struct world *w = small_world();
    world_step(w, 600000);
    double rest = cpu_of(w, 0), neighbour = cpu_of(w, 1);
    inject(w, INJECT(FAN, "h1", .has_number = 1, .number = 0.5));
    world_step(w, 660000); /* one time constant: 63 % of the way */
    double part = cpu_of(w, 0);
    world_step(w, 1600000);
    double hot = cpu_of(w, 0);
    assert_true(hot > rest + 10);
    assert_true(fabs((part - rest) / (hot - rest) - 0.632) < 0.05);
    inject(w, INJECT(FAN, "h1", .has_number = 1, .number = 1));
    inject(w, INJECT(LOAD, "a", .has_number = 1, .number = 2));
    inject(w, INJECT(LOAD, "b", .has_number = 1, .number = 2));
    world_step(w, 3200000);
    assert_true(cpu_of(w, 0) > rest + 2);
    assert_true(cpu_of(w, 1) > neighbour); /* what h1 blows back */
    inject(w, INJECT(HEAT, "h1", .has_number = 1, .number = 99));
    assert_true(fabs(cpu_of(w, 0) - 99) < 0.001);
    inject(w, INJECT(HEAT, "h1"));
    assert_true(cpu_of(w, 0) < 90);
    world_free(w);
}

static void test_overload_is_shared_and_told(void **state)
{
    (void)state;
    struct world *w = world_of(
        "{\"schema\":\"skein.snapshot/1\",\"hosts\":[{\"name\":\"h1\",\"cpu\":{\"cores\":2},"
        "\"memory\":{\"total_mib\":16384}}],\"vms\":[" GUEST(A, "a", "h1",
                                                             "") "," GUEST(B, "b", "h1", "") "]}");
    inject(w, INJECT(LOAD, "a", .has_number = 1, .number = 2));
    inject(w, INJECT(LOAD, "b", .has_number = 1, .number = 2));
    Skein__HostDetail *d = world_observe(w, 0);
    assert_int_equal(d->summary->used_millicores, 2000);
    assert_int_equal(d->summary->pressure_cpu_milli, 50000);
    assert_int_equal(d->vms[0]->cpu_used_millicores, 1000);
    skein__host_detail__free_unpacked(d, NULL);
    world_free(w);
}

static void test_traces_repeat(void **state)
{
    (void)state;
    struct world *w = small_world();
    world_trace(w, 0, (const uint8_t[]){10, 50}, 2, 300000);
    const double want[] = {0.2, 1, 0.2};
    for (int i = 0; i < 3; i++) {
        world_step(w, 300000 * i + 2000);
        Skein__HostDetail *d = world_observe(w, 0);
        assert_true(fabs(d->vms[0]->cpu_used_millicores / 1e3 - want[i]) < 1e-6);
        skein__host_detail__free_unpacked(d, NULL);
    }
    world_free(w);
}

static void test_unknowns_are_refused(void **state)
{
    static const struct {
        const char *hosts, *vms, *part;
    } cases[] = {
        {"{\"name\":\"h1\",\"memory\":{\"total_mib\":1024}}", "", "core count"},
        {"{\"name\":\"h1\",\"cpu\":{\"cores\":2}}", "", "memory size"},
        {HOST("h1"), "{\"name\":\"x\",\"host\":\"h1\",\"vcpus\":1,\"memory_mib\":64}", "UUID"},
        {HOST("h1"), "{\"name\":\"x\",\"uuid\":\"" A "\",\"host\":\"h1\",\"vcpus\":1}", "memory"},
        {"", "", "at least one host"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct model *model = NULL;
        struct world *w = NULL;
        struct world_conf conf = {0};
        _cleanup_(freep) char *text =
            xasprintf("{\"schema\":\"skein.snapshot/1\",\"hosts\":[%s],\"vms\":[%s]}",
                      cases[i].hosts, cases[i].vms);
        assert_ok(model_parse(text, strlen(text), &model, &err), &err);
        assert_err(world_from_model(&conf, model, &w, &err), &err, ERR_INVALID, cases[i].part);
        model_free(model);
    }
}

static void test_host_in_standby_starts_awake(void **state _unused_)
{
    struct world *w = world_of("{\"schema\":\"skein.snapshot/1\",\"vms\":[],\"hosts\":[{"
                               "\"name\":\"h1\",\"state\":\"standby\",\"cpu\":{\"cores\":8},"
                               "\"memory\":{\"total_mib\":32768}}]}");
    Skein__SimStatus *s = world_status(w);
    assert_string_equal(s->hosts[0]->power, "on");
    skein__sim_status__free_unpacked(s, NULL);
    world_free(w);
}

/* ---- the whole ---- */

static char *packed_status(const struct world *w, size_t *ret_len)
{
    Skein__SimStatus *s = world_status(w);
    char *bytes = xmalloc(*ret_len = skein__sim_status__get_packed_size(s));
    skein__sim_status__pack(s, (uint8_t *)bytes);
    skein__sim_status__free_unpacked(s, NULL);
    return bytes;
}

/* The same seed gives the same world, however often it is asked to let time pass. */
static void test_generated_worlds_repeat(void **state)
{
    (void)state;
    struct world_conf conf = {.seed = 42, .begins = 1700000000000};
    struct world *a = NULL, *b = NULL;
    struct err err = {0};
    size_t na, nb;
    assert_ok(world_generate(&conf, 20, 200, &a, &err), &err);
    assert_ok(world_generate(&conf, 20, 200, &b, &err), &err);
    assert_int_equal(world_hosts(a), 20);
    assert_int_equal(world_guests(a), 200);
    assert_null(world_broken(a));
    for (msec t = 0; t < 7200000; t += 777)
        world_step(a, t);
    world_step(a, 7200000);
    world_step(b, 7200000);
    _cleanup_(freep) char *sa = packed_status(a, &na);
    _cleanup_(freep) char *sb = packed_status(b, &nb);
    assert_int_equal(na, nb);
    assert_memory_equal(sa, sb, na);
    world_free(a);
    world_free(b);
    assert_err(world_generate(&conf, 1, 100000, &a, &err), &err, ERR_CAPACITY, "capacity for only");
    assert_err(world_generate(&conf, 0, 1, &a, &err), &err, ERR_LIMIT, "hosts");
}

static uint64_t draw(uint64_t *state, uint64_t below)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return (*state >> 33) % below;
}

static void random_order(struct world *w, uint64_t *rng, char uuids[][UUID_SIZE], size_t n)
{
    static const char *const names[] = {"hv1", "hv2", "hv3", "hv4", "hv5"};
    const char *host = names[draw(rng, 5)], *uuid = uuids[draw(rng, n)];
    struct hv_move m = move_to(uuid, names[draw(rng, 5)]);
    bool on = draw(rng, 2) != 0, silent = draw(rng, 2) != 0;
    uint64_t id;
    struct err err;
    m.how.auto_converge = draw(rng, 2) != 0;
    m.persistent = draw(rng, 4) != 0;
    Skein__SimInject i = INJECT(HANG, host, .on = on, .silent = silent);
    size_t at = (size_t)draw(rng, 5);
    switch (draw(rng, 10)) {
    case 0:
        i.kind = SKEIN__SIM_INJECT_KIND__INJECT_POWER;
        break;
    case 1:
        break;
    case 2:
        i.kind = SKEIN__SIM_INJECT_KIND__INJECT_LINK;
        break;
    case 3:
        i.kind = SKEIN__SIM_INJECT_KIND__INJECT_DISK_FULL;
        break;
    case 4:
        i.kind = SKEIN__SIM_INJECT_KIND__INJECT_FATE;
        i.target = (char *)(uintptr_t)uuid;
        i.fate = (Skein__SimFate)draw(rng, 7);
        break;
    case 5:
        world_abort(w, at, uuid, &err);
        return;
    case 6:
        world_tidy(w, at, uuid, &err);
        return;
    default:
        for (at = 0; at < 5; at++)
            if (world_answers(w, at) == WORLD_ANSWERS && world_migrate(w, at, &m, &id, &err) == 0)
                break;
        return;
    }
    world_inject(w, &i, &err);
}

/* Whatever happens, what must hold holds. */
static void test_random_orders(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct world_conf conf = {.seed = seed};
        struct world *w = NULL;
        struct err err = {0};
        struct world_event e;
        char uuids[20][UUID_SIZE];
        uint64_t rng = seed;
        size_t n = 0;
        assert_ok(world_generate(&conf, 5, ARRAY_SIZE(uuids), &w, &err), &err);
        Skein__SimStatus *s = world_status(w);
        for (; n < s->n_guests; n++)
            snprintf(uuids[n], UUID_SIZE, "%s", s->guests[n]->uuid);
        skein__sim_status__free_unpacked(s, NULL);
        for (int i = 0; i < 200; i++) {
            random_order(w, &rng, uuids, n);
            if (world_broken(w) == NULL)
                world_step(w, world_now(w) + (msec)draw(&rng, 5000));
            if (world_broken(w) != NULL)
                fail_msg("seed %llu, order %d: %s", (unsigned long long)seed, i, world_broken(w));
            while (world_event(w, &e))
                ;
        }
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_heat_follows_load_and_fan),
        cmocka_unit_test(test_overload_is_shared_and_told),
        cmocka_unit_test(test_traces_repeat),
        cmocka_unit_test(test_unknowns_are_refused),
        cmocka_unit_test(test_host_in_standby_starts_awake),
        cmocka_unit_test(test_generated_worlds_repeat),
        cmocka_unit_test(test_random_orders),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
