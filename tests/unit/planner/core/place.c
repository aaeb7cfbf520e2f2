/* Placement of new and existing VMs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "planner/core/place.h"
#include "proto/canon.h"

/* JSON is written with single quotes here. */
static json_t *json_of(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *quote = copy; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    json_t *value = json_loads(copy, 0, NULL);
    assert_non_null(value);
    return value;
}

#define HOST(name, more)                                                                           \
    "{'name':'" name "','state':'up','cpu':{'cores':16},'memory':{'total_mib':16000}" more "}"
#define VM(name, host, mib, more)                                                                  \
    "{'name':'" name "','host':'" host "','state':'running','vcpus':1,'cpu_used_cores':1,"         \
    "'memory_mib':" #mib more "}"
#define THREE_HOSTS "'hosts':[" HOST("a", "") "," HOST("b", "") "," HOST("c", "") "]"
#define DB ",'tags':{'role':'db'}"
#define SMALL "'vcpus':1,'memory_mib':1000"
#define RULE(type, more) "'rules':[{'name':'r','type':'" type "','select':{'role':'db'}" more "}]"

/* Compares "HOSTS; HOST=CODE ...", or the error's message. */
static void expect(const char *cluster, const char *request, const char *reserved, const char *want)
{
    _cleanup_(freep) char *whole = xasprintf("{'schema':'skein.snapshot/1',%s}", cluster);
    _cleanup_json_ json_t *snapshot = json_of(whole), *asked = json_of(request);
    _cleanup_json_ json_t *held = json_of(reserved != NULL ? reserved : "[]");
    _cleanup_(freep) char *text = json_dumps(snapshot, 0);
    _cleanup_(model_base_freep) struct model_base *base = NULL;
    _cleanup_(place_job_done) struct place_job job = {0};
    _cleanup_(buf_done) struct buf got = {0};
    struct err err;
    if (model_base_parse(text, strlen(text), &base, &err) < 0 ||
        place_job_init(base, asked, held, &job, &err) < 0) {
        assert_string_equal(err.msg, want);
        return;
    }
    _cleanup_json_ json_t *answer = place_run(&job, &(struct place_policies){0});
    const json_t *hosts = json_object_get(answer, "hosts");
    const json_t *rejected = json_object_get(answer, "rejected");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        buf_adds(&got, json_string_value(json_array_get(hosts, i)));
    buf_adds(&got, ";");
    for (size_t i = 0; i < json_array_size(rejected); i++)
        buf_addf(&got, " %s=%s",
                 json_string_value(json_object_get(json_array_get(rejected, i), "host")),
                 json_string_value(json_object_get(json_array_get(rejected, i), "code")));
    _cleanup_(freep) char *wake = json_dumps(json_object_get(answer, "wake"), JSON_COMPACT);
    for (char *quote = wake; quote != NULL && (quote = strchr(quote, '"')) != NULL;)
        *quote = '\'';
    if (wake != NULL)
        buf_addf(&got, " %s", wake);
    assert_string_equal(got.data, want);
}

static void test_a_refusal_names_the_hosts_to_wake(void **state)
{
    (void)state;
#define ASLEEP(name, mib, watts)                                                                   \
    "{'name':'" name "','state':'standby','cpu':{'cores':16},'memory':{'total_mib':" #mib "},"     \
    "'power':{'can_wake':true,'curve_watts':[" #watts                                              \
    ",500,500,500,500,500,500,500,500,500,500]}}"
#define REFUSED "; a=MEMORY b=HOST_STATE c=HOST_STATE d=HOST_STATE"
    const char *cluster = "'hosts':[" HOST("a", "") "," ASLEEP("b", 16000, 300) "," ASLEEP(
        "c", 16000,
        100) "," ASLEEP("d", 2000,
                        50) "],"
                            "'vms':[" VM("x", "a", 15000,
                                         "") ",{'name':'off','host':'b','state':'stopped'," SMALL
                                             "}]";
    expect(cluster, "{" SMALL "}", NULL, "a; b=HOST_STATE c=HOST_STATE d=HOST_STATE");
    expect(cluster, "{'vcpus':1,'memory_mib':9000}", NULL, REFUSED " {'hosts':['c'],'host':'c'}");
    expect(cluster, "{'vcpus':1,'memory_mib':9000,'count':2}", NULL,
           REFUSED " {'hosts':['b','c'],'host':'b'}");
    expect(cluster, "{'vcpus':1,'memory_mib':17000}", NULL, REFUSED);
    expect(cluster, "{'vm':'off','host':'a'}", NULL, "; a=SOURCE_STATE {'hosts':['b'],'host':'a'}");
    expect(cluster, "{'vm':'off','host':'b'}", NULL, "; b=HOST_STATE {'hosts':['b'],'host':'b'}");
#undef ASLEEP
#undef REFUSED
}

