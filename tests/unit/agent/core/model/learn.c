/* What past moves teach: VMs by the mean of their newest moves, links by the fastest. */
#include "tests/lib/test.h"

#include "agent/core/model/fleet_writes.h"
#include "agent/core/model/learn.h"
#include "agent/core/state/state.h"
#include "tests/lib/cluster_version.h"
#include "tests/lib/plans.h"

static const struct node_conf conf = {
    .cluster_uuid = "cluster", .host = "hv1", .trust = &test_trust};

struct fixture {
    struct state *st;
    uint64_t index, seed;
    msec now;
    int nonce;
    int zstd_level, concurrent;     /* of the next moves */
    uint64_t setup_ms;              /* as the source reports it for the next moves */
    bool is_unlimited;              /* the next moves have no bandwidth limit */
    bool copies_disks, saves_power; /* the next plans */
    uint64_t saved_mib;             /* of the next moves */
};

static void apply(struct fixture *f, Skein__Entry *e)
{
    struct err err = {0};
    assert_ok(state_apply(f->st, e, ++f->index, 3, &err), &err);
    skein_entry_free(e);
}

/* Starts a plan of one step. Its migrations get the fixture's parameters. */
static const struct plan *start(struct fixture *f, const struct test_move *moves, size_t n)
{
    struct plan *const *plans;
    size_t len;
    _cleanup_(freep) char *plain = test_body("p", "optimise", ++f->seed, NULL, moves, n, &len);
    _cleanup_json_ json_t *doc = json_loadb(plain, len, 0, NULL);
    json_t *actions = json_object_get(json_array_get(json_object_get(doc, "steps"), 0), "actions");
    for (size_t i = 0; i < n; i++)
        json_object_update_new(
            json_object_get(json_array_get(actions, i), "parameters"),
            json_pack("{s:i, s:i}", "zstd_level", f->zstd_level, "concurrent", f->concurrent));
    if (f->is_unlimited)
        json_object_del(json_object_get(json_array_get(actions, 0), "parameters"),
                        "bandwidth_mib_s");
    if (f->copies_disks)
        json_object_set_new(json_object_get(json_array_get(actions, 0), "parameters"),
                            "copy_storage", json_string("all"));
    if (f->saves_power)
        json_object_set_new(doc, "saves_power", json_true());
    _cleanup_(freep) char *body = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    apply(f, test_put(f->now, body, strlen(body), NULL, NULL));
    const struct plan *p = (state_plans(f->st, &plans), plans[state_plans(f->st, &plans) - 1]);
    apply(f,
          test_said(f->now, test_envelope("anna", TRUST_APPROVER, ++f->nonce, f->now + 60 * MINUTE,
                                          test_vote("approve", p->body->digest))));
    apply(f, test_change(f->now, p->body->id, SKEIN__PLAN_STATE__PLAN_ONGOING));
    return p;
}

