/* The check whether VMs would restart, and the search that it shares with real restarts. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/model/shipped.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/recovery.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/clusters.h"

#define SNAPSHOTS 400

#define HOST(name, state, members)                                                                 \
    "{\"name\": \"" name "\", \"state\": \"" state "\", \"cpu\": {\"cores\": 16},"                 \
    "\"memory\": {\"total_mib\": 64000}" members "}"
#define VM(name, host, mib, members)                                                               \
    "{\"name\": \"" name "\", \"host\": \"" host "\", \"state\": \"running\", \"vcpus\": 1,"       \
    "\"cpu_used_cores\": 0.1, \"memory_mib\": " #mib members "}"
#define TWO_HOSTS HOST("hv1", "up", "") "," HOST("hv2", "up", "")
#define TWO_VMS VM("db", "hv1", 40000, "") "," VM("erp", "hv2", 40000, "")
#define CHECK_ALL "{\"kind\": \"restart\"}"

static json_t *simulate(const char *hosts, const char *vms, const char *rules, const char *asked)
{
    _cleanup_(freep) char *text =
        xasprintf("{\"schema\": \"skein.snapshot/1\", \"taken_at\": \"2026-12-01T00:00:00Z\","
                  "\"hosts\": [%s], \"vms\": [%s], \"rules\": [%s]}",
                  hosts, vms, rules);
    _cleanup_json_ json_t *doc = json_loads(asked, 0, NULL), *answer = NULL;
    _cleanup_(model_freep) struct model *m = NULL;
    struct plan_request request;
    struct err err = {0};
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_ok(plan_request_parse(doc, &request, &err), &err);
    assert_ok(planning_handle_with_builtin_policy(&request, "maintenance_drain", m, strlen(text),
                                                  &answer, &err),
              &err);
    return json_incref(json_at(answer, "notes"));
}

static json_t *shortfalls(const char *hosts, const char *vms, const char *rules, const char *asked)
{
    _cleanup_json_ json_t *outcome = simulate(hosts, vms, rules, asked);
    return json_incref(json_at(outcome, "shortfalls"));
}

/* Takes list. remedy is a part of the first shortfall's remedy. */
static void assert_shortfalls(json_t *list, size_t n, const char *code, const char *remedy)
{
    assert_non_null(list);
    assert_int_equal(json_array_size(list), n);
    if (n > 0) {
        assert_string_equal(text_of(json_array_get(list, 0), "code"), code);
        if (strstr(text_of(json_array_get(list, 0), "remedy"), remedy) == NULL)
            fail_msg("the remedy is: %s", text_of(json_array_get(list, 0), "remedy"));
        assert_null(strstr(text_of(json_array_get(list, 0), "remedy"), "use --"));
    }
    json_decref(list);
}

#define DEFINED_AS(running, defined) running "], \"definitions\": [" defined

static void a_restart_has_the_needs_of_the_definition(void **state _unused_)
{
    const char *shrinks = DEFINED_AS(TWO_VMS, VM("db", "hv1", 100, ""));
    const char *grows = DEFINED_AS(VM("db", "hv1", 100, ""), VM("db", "hv1", 90000, ""));
    const char *renamed = VM("db", "hv1", 100, ", \"needs\": [\"stale/name@old:hv2\"]");
    assert_shortfalls(shortfalls(TWO_HOSTS, renamed, "", CHECK_ALL), 0, NULL, NULL);
    assert_shortfalls(shortfalls(TWO_HOSTS, shrinks, "", CHECK_ALL), 1, "MEMORY", "add a host");
    assert_shortfalls(shortfalls(TWO_HOSTS, grows, "", CHECK_ALL), 1, "MEMORY", "add a host");
}

static void the_remedy_fits_the_cause(void **state _unused_)
{
    assert_shortfalls(shortfalls(TWO_HOSTS, TWO_VMS, "", CHECK_ALL), 2, "MEMORY", "add a host");
    assert_shortfalls(shortfalls(TWO_HOSTS "," HOST("hv3", "draining", ""), TWO_VMS, "", CHECK_ALL),
                      2, "MEMORY", "skein restore hv3");
    assert_shortfalls(
        shortfalls(HOST("hv1", "up", ", \"offers\": [\"file:\"]") "," HOST(
                       "hv2", "up", ", \"offers\": [\"file:\"]"),
                   VM("db", "hv1", 100, ", \"needs\": [\"file/cd@hdc:/install.iso\"]"), "",
                   CHECK_ALL),
        1, "MEDIUM", "eject the medium");
    assert_shortfalls(shortfalls(HOST("hv1", "up", ", \"networks\": [\"dmz\"]") "," HOST(
                                     "hv2", "up", ", \"networks\": []"),
                                 VM("db", "hv1", 100, ", \"networks\": [\"dmz\"]"), "", CHECK_ALL),
                      1, "NETWORK", "dmz");
    assert_shortfalls(shortfalls(TWO_HOSTS, VM("db", "hv1", 100, ""),
                                 "{\"name\": \"licence\", \"type\": \"run-on\", \"vms\": [\"db\"], "
                                 "\"hosts\": [\"hv1\"]}",
                                 CHECK_ALL),
                      1, "RULE_RUN_ON", "licence");
}