static void test_a_copied_definition_is_not_the_original(void **state)
{
    (void)state;
#define UUID ",'uuid':'00000000-0000-4000-8000-000000000001'"
    const char *cluster = THREE_HOSTS ",'vms':[" VM("web1", "b", 100, UUID) "]";
    expect(cluster, "{'name':'web1'," SMALL UUID "}", NULL, "b;");
    expect(cluster, "{'name':'web9'," SMALL UUID "}", NULL,
           "VM web1 already exists with the UUID of web9; remove <uuid> from a copied definition");
#undef UUID
}

static void test_rules_see_the_new_vm(void **state)
{
    (void)state;
    const char *apart = THREE_HOSTS ",'vms':[" VM("db1", "a", 100, DB) "," VM(
        "x", "b", 5000, "") "]," RULE("anti-affinity", "");
    expect(apart, "{'like':'db1'}", NULL, "c; a=RULE_ANTI_AFFINITY");
    expect(apart, "{'like':'db1','count':2}", NULL, "cb; a=RULE_ANTI_AFFINITY");
    expect(apart, "{'like':'db1','count':3}", NULL,
           "; a=RULE_ANTI_AFFINITY b=RULE_ANTI_AFFINITY c=RULE_ANTI_AFFINITY");
    expect(apart, "{'like':'db1','tags':{'role':'web'}}", NULL, "c;");
    expect(THREE_HOSTS ",'vms':[]," RULE("run-on", ",'hosts':['b']"), "{" SMALL DB "}", NULL,
           "b; a=RULE_RUN_ON c=RULE_RUN_ON");
    expect(THREE_HOSTS ",'vms':[" VM("db1", "a", 100, DB) "]," RULE("exclusive", ""), "{" SMALL "}",
           NULL, "b; a=RULE_EXCLUSIVE");
    expect(THREE_HOSTS ",'vms':[" VM("db1", "c", 100, "") "],'rules':[{'name':'r','type':"
                                                          "'depends-on','vms':['app','db1']}]",
           "{" SMALL ",'name':'app'}", NULL, "c; a=RULE_DEPENDS_ON b=RULE_DEPENDS_ON");
}

static void test_group_rules_see_the_new_vm(void **state)
{
    (void)state;
#define DB_AND_WEB                                                                                 \
    THREE_HOSTS                                                                                    \
    ",'vms':[" VM("db1", "a", 100, DB) "," VM("web1", "b", 100, ",'tags':{'role':'web'}") "],"
    const char *separate = DB_AND_WEB RULE("separate", ",'apart_from':{'role':'web'}");
    const char *each = DB_AND_WEB "'rules':[{'name':'r','type':'anti-affinity','each':'tag:role'}]";
    const char *without =
        DB_AND_WEB "'rules':[{'name':'r','type':'run-on','without_tags':['role'],'hosts':['b']}]";
    expect(separate, "{" SMALL DB "}", NULL, "c; b=RULE_SEPARATE");
    expect(separate, "{'like':'web1'}", NULL, "c; a=RULE_SEPARATE");
    expect(each, "{'like':'web1'}", NULL, "c; b=RULE_ANTI_AFFINITY");
    expect(each, "{" SMALL ",'tags':{'role':'new'},'count':4}", NULL,
           "; a=RULE_ANTI_AFFINITY b=RULE_ANTI_AFFINITY c=RULE_ANTI_AFFINITY");
    expect(without, "{" SMALL "}", NULL, "b; a=RULE_RUN_ON c=RULE_RUN_ON");
}