/* Reports a migration that starts now. */
static void succeed(struct fixture *f, const struct plan *p, const char *action, msec ms,
                    uint64_t mib)
{
    apply(f, test_permit(f->now, p, action, 3, 1));
    apply(f, test_report(f->now, p->body->id, action, SKEIN__ACTION_STATE__ACTION_RUNNING));
    Skein__Entry *e =
        test_report(f->now, p->body->id, action, SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    Skein__ActionReport *r = e->report;
    r->has_started_at_ms = r->has_ended_at_ms = r->has_downtime_ms = r->has_transferred_mib = 1;
    r->started_at_ms = (uint64_t)f->now;
    r->ended_at_ms = (uint64_t)(f->now + ms);
    r->downtime_ms = (uint32_t)(ms / 100);
    r->transferred_mib = mib;
    CODEC_SET(r, setup_ms, f->setup_ms);
    CODEC_SET(r, saved_mib, f->saved_mib);

    /* As the leader does. Each VM has 500 GiB of local disks. */
    const struct step s = {.now.wall = f->now, .cluster_version = CLUSTER_VERSION_0_8};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    Skein__WriteCharge charge;
    CODEC_SET(&vm, local_disk_mib, (uint64_t)500 * 1024);
    fleet_charge_report(r, p->body, plan_item(p, action)->move, &vm, &s, &charge);
    if (r->charge != NULL)
        r->charge = CODEC_COPY(&charge);
    apply(f, e);
}

/* One move of this VM that took so long and sent so much. */
static void moved(struct fixture *f, int vm, const char *from, const char *to, msec ms,
                  uint64_t mib)
{
    const struct plan *p = start(f, &(struct test_move){0, vm, from, to}, 1);
    succeed(f, p, "s1-0", ms, mib);
    apply(f, test_change(f->now, p->body->id, plan_outcome(p)));
    f->now += ms + 1000;
}

static void what_was_measured_is_learnt(void **state)
{
    (void)state;
    struct fixture f = {.st = state_new(&conf), .now = NOW};
    struct learnt l;
    char uuid[UUID_SIZE];
    learn(NULL, &l);
    assert_int_equal(l.n_vms, 0);
    moved(&f, 1, "hv1", "hv2", 90000, 9000); /* pushed out by the four newer ones */
    for (int i = 0; i < LEARN_MOVES; i++)
        moved(&f, 1, "hv1", "hv2", 11500, 100 + 10 * (uint64_t)i);
    moved(&f, 2, "hv3", "hv2", 11500, 800);
    moved(&f, 2, "hv2", "hv3", 2000, 1); /* too short to say anything of the links */
    learn(f.st, &l);
    const struct learnt_vm *vm = learnt_vm(&l, test_uuid(1, uuid));
    assert_non_null(vm);
    assert_int_equal(vm->n, LEARN_MOVES);
    assert_int_equal(vm->ms, 11500);
    assert_int_equal(vm->mib, 115);
    assert_int_equal(vm->downtime_ms, 115);
    assert_null(learnt_vm(&l, test_uuid(9, uuid)));
    /* 10 s of copying: 800 MiB are 671 Mbit/s */
    assert_in_range(learnt_link(&l, "hv2")->in_mbps, 851,
                    855); /* the long one: 9000 MiB in 88.5 s */
    assert_in_range(learnt_link(&l, "hv3")->out_mbps, 668, 673);
    assert_int_equal(learnt_link(&l, "hv3")->in_mbps, 0);
    learnt_done(&l);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_put_vm(fleet, test_uuid(2, uuid));
    fleet_put_host(fleet, "hv3");
    fleet_put_host(fleet, "hv9");
    learn_put(f.st, &(struct moment){.wall = f.now}, fleet);
    assert_int_equal(fleet->vms[0].moved_mib, 400);
    assert_in_range(fleet->hosts[0].measured_out_mbps, 668, 673);
    assert_true(fleet->hosts[0].measured_in_mbps == QUANTITY_UNKNOWN);
    assert_true(fleet->hosts[1].measured_out_mbps == QUANTITY_UNKNOWN);
    state_free(f.st);
}

/* Seven seconds and 1000 MiB/s, which is what they were allowed. */
static void what_moves_take_besides_copying_is_told_apart(void **state)
{
    (void)state;
    struct fixture f = {.st = state_new(&conf), .now = NOW};
    struct learnt l;
    for (int i = 0; i < 3; i++)
        moved(&f, i, "hv1", "hv2", 12000, 5000);
    learn(f.st, &l);
    assert_int_equal(l.setup_ms, 0); /* all alike */
    learnt_done(&l);
    for (int i = 0; i < 3; i++)
        moved(&f, i, "hv1", "hv2", 7000 + 10000 * (i + 1), 10000 * (uint64_t)(i + 1));
    learn(f.st, &l);
    assert_in_range(l.setup_ms, 6990, 7010);
    assert_int_equal(learnt_link(&l, "hv1")->out_mbps, 0); /* as fast as it is said to be */
    learnt_done(&l);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_put_host(fleet, "hv9");
    learn_put(f.st, &(struct moment){.wall = f.now}, fleet);
    assert_in_range(fleet->hosts[0].measured_setup_ms, 6990, 7010);
    state_free(f.st);
}

/* Two VMs that leave at once share the source's link, which says nothing against the destinations.
 */
static void moves_at_once_share_a_link(void **state)
{
    (void)state;
    struct fixture f = {.st = state_new(&conf), .now = NOW};
    struct learnt l;
    moved(&f, 1, "hv1", "hv2", 11500, 400);
    f.now -= 12500;
    moved(&f, 2, "hv1", "hv3", 11500, 400);
    learn(f.st, &l);
    assert_in_range(learnt_link(&l, "hv1")->out_mbps, 668, 673);
    assert_in_range(learnt_link(&l, "hv2")->in_mbps, 668, 673);
    learnt_done(&l);
    state_free(f.st);
}

static void a_fast_compressed_move_does_not_show_the_limit_of_its_link(void **state _unused_)
{
    struct fixture f = {.st = state_new(&conf), .now = NOW, .zstd_level = 1};
    struct learnt l;
    char uuid[UUID_SIZE];
    moved(&f, 1, "hv1", "hv2", 11500, 800); /* 671 Mbit/s */
    moved(&f, 2, "hv3", "hv4", 11500, 100); /* 84 Mbit/s */
    learn(f.st, &l);
    assert_in_range(learnt_link(&l, "hv1")->out_mbps, 1336, 1346);
    assert_in_range(learnt_link(&l, "hv3")->out_mbps, 82, 85);
    assert_int_equal(learnt_vm(&l, test_uuid(1, uuid))->zstd_mib, 800);
    assert_int_equal(learnt_vm(&l, test_uuid(1, uuid))->downtime_ms, 115);
    assert_int_equal(learnt_vm(&l, test_uuid(1, uuid))->n, 0);
    learnt_done(&l);
    state_free(f.st);
}

static void a_rolling_step_counts_only_the_time_of_its_copies(void **state _unused_)
{
    static const struct test_move moves[] = {
        {0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}, {0, 3, "hv1", "hv2"}};
    struct fixture f = {.st = state_new(&conf), .now = NOW, .concurrent = 8};
    struct learnt l;
    const struct plan *p = start(&f, moves, ARRAY_SIZE(moves));
    succeed(&f, p, "s1-0", 2500, 40);
    f.now += 1000;
    succeed(&f, p, "s1-1", 2500, 40);
    f.now += MINUTE;
    succeed(&f, p, "s1-2", 2300, 40);
    learn(f.st, &l);
    assert_int_equal(learnt_link(&l, "hv1")->out_mbps, 239); /* 120 MiB in 2.7 + 1.5 s */
    assert_int_equal(learnt_link(&l, "hv3")->in_mbps, 239);
    learnt_done(&l);
    state_free(f.st);
}

static void a_slow_setup_does_not_lower_the_link_speed(void **state _unused_)
{
    static const struct test_move moves[] = {{0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}};
    struct fixture f = {.st = state_new(&conf), .now = NOW, .setup_ms = 4000};
    struct learnt l;
    moved(&f, 3, "hv4", "hv5", 7000, 72);
    f.concurrent = 2;
    const struct plan *p = start(&f, moves, ARRAY_SIZE(moves));
    succeed(&f, p, "s1-0", 7000, 72);
    f.now += 6000;
    succeed(&f, p, "s1-1", 7000, 72);
    learn(f.st, &l);
    assert_int_equal(learnt_link(&l, "hv1")->out_mbps, 201); /* 72 MiB in 3 s */
    assert_int_equal(learnt_link(&l, "hv4")->out_mbps, 201);
    assert_int_equal(l.setup_ms, 4000);
    learnt_done(&l);
    state_free(f.st);
}

static void unequal_shares_do_not_overstate_the_link(void **state _unused_)
{
    static const struct test_move moves[] = {{0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}};
    struct fixture f = {.st = state_new(&conf), .now = NOW};
    struct learnt l;
    const struct plan *p = start(&f, moves, ARRAY_SIZE(moves));
    succeed(&f, p, "s1-0", 4800, 76);
    succeed(&f, p, "s1-1", 7600, 76);
    learn(f.st, &l);
    assert_int_equal(learnt_link(&l, "hv1")->out_mbps, 187); /* 152 MiB in 7.6 - 0.8 s */
    learnt_done(&l);
    state_free(f.st);
}

static void a_limited_move_does_not_erase_what_a_drain_measured(void **state _unused_)
{
    struct fixture f = {.st = state_new(&conf), .now = NOW, .is_unlimited = true};
    struct learnt l;
    moved(&f, 0, "hv1", "hv2", 11500, 10000);
    /* Its estimate of 4 s for 512 MiB may have relied on the speed of an interface. */
    FOR_EACH_PLAN (p, f.st)
        assert_int_equal(p->body->moves[0].slow_estimate_ms, 512 * 9);
    f.is_unlimited = false;
    moved(&f, 1, "hv1", "hv2", 11500, 10000);
    learn(f.st, &l);
    assert_int_equal(learnt_link(&l, "hv1")->out_mbps, 8389);
    learnt_done(&l);
    state_free(f.st);
}

static void a_disk_copy_measures_only_the_link_and_only_if_it_is_long(void **state _unused_)
{
    struct fixture f = {.st = state_new(&conf), .now = NOW, .copies_disks = true};
    struct learnt l;
    f.is_unlimited = true;
    moved(&f, 1, "hv1", "hv2", 6000, 36);
    learn(f.st, &l);
    assert_null(learnt_link(&l, "hv1"));
    learnt_done(&l);

    moved(&f, 1, "hv2", "hv3", 101500, 2384);
    learn(f.st, &l);
    assert_in_range(learnt_link(&l, "hv2")->out_mbps, 195, 205);
    assert_int_equal(l.n_vms, 0);
    learnt_done(&l);
    state_free(f.st);
}

/* Returns the unpaid charge of hv2 at this time. */
static int64_t get_charge_gib(const struct fixture *f, msec wall)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    const struct model_host *host = fleet_put_host(fleet, "hv2");
    fleet_add_writes(fleet, f->st, &(struct moment){.wall = wall});
    return MAX(host->written_mib, (int64_t)0) / 1024;
}

