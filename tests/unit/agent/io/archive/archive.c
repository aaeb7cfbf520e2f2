/* The archive on real SQLite files: tiers, gaps, replication, events, the summary and old data. */
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/archive/alarms.h"
#include "agent/io/archive/import.h"
#include "agent/io/archive/queries.h"
#include "agent/io/archive/restore.h"
#include "agent/io/effects/recorder.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/summary_text.h"
#include "tests/lib/test.h"

#define HOUR ((int64_t)3600)
#define DAY (24 * HOUR)
#define START ((int64_t)1798761600) /* 2027-01-01T00:00:00Z */
#define UUID "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f01"

static char directory[64];
static struct archive *first, *second;
static int64_t now;
static json_t *response; /* of the last query */

static int set_up(void **state _unused_)
{
    snprintf(directory, sizeof directory, "/tmp/skein-archive-XXXXXX");
    assert_non_null(mkdtemp(directory));
    _cleanup_(freep) char *other = xasprintf("%s/second", directory);
    assert_int_equal(mkdir(other, 0700), 0);
    first = archive_new(directory);
    second = archive_new(other);
    now = START;
    return 0;
}

static int remove_entry(const char *path, const struct stat *info _unused_, int type _unused_,
                        struct FTW *walk _unused_)
{
    return remove(path);
}

static int tear_down(void **state _unused_)
{
    archive_free(first);
    archive_free(second);
    json_decref(TAKE_PTR(response));
    return nftw(directory, remove_entry, 4, FTW_DEPTH);
}

static void maintain(struct archive *archive)
{
    struct err err = {0};
    assert_int_equal(archive_maintain(archive, now, now * 1000, &err), 0);
}

/* Records hv1 at `level` °C with a VM at `level` % CPU, and hv2, which uses 105 W when it runs. */
static void record(struct archive *archive, int64_t seconds, int level, enum archive_presence hv2)
{
    Skein__HostSummary hot = SKEIN__HOST_SUMMARY__INIT, spare = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    const struct archive_host hosts[] = {
        {.name = "hv1",
         .failure_domain = "dc/rack1",
         .presence = PRESENCE_RUNNING,
         .summary = &hot},
        {.name = "hv2", .failure_domain = "dc/rack2", .presence = hv2, .summary = &spare}};
    _cleanup_(archive_sample_done) struct archive_sample sample = {.standby_watts = 5000,
                                                                   .has_all_reports = true};
    const milli price = 300;
    CODEC_SET(&hot, cpu_millicelsius, level * 1000);
    CODEC_SET(&spare, power_milliwatts, 105000);
    vm.uuid = (char *)UUID;
    vm.state = SKEIN__VM_STATE__VM_RUNNING;
    vm.vcpus = 1;
    vm.memory_mib = 1024;
    CODEC_SET(&vm, memory_used_mib, 1100);
    CODEC_SET(&vm, cpu_used_millicores, (uint32_t)level * 10);
    archive_sample_add_hosts(&sample, hosts, ARRAY_SIZE(hosts));
    archive_sample_add_vm(&sample, &vm);
    archive_block_append(&sample.shards[SHARD_EXTERNAL], "/price", &price, &archive_external_metric,
                         1);
    archive_record(archive, &sample, now, now + seconds);
    now += seconds;
}

static int try_query(struct archive *archive, archive_query *function, const char *parameters)
{
    struct archive_request request = {parameters, now, now * 1000, summary_read_settings(NULL)};
    struct err err = {0};
    request.settings.price = 0.5;
    json_decref(TAKE_PTR(response));
    return function(archive, &request, &response, &err);
}

static json_t *query(struct archive *archive, archive_query *function, const char *parameters)
{
    assert_int_equal(try_query(archive, function, parameters), 0);
    return response;
}

static json_t *item(const char *path, size_t index)
{
    return json_array_get(json_at(response, path), index);
}