/* A spread rule holds with one member, so the second member must not join the first. */
static void test_spread_counts_the_new_vm(void **state)
{
    (void)state;
    const char *rule = "'hosts':[" HOST("a", "") "," HOST("b", "") "],'vms':[" VM(
        "db1", "a", 100, DB) "," VM("x", "b", 9000, "") "]," RULE("spread", ",'minimum':2");
    expect(rule, "{'like':'db1'}", NULL, "b; a=RULE_SPREAD");
    expect(THREE_HOSTS ",'vms':[]," RULE("spread", ",'minimum':3"), "{" SMALL DB ",'count':3}",
           NULL, "abc;");
}

static void test_group_is_placed_jointly(void **state)
{
    (void)state;
    expect("'hosts':[" HOST("a", "") ",{'name':'b','state':'up','cpu':{'cores':64},'memory':"
                                     "{'total_mib':5000}}],'vms':[" VM(
                                         "x", "a", 9000, "") "]," RULE("affinity", ""),
           "{'vcpus':4,'memory_mib':2000,'count':3" DB "}", NULL, "aaa; b=NO_HOST");
}

static void test_n_plus(void **state)
{
    (void)state;
    const char *cluster = "'hosts':[" HOST("a", "") "," HOST("b", "") "],'vms':[" VM(
        "x", "a", 10000, "") "],'limits':{'n_plus':1}";
    expect(cluster, "{'vcpus':1,'memory_mib':6000}", NULL, "b;");
    expect(cluster, "{'vcpus':1,'memory_mib':6001}", NULL, "; a=MEMORY b=N_PLUS");
    expect(cluster, "{'vcpus':1,'memory_mib':6001,'n_plus':0}", NULL, "b; a=MEMORY");
}

static void test_compatibility_and_temperature(void **state)
{
    (void)state;
    const char *cluster = "'vms':[],'hosts':[" HOST(
        "a",
        ",'networks':['br0'],'temperature':{'cpu_celsius':91,'cpu_"
        "max_celsius':90}") "," HOST("b",
                                     ",'networks':[],'storage':[]") "," HOST("c",
                                                                             ",'networks':['br0'],'"
                                                                             "storage':[{'name':"
                                                                             "'p','shared':true,'"
                                                                             "mount':'nfs s:/x on "
                                                                             "/srv'}]") "]";
    expect(cluster, "{" SMALL ",'networks':['br0']}", NULL, "c; a=NO_HEADROOM b=NETWORK");
    expect(cluster, "{" SMALL ",'disks':['/srv/d.img']}", NULL, "c; a=UNKNOWN_STORAGE b=STORAGE");
    expect(cluster, "{'vcpus':17,'memory_mib':1}", NULL, "; a=VCPUS b=VCPUS c=VCPUS");
}

static void test_reservations(void **state)
{
    (void)state;
    const char *cluster = THREE_HOSTS ",'vms':[]," RULE("anti-affinity", "");
    const char *held = "[{'host':'a','vm':{" SMALL DB "}},"
                       "{'host':'b','vm':{'name':'big','vcpus':1,'memory_mib':15500}}]";
    expect(cluster, "{" SMALL DB "}", held, "c; a=RULE_ANTI_AFFINITY b=MEMORY");
    expect(cluster, "{'name':'big','vcpus':1,'memory_mib':15500}", held, "b; a=MEMORY");
    expect(THREE_HOSTS
           ",'vms':[" VM("db1", "a", 100,
                         DB) "],'in_flight':[{'vm':'db1','to':'b'}]," RULE("anti-affinity", ""),
           "{'like':'db1'}", NULL, "c; a=RULE_ANTI_AFFINITY b=RULE_ANTI_AFFINITY");
}

