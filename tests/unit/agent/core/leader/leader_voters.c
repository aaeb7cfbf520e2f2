/* To whom planning is handed over, and who votes in whose place. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/leader/leader_priv.h"
#include "agent/core/planning/needed.h"
#include "agent/core/voters/voters.h"
#include "proto/canon.h"

static void an_emptied_planner_hands_over(void **state)
{
    (void)state;
    WITH_WORLD(40);
    order(&w, "drain", "hv3");
    order(&w, "cordon", "hv2");
    world_run(&w, 30000);
    assert_int_equal(w.n_yielded, 0);
    order(&w, "drain", "hv1");
    world_run(&w, 1000);
    assert_string_equal(w.yielded, "hv2"); /* takes nothing, but stays */
    assert_non_null(strstr(w.audit.data, "planner.yielded"));
    world_run(&w, 5000); /* it did not take it: not asked all the time, but again */
    assert_int_equal(w.n_yielded, 1);
    world_run(&w, 10000);
    assert_int_equal(w.n_yielded, 2);
    elect(&w, 1);
    world_run(&w, 30000);
    assert_int_equal(w.n_yielded, 2);
    order(&w, "restore", "hv1");
    order(&w, "maintenance", "hv2");
    world_run(&w, 1000);
    assert_string_equal(w.yielded, "hv1"); /* restored */
}

static char *plan_wave(struct world *w _unused_, const struct evaluation *e, size_t *ret_len,
                       const char **ret_nothing)
{
    const struct test_move move = {0, 0, "hv1", "hv3"};
    if (e->policy == NULL)
        return test_body("", "drain", e->seed, e->snapshot_digest, &move, 1, ret_len);
    *ret_nothing = "no host is hot";
    return NULL;
}

static void the_leader_leaves_a_drained_site_3_s_after_the_last_wave(void **state _unused_)
{
    WITH_WORLD(44);
    w.worker = plan_wave;
    for (int i = 1; i < VMS; i++)
        w.vm_at[i] = 1;
    world_run(&w, 2000);
    say(&w, "anna", TRUST_ADMIN,
        json_pack("{s:s, s:s, s:s, s:[s], s:[s]}", "type", "site-drain", "site", "ams", "to_site",
                  "fra", "hosts", "hv1", "to_hosts", "hv3"));
    run_until(&w, S(PENDING_APPROVAL), 10000);
    say(&w, "bert", TRUST_APPROVER, test_vote("approve", newest(&w)->body->digest));
    run_until(&w, S(SUCCEEDED), 30000);
    msec ended = newest(&w)->changed_at;
    while (w.n_yielded == 0 && wall(&w) < ended + MINUTE)
        world_tick(&w);
    assert_in_range(wall(&w) - ended, 3000, 3500); /* the leader checks every 500 ms */
    assert_string_equal(w.yielded, "hv2");
}

static void nobody_is_asked_to_plan_who_is_away_or_emptied(void **state)
{
    (void)state;
    WITH_WORLD(41);
    w.host_up[1] = false;
    order(&w, "drain", "hv3");
    order(&w, "drain", "hv1");
    world_run(&w, 30000);
    assert_int_equal(w.n_yielded, 0);
    WITH_STEP(&w, 0, leader_resign(me->d, s, me->view, me->st)); /* better one that is emptied */
    assert_string_equal(w.yielded, "hv3");
    WITH_STEP(&w, 1, leader_resign(me->d, s, me->view, me->st)); /* does not plan */
    assert_int_equal(w.n_yielded, 1);
}

static void a_planner_whose_clock_is_off_hands_over(void **state)
{
    (void)state;
    WITH_WORLD(42);
    w.ahead[1] = -600000; /* that one alone: it is hv2's that is wrong */
    world_run(&w, 20000);
    assert_int_equal(w.n_yielded, 0);
    w.ahead[2] = -300000; /* nobody agrees with anybody */
    world_run(&w, 20000);
    assert_int_equal(w.n_yielded, 0);
    w.ahead[2] = -599000;
    world_run(&w, 5000);
    assert_int_equal(w.n_yielded, 1);
    assert_string_equal(w.yielded, "hv2");
    elect(&w, 1);
    world_run(&w, 20000);
    assert_int_equal(w.n_yielded, 1);
}