static void assert_peak(struct archive *archive, int64_t seconds, int level)
{
    static const char *const subjects[] = {("vm=" UUID), "host=hv1", "zone=dc/rack1", "zone=dc",
                                           ""};
    for (size_t i = 0; i < ARRAY_SIZE(subjects); i++) {
        _cleanup_(freep) char *text = xasprintf("seconds=%lld&%s", (long long)seconds, subjects[i]);
        const char *path = i == 0 ? "series.cpu_percent.max" : "series.cpu_celsius.max";
        json_int_t highest = 0;
        JSON_EACH (value, json_at(query(archive, archive_query_measurements, text), path))
            highest = MAX(highest, json_integer_value(value));
        assert_int_equal(highest, level);
    }
}

/* Returns the number of blocks and events that were transferred. */
static size_t pull(struct archive *to, struct archive *from)
{
    size_t n = 0;
    for (bool more = true; more;) {
        Skein__ArchiveSync *changes =
            archive_db_read_changes(from->db, archive_get_peer_position(to, "peer"));
        assert_true(archive_apply_changes(to, "peer", changes));
        n += changes->n_blocks + changes->n_events;
        more = changes->more;
        skein__archive_sync__free_unpacked(changes, NULL);
    }
    return n;
}

static void a_peak_is_in_every_range_and_outlives_its_details(void **state _unused_)
{
    static const int64_t ranges[] = {HOUR, DAY, 7 * DAY, 31 * DAY, 365 * DAY};
    record(first, 600, 40, PRESENCE_RUNNING);
    record(first, 60, 97, PRESENCE_RUNNING);
    for (size_t i = 0; i < ARRAY_SIZE(ranges); i++)
        assert_peak(first, ranges[i], 97);
    record(first, 49 * HOUR, 40, PRESENCE_RUNNING);
    maintain(first);
    struct buf minute = {0};
    archive_db_get_block(first->db, (struct archive_address){TIER_MINUTE, SHARD_HOSTS, START / 60},
                         &minute);
    assert_int_equal(minute.len, 0);
    archive_free(first);
    first = archive_new(directory);
    assert_peak(first, DAY, 40);
    assert_peak(first, 7 * DAY, 97);

    now += 3650 * DAY; /* a wrong clock erases nothing */
    maintain(first);
    now = START + 364 * DAY;
    assert_peak(first, 365 * DAY, 97);
}

static void a_gap_is_null_and_does_not_lower_the_mean(void **state _unused_)
{
    record(first, 60, 40, PRESENCE_RUNNING);
    now += 60;
    record(first, 180, 80, PRESENCE_STANDBY);
    query(first, archive_query_measurements, "host=hv1&from=2027-01-01T00:00:00Z");
    assert_true(json_is_null(item("series.cpu_celsius.mean", 1)));
    query(first, archive_query_measurements, "host=hv2&from=2027-01-01");
    assert_true(json_is_null(item("series.watts.mean", 2)));
    query(first, archive_query_measurements, "host=hv1&seconds=31536000");
    assert_int_equal(number_at(response, "series.cpu_celsius.overall.mean"), 70);

    query(first, archive_query_points, "hours=1");
    assert_int_equal(json_array_size(json_at(response, "points")), 4);
    assert_int_equal(number_at(item("points", 3), "asleep"), 1);
    query(first, archive_query_policy_day, "");
    const json_t *price = json_object_get(json_at(response, "cluster"), "external.price");
    const json_t *heat = json_object_get(json_at(response, "hosts.hv1"), "temp.cpu");
    assert_int_equal(canon_to_milli(json_array_get(price, 47)), 300);
    assert_int_equal(json_integer_value(json_array_get(heat, 47)), 70);
    assert_true(json_is_null(json_array_get(heat, 46)));
}

static void two_copies_converge_and_then_exchange_nothing(void **state _unused_)
{
    record(first, HOUR, 97, PRESENCE_RUNNING);
    record(second, HOUR, 41, PRESENCE_RUNNING);
    now += DAY;
    record(first, 1, 40, PRESENCE_RUNNING);
    record(second, 1, 40, PRESENCE_RUNNING);
    for (int round = 0; round < 3; round++) {
        maintain(first);
        maintain(second);
        pull(first, second);
        pull(second, first);
    }
    assert_int_equal(pull(first, second) + pull(second, first), 0);
    assert_peak(second, 365 * DAY, 97);
    query(first, archive_query_measurements, "host=hv1&seconds=31536000&until=2027-01-02");
    assert_int_equal(number_at(response, "series.cpu_celsius.overall.mean"), 69);
    assert_int_equal(number_at(response, "series.cpu_celsius.overall.seconds"), 2 * HOUR);
}

