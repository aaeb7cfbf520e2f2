/* One signature holds, releases or starts several VMs: all of them, or none. */
#include "tests/lib/cluster_version.h"
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/orders/admin_vms.h"
#include "agent/core/state/alarms.h"
#include "agent/core/state/revision.h"
#include "proto/json_write.h"

#define N_VMS 5

static json_t *name_vm(int vm)
{
    char uuid[UUID_SIZE];
    return json_pack("{s:o, s:s}", "vm", json_sprintf("vm%d", vm), "uuid", test_uuid(vm, uuid));
}

/* A command for the n VMs from `first` on. */
static json_t *command_for(const char *type, int first, int n)
{
    json_t *command = name_vm(first);
    json_put_string(command, "type", type);
    json_put_integer(command, "seconds", 3600);
    for (int vm = first + 1; vm < first + n; vm++)
        json_array_append_new(json_put_array(command, "with"), name_vm(vm));
    return command;
}

static int count_holds(const struct state *st, const char *person)
{
    Skein__Hold *const *holds;
    int found = 0;
    for (size_t i = 0, n = admin_holds(state_admin(st), &holds); i < n; i++)
        found += text_is(holds[i]->vote->person, person);
    return found;
}

static int count_releases(const struct fixture *f, const struct state *st)
{
    char uuid[UUID_SIZE];
    int found = 0;
    for (int vm = 0; vm < N_VMS; vm++)
        found += admin_find_last_hold_release(state_admin(st), test_uuid(vm, uuid), f->now) != NULL;
    return found;
}

static void a_refusal_at_any_vm_changes_no_vm(void **unused _unused_)
{
    for (int taken = 0; taken < N_VMS; taken++) {
        WITH_STATE;
        test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
        assert_ok(said(&f, "bert", TRUST_OPERATOR, command_for("hold", taken, 1)), &f.err);
        assert_err(said(&f, "olga", TRUST_OPERATOR, command_for("hold", 0, N_VMS)), &f.err,
                   ERR_EXISTS, "no VM was changed");
        assert_int_equal(count_holds(f.st, "olga"), 0);
        assert_err(said(&f, "olga", TRUST_OPERATOR, command_for("release-all", 0, N_VMS)), &f.err,
                   ERR_DENIED, "no VM was changed");
        assert_int_equal(count_releases(&f, f.st), 0);
        assert_int_equal(count_holds(f.st, "bert"), 1);

        assert_ok(said(&f, "bert", TRUST_OPERATOR, command_for("hold", 0, N_VMS)), &f.err);
        assert_int_equal(count_holds(f.st, "bert"), N_VMS);
        assert_ok(said(&f, "bert", TRUST_OPERATOR, command_for("release-all", 0, N_VMS)), &f.err);
        assert_int_equal(count_holds(f.st, "bert"), 0);
        assert_int_equal(count_releases(&f, f.st), N_VMS);
    }
}

static void a_change_of_any_vm_makes_the_command_stale(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    for (int changed = 0; changed < N_VMS; changed++) {
        json_t *mine = command_for("hold", 0, N_VMS);
        json_object_set_new(mine, "expected", revision_of_subject(f.st, mine, f.now));
        assert_ok(said(&f, "bert", TRUST_OPERATOR, command_for("hold", changed, 1)), &f.err);
        assert_int_equal(said(&f, "ada", TRUST_ADMIN, mine), -ERR_STALE);
    }
}

static void a_list_must_name_each_vm_once(void **unused _unused_)
{
    WITH_STATE;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    for (int twice = 0; twice < 2; twice++) {
        json_t *command = command_for("hold", 0, 2);
        json_array_append_new(json_at(command, "with"), name_vm(twice));
        assert_err(said(&f, "olga", TRUST_OPERATOR, command), &f.err, ERR_INVALID, "named twice");
    }
    json_t *command = command_for("hold", 0, 2);
    json_put_string(json_array_get(json_at(command, "with"), 0), "type", "except");
    assert_int_equal(said(&f, "ada", TRUST_ADMIN, command), -ERR_UNSUPPORTED);
    assert_int_equal(said(&f, "olga", TRUST_OPERATOR, command_for("hold", 0, ADMIN_WITH_MAX + 2)),
                     -ERR_INVALID);
}

