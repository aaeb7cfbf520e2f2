/* Every row of the table of signed commands: its route, its roles, its members and its version. */
#include "agent/core/orders/command_schema.h"
#include "proto/json_write.h"
#include "tests/lib/signed_samples.h"
#include "tests/unit/agent/core/api/api_fixture.h"

#define PLAN "0123456789ab"

static json_t *sample(const struct command_row *row)
{
    const struct sample_subjects subjects = {"hv2", UUID, PLAN, SAMPLE_HASH};
    json_t *command = signed_sample(row->type, &subjects);
    if (command == NULL)
        fail_msg("add a sample of \"%s\" to tests/lib/signed_samples.h", row->type);
    return command;
}

/* Takes command. */
static void post(struct world *w, const char *route, unsigned roles, json_t *command)
{
    _cleanup_json_ json_t *envelope = json_pack("{s:s, s:i, s:s, s:o}", "person", "olga", "roles",
                                                (int)roles, "nonce", NONCE, "command", command);
    _cleanup_(freep) char *text = json_dumps(envelope, 0);
    _cleanup_(freep) char *path = signed_path(route, PLAN);
    call(w, "POST", path, NULL, text);
}

static bool is_for_shell(const struct command_row *row)
{
    enum command_family family;
    assert_ptr_equal(command_find_definition_by_type(row->type, &family),
                     row); /* no type has two rows */
    return family == FAMILY_SHELL;
}

/* An agent that is not the leader checks only the command itself, and then forwards it. */
static void assert_forwarded(struct world *w, const struct command_row *row)
{
    const struct effect *answer = find_effect(w, EFFECT_ANSWER);
    if (answer != NULL)
        fail_msg("%s is refused: %.*s", row->type, (int)answer->len, (char *)answer->data);
    assert_non_null(find_effect(w, EFFECT_SEND));
}

static void only_its_own_route_accepts_a_type(void **state _unused_)
{
    const struct command_row *row, *other;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        struct world *w = world_new("hv2");
        for (size_t k = 0; (other = signed_row(k)) != NULL; k++) {
            post(w, other->route, TRUST_ADMIN, sample(row));
            if (strcmp(other->route, row->route) == 0 && !is_for_shell(row))
                assert_forwarded(w, row);
            else
                assert_refused(w, 400, "INVALID", "cannot be sent to");
        }
        world_free(w);
    }
}

static void only_the_listed_roles_may_sign(void **state _unused_)
{
    const struct command_row *row;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        struct world *w = world_new("hv2");
        for (unsigned role = TRUST_VIEWER; role <= TRUST_ADMIN && !is_for_shell(row); role <<= 1) {
            json_t *command = sample(row);
            if (json_object_get(command, "values") != NULL) /* operators may set only tags */
                json_object_set_new(command, "values",
                                    json_pack("{s:s}", "tag.host.hv2.rack", "a"));
            post(w, row->route, role, command);
            if ((row->roles & role) != 0)
                assert_forwarded(w, row);
            else
                assert_refused(w, 403, "DENIED", "olga");
        }
        world_free(w);
    }
}

static void an_unknown_member_is_refused(void **state _unused_)
{
    const struct command_row *row;
    struct world *w = world_new("hv2");
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        if (is_for_shell(row))
            continue;
        json_t *command = sample(row);
        json_object_set_new(command, "unheard_of", json_true());
        post(w, row->route, TRUST_ADMIN, command);
        assert_refused(w, 400, "UNSUPPORTED", "\"unheard_of\" does not belong to");
    }
    world_free(w);
}

static void a_wrong_or_missing_member_is_named(void **state _unused_)
{
    const struct command_row *row;
    struct world *w = world_new("hv2");
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        for (const struct command_member *m = row->members; m->name != NULL; m++) {
            _cleanup_(freep) char *quoted = xasprintf("\"%s\"", m->name);
            json_t *command = sample(row);
            json_object_set_new(command, m->name,
                                m->type == MEMBER_FLAG ? json_string("yes") : json_true());
            post(w, row->route, TRUST_ADMIN, command);
            assert_refused(w, 400, "INVALID", quoted);
            if (!m->required)
                continue;
            command = sample(row);
            json_object_del(command, m->name);
            post(w, row->route, TRUST_ADMIN, command);
            assert_refused(w, 400, "INVALID", quoted);
        }
    }
    post(
        w, "/v1/plans/*/cancel", TRUST_ADMIN,
        json_pack("{s:s, s:s, s:s}", "type", "cancel", "plan", SAMPLE_HASH, "digest", SAMPLE_HASH));
    assert_refused(w, 400, "LIMIT", "\"plan\" is longer than 12 bytes");
    post(w, "/v1/maintenance", TRUST_ADMIN,
         json_pack("{s:s, s:s}", "type", "drain", "host", "hv2"));
    assert_refused(w, 400, "UNSUPPORTED", "did you mean \"hosts\"?");
    world_free(w);
}