static void a_new_leader_ends_the_alarm_of_the_previous_one(void **state _unused_)
{
    _cleanup_json_ json_t *none = json_object();
    _cleanup_json_ json_t *hot = json_pack("{s:{s:s, s:s, s:s}}", "SKEIN_HOT_CPU hv1", "code",
                                           "SKEIN_HOT_CPU", "about", "hv1", "host", "hv1");
    msec at = START * 1000;
    archive_update_alarms(first, hot, true, at, at);
    pull(second, first);
    archive_update_alarms(second, none, false, at + 1000, at + 1000);
    archive_update_alarms(second, hot, true, at + 2000, at + 2000);
    archive_update_alarms(second, none, true, at + 60000, at + 60000);
    pull(first, second);
    now += HOUR;
    assert_int_equal(number_at(query(first, archive_query_timeline, "host=hv1"), "total"), 2);
    assert_string_equal(text_of(item("records", 0), "ended_at"), "2027-01-01T00:01:00Z");
    assert_string_equal(text_of(item("records", 1), "event"), "alarm-end");
    query(first, archive_query_marks, "from=2027-01-01T00:00:10Z&until=2027-01-01T00:00:20Z");
    assert_non_null(item("alarms", 0));
    query(first, archive_query_marks, "seconds=60");
    assert_null(item("alarms", 0));
}

static void report_return(struct archive *archive, const char *because, msec acknowledged, msec at)
{
    _cleanup_json_ json_t *alarms =
        json_pack("{s:{s:s, s:s, s:s, s:s, s:{s:s, s:s, s:o}}}", "SKEIN_HOT_CPU hv1", "code",
                  "SKEIN_HOT_CPU", "about", "hv1", "host", "hv1", "reason", "hot", "returned",
                  "because", because, "person", "olga", "at", canon_time((uint64_t)acknowledged));
    archive_update_alarms(archive, alarms, true, at, at);
}

static void each_return_of_an_alarm_is_recorded_once(void **state _unused_)
{
    msec at = START * 1000;
    report_return(first, "expired", at, at + 1000);
    report_return(first, "expired", at, at + 2000);
    pull(second, first);
    report_return(second, "expired", at, at + 3000);
    report_return(second, "expired", at + 4000, at + 5000);
    report_return(second, "worse", at + 6000, at + 7000);
    report_return(second, "worse", at + 6000, at + 8000);
    now += HOUR;
    assert_int_equal(number_at(query(second, archive_query_timeline, "host=hv1"), "total"), 4);
    assert_string_equal(text_of(item("records", 2), "reason"),
                        "the acknowledgement by olga has expired: hot");
    assert_string_equal(text_of(item("records", 3), "reason"),
                        "worse than when olga acknowledged it: hot");
    assert_int_equal(time_at(item("records", 3), "at"), at + 7000);
}

static void put_event(int64_t id, int64_t version, enum archive_event_kind kind)
{
    _cleanup_json_ json_t *document = json_pack(
        "{s:I, s:s, s:s, s:s, s:s, s:[i]}", "version", (json_int_t)version, "vm", "web1", "host",
        "hv1", "to", "hv2", "approvers", "anna, bert (standing order)", "moves", 0);
    archive_db_put_event(
        first->db, &(struct archive_event){id, version, kind, now * 1000, now * 1000, document});
}