static void a_host_without_a_vote_learns_only_the_signed_vms(void **unused _unused_)
{
    WITH_STATE;
    char uuid[UUID_SIZE];
    size_t len;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, command_for("release-all", 0, N_VMS)), &f.err);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, command_for("hold", 0, ADMIN_WITH_MAX + 1)), &f.err);
    Skein__Bulletin *b = admin_bulletin(admin(&f), "hv4", f.index);
    free(codec_pack(&b->base, &len));
    assert_true(len < 4 * COMMAND_ENVELOPE_MAX);

    _cleanup_(state_freep) struct state *other = state_new(&conf);
    state_learn(other, b, f.now);
    assert_int_equal(count_holds(other, "olga"), ADMIN_WITH_MAX + 1);
    assert_int_equal(count_releases(&f, other), N_VMS);
    replace_copy(&b->holds[1]->uuid, test_uuid(500, uuid));
    state_learn(other, b, f.now);
    assert_null(admin_hold(state_admin(other), uuid, f.now));
    skein__bulletin__free_unpacked(b, NULL);
}

static json_t *start_of(const char *uuid, const char *host)
{
    return json_pack("{s:s, s:b, s:[{s:s, s:s}]}", "type", "spread", "start", true, "moves", "uuid",
                     uuid, "to", host);
}

static void a_start_covers_only_what_it_names(void **unused _unused_)
{
    char uuid[UUID_SIZE];
    _cleanup_(freep) char *text =
        test_envelope("olga", TRUST_OPERATOR, 1, NOW + MINUTE, start_of(test_uuid(1, uuid), "hv2"));
    const ProtobufCBinaryData envelope = {strlen(text), (uint8_t *)text};

    struct {
        bool is_covered;
        struct plan_move move;
    } cases[] = {
        {true, {.type = PLAN_START, .to = "hv2"}},
        {true, {.type = PLAN_MIGRATE, .to = "hv2", .how.mode = MIGRATE_OFFLINE}},
        {true, {.type = PLAN_WAKE, .to = "hv3"}},
        {false, {.type = PLAN_START, .to = "hv3"}},
        {false, {.type = PLAN_START, .to = "hv2", .definition = "<domain/>"}},
        {false, {.type = PLAN_MIGRATE, .to = "hv2"}},
        {false, {.type = PLAN_SHUTDOWN, .to = "hv2"}},
        {false,
         {.type = PLAN_MIGRATE,
          .to = "hv2",
          .how = {.mode = MIGRATE_OFFLINE, .storage = MIGRATE_STORAGE_ALL}}},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        cases[i].move.uuid = uuid;
        const struct plan_body body = {.moves = &cases[i].move, .n_moves = 1};
        int rc = gate_request_names_moves(&test_trust, "cluster", GATE_SPREAD, &body, &envelope, 1,
                                          NOW, &(struct err){0});
        assert_int_equal(rc == 0, cases[i].is_covered);
    }
}

static json_t *acknowledgement_of(int first, int n)
{
    json_t *command =
        json_pack("{s:s, s:s, s:o, s:i}", "type", "alarm-acknowledge", "code", "SKEIN_HOST_SILENT",
                  "about", json_sprintf("hv%d", first), "seconds", 3600);
    for (int host = first + 1; host < first + n; host++)
        json_array_append_new(json_put_array(command, "with"),
                              json_pack("{s:s, s:o}", "code", "SKEIN_HOST_SILENT", "about",
                                        json_sprintf("hv%d", host)));
    return command;
}

static void alarms_beyond_the_limit_acknowledge_none(void **unused _unused_)
{
    WITH_STATE;
    Skein__Acknowledgement *const *list;
    int n = 0, rc;
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_8);
    while ((rc = said(&f, "olga", TRUST_OPERATOR, acknowledgement_of(n, 97))) == 0)
        n += 97;
    assert_int_equal(rc, -ERR_LIMIT);
    assert_true(n > 0);
    assert_int_equal(state_list_acknowledgements(f.st, &list), n);
}

static void voters_of_0_7_get_no_such_command(void **unused _unused_)
{
    WITH_STATE;
    char uuid[UUID_SIZE];
    test_set_cluster_version(f.st, CLUSTER_VERSION_0_7);
    json_t *commands[] = {command_for("hold", 0, 2), command_for("release-all", 0, 2),
                          acknowledgement_of(0, 2), start_of(test_uuid(1, uuid), "hv2")};
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
        assert_int_equal(said(&f, "olga", TRUST_OPERATOR, commands[i]), -ERR_UNAVAILABLE);
    assert_ok(said(&f, "olga", TRUST_OPERATOR, command_for("hold", 0, 1)), &f.err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_at_any_vm_changes_no_vm),
        cmocka_unit_test(a_change_of_any_vm_makes_the_command_stale),
        cmocka_unit_test(a_list_must_name_each_vm_once),
        cmocka_unit_test(a_host_without_a_vote_learns_only_the_signed_vms),
        cmocka_unit_test(a_start_covers_only_what_it_names),
        cmocka_unit_test(alarms_beyond_the_limit_acknowledge_none),
        cmocka_unit_test(voters_of_0_7_get_no_such_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
