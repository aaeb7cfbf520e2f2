/* Small invented servers, which are also the fuzzer's corpus. To add a user's server, store the
 * member "redfish" of skein bmc dump there. */
#include "agent/io/host/sensors/bmc.h"
#include "tests/lib/redfish_replay.h"
#include "tests/lib/test.h"

struct outcome {
    struct sensors_reading reading;
    struct err err;
    char lines[1024];
    size_t requests;
};

static json_t *load(const char *name)
{
    _cleanup_(freep) char *path =
        xasprintf(SKEIN_SOURCE_DIR "/tests/fuzz/corpus/agent_io_redfish/%s", name);
    json_t *resources = json_load_file(path, 0, NULL);
    assert_non_null(resources);
    return resources;
}

static struct outcome read_server(json_t *resources, const char *named, const char *serial,
                                  json_t *layout)
{
    _cleanup_(redfish_done) struct redfish r = {redfish_replay, resources,
                                                .layout = json_incref(layout)};
    _cleanup_(machine_freep) Skein__Machine *host = machine_new(NULL, serial, NULL);
    _cleanup_(sensor_list_done) struct sensor_list list = {0};
    struct redfish_system system;
    struct outcome o = {0};
    if (redfish_select_system(&r, named, host, &system, &o.err) < 0)
        return o;
    _cleanup_(freep) char *lines = redfish_replay_sensors(&r, &system);
    snprintf(o.lines, sizeof o.lines, "%s", lines);
    bmc_parse(lines, &list);
    sensors_judge(list.items, list.n, NULL, &o.reading);
    o.err = r.failure;
    o.requests = json_object_size(r.responses);
    return o;
}

static void a_blade_takes_only_air_and_parts_from_its_enclosure(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("blades");
    struct outcome o = read_server(server, NULL, "SN4711", NULL);
    assert_int_equal(o.reading.cpu, 51000);
    assert_int_equal(o.reading.inlet, 21000);
    assert_int_equal(o.reading.inlet_max, 45000);
    assert_int_equal(o.reading.watts, QUANTITY_UNKNOWN);
    assert_string_equal(o.reading.failed_parts, "Fan 4");
    json_object_del(server, "/t1");
    assert_int_equal(read_server(server, NULL, "SN4711", NULL).reading.cpu, QUANTITY_UNKNOWN);
}

static void a_system_is_never_guessed(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("blades");
    assert_int_equal(read_server(server, "/s/SN4712", NULL, NULL).reading.cpu, 62000);
    assert_int_equal(read_server(server, NULL, NULL, NULL).err.code, ERR_CONFLICT);
    assert_int_equal(read_server(server, NULL, "SN9000", NULL).err.code, ERR_CONFLICT);
    assert_int_equal(read_server(server, "/s/SN4712", "SN4711", NULL).err.code, ERR_CONFLICT);
    json_object_del(server, "/s/SN4711");
    assert_int_equal(read_server(server, NULL, NULL, NULL).err.code, ERR_CONFLICT);
}

static void a_gpu_board_is_not_the_server(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("gpu-board");
    struct outcome o = read_server(server, NULL, NULL, NULL);
    assert_int_equal(o.reading.inlet, 25000);
    assert_int_equal(o.reading.cpu, 48000);
    assert_int_equal(o.reading.watts, QUANTITY_UNKNOWN);
}

static void contexts_are_cross_checked(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("wrong-contexts");
    struct outcome o = read_server(server, NULL, NULL, NULL);
    assert_int_equal(o.reading.inlet, QUANTITY_UNKNOWN);
    assert_int_equal(o.reading.cpu, 47000);
    assert_int_equal(o.reading.fan_percent, 30000);
}