static void events_are_filtered_versioned_and_paged(void **state _unused_)
{
    static const struct {
        const char *parameters;
        int total;
    } cases[] = {{"", 2},          {"host=hv2", 2}, {"host=hv3", 0},   {"vm=web1&user=anna", 2},
                 {"user=bert", 2}, {"user=ann", 0}, {"seconds=60", 1}, {"until=1798761601", 1}};

    put_event(1, 1, ARCHIVED_RECORD);
    put_event(1, 3, ARCHIVED_MIGRATION);
    put_event(1, 2, ARCHIVED_RECORD);
    for (int64_t id = 10; id < 2110; id++, now++)
        put_event(id, 0, ARCHIVED_REPORT);
    put_event(2, 1, ARCHIVED_FAILED_MIGRATION);
    pull(second, first);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        query(second, archive_query_timeline, cases[i].parameters);
        assert_int_equal(number_at(response, "total"), cases[i].total);
    }
    assert_true(json_is_null(json_object_get(item("records", 0), "person")));
    query(second, archive_query_marks, "step=86400");
    assert_int_equal(number_at(item("counts", 0), "succeeded"), 1);
    assert_int_equal(number_at(item("counts", 0), "failed"), 1);

    query(second, archive_query_reports, "");
    assert_int_equal(json_array_size(json_at(response, "reports")), 2000);
    _cleanup_(freep) char *next = xasprintf("until=%s", text_of(response, "next_until"));
    query(second, archive_query_reports, next);
    assert_int_equal(json_array_size(json_at(response, "reports")), 100);
    assert_null(text_at(response, "next_until"));
}

/* Takes the document. */
static void put_next_event(enum archive_event_kind kind, json_t *document)
{
    now += 60;
    archive_db_put_event(first->db,
                         &(struct archive_event){now, 1, kind, now * 1000, now * 1000, document});
    json_decref(document);
}

/* Without a VM, the action is a standby. */
static void put_action(const char *cause, const char *policy, const char *vm, const char *from)
{
    put_next_event(vm != NULL ? ARCHIVED_MIGRATION : ARCHIVED_STANDBY,
                   json_pack("{s:s, s:s?, s:s?, s:s}", "cause", cause, "policy", policy, "uuid", vm,
                             "host", from));
}

static void the_baseline_is_the_placement_before_power_saving(void **state _unused_)
{
    put_action("policy", "night", "a", "hv9");
    put_action("policy", "night", NULL, "hv9");
    now += 20 * DAY;
    assert_int_equal(json_object_size(query(first, archive_query_origins, "")), 0);
    put_action("policy", "balance", "a", "hv1");
    put_action("policy", "night", "a", "hv2");
    put_action("policy", "night", "b", "hv2");
    put_action("policy", "night", NULL, "hv2");
    put_action("request", NULL, "b", "hv3");
    put_action("drain", NULL, "a", "hv3");
    for (int week = 0; week < 4; week++, now += 7 * DAY) {
        put_action("policy", "balance", "c", "hv1");
        put_action("policy", "night", "c", "hv2");
        put_action("policy", "night", NULL, "hv2");
    }
    pull(second, first);
    _cleanup_(freep) char *text =
        json_dumps(query(second, archive_query_origins, ""), JSON_SORT_KEYS);
    assert_string_equal(text, "{\"a\": \"hv2\", \"c\": \"hv1\"}");
}

static void the_summary_describes_the_last_night(void **state _unused_)
{
    now += 22 * HOUR;
    record(first, 120, 40, PRESENCE_RUNNING);
    record(first, HOUR, 40, PRESENCE_STANDBY);
    record(first, 60, 97, PRESENCE_STANDBY);
    assert_string_equal(text_of(query(first, archive_query_summary, ""), "period"), "tonight");
    record(first, 5 * HOUR - 60, 40, PRESENCE_STANDBY);
    put_event(1, 1, ARCHIVED_MIGRATION);
    record(first, 5 * HOUR, 40, PRESENCE_RUNNING);
    record(first, 60, 99, PRESENCE_STANDBY); /* after the night */
    _cleanup_(freep) char *text = summary_describe_all(query(first, archive_query_summary, ""));
    assert_string_equal(text, "Saving: 0.60 kWh (0.30), from estimated power. Migrations: 1 "
                              "succeeded, 0 failed. Alarms: 0 open, 0 resolved. Hottest: hv1, 97 "
                              "°C. Standby: hv2 6.0 h. Baseline: no host in standby, and each VM "
                              "where it ran before power saving.");
    assert_string_equal(text_of(response, "hottest.at"), "2027-01-01T23:02:00Z");
    const json_t *period = json_array_get(json_at(item("standby", 0), "periods"), 0);
    assert_string_equal(text_of(period, "from"), "2027-01-01T22:02:00Z");
    assert_string_equal(text_of(period, "until"), "2027-01-02T04:02:00Z");

    /* A chart in coarse steps names the same moment as the summary. */
    query(first, archive_query_summary, "seconds=2592000");
    assert_string_equal(text_of(response, "hottest.at"), "2027-01-02T09:02:00Z");
    query(first, archive_query_measurements, "zone=&seconds=2592000");
    assert_string_equal(text_of(response, "series.cpu_celsius.overall.max_at"),
                        "2027-01-02T09:02:00Z");
    query(first, archive_query_measurements, "vm=" UUID);
    assert_int_equal(number_at(response, "series.memory_mib.overall.max"), 1024);
}

