/* Where interrupted VMs restart, and what a recovery plan may contain. */
#include "tests/lib/test.h"

#include "agent/core/inventory/restart_record.h"
#include "agent/core/restart/restart_plan.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/fleet_text.h"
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
    json_t *tag_rules, *unwakeable, *immobile, *verdicts;
    const char *running;   /* the VMs of the snapshot */
    const char *in_flight; /* their migrations, or NULL */
    struct restart_needs needs;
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
    *f = (struct fleet){.running = "", .immobile = json_object()};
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
    restart_needs_done(&f->needs);
    json_decref(f->unwakeable);
    json_decref(f->immobile);
    json_decref(f->tag_rules);
    json_decref(f->verdicts);
    free(f->snapshot);
}

static void check(struct fleet *f)
{
    restart_plan_check(f->snapshot, strlen(f->snapshot), f->digest, f->vms, VMS);
}

static void place(struct fleet *f, const char *hosts, const char *rules)
{
    uint8_t hash[HASH_SIZE];
    struct buf text = {0};
    struct err err = {0};
    _cleanup_(freep) char *doc =
        xasprintf("{\"schema\": \"skein.snapshot/1\", \"hosts\": [%s], \"vms\": [%s], \"rules\": "
                  "[%s], \"in_flight\": [%s], \"limits\": {\"n_plus\": 1}, \"taken_at\": "
                  "\"2026-12-01T00:00:00Z\"}",
                  hosts, f->running, rules, or_empty(f->in_flight));
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(doc);
    restart_plan_prepare(fleet, NULL, f->vms, VMS);
    assert_ok(fleet_write_text(fleet, NULL, &text, &err), &err);
    hash_domain("skein.snapshot/1", text.data, text.len, hash);
    f->snapshot = buf_take(&text);
    hash_hex(hash, f->digest);
    const struct restart_terms terms = {f->tag_rules, f->unwakeable, f->immobile, f->verdicts};
    assert_ok(restart_plan_place(fleet, f->digest, f->vms, VMS, &terms, &f->needs, &err), &err);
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
    assert_int_equal(json_array_size(f.needs.wake), 1);
    assert_string_equal(json_string_value(json_array_get(f.needs.wake, 0)), "hv2");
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
    assert_int_equal(json_array_size(f.needs.wake), 0);
}

