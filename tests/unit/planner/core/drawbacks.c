/* The search avoids a host with a drawback, and uses it with a warning if there is no other. */
#include "tests/lib/test.h"

#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/side_effects.h"
#include "planner/core/model/cpu_list.h"
#include "planner/core/planner.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

enum { SOURCE, EMPTY, FULL };

#define SIZE "'cpu':{'cores':8},'memory':{'total_mib':8192}"
#define HOOK "'hooks':['qemu 11']"
#define RUNS "'state':'running','vcpus':1,'cpu_used_cores':0.1"

static const struct drawback {
    const char *host, *cpus; /* of the emptier host, and of its VM */
    enum fit_code code;
    bool stops_consolidation;
} cases[] = {
    {HOOK, "4", FIT_OK, false},
    {"'voter':false", "4", FIT_OK, false}, /* an older agent reports no hooks */
    {"'hooks':['qemu 11','network 22']", "4", FIT_OK, false},
    {"'hooks':[]", "4", FIT_HOOKS_DIFFER, false}, /* the VM has no network */
    {"'hooks':['qemu 12']", "4", FIT_HOOKS_DIFFER, false},
    {HOOK, "0,3", FIT_PINNING, true},
    {HOOK ",'failed_arrivals':1", "4", FIT_MAY_NOT_RECEIVE, false},
    {HOOK ",'may_not_receive':'a setting'", "4", FIT_MAY_NOT_RECEIVE, true},
};

