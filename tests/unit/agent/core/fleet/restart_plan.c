/* Where interrupted VMs restart, and what a recovery plan may contain. */
#include "tests/lib/test.h"

#include "agent/core/fleet/restart_plan.h"
#include "proto/canon.h"
#include "tests/lib/plans.h"

#define VMS 3

/* Each host has memory for two VMs. The leader knows nothing about hv9, which has failed. */
#define HOST(name, state)                                                                          \
    "{\"name\": \"" name "\", \"state\": \"" state "\", \"cpu\": {\"cores\": 16},"                 \
    "\"memory\": {\"total_mib\": 10000, \"reserved_mib\": 0}}"

struct fleet {
    Skein__VmRecord records[VMS];
    Skein__VmDetail details[VMS];
    Skein__VmDefinition definitions[VMS];
    struct restart_vm vms[VMS];
    json_t *wake, *tag_rules;
    char *snapshot, digest[HASH_HEX_SIZE];
};

/* The priorities are 10, 90 and 50. */
static void fleet_init(struct fleet *f)
{
    static const char *const names[] = {"low", "high", "middle"};
    static const char *const uuids[] = {"00000000-0000-4000-8000-000000000001",
                                        "00000000-0000-4000-8000-000000000002",
                                        "00000000-0000-4000-8000-000000000003"};
    static const uint32_t priorities[] = {10, 90, 50};
    f->wake = json_array();
    f->tag_rules = NULL;
    f->snapshot = NULL;
    for (int i = 0; i < VMS; i++) {
        skein__vm_record__init(&f->records[i]);
        skein__vm_detail__init(&f->details[i]);
        skein__vm_definition__init(&f->definitions[i]);
        f->records[i].name = (char *)names[i];
        f->records[i].uuid = (char *)uuids[i];
        f->records[i].host = (char *)"hv9";
        f->details[i].has_priority = 1;
        f->details[i].priority = priorities[i];
        f->details[i].vcpus = 2;
        f->details[i].memory_mib = 4000;
        f->definitions[i].vm = &f->details[i];
        f->vms[i] = (struct restart_vm){.record = &f->records[i], .definition = &f->definitions[i]};
    }
}

static void fleet_done(struct fleet *f)
{
    for (int i = 0; i < VMS; i++) {
        free(f->vms[i].host);
        json_decref(f->vms[i].excluded);
    }
    json_decref(f->wake);
    json_decref(f->tag_rules);
    free(f->snapshot);
}

static void check(struct fleet *f)
{
    restart_plan_check(f->snapshot, strlen(f->snapshot), f->digest, f->vms, VMS);
}

static void place(struct fleet *f, const char *hosts, const char *rules)
{
    static const char *const sets[] = {"hosts", "vms", "rules", NULL};
    uint8_t hash[HASH_SIZE];
    size_t len;
    struct err err = {0};
    _cleanup_(freep) char *doc =
        xasprintf("{\"schema\": \"skein.snapshot/1\", \"hosts\": [%s], \"vms\": [], \"rules\": "
                  "[%s], \"limits\": {\"n_plus\": 1}}",
                  hosts, rules);
    _cleanup_json_ json_t *snapshot = json_loads(doc, 0, NULL);
    restart_plan_prepare(snapshot, f->vms, VMS);
    assert_ok(canon_dump_sets(snapshot, sets, &f->snapshot, &len, &err), &err);
    hash_domain("skein.snapshot/1", f->snapshot, len, hash);
    hash_hex(hash, f->digest);
    assert_ok(restart_plan_place(f->snapshot, len, f->vms, VMS, f->tag_rules, NULL, f->wake, &err),
              &err);
    check(f);
}

static void important_vms_get_the_capacity_and_one_host_is_woken_for_the_rest(void **state)
{
    (void)state;
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    place(&f, HOST("hv1", "up") "," HOST("hv2", "standby") "," HOST("hv3", "standby"), "");
    assert_null(f.vms[0].host);
    assert_int_equal(f.vms[0].why.code, ERR_CAPACITY);
    assert_string_equal(f.vms[1].host, "hv1");
    assert_string_equal(f.vms[2].host, "hv1");
    assert_int_equal(json_array_size(f.wake), 1);
    assert_string_equal(json_string_value(json_array_get(f.wake, 0)), "hv2");
}

static void a_vm_that_is_starting_counts_for_rules_and_capacity(void **state)
{
    (void)state;
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    f.vms[0].host = xstrdup("hv1");
    f.vms[2].excluded = json_pack("{s:s}", "hv2", "the last start failed");
    place(&f, HOST("hv1", "up") "," HOST("hv2", "up") "," HOST("hv3", "standby"),
          "{\"name\": \"apart\", \"type\": \"anti-affinity\", \"must\": true, \"vms\": [\"low\", "
          "\"high\"]}");
    assert_string_equal(f.vms[1].host, "hv2");
    assert_string_equal(f.vms[2].host, "hv1");
    assert_int_equal(json_array_size(f.wake), 0);
}

#define IN_SITE(name, state, members)                                                              \
    "{\"name\": \"" name "\", \"state\": \"" state "\", \"cpu\": {\"cores\": 16},"                 \
    "\"memory\": {\"total_mib\": 10000}, " members "}"
#define SURVIVORS                                                                                  \
    IN_SITE("hv1", "up", "\"site\": \"a\"") "," IN_SITE("hv2", "up", "\"site\": \"b\"")

