/* A drain copies files only to hosts with the pool and the space, and the checker agrees. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "proto/canon.h"

#define DISK "{'disk':'vda','path':'/fast/db','mib':500,'deleted':true}"
#define SEED "{'disk':'hdd','path':'/fast/seed','mib':1,'read_only':true,'deleted':true}"
#define ON_SHARED "{'local_disk_mib':0,'needs':['file/cd@hdd:/fast/seed 9'],'files':[" SEED "]}"

static json_t *parse(const char *quoted)
{
    _cleanup_(freep) char *text = xstrdup(quoted);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_t *value = json_loads(text, 0, NULL);
    assert_non_null(value);
    return value;
}

static json_t *host(const char *name, const char *members)
{
    json_t *o = parse("{'state':'up','cpu':{'cores':8,'used_cores':0},'memory':{'total_mib':8192},"
                      "'qemu':'7.2.0','storage':[{'name':'big','shared':false,'free_mib':90000},"
                      "{'name':'fast','shared':false,'free_mib':1000}],'offers':['file:',"
                      "'accepts:files','directory:big /big','directory:fast /fast']}");
    json_object_set_new(o, "name", json_string(name));
    json_object_update_new(o, parse(members));
    return o;
}

/* Drains the host a, whose VM can go only to b. Returns the plan's body. */
static json_t *drain(const char *vm_members, const char *b_members, const char *storage_local)
{
    struct err err = {0};
    json_t *body = NULL;
    json_t *vm = parse("{'name':'db','host':'a','state':'running','vcpus':1,'memory_mib':64,"
                       "'cpu_used_cores':0,'local_disk_mib':500,'files':[" DISK "]}");
    json_object_update_new(vm, parse(vm_members));
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:s, s:[o, o], s:[o]}", "schema", "skein.snapshot/1", "taken_at",
                  "2026-11-23T12:00:00Z", "storage_local", storage_local, "hosts", host("a", "{}"),
                  host("b", b_members), "vms", vm);
    _cleanup_(freep) char *snapshot = json_dumps(doc, 0);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    assert_ok(model_parse(snapshot, strlen(snapshot), &m, &err), &err);
    const int source = model_find_host(m, "a");
    const struct planner_problem problem = {
        .model = m, .mode = PLANNER_DRAIN, .now = m->taken_at, .sources = &source, .n_sources = 1};
    assert_ok(planner_run(&problem, &r, &err), &err);
    assert_ok(plan_body_new(m, r, &(struct plan_origin){.class = "drain"}, &body, &err), &err);
    _cleanup_(freep) char *plan = json_dumps(body, 0);
    assert_ok(plan_check(snapshot, strlen(snapshot), plan, strlen(plan), NULL, &report, &err),
              &err);
    assert_true(report->ok);
    return body;
}

static json_t *action_of(const json_t *body)
{
    const json_t *step = json_array_get(json_object_get(body, "steps"), 0);
    return json_array_get(json_object_get(step, "actions"), 0);
}