static struct model *parse(char *text)
{
    struct err err;
    struct model *m = NULL;
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

static struct model *make_model(const struct drawback *d, const char *state_of_full)
{
    _cleanup_(freep) char *text = xasprintf(
        "{'schema':'skein.snapshot/1','hosts':["
        "{'name':'h0','state':'up'," SIZE "," HOOK "},{'name':'h1','state':'up'," SIZE ",%s},"
        "{'name':'h2','state':'%s'," SIZE "," HOOK "}],'vms':["
        "{'name':'a','host':'h0'," RUNS ",'memory_mib':1024,'dedicated_cpus':'2-3'},"
        "{'name':'b','host':'h1'," RUNS ",'memory_mib':64,'dedicated_cpus':'%s'},"
        "{'name':'c','host':'h2'," RUNS ",'memory_mib':4096}]}",
        d->host, state_of_full, d->cpus);
    return parse(text);
}

/* Returns the destination of the source's VM, and adds the plan's cautions to doc. */
static int plan(const struct model *m, enum planner_mode mode, json_t *doc)
{
    struct err err;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    int source = SOURCE;
    const struct planner_problem p = {
        .model = m, .mode = mode, .sources = &source, .n_sources = 1, .n_plus = 0};
    assert_ok(planner_run(&p, &r, &err), &err);
    side_effects_put_cautions(doc, m, r);
    return r->n_actions > 0 ? r->actions[0].to : SOURCE;
}

static void a_drain_prefers_the_fuller_host(void **state _unused_)
{
    for (const struct drawback *d = cases; d < cases + ARRAY_SIZE(cases); d++) {
        _cleanup_(model_freep) struct model *m = make_model(d, "up");
        _cleanup_json_ json_t *doc = json_object();
        assert_int_equal(plan(m, PLANNER_DRAIN, doc), d->code == FIT_OK ? EMPTY : FULL);
        assert_null(json_at(doc, "cautions"));
    }
}

static void note_code(void *ret, enum fit_code code, const char *text _unused_)
{
    *(enum fit_code *)ret = code;
}

static void a_drain_uses_the_only_host_with_a_warning(void **state _unused_)
{
    for (const struct drawback *d = cases; d < cases + ARRAY_SIZE(cases); d++) {
        _cleanup_(model_freep) struct model *m = make_model(d, "cordoned");
        _cleanup_json_ json_t *doc = json_object();
        enum fit_code code = FIT_OK;
        assert_int_equal(plan(m, PLANNER_DRAIN, doc), EMPTY);
        assert_int_equal(json_array_size(json_at(doc, "cautions")), d->code != FIT_OK);
        drawbacks_list(m, 0, EMPTY, note_code, &code);
        assert_int_equal(code, d->code);
    }
}

static void saving_power_is_not_worth_a_drawback(void **state _unused_)
{
    for (const struct drawback *d = cases; d < cases + ARRAY_SIZE(cases); d++) {
        _cleanup_(model_freep) struct model *m = make_model(d, "cordoned");
        _cleanup_json_ json_t *doc = json_object();
        assert_int_equal(plan(m, PLANNER_CONSOLIDATE, doc),
                         d->stops_consolidation ? SOURCE : EMPTY);
    }
}

static void a_hook_without_networking_only_steers_drains(void **state _unused_)
{
    const struct drawback missing = {.host = "'hooks':[]", .cpus = "4"};
    _cleanup_(model_freep) struct model *m = make_model(&missing, "up");
    _cleanup_json_ json_t *doc = json_object();
    const char *hook = "qemu 11,no-network";
    m->hosts[SOURCE].hooks.items = m->hosts[FULL].hooks.items = &hook;
    assert_int_equal(plan(m, PLANNER_DRAIN, doc), FULL);
    m->hosts[FULL].state = HOST_CORDONED;
    assert_int_equal(plan(m, PLANNER_CONSOLIDATE, doc), EMPTY);
    assert_int_equal(json_array_size(json_at(doc, "cautions")), 1);
}

static void the_hosts_own_cpu_stays_with_its_qemu_and_microcode(void **state _unused_)
{
    const struct drawback other = {.host = HOOK ",'offers':['microcode:2']", .cpus = "4"};
    _cleanup_(model_freep) struct model *m = make_model(&other, "up");
    m->hosts[SOURCE].offers = (struct model_strings){(const char *[]){"microcode:1"}, 1, true};
    assert_int_equal(drawbacks_check_optional_move(m, 0, EMPTY, NULL), FIT_OK);
    m->vms[0].cpu_model = "host-passthrough";
    assert_int_equal(drawbacks_check_optional_move(m, 0, EMPTY, NULL), FIT_CPU_MODEL);
    assert_int_equal(drawbacks_check_optional_move(m, 0, FULL, NULL), FIT_OK);
    m->hosts[SOURCE].qemu = "7.2.1";
    m->hosts[FULL].qemu = "7.2.2";
    assert_int_equal(drawbacks_check_optional_move(m, 0, FULL, NULL), FIT_CPU_MODEL);
}

/* Returns the verdict on an optional move between two hosts whose VMs all have the same pin. */
static enum fit_code check_equal_pins(int on_source, int on_destination)
{
    _cleanup_(buf_done) struct buf text = {0};
    buf_adds(&text, "{'schema':'skein.snapshot/1','hosts':[{'name':'h0','state':'up'," SIZE "},"
                    "{'name':'h1','state':'up'," SIZE "}],'vms':[");
    for (int i = 0; i < on_source + on_destination; i++)
        buf_addf(&text, "%s{'name':'v%d','host':'h%d'," RUNS ",'dedicated_cpus':'2'}",
                 i > 0 ? "," : "", i, i >= on_source);
    buf_adds(&text, "]}");
    _cleanup_(model_freep) struct model *m = parse(text.data);
    assert_true(drawbacks_rank(m, 0, 1, true) > 0);
    return drawbacks_check_optional_move(m, 0, 1, NULL);
}

static void pins_that_are_already_shared_refuse_no_move(void **state _unused_)
{
    assert_int_equal(check_equal_pins(1, 1), FIT_PINNING);
    assert_int_equal(check_equal_pins(1, 3), FIT_PINNING);
    assert_int_equal(check_equal_pins(2, 1), FIT_PINNING);
    assert_int_equal(check_equal_pins(2, 2), FIT_OK);
    assert_int_equal(check_equal_pins(5, 1), FIT_OK);
}

static void only_migrations_need_a_listener(void **state _unused_)
{
    const struct drawback closed = {.host = "'cannot_receive':'no listener'", .cpus = "4"};
    _cleanup_(model_freep) struct model *m = make_model(&closed, "up");
    assert_int_equal(fit_compatible(m, 0, EMPTY, false, NULL), FIT_CANNOT_RECEIVE);
    assert_int_equal(fit_from(m, 0, SOURCE, EMPTY, false, NULL), FIT_OK);
    m->hosts[SOURCE].state = HOST_MAINTENANCE; /* as for a restart */
    assert_int_equal(fit_compatible(m, 0, EMPTY, false, NULL), FIT_OK);
}

static void cpu_lists_are_compared(void **state _unused_)
{
    assert_int_equal(cpu_list_find_common("1,8-11,40", "2-7,10-12"), 10);
    assert_int_equal(cpu_list_find_common("1,8-11", "0,2-7,12"), -1);
    assert_int_equal(cpu_list_find_common("0", ",x"), -1);
    assert_int_equal(cpu_list_find_common(NULL, "0"), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drain_prefers_the_fuller_host),
        cmocka_unit_test(a_drain_uses_the_only_host_with_a_warning),
        cmocka_unit_test(saving_power_is_not_worth_a_drawback),
        cmocka_unit_test(a_hook_without_networking_only_steers_drains),
        cmocka_unit_test(the_hosts_own_cpu_stays_with_its_qemu_and_microcode),
        cmocka_unit_test(pins_that_are_already_shared_refuse_no_move),
        cmocka_unit_test(only_migrations_need_a_listener),
        cmocka_unit_test(cpu_lists_are_compared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
