/* A guest with its host's own CPU migrates only to the same CPU, and never to older software. */
#include "tests/lib/test.h"

#include "planner/core/constraints/fit.h"
#include "planner/core/planner.h"

#define HOST                                                                                       \
    "{'name':'%s','state':'up','memory':{'total_mib':8192},'qemu':'%s',"                           \
    "'cpu':{'cores':8,'model':'EPYC'%s},'offers':['microcode:%s','cpu-signature:%s']}"
#define VM                                                                                         \
    "{'name':'%s','host':'%s','state':'running','vcpus':1,'memory_mib':64,"                        \
    "'cpu_model':'host-passthrough','tags':{%s}}"
#define AES ",'features':['aes']"

struct host {
    const char *qemu, *features, *microcode, *signature;
};

static const struct host old = {"7.2.9", AES, "99", "23-1-2"};
static const struct host updated = {"7.2.10", ",'features':['aes','ibpb']", "100", "23-1-2"};

/* VM a runs on h0, and VM b on h2, which is not updated. */
static struct model *make_model(struct host from, struct host to, const char *tags)
{
    struct err err;
    struct model *m = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "{'schema':'skein.snapshot/1','hosts':[" HOST "," HOST "," HOST "],'vms':[" VM "," VM "]}",
        "h0", from.qemu, from.features, from.microcode, from.signature, "h1", to.qemu, to.features,
        to.microcode, to.signature, "h2", old.qemu, old.features, old.microcode, old.signature, "a",
        "h0", tags, "b", "h2", "");
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

/* With `words` NULL, the migration is possible. */
static void expect(struct host from, struct host to, const char *words)
{
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m = make_model(from, to, "");
    _cleanup_(model_freep) struct model *tagged = make_model(from, to, "'cpu.any-revision':'yes'");
    assert_int_equal(fit_compatible(m, 0, 1, false, &why), words != NULL ? FIT_CPU_MODEL : FIT_OK);
    assert_int_equal(fit_compatible(tagged, 0, 1, false, NULL), FIT_OK);
    if (words == NULL)
        return;
    assert_non_null(strstr(why.message, words));
    assert_non_null(strstr(why.relax, "skein vm tag a cpu.any-revision=yes"));
    m->vms[0].state = VM_STOPPED;
    assert_int_equal(fit_compatible(m, 0, 1, false, NULL), FIT_OK);
}

static void a_rolling_update_moves_it_forward(void **state _unused_)
{
    expect(old, old, NULL);
    expect(old, updated, NULL);
}

static void other_differences_are_refused(void **state _unused_)
{
    expect(old, (struct host){"7.2.9", AES, "98", "23-1-2"}, "older microcode");
    expect(old, (struct host){"7.2.8", AES, "99", "23-1-2"}, "an older QEMU");
    expect(old, (struct host){"7.2.9", AES, "99", "23-8-2"}, "stepping");
    expect(old, (struct host){"7.2.9", "", "100", "23-1-2"}, "cannot be compared");
}

/* The two VMs differ only in the microcode of their hosts. */
static void the_search_judges_each_source(void **state _unused_)
{
    struct err err;
    const int sources[] = {0, 2};
    _cleanup_(model_freep) struct model *m =
        make_model((struct host){"7.2.9", AES, "100", "23-1-2"}, old, "");
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const struct planner_problem p = {
        .model = m, .mode = PLANNER_DRAIN, .sources = sources, .n_sources = 2};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 1);
    assert_int_equal(r->actions[0].vm, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rolling_update_moves_it_forward),
        cmocka_unit_test(other_differences_are_refused),
        cmocka_unit_test(the_search_judges_each_source),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