static void test_reserved_migrations(void **state)
{
    (void)state;
#define TO_B(name) "[{'host':'b','vm':{'uuid':'" name "','host':'a'}}]"
    const char *large =
        THREE_HOSTS ",'vms':[" VM("x", "a", 9000, ",'uuid':'x'") "," VM("y", "c", 9000, "") "]";
    const char *apart = THREE_HOSTS
        ",'vms':[" VM("db1", "a", 100, DB ",'uuid':'db1'") "]," RULE("anti-affinity", "");
    const char *reserve = "'hosts':[" HOST("a", "") "," HOST("b", "") "],'vms':[" VM(
        "x", "a", 9000, ",'uuid':'x'") "],'limits':{'n_plus':1}";
    expect(large, "{'vm':'y'}", NULL, "b; a=MEMORY c=HOST_IS_SOURCE");
    expect(large, "{'vm':'y'}", TO_B("x"), "; a=MEMORY b=MEMORY c=HOST_IS_SOURCE");
    expect(large, "{'vm':'x'}", TO_B("x"), "b; a=HOST_IS_SOURCE c=MEMORY");
    expect(large, "{'vm':'y'}", TO_B("deleted"), "b; a=MEMORY c=HOST_IS_SOURCE");
    expect(apart, "{" SMALL "}", TO_B("db1"), "c;");
    expect(apart, "{'like':'db1'}", TO_B("db1"), "c; a=RULE_ANTI_AFFINITY b=RULE_ANTI_AFFINITY");
    expect(reserve, "{'vcpus':1,'memory_mib':7000}", TO_B("x"), "a;");
}

static void test_existing_vms(void **state)
{
    (void)state;
    const char *cluster = THREE_HOSTS ",'vms':[" VM("db1", "a", 100, "") "," VM(
        "x", "b", 100, "") ",{'name':'db2','host':'a','state':'stopped'," SMALL "}"
                           ",{'name':'local','host':'b','state':'stopped','local_disk_mib':9," SMALL
                           "}],"
                           "'rules':[{'name':'r','type':'anti-affinity','vms':['db1','db2']}]";
    expect(cluster, "{'vm':'db2'}", NULL, "c; a=RULE_ANTI_AFFINITY");
    expect(cluster, "{'vm':'local'}", NULL, "b; a=LOCAL_DISK c=LOCAL_DISK");
    expect(cluster, "{'vm':'db1'}", NULL, "c; a=HOST_IS_SOURCE");
    expect(cluster, "{" SMALL ",'name':'x'}", NULL, "b;");
    expect("'hosts':[{'name':'b','state':'offline'}],'vms':[" VM("x", "b", 100, "") "]",
           "{" SMALL ",'name':'x'}", NULL, ";");
    expect("'hosts':[{'name':'b','state':'standby','power':{'can_wake':true},"
           "'cpu':{'cores':16},'memory':{'total_mib':16000}}],"
           "'vms':[{'name':'x','host':'b','state':'stopped'}]",
           "{" SMALL ",'name':'x'}", NULL, "; {'hosts':['b'],'host':'b'}");
    expect(THREE_HOSTS ",'vms':[" VM("db1", "a", 5000, DB) "," VM("db2", "a", 5000, DB) "," VM(
               "x", "b", 100, "") "," VM("y", "c", 7000, "") "]," RULE("affinity", ""),
           "{'vm':'db1'}", NULL, "b; a=HOST_IS_SOURCE");
}

static void test_bad_requests(void **state)
{
    (void)state;
    const char *cluster = THREE_HOSTS ",'vms':[]";
    expect(cluster, "{'vcpus':1}", NULL,
           "the VM's size is not known; specify its vCPUs and its memory");
    expect(cluster, "{'vcpu':1}", NULL,
           "the placement request has an unknown field \"vcpu\"; try vcpus");
    expect(cluster, "{" SMALL ",'count':257}", NULL,
           "\"count\" must be a whole number from 1 to 256");
    expect(cluster, "{'like':'x'}", NULL, "the cluster has no VM \"x\"; try: skein vm list");
    expect("'hosts':[],'vms':[],'limits':{'n_plus':1}", "{" SMALL "}", NULL, ";");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_copied_definition_is_not_the_original),
        cmocka_unit_test(test_a_refusal_names_the_hosts_to_wake),
        cmocka_unit_test(test_rules_see_the_new_vm),
        cmocka_unit_test(test_group_rules_see_the_new_vm),
        cmocka_unit_test(test_spread_counts_the_new_vm),
        cmocka_unit_test(test_group_is_placed_jointly),
        cmocka_unit_test(test_n_plus),
        cmocka_unit_test(test_compatibility_and_temperature),
        cmocka_unit_test(test_reservations),
        cmocka_unit_test(test_reserved_migrations),
        cmocka_unit_test(test_existing_vms),
        cmocka_unit_test(test_bad_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
