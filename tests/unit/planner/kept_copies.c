/* A drain prefers the host that has a kept copy, and its plan says what is sent and why. */
#include "tests/lib/test.h"

#include "planner/core/plan/plan_doc.h"
#include "planner/core/plan/predict.h"
#include "planner/core/planner.h"
#include "proto/canon.h"

#define HOST(name)                                                                                 \
    "{'name':'" name "','state':'up','cpu':{'cores':8,'used_cores':0},'qemu':'7.2.0',"             \
    "'memory':{'total_mib':8192},'migration_mbps':1000,'offers':['directory:local /local'],"       \
    "'storage':[{'name':'local','shared':false,'free_mib':900000}]}"
#define KEPT_ON(host) "'kept_copies':[{'host':'" host "','unchanged_mib':98000}]"

/* The VM of the host a has one file with these members. */
static struct model *make_model(const char *members)
{
    struct err err = {0};
    struct model *m = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "{'schema':'skein.snapshot/1','taken_at':'2026-11-23T12:00:00Z','storage_local':'drain',"
        "'hosts':[%s,%s,%s],'vms':[{'name':'db','host':'a','state':'running','vcpus':1,"
        "'memory_mib':64,'cpu_used_cores':0,'local_disk_mib':100000,"
        "'files':[{'disk':'vda','path':'/local/db','mib':100000,'deleted':true,%s}]}]}",
        HOST("a"), HOST("b"), HOST("c"), members);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

/* Drains the host a, and returns the plan's action. */
static json_t *drain(const char *members)
{
    struct err err = {0};
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(model_freep) struct model *m = make_model(members);
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const int source = model_find_host(m, "a");
    const struct planner_problem problem = {
        .model = m, .mode = PLANNER_DRAIN, .now = m->taken_at, .sources = &source, .n_sources = 1};
    assert_ok(planner_run(&problem, &r, &err), &err);
    assert_ok(plan_body_new(m, r, &(struct plan_origin){.class = "drain"}, &body, &err), &err);
    const json_t *step = json_array_get(json_object_get(body, "steps"), 0);
    return json_incref(json_array_get(json_object_get(step, "actions"), 0));
}

static const json_t *file_member(const json_t *action, const char *key)
{
    return json_object_get(json_array_get(json_object_get(action, "files"), 0), key);
}

static int64_t estimate(const json_t *action, const char *key)
{
    return json_integer_value(json_object_get(json_object_get(action, "estimate"), key));
}

static void the_host_with_a_copy_is_preferred(void **state _unused_)
{
    _cleanup_json_ json_t *to_b = drain("'by_difference':true," KEPT_ON("b"));
    _cleanup_json_ json_t *to_c = drain("'by_difference':true," KEPT_ON("c"));
    assert_string_equal(json_string_value(json_object_get(to_b, "to")), "b");
    assert_string_equal(json_string_value(json_object_get(to_c, "to")), "c");
    assert_int_equal(json_integer_value(file_member(to_c, "unchanged_mib")), 98000);
}

static void a_move_back_costs_one_reading_of_the_disk(void **state _unused_)
{
    _cleanup_json_ json_t *back = drain("'by_difference':true," KEPT_ON("b"));
    _cleanup_json_ json_t *first = drain("'by_difference':true");
    assert_in_range(estimate(back, "mib"), 2000, 2200);
    assert_in_range(estimate(back, "ms"), 200000, 210000);
    assert_in_range(estimate(first, "mib"), 100000, 100200);
}

static void a_full_copy_has_its_reason_and_its_whole_cost(void **state _unused_)
{
    _cleanup_json_ json_t *action = drain("'full_copy_reason':'it is paused'," KEPT_ON("b"));
    assert_string_equal(json_string_value(file_member(action, "full_copy_reason")), "it is paused");
    assert_null(file_member(action, "unchanged_mib"));
    assert_in_range(estimate(action, "mib"), 100000, 100200);
}

static int64_t predict_preparation_s(const char *to, uint32_t mib_s)
{
    _cleanup_(model_freep) struct model *m = make_model("'by_difference':true," KEPT_ON("b"));
    struct planner_action a = {.type = PLAN_PREPARE_COPY,
                               .from = model_find_host(m, "a"),
                               .to = model_find_host(m, to),
                               .how.bandwidth_mib_s = mib_s};
    predict_preparation(m, &a);
    return a.estimate.ms / 1000;
}

static void a_preparation_takes_as_long_as_its_slowest_part(void **state _unused_)
{
    assert_int_equal(predict_preparation_s("b", 25), 4000);      /* the limit */
    assert_int_equal(predict_preparation_s("b", 1000), 200);     /* the disk */
    assert_in_range(predict_preparation_s("c", 1000), 900, 960); /* the link */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_host_with_a_copy_is_preferred),
        cmocka_unit_test(a_move_back_costs_one_reading_of_the_disk),
        cmocka_unit_test(a_full_copy_has_its_reason_and_its_whole_cost),
        cmocka_unit_test(a_preparation_takes_as_long_as_its_slowest_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
