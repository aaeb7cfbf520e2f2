/* The commands in remedies reach virsh with the VM's exact name, whatever that name is. */
#include "tests/lib/test.h"

#include "planner/core/planner.h"
#include "proto/canon.h"
#include "tests/lib/shell_run.h"

#define UUID "00000000-0000-4000-8000-000000000001"

/* The remedy for a migration from a to b, if the VM has the members of `fault`. The host b has a
 * VM called `namesake`. */
static char *remedy_for(const char *name, json_t *fault, const char *namesake, const char *offer)
{
    static const char host[] = "{s:s, s:s, s:{s:i}, s:{s:i}, s:[s]}";
    static const char vm[] = "{s:s, s:s, s:s, s:s, s:i, s:i}";
    struct err err = {0};
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    json_t *subject = json_pack(vm, "name", name, "uuid", UUID, "host", "a", "state", "running",
                                "vcpus", 1, "memory_mib", 512);
    json_object_update_new(subject, fault);
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:[o, o], s:[o, o]}", "schema", "skein.snapshot/1", "hosts",
                  json_pack(host, "name", "a", "state", "up", "cpu", "cores", 8, "memory",
                            "total_mib", 8192, "offers", "tpm:"),
                  json_pack(host, "name", "b", "state", "up", "cpu", "cores", 4, "memory",
                            "total_mib", 8192, "offers", offer),
                  "vms", subject,
                  json_pack(vm, "name", namesake, "uuid", "00000000-0000-4000-8000-000000000002",
                            "host", "b", "state", "stopped", "vcpus", 1, "memory_mib", 512));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    int v = model_find_vm(m, UUID);
    if (fit_may_leave(m, v, &why) == FIT_OK)
        assert_int_not_equal(fit_compatible(m, v, model_find_host(m, "b"), false, &why), FIT_OK);
    return xstrdup(why.relax);
}

static void check_remedies(const char *name, const char *argument)
{
    static const char *const faults[] = {
        "{\"vcpus\": 8}",
        "{\"devices\": [\"gpu\"]}",
        "{\"blockers\": [\"BLOCKED: {vm} is odd; change it (virsh edit {vm}), and restart it\"]}",
        "{\"needs\": [\"file/cd@sda:/a.iso 1\"]}",
        "{\"needs\": [\"file/disk@$(mark):/a.img 1\"]}",
        "{\"needs\": [\"file/backing@+vda:/a.img 1\"]}",
        "{\"needs\": [\"stale/state@checkpoints:b\"]}",
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        _cleanup_(freep) char *remedy =
            remedy_for(name, json_loads(faults[i], 0, NULL), "other", "file:");
        assert_command_passes(remedy, "virsh ", argument);
    }
    _cleanup_(freep) char *rename = remedy_for(name, json_object(), name, "file:");
    assert_command_passes(rename, "virsh ", argument);
}

static void a_name_arrives_as_one_argument(void **state _unused_)
{
    for (size_t i = 0; i < ARRAY_SIZE(hostile_names); i++)
        check_remedies(hostile_names[i], hostile_names[i]);
}

static void the_uuid_replaces_a_name_that_virsh_would_misread(void **state _unused_)
{
    _cleanup_(freep) char *too_long = xasprintf("%200s", "'; mark");
    check_remedies("-rf", UUID);
    check_remedies("7", UUID);
    check_remedies(too_long, UUID);
}

static void the_name_of_a_pool_is_quoted(void **state _unused_)
{
    _cleanup_(freep) char *remedy =
        remedy_for("v", json_pack("{s:[s]}", "needs", "pool@vda:a; mark"), "other", "pool:");
    assert_command_passes(remedy, "virsh ", "a; mark");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_arrives_as_one_argument),
        cmocka_unit_test(the_uuid_replaces_a_name_that_virsh_would_misread),
        cmocka_unit_test(the_name_of_a_pool_is_quoted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