static void wakes_and_migrations_count(void **state _unused_)
{
#define THREE_HOSTS TWO_HOSTS "," HOST("hv3", "up", "")
#define SCATTERED(members)                                                                         \
    VM("db", "hv3", 40000, "") "," VM("a", "hv1", 30000, members) "," VM("b", "hv2", 30000, members)
    static const char of_hv3[] = "{\"kind\": \"restart\", \"hosts\": [\"hv3\"]}";
#define SPARE(wakes) TWO_HOSTS "," HOST("hv3", "standby", ", \"power\": {\"can_wake\": " wakes "}")
    assert_shortfalls(shortfalls(SPARE("true"), TWO_VMS, "", CHECK_ALL), 0, NULL, NULL);
    assert_shortfalls(shortfalls(SPARE("false"), TWO_VMS, "", CHECK_ALL), 2, "MEMORY", "wake hv3");
    assert_shortfalls(shortfalls(THREE_HOSTS, SCATTERED(""), "", of_hv3), 0, NULL, NULL);
    assert_shortfalls(shortfalls(THREE_HOSTS,
                                 SCATTERED(", \"hold_until\": \"2030-01-01T00:00:00Z\""), "",
                                 of_hv3),
                      1, "MEMORY", "add a host");
}

static void a_drain_shows_its_shortfalls(void **state _unused_)
{
    assert_shortfalls(shortfalls(THREE_HOSTS, TWO_VMS, "",
                                 "{\"kind\": \"drain\", \"hosts\": [\"hv2\"], \"vms\": [\"erp\"]}"),
                      1, "MEMORY", "skein restore hv2");
}

/* ---- large clusters ---- */

/* Each host has `each` VMs of `mib`. Rack r has the hosts from 10 * r on. */
static json_t *simulate_large(int n_hosts, int each, int mib, const char *rules, const char *asked)
{
    _cleanup_(buf_done) struct buf hosts = {0}, vms = {0};
    for (int h = 0; h < n_hosts; h++) {
        buf_addf(&hosts, "%s" HOST("hv%d", "up", ", \"failure_domain\": \"r%d\""), h > 0 ? "," : "",
                 h, h / 10);
        for (int v = 0; v < each; v++)
            buf_addf(&vms,
                     "%s{\"name\": \"vm%d-%d\", \"host\": \"hv%d\", \"state\": \"running\", "
                     "\"vcpus\": 1, \"cpu_used_cores\": 0.1, \"memory_mib\": %d}",
                     h + v > 0 ? "," : "", h, v, h, h == n_hosts - 1 ? 1 : mib);
    }
    return simulate(hosts.data, vms.data, rules, asked);
}

static void the_emptiest_of_many_hosts_is_checked(void **state _unused_)
{
    _cleanup_json_ json_t *outcome = simulate_large(
        300, 5, 8000,
        "{\"name\": \"pin\", \"type\": \"run-on\", \"vms\": [\"vm299-0\"], \"hosts\": [\"hv299\"]}",
        CHECK_ALL);
    assert_int_equal(json_integer_at_path(outcome, "hosts_checked"), 300);
    assert_null(json_at(outcome, "hosts_unchecked"));
    assert_shortfalls(json_incref(json_at(outcome, "shortfalls")), 1, "RULE_RUN_ON", "pin");
}

/* The two VMs could swap their racks if their hosts failed together. */
static void hosts_that_a_rule_links_do_not_fail_together(void **state _unused_)
{
    static const char rules[] =
        "{\"name\": \"apart\", \"type\": \"anti-affinity\", \"scope\": \"failure_domain\", "
        "\"vms\": [\"vm0-0\", \"vm16-0\"]},"
        "{\"name\": \"a\", \"type\": \"run-on\", \"vms\": [\"vm0-0\"], \"hosts\": [\"hv0\", "
        "\"hv17\"]},"
        "{\"name\": \"b\", \"type\": \"run-on\", \"vms\": [\"vm16-0\"], \"hosts\": [\"hv16\", "
        "\"hv1\"]}";
    _cleanup_json_ json_t *grouped = simulate_large(40, 1, 8000, rules, CHECK_ALL);
    _cleanup_json_ json_t *alone =
        simulate_large(40, 1, 8000, rules, "{\"kind\": \"restart\", \"every_host\": true}");
    assert_int_equal(json_array_size(json_at(alone, "shortfalls")), 2);
    assert_true(json_equal(json_at(grouped, "shortfalls"), json_at(alone, "shortfalls")));
}

#define NINE_VMS                                                                                   \
    "\"vm1-0\", \"vm2-0\", \"vm3-0\", \"vm4-0\", \"vm5-0\", \"vm6-0\", \"vm7-0\", \"vm8-0\", "     \
    "\"vm9-0\""

