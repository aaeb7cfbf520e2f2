/* The pure parts of the client configuration, and of the hand-over of the issuer role. */
#include "tests/lib/test.h"

#include "agent/ctl/common/context.h"
#include "agent/ctl/setup/issuer_setting.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static void expect_servers(struct context *c, const char *hosts_text, const char *expected)
{
    _cleanup_json_ json_t *hosts = json_loads(hosts_text, 0, NULL);
    _cleanup_(buf_done) struct buf urls = {0};
    assert_non_null(hosts);
    context_learn(c, hosts);
    const json_t *servers = json_object_get(c->doc, "servers");
    for (size_t i = 0; i < json_array_size(servers); i++)
        buf_addf(&urls, "%s ", text_at(json_array_get(servers, i), "url") + strlen("https://"));
    assert_string_equal(urls.data, expected);
}

#define HOST(name, more) "{\"name\": \"" name "\", \"api_url\": \"https://" name "\"" more "}"
#define ALIVE ", \"alive\": true"
#define LEADER ALIVE ", \"planner\": true"

static void servers_follow_the_cluster(void **state _unused_)
{
    const struct cluster cluster = {.name = "dc1"};
    _cleanup_(context_freep) struct context *c = context_new_in("/nonexistent", &cluster, "ann");
    context_add_server(c, "a", "https://a");
    context_add_server(c, NULL, "https://tunnel");
    expect_servers(c, "[" HOST("a", LEADER) "," HOST("b", ALIVE) "," HOST("c", "") "]",
                   "a tunnel b ");
    /* A host without a leader may be cut off, so its list removes nothing. */
    expect_servers(c, "[" HOST("a", ALIVE) "]", "a tunnel b ");
    expect_servers(c, "[" HOST("a", LEADER) "," HOST("b", "") "]", "a tunnel b ");
    expect_servers(c, "[" HOST("a", LEADER) "," HOST("d", ALIVE) "]", "a tunnel d ");
}

static void unit_tests_have_no_configuration(void **state _unused_)
{
    struct context *c = NULL;
    struct err err = {0};
    assert_null(context_home());
    assert_ok(context_open(NULL, &c, &err), &err);
    assert_null(c);
}

static void expect_conf(const char *before, const char *listen, const char *after)
{
    static const char *const retired[] = {"10.0.0.1:7444", "hv1:7444"};
    _cleanup_(freep) char *text = issuer_setting_update(before, retired, 2, "new:7444", listen);
    _cleanup_(freep) char *again = issuer_setting_update(text, retired, 2, "new:7444", listen);
    assert_string_equal(text, after);
    assert_string_equal(again, after);
}

static void the_issuer_setting_changes_and_nothing_else(void **state _unused_)
{
    expect_conf("# issuer = { }\nissuer = { from = [ \"10.0.0.1:7444\" ]; };\nx = \"hv1:7444\";\n",
                NULL,
                "# issuer = { }\nissuer = { from = [ \"new:7444\" ]; };\nx = \"hv1:7444\";\n");
    expect_conf("issuer:\n{\n  # listen = \"\";\n  from = [ \"hv1:7444\", \"hv11:7444\" ];\n};\n",
                "new:7444",
                "issuer:\n{ listen = \"new:7444\";\n  # listen = \"\";\n  from = [ \"new:7444\", "
                "\"hv11:7444\" ];\n};\n");
    expect_conf("issuer = { listen = \"10.0.0.1:7444\"; from = [ \"10.0.0.1:7444\" ]; };\n", NULL,
                "issuer = { from = [ \"new:7444\" ]; };\n");
    expect_conf("issuer = { listen = \"own:7444\"; };\n", NULL,
                "issuer = { listen = \"own:7444\"; };\n");
    expect_conf("host = \"a\";\n", NULL, "host = \"a\";\n");
    expect_conf("host = \"a\";\n", "new:7444",
                "host = \"a\";\n\nissuer = { listen = \"new:7444\"; from = [ \"new:7444\" ]; };\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(servers_follow_the_cluster),
        cmocka_unit_test(unit_tests_have_no_configuration),
        cmocka_unit_test(the_issuer_setting_changes_and_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
