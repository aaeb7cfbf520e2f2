/* A plan keeps its guests connected, and states what they will notice. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define UNKNOWN ""
#define UP ",'uplink':'up'"
#define DOWN ",'uplink':'down','port':'eth2'"
#define NONE ",'uplink':'none'"
#define LOCAL(mode, gateway) ",'forward':'" mode "','gateways':['192.0.2." gateway "']"
#define NAT NONE LOCAL("nat", "1")

#define HOST(name)                                                                                 \
    "{'name':'" name "','state':'up','cpu':{'cores':8},'memory':{'total_mib':8192},"               \
    "'networks':['lan'],'connectivity':[{'name':'lan'%s}]}"
#define VM "'state':'running','vcpus':1,'memory_mib':512,'networks':['lan']"

enum { A, B, C };

/* VM v runs on host a, and w on c. The arguments describe the network on each host. */
static char *snapshot_with(const char *a, const char *b, const char *c)
{
    char *text = xasprintf(
        "{'schema':'skein.snapshot/1','taken_at':'2026-11-22T01:30:00Z',"
        "'hosts':[" HOST("a") "," HOST("b") "," HOST("c") "],"
                                                          "'vms':[{'name':'v','host':'a'," VM
                                                          "},{'name':'w','host':'c'," VM "}]}",
        a, b, c);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    return text;
}

static struct model *model_with(const char *a, const char *b, const char *c)
{
    struct model *m = NULL;
    struct err err = {0};
    _cleanup_(freep) char *text = snapshot_with(a, b, c);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

static json_t *plan_of(struct planner_problem problem)
{
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    struct err err = {0};
    json_t *body = NULL;
    assert_ok(planner_run(&problem, &result, &err), &err);
    assert_ok(
        plan_body_new(problem.model, result, &(struct plan_origin){.class = "user"}, &body, &err),
        &err);
    return body;
}

static json_t *plan_move_to_b(const struct model *m)
{
    const struct planner_move move = {0, B};
    return plan_of(
        (struct planner_problem){.model = m, .mode = PLANNER_MOVES, .moves = &move, .n_moves = 1});
}

static const json_t *first_action(const json_t *body)
{
    return json_array_get(json_at(json_array_get(json_at(body, "steps"), 0), "actions"), 0);
}

static void planner_and_checker_refuse_only_a_loss(void **state _unused_)
{
    static const struct {
        const char *from, *to;
        enum fit_code code;
    } cases[] = {
        {UP, UP, FIT_OK},
        {UP, DOWN, FIT_NO_UPLINK},
        {UP, NONE, FIT_NO_UPLINK},
        {UP, NAT, FIT_NO_UPLINK},
        {UP, UP ",'silent_guest':'x'", FIT_NO_UPLINK},
        {UP, UNKNOWN, FIT_OK},
        {UNKNOWN, DOWN, FIT_OK},
        {DOWN, DOWN, FIT_OK},
        {NONE, NONE, FIT_OK},
        {NONE, UP, FIT_OK},
        {NAT, NAT, FIT_OK},
        {NAT, UNKNOWN, FIT_OK},
        {NAT, UP, FIT_NETWORK_DIFFERS},
        {NAT, NONE LOCAL("nat", "129"), FIT_NETWORK_DIFFERS},
        {LOCAL("route", "1"), LOCAL("route", "129"), FIT_NETWORK_DIFFERS},
        {LOCAL("isolated", "1"), LOCAL("isolated", "129"), FIT_OK},
        {UP LOCAL("nat", "1"), UP LOCAL("nat", "2"), FIT_OK},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(model_freep) struct model *m = model_with(cases[i].from, cases[i].to, UP);
        _cleanup_(check_report_freep) struct check_report *report = NULL;
        struct fit_refusal why;
        struct err err = {0};
        assert_int_equal(fit_compatible(m, 0, B, false, &why), cases[i].code);

        /* Only the planner learns of the acceptance, so the checker judges a plain migration. */
        fit_accept_losses(&m->vms[0], inventory_bit(ITEM_NETWORKS));
        _cleanup_json_ json_t *body = plan_move_to_b(m);
        assert_non_null(first_action(body));
        _cleanup_(freep) char *plan = json_dumps(body, 0);
        _cleanup_(freep) char *snapshot = snapshot_with(cases[i].from, cases[i].to, UP);
        assert_ok(plan_check(snapshot, strlen(snapshot), plan, strlen(plan), NULL, &report, &err),
                  &err);
        assert_int_equal(report->ok, cases[i].code == FIT_OK);
    }
}

static void a_start_avoids_a_host_only_if_another_is_better(void **state _unused_)
{
    static const struct {
        const char *to, *other;
        enum fit_code code;
    } cases[] = {{DOWN, UP, FIT_NO_UPLINK},
                 {NONE, UP, FIT_NO_UPLINK},
                 {DOWN, DOWN, FIT_OK},
                 {NONE, NONE, FIT_OK},
                 {DOWN, UNKNOWN, FIT_OK},
                 {NAT, UP, FIT_OK},
                 {UP ",'silent_guest':'x'", UP, FIT_OK}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(model_freep) struct model *m = model_with(UNKNOWN, cases[i].to, cases[i].other);
        m->hosts[A].state = HOST_MAINTENANCE;
        assert_int_equal(fit_compatible(m, 0, B, false, NULL), cases[i].code);
    }
}

/* The search shares its answers between similar VMs. */
static void equal_vms_differ_by_the_uplink_of_their_source(void **state _unused_)
{
    const int sources[] = {A, C};
    _cleanup_(model_freep) struct model *m = model_with(UP, DOWN, DOWN);
    _cleanup_json_ json_t *body = plan_of((struct planner_problem){
        .model = m, .mode = PLANNER_DRAIN, .sources = sources, .n_sources = 2});
    assert_int_equal(json_array_size(json_at(body, "steps")), 1);
    assert_string_equal(text_of(first_action(body), "vm"), "w");
}

static void policies_wait_for_a_decision_on_a_local_network(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_with(NAT, NAT, UP);
    _cleanup_json_ json_t *body = plan_move_to_b(m), *survey = side_effects_list_local_networks(m);
    assert_non_null(
        strstr(text_of(json_array_get(json_at(body, "cautions"), 0), "text"), "NAT network lan"));
    assert_int_equal(json_array_size(json_at(json_array_get(survey, 0), "vms")), 1);

    struct fit_refusal why;
    const char *allowed = "lab";
    m->is_automatic = true;
    m->movable_networks = (struct model_strings){&allowed, 1, true};
    assert_int_equal(fit_movable(m, 0, 0, 0, true, &why), FIT_LOCAL_NETWORK);
    assert_non_null(strstr(why.relax, "skein config set network.movable lab,lan"));
    assert_int_equal(fit_movable(m, 1, 0, 0, true, NULL), FIT_OK);
    m->hosts[A].state = HOST_MAINTENANCE; /* a restart */
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK);
    m->hosts[A].state = HOST_UP;
    allowed = "lan";
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK);
    allowed = "all";
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK);
}