/* Returns values at and beyond the usual limits of a member's type. */
static json_t *list_probes(const struct command_member *m)
{
    static const int lengths[] = {12, 32, 64, 65, 129, 254, 256, 600};
    json_t *probes = json_pack("[s,s,s,s,s,s, b,b, i,i,I, []]", "", "a", "a\nb", "-a", "a b/c",
                               UUID, true, false, 0, 1, (json_int_t)m->max);
    for (size_t i = 0; i < ARRAY_SIZE(lengths); i++)
        json_array_append_new(probes, json_sprintf("a%0*d", lengths[i] - 1, 0));
    for (size_t i = json_array_size(probes); m->type == MEMBER_TEXTS && i-- > 0;)
        json_array_append_new(probes, json_pack("[O]", json_array_get(probes, i)));
    json_t *longest = json_array();
    for (int i = 0; m->type == MEMBER_TEXTS && i < (m->max > 0 ? m->max : 300); i++)
        json_array_append_new(longest, json_sprintf("h%d", i));
    json_array_append_new(probes, longest);
    return probes;
}

/* object is the command, or the part of it that has these members. */
static void probe_members(const struct command_row *row, json_t *command, json_t *object,
                          const struct command_member *members)
{
    /* These depend on another member, as their descriptions say. */
    static const char dependent[] =
        "migrate.source migrate.pool migrate.disks migrate.rdma order.moves_per_hour "
        "site-drain.to_site except.reason policy-shadow.digest policy-shadow.source "
        "policy-promote.source ha-acknowledge.uuids ha-acknowledge.host cluster-restore.source "
        "cluster-restore.offset cluster-restore.size migrate.run_for_seconds";
    for (const struct command_member *m = members; m->name != NULL; m++) {
        _cleanup_(freep) char *name = xasprintf("%s.%s", row->type, m->name);
        if (m->reader_checks != NULL || list_has_word(dependent, ' ', name) ||
            list_has_word("cluster plan", ' ', m->name))
            continue;
        _cleanup_json_ json_t *original = json_copy(object), *probes = list_probes(m);
        struct world *w = world_new("hv2");
        JSON_EACH (probe, probes) {
            bool is_absent = text_is(json_string_value(probe), "");
            json_object_set(object, m->name, probe);
            if (is_absent || command_schema_check(command, &(struct err){0}) < 0)
                continue;
            post(w, row->route, TRUST_ADMIN, json_incref(command));
            assert_forwarded(w, row);
        }
        world_free(w);
        json_object_clear(object);
        json_object_update(object, original);
        if (m->type == MEMBER_OBJECT && m->members != NULL) {
            _cleanup_json_ json_t *copy = json_deep_copy(command);
            probe_members(row, copy, json_put_object(copy, m->name), m->members);
        }
    }
}

static void a_value_that_the_schema_allows_is_accepted(void **state _unused_)
{
    const struct command_row *row;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++) {
        if (is_for_shell(row))
            continue;
        _cleanup_json_ json_t *command = sample(row);
        probe_members(row, command, command, command_common_members);
        probe_members(row, command, command, row->members);
    }
}

static void a_selector_that_cannot_match_is_refused(void **state _unused_)
{
    static const char format[] = "{s:s, s:b, s:[s]}";
    struct world *w = world_new("hv1");
    add_host(w, "hv3", false);
    post(w, "/v1/ha", TRUST_ADMIN,
         json_pack(format, "type", "ha-enable", "until_revoked", true, "tags", "tier = gold"));
    assert_refused(w, 400, "INVALID", "such as \"tier=gold\"");
    post(w, "/v1/ha", TRUST_ADMIN,
         json_pack(format, "type", "ha-enable", "until_revoked", true, "tags", "tier=gold"));
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_its_own_route_accepts_a_type),
        cmocka_unit_test(only_the_listed_roles_may_sign),
        cmocka_unit_test(an_unknown_member_is_refused),
        cmocka_unit_test(a_wrong_or_missing_member_is_named),
        cmocka_unit_test(a_value_that_the_schema_allows_is_accepted),
        cmocka_unit_test(a_selector_that_cannot_match_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
