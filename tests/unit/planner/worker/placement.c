/* The policies' part in a placement. Without policies, host a is the best, then b, then c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "planner/worker/evaluate/handlers.h"
#include "proto/canon.h"

#define HOST(name, cores)                                                                          \
    "{\"name\":\"" name "\",\"state\":\"up\",\"cpu\":{\"cores\":" #cores ",\"used_cores\":0},"     \
    "\"memory\":{\"total_mib\":16000}}"

static const char snapshot[] =
    "{\"schema\":\"skein.snapshot/1\",\"taken_at\":\"2026-01-01T00:00:00Z\",\"vms\":[],"
    "\"hosts\":[" HOST("a", 64) "," HOST("b", 4) "," HOST("c", 2) "]}";

/* want: the hosts of `count` VMs; warning: a part of the first warning, or NULL for no warning. */
static void expect_in(const char *fleet, bool triggers, bool guards, const char *hooks, int count,
                      const char *want, const char *warning)
{
    _cleanup_(freep) char *source = xasprintf(
        "local P = policy { name = 'p', api = 1, goal = 'balance', class = 'optimise'%s }\n"
        "function P.trigger() return %s end\n%s\nreturn P",
        guards ? ", guards = true" : "", triggers ? "true" : "false", hooks);
    _cleanup_json_ json_t *task = json_pack(
        "{s:{s:i, s:i, s:i, s:{s:s}}, s:[{s:s, s:s}]}", "request", "vcpus", 1, "memory_mib", 100,
        "count", count, "tags", "ha", "shop", "policies", "name", "p", "source", source);
    _cleanup_(freep) char *text = json_dumps(task, 0);
    const struct worker_request req = {.snapshot = fleet,
                                       .snapshot_len = strlen(fleet),
                                       .moves = text,
                                       .limits = {.lua_ms = 10000, .lua_mib = 64}};
    _cleanup_json_ json_t *reply = NULL;
    _cleanup_(buf_done) struct buf got = {0};
    struct err err;
    assert_int_equal(placement_run(&req, NULL, &reply, &err), 0);
    const json_t *answer = json_object_get(json_object_get(reply, "notes"), "answer");
    const json_t *hosts = json_object_get(answer, "hosts");
    const char *first = json_string_value(json_array_get(json_object_get(answer, "warnings"), 0));
    buf_adds(&got, "");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        buf_adds(&got, json_string_value(json_array_get(hosts, i)));
    assert_string_equal(got.data, want);
    assert_true(warning != NULL ? first != NULL && strstr(first, warning) != NULL : first == NULL);
}

static void expect(bool guards, const char *hooks, int count, const char *want, const char *warning)
{
    expect_in(snapshot, false, guards, hooks, count, want, warning);
}

#define ONE_VM_EACH                                                                                \
    "function P.filter(_, _, h) if #h.vms > 0 then return reject('X', 'taken') end end"

static void test_consolidation_keeps_the_spare_host_empty(void **state)
{
    (void)state;
    static const char fleet[] =
        "{\"schema\":\"skein.snapshot/1\",\"taken_at\":\"2026-01-01T00:00:00Z\",\"vms\":[],"
        "\"hosts\":[{\"name\":\"a\",\"state\":\"up\",\"cpu\":{\"cores\":64,\"used_cores\":0},"
        "\"memory\":{\"total_mib\":16000},\"power\":{\"can_wake\":true,\"standby_allowed\":true}}"
        "," HOST("b", 4) "," HOST("c", 2) "]}";
    const char *packs = "function P.objective() return { goal = 'consolidate' } end";
    expect_in(fleet, true, false, packs, 1, "b", NULL);
    expect_in(fleet, false, false, packs, 1, "a", NULL);
    expect_in(fleet, true, false, "", 1, "a", NULL);
}

static void test_guard_is_binding(void **state)
{
    (void)state;
    expect(true, "", 3, "aaa", NULL);
    expect(true, ONE_VM_EACH, 3, "abc", NULL);
    expect(true, ONE_VM_EACH, 4, "", NULL);
    expect(true, "function P.filter() error('broken') end", 1, "", NULL);
}

static void test_other_policies_rank(void **state)
{
    (void)state;
    expect(false, "function P.filter(_, _, h) return h.name ~= 'a' end", 1, "b", NULL);
    expect(false, "function P.filter() return false end", 1, "a", "a is the last resort");
    expect(false, "function P.filter() error('broken') end", 1, "a", "policy p failed");
    expect(false, "function P.rules() return { { type = 'anti-affinity', tag = 'ha' } } end", 3,
           "abc", NULL);
    expect(false, "function P.objective() return { limits = { { of = 'mem', max = 1 } } } end", 3,
           "abc", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_guard_is_binding),
        cmocka_unit_test(test_consolidation_keeps_the_spare_host_empty),
        cmocka_unit_test(test_other_policies_rank),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