static void a_night_follows_the_clock_change(void **state _unused_)
{
    struct window night = {.from = 20 * 60, .to = 8 * 60};
    int64_t from, until;
    assert_non_null(zone_rule_parse("CET-1CEST,M3.5.0,M10.5.0/3", &night.zone));
    summary_find_night(&night, START + 86 * DAY + 12 * HOUR, &from, &until);
    assert_string_equal(TIME_TEXT(from * 1000), "2027-03-27T19:00:00Z");
    assert_string_equal(TIME_TEXT(until * 1000), "2027-03-28T06:00:00Z");
}

static void a_night_follows_the_power_policy(void **state _unused_)
{
    static const char *const cases[][4] = {
        {"zone", "America/Los_Angeles", "2027-01-02T06:00:00Z", "2027-01-02T13:30:00Z"},
        {"zone", "+02:00", "2027-01-01T20:00:00Z", "2027-01-02T03:30:00Z"},
        {"from", "7pm", "2027-01-01T19:00:00Z", "2027-01-02T05:30:00Z"},
        {"windows", "sat-sun 00:00-24:00; 12:00-13:00; mon-fri 21:00-06:00", "2027-01-01T21:00:00Z",
         "2027-01-02T06:00:00Z"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *params = json_pack("{s:s}", cases[i][0], cases[i][1]);
        struct window night = summary_read_settings(NULL).night;
        int64_t from, until;
        summary_follow_power_policy(params, &night);
        summary_find_night(&night, START + DAY + 17 * HOUR, &from, &until);
        assert_string_equal(TIME_TEXT(from * 1000), cases[i][2]);
        assert_string_equal(TIME_TEXT(until * 1000), cases[i][3]);
    }
}

static void invalid_input_is_refused(void **state _unused_)
{
    static const char *const queries[] = {"seconds=0",      "from=soon",        "vm=web1",
                                          "from=9&until=5", "host=hv1&zone=dc", "host=a b"};
    static const char *const settings[][3] = {
        {ENERGY_PRICE_KEY, "0,30 €/kWh", "1,500 IDR"},
        {ENERGY_PRICE_KEY, "$0.12", "-1"},
        {ENERGY_STANDBY_KEY, "8 W", "nan"},
        {SUMMARY_SEND_KEY, "True", "daily"},
        {SUMMARY_NIGHT_KEY, "10pm - 7am europe/berlin", "22:00-07:00 Europe/Nowhere"},
    };
    struct err err = {0};
    for (size_t i = 0; i < ARRAY_SIZE(queries); i++)
        assert_true(try_query(first, archive_query_measurements, queries[i]) == -ERR_INVALID);
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        assert_int_equal(summary_validate_setting(settings[i][0], settings[i][1], &err), 0);
        assert_true(summary_validate_setting(settings[i][0], settings[i][2], &err) < 0);
    }
}

static void a_corrupt_file_is_replaced_from_a_peer(void **state _unused_)
{
    _cleanup_(freep) char *path = xasprintf("%s/" ARCHIVE_FILE, directory);
    FILE *file = fopen(path, "we");
    struct err err = {0};
    assert_non_null(file);
    fprintf(file, "%4096s", "not a database");
    assert_int_equal(fclose(file), 0);
    record(second, 120, 97, PRESENCE_RUNNING);
    assert_true(archive_maintain(first, now, now * 1000, &err) < 0);
    assert_non_null(strstr(err.msg, "history.db.damaged"));
    pull(first, second);
    maintain(first);
    assert_peak(first, DAY, 97);
}

