/* The leader's relay for invitations. tests/e2e/console/43-invitation.sh tests both ends. */
#include "tests/lib/test.h"

#include "agent/core/api/invitations.h"
#include "proto/canon.h"

/* Each passkey is named by its id. NULL means none. */
static json_t *passkey(const char *id)
{
    return id != NULL ? json_pack("{s:s}", "id", id) : NULL;
}

static void update(json_t *table, const char *id, const char *state, const char *kept,
                   const char *expected)
{
    _cleanup_json_ json_t *response = NULL;
    _cleanup_json_ json_t *message =
        json_pack("{s:s, s:s, s:o*}", "id", id, "state", state, "passkey", passkey(kept));
    struct err err;
    assert_int_equal(invitations_update(table, message, 0, &response, &err), 0);
    assert_string_equal(text_of(response, "passkey.id"), expected);
}

static enum err_code claim(json_t *table, const char *id, const char *offered, msec now)
{
    _cleanup_json_ json_t *response = NULL;
    _cleanup_json_ json_t *message =
        json_pack("{s:s, s:o*}", "id", id, "passkey", passkey(offered));
    struct err err = {0};
    invitations_claim(table, message, now, &response, &err);
    return err.code;
}

static void a_link_takes_one_passkey(void **state _unused_)
{
    _cleanup_json_ json_t *table = json_object();
    assert_int_equal(claim(table, "a1", "first", 0), ERR_NOT_FOUND);
    update(table, "a1", "open", NULL, "");
    assert_int_equal(claim(table, "a1", NULL, 0), ERR_OK); /* opening the page uses nothing up */
    assert_int_equal(claim(table, "a1", "first", 0), ERR_OK);
    assert_int_equal(claim(table, "a1", "second", 0), ERR_CONFLICT);
    assert_int_equal(claim(table, "a1", NULL, 0), ERR_CONFLICT);
    update(table, "a1", "open", NULL, "first");

    json_object_clear(table); /* a new leader */
    update(table, "a1", "claimed", "first", "first");
    assert_int_equal(claim(table, "a1", "second", 0), ERR_CONFLICT);
    assert_int_equal(claim(table, "a1", "first", 0), ERR_OK);
}

static void a_link_ends_with_its_command(void **state _unused_)
{
    _cleanup_json_ json_t *table = json_object();
    update(table, "a1", "open", NULL, "");
    assert_int_equal(claim(table, "a1", "late", 30000), ERR_NOT_FOUND);
    update(table, "a1", "expired", NULL, "");
    assert_int_equal(claim(table, "a1", "late", 30000), ERR_EXPIRED);
}

static void a_full_table_keeps_the_waiting_invitation(void **state _unused_)
{
    _cleanup_json_ json_t *table = json_object();
    for (int i = 0; i < 2 * INVITATIONS_MAX; i++) {
        _cleanup_(freep) char *id = xasprintf("%d", i);
        update(table, "a1", "open", NULL, "");
        update(table, id, "expired", NULL, "");
        assert_int_equal(claim(table, "a1", NULL, 0), ERR_OK);
    }
    assert_int_equal(json_object_size(table), INVITATIONS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_takes_one_passkey),
        cmocka_unit_test(a_link_ends_with_its_command),
        cmocka_unit_test(a_full_table_keeps_the_waiting_invitation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