static void a_drain_takes_no_guest_off_its_network(void **state _unused_)
{
    const char *allowed = "lan";
    _cleanup_(model_freep) struct model *m = model_with(NONE LOCAL("route", "1"), UP, NAT);
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK); /* skein migrate */
    m->hosts[A].state = m->hosts[C].state = HOST_DRAINING;
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_LOCAL_NETWORK);
    assert_int_equal(fit_movable(m, 1, 0, 0, true, NULL), FIT_LOCAL_NETWORK); /* NAT */

    m->vms[0].accepts_network_loss = true;
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK);
    m->vms[0].accepts_network_loss = false;
    m->movable_networks = (struct model_strings){&allowed, 1, true};
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_OK);
}

static void a_guest_on_ovn_waits_for_a_decision_unless_a_manager_moves_it(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_with(UP ",'forward':'ovn'", UP, UP);
    _cleanup_json_ json_t *body = plan_move_to_b(m);
    assert_non_null(
        strstr(text_of(json_array_get(json_at(body, "cautions"), 0), "text"), "lose packets"));
    m->is_automatic = true;
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_LOCAL_NETWORK);
    m->vms[0].carried = true;
    assert_int_equal(side_effects_check(m, &m->vms[0], NULL), FIT_OK);
}

static void a_plan_says_that_a_manager_decides_on_encryption(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_with(UP, UP, UP);
    m->vms[0].manager = m->hosts[A].carrier = m->hosts[B].carrier = "OpenStack";
    m->vms[0].carried = true;
    _cleanup_json_ json_t *body = plan_move_to_b(m);
    assert_non_null(strstr(text_of(json_array_get(json_at(body, "cautions"), 0), "text"),
                           "not encrypted unless OpenStack"));
}

