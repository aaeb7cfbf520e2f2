/* POST /v1/commands/check and POST /v1/undo/preview: the agent's effects and refusals. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "agent/core/api/command_effects.h"
#include "agent/core/orders/command.h"
#include "proto/json_read.h"

static void every_type_of_command_has_effects(void **state _unused_)
{
    struct world *w = world_new("hv1");
    for (int family = 0; family < FAMILY_COUNT; family++) {
        const struct command_row *row = command_get_verb_table((enum command_family)family);
        for (; row->type != NULL; row++) {
            _cleanup_json_ json_t *command = json_pack("{s:s, s:s, s:{s:s}}", "type", row->type,
                                                       "to", "off", "values", "limits.total", "3");
            _cleanup_json_ json_t *effects = command_list_effects(&w->c, command, NULL);
            if (json_array_size(effects) == 0)
                fail_msg("the command \"%s\" has no preview", row->type);
        }
    }
    world_free(w);
}

static void apply_as_admin(struct world *w, const char *path, const char *command)
{
    _cleanup_(freep) char *envelope =
        xasprintf("{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":%s}",
                  TRUST_ADMIN, command);
    call(w, "POST", path, NULL, envelope);
    commit_proposal(w);
}

static void preview(struct world *w, const char *role, const char *command)
{
    _cleanup_(freep) char *request = xasprintf(
        "{\"user\":{\"name\":\"olga\",\"roles\":[\"%s\"]},\"command\":%s}", role, command);
    call(w, "POST", "/v1/commands/check", NULL, request);
}

#define RECEIVER(url) "{\"type\":\"config-set\",\"values\":{\"notices.to\":\"" url "\"}}"

static void a_preview_reveals_no_secret(void **state _unused_)
{
    static const char *const guesses[] = {RECEIVER("https://a.example.org/key"),
                                          RECEIVER("https://a.example.org/other")};
    struct world *w = world_new("hv1");
    apply_as_admin(w, "/v1/config", guesses[0]);
    for (size_t i = 0; i < ARRAY_SIZE(guesses); i++) {
        preview(w, "admin", guesses[i]);
        _cleanup_json_ json_t *response = answered(w, 200);
        assert_string_equal(text_in(response, "effects.0.message"),
                            "Set notices.to to (hidden) instead of (hidden).");
    }
    world_free(w);
}

static void a_preview_has_the_refusal_of_the_voters(void **state _unused_)
{
    struct world *w = world_new("hv1");
    apply_as_admin(w, "/v1/freezes", "{\"type\":\"freeze\",\"seconds\":600}");
    preview(w, "operator", "{\"type\":\"unfreeze\"}");
    assert_refused(w, 403, "DENIED", "admin");
    preview(w, "admin", "{\"type\":\"unfreeze\"}");
    _cleanup_json_ json_t *response = answered(w, 200);
    assert_string_equal(text_in(response, "effects.0.message"), "End the freeze of ada.");
    assert_non_null(admin_freeze(state_admin(w->state), WALL));
    world_free(w);
}

#define RELEASE                                                                                    \
    "{\"type\":\"leftover-release\",\"host\":\"hv9\",\"path\":\"/a\",\"uuid\":\"" UUID             \
    "\",\"since_ms\":1,\"runs_on\":\"hv1\"}"

static void a_file_of_an_absent_host_is_not_released(void **state _unused_)
{
    struct world *w = world_new("hv1");
    preview(w, "approver", RELEASE);
    assert_refused(w, 403, "DENIED", "operator or admin role");
    preview(w, "operator", RELEASE);
    assert_refused(w, 503, "UNAVAILABLE", "hv9 is unreachable");
    world_free(w);
}

/* hv1 is uninstalled together with the hosts of `with`. The voters are hv1 to hv3. */
static void expect_undo(const char *const *running, const char *with, const char *staying)
{
    struct world *w = world_new("hv2");
    for (; *running != NULL; running++)
        add_host(w, *running, false);
    _cleanup_(freep) char *request = xasprintf("{\"with\":[%s]}", with);
    call(w, "POST", "/v1/undo/preview", NULL, request);
    _cleanup_json_ json_t *response = answered(w, 200);
    if (staying == NULL)
        assert_null(text_at(response, "obstacle"));
    else
        assert_non_null(strstr(text_of(response, "obstacle"), staying));
    world_free(w);
}

static void the_remaining_hosts_keep_their_quorum(void **state _unused_)
{
    const char *const all[] = {"hv3", NULL}, *const two[] = {NULL},
                      *const no_voter[] = {"hv4", NULL};
    expect_undo(all, "", NULL);
    expect_undo(all, "\"hv2\"", "start there: hv3;");
    expect_undo(two, "", "start there: hv2;");
    expect_undo(no_voter, "", "start there: hv2, hv4;");
    expect_undo(all, "\"hv2\",\"hv3\"", NULL);
    expect_undo(two, "\"hv2\"", NULL);
}

static void a_lost_quorum_prevents_no_undo(void **state _unused_)
{
    static const char *const absent[] = {"hv1", "hv8", "hv9"};
    struct world *w = world_new("");
    w->conf.voters = absent;
    call(w, "POST", "/v1/undo/preview", NULL, "{\"with\":[]}");
    _cleanup_json_ json_t *response = answered(w, 200);
    assert_true(json_is_null(json_at(response, "obstacle")));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_type_of_command_has_effects),
        cmocka_unit_test(a_preview_reveals_no_secret),
        cmocka_unit_test(a_preview_has_the_refusal_of_the_voters),
        cmocka_unit_test(a_file_of_an_absent_host_is_not_released),
        cmocka_unit_test(the_remaining_hosts_keep_their_quorum),
        cmocka_unit_test(a_lost_quorum_prevents_no_undo),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
