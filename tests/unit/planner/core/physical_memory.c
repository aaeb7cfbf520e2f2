/* Memory that must be physically free on a destination: for a guest under overcommit, and huge
 * pages on the NUMA nodes to which a guest is bound. */
#include "tests/lib/test.h"

#include "planner/core/planner.h"
#include "proto/base/util.h"

/* Can the VM "big" be drained from h1 to h2? "small" is like it, but uses little. */
static int count_moves(const char *host, const char *vm, const char *refusal)
{
    struct err err;
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(freep) char *text =
        xasprintf("{'schema':'skein.snapshot/1','hosts':["
                  "{'name':'h1','state':'draining','cpu':{'cores':8},'memory':{'total_mib':65536}},"
                  "{'name':'h2','state':'up','cpu':{'cores':8},%s}],'vms':["
                  "{'name':'a-small','host':'h1','state':'running','vcpus':1,'memory_mib':64,"
                  "'memory_used_mib':8},"
                  "{'name':'big','host':'h1','state':'running','vcpus':1,%s}]}",
                  host, vm);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    int source = model_find_host(m, "h1");
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_DRAIN,
                                      .sources = &source,
                                      .n_sources = 1,
                                      .n_plus = QUANTITY_UNKNOWN};
    assert_ok(planner_run(&p, &r, &err), &err);
    bool said = refusal == NULL;
    for (int i = 0; i < r->n_refusals && !said; i++)
        said = strstr(r->refusals[i].why.message, refusal) != NULL;
    assert_true(said);
    return r->n_actions;
}

static void expect(const char *host, const char *vm, const char *refusal)
{
    assert_int_equal(count_moves(host, vm, refusal), refusal == NULL ? 2 : 1);
}

#define OVERCOMMITS "'memory':{'total_mib':8192,'used_mib':6192,'overcommit':4}"

static void under_overcommit_the_used_memory_must_be_available(void **state _unused_)
{
    expect(OVERCOMMITS, "'memory_mib':16384,'memory_used_mib':1992", NULL);
    expect(OVERCOMMITS, "'memory_mib':16384,'memory_used_mib':1993",
           "of physical memory available");
    expect(OVERCOMMITS, "'memory_mib':16384,'memory_used_mib':2001",
           "big uses 2001 MiB of memory, but h2 has only 2000 MiB of physical memory available");
}

static void a_vm_counts_with_its_growth_and_its_qemu(void **state _unused_)
{
    expect(OVERCOMMITS, "'memory_mib':4096,'memory_used_mib':1000,'memory_growth_mib':900", NULL);
    expect(OVERCOMMITS, "'memory_mib':4096,'memory_used_mib':1000,'memory_growth_mib':961",
           "big would use 2001 MiB");
    expect(OVERCOMMITS, "'memory_mib':2048,'memory_used_mib':9,'memory_growth_mib':2048",
           "big would use 2088 MiB");
}

#define RESERVES "'memory':{'total_mib':2048,'used_mib':48,'reserved_mib':512,'overcommit':4}"

static void the_hosts_reserve_stays_free(void **state _unused_)
{
    expect(RESERVES, "'memory_mib':4096,'memory_used_mib':1528", NULL);
    expect(RESERVES, "'memory_mib':4096,'memory_used_mib':1537", "of physical memory available");
}

#define POOL "'memory':{'total_mib':8192},'hugepages':[{'size_kib':2048,'total':40,'free':40}]"
#define BY_NODE POOL ",'offers':['free-pages:2048 0 8','free-pages:2048 1 32']"
#define BOUND(mask) "'memory_mib':64,'hugepages_kib':2048,'needs':['node-pages:2048 " mask " 32']"

static void huge_pages_must_be_free_on_the_bound_nodes(void **state _unused_)
{
    expect(BY_NODE, BOUND("1"),
           "big needs 32 huge pages of 2048 KiB on NUMA node 0, but h2 has 8 free there");
    expect(BY_NODE, BOUND("2"), NULL);
    expect(BY_NODE, BOUND("3"), NULL);
    expect(POOL, BOUND("1"), NULL); /* an older agent */
}

#define SHARED(mib) "'memory_mib':" mib ",'memory_used_mib':9,'memory_growth_mib':" mib
#define TWO_SHARED(mib)                                                                            \
    SHARED(mib) "},{'name':'twin','host':'h1','state':'running','vcpus':1," SHARED(mib)

static void growth_adds_up_over_a_plan(void **state _unused_)
{
    /* Each VM takes its size and 40 MiB on arrival. With the small VM, 1992 MiB are left. */
    assert_int_equal(count_moves(OVERCOMMITS, TWO_SHARED("956"), NULL), 3);
    assert_int_equal(count_moves(OVERCOMMITS, TWO_SHARED("1024"), "would use 1064 MiB"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_adds_up_over_a_plan),
        cmocka_unit_test(under_overcommit_the_used_memory_must_be_available),
        cmocka_unit_test(a_vm_counts_with_its_growth_and_its_qemu),
        cmocka_unit_test(the_hosts_reserve_stays_free),
        cmocka_unit_test(huge_pages_must_be_free_on_the_bound_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
