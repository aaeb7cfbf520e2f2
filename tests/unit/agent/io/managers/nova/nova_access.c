/* Credentials as people have them, the catalog, microversions. */
#include "agent/io/managers/nova/access.h"

#include "tests/unit/agent/io/managers/nova/answers.h"

static void reads(const char *text, const char *cloud, const char *wanted)
{
    _cleanup_(nova_credentials_done) struct nova_credentials c = {0};
    struct err err = {0};
    assert_ok(nova_credentials_read(text, cloud, &c, &err), &err);
    _cleanup_(freep) char *got =
        xasprintf("%s %s [%s] %s %s", c.auth_url, c.id, c.secret, c.region != NULL ? c.region : "-",
                  c.interface != NULL ? c.interface : "-");
    assert_string_equal(got, wanted);
}

static void refuses(const char *text, const char *cloud, const char *why)
{
    struct nova_credentials c = {0};
    struct err err = {0};
    assert_err(nova_credentials_read(text, cloud, &c, &err), &err, ERR_INVALID, why);
    assert_null(strstr(err.msg, "hush"));
}

#define CLOUD(name, secret)                                                                        \
    "  " name ":\n    auth:\n      auth_url: https://k:5000/v3\n"                                  \
    "      application_credential_id: \"i\"\n      application_credential_secret: " secret "\n"
#define OPENRC(secret)                                                                             \
    "export OS_AUTH_URL=https://k\nOS_APPLICATION_CREDENTIAL_ID=i\n"                               \
    "export OS_APPLICATION_CREDENTIAL_SECRET=" secret "\n"

static void clouds_yaml(void **state _unused_)
{
    reads("# OS_CLOUD=x\r\n---\r\nclouds:\r\n\r\n" CLOUD(
              "a", "\"hush=\" # mine") "    regions:\n"
                                       "    - One\n    region_name: Region One  \r\n    interface: "
                                       "'internal'\n",
          "", "https://k:5000/v3 i [hush=] Region One internal");
    reads("clouds:\n" CLOUD("a", "one") CLOUD("'b'", "'it''s: #2'") "cache:\n  region_name: no\n",
          "b", "https://k:5000/v3 i [it's: #2] - -");
    reads("clouds:\n" CLOUD("a", "a#b$c"), NULL, "https://k:5000/v3 i [a#b$c] - -");
    refuses("clouds:\n" CLOUD("a", "hush") CLOUD("b", "hush"), "", "several clouds (a, b)");
    refuses("clouds:\n" CLOUD("a", "hush"), "c", "no cloud \"c\"; it has a");
    refuses("clouds:\n" CLOUD("a", "*hush"), "", "line 6: found undefined alias");
    refuses("clouds:\n" CLOUD("a", "\"hush"), "", "unexpected end of stream");
    refuses("clouds:\n" CLOUD("a", "[hush]"), "", "secret must be a plain string");
    refuses("clouds:\n" CLOUD("a", ""), "", "no application_credential_secret");
    refuses("{\"clouds\": {\"a\": \"hush\"}}", "", "neither a clouds.yaml");
    refuses("", "", "neither a clouds.yaml");
}

#define REGIONS                                                                                    \
    "    regions:\n    - name: one\n    - name: two\n      values:\n        auth:\n"               \
    "          auth_url: https://two\n"

static void clouds_yaml_keeps_its_structure(void **state _unused_)
{
    reads("clouds:\n" CLOUD("a", "s") "    region_name: one\n" REGIONS, "",
          "https://k:5000/v3 i [s] one -");
    reads("clouds:\n" CLOUD("a", "s") "    region_name: two\n" REGIONS, "",
          "https://two i [s] two -");
    reads("\xef\xbb\xbf"
          "common: &common {interface: internal}\n"
          "clouds: {a: {<<: *common, auth: {auth_url: 'https://k', application_credential_id: i,\n"
          "  application_credential_secret: s}}}\n",
          "", "https://k i [s] - internal");
    char deep[50001] = "";
    memset(deep, '[', sizeof deep - 1);
    struct nova_credentials c = {0};
    struct err err = {0};
    assert_err(nova_credentials_read(deep, "", &c, &err), &err, ERR_LIMIT,
               "nested more than 32 levels deep");
}

