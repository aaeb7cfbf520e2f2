/* The signed key-value store: roles, limits, replication, and what other hosts accept. */
#include "tests/lib/test.h"

#include "tests/lib/deciders.h"

static json_t *set(const char *values)
{
    return json_pack("{s:s, s:o}", "type", SETTINGS_VERB, "values", json_loads(values, 0, NULL));
}

static const struct settings *agreed(struct world *w)
{
    return state_settings(leaders_state(w));
}

static void assert_refused(struct world *w, unsigned roles, json_t *command, const char *why)
{
    msec version = settings_changed_at(agreed(w));
    say(w, "otto", roles, command);
    assert_int_equal(state_last(leaders_state(w))->kind, STATE_REFUSED);
    assert_non_null(strstr(state_last(leaders_state(w))->err.msg, why));
    assert_int_equal(settings_changed_at(agreed(w)), version);
}

static void values_are_replicated_and_not_audited(void **state _unused_)
{
    struct world w _cleanup_(world_close);
    struct err err;
    world_open(&w, 1);
    world_run(&w, 2000);
    say(&w, "anna", TRUST_ADMIN, set("{\"a\": \"s3cret\", \"b\": \"2\"}"));
    msec first = settings_changed_at(agreed(&w));
    say(&w, "olga", TRUST_OPERATOR, set("{\"tag.x\": \"3\"}"));
    assert_true(settings_changed_at(agreed(&w)) > first); /* within the same millisecond */
    say(&w, "ben", TRUST_ADMIN, set("{\"b\": null, \"tag.x\": \"4\", \"never\": null}"));
    assert_refused(&w, TRUST_OPERATOR, set("{\"tag.x\": \"5\", \"a\": null}"), "admin role");
    assert_refused(&w, TRUST_VIEWER, set("{\"tag.x\": \"5\"}"), "operator or admin role");
    assert_refused(&w, TRUST_ADMIN, set("{\"a\": 1}"), "one line of text");
    assert_refused(&w, TRUST_ADMIN, set("{\"a\": \"1\\n2\"}"), "one line of text");
    assert_refused(&w, TRUST_ADMIN, set("{}"), "with a key");
    assert_non_null(strstr(w.audit.data, "config.changed"));
    assert_null(strstr(w.audit.data, "s3cret"));

    Skein__StateImage *image = state_image(leaders_state(&w));
    _cleanup_(settings_freep) struct settings *s = settings_new();
    assert_ok(settings_restore(s, image->settings, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    assert_string_equal(settings_get(s, "a"), "s3cret");
    assert_null(settings_get(s, "b"));
    assert_string_equal(settings_get(s, "tag.x"), "4");
    assert_string_equal(settings_vote(s, "a")->person, "anna");
    assert_int_equal(settings_message(s)->n_commands, 2); /* olga's command has no value left */
}

static int reject_all(void *arg _unused_, const uint8_t *envelope _unused_, size_t len _unused_,
                      msec wall _unused_, struct trust_command *ret _unused_, struct err *err)
{
    return err_set(err, ERR_DENIED, "not in the roster");
}

static void a_host_accepts_only_signed_values(void **state _unused_)
{
    static const struct trust after_removal = {.verify = reject_all};
    _cleanup_(settings_freep) struct settings *held = settings_new(), *fresh = settings_new();
    struct world w _cleanup_(world_close);
    struct err err;
    world_open(&w, 2);
    world_run(&w, 2000);
    say(&w, "anna", TRUST_ADMIN, set("{\"a\": \"1\", \"b\": \"2\"}"));
    const Skein__Settings *m = settings_message(agreed(&w));
    assert_ok(settings_learn(held, m, &test_trust, "", wall(&w), &err), &err);
    assert_string_equal(settings_get(held, "b"), "2");

    /* Values outlive their signer on a host that has verified them, and only there. */
    assert_ok(settings_learn(held, m, &after_removal, "", wall(&w), &err), &err);
    assert_err(settings_learn(fresh, m, &after_removal, "", wall(&w), &err), &err, ERR_DENIED,
               "the signature of anna on a is not accepted");
    assert_null(settings_get(fresh, "a"));
    assert_int_equal(settings_changed_at(fresh), 0);

    Skein__Settings *forged = (Skein__Settings *)codec_copy(&m->base);
    forged->changed_ms++;
    forged->commands[0]->values[1]->setting[0] = '9';
    assert_err(settings_learn(held, forged, &test_trust, "", wall(&w), &err), &err, ERR_DENIED,
               "differs from the signed command");
    skein__settings__free_unpacked(forged, NULL);
    assert_string_equal(settings_get(held, "b"), "2");
    assert_int_equal(settings_changed_at(held), m->changed_ms);

    say(&w, "anna", TRUST_ADMIN, set("{\"a\": null}"));
    assert_ok(settings_learn(held, settings_message(agreed(&w)), &test_trust, "", wall(&w), &err),
              &err);
    assert_null(settings_get(held, "a"));
}

static void a_full_store_still_accepts_changes_and_removals(void **state _unused_)
{
    _cleanup_(settings_freep) struct settings *s = settings_new();
    struct trust_command c = {.roles = TRUST_ADMIN, .command = set("{}")};
    const ProtobufCBinaryData envelope = {.len = 1, .data = (uint8_t *)"x"};
    struct err err;
    for (int i = 0; i < SETTINGS_KEYS_MAX; i++) {
        _cleanup_(freep) char *key = xasprintf("k%d", i);
        json_object_set_new(settings_command_values(&c), key, json_string("v"));
    }
    assert_ok(settings_apply(s, &c, &envelope, 1, &err), &err);
    json_decref(c.command);
    c.command = set("{\"more\": \"v\"}");
    assert_err(settings_apply(s, &c, &envelope, 1, &err), &err, ERR_LIMIT, "at most 4096");
    json_decref(c.command);
    c.command = set("{\"more\": \"v\", \"k1\": null, \"k2\": \"w\"}");
    assert_ok(settings_apply(s, &c, &envelope, 1, &err), &err);
    json_decref(c.command);
    assert_int_equal(json_object_size(settings_values(s)), SETTINGS_KEYS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_replicated_and_not_audited),
        cmocka_unit_test(a_host_accepts_only_signed_values),
        cmocka_unit_test(a_full_store_still_accepts_changes_and_removals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