static void restore_file(const char *path, const char *outcome)
{
    _cleanup_(freep) char *offered = xasprintf("%s/" ARCHIVE_RESTORE_FILE, directory);
    _cleanup_(freep) char *renamed = xasprintf("%s.%s", offered, outcome);
    assert_int_equal(rename(path, offered), 0);
    for (int round = 0; round < 20; round++)
        archive_restore_continue(first, directory, clock_wall() + 60000, 0);
    assert_int_equal(rename(renamed, path), 0);
}

static void a_backup_merges_with_newer_data_and_reaches_the_peers(void **state _unused_)
{
    _cleanup_(freep) char *path = xasprintf("%s/" ARCHIVE_FILE, directory);
    _cleanup_(freep) char *backup = xasprintf("%s/backup", directory);
    record(first, 12 * HOUR, 97, PRESENCE_RUNNING);
    put_event(1, 1, ARCHIVED_MIGRATION);
    archive_free(first);
    assert_int_equal(rename(path, backup), 0);
    first = archive_new(directory);
    record(first, 2 * HOUR, 40, PRESENCE_RUNNING);
    pull(second, first);

    restore_file(backup, "done");
    pull(second, first);
    assert_peak(second, HOUR, 40);
    assert_peak(second, 3 * HOUR, 97);
    assert_int_equal(number_at(query(second, archive_query_timeline, ""), "total"), 1);
    restore_file(backup, "done");
    assert_int_equal(pull(second, first), 0);
    assert_int_equal(truncate(backup, 10000), 0);
    restore_file(backup, "failed");
    assert_int_equal(truncate(backup, 0), 0);
    restore_file(backup, "failed");
}

static void recorded_snapshots_of_older_versions_are_imported(void **state _unused_)
{
    _cleanup_(archive_import_done) struct archive_import import = {
        .directory = xasprintf("%s/recorded", directory),
        .started_at = TIME_MAX,
        .interval = 60000};
    struct recorder *recorder =
        recorder_new(&(struct recorder_conf){import.directory, 1, UINT64_MAX, INT64_MAX});
    for (int minute = 0; minute < 100; minute++, now += 60) {
        int level = minute == 70 ? 97 : 40;
        _cleanup_(freep) char *text = xasprintf(
            "{\"schema\":\"skein.snapshot/1\",\"hosts\":[{\"name\":\"hv1\",\"failure_domain\":"
            "\"dc/rack1\",\"temperature\":{\"cpu_celsius\":%d}}],\"vms\":[{\"name\":\"web1\","
            "\"uuid\":\"" UUID "\",\"host\":\"hv1\",\"state\":\"running\",\"vcpus\":1,"
            "\"cpu_used_cores\":0.%d}]}",
            level, level);
        recorder_offer(recorder, now * 1000, now * 1000, text, strlen(text));
    }
    recorder_free(recorder);
    while (!import.is_finished)
        archive_import_continue(first, &import, 0, 5);
    assert_peak(first, 7 * DAY, 97);
}

#define ARCHIVE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ARCHIVE_TEST(a_peak_is_in_every_range_and_outlives_its_details),
        ARCHIVE_TEST(a_gap_is_null_and_does_not_lower_the_mean),
        ARCHIVE_TEST(two_copies_converge_and_then_exchange_nothing),
        ARCHIVE_TEST(a_new_leader_ends_the_alarm_of_the_previous_one),
        ARCHIVE_TEST(each_return_of_an_alarm_is_recorded_once),
        ARCHIVE_TEST(events_are_filtered_versioned_and_paged),
        ARCHIVE_TEST(the_baseline_is_the_placement_before_power_saving),
        ARCHIVE_TEST(the_summary_describes_the_last_night),
        ARCHIVE_TEST(a_night_follows_the_clock_change),
        ARCHIVE_TEST(a_night_follows_the_power_policy),
        ARCHIVE_TEST(invalid_input_is_refused),
        ARCHIVE_TEST(a_corrupt_file_is_replaced_from_a_peer),
        ARCHIVE_TEST(a_backup_merges_with_newer_data_and_reaches_the_peers),
        ARCHIVE_TEST(recorded_snapshots_of_older_versions_are_imported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