static void a_voter_with_a_wrong_clock_should_not_lead(void **state _unused_)
{
    WITH_WORLD(42);
    struct voters_host hosts[] = {{.name = "hv2", .votes = true}, {.name = "hv3", .votes = true}};
    w.ahead[1] = -600000;
    world_run(&w, 20000);
    WITH_STEP(&w, 0, leader_mark_unfit_leaders(me->d, s, me->view, me->st, hosts, 2));
    assert_true(hosts[0].should_not_lead);
    assert_false(hosts[1].should_not_lead);
}

/* Known from an earlier life, and off since: more than there are. */
static void hosts_that_stay_away_stop_no_planning(void **state)
{
    (void)state;
    struct err err = {0};
    WITH_WORLD(43);
    json_t *away = json_array(), *doc = json_pack("{s:o}", "hosts", away);
    for (int i = 0; i < 20; i++)
        json_array_append_new(away, json_pack("{s:o}", "name", json_sprintf("away%d", i)));
    view_recall(w.voters[0].view, doc);
    json_decref(doc);
    world_run(&w, 60000);
    assert_non_null(view_find(w.voters[0].view, "away19"));
    WITH_STEP(&w, 0, term_check_can_plan(leader_get_term(me->d), s, me->view, me->st, &err));
    assert_int_equal(err.code, ERR_OK);
}

static void replace_voters(struct world *w)
{
    struct err err = {0};
    for (int v = 0; v < VOTERS; v++) {
        struct node_conf *conf = &w->voters[v].conf;
        assert_ok(group_first(host_names, VOTERS, &conf->group, &err), &err);
        conf->voters_patience = 20000;
    }
    for (int h = 0; h < HOSTS; h++)
        w->stores[h] = 10 + (uint64_t)h;
    for (int v = 0; v < VOTERS; v++)
        for (int i = 0; i < VOTERS; i++)
            w->voters[v].conf.group.voters[i].store = w->stores[i];
    elect(w, 0);
}

static const struct voter_group *named(struct world *w)
{
    return state_next_group(leaders_state(w));
}

static void a_lost_voter_is_replaced(void **state)
{
    (void)state;
    WITH_WORLD(50);
    replace_voters(&w);
    world_run(&w, 2 * MINUTE);
    assert_null(named(&w)); /* all is well */
    w.host_up[2] = false;
    world_run(&w, 15000);
    assert_null(named(&w));
    world_run(&w, 15000);
    assert_non_null(named(&w));
    assert_int_equal(named(&w)->number, 2);
    assert_null(group_find(named(&w), "hv3"));
    assert_true(group_has(named(&w), "hv4", 13, false) && named(&w)->n == 3);
    assert_non_null(strstr(named(&w)->reason, "hv3 has been unreachable"));
    assert_true(named(&w)->index > 0 && named(&w)->term == w.term);
}

static void a_voter_in_maintenance_is_replaced_and_a_drained_one_not(void **state)
{
    (void)state;
    WITH_WORLD(51);
    replace_voters(&w);
    order(&w, "drain", "hv2");
    world_run(&w, MINUTE);
    assert_null(named(&w));
    order(&w, "maintenance", "hv2");
    world_run(&w, MINUTE);
    assert_non_null(named(&w));
    assert_null(group_find(named(&w), "hv2"));
}

static void a_voter_with_a_new_store_takes_its_own_place(void **state)
{
    (void)state;
    WITH_WORLD(52);
    replace_voters(&w);
    w.stores[1] = 99;
    w.begins[1] = true;
    world_run(&w, MINUTE);
    assert_non_null(named(&w));
    assert_true(group_has(named(&w), "hv2", 99, false) && !group_has(named(&w), "hv2", 11, false));
    assert_int_equal(named(&w)->n, 3);
}

