/* The limits of the replicated tables: quotas, reserves, usage, and agreement with older voters. */
#include "agent/core/state/capacity.h"
#include "agent/core/state/replay_list.h"
#include "proto/canon.h"
#include "tests/unit/agent/core/state/state_fixture.h"

#define HOUR_MS ((msec)3600000)

static int command(struct fixture *f, const char *person, bool is_marked, json_t *body)
{
    Skein__Entry *e =
        test_said(f->now, test_envelope(person, TRUST_ADMIN, ++f->nonce, f->now + HOUR_MS, body));
    e->has_with_large_tables = e->with_large_tables = is_marked;
    return apply(f, e);
}

static json_t *set(const char *key)
{
    return json_pack("{s:s, s:{s:s}}", "type", SETTINGS_VERB, "values", key, "1");
}

static json_t *freeze(void)
{
    return json_pack("{s:s, s:i}", "type", "freeze", "seconds", 60);
}

static void replace_state(struct fixture *f, Skein__StateImage *image)
{
    assert_ok(state_restore(f->st, image, &f->err), &f->err);
    skein__state_image__free_unpacked(image, NULL);
}

/* Repeats the newest entry of the replay list until the list has this length. */
static void fill_replay_list(struct fixture *f, size_t n)
{
    Skein__StateImage *image = state_image(f->st);
    image->used = xrealloc(image->used, n, sizeof(Skein__UsedCommand *));
    for (; image->n_used < n; image->n_used++)
        image->used[image->n_used] = CODEC_COPY(image->used[image->n_used - 1]);
    replace_state(f, image);
}

static void add_if_filling(void *names, const struct table_usage *t)
{
    if (t->used * 100 >= t->limit * CAPACITY_WARNING_PERCENT)
        buf_addf(names, "%s ", t->name);
}

static void assert_filling(const struct fixture *f, const char *expected)
{
    _cleanup_(buf_done) struct buf names = {0};
    state_visit_tables(f->st, f->now, add_if_filling, &names);
    assert_string_equal(names.len > 0 ? names.data : "", expected);
}

static void a_script_locks_out_neither_users_nor_emergencies(void **state _unused_)
{
    WITH_STATE(BEGIN_PENDING);
    assert_ok(command(&f, "script", true, set("a")), &f.err);
    fill_replay_list(&f, REPLAY_SIGNER_MAX);
    assert_filling(&f, "user-commands ");
    assert_err(command(&f, "script", true, set("a")), &f.err, ERR_LIMIT, "of script");
    assert_ok(command(&f, "script", false, freeze()), &f.err);
    fill_replay_list(&f, REPLAY_SIGNER_MAX + REPLAY_RESERVE_MAX);
    assert_err(command(&f, "script", true, freeze()), &f.err, ERR_LIMIT, "of script");
    assert_ok(command(&f, "script", true, json_pack("{s:s}", "type", "policy-pause")), &f.err);
    assert_ok(command(&f, "anna", true, set("a")), &f.err);

    fill_replay_list(&f, ROUTINE_COMMANDS_MAX);
    assert_err(command(&f, "ben", true, set("a")), &f.err, ERR_LIMIT, "of all users");
    assert_ok(command(&f, "ben", true, freeze()), &f.err);
    f.now += 2 * HOUR_MS;
    assert_filling(&f, "");
    assert_ok(command(&f, "script", true, set("a")), &f.err);
}

static void unmarked_entries_keep_the_old_replay_list(void **state _unused_)
{
    WITH_STATE(BEGIN_PENDING);
    test_replay_old_log(f.st);
    assert_ok(command(&f, "script", false, set("a")), &f.err);
    Skein__StateImage *image = state_image(f.st);
    assert_false(image->has_large_tables);
    assert_null(image->used[0]->person);
    skein__state_image__free_unpacked(image, NULL);
    fill_replay_list(&f, STATE_USED_MAX);
    assert_filling(&f, "commands ");
    assert_err(command(&f, "anna", false, freeze()), &f.err, ERR_LIMIT, "upgrade all voters");
    assert_ok(command(&f, "anna", true, freeze()), &f.err);
}

static void tags_share_the_limit_of_settings_only_with_older_voters(void **state _unused_)
{
    WITH_STATE(BEGIN_PENDING);
    test_replay_old_log(f.st);
    assert_ok(command(&f, "anna", false, set("tag.host.h0/k")), &f.err);
    Skein__StateImage *image = state_image(f.st);
    for (Skein__SettingsCommand *c = image->settings->commands[0];
         c->n_values < SETTINGS_KEYS_MAX;) {
        Skein__Setting *tag = CODEC_COPY(c->values[0]);
        free(tag->key);
        tag->key = xasprintf("tag.host.h%zu/k", c->n_values);
        ARRAY_PUSH(c->values, c->n_values, tag);
    }
    replace_state(&f, image);
    assert_filling(&f, "settings ");
    assert_err(command(&f, "anna", false, set("a")), &f.err, ERR_LIMIT, "4096 settings and tags");
    assert_ok(command(&f, "anna", true, set("a")), &f.err);
    assert_ok(command(&f, "anna", false, set("tag.host.more/k")), &f.err);
    assert_filling(&f, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_script_locks_out_neither_users_nor_emergencies),
        cmocka_unit_test(unmarked_entries_keep_the_old_replay_list),
        cmocka_unit_test(tags_share_the_limit_of_settings_only_with_older_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
