/* What the planner holds against a move is among the doctor's findings: room now, room for a copied
 * disk, rules, orders. */
#include "tests/lib/test.h"

#include "agent/ctl/inspect/doctor_planner.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/model.h"
#include "planner/core/obstacles.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "tests/unit/agent/ctl/local_preview.h"

#define VM1 "00000000-0000-4000-8000-000000000001" /* of 4096 MiB, on hv1 */

static json_t *snapshot(void)
{
    json_t *doc = json_load_file(SKEIN_SOURCE_DIR "/tests/lua/snapshots/drain.json", 0, NULL);
    assert_non_null(doc);
    return doc;
}

/* The first object of that name in the list. */
static json_t *named(json_t *doc, const char *list, const char *name)
{
    size_t i;
    json_t *o;
    json_array_foreach(json_object_get(doc, list), i, o)
    {
        if (strcmp(text_or(o, "name", ""), name) == 0)
            return o;
    }
    fail_msg("the snapshot has no %s", name);
    return NULL;
}

/* Adds what the leader would answer for this snapshot. A user's request ignores a back-off. */
static int add_planners(const json_t *doc, const char *to, json_t *findings, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    _cleanup_json_ json_t *preview = NULL, *asked = json_deep_copy(doc);
    assert_ok(model_parse(text, strlen(text), &m, err), err);
    if (model_find_host(m, to) == MODEL_NONE)
        return 0;
    json_t *rules = json_object_get(asked, "rules");
    for (size_t i = json_array_size(rules); i-- > 0;)
        if (starts_with(text_of(json_array_get(rules, i), "name"), MODEL_BACK_OFF))
            json_array_remove(rules, i);
    json_t *request = json_pack("{s:s, s:[{s:s, s:s}], s:b}", "kind", "moves", "moves", "vm", VM1,
                                "to", to, "copy_storage", true);
    _cleanup_json_ json_t *obstacles =
        obstacles_list(m, model_find_vm(m, VM1), model_find_host(m, to));
    int rc = preview_locally(asked, request, &preview, err);
    doctor_merge_findings(findings, json_object_get(preview, "refused"), obstacles);
    return rc;
}

/* The one code that is found on the way from hv1 to that host; "" for none. */
static void check(const json_t *doc, const char *to, const char *code)
{
    struct err err = {0};
    _cleanup_json_ json_t *findings = json_array();
    assert_ok(add_planners(doc, to, findings, &err), &err);
    assert_int_equal(json_array_size(findings), code[0] != '\0');
    const json_t *found = json_array_get(findings, 0);
    assert_string_equal(text_or(found, "code", ""), code);
    assert_true(found == NULL || (strlen(text_or(found, "evidence", "")) > 10 &&
                                  strlen(text_or(found, "remedy", "")) > 5));
    /* once is enough */
    assert_ok(add_planners(doc, to, findings, &err), &err);
    assert_int_equal(json_array_size(findings), code[0] != '\0');
}

static void room_is_asked_for(void **state)
{
    (void)state;
    _cleanup_json_ json_t *doc = snapshot();
    check(doc, "hv3", "");
    check(doc, "nowhere", "");
    json_object_set_new(json_object_get(named(doc, "hosts", "hv3"), "memory"), "reserved_mib",
                        json_integer(65000));
    check(doc, "hv3", "MEMORY");
    json_object_set_new(json_object_get(named(doc, "hosts", "hv4"), "cpu"), "cores",
                        json_integer(9));
    check(doc, "hv4", "VCPUS");
}

static void a_copied_disk_wants_room(void **state)
{
    (void)state;
    _cleanup_json_ json_t *doc = snapshot();
    json_t *vm = named(doc, "vms", "vm01");
    json_object_set_new(vm, "storage", json_pack("[s]", "own"));
    json_object_set_new(vm, "local_disk_mib", json_integer(20000));
    static const char *const hosts[] = {"hv1", "hv3", "hv4"};
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++)
        json_array_append_new(json_object_get(named(doc, "hosts", hosts[i]), "storage"),
                              json_pack("{s:s, s:b, s:i, s:i}", "name", "own", "shared", 0,
                                        "free_mib", i == 1 ? 10000 : 30000, "total_mib", 50000));
    check(doc, "hv3", "STORAGE_SPACE");
    check(doc, "hv4", "");
}

static void orders_and_rules_are_told(void **state)
{
    (void)state;
    _cleanup_json_ json_t *doc = snapshot();
    check(doc, "hv2", "HOST_STATE"); /* is being drained */
    json_array_append_new(json_object_get(doc, "rules"),
                          json_pack("{s:s, s:s, s:[s, s]}", "name", "apart", "type",
                                    "anti-affinity", "vms", "vm01", "vm05"));
    check(doc, "hv3", "RULE_ANTI_AFFINITY");
}

/* Policies wait for it, a person's request does not. */
static void a_rest_after_failures_is_advice(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_json_ json_t *doc = snapshot(), *findings = json_array();
    json_array_append_new(json_object_get(doc, "rules"),
                          json_pack("{s:s, s:s, s:s, s:[s]}", "name",
                                    MODEL_BACK_OFF
                                    "vm01 rests until 2026-12-22T17:11:36Z, after 1 failed move",
                                    "type", "keep", "enforcement", "must", "vms", VM1));
    assert_ok(add_planners(doc, "hv3", findings, &err), &err);
    assert_int_equal(json_array_size(findings), 1);
    const json_t *found = json_array_get(findings, 0);
    assert_string_equal(text_or(found, "code", ""), "BACK_OFF");
    assert_string_equal(text_or(found, "evidence", ""),
                        "vm01 rests until 2026-12-22T17:11:36Z, after 1 failed move");
    assert_true(json_is_true(json_object_get(found, "advice")));
}

/* What both hypervisors tell better is left to them. */
static void what_the_other_host_lacks_is_told(void **state)
{
    (void)state;
    _cleanup_json_ json_t *doc = snapshot();
    json_object_set_new(named(doc, "vms", "vm01"), "machine", json_string("pc-q35-9.9"));
    check(doc, "hv3", "MACHINE");
}

static size_t count(const json_t *findings, const char *code)
{
    size_t i, n = 0;
    const json_t *f;
    json_array_foreach(findings, i, f)
    {
        n += strcmp(text_or(f, "code", ""), code) == 0;
    }
    return n;
}

static void each_missing_network_is_told(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_json_ json_t *doc = snapshot(), *findings = json_array();
    json_object_set_new(named(doc, "vms", "vm01"), "networks", json_pack("[s, s]", "n1", "n2"));
    /* a piece of advice with the same code is no refusal */
    json_array_append_new(findings, json_pack("{s:s, s:b}", "code", "NETWORK", "advice", 1));
    assert_ok(add_planners(doc, "hv3", findings, &err), &err);
    assert_int_equal(count(findings, "NETWORK"), 3);
    assert_ok(add_planners(doc, "hv3", findings, &err), &err);
    assert_int_equal(count(findings, "NETWORK"), 3);
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(room_is_asked_for),
        cmocka_unit_test(a_copied_disk_wants_room),
        cmocka_unit_test(orders_and_rules_are_told),
        cmocka_unit_test(a_rest_after_failures_is_advice),
        cmocka_unit_test(what_the_other_host_lacks_is_told),
        cmocka_unit_test(each_missing_network_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