static void a_check_says_how_many_hosts_it_has_left_out(void **state _unused_)
{
    _cleanup_json_ json_t *outcome = simulate_large(
        12, 1, 40000, "", "{\"kind\": \"drain\", \"hosts\": [\"hv0\"], \"vms\": [" NINE_VMS "]}");
    assert_int_equal(json_integer_value(json_at(outcome, "hosts_unchecked")), 1);
}

/* ---- random clusters ---- */

static void assert_checker_accepts(const char *snapshot, const struct model *m,
                                   const struct planner_result *room, uint64_t seed)
{
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    _cleanup_(freep) char *text = NULL;
    struct err err = {0};
    size_t len;
    assert_ok(plan_body_new(m, room, &(struct plan_origin){.class = "make-room"}, &body, &err),
              &err);
    assert_ok(canon_dump(body, &text, &len, &err), &err);
    assert_ok(plan_check(snapshot, strlen(snapshot), text, len, NULL, &report, &err), &err);
    if (!report->ok)
        fail_msg("seed %llu: %s", (unsigned long long)seed, report->findings[0].message);
}

/* Returns true if migrations were needed. As in the leader's snapshot, the failed VMs are down. */
static bool fail_first_host(uint64_t seed)
{
    struct dice dice = {.state = seed};
    _cleanup_(cluster_done) struct cluster cluster;
    cluster_make(&dice, &cluster);
    _cleanup_(freep) char *made = cluster_snapshot(&cluster, NULL), *text = NULL;
    _cleanup_json_ json_t *doc = json_loads(made, 0, NULL);
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err = {0};
    const json_t *vms = json_at(doc, "vms");
    const char *name = text_of(json_array_get(json_at(doc, "hosts"), 0), "name");
    json_object_set_new(json_at(doc, "limits"), "n_plus", json_integer(0));
    for (size_t i = 0; i < json_array_size(vms); i++)
        if (strcmp(text_of(json_array_get(vms, i), "host"), name) == 0)
            json_object_set_new(json_array_get(vms, i), "state", json_string("crashed"));
    text = json_dumps(doc, JSON_REAL_PRECISION(12));
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    int host = model_find_host(m, name);
    for (int k = 0; k < m->hosts[host].n_vms; k++)
        m->vms[m->hosts[host].vms[k]].state = VM_RUNNING;

    _cleanup_(recovery_done) struct recovery plain = {0}, full = {0}, then = {0};
    _cleanup_(freep) bool *all = memset(xmalloc((size_t)m->n_vms + 1), true, (size_t)m->n_vms + 1);
    struct recovery_problem problem = {.model = m, .sources = &host, .n_sources = 1};
    assert_ok(recovery_plan_restarts(&problem, &plain, &err), &err);
    problem.may_migrate = all;
    assert_ok(recovery_plan_restarts(&problem, &full, &err), &err);
    assert_true(recovery_compare_results(&full, &plain) >= 0);
    if (full.room == NULL)
        return false;
    assert_true(recovery_compare_results(&full, &plain) > 0);
    assert_checker_accepts(text, m, full.room, seed);

    _cleanup_(freep) int *at =
        memset(xmalloc((size_t)m->n_vms * sizeof(int)), 0xff, (size_t)m->n_vms * sizeof(int));
    for (int i = 0; i < full.room->n_actions; i++)
        at[full.room->actions[i].vm] = full.room->actions[i].to;
    _cleanup_(model_freep) struct model *after = applied_new(m, at);
    problem = (struct recovery_problem){.model = after, .sources = &host, .n_sources = 1};
    assert_ok(recovery_plan_restarts(&problem, &then, &err), &err);
    if (recovery_compare_results(&then, &full) < 0)
        fail_msg("seed %llu: the migrations did not make the room", (unsigned long long)seed);

    int hot = full.room->actions[0].to;
    _cleanup_(recovery_done) struct recovery in_heat = {0};
    m->hosts[hot].thermal.air = THERMAL_AIR_HOT;
    problem.model = m;
    problem.may_migrate = all;
    assert_ok(recovery_plan_restarts(&problem, &in_heat, &err), &err);
    for (int i = 0; in_heat.room != NULL && i < in_heat.room->n_actions; i++)
        assert_int_not_equal(in_heat.room->actions[i].to, hot);
    return true;
}

static void migrations_are_safe_and_make_the_room_that_they_promise(void **state _unused_)
{
    int with_migrations = 0;
    for (uint64_t seed = 1; seed <= SNAPSHOTS; seed++)
        with_migrations += fail_first_host(seed);
    assert_true(with_migrations >= 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restart_has_the_needs_of_the_definition),
        cmocka_unit_test(the_remedy_fits_the_cause),
        cmocka_unit_test(wakes_and_migrations_count),
        cmocka_unit_test(a_drain_shows_its_shortfalls),
        cmocka_unit_test(the_emptiest_of_many_hosts_is_checked),
        cmocka_unit_test(hosts_that_a_rule_links_do_not_fail_together),
        cmocka_unit_test(a_check_says_how_many_hosts_it_has_left_out),
        cmocka_unit_test(migrations_are_safe_and_make_the_room_that_they_promise),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
