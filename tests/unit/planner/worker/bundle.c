/* A bundle splits into its files, is stable, and is plain Lua. */
#include "tests/lib/test.h"

#include "planner/core/model/bundle.h"
#include "planner/core/model/shipped.h"
#include "planner/worker/sandbox/sandbox.h"

#define PARAMETERS "--[==[skein:params {\"n\":1}]==] "
#define POLICY "return require 'a.b' + require('c') -- no final newline"

static int read_module(const void *ctx _unused_, const char *name, char **ret,
                       struct err *err _unused_)
{
    *ret = xstrdup(strcmp(name, "c") == 0 ? "return 2" : "return 20 * require 'c'\n");
    return 0;
}

static char *bundle(const char *text, bundle_reader *reader)
{
    char *made = NULL;
    size_t len;
    assert_int_equal(
        bundle_make(text, strlen(text), "p.lua", reader, NULL, &made, &len, &(struct err){0}), 0);
    return made;
}

static void a_bundle_keeps_its_files(void **state _unused_)
{
    _cleanup_(freep) char *once = bundle(PARAMETERS POLICY, read_module);
    _cleanup_(freep) char *twice = bundle(once, NULL), *plain = bundle("return 1", NULL);
    struct bundle files;
    assert_string_equal(twice, once);
    assert_string_equal(plain, "return 1");
    assert_memory_equal(once, PARAMETERS, strlen(PARAMETERS));
    bundle_split(once, strlen(once), &files);
    assert_int_equal(files.policy.len, strlen(POLICY));
    assert_memory_equal(files.policy.text, POLICY, strlen(POLICY));
    assert_int_equal(files.n_modules, 2);
    assert_string_equal(files.modules[0].name, "a.b");
    assert_int_equal(files.modules[1].len, strlen("return 2"));
}

/* Version 0.4.0 runs a bundle as one chunk, in a sandbox without `require`. */
static void a_bundle_runs_without_support_for_modules(void **state _unused_)
{
    _cleanup_(freep) char *text = bundle(PARAMETERS POLICY, read_module);
    _cleanup_(sandbox_freep) struct sandbox *sb = NULL;
    const struct sandbox_conf conf = {.memory_max = 16 << 20, .lua_ms = 10000};
    struct err err;
    assert_int_equal(sandbox_new(&conf, &sb, &err), 0);
    assert_int_equal(sandbox_load(sb, text, strlen(text), "p.lua", false, &err), 0);
    assert_int_equal(sandbox_call(sb, 0, 1, &err), 0);
    assert_int_equal(lua_tointeger(sandbox_lua(sb), -1), 42);
}

static void shipped_policies_contain_their_modules(void **state _unused_)
{
    for (size_t i = 0, len = 0; shipped_name(i) != NULL; i++) {
        const char *source = shipped_policy(shipped_name(i), &len);
        _cleanup_(freep) char *text = xasprintf("%.*s", (int)len, source);
        assert_ptr_equal(shipped_source_share(bundle(text, NULL), len), source);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bundle_keeps_its_files),
        cmocka_unit_test(a_bundle_runs_without_support_for_modules),
        cmocka_unit_test(shipped_policies_contain_their_modules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