static void the_newer_schemas_are_read(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("subsystems");
    struct outcome o = read_server(server, NULL, NULL, NULL);
    assert_true(starts_with(o.lines, "C\t23.000\tInlet\tInlet\t36.000\t44.000\n"));
    assert_int_equal(o.reading.cpu, 55000);
    assert_int_equal(o.reading.outlet, 37000);
    assert_int_equal(o.reading.watts, 310000);
    assert_int_equal(o.reading.fan_percent, 40000);
    assert_string_equal(o.reading.failed_parts, "power supply 1 (Bay)");
    json_object_del(json_object_get(server, "/n/inlet"), "Reading");
    assert_int_equal(read_server(server, NULL, NULL, NULL).reading.inlet, QUANTITY_UNKNOWN);
    json_object_set_new(server, "/n", json_string("IO"));
    o = read_server(server, NULL, NULL, NULL);
    assert_int_equal(o.reading.inlet, 24000);
    assert_int_equal(o.reading.cpu, 56000);
    assert_int_equal(o.err.code, ERR_IO);
}

static void the_layout_saves_requests_but_supplies_no_reading(void **state _unused_)
{
    _cleanup_json_ json_t *server = load("subsystems"), *layout = json_object();
    read_server(server, NULL, NULL, layout);
    /* Three temperatures, a fan, a power supply and the power. */
    assert_int_equal(read_server(server, NULL, NULL, layout).requests, 6);
    json_object_set_new(server, "/n/inlet", json_string("UNAVAILABLE"));
    struct outcome o = read_server(server, NULL, NULL, layout);
    assert_string_equal(o.lines, "");
    assert_int_equal(o.requests, 1);
}

static void a_dump_replays_without_identifiers(void **state _unused_)
{
    static const char *const names[] = {"blades", "subsystems", "wrong-contexts", "gpu-board"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_json_ json_t *server = load(names[i]);
        _cleanup_(redfish_done) struct redfish r = {.request = redfish_replay, .context = server};
        _cleanup_json_ json_t *dump = redfish_dump(&r);
        _cleanup_(freep) char *text = json_dumps(dump, 0);
        assert_null(strstr(text, "SN471"));
        assert_null(strstr(text, "hunter2"));
        assert_null(strstr(text, "example.org"));
        struct outcome before = read_server(server, NULL, "SN4711", NULL);
        struct outcome after = read_server(dump, i == 0 ? "/s/REDACTED1" : NULL, NULL, NULL);
        assert_string_equal(before.lines, after.lines);
    }
}

static void a_list_is_read_with_all_its_pages_or_not_at_all(void **state _unused_)
{
    _cleanup_json_ json_t *server =
        json_pack("{s:{s:[i], s:s}, s:{s:[i], s:s}, s:{s:[i]}}", "/l", "Members", 1,
                  "Members@odata.nextLink", "https://bmc/l?$skip=1", "/l?$skip=1", "Members", 2,
                  "Members@odata.nextLink", "?$skip=2", "/l?$skip=2", "Members", 3);
    _cleanup_json_ json_t *broken = json_deep_copy(server);
    _cleanup_(redfish_done) struct redfish whole = {.request = redfish_replay, .context = server};
    _cleanup_(redfish_done) struct redfish part = {.request = redfish_replay, .context = broken};
    assert_int_equal(json_array_size(json_at(redfish_get(&whole, "/l"), "Members")), 3);
    json_object_del(broken, "/l?$skip=2");
    assert_null(redfish_get(&part, "/l"));
    assert_int_equal(part.failure.code, ERR_IO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_blade_takes_only_air_and_parts_from_its_enclosure),
        cmocka_unit_test(a_system_is_never_guessed),
        cmocka_unit_test(a_gpu_board_is_not_the_server),
        cmocka_unit_test(contexts_are_cross_checked),
        cmocka_unit_test(the_newer_schemas_are_read),
        cmocka_unit_test(the_layout_saves_requests_but_supplies_no_reading),
        cmocka_unit_test(a_dump_replays_without_identifiers),
        cmocka_unit_test(a_list_is_read_with_all_its_pages_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