static void only_a_requested_migration_ejects_a_medium(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_with(UP, UP, UP);
    _cleanup_json_ json_t *plain = plan_move_to_b(m);
    assert_null(json_object_get(plain, "cautions"));
    assert_null(json_object_get(first_action(plain), "ejects"));

    m->vms[0].needs = &(struct model_need){NEED_EJECT, "sda", "eject:medium"};
    m->vms[0].n_needs = 1;
    _cleanup_json_ json_t *body = plan_move_to_b(m);
    assert_true(json_path_is_true(first_action(body), "ejects"));
    assert_non_null(
        strstr(text_of(json_array_get(json_at(body, "cautions"), 0), "text"), "drive sda"));
    m->is_automatic = true;
    assert_int_equal(fit_movable(m, 0, 0, 0, true, NULL), FIT_MEDIUM);
}

static void spanning_tree_needs_consent_unless_the_host_shuts_down(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m =
        model_with(UP, UP ",'blocked_s':30", UP ",'blocked_s':4");
    assert_int_equal(fit_compatible(m, 0, B, false, NULL), FIT_FORWARDING_DELAY);
    assert_int_equal(fit_compatible(m, 0, C, false, NULL), FIT_OK);
    assert_int_equal(fit_from(m, 0, A, B, false, NULL), FIT_OK); /* a restart */
    m->hosts[A].shuts_down = TRI_YES;
    assert_int_equal(fit_compatible(m, 0, B, false, NULL), FIT_OK);
    assert_int_equal(fit_compatible(m, 1, B, false, NULL), FIT_FORWARDING_DELAY);
    fit_accept_losses(&m->vms[1], inventory_bit(ITEM_NETWORKS));
    assert_int_equal(fit_compatible(m, 1, B, false, NULL), FIT_OK);
}

static void an_accepted_delay_is_avoided_and_announced(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m =
        model_with(UP, UP ",'blocked_s':30", UP ",'blocked_s':4");
    m->movable_networks = (struct model_strings){(const char *[]){"lan"}, 1, true};
    assert_true(drawbacks_are_possible(m));
    assert_int_equal(drawbacks_check_optional_move(m, 0, B, NULL), FIT_FORWARDING_DELAY);
    assert_int_equal(drawbacks_check_optional_move(m, 0, C, NULL), FIT_OK);
    assert_true(drawbacks_rank(m, 0, B, true) > drawbacks_rank(m, 0, C, true));
    _cleanup_json_ json_t *body = plan_move_to_b(m);
    assert_string_equal(text_at(json_array_get(json_at(body, "cautions"), 0), "text"),
                        "spanning tree (STP) on network lan of b keeps an arriving guest "
                        "unreachable for up to 30 s");
}

static void no_guest_migrates_to_a_host_without_its_network_hook(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = model_with(UP, UP, UP);
    const char *hook = "qemu 11", *other_text = "qemu 12,no-network";
    const int source = A;
    m->hosts[A].hooks = (struct model_strings){&hook, 1, true};
    m->hosts[B].hooks.known = m->hosts[C].hooks.known = true;
    assert_int_equal(fit_compatible(m, 0, B, false, NULL), FIT_HOOKS_DIFFER);
    assert_int_equal(fit_compatible(m, 1, B, false, NULL), FIT_OK);
    assert_int_equal(fit_from(m, 0, A, B, false, NULL), FIT_OK); /* a restart */

    m->hosts[C].hooks = (struct model_strings){&other_text, 1, true};
    _cleanup_json_ json_t *body = plan_of((struct planner_problem){
        .model = m, .mode = PLANNER_DRAIN, .sources = &source, .n_sources = 1});
    assert_string_equal(text_at(first_action(body), "to"), "c");

    hook = "qemu 11,no-network";
    assert_int_equal(fit_compatible(m, 0, B, false, NULL), FIT_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spanning_tree_needs_consent_unless_the_host_shuts_down),
        cmocka_unit_test(an_accepted_delay_is_avoided_and_announced),
        cmocka_unit_test(no_guest_migrates_to_a_host_without_its_network_hook),
        cmocka_unit_test(planner_and_checker_refuse_only_a_loss),
        cmocka_unit_test(a_start_avoids_a_host_only_if_another_is_better),
        cmocka_unit_test(equal_vms_differ_by_the_uplink_of_their_source),
        cmocka_unit_test(policies_wait_for_a_decision_on_a_local_network),
        cmocka_unit_test(a_drain_takes_no_guest_off_its_network),
        cmocka_unit_test(a_guest_on_ovn_waits_for_a_decision_unless_a_manager_moves_it),
        cmocka_unit_test(a_plan_says_that_a_manager_decides_on_encryption),
        cmocka_unit_test(only_a_requested_migration_ejects_a_medium),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
