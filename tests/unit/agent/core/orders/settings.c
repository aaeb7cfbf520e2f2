/* The signed key-value store: roles, limits, replication, and what other hosts accept. */
#include "tests/lib/test.h"

#include "agent/core/leader/settings_transfer.h"
#include "agent/core/permits/verify.h"
#include "tests/lib/deciders.h"
#include "tests/lib/rng.h"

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

    say(&w, "anna", TRUST_ADMIN, set("{\"b\": \"3\"}"));
    Skein__Settings *changes = settings_changes(agreed(&w), settings_changed_at(held));
    assert_int_equal(settings_learn(fresh, changes, &test_trust, "", wall(&w), &err), -ERR_STALE);
    assert_int_equal(settings_learn(held, changes, &after_removal, "", wall(&w), &err),
                     -ERR_DENIED);
    assert_string_equal(settings_get(held, "b"), "2");
    assert_int_equal(settings_changed_at(held), changes->since_ms);
    assert_ok(settings_learn(held, changes, &test_trust, "", wall(&w), &err), &err);
    assert_string_equal(settings_get(held, "b"), "3");
    skein__settings__free_unpacked(changes, NULL);
}

static void apply_values(struct settings *s, const char *values)
{
    struct trust_command c = {.roles = TRUST_ADMIN, .command = set(values)};
    const ProtobufCBinaryData envelope = {.len = strlen(values), .data = (uint8_t *)values};
    struct err err;
    assert_ok(settings_apply(s, &c, &envelope, 1, &err), &err);
    json_decref(c.command);
}

static void a_copy_for_some_keys_follows_the_usage_of_the_whole(void **state _unused_)
{
    _cleanup_(settings_freep) struct settings *s = settings_new();
    apply_values(s, "{\"tag.a\": \"1\", \"tag.b\": \"2\"}");
    apply_values(s, "{\"c\": \"3\"}");
    apply_values(s, "{\"tag.d\": \"4\"}");
    const char *change = "{\"tag.a\": null, \"c\": \"5\", \"tag.e\": \"6\"}";
    _cleanup_json_ json_t *keys = json_loads(change, 0, NULL);
    _cleanup_(settings_freep) struct settings *copy = settings_copy_for_keys(s, keys);
    assert_null(settings_get(copy, "tag.d"));
    assert_string_equal(settings_get(copy, "c"), "3");

    apply_values(s, change);
    apply_values(copy, change);
    struct settings_usage whole = settings_get_usage(s), part = settings_get_usage(copy);
    assert_memory_equal(&whole, &part, sizeof whole);
    assert_int_equal(settings_changed_at(copy), settings_changed_at(s));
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

static void change_at_random(struct settings *s, struct rng *r, int n, int subjects)
{
    struct trust_command c = {.roles = TRUST_ADMIN, .command = set("{}")};
    static uint8_t envelope[8000];
    struct err err;
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *key =
            xasprintf("%s%d/k%d", rng_below(r, 20) == 0 ? "other." : "tag.host.h",
                      (int)rng_below(r, (uint64_t)subjects), (int)rng_below(r, 3));
        json_object_set_new(settings_command_values(&c), key,
                            rng_below(r, 4) == 0 ? json_null() : json_sprintf("%d", i));
    }
    assert_ok(settings_apply(s, &c, &(ProtobufCBinaryData){sizeof envelope, envelope}, 1, &err),
              &err);
    json_decref(c.command);
}

/* Takes the message. Passes it to the copy in frames, and returns the number of turns. */
static int transfer(Skein__Settings *message, struct settings *copy)
{
    const struct node_conf conf = {.host = "hv1"};
    struct effects out = {0};
    struct step step = {.conf = &conf, .out = &out};
    struct settings_transfer *t = settings_transfer_new(message);
    skein__settings__free_unpacked(message, NULL);
    _cleanup_(buf_done) struct buf all = {0};
    struct err err;
    size_t sent = 0, len;
    int turns = 1;
    while (!settings_transfer_continue(t, &step, "hv2", &sent))
        turns++;
    for (size_t i = 0; i < out.n; i++) {
        Skein__Frame *frame;
        assert_ok(codec_frame(out.items[i].data, out.items[i].len, &frame, &err), &err);
        const Skein__Settings *part = frame->settings;
        _cleanup_(freep) uint8_t *bytes = codec_pack(&part->base, &len);
        assert_true(part->part == i && part->parts == out.n);
        buf_add(&all, bytes, len);
        skein_frame_free(frame);
    }
    Skein__Settings *received = skein__settings__unpack(NULL, all.len, (uint8_t *)all.data);
    assert_ok(settings_restore(copy, received, &err), &err);
    skein__settings__free_unpacked(received, NULL);
    settings_transfer_free(t);
    effects_clear(&out);
    return turns;
}

static void assert_same(const struct settings *a, const struct settings *b)
{
    struct settings_usage x = settings_get_usage(a), y = settings_get_usage(b);
    assert_true(codec_equal(&settings_message(a)->base, &settings_message(b)->base));
    assert_memory_equal(&x, &y, sizeof x);
}

