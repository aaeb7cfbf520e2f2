/* Slips of spelling that are read from a policy's source. */
#include "tests/lib/test.h"

#include "planner/worker/words.h"
#include "proto/base/util.h"

struct said {
    size_t warnings;
    char error[ERR_MSG_MAX];
};

static struct said check(const char *source)
{
    struct said s = {0};
    struct err err = {0};
    json_t *warnings = json_array();
    if (words_check("p.lua", source, warnings, &err) < 0)
        snprintf(s.error, sizeof s.error, "%s", err.msg);
    s.warnings = json_array_size(warnings);
    json_decref(warnings);
    return s;
}

static void a_misspelt_state_is_named_with_its_line(void **state)
{
    (void)state;
    static const char *const slips[] = {
        "-- [[\nif h.state == 'drainnig' then end",
        "--[==[\n]]]==] return h . state ~= \"drainnig\"",
        "local s = 'a\\'\\\\'\nreturn vms:where{ name = 'x', state = 'drainnig' }",
        "\nreturn 'drainnig' == h.state",
        "\nreturn hosts:any{ state = 'drainnig' }",
        "local s = [=[ ]] ' \n]=] return hosts:where({state='drainnig'})",
    };
    for (size_t i = 0; i < ARRAY_SIZE(slips); i++)
        assert_string_equal(check(slips[i]).error,
                            "p.lua:2: there is no state 'drainnig'; did you mean 'draining'?");
}

static void what_is_right_or_the_policys_own_passes(void **state)
{
    (void)state;
    static const char *const fine[] = {
        "return h.state == 'draining' or v.state ~= \"paused\"",
        "-- h.state == 'drainnig'",
        "local t = { state = 'drainnig' }",
        "log(\"h.state == 'drainnig'\")",
        "return h.tags.state_of == 'drainnig'",
        "return hosts:where{ state = 'up' }, { state = 'drainnig' }",
        "return h.tags.state == 'drainnig'",
        "local t = vm.host.tags; return t.state == 'standby-db' or 'drainnig' == t.state",
        "local v = h.tags; return v.owners",
        "local h = { tag = 1 } return h.tag, h.other, h:names(), h:lower(), v.age, x.host.tag",
        "return host.temp.cpu, vm.host.cpu.cores, host:after(vm).mem:pct(), c.window.ends_in",
        "return l:sort_by('-mem.max'), l:sum('load'), l:max('tags.x'), past:max('5m')",
        "return l:sum('cpu.' .. what), l:where{ tags = { own = 1 }, owner = f(1, 2) }",
        "local P = policy{} function P.score(c, vm) for _, vm in f() do x = vm.own end end",
        "local P = policy{} function P.score(c, a) return f(function(a) return a.own end) end",
        "local P = policy{} function P.score(c, a) if a then end end return a.own",
        "local P = policy{} function M.score(c, a) return a.own end",
        "local P = policy{} function P.verify(",
        "host:after(",
        "'",
        "[==[",
        "--[[",
        "",
    };
    for (size_t i = 0; i < ARRAY_SIZE(fine); i++) {
        struct said s = check(fine[i]);
        assert_string_equal(s.error, "");
        assert_int_equal(s.warnings, 0);
    }
}

static void a_misspelt_field_is_found_without_running(void **state)
{
    (void)state;
    static const char *const slips[][2] = {
        {"return 'a' .. host.tag.x", "a host has no field 'tag'; did you mean 'tags'?"},
        {"print(why.mesage)", "a why has no field 'mesage'; did you mean 'message'?"},
        {"x = move.to:after(move.vm).cpu.utl", "a cpu has no field 'utl'; did you mean 'util'?"},
        {"x = c.window.opn", "a window has no field 'opn'; did you mean 'open'?"},
        {"local P = policy{} function P.filter(c, a, b) if a then return a.temp end end",
         "a vm has no field 'temp'"},
        {"l:sort_by('-dirty_rat')", "has a field 'dirty_rat'; did you mean 'dirty_rate'?"},
        {"l:sum 'mem.comitted'", "has a field 'comitted'; did you mean 'committed'?"},
        {"l:where{ name = 'a', ownr = 'b' }", "has a field 'ownr'; did you mean 'owner'?"},
        {"x:history('temp.inlt')",
         "no history for the metric 'temp.inlt'; did you mean 'temp.inlet'?"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(slips); i++) {
        struct said s = check(slips[i][0]);
        if (strstr(s.error, slips[i][1]) == NULL)
            fail_msg("%s: '%s'", slips[i][0], s.error);
    }
}

static void a_word_of_another_kind_is_a_warning(void **state)
{
    (void)state;
    struct said s = check("if v.state == 'shut off' then end");
    assert_string_equal(s.error, "");
    assert_int_equal(s.warnings, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_misspelt_state_is_named_with_its_line),
        cmocka_unit_test(what_is_right_or_the_policys_own_passes),
        cmocka_unit_test(a_misspelt_field_is_found_without_running),
        cmocka_unit_test(a_word_of_another_kind_is_a_warning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