static void only_power_saving_is_charged_for_what_it_writes(void **state _unused_)
{
    const msec day = (msec)24 * 60 * MINUTE;
    struct fixture f = {.st = state_new(&conf), .now = NOW, .copies_disks = true};
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    moved(&f, 1, "hv3", "hv2", 1000, 1);
    assert_int_equal(get_charge_gib(&f, f.now), 0);
    f.saves_power = true;
    moved(&f, 1, "hv3", "hv2", 1000, 1);
    f.saved_mib = (uint64_t)480 * 1024;
    moved(&f, 1, "hv2", "hv3", 1000, 1);
    moved(&f, 1, "hv3", "hv2", 1000, 1);
    assert_int_equal(get_charge_gib(&f, f.now), 520);

    /* The charge outlasts its plans, and is a part of the state's image. */
    Skein__StateImage *image = state_image(f.st);
    size_t n_plans = image->n_plans;
    struct err err = {0};
    image->n_plans = 0;
    assert_ok(state_restore(f.st, image, &err), &err);
    image->n_plans = n_plans;
    skein__state_image__free_unpacked(image, NULL);
    assert_int_equal(get_charge_gib(&f, f.now), 520);
    assert_int_equal(get_charge_gib(&f, f.now + day), 320);
    assert_int_equal(get_charge_gib(&f, f.now + 3 * day), 0);
    state_free(f.st);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_copy_measures_only_the_link_and_only_if_it_is_long),
        cmocka_unit_test(only_power_saving_is_charged_for_what_it_writes),
        cmocka_unit_test(what_was_measured_is_learnt),
        cmocka_unit_test(what_moves_take_besides_copying_is_told_apart),
        cmocka_unit_test(a_rolling_step_counts_only_the_time_of_its_copies),
        cmocka_unit_test(a_slow_setup_does_not_lower_the_link_speed),
        cmocka_unit_test(moves_at_once_share_a_link),
        cmocka_unit_test(a_limited_move_does_not_erase_what_a_drain_measured),
        cmocka_unit_test(unequal_shares_do_not_overstate_the_link),
        cmocka_unit_test(a_fast_compressed_move_does_not_show_the_limit_of_its_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