static void a_migrating_vm_counts_for_rules_on_both_hosts(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    f.running = "{\"name\": \"twin\", \"host\": \"hv1\", \"state\": \"running\", \"vcpus\": 1, "
                "\"memory_mib\": 100}";
    f.in_flight = "{\"vm\": \"twin\", \"from\": \"hv1\", \"to\": \"hv2\"}";
    place(&f, HOST("hv1", "up") "," HOST("hv2", "up"),
          "{\"name\": \"apart\", \"type\": \"anti-affinity\", \"must\": true, \"vms\": [\"twin\", "
          "\"high\"]}");
    assert_non_null(f.vms[0].host);
    assert_non_null(f.vms[2].host);
    assert_null(f.vms[1].host);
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

static void a_host_that_is_given_up_is_not_woken_again(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    f.unwakeable = json_pack("{s:b}", "hv2", true);
    place(&f, HOST("hv1", "up") "," HOST("hv2", "standby") "," HOST("hv3", "standby"), "");
    assert_int_equal(json_array_size(f.needs.wake), 1);
    assert_string_equal(json_string_value(json_array_get(f.needs.wake, 0)), "hv3");
    assert_string_equal(f.vms[0].why.msg, "host hv3 is being woken for the VM");
}

static void a_host_that_cannot_be_woken_is_left_out(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    place(&f,
          HOST("hv1", "up") "," IN_SITE(
              "hv2", "standby", "\"power\": {\"can_wake\": false}") "," HOST("hv3", "standby"),
          "");
    assert_int_equal(json_array_size(f.needs.wake), 1);
    assert_string_equal(json_string_value(json_array_get(f.needs.wake, 0)), "hv3");
}

static void failed_hosts_do_not_count_as_candidates(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    f.details[0].memory_mib = 20000;
    f.records[1].host = (char *)"hv8";
    place(&f, HOST("hv1", "up") "," HOST("hv2", "up") "," HOST("hv9", "offline"), "");
    assert_non_null(strstr(f.vms[0].why.msg, "none of 2 hosts"));
}

/* ---- priority decides who runs ---- */

#define TWO_HOSTS HOST("hv1", "up") "," HOST("hv2", "up")
#define RUNNING_UUID(n) "00000000-0000-4000-8000-00000000010" n
#define RUNNING(n, host, mib, members)                                                             \
    "{\"name\": \"r" n "\", \"uuid\": \"" RUNNING_UUID(                                            \
        n) "\", \"host\": \"" host                                                                 \
           "\", \"state\": \"running\", \"vcpus\": 1, \"memory_mib\": " #mib members "}"

/* The VM "high" fits only if one running VM moves. "middle" would then not fit, but "low" does. */
static void fragment(struct fleet *f)
{
    fleet_init(f);
    f->running = RUNNING("1", "hv1", 4000, "") "," RUNNING("2", "hv2", 4000, "");
    f->details[0].memory_mib = 2000;
    f->details[1].memory_mib = 9000;
    f->details[2].memory_mib = 5000;
}

static const json_t *only_migration(const struct fleet *f)
{
    const json_t *steps = json_at(f->needs.room, "steps");
    const json_t *actions = json_at(json_array_get(steps, 0), "actions");
    assert_int_equal(json_array_size(steps), 1);
    assert_int_equal(json_array_size(actions), 1);
    return json_array_get(actions, 0);
}

static void running_vms_make_room_and_lesser_vms_do_not_take_it(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fragment(&f);
    place(&f, TWO_HOSTS, "");
    assert_string_equal(text_of(only_migration(&f), "type"), "migrate");
    assert_string_equal(text_of(f.needs.room, "class"), "make-room");
    assert_string_equal(text_of(f.needs.room, "reason"), "make room for the restart of high");
    assert_true(f.vms[1].awaits_room);
    assert_null(f.vms[2].host);
    assert_string_equal(f.vms[0].host, text_of(only_migration(&f), "to"));
}

static void refuse_host(struct fleet *f, const char *uuid, const char *host)
{
    if (f->verdicts == NULL)
        f->verdicts = json_object();
    json_object_set_new(f->verdicts, uuid,
                        json_pack("{s:{s:s}}", "unwanted", host, "policy p (no)"));
}

static void making_room_obeys_the_hooks_or_names_them(void **state _unused_)
{
    static const char *const uuids[] = {RUNNING_UUID("1"), RUNNING_UUID("2")};
    static const char *const other_hosts[] = {"hv2", "hv1"};
    _cleanup_(fleet_done) struct fleet both;
    fragment(&both);
    for (int i = 0; i < 2; i++) {
        _cleanup_(fleet_done) struct fleet wanted, refused;
        fragment(&wanted);
        fragment(&refused);
        wanted.verdicts = json_pack("{s:{s:s}}", uuids[i], "wanted", other_hosts[i]);
        refuse_host(&refused, uuids[i], other_hosts[i]);
        refuse_host(&both, uuids[i], other_hosts[i]);
        place(&wanted, TWO_HOSTS, "");
        place(&refused, TWO_HOSTS, "");
        assert_string_equal(text_of(only_migration(&wanted), "uuid"), uuids[i]);
        assert_null(strstr(text_of(only_migration(&wanted), "reason"), RESTART_UNJUDGED));
        assert_string_equal(text_of(only_migration(&refused), "uuid"), uuids[1 - i]);
        assert_non_null(strstr(text_of(only_migration(&refused), "reason"), RESTART_UNJUDGED));
    }
    place(&both, TWO_HOSTS, "");
    assert_string_equal(text_of(json_array_get(json_at(both.needs.room, "cautions"), 0), "text"),
                        "this plan overrides policy p (no)");
}

static void the_hooks_choose_the_host_to_wake(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    for (int i = 0; i < VMS; i++)
        refuse_host(&f, f.records[i].uuid, "hv2");
    place(&f, HOST("hv1", "up") "," HOST("hv2", "standby") "," HOST("hv3", "standby"), "");
    assert_int_equal(json_array_size(f.needs.wake), 1);
    assert_true(json_list_contains(f.needs.wake, "hv3"));
}

static void a_vm_that_must_stay_is_not_migrated_to_make_room(void **state _unused_)
{
    static const char *const stays[] = {
        RUNNING("1", "hv1", 4000, ", \"hold_until\": \"2030-01-01T00:00:00Z\""),
        RUNNING("1", "hv1", 4000,
                ", \"local_disk_mib\": 10, \"tags\": {\"storage.local\": \"always\"}"),
        RUNNING("1", "hv1", 4000, ", \"manager\": \"Nova\"")};
    for (size_t i = 0; i < ARRAY_SIZE(stays); i++) {
        _cleanup_(fleet_done) struct fleet f, neither;
        _cleanup_(freep) char *vms = xasprintf("%s,%s", stays[i], RUNNING("2", "hv2", 4000, ""));
        fragment(&f);
        fragment(&neither);
        f.running = neither.running = vms;
        json_object_set_new(neither.immobile, RUNNING_UUID("2"), json_true());
        place(&f, TWO_HOSTS, "");
        place(&neither, TWO_HOSTS, "");
        assert_string_equal(text_of(only_migration(&f), "vm"), "r2");
        assert_null(neither.needs.room);
        assert_non_null(neither.vms[2].host);
    }
}

static void a_small_host_is_woken_for_the_vms_that_make_room(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fragment(&f);
    f.running = RUNNING("1", "hv1", 4000, "");
    f.vms[0].postponed = f.vms[2].postponed = true;
    place(&f,
          HOST("hv1", "up") ",{\"name\": \"hv2\", \"state\": \"standby\", \"cpu\": {\"cores\": 16},"
                            "\"memory\": {\"total_mib\": 5000, \"reserved_mib\": 0}}",
          "");
    assert_null(f.needs.room);
    assert_int_equal(json_array_size(f.needs.wake), 1);
}

/* After a power cut, hv1 and hv2 each take one VM back. "high" needs a host of its own. */
static void cut_power(struct fleet *f, uint64_t own_mib)
{
    fleet_init(f);
    f->records[0].host = (char *)"hv1";
    f->records[2].host = (char *)"hv2";
    f->vms[0].host = xstrdup("hv1");
    f->vms[2].host = xstrdup("hv2");
    f->details[0].memory_mib = f->details[2].memory_mib = own_mib;
    f->details[1].memory_mib = 9000;
}

static void a_vm_gives_its_own_host_to_a_more_important_vm(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet shares, yields, enough;
    cut_power(&shares, 4000);
    cut_power(&yields, 6000);
    cut_power(&enough, 1000);
    place(&shares, TWO_HOSTS, "");
    place(&yields, TWO_HOSTS, "");
    place(&enough, TWO_HOSTS, "");
    assert_null(shares.needs.room);
    assert_string_equal(shares.vms[0].host, shares.vms[2].host);
    assert_string_not_equal(shares.vms[1].host, shares.vms[2].host);
    assert_null(yields.vms[0].host);
    assert_string_equal(yields.vms[1].host, "hv1");
    assert_string_equal(yields.vms[2].host, "hv2");
    assert_string_equal(enough.vms[0].host, "hv1");
    assert_string_equal(enough.vms[2].host, "hv2");
}

static void a_vm_does_not_return_to_a_host_that_was_given_away(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    cut_power(&f, 6000);
    f.vms[1].host = xstrdup("hv1");
    f.vms[1].planned = f.vms[0].must_fit = f.vms[2].must_fit = true;
    place(&f, TWO_HOSTS, "");
    assert_null(f.vms[0].host);
    assert_string_equal(f.vms[2].host, "hv2");
}

static void a_vm_that_must_fit_still_prefers_its_own_host(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    for (int i = 0; i < VMS; i++) {
        f.records[i].host = (char *)"hv2";
        f.details[i].memory_mib = 3000;
        f.vms[i].host = xstrdup("hv2");
        f.vms[i].must_fit = true;
    }
    place(&f, TWO_HOSTS, "");
    for (int i = 0; i < VMS; i++)
        assert_string_equal(f.vms[i].host, "hv2");
}

static void a_vm_with_a_device_of_its_host_stays_there(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    Skein__Device device = SKEIN__DEVICE__INIT, *devices[] = {&device};
    device.type = (char *)"hostdev";
    device.has_migratable = 1;
    cut_power(&f, 4000);
    f.details[0].devices = devices;
    f.details[0].n_devices = 1;
    f.vms[0].must_fit = true;
    place(&f, TWO_HOSTS, "");
    assert_string_equal(f.vms[0].host, "hv1");
    assert_string_equal(f.vms[1].host, "hv2");
    assert_string_equal(f.vms[2].host, "hv1");
}

static void capacity_is_kept_for_an_important_vm_that_lacks_its_proof(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet fits, yields, enough;
    cut_power(&enough, 1000);
    cut_power(&fits, 4000);
    cut_power(&yields, 6000);
    fits.vms[1].expected = yields.vms[1].expected = enough.vms[1].expected = true;
    place(&enough, TWO_HOSTS, "");
    place(&fits, TWO_HOSTS, "");
    place(&yields, TWO_HOSTS, "");
    assert_string_equal(fits.vms[0].host, fits.vms[2].host); /* so the other host stays empty */
    assert_null(fits.needs.room);
    assert_string_equal(enough.vms[0].host, "hv1");
    assert_string_equal(enough.vms[2].host, "hv2");
    assert_null(yields.vms[0].host);
    assert_non_null(strstr(yields.vms[0].why.msg, "kept for VM high"));
    assert_null(yields.vms[1].host);
    assert_string_equal(yields.vms[2].host, "hv2");
}

/* The important VM fits only after a migration of the VM that is still starting. */
static void capacity_is_kept_while_a_vm_that_could_make_room_is_starting(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    f.running = "{\"name\": \"fixed\", \"uuid\": \"00000000-0000-4000-8000-000000000009\", "
                "\"host\": \"hv2\", \"state\": \"running\", \"vcpus\": 1, \"memory_mib\": 5000}";
    json_object_set_new(f.immobile, "00000000-0000-4000-8000-000000000009", json_true());
    f.details[0].memory_mib = 5000;
    f.details[1].memory_mib = 9000;
    f.vms[2].host = xstrdup("hv1");
    f.vms[2].planned = true;
    place(&f, TWO_HOSTS, "");
    assert_null(f.vms[0].host);
    assert_non_null(strstr(f.vms[0].why.msg, "kept for VM high"));
}

/* ---- the contents of plans ---- */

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

static void a_plan_that_makes_room_has_only_plain_migrations(void **state _unused_)
{
    static const char *const refused[] = {
        "{}", "{\"type\": \"shutdown\", \"from\": \"hv1\"}",
        "{\"type\": \"migrate\", \"from\": \"hv2\", \"parameters\": {\"mode\": \"offline\"}}",
        "{\"type\": \"migrate\", \"from\": \"hv2\", \"parameters\": {\"copy_storage\": \"all\"}}"};
    struct err err = {0};
    _cleanup_(plan_freep) struct plan *p = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
        assert_err(read_plan("make-room", json_loads(refused[i], 0, NULL), &p, &err), &err,
                   ERR_INVALID, "not allowed");
    assert_ok(
        read_plan("make-room", json_pack("{s:s, s:s}", "type", "migrate", "from", "hv2"), &p, &err),
        &err);
}

#define WITH_POOL(host, pool, mount)                                                               \
    IN_SITE(host, "up",                                                                            \
            "\"storage\": [{\"name\": \"" pool "\", \"shared\": true, \"mount\": \"" mount "\"}]")

static void a_new_leader_restarts_a_vm_from_its_record_alone(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    char *storage[] = {(char *)"vms", (char *)"isos"};
    Skein__Pool pool = SKEIN__POOL__INIT, *pools[] = {&pool};
    pool.name = storage[0];
    pool.mount = (char *)"nfs a:/vms on /srv";
    const Skein__HostCapability host = {.storage = pools, .n_storage = 1};
    f.details[0].storage = storage;
    f.details[0].n_storage = 1;
    Skein__VmDetail running = f.details[0];
    running.n_storage = 2; /* only the running VM has a medium */
    f.vms[0].definition = restart_record_new(&f.definitions[0], &running, &host);
    assert_true(f.vms[0].definition->needs_differ);
    place(&f,
          WITH_POOL("hv1", "vms", "nfs b:/other on /srv") "," WITH_POOL("hv2", "/srv",
                                                                        "nfs a:/vms on /srv"),
          "");
    assert_string_equal(f.vms[0].host, "hv2");
    skein__vm_definition__free_unpacked(f.vms[0].definition, NULL);
}

static void only_a_tag_lets_a_vm_restart_less_confined(void **state _unused_)
{
    _cleanup_(fleet_done) struct fleet f;
    fleet_init(&f);
    char *need = (char *)"confinement:security_driver seccomp_sandbox";
    Skein__Tag tag = SKEIN__TAG__INIT, *tags = &tag;
    tag.key = (char *)"ha.weaker-confinement";
    tag.value = (char *)"yes";
    for (int i = 1; i < VMS; i++) {
        f.details[i].needs = &need;
        f.details[i].n_needs = 1;
    }
    f.details[2].tags = &tags;
    f.details[2].n_tags = 1;
    place(&f, IN_SITE("hv1", "up", "\"offers\": [\"lacks:security_driver\"]"), "");
    assert_null(f.vms[1].host);
    assert_non_null(strstr(f.vms[1].why.msg, "less confined"));
    assert_string_equal(f.vms[2].host, "hv1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(important_vms_get_the_capacity_and_one_host_is_woken_for_the_rest),
        cmocka_unit_test(a_vm_that_is_starting_counts_for_rules_and_capacity),
        cmocka_unit_test(only_a_tag_lets_a_vm_restart_less_confined),
        cmocka_unit_test(a_migrating_vm_counts_for_rules_on_both_hosts),
        cmocka_unit_test(restarts_leave_their_site_only_for_its_failover_site),
        cmocka_unit_test(policies_steer_restarts_but_block_none),
        cmocka_unit_test(tag_rules_steer_restarts),
        cmocka_unit_test(tag_rules_block_no_restart),
        cmocka_unit_test(the_checker_holds_back_only_the_start_that_breaks_a_rule),
        cmocka_unit_test(a_host_that_cannot_be_woken_is_left_out),
        cmocka_unit_test(failed_hosts_do_not_count_as_candidates),
        cmocka_unit_test(a_host_that_is_given_up_is_not_woken_again),
        cmocka_unit_test(running_vms_make_room_and_lesser_vms_do_not_take_it),
        cmocka_unit_test(making_room_obeys_the_hooks_or_names_them),
        cmocka_unit_test(the_hooks_choose_the_host_to_wake),
        cmocka_unit_test(a_vm_that_must_stay_is_not_migrated_to_make_room),
        cmocka_unit_test(a_small_host_is_woken_for_the_vms_that_make_room),
        cmocka_unit_test(a_vm_gives_its_own_host_to_a_more_important_vm),
        cmocka_unit_test(a_vm_does_not_return_to_a_host_that_was_given_away),
        cmocka_unit_test(a_vm_with_a_device_of_its_host_stays_there),
        cmocka_unit_test(a_vm_that_must_fit_still_prefers_its_own_host),
        cmocka_unit_test(capacity_is_kept_while_a_vm_that_could_make_room_is_starting),
        cmocka_unit_test(capacity_is_kept_for_an_important_vm_that_lacks_its_proof),
        cmocka_unit_test(a_plan_that_makes_room_has_only_plain_migrations),
        cmocka_unit_test(a_recovery_plan_runs_without_votes),
        cmocka_unit_test(a_recovery_plan_only_restarts_recorded_vms),
        cmocka_unit_test(a_new_leader_restarts_a_vm_from_its_record_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
