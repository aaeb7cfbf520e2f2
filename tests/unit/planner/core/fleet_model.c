/* A fleet means the same whether it is resolved directly, or written and parsed. */
#include "tests/lib/test.h"

#include "planner/core/model/fields_write.h"
#include "planner/core/model/model_fields.h"
#include "tests/lib/clusters.h"
#include "tests/lib/fleet_text.h"

static void assert_same_record(const struct field_shape *shape, const void *a, const void *b)
{
    _cleanup_(buf_done) struct buf x = {0}, y = {0};
    fields_write_text(shape->fields, a, &x);
    fields_write_text(shape->fields, b, &y);
    assert_string_equal(x.data, y.data);
}

static void assert_resolves_like(const struct fleet_model *fleet, const char *text)
{
    _cleanup_(model_freep) struct model *direct = NULL, *parsed = NULL;
    struct err err = {0};
    assert_ok(model_from_fleet(fleet, &direct, &err), &err);
    assert_ok(model_parse(text, strlen(text), &parsed, &err), &err);
    assert_int_equal(direct->n_hosts, parsed->n_hosts);
    assert_int_equal(direct->n_vms, parsed->n_vms);
    assert_int_equal(direct->n_rules, parsed->n_rules);
    for (int h = 0; h < direct->n_hosts; h++) {
        assert_same_record(&model_host_shape, &direct->hosts[h], &parsed->hosts[h]);
        assert_int_equal(direct->hosts[h].cpu_class, parsed->hosts[h].cpu_class);
    }
    for (int v = 0; v < direct->n_vms; v++) {
        assert_same_record(&model_vm_shape, &direct->vms[v], &parsed->vms[v]);
        assert_int_equal(direct->vms[v].host, parsed->vms[v].host);
        assert_int_equal(direct->vms[v].in_flight_to, parsed->vms[v].in_flight_to);
    }
    for (int r = 0; r < direct->n_rules; r++)
        assert_int_equal(direct->rules[r].n_vms, parsed->rules[r].n_vms);
}

/* Returns the fleet's text, after comparing it with the fleet's other forms. */
static char *checked_text(const struct fleet_model *fleet)
{
    static const char *const sets[] = {"hosts", "vms", "rules", NULL};
    _cleanup_json_ json_t *json = fleet_to_json(fleet);
    _cleanup_(freep) char *expected = NULL;
    struct buf text = {0};
    struct err err = {0};
    size_t len;
    assert_ok(canon_dump_sets(json, sets, &expected, &len, &err), &err);
    assert_ok(fleet_write_text(fleet, NULL, &text, &err), &err);
    assert_string_equal(text.data, expected);
    assert_resolves_like(fleet, expected);
    return buf_take(&text);
}

static void random_fleets_keep_their_meaning(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct dice dice = {seed, 100};
        struct cluster c;
        cluster_make(&dice, &c);
        _cleanup_(freep) char *text = cluster_snapshot(&c, &dice);
        _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(text);
        assert_resolves_like(fleet, text);
        free(checked_text(fleet));
        cluster_done(&c);
    }
}

static void a_snapshot_gains_no_defaults(void **state _unused_)
{
    static const char text[] =
        "{\"hosts\":[{\"external\":{\"a\":-1.5,\"b\":2},\"name\":\"h\",\"networks\":[],"
        "\"power\":{\"curve_watts\":[0,1,2,3,4,5,6,7,8,9,10.5]},\"storage\":[]}],"
        "\"schema\":\"skein.snapshot/1\",\"vms\":[{\"carrier\":\"nova\","
        "\"files\":[{\"path\":\"/a\"}],\"last_move\":\"2026-12-01T00:00:00Z\","
        "\"needs\":[\"secret@vda:1\"],\"tags\":{\"\\\"\":\"\"},\"uuid\":\"u\"}]}";
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(text);
    _cleanup_(freep) char *written = checked_text(fleet);
    assert_string_equal(written, text);
}

static void bad_values_are_unknown(void **state _unused_)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    struct model_host *h = fleet_put_host(fleet, "h");
    h->cores = -1;
    h->total_mib = h->observed_at = INT64_MAX;
    h->arch = "";
    h->qemu = "\xc3";
    fleet_set_tag(fleet, &h->tags, "\xff", "a");
    fleet_append_text(fleet, &h->networks, "\xff");
    fleet_append_text(fleet, &h->networks, "br0");
    _cleanup_(freep) char *text = checked_text(fleet);
    assert_non_null(strstr(text, "[{\"name\":\"h\",\"networks\":[\"br0\"]}]"));
}

static void edits_keep_the_index_and_borrowed_lists_intact(void **state _unused_)
{
    const char *borrowed[] = {"br0", "unused"};
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_put_host(fleet, "a");
    fleet_put_host(fleet, "b")->arch = "replaced";
    fleet_put_host(fleet, "b")->networks = (struct model_strings){borrowed, 1, true};
    fleet_remove_host(fleet, fleet_find_host(fleet, "a"));
    assert_null(fleet_find_host(fleet, "a"));
    struct model_host *h = fleet_find_host(fleet, "b");
    fleet_set_tag(fleet, &h->tags, "z", "1");
    fleet_append_text(fleet, &h->networks, "br1");
    fleet_set_tag(fleet, &h->tags, "y", "2");
    fleet_set_tag(fleet, &h->tags, "z", "3");
    assert_string_equal(borrowed[1], "unused");
    _cleanup_(freep) char *text = checked_text(fleet);
    assert_non_null(strstr(
        text,
        "[{\"name\":\"b\",\"networks\":[\"br0\",\"br1\"],\"tags\":{\"y\":\"2\",\"z\":\"3\"}}]"));
}

static void an_assumed_vm_is_read_strictly(void **state _unused_)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    _cleanup_json_ json_t *text = json_string("{}"), *vm = json_pack("{s:s}", "vcpus", "two");
    struct err err = {0};
    assert_err(fleet_assume_vm(fleet, text, "h", VM_RUNNING, &err), &err, ERR_INVALID,
               "vms[0]: must be an object");
    assert_err(fleet_assume_vm(fleet, vm, "h", VM_RUNNING, &err), &err, ERR_INVALID,
               "vms[0].vcpus: must be a number");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_fleets_keep_their_meaning),
        cmocka_unit_test(a_snapshot_gains_no_defaults),
        cmocka_unit_test(bad_values_are_unknown),
        cmocka_unit_test(edits_keep_the_index_and_borrowed_lists_intact),
        cmocka_unit_test(an_assumed_vm_is_read_strictly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
