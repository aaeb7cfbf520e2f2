/* The CPU model with which VMs could migrate between all hosts. */
#include "tests/lib/test.h"

#include "planner/core/common_cpu.h"
#include "proto/canon.h"

#define OLD_MODELS "'Broadwell','Broadwell-noTSX-IBRS','Haswell-v4','Westmere','kvm64','qemu64'"

/* The VMs run on a Skylake host. The other host has the given CPU. */
static json_t *advice_for(const char *other_cpu)
{
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "{'schema':'skein.snapshot/1','hosts':["
        "{'name':'a','state':'up','cpu':{'model':'Skylake-Server','features':['aes','avx512f'],"
        "'usable_models':[" OLD_MODELS ",'Skylake-Server']}},"
        "{'name':'b','state':'up','cpu':{%s}},{'name':'witness','state':'up'}],'vms':["
        "{'name':'db','host':'a','state':'running','cpu_model':'host-passthrough'},"
        "{'name':'new','host':'a','state':'running','cpu_model':'Skylake-Server'},"
        "{'name':'off','host':'a','state':'stopped','cpu_model':'host-passthrough'},"
        "{'name':'web','host':'a','state':'running','cpu_model':'Westmere'}]}",
        other_cpu);
    for (char *c = strchr(text, '\''); c != NULL; c = strchr(c, '\''))
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return common_cpu_recommend_baseline_model(m);
}

static void names_the_newest_common_model_and_its_vms(void **state _unused_)
{
    _cleanup_json_ json_t *advice =
        advice_for("'model':'Broadwell','features':['aes'],'usable_models':[" OLD_MODELS "]");
    assert_non_null(advice);
    _cleanup_(freep) char *sentence = common_cpu_format_recommendation(advice);
    assert_string_equal(sentence,
                        "The best CPU model that all hosts support is Broadwell-noTSX-IBRS. To let "
                        "db, new migrate to every host, use this element in their definitions, "
                        "then stop and start the VMs: <cpu mode='custom' match='exact'><model "
                        "fallback='forbid'>Broadwell-noTSX-IBRS</model></cpu>");
}

static void another_vendor_leaves_an_old_model(void **state _unused_)
{
    _cleanup_json_ json_t *advice = advice_for(
        "'model':'EPYC','features':['aes'],'usable_models':['EPYC','Westmere','qemu64']");
    assert_string_equal(json_string_value(json_object_get(advice, "model")), "Westmere");
}

static void a_survey_without_lists_of_models_compares_generations(void **state _unused_)
{
    static const char text[] =
        "{\"schema\":\"skein.snapshot/1\",\"hosts\":["
        "{\"name\":\"a\",\"state\":\"up\",\"cpu\":{\"model\":\"Skylake-Server\"}},"
        "{\"name\":\"b\",\"state\":\"up\",\"cpu\":{\"model\":\"Broadwell\"}}],\"vms\":["
        "{\"name\":\"db\",\"host\":\"a\",\"state\":\"running\",\"cpu_model\":\"host-passthrough\"}]"
        "}";
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    _cleanup_json_ json_t *advice = common_cpu_recommend_baseline_model(m);
    assert_string_equal(json_string_value(json_object_get(advice, "model")), "Broadwell");
}

static void equal_hosts_need_no_advice(void **state _unused_)
{
    assert_null(advice_for("'model':'Skylake-Server','features':['aes','avx512f'],"
                           "'usable_models':[" OLD_MODELS ",'Skylake-Server']"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_the_newest_common_model_and_its_vms),
        cmocka_unit_test(another_vendor_leaves_an_old_model),
        cmocka_unit_test(a_survey_without_lists_of_models_compares_generations),
        cmocka_unit_test(equal_hosts_need_no_advice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
