/* QEMU 10.1 and later give older machine types CPU features that an AMD host no longer lists. */
#include "planner/core/constraints/processor.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

static enum fit_code check(const char *cpu, const char *qemu, const char *machine,
                           const char *feature)
{
    struct err err;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text =
        xasprintf("{'schema':'skein.snapshot/1','hosts':["
                  "{'name':'old','qemu':'10.0.3','cpu':{'model':'%s','features':['avx2','%s']}},"
                  "{'name':'new','qemu':'%s','cpu':{'model':'%s','features':['avx2']}}],'vms':["
                  "{'name':'a','host':'old','state':'running','cpu_model':'host-passthrough',"
                  "'machine':'%s'}]}",
                  cpu, feature, qemu, cpu, machine);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return processor_check(m, &m->vms[0], &m->hosts[model_find_host(m, "new")],
                           &m->hosts[m->vms[0].host], NULL);
}

static void only_emulated_features_of_old_machine_types_count(void **state _unused_)
{
    assert_int_equal(check("EPYC-Genoa", "10.1.0", "pc-q35-10.0", "mds-no"), FIT_OK);
    assert_int_equal(check("EPYC-Rome", "10.2.2", "pc-q35-rhel9.4.0", "rdctl-no"), FIT_OK);
    assert_int_equal(check("EPYC-Genoa", "10.1.0", "pc-q35-10.1", "mds-no"), FIT_CPU_FEATURE);
    assert_int_equal(check("EPYC-Genoa", "10.0.3", "pc-q35-10.0", "mds-no"), FIT_CPU_FEATURE);
    assert_int_equal(check("EPYC-Genoa", "10.1.0", "pc-q35-10.0", "avx512f"), FIT_CPU_FEATURE);
    assert_int_equal(check("Broadwell", "10.1.0", "pc-q35-10.0", "mds-no"), FIT_CPU_FEATURE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_emulated_features_of_old_machine_types_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