static void changes_and_full_copies_give_the_same_store(void **state _unused_)
{
    _cleanup_(settings_freep) struct settings *s = settings_new(), *copy = settings_new();
    _cleanup_(settings_freep) struct settings *full = settings_new();
    struct rng r = {1};
    msec reported = 0;
    for (int i = 0; i < 200; i++) {
        change_at_random(s, &r, 5, 10);
        if (rng_below(&r, 2) == 0)
            continue;
        transfer(settings_changes(s, reported), copy);
        transfer((Skein__Settings *)codec_copy(&settings_message(s)->base), full);
        assert_same(s, copy);
        assert_same(s, full);
        if (rng_below(&r, 2) == 0) /* a host's report can lag behind its copy */
            reported = settings_changed_at(copy);
    }
    while (settings_get_usage(s).tags < 50000)
        change_at_random(s, &r, 100, 1000000);
    assert_null(settings_changes(s, reported));
    assert_true(transfer((Skein__Settings *)codec_copy(&settings_message(s)->base), copy) > 1);
    assert_same(s, copy);
}

static json_t *automatic(int moves_per_hour)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:b}", "type", "order", "name", "p", "policy", "p",
                     "policy_digest", TEST_POLICY_DIGEST, "moves_per_hour", moves_per_hour,
                     "until_revoked", 1);
}

static Skein__Vote *copy_of_only_order(struct world *w)
{
    Skein__Vote *const *orders;
    assert_int_equal(state_orders(leaders_state(w), &orders), 1);
    return (Skein__Vote *)codec_copy(&orders[0]->base);
}

/* What a host with these settings says to a permit that relies on the order. */
static int verify_under(const struct settings *held, const Skein__Vote *order, struct err *err)
{
    static const struct test_move moves[] = {{0, 1, "hv1", "hv2"}};
    const struct node_conf conf = {
        .cluster_uuid = "cluster", .host = "hv1", .trust = &test_trust, .settings = held};
    const struct step s = {.now = {.wall = NOW}, .conf = &conf};
    ProtobufCBinaryData bytes;
    _cleanup_(freep) char *text = test_body("p", "optimise", 1, NULL, moves, 1, &bytes.len);
    _cleanup_(plan_body_freep) struct plan_body *body = NULL, *verified = NULL;
    const struct plan_move *move;
    bytes.data = (uint8_t *)text;
    assert_ok(plan_body_parse(bytes.data, bytes.len, &body, err), err);
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    permit.id = (char *)"id";
    permit.plan = body->id;
    permit.digest = body->digest;
    permit.action = (char *)"s1-0";
    permit.source = (char *)"hv1";
    permit.destination = (char *)"hv2";
    permit.issued_at_ms = NOW;
    permit.expires_at_ms = NOW + 10000;
    const Skein__HostCapability host = SKEIN__HOST_CAPABILITY__INIT;
    return verify_action(&s, &bytes, &order->envelope, 1, &permit,
                         &(struct verify_facts){.host = &host}, NULL, &verified, &move, err);
}

static void a_host_never_accepts_a_revoked_order_again(void **state _unused_)
{
    _cleanup_(settings_freep) struct settings *held = settings_new();
    struct world w _cleanup_(world_close);
    struct err err;
    world_open(&w, 3);
    world_run(&w, 2000);
    say(&w, "anna", TRUST_ADMIN, automatic(100));
    Skein__Vote *loose = copy_of_only_order(&w);
    assert_ok(verify_under(held, loose, &err), &err);
    say(&w, "anna", TRUST_ADMIN, automatic(5));
    Skein__Vote *strict = copy_of_only_order(&w);
    assert_ok(settings_learn(held, settings_message(agreed(&w)), &test_trust, "", wall(&w), &err),
              &err);
    assert_int_equal(verify_under(held, loose, &err), -ERR_DENIED);
    assert_string_equal(err.cause, VERIFY_ORDER_REVOKED);
    assert_ok(verify_under(held, strict, &err), &err);

    say(&w, "bea", TRUST_APPROVER,
        json_pack("{s:s, s:s}", "type", "order-remove", "order", strict->key));
    assert_ok(settings_restore(held, settings_message(agreed(&w)), &err), &err);
    assert_int_equal(verify_under(held, strict, &err), -ERR_DENIED);

    const Skein__Settings forgetful = SKEIN__SETTINGS__INIT;
    assert_ok(settings_learn(held, &forgetful, &test_trust, "", wall(&w), &err), &err);
    assert_ok(settings_restore(held, &forgetful, &err), &err);
    assert_int_equal(verify_under(held, loose, &err), -ERR_DENIED);
    assert_int_equal(verify_under(held, strict, &err), -ERR_DENIED);
    skein__vote__free_unpacked(loose, NULL);
    skein__vote__free_unpacked(strict, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_replicated_and_not_audited),
        cmocka_unit_test(a_host_accepts_only_signed_values),
        cmocka_unit_test(a_copy_for_some_keys_follows_the_usage_of_the_whole),
        cmocka_unit_test(a_full_store_still_accepts_changes_and_removals),
        cmocka_unit_test(changes_and_full_copies_give_the_same_store),
        cmocka_unit_test(a_host_never_accepts_a_revoked_order_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
