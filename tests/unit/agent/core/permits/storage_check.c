/* A host applies the storage rules from its own copy of the signed settings. */
#include "tests/lib/test.h"

#include "agent/core/orders/key_roles.h"
#include "agent/core/orders/storage.h"
#include "agent/core/permits/verify.h"
#include "proto/canon.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define TAG "tag.vm." UUID "/"

static void set(struct settings *settings, const char *key, const char *value, unsigned roles)
{
    struct err err = {0};
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:{s:s}}", "type", SETTINGS_VERB, "values", key, value);
    const struct trust_command c = {.command = command, .person = "ada", .roles = roles};
    const ProtobufCBinaryData envelope = {1, (uint8_t *)"x"};
    bool is_ignored = roles == TRUST_OPERATOR && strcmp(value, "allow") == 0;
    assert_int_equal(key_check_tag_request(&c, &err), is_ignored ? -ERR_DENIED : 0);
    assert_ok(settings_apply(settings, &c, &envelope, 1, &err), &err);
}

/* As the destination of a move with a disk copy, or of a VM without disk locks. The policy "copies"
 * has the option copy_storage. */
static bool accepts(const struct settings *settings, const char *class, const char *policy,
                    bool urgent, bool copies)
{
    const struct node_conf conf = {.host = "hv2", .settings = settings};
    const struct step s = {.conf = &conf};
    const struct plan_body body = {.class = (char *)class,
                                   .policy = (char *)policy,
                                   .urgent = urgent,
                                   .policy_copies = text_is(policy, "copies")};
    struct plan_move move = {.type = PLAN_MIGRATE, .vm = (char *)"db", .to = (char *)"hv2"};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    struct err err;
    move.how.storage = copies ? MIGRATE_STORAGE_ALL : MIGRATE_STORAGE_NONE;
    vm.uuid = (char *)UUID;
    vm.unlocked = !copies;
    return storage_check_settings_allow_migration(&s, NULL, &body, &move, &vm, &err) == 0;
}

static void copies_follow_the_setting_and_the_tag(void **state)
{
    (void)state;
    _cleanup_(settings_freep) struct settings *settings = settings_new();
    assert_true(accepts(settings, "optimise", "edited", false, true));
    set(settings, "storage.local", "drain", TRUST_ADMIN);
    assert_true(accepts(settings, "drain", "maintenance_drain", false, true));
    assert_true(accepts(settings, "restore", "", false, true));
    assert_true(accepts(settings, "thermal", "thermal_relief", true, true));
    assert_false(accepts(settings, "thermal", "thermal_relief", false, true));
    assert_false(accepts(settings, "optimise", "", true, true));
    assert_true(accepts(settings, "optimise", "copies", false, true));
    set(settings, TAG "storage.local", "drain", TRUST_OPERATOR);
    assert_false(accepts(settings, "optimise", "copies", false, true));
    set(settings, TAG "storage.local", "stay", TRUST_OPERATOR);
    assert_false(accepts(settings, "drain", "maintenance_drain", false, true));
    assert_false(accepts(settings, "drain", "", false, true));
    assert_false(accepts(settings, "user", "a_policy", false, true));
    assert_true(accepts(settings, "user", "", false, true));
    assert_true(accepts(settings, "rollback", "", false, true));
}

static void only_an_admin_allows_unlocked_disks(void **state)
{
    (void)state;
    _cleanup_(settings_freep) struct settings *settings = settings_new();
    assert_false(accepts(settings, "user", "", false, false));
    set(settings, TAG "storage.unlocked", "allow", TRUST_OPERATOR);
    assert_false(accepts(settings, "user", "", false, false));
    set(settings, TAG "storage.unlocked", "allow", TRUST_ADMIN);
    assert_true(accepts(settings, "user", "", false, false));

    _cleanup_(settings_freep) struct settings *fleet = settings_new();
    set(fleet, "storage.unlocked", "allow", TRUST_ADMIN);
    assert_true(accepts(fleet, "optimise", "balance", false, false));
    set(fleet, TAG "storage.unlocked", "refuse", TRUST_OPERATOR);
    assert_false(accepts(fleet, "optimise", "balance", false, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(copies_follow_the_setting_and_the_tag),
                                       cmocka_unit_test(only_an_admin_allows_unlocked_disks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
