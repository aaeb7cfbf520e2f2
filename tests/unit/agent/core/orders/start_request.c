/* A signed request to start a VM covers only the plan that does exactly that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/orders/gate.h"
#include "agent/core/orders/start_request.h"
#include "proto/canon.h"

static void read_request(const char *source, char ret[START_PARAMETERS_SIZE])
{
    struct err err;
    _cleanup_json_ json_t *command =
        json_pack("{s:b, s:s, s:s*, s:o*}", "start", true, "uuid", "u", "source", source,
                  "placement", source != NULL ? json_pack("{s:s}", "uuid", "u") : NULL);
    assert_int_equal(start_request_read(command, ret, &err), 0);
    assert_true(start_request_is(ret));
}

static void test_plan_must_match(void **state)
{
    (void)state;
    char defined[START_PARAMETERS_SIZE], fresh[START_PARAMETERS_SIZE];
    struct plan_move moves[] = {
        {.type = PLAN_MIGRATE, .uuid = "u", .to = "b", .how.mode = MIGRATE_OFFLINE},
        {.type = PLAN_START, .uuid = "u", .to = "b", .step = 1}};
    const struct plan_body both = {.moves = moves, .n_moves = 2};
    const struct plan_body start = {.moves = &moves[1], .n_moves = 1};
    const struct plan_body migration = {.moves = moves, .n_moves = 1};
    read_request(NULL, defined);
    read_request("<domain/>", fresh);
    assert_true(start_request_matches(defined, "u", "b", &both));
    assert_true(start_request_matches(defined, "u", "b", &start));
    assert_false(start_request_matches(defined, "u", "c", &start));
    assert_false(start_request_matches(defined, "v", "b", &start));
    assert_false(start_request_matches(defined, "u", "b", &migration));
    assert_false(start_request_matches(fresh, "u", "b", &start));
    assert_true(start_request_concerns("", &start)); /* a migration request covers no start */
    assert_false(start_request_matches("", "u", "b", &start));
    moves[1].definition = "<domain/>";
    assert_true(start_request_matches(fresh, "u", "b", &start));
    assert_false(start_request_matches(fresh, "u", "b", &both));
    assert_false(start_request_matches(defined, "u", "b", &start));
    moves[1].definition = "<domain type='kvm'/>";
    assert_false(start_request_matches(fresh, "u", "b", &start));
}

static void test_only_an_admin_defines_a_vm(void **state)
{
    (void)state;
    static const char uuid[] = "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f01";
    struct gate_vote vote;
    struct err err;
    _cleanup_json_ json_t *command = json_pack("{s:s, s:b, s:s, s:s}", "type", "migrate", "start",
                                               true, "uuid", uuid, "to", "b");
    struct trust_command c = {.person = "olga", .roles = TRUST_OPERATOR, .command = command};
    assert_int_equal(gate_command(&c, &vote, &err), 0);
    json_object_set_new(command, "source", json_string("<domain/>"));
    json_object_set_new(command, "placement", json_pack("{s:s}", "uuid", uuid));
    assert_int_equal(gate_command(&c, &vote, &err), -ERR_DENIED);
    c.roles = TRUST_ADMIN;
    assert_int_equal(gate_command(&c, &vote, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_plan_must_match),
                                       cmocka_unit_test(test_only_an_admin_defines_a_vm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
