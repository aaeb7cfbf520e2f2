/* Cluster settings on top of agent.conf: precedence, validation and secrets. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/config/effective.h"
#include "proto/canon.h"

static int load_file(void **state)
{
    char path[] = "/tmp/skein-config-XXXXXX";
    struct err err;
    FILE *f = fdopen(mkstemp(path), "w");
    assert_non_null(f);
    fputs("cluster = \"dc1\"; host = \"hv1\"; mesh = { listen = \"127.0.0.1:7440\"; };\n"
          "raft = { voters = [ \"hv1\" ]; }; limits = { total = 3; inflow_per_host = 2; };\n"
          "notices = { to = [ \"command:/bin/true\", \"slack:https://a.example/s3cret\" ];\n"
          "  smtp = \"smtp://u:s3cret@m.example\"; smtp_user = \"u\";\n"
          "  smtp_password_file = \"/etc/password\"; };\n",
          f);
    assert_int_equal(fclose(f), 0);
    assert_ok(config_load(path, (struct config **)state, &err), &err);
    return unlink(path);
}

static int free_file(void **state)
{
    config_free(*state);
    return 0;
}

static const char *source_of(const struct effective *e, const char *key)
{
    const json_t *one;
    size_t i;
    json_array_foreach(effective_shown(e), i, one)
    {
        if (strcmp(json_string_value(json_object_get(one, "key")), key) == 0)
            return json_string_value(json_object_get(one, "source"));
    }
    return "none";
}

static void the_cluster_overrides_the_file_and_adds_receivers(void **state)
{
    struct err problem;
    _cleanup_json_ json_t *values =
        json_pack("{ss ss ss ss ss ss ss ss}", "limits.total", "9", "policies.hold_s", "1.5h",
                  "limits.inflow_per_host", "many", "future.key", "1", "notices.to.same",
                  "slack:https://a.example/s3cret", "notices.to", "mail:ops@example.org",
                  "issuer.from", "hv1:7444, [::1]:7444", "notices.smtp", "smtp://other.example");
    _cleanup_(effective_freep) struct effective *e = effective_new(*state, values, &problem);
    const struct config *c = effective_config(e);
    assert_int_equal(c->limits_total, 9);
    assert_int_equal(c->policies_hold_s, 5400);
    assert_int_equal(c->limits_inflow_per_host, 2);
    assert_non_null(strstr(problem.msg, "limits.inflow_per_host"));
    assert_string_equal(source_of(e, "limits.total"), "cluster");
    assert_string_equal(source_of(e, "limits.inflow_per_host"), "agent.conf");
    assert_string_equal(source_of(e, "limits.outflow_per_host"), "default");
    assert_int_equal(c->notices.n_to, 3);
    assert_string_equal(c->notices.names[0], "notices.to[0]");
    assert_string_equal(c->notices.names[1], "notices.to.same");
    assert_string_equal(c->notices.to[2], "mail:ops@example.org");
    assert_string_equal(c->issuer_from[1], "[::1]:7444");
    assert_string_equal(c->notices.smtp_password_file, ""); /* it is meant for another server */
}

static void secrets_are_hidden(void **state)
{
    struct err problem;
    _cleanup_json_ json_t *values =
        json_pack("{ss ss ss ss ss ss}", "notices.to.a", "ntfy:https://:s3cret@n.example/s3cret",
                  "notices.to.b", "https://b.example?s3cret", "notices.to.c",
                  "https://u:s3cret/x@c.example/", "notices.to.d", "teams:HTTPS://d.example#s3cret",
                  "report.export", "https://e.example/s3cret", "notices.smtp_password", "s3cret");
    _cleanup_(effective_freep) struct effective *e = effective_new(*state, values, &problem);
    _cleanup_json_ json_t *both = json_pack("[O, O]", effective_shown(e), effective_compared(e));
    _cleanup_(freep) char *text = json_dumps(both, 0);
    assert_int_equal(problem.code, ERR_OK);
    assert_null(strstr(text, "s3cret"));
    assert_non_null(strstr(text, "\"ntfy:https://n.example/(hidden)\""));
}

static void invalid_changes_are_refused(void **state)
{
    static const char *const cases[][3] = {
        {"limits.total", "2.5", "whole number"},
        {"limits.total", "", "whole number"},
        {"limits.total", "5m", "whole number"},
        {"limits.min_gain", "nan", "from 0 to 100"},
        {"plans.lifetime_s", "2y", "a duration such as"},
        {"notices.to", "slack:s3cret", "expected slack:URL"},
        {"notices.to", "slak:https://a.example/s3cret", "mail:ADDRESS or a plain URL"},
        {"notices.to", "command:notify", "only in agent.conf"},
        {"notices.to", "json:command:/bin/true", "cannot run a program"},
        {"report.export", "command:/bin/true", "cannot run a program"},
        {"report.export", "slack:https://a.example/s3cret", "expected an https://"},
        {"notices.smtp", "smtp://u:s3cret@m.example", "must not contain credentials"},
        {"notices.smtp_password_file", "/etc/password", "not a cluster setting"},
        {"notices.to[0]", "mail:a@b", "not a cluster setting"},
        {"notices.ignore", "SKEIN_FROZEN,FROZEN", "unknown health code \"FROZEN\""},
        {"issuer.from", "hv1", "HOST:PORT"},
        {"notice.to", "mail:a@b", "did you mean notices.to?"},
        {"https://a.example/s3cret", "x", "there is no setting"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *changes = json_pack("{ss}", cases[i][0], cases[i][1]);
        struct err err;
        assert_true(effective_check(*state, changes, &err) < 0);
        if (strstr(err.msg, cases[i][2]) == NULL || strstr(err.msg, "s3cret") != NULL)
            fail_msg("%s: %s", cases[i][0], err.msg);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cluster_overrides_the_file_and_adds_receivers),
        cmocka_unit_test(secrets_are_hidden),
        cmocka_unit_test(invalid_changes_are_refused),
    };
    return cmocka_run_group_tests(tests, load_file, free_file);
}