static void restarts_leave_their_site_only_for_its_failover_site(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f, with_failover;
    fleet_init(&f);
    fleet_init(&with_failover);
    place(&f, SURVIVORS "," IN_SITE("hv9", "offline", "\"site\": \"a\""), "");
    assert_null(f.vms[0].host);
    assert_string_equal(f.vms[1].host, "hv1");
    assert_string_equal(f.vms[2].host, "hv1");
    place(&with_failover,
          SURVIVORS "," IN_SITE("hv9", "offline", "\"site\": \"a\", \"failover_site\": \"b\""), "");
    for (int i = 0; i < VMS; i++)
        assert_non_null(with_failover.vms[i].host);
}

static void policies_steer_restarts_but_block_none(void **state)
{
    (void)state;
    _cleanup_(fleet_done) struct fleet f;
    _cleanup_json_ json_t *one = json_pack("{s:s}", "hv1", "no");
    _cleanup_json_ json_t *both = json_pack("{s:s, s:s}", "hv1", "no", "hv2", "no");
    fleet_init(&f);
    f.vms[0].unwanted = f.vms[2].unwanted = one;
    f.vms[1].unwanted = both;
    place(&f, HOST("hv1", "up") "," HOST("hv2", "up"), "");
    assert_string_equal(f.vms[0].host, "hv2");
    assert_string_equal(f.vms[1].host, "hv1");
    assert_string_equal(f.vms[2].host, "hv2");
}

static void keep_apart(struct fleet *f, int a, int b)
{
    f->tag_rules =
        json_pack("[{s:s, s:b, s:i, s:[s, s, s, i]}]", "rule", "service=web", "apart", true,
                  "weight", 1000, "vms", f->records[a].uuid, f->records[b].uuid, "unknown", 7);
}

static void tag_rules_steer_restarts(void **state)
{
    (void)state;
    for (int a = 0; a < VMS; a++) {
        _cleanup_(fleet_done) struct fleet f;
        fleet_init(&f);
        keep_apart(&f, a, (a + 1) % VMS);
        place(&f, HOST("hv1", "up") "," HOST("hv2", "up"), "");
        assert_string_not_equal(f.vms[a].host, f.vms[(a + 1) % VMS].host);
    }
}

static void tag_rules_block_no_restart(void **state)
{
    (void)state;
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    keep_apart(&f, 1, 2);
    place(&f, HOST("hv1", "up"), "");
    assert_string_equal(f.vms[1].host, "hv1");
    assert_string_equal(f.vms[2].host, "hv1");
}

static void the_checker_holds_back_only_the_start_that_breaks_a_rule(void **state)
{
    (void)state;
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    place(&f, HOST("hv1", "up") "," HOST("hv2", "up") "," HOST("hv4", "up"),
          "{\"name\": \"avoid\", \"type\": \"not-on\", \"vms\": [\"low\", \"high\", \"middle\"], "
          "\"hosts\": [\"hv4\"]}");
    free(f.vms[1].host);
    f.vms[1].host = xstrdup("hv4");
    check(&f);
    assert_non_null(f.vms[0].host);
    assert_null(f.vms[1].host);
    assert_non_null(strstr(f.vms[1].why.msg, "rule avoid forbids the VM on hv4"));
    assert_non_null(f.vms[2].host);
}

/* Takes extra, whose members are added to a start action. */
static int read_plan(const char *class, json_t *extra, struct plan **ret, struct err *err)
{
    json_t *action = json_pack("{s:s, s:s, s:s, s:s, s:s}", "id", "s1-1", "type", "start", "vm",
                               "db1", "uuid", "00000000-0000-4000-8000-000000000001", "to", "hv1");
    json_object_update_new(action, extra);
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:o, s:[{s:[o]}]}", "class", class, "reason", "test",
                  "snapshot_digest", json_sprintf("%064d", 0), "steps", "actions", action);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    if (plan_body_parse((const uint8_t *)text, strlen(text), &body, err) < 0)
        return -(int)err->code;
    _cleanup_(skein_entry_freep) Skein__Entry *e = test_put(NOW, text, strlen(text), NULL, NULL);
    return plan_new(e->plan, ret, err);
}

/* A voter refuses a Raft snapshot with a plan that breaks the invariant. */
static void a_recovery_plan_runs_without_votes(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_(plan_freep) struct plan *p = NULL;
    assert_ok(read_plan("recovery", json_pack("{s:s}", "definition_digest", "ab"), &p, &err), &err);
    REQUIRE(p != NULL);
    p->state = SKEIN__PLAN_STATE__PLAN_ONGOING;
    assert_ok(plan_invariant(p, &err), &err);
}

static void a_recovery_plan_only_restarts_recorded_vms(void **state)
{
    (void)state;
    struct err err = {0};
    struct plan *p = NULL;
    json_t *const refused[] = {
        json_object(),
        json_pack("{s:s, s:s}", "definition_digest", "ab", "definition", "<domain/>"),
        json_pack("{s:s, s:s, s:s}", "definition_digest", "ab", "type", "migrate", "from", "hv2")};
    for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
        assert_err(read_plan("recovery", refused[i], &p, &err), &err, ERR_INVALID, "not allowed");
    assert_err(read_plan("user", json_pack("{s:s}", "definition_digest", "ab"), &p, &err), &err,
               ERR_INVALID, "not allowed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(important_vms_get_the_capacity_and_one_host_is_woken_for_the_rest),
        cmocka_unit_test(a_vm_that_is_starting_counts_for_rules_and_capacity),
        cmocka_unit_test(restarts_leave_their_site_only_for_its_failover_site),
        cmocka_unit_test(policies_steer_restarts_but_block_none),
        cmocka_unit_test(tag_rules_steer_restarts),
        cmocka_unit_test(tag_rules_block_no_restart),
        cmocka_unit_test(the_checker_holds_back_only_the_start_that_breaks_a_rule),
        cmocka_unit_test(a_recovery_plan_runs_without_votes),
        cmocka_unit_test(a_recovery_plan_only_restarts_recorded_vms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