/* Voters that were fixed: all seats get their stores at once, when everybody has said theirs. */
static void seats_are_filled_in(void **state)
{
    (void)state;
    WITH_WORLD(54);
    replace_voters(&w);
    for (int v = 0; v < VOTERS; v++)
        for (int i = 0; i < VOTERS; i++)
            w.voters[v].conf.group.voters[i].store = 0;
    for (int v = 0; v < VOTERS; v++)
        w.voters[v].conf.store = w.stores[v];
    w.says_no_store[2] = true;
    world_run(&w, MINUTE);
    assert_null(named(&w));
    w.says_no_store[2] = false;
    w.host_up[1] = false;
    world_run(&w, 10000);
    assert_null(named(&w)); /* it may come back yet */
    w.host_up[1] = true;
    world_run(&w, 10000);
    assert_non_null(named(&w));
    for (int i = 0; i < VOTERS; i++)
        assert_int_equal(named(&w)->voters[i].store, w.stores[i]);
}

/* What the state says of an entry that has hv4 vote in hv3's place. */
static enum err_code replace_by_entry(struct world *w)
{
    struct voter_group next;
    struct err err = {0};
    const struct node_conf *conf = &w->voters[w->leader].conf;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    assert_ok(group_next(&conf->group, "hv4", 13, "hv3", "why", &next, &err), &err);
    entry.has_at_ms = 1;
    entry.at_ms = (uint64_t)wall(w);
    entry.kind_case = SKEIN__ENTRY__KIND_VOTERS;
    entry.voters = group_message(&next);
    commit(w, (Skein__Entry *)codec_copy(&entry.base));
    skein__voter_group__free_unpacked(entry.voters, NULL);
    catch_up(w, w->leader);
    return state_last(leaders_state(w))->err.code;
}

/* Who is asked whether a permit stands may not know of the new voters yet. */
static void no_voter_is_replaced_while_a_permit_stands(void **state)
{
    (void)state;
    WITH_WORLD(53);
    assert_int_equal(replace_by_entry(&w), ERR_UNSUPPORTED); /* they are fixed */
    replace_voters(&w);
    want_one(&w);
    run_to_start(&w);
    assert_int_equal(replace_by_entry(&w), ERR_UNAVAILABLE);
    assert_null(named(&w));
    run_until(&w, S(SUCCEEDED), 2 * MINUTE);
    assert_int_equal(replace_by_entry(&w), ERR_OK);
    assert_non_null(named(&w));
}

static bool is_needed(struct world *w, const char *host, msec after)
{
    const struct step s = {.now = {.mono = w->now + after, .wall = wall(w) + after}};
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_put_host(fleet, host)->can_wake = TRI_YES;
    planning_add_host_power_info(leader_get_planning(w->voters[w->leader].d), &s, leaders_state(w),
                                 fleet);
    return fleet->hosts[0].needed_for != NULL;
}

/* Otherwise a policy proposes standby for the host just before its VMs' return is planned. */
static void a_restored_host_is_needed_before_its_plan_exists(void **state)
{
    (void)state;
    WITH_WORLD(41);
    const struct plan_move move = {
        .vm = "web", .uuid = "00000000-0000-4000-8000-000000000001", .from = "hv3", .to = "hv2"};
    const struct plan drain = {.body = &(struct plan_body){.class = "drain"}};
    order(&w, "drain", "hv3");
    admin_moved((struct admin *)state_admin(leaders_state(&w)), &drain, &move);
    assert_false(is_needed(&w, "hv3", 0));
    order(&w, "restore", "hv3");
    assert_true(is_needed(&w, "hv3", 0));
    assert_false(is_needed(&w, "hv3", 61000)); /* a held VM must not keep the host awake */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_emptied_planner_hands_over),
        cmocka_unit_test(the_leader_leaves_a_drained_site_3_s_after_the_last_wave),
        cmocka_unit_test(a_restored_host_is_needed_before_its_plan_exists),
        cmocka_unit_test(nobody_is_asked_to_plan_who_is_away_or_emptied),
        cmocka_unit_test(a_planner_whose_clock_is_off_hands_over),
        cmocka_unit_test(a_voter_with_a_wrong_clock_should_not_lead),
        cmocka_unit_test(hosts_that_stay_away_stop_no_planning),
        cmocka_unit_test(a_lost_voter_is_replaced),
        cmocka_unit_test(a_voter_in_maintenance_is_replaced_and_a_drained_one_not),
        cmocka_unit_test(a_voter_with_a_new_store_takes_its_own_place),
        cmocka_unit_test(seats_are_filled_in),
        cmocka_unit_test(no_voter_is_replaced_while_a_permit_stands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