static void only_a_host_that_can_take_the_files_is_chosen(void **state _unused_)
{
    static const struct {
        const char *vm, *host, *refusal; /* NULL: the VM moves */
    } cases[] = {
        {"{}", "{}", NULL},
        {"{}", "{'offers':['directory:big /big']}", "no active local pool"},
        {"{}", "{'offers':['directory:big /big','file:/fast/db 99']}", NULL}, /* a blank image */
        {"{}", "{'offers':['directory:big /fast']}", NULL},
        {"{'local_disk_mib':2000,'files':[{'path':'/fast/db','mib':2000}]}", "{}", "STORAGE_SPACE"},
        {"{'files':[{'path':'/fast/db','pool':'fast','mib':500}]}",
         "{'offers':['directory:fast /other']}", NULL},
        {"{'local_disk_mib':5500,'files':[" DISK ",{'path':'/big/db','mib':5000}]}", "{}", NULL},
        {"{'local_disk_mib':2500,'files':[{'path':'/big/db','mib':500},{'path':'/fast/"
         "db','mib':2000}]}",
         "{}", "STORAGE_SPACE"},
        {"{'files':[{'path':'/big/db','pool':'gone','mib':500}]}", "{}", "no active local pool"},
        {"{'files':[{'path':'/fast/db','needs_holes':true}]}", "{}", NULL},
        {"{'files':[{'path':'/fast/db','needs_holes':true}]}", "{'qemu':'10.0.2'}", "DISK_LOSS"},
        {"{'copy_refusals':['b DISK_EXISTS: it exists; remove it']}", "{}", "DISK_EXISTS"},
        {"{'copy_refusals':['bb DISK_EXISTS: it exists; remove it']}", "{}", NULL},
        {"{'copy_refusals':['* DISK_LOSS: it has snapshots']}", "{}", "DISK_LOSS"},
        {ON_SHARED, "{}", NULL},
        {ON_SHARED, "{'offers':['file:','directory:fast /fast']}", "MEDIUM"}, /* an older agent */
        {ON_SHARED, "{'offers':['file:','accepts:files']}", "MEDIUM"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *body = drain(cases[i].vm, cases[i].host, "drain");
        _cleanup_(freep) char *refused = json_dumps(json_object_get(body, "refused"), 0);
        if ((action_of(body) == NULL) != (cases[i].refusal != NULL) ||
            (cases[i].refusal != NULL && strstr(refused, cases[i].refusal) == NULL))
            fail_msg("case %zu: %s", i, refused);
    }
}

static void a_plan_lists_only_the_files_that_it_copies(void **state _unused_)
{
    _cleanup_json_ json_t *expected = parse("[" DISK "]");
    _cleanup_json_ json_t *disk = drain("{}", "{}", "drain");
    assert_true(json_equal(json_object_get(action_of(disk), "files"), expected));

    _cleanup_json_ json_t *equal =
        drain(ON_SHARED, "{'offers':['file:/fast/seed 9','accepts:files','directory:fast /fast']}",
              "drain");
    assert_non_null(action_of(equal));
    assert_null(json_object_get(action_of(equal), "files"));
    assert_null(json_object_get(json_object_get(action_of(equal), "parameters"), "copy_storage"));
}

static int64_t estimate_with_base_image(const char *destination)
{
    _cleanup_json_ json_t *body =
        drain("{'local_disk_mib':800,'needs':['file/cd@hdd:/fast/seed 9'],'files':[" DISK
              ",{'disk':'hdd','path':'/fast/seed','mib':300,'read_only':true}]}",
              destination, "drain");
    return number_at(action_of(body), "estimate.mib");
}

static void the_estimate_counts_only_the_listed_files(void **state _unused_)
{
    int64_t without = estimate_with_base_image(
        "{'offers':['file:/fast/seed 9','accepts:files','directory:fast /fast']}");
    assert_int_equal(estimate_with_base_image("{}"), without + 300);
}

static void a_file_that_was_just_deleted_is_sent_again(void **state _unused_)
{
    _cleanup_json_ json_t *body =
        drain(ON_SHARED,
              "{'offers':['file:/fast/seed 9','absent:/fast/seed','accepts:files',"
              "'directory:fast /fast']}",
              "drain");
    assert_int_equal(json_array_size(json_object_get(action_of(body), "files")), 1);
}

static void a_seed_image_obeys_the_storage_rule(void **state _unused_)
{
    _cleanup_json_ json_t *body = drain(ON_SHARED, "{}", "stay");
    _cleanup_(freep) char *refused = json_dumps(json_object_get(body, "refused"), 0);
    assert_null(action_of(body));
    assert_non_null(strstr(refused, "storage.local drain"));
    assert_non_null(strstr(refused, "virsh change-media db hdd --eject"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_host_that_can_take_the_files_is_chosen),
        cmocka_unit_test(a_plan_lists_only_the_files_that_it_copies),
        cmocka_unit_test(the_estimate_counts_only_the_listed_files),
        cmocka_unit_test(a_file_that_was_just_deleted_is_sent_again),
        cmocka_unit_test(a_seed_image_obeys_the_storage_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