static void openrc(void **state _unused_)
{
    reads("#!/usr/bin/env bash\n" OPENRC("hush-_= # x") "export OS_REGION_NAME=\"R \\\"1\\\"\"\r\n"
                                                        "export OS_ENDPOINT_TYPE=internalURL\nif [ "
                                                        "-z \"$OS_REGION_NAME\" ]; then :; fi\n",
          "any", "https://k i [hush-_=] R \"1\" internal");
    reads(OPENRC("'$a:b'"), "", "https://k i [$a:b] - -");
    refuses(OPENRC("$(cat hush)"), "", "write the literal value");
    refuses("export OS_AUTH_URL=https://k\nexport OS_PASSWORD=hush\n", "",
            "passwords are not used");
}

static void urls(void **state _unused_)
{
    const char *const forms[] = {"https://k/id", "https://k/id/", "https://k/id/v3/",
                                 "https://k/id/v2.0"};
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        _cleanup_(freep) char *url = nova_token_url(forms[i]);
        assert_string_equal(url, "https://k/id/v3/auth/tokens");
    }
    _cleanup_(freep) char *old = nova_versions_url("https://n/v2.1/4f1c");
    _cleanup_(freep) char *now = nova_versions_url("https://n/compute/v2.1");
    assert_string_equal(old, "https://n/v2.1/");
    assert_string_equal(now, "https://n/compute/v2.1/");
}

static void catalog(void **state _unused_)
{
    _cleanup_json_ json_t *answer = parsed(
        "{'token': {'issued_at': '" NOON ".000000Z', 'expires_at': '2026-12-01T13:00:00.000000Z',"
        "'catalog': [{'type': 'image', 'endpoints': [{'interface': 'public', 'url': 'no'}]},"
        "{'type': 'compute', 'endpoints': [{'interface': 'public', 'region_id': 'A', 'url': 'a'},"
        "{'interface': 'internal', 'region_id': 'B', 'url': 'inner/'},"
        "{'interface': 'public', 'region_id': 'B', 'url': 'b'}]}]}}");
    struct nova_credentials c = {0};
    struct nova_grant grant;
    struct err err = {0};
    assert_err(nova_grant_read(answer, &c, &grant, &err), &err, ERR_NOT_FOUND,
               "public in A, internal in B, public in B; choose one");
    c.region = (char[]){"B"};
    assert_ok(nova_grant_read(answer, &c, &grant, &err), &err);
    assert_string_equal(grant.endpoint, "b");
    assert_int_equal(grant.renew_after, 40 * 60000);
    free(grant.endpoint);
    c = (struct nova_credentials){.interface = (char[]){"internal"}};
    assert_ok(nova_grant_read(answer, &c, &grant, &err), &err);
    assert_string_equal(grant.endpoint, "inner");
    free(grant.endpoint);
    assert_err(nova_grant_read(NULL, &c, &grant, &err), &err, ERR_NOT_FOUND, "no service");
}

static int newest(const char *least, const char *most)
{
    _cleanup_json_ json_t *doc =
        json_pack("{s:{s:s, s:s}}", "version", "min_version", least, "version", most);
    return nova_version_newest(doc, NULL);
}

static void microversions(void **state _unused_)
{
    assert_int_equal(newest("2.1", "2.103"), 103);
    assert_int_equal(newest("2.1", "2.30"), 30);
    assert_int_equal(newest("2.1", "2.9"), -ERR_UNSUPPORTED);
    assert_int_equal(newest("2.88", "2.120"), -ERR_UNSUPPORTED);
    assert_int_equal(newest("", ""), -ERR_UNSUPPORTED); /* the endpoint /v2 */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clouds_yaml), cmocka_unit_test(clouds_yaml_keeps_its_structure),
        cmocka_unit_test(openrc),      cmocka_unit_test(urls),
        cmocka_unit_test(catalog),     cmocka_unit_test(microversions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
