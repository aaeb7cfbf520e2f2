/* Orders of hosts, freezes, holds and rollbacks, as the command line signs and shows them. */
#include "tests/unit/agent/ctl/canned_agent.h"

#include "agent/ctl/common/duration.h"
#include "planner/worker/worker.h"
#include "proto/restrictions.h"
#include "proto/token.h"
#include "tls/authority/join_token.h"

#define UUID_WEB "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f01"
#define UUID_BIG "0f5b9a70-1f7c-4c1e-9c8b-3d1b6a2e4f02"

/* Three hosts in two racks; big1 fits nowhere but where it is. */
static const char snapshot[] =
    "{\"schema\":\"skein.snapshot/1\",\"cluster\":\"dc1\",\"taken_at\":\"2026-11-22T01:30:00Z\","
    "\"seed\":1,\"limits\":{\"total\":5,\"inflow_per_host\":1,\"outflow_per_host\":2,\"n_plus\":0},"
    "\"hosts\":["
    "{\"name\":\"hv1\",\"state\":\"up\",\"failure_domain\":\"dc1/r1\",\"arch\":\"x86_64\","
    "\"cpu\":{\"cores\":8},\"memory\":{\"total_mib\":16384}},"
    "{\"name\":\"hv2\",\"state\":\"up\",\"failure_domain\":\"dc1/r2\",\"arch\":\"x86_64\","
    "\"cpu\":{\"cores\":8},\"memory\":{\"total_mib\":8192}}],"
    "\"vms\":["
    "{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\",\"host\":\"hv1\",\"state\":\"running\","
    "\"vcpus\":1,\"memory_mib\":1024},"
    "{\"name\":\"big1\",\"uuid\":\"" UUID_BIG "\",\"host\":\"hv1\",\"state\":\"running\","
    "\"vcpus\":1,\"memory_mib\":12288}]}";

#define PREVIEW "Changes:\n  - Do it.\n"

static void can_preview(void)
{
    answer_with("POST", "/v1/commands/check", 200,
                "{\"changed\":true,\"effects\":[{\"message\":\"Do it.\"}]}");
}

static void can_snapshot(const char *text)
{
    answer_with("GET", "/v1/snapshot", 200, text);
    can_preview();
}

/* a is on a host but not yet in the inventory, and b is only in the inventory. */
static void test_prune_removes_only_tags_of_deleted_vms(void **unused _unused_)
{
    can_status();
    answer_with("GET", "/v1/hosts?fields=name,tags", 200, "{\"hosts\":[]}");
    answer_with("GET", "/v1/vms?fields=name,uuid,tags", 200,
                "{\"vms\":[{\"name\":\"new\",\"uuid\":\"a\"}]}");
    answer_with(
        "GET", "/v1/tags?cursor=0", 200,
        "{\"next\":7,\"tags\":[{\"kind\":\"vm\",\"id\":\"a\",\"key\":\"k\",\"orphaned\":true},"
        "{\"kind\":\"vm\",\"id\":\"b\",\"key\":\"k\"}]}");
    answer_with("GET", "/v1/tags?cursor=7", 200,
                "{\"tags\":[{\"kind\":\"vm\",\"id\":\"c\",\"key\":\"k\",\"orphaned\":true}]}");
    answer_with("POST", "/v1/config", 200, "{}");
    assert_int_equal(skein("vm tag --prune --yes --key @olga.key"), 0);
    _cleanup_json_ json_t *command = posted_command("olga");
    _cleanup_json_ json_t *expected = json_pack("{s:n}", "tag.vm.c/k");
    assert_true(json_equal(json_object_get(command, "values"), expected));
}

static void test_alarm_acknowledge(void **unused _unused_)
{
    answer_with("GET", "/v1/status", 200,
                "{\"cluster\":\"dc1\",\"cluster_uuid\":\"" UUID_ONE
                "\",\"expected\":[],\"health\":["
                "{\"code\":\"SKEIN_COOLING_FAILURE\",\"about\":\"cooling\",\"severity\":\"error\","
                "\"cooling\":{\"zone\":\"dc1/b/r1\"}},"
                "{\"code\":\"SKEIN_HOST_SILENT\",\"about\":\"hv3\"},"
                "{\"code\":\"SKEIN_HOST_LOST\",\"about\":\"hv3\",\"severity\":\"error\","
                "\"cause\":{\"code\":\"SKEIN_HOST_SILENT\",\"about\":\"hv3\"}},"
                "{\"code\":\"SKEIN_NO_WITNESS\",\"severity\":\"info\"},"
                "{\"code\":\"SKEIN_RULE_VIOLATED\",\"about\":\"a b\"}]}");
    answer_with("POST", "/v1/alarms", 200, "{\"until\":\"2026-11-22T01:30:00Z\"}");
    assert_int_equal(skein("alarm ack COOLING_FAILURE dc1/b/r1 --key @olga.key"), 0);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "about"), "cooling");
    assert_null(strstr(printed, "Still open"));
    assert_int_equal(skein("alarm ack hv3 --key @olga.key"), 0);
    assert_says("its own acknowledgement: SKEIN_HOST_LOST hv3\n");
    assert_int_equal(skein("alarm ack hv3 -o json --key @olga.key"), 0);
    assert_null(strstr(printed, "Still open"));
    expect_error("alarm ack COOLING_FAILURE dc2 --key @olga.key", 1,
                 "are: SKEIN_COOLING_FAILURE cooling, SKEIN_HOST_SILENT hv3, "
                 "SKEIN_HOST_LOST hv3, SKEIN_RULE_VIOLATED 'a b'");
}

static void test_cordon_and_restore(void **unused _unused_)
{
    can_status();
    answer_with("POST", "/v1/maintenance", 200, "{\"order\":\"cordon\",\"person\":\"olga\"}");
    _cleanup_(freep) char *consequences = restriction_describe(RESTRICTION_CORDON);
    expect("host cordon --key @olga.key --reason fan hv3 hv4", 0,
           "hv3 is cordoned, by olga\nhv4 is cordoned, by olga\n", consequences);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "type"), "cordon");
    assert_string_equal(text_at(command, "reason"), "fan");
    assert_string_equal(json_string_value(json_array_get(json_object_get(command, "hosts"), 1)),
                        "hv4");
    expect("restore --key @olga.key --no-return hv3", 0, "hv3 is up, by olga\n", "");
    _cleanup_json_ json_t *restored = posted_command("olga");
    assert_true(json_is_true(json_object_get(restored, "no_return")));
    expect("restore --key @olga.key hv3", 0,
           "hv3 is up, by olga\n"
           "drained VMs migrate back after you approve their plan (see skein plan list); "
           "a VM that the drain has stopped starts only if its fallback was restart\n",
           "");
    expect_error("host cordon --dry-run --lifetime banana hv3", 2, "--lifetime");
    answer_with("POST", "/v1/commands/check", 404,
                "{\"error\":{\"code\":\"NOT_FOUND\",\"message\":\"there is no host hv3\"}}");
    expect_error("host cordon --dry-run hv1 hv3", 1, "there is no host hv3");
    can_preview();
    expect("restore --dry-run hv3", 0, PREVIEW "Nothing was changed.\n", "");
    answer_with("GET", "/v1/maintenance", 200,
                "{\"hosts\":[{\"host\":\"hv3\",\"state\":\"cordoned\",\"away\":[]}]}");
    expect("restore --key @olga.key hv3", 0, "hv3 is up, by olga\n", "");
    expect_error("host cordon hv3", 2, "--key (or SKEIN_KEY) is missing");
    expect_error("host cordon --key @olga.key", 2, "an argument is missing");
    expect_error("host cordon --key @olga.key --no-return hv3", 2, "unknown option");
    answer_with("POST", "/v1/maintenance", 409,
                "{\"error\":{\"code\":\"CONFLICT\",\"message\":\"hv3 is up\"}}");
    expect_error("host uncordon --key @olga.key hv3", 1, "CONFLICT: hv3 is up");
}

static void *end_leader_change(void *unused _unused_)
{
    for (bool refused = false; !refused; usleep(1000)) {
        pthread_mutex_lock(&lock);
        refused = posted != NULL;
        pthread_mutex_unlock(&lock);
    }
    answer_with("POST", "/v1/maintenance", 200, "{\"person\":\"olga\"}");
    return NULL;
}

static void test_a_command_outlasts_a_leader_change(void **unused _unused_)
{
    pthread_t election;
    can_status();
    answer_with("POST", "/v1/maintenance", 503,
                "{\"error\":{\"code\":\"NOT_LEADER\",\"message\":\"the voter set is changing\"}}");
    assert_int_equal(pthread_create(&election, NULL, end_leader_change, NULL), 0);
    _cleanup_(freep) char *consequences = restriction_describe(RESTRICTION_CORDON);
    expect("host cordon --key @olga.key hv3", 0, "hv3 is cordoned, by olga\n", consequences);
    pthread_join(election, NULL);
}

static void test_config_dry_run(void **unused _unused_)
{
    answer_with("GET", "/v1/config", 200, "{}");
    answer_with("POST", "/v1/commands/check", 200, "{}");
    answer_with("POST", "/v1/config/compare", 200,
                "{\"problem\":{\"message\":\"there is no such key\"}}");
    expect_error("config set --dry-run limits.totl 10", 1, "there is no such key");
    answer_with("POST", "/v1/config/compare", 200, "{}");
    answer_with("POST", "/v1/commands/check", 200,
                "{\"changed\":true,\"effects\":[{\"message\":\"Do it.\"}],"
                "\"warnings\":[{\"message\":\"this replaces the value of limits.total\"}]}");
    expect("config set --dry-run limits.total 10 notices.to -", 0, PREVIEW "Nothing was changed.\n",
           "warning: this replaces the value of limits.total\n");
    expect_error("config set limits.total 10", 2, "--key (or SKEIN_KEY) is missing");
}

static void expect_force(const char *cluster_version, const char *path, bool is_signed)
{
    _cleanup_(freep) char *status = xasprintf(
        "{\"cluster\":\"%s\",\"cluster_uuid\":\"%s\",\"cluster_version\":{\"version\":\"%s\"}}",
        world.cluster.name, world.cluster.uuid, cluster_version);
    answer_with("GET", "/v1/status", 200, status);
    answer_with("POST", path, 200, is_signed ? "{\"person\":\"new\"}" : "{\"person\":\"old\"}");
    expect("host maintenance --key @olga.key --force hv1", 0,
           is_signed ? "hv1 is in maintenance, by new\n" : "hv1 is in maintenance, by old\n", "");
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_int_equal(json_path_is_true(command, "force"), is_signed);
}

static void test_maintenance_wants_an_empty_host(void **unused _unused_)
{
    can_status();
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"web1\",\"host\":\"hv1\",\"state\":\"running\"},"
                "{\"name\":\"old\",\"host\":\"hv2\",\"state\":\"stopped\"}],"
                "\"arrivals\":[{\"vm\":\"web1\",\"host\":\"hv3\"}]}");
    answer_with("POST", "/v1/maintenance", 200, "{\"person\":\"olga\"}");
    expect_error("host maintenance --key @olga.key hv1", 1, "CONFLICT: VM web1 runs on hv1");
    expect_error("host maintenance --dry-run hv1", 1, "CONFLICT: VM web1 runs on hv1");
    expect_error("host maintenance --key @olga.key hv3", 1,
                 "CONFLICT: VM web1 is on its way to hv3");
    assert_null(posted);
    expect_error("host maintenance --key @olga.key hv2", 1, "whether the quorum needs the host");
    answer_with("GET", "/v1/progress?kind=maintenance&name=hv2", 200,
                "{\"progress\":{\"state\":\"succeeded\",\"code\":\"done\",\"message\":\"\"}}");
    expect("host maintenance --key @olga.key hv2", 0,
           "hv2 is in maintenance, by olga\n1 VM is shut off:\n  old stays on hv2\n"
           "Before you retire a host, move its shut-off VMs: skein drain --include-shut-off HOST\n",
           "");
    expect_force("0.8.0", "/v1/maintenance", true);
    expect_force("0.7.0", "/v1/maintenance?force=1", false);
}

static void test_drain_preview_shows_the_settings(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = json_loads(snapshot, 0, NULL);
    json_object_set_new(json_array_get(json_object_get(doc, "vms"), 0), "tags",
                        json_pack("{s:s}", "skein.migration", "parallel=4"));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    can_snapshot(text);
    assert_int_equal(skein("drain --dry-run -o wide hv1"), 0);
    assert_says("sends memory on 4 connections\n");
}

static void test_drain_preview_names_an_offline_host(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = json_loads(snapshot, 0, NULL);
    json_object_set_new(json_array_get(json_object_get(doc, "hosts"), 0), "state",
                        json_string("offline"));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    can_snapshot(text);
    assert_int_equal(skein("drain --dry-run hv1"), 0);
    assert_says("web1 on hv1: SOURCE_STATE: its host is offline");
}

static void test_drain_names_the_command_that_accepts_a_loss(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = json_loads(snapshot, 0, NULL);
    json_object_set_new(
        json_array_get(json_object_get(doc, "vms"), 0), "blockers",
        json_pack("[s]",
                  "SNAPSHOTS: it has snapshots; delete them, or use --accept-loss snapshots"));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    can_snapshot(text);
    assert_int_equal(skein("drain --dry-run hv1"), 0);
    assert_says("SNAPSHOTS: it has snapshots");
    assert_says("or use skein migrate --accept-loss snapshots");
}

static void test_drain_says_first_what_stays(void **unused _unused_)
{
    can_snapshot(snapshot);
    assert_int_equal(skein("drain --dry-run hv1"), 0);
    assert_says("hv1: 2 VMs\n");
    assert_says("web1  hv1 -> hv2");
    assert_says("1 can move, in about ");
    assert_says("; 1 cannot:\n  big1 on hv1: ");
    assert_null(strstr(posted, "signature"));
    assert_int_equal(skein("drain --dry-run -o json hv1"), 0);
    _cleanup_json_ json_t *doc = json_loads(printed, 0, NULL);
    assert_string_equal(text_at(json_array_get(json_object_get(doc, "blocked"), 0), "vm"), "big1");
    expect_error("drain --dry-run hv9", 1, "NOT_FOUND: there is no host \"hv9\"");
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv1\",\"failure_domain\":\"dc1/r1/u3\"},"
                "{\"name\":\"hv2\",\"failure_domain\":\"dc1/r10\"}]}");
    assert_int_equal(skein("drain --dry-run --domain dc1/r1"), 0);
    assert_says("hv1: 2 VMs\n");
    expect_error("drain --dry-run --domain dc1/r2", 1, "no host is in the failure domain");
    expect_error("drain --dry-run --domain dc1/r1 hv1", 2, "either hosts or --domain");
    expect_error("drain --dry-run", 2, "either hosts or --domain");
    expect_error("drain --dry-run --follow hv1", 2, "only one of");
    expect_error("drain --list hv1", 2, "--list cannot be used with hosts");
    expect_error("drain --dry-run --fallback kill hv1", 2,
                 "wait, skip, restart, shutdown or suspend");
    expect_error("drain --dry-run --concurrency 0 hv1", 2, "--concurrency \"0\"");
    expect_error("drain hv1", 2, "--key (or SKEIN_KEY) is missing");
}

#define RECORD(fallback, vms, blocked, plans)                                                      \
    "{\"hosts\":[{\"host\":\"hv1\",\"state\":\"draining\",\"person\":\"olga\",\"fallback\":"       \
    "\"" fallback "\",\"moving\":0,\"vms\":[" vms "],\"blocked\":[" blocked "],\"plans\":[" plans  \
    "]}]}"
#define BIG "{\"vm\":\"big1\",\"uuid\":\"" UUID_BIG "\"}"

#define DRAINED(code) "{\"state\":\"succeeded\",\"code\":\"" code "\",\"message\":\"drained\"}"
#define NEEDS_APPROVAL                                                                             \
    "{\"state\":\"blocked\",\"code\":\"approval\",\"plan\":\"123456789abc\",\"message\":\"plan "   \
    "123456789abc waits for an approval\",\"remedy\":\"run: skein plan approve 123456789abc\"}"
#define STOPPED                                                                                    \
    "{\"state\":\"failed\",\"code\":\"cancelled\",\"message\":\"the drain was stopped, or was "    \
    "never started\",\"remedy\":\"run: skein drain --list\"}"

static void can_drain(const char *record, const char *progress)
{
    _cleanup_json_ json_t *records = json_loads(record, 0, NULL);
    json_object_set_new(json_array_get(json_at(records, "hosts"), 0), "progress",
                        json_loads(progress, 0, NULL));
    _cleanup_(freep) char *listed = json_dumps(records, 0);
    _cleanup_(freep) char *watched = xasprintf("{\"progress\":%s}", progress);
    answer_with("GET", "/v1/progress?kind=drain&name=hv1", 200, watched);
    can_status();
    can_snapshot(snapshot);
    answer_with("POST", "/v1/maintenance", 200, "{\"person\":\"olga\"}");
    answer_with("GET", "/v1/maintenance", 200, listed);
}

static void test_drain_signs_and_names_the_plan(void **unused _unused_)
{
    can_drain(RECORD("wait", BIG, "", "{\"id\":\"123456789abc\",\"state\":\"PENDING_APPROVAL\"}"),
              NEEDS_APPROVAL);
    assert_int_equal(skein("drain --key @olga.key --concurrency 2 --deadline 1m hv1"), 0);
    assert_says("blocked (approval): plan 123456789abc waits for an approval; run: skein plan "
                "approve 123456789abc\n");
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "type"), "drain");
    assert_int_equal(number_at(command, "concurrency"), 2);
    assert_int_equal(number_at(command, "deadline_seconds"), 60);
    expect_error("drain --key @olga.key --wait=x hv1", 2, "--wait 'x'");
}

static void test_drain_says_what_becomes_of_single_vms(void **unused _unused_)
{
    can_drain(RECORD("wait", BIG, "", "{\"id\":\"123456789abc\",\"state\":\"PENDING_APPROVAL\"}"),
              NEEDS_APPROVAL);
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"big1\",\"uuid\":\"" UUID_BIG "\",\"host\":\"hv1\"},"
                "{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\",\"host\":\"hv2\"}]}");
    assert_int_equal(skein("drain --dry-run --fallback skip --fallback big1=shutdown hv1"), 0);
    assert_says("; fallback: shutdown\n");
    assert_int_equal(skein("drain --dry-run --fallback skip hv1"), 0);
    assert_says("; fallback: skip\n");
    assert_int_equal(skein("drain --key @olga.key --fallback big1=suspend --fallback skip hv1"), 0);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "fallback"), "skip");
    const json_t *one = json_array_get(json_object_get(command, "fallbacks"), 0);
    assert_string_equal(text_at(one, "uuid"), UUID_BIG);
    assert_string_equal(text_at(one, "vm"), "big1");
    assert_string_equal(text_at(one, "fallback"), "suspend");
    expect_error("drain --dry-run --fallback bgi1=skip hv1", 1, "did you mean \"big1\"?");
    expect_error("drain --dry-run --fallback web1=skip hv1", 1,
                 "the VM is on hv2, which is not being drained");
    expect_error("drain --dry-run --fallback big1=skip --fallback big1=wait hv1", 1,
                 "already has a fallback");
    expect_error("drain --dry-run --fallback big1=kill hv1", 2, "web1=restart");
    expect_error("drain --dry-run --fallback skip --fallback wait hv1", 2,
                 "skip conflicts with wait");
}

static void test_drain_ends(void **unused _unused_)
{
    can_drain(RECORD("wait", "", "", ""), DRAINED("done"));
    assert_int_equal(skein("drain --key @olga.key --wait hv1"), 0);
    assert_says("\nhv1 is drained\n");
    forget_answers();
    can_drain(RECORD("skip", BIG, BIG, ""), DRAINED("skipped")); /* the rest may stay */
    assert_int_equal(skein("drain --key @olga.key --wait hv1"), 0);
    assert_says("big1 was skipped, and stays on hv1\nhv1 is drained\n");
    forget_answers();
    can_drain(RECORD("wait", BIG, "", "{\"id\":\"123456789abc\",\"state\":\"PENDING_APPROVAL\"}"),
              NEEDS_APPROVAL);
    assert_int_equal(skein("drain --key @olga.key --wait=1 hv1"), 1);
    assert_non_null(strstr(complained, "error: TIMEOUT: timed out after 1 s: plan 123456789abc "
                                       "waits for an approval; the drain continues"));
    forget_answers();
    can_drain("{\"hosts\":[]}", STOPPED);
    assert_int_equal(skein("drain --key @olga.key --wait hv1"), 1);
    assert_non_null(strstr(complained, "error: CANCELLED: the drain was stopped"));
}

static void test_unfinished_drain_does_not_advise_its_own_option(void **unused _unused_)
{
    can_drain(RECORD("wait\",\"shut_off\":[{\"vm\":\"old\",\"host\":\"hv1\"}],\"x\":\"", BIG, "",
                     "{\"id\":\"123456789abc\",\"state\":\"PENDING_APPROVAL\"}"),
              NEEDS_APPROVAL);
    assert_int_equal(skein("drain --key @olga.key --include-shut-off --wait=1 hv1"), 1);
    assert_null(strstr(printed, "--include-shut-off"));
}

static void test_retiring_drain_deletes_copies_unless_the_version_forbids_it(void **unused _unused_)
{
    static const char *const versions[] = {"null", "{\"version\":\"0.7.0\"}"};
    for (size_t i = 0; i < ARRAY_SIZE(versions); i++) {
        _cleanup_(freep) char *status =
            xasprintf("{\"cluster\":\"%s\",\"cluster_uuid\":\"%s\",\"cluster_version\":%s}",
                      world.cluster.name, world.cluster.uuid, versions[i]);
        forget_answers();
        can_drain("{\"hosts\":[]}", STOPPED);
        answer_with("GET", "/v1/status", 200, status);
        skein("drain --key @olga.key --include-shut-off hv1");
        _cleanup_json_ json_t *command = posted_command("olga");
        assert_int_equal(json_path_is_true(command, "delete_copies"), i == 0);
    }
}

static void test_start_from_a_failed_host_names_the_restart(void **unused _unused_)
{
    can_status();
    answer_with("POST", "/v1/placements", 200,
                "{\"kind\":\"start\",\"vm\":{\"name\":\"old\",\"host\":\"hv1\"},"
                "\"rejected\":[{\"host\":\"hv2\",\"code\":\"SOURCE_STATE\"}]}");
    assert_int_equal(skein("vm start --key @olga.key old"), 1);
    assert_non_null(strstr(complained, "try: skein ha restart old\n"));
}

/* What moves already is no obstacle, and what comes to a host leaves it again. */
static void test_drain_knows_what_moves_already(void **unused _unused_)
{
    json_t *doc = json_loads(snapshot, 0, NULL);
    json_object_set_new(doc, "in_flight",
                        json_pack("[{s:s, s:s, s:s}]", "vm", UUID_WEB, "from", "hv1", "to", "hv2"));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    json_decref(doc);
    can_snapshot(text);
    assert_int_equal(skein("drain --dry-run hv1 hv1"), 0);
    assert_says("hv1: 2 VMs\n  web1 is migrating from hv1 to hv2\n1 cannot move:\n  big1 on hv1: ");
    assert_int_equal(skein("drain --dry-run hv2"), 0);
    assert_says("  web1 is migrating from hv1 to hv2, and will then be migrated away again\n");
}

static void test_drain_follow_and_list_sign_nothing(void **unused _unused_)
{
    can_drain(RECORD("skip", BIG, BIG, ""), DRAINED("skipped"));
    assert_int_equal(skein("drain --follow hv1"), 0);
    assert_says("big1 was skipped, and stays on hv1\n");
    assert_int_equal(skein("drain --list"), 0);
    assert_says("HOST STATE    VMS MOVING STUCK MOVED UNTIL BY");
    assert_says("hv1  draining   1      0     1     0 -     olga");
    assert_null(posted);
    answer_with("GET", "/v1/progress?kind=drain&name=hv2", 200, "{\"progress\":" STOPPED "}");
    expect_error("drain --follow hv2", 1, "or was never started; run: skein drain --list");
}

static void test_freeze(void **unused _unused_)
{
    can_status();
    answer_with("POST", "/v1/freezes", 200,
                "{\"id\":\"3f2a9c1b7d10\",\"person\":\"olga\",\"until\":\"2026-11-22T02:00:00Z\"}");
    _cleanup_(freep) char *consequences = restriction_describe(RESTRICTION_FREEZE);
    expect("freeze --key @olga.key --for 30m", 0,
           "freeze 3f2a9c1b7d10 by olga until 2026-11-22T02:00:00Z\n", consequences);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_int_equal(number_at(command, "seconds"), 1800);
    expect_error("freeze --key @olga.key", 2, "--for is missing");
    expect_error("freeze --key @olga.key --for 31d", 2, "between 1 second and 30 days");
    expect_error("freeze --key @olga.key --for soon", 2, "such as 90s, 30m, 2h or 7d");
    answer_with("GET", "/v1/freezes", 200,
                "{\"freezes\":[{\"id\":\"3f2a9c1b7d10\",\"person\":\"olga\",\"until\":\"then\","
                "\"reason\":\"audit\"}]}");
    assert_int_equal(skein("freeze --list"), 0);
    assert_says("3f2a9c1b7d10 olga then  audit");
    answer_with("POST", "/v1/freezes", 200, "{\"person\":\"olga\"}");
    expect("unfreeze --key @olga.key 3f2a", 0, "unfrozen by olga\n", "");
    _cleanup_json_ json_t *ended = posted_command("olga");
    assert_string_equal(text_at(ended, "freeze"), "3f2a");
}

static void test_hold(void **unused _unused_)
{
    can_status();
    answer_with("GET", "/v1/vms?fields=name,uuid,state,host", 200,
                "{\"vms\":[{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\"}]}");
    answer_with("POST", "/v1/holds", 200, "{\"person\":\"olga\",\"until\":\"then\"}");
    _cleanup_(freep) char *consequences = restriction_describe(RESTRICTION_HOLD);
    expect("vm hold --key @olga.key --for 2h web1", 0, "web1 is held by olga until then\n",
           consequences);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "uuid"), UUID_WEB);
    assert_int_equal(number_at(command, "seconds"), 7200);
    answer_with("POST", "/v1/holds", 200, "{\"person\":\"olga\"}");
    expect("vm hold --key @olga.key --release web1", 0, "web1 is released by olga\n", "");
    _cleanup_json_ json_t *ended = posted_command("olga");
    assert_string_equal(text_at(ended, "type"), "release");
    expect_error("vm hold --key @olga.key web1", 2, "either --for TIME or --release");
    expect_error("vm hold --key @olga.key --release --for 2h web1", 2, "either --for TIME or");
    expect_error("vm hold --key @olga.key --for 2h web9", 1, "there is no VM \"web9\"");
}

static void test_rollback(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64], post[96];
    struct err err = {0};
    can_status();
    json_t *body = json_pack("{s:s, s:s, s:s, s:[{s:[{s:s, s:s, s:s, s:s, s:s, s:s}]}]}", "class",
                             "drain", "reason", "x", "snapshot_digest",
                             "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
                             "steps", "actions", "id", "s1-1", "type", "migrate", "vm", "web1",
                             "uuid", UUID_WEB, "from", "hv3", "to", "hv7");
    assert_ok(plan_body_digest(body, digest, &err), &err);
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s%, s:s, s:O, s:s, s:[{s:s, s:s}]}", "id", digest, (size_t)12, "digest", digest, "body",
        body, "state", "CANCELLED", "results", "action", "s1-1", "state", "SUCCEEDED");
    json_decref(body);
    snprintf(path, sizeof path, "/v1/plans/%.12s", digest);
    snprintf(post, sizeof post, "/v1/plans/%.12s/rollback", digest);
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    answer_with("GET", path, 200, text);
    answer_with("POST", post, 200, "{\"plan\":\"aaaabbbbcccc\",\"state\":\"APPROVED\"}");
    _cleanup_(freep) char *dry = xasprintf("plan rollback --dry-run %.12s", digest),
                          *line = xasprintf("plan rollback --yes --key @olga.key %.12s", digest);
    answer_with("POST", "/v1/commands/check", 409,
                "{\"error\":{\"code\":\"CONFLICT\",\"message\":\"the VMs are back\"}}");
    expect(dry, 1, "  web1  back to hv3\n", "error: CONFLICT: the VMs are back\n");
    answer_with("POST", "/v1/commands/check", 200,
                "{\"warnings\":[{\"message\":\"hv3 accepts no VMs\"}]}");
    expect(dry, 0, "  web1  back to hv3\nNothing was changed.\n", "warning: hv3 accepts no VMs\n");
    assert_null(strstr(posted, "signature"));
    answer_with("POST", "/v1/commands/check", 200, "{\"warnings\":[]}");
    expect(line, 0, "  web1  back to hv3\naaaabbbbcccc\n", "");
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "digest"), digest);
    const json_t *move = json_array_get(json_object_get(command, "moves"), 0);
    assert_string_equal(text_at(move, "to"), "hv3");
    json_object_set_new(doc, "state", json_string("ONGOING"));
    _cleanup_(freep) char *runs = json_dumps(doc, 0);
    answer_with("GET", path, 200, runs);
    expect_error(line, 1, "is ONGOING and must end before a rollback; try: skein plan cancel");
}

#define COPY(path)                                                                                 \
    "{\"host\":\"hv1\",\"path\":\"" path "\",\"uuid\":\"" UUID_WEB "\",\"since_ms\":5}"

static void test_copies_are_deleted_with_one_signature(void **unused _unused_)
{
    _cleanup_(identity_freep) struct identity *olga = load_pair(&world, "olga");
    _cleanup_(freep) char *users =
        xasprintf("{\"users\":[{\"name\":\"olga\",\"key\":\"%s\"}]}", identity_key(olga));
    _cleanup_(freep) char *status = xasprintf(
        "{\"cluster\":\"%s\",\"cluster_uuid\":\"%s\",\"cluster_version\":{\"version\":\"0.8\"}}",
        world.cluster.name, world.cluster.uuid);
    answer_with("GET", "/v1/status", 200, status);
    answer_with("GET", "/v1/users", 200, users);
    answer_with("GET", "/v1/leftovers", 200, "{\"kept_copies\":[" COPY("/a") "," COPY("/b") "]}");
    answer_with("POST", "/v1/leftovers/release?host=hv1", 200, "{\"deleted\":true}");
    answer_with("POST", "/v1/commands/check", 503,
                "{\"error\":{\"code\":\"UNAVAILABLE\",\"message\":\"hv1 is unreachable\"}}");
    assert_int_equal(skein("copies --delete --yes --key @olga.key"), 1);
    assert_non_null(strstr(complained, "nothing was deleted"));
    assert_null(strstr(posted, "signature"));

    can_preview();
    assert_int_equal(skein("copies --delete --dry-run --key @olga.key"), 0);
    assert_says(PREVIEW "  - Do it.\n");
    assert_null(strstr(posted, "signature"));

    assert_int_equal(skein("copies --delete --yes --key @olga.key"), 0);
    assert_says("hv1: deleted /a\nhv1: deleted /b\n");
    _cleanup_json_ json_t *last = posted_command("olga"), *envelope = json_loads(posted, 0, NULL);
    assert_string_equal(text_at(last, "path"), "/b");
    assert_int_equal(number_at(envelope, "batch.count"), 2);

    answer_with("POST", "/v1/commands/check", 503,
                "{\"error\":{\"code\":\"NOT_LEADER\",\"message\":\"no leader is known\"}}");
    assert_int_equal(skein("copies --delete --yes --key @olga.key"), 0);
    assert_says("hv1: deleted /a\nhv1: deleted /b\n");
}

static void test_durations(void **unused _unused_)
{
    static const struct {
        const char *text;
        int64_t seconds; /* 0: refused */
    } table[] = {{"90", 90},
                 {"90s", 90},
                 {"30m", 1800},
                 {"2h", 7200},
                 {"7d", 604800},
                 {"8d", 0},
                 {"0", 0},
                 {"-1", 0},
                 {"", 0},
                 {"m", 0},
                 {"1w", 604800},
                 {"1h2", 0},
                 {"99999999999999999999", 0}};

    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        struct err err = {0};
        int64_t seconds = 0;
        int rc = duration_parse("--for", table[i].text, 604800, &seconds, &err);
        assert_int_equal(rc == 0, table[i].seconds != 0);
        assert_int_equal(seconds, table[i].seconds);
    }

    struct err err = {0};
    int64_t seconds = 0;
    assert_true(duration_parse("--for", "0s", 600, &seconds, &err) < 0);
    assert_string_equal(err.msg, "--for 0s: must be between 1 second and 10 minutes");
    assert_true(duration_parse("--for", "2d", 86400, &seconds, &err) < 0);
    assert_string_equal(err.msg, "--for 2d: must be between 1 second and 1 day");
}

static void test_rules(void **unused _unused_)
{
    can_status();
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"web1\",\"uuid\":\"" UUID_WEB "\"},"
                "{\"name\":\"big1\",\"uuid\":\"" UUID_BIG "\"}]}");
    answer_with("POST", "/v1/rules", 200, "{\"order\":\"rule-add\",\"person\":\"olga\"}");
    expect(
        "rule add --key @olga.key --type anti-affinity --vms web1,big1 --should --weight 3 apart",
        0, "Added rule apart.\n", "");
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_string_equal(text_at(command, "type"), "rule-add");
    const json_t *rule = json_object_get(command, "rule");
    assert_string_equal(text_at(rule, "name"), "apart");
    assert_string_equal(text_at(rule, "enforcement"), "should");
    assert_int_equal(number_at(rule, "weight"), 3);
    assert_string_equal(json_string_value(json_array_get(json_object_get(rule, "vms"), 1)),
                        UUID_BIG);
    answer_with("POST", "/v1/commands/check", 404,
                "{\"error\":{\"code\":\"NOT_FOUND\",\"message\":\"there is no host hv9\"}}");
    expect_error("rule add --dry-run --type run-on --select role=web --hosts hv9 near", 1,
                 "there is no host hv9");
    can_preview();
    expect("rule add --dry-run --type run-on --select role=web --hosts hv1,hv2 near", 0,
           PREVIEW "Nothing was changed.\n", "");
    assert_non_null(strstr(posted, "\"hosts\":[\"hv1\",\"hv2\"]"));
    expect_error("rule add --key @olga.key --type keep --vms web9 x", 1, "there is no VM \"web9\"");
    expect_error("rule add --key @olga.key --type keep --select role x", 1, "is not KEY=VALUE");
    expect_error("rule add --key @olga.key --type keep x", 2, "either --vms or --select");
    expect_error("rule add --key @olga.key --vms web1 x", 2, "--type is missing");
    expect("rule remove --key @olga.key apart", 0, "Removed rule apart.\n", "");
    _cleanup_json_ json_t *removed = posted_command("olga");
    assert_string_equal(text_at(removed, "rule"), "apart");
    answer_with("GET", "/v1/rules", 200,
                "{\"rules\":[{\"name\":\"apart\",\"person\":\"olga\",\"since\":"
                "\"2026-11-22T01:30:00Z\",\"vms\":[\"web1\",null],\"rule\":{\"type\":"
                "\"run-on\",\"vms\":[\"" UUID_WEB "\",\"" UUID_BIG "\"],\"hosts\":[\"hv1\"]}}]}");
    assert_int_equal(skein("rule list"), 0);
    assert_says("web1, " UUID_BIG " : hv1");
}

static void test_tokens(void **unused _unused_)
{
    struct token token;
    struct err err = {0};
    char root[HASH_HEX_SIZE], proof[HASH_HEX_SIZE], hash[HASH_HEX_SIZE];
    _cleanup_(freep) char *pem = pki_crt_pem(world.machines.crt);
    _cleanup_(freep) char *people = pki_crt_pem(world.people.crt);
    write_text(&world, "root.pem", pem);
    write_text(&world, "people.pem", people);
    can_status();
    answer_with("POST", "/v1/tokens", 200, "{\"order\":\"token-create\",\"token\":\"0123\"}");
    assert_int_equal(
        skein("token create --key @olga.key --root @root.pem --host hv9 --role agent --replace "
              "--dns hv9,hv9.lab --ip 10.0.0.9 --lifetime 1m -o json"),
        0);
    _cleanup_json_ json_t *said = json_loads(printed, 0, NULL);
    _cleanup_json_ json_t *command = posted_command("olga");
    assert_ok(token_parse(text_at(said, "token"), &token, &err), &err);
    assert_ok(spki_digest(world.machines.crt, root, &err), &err);
    assert_string_equal(token.cluster, world.cluster.name);
    assert_string_equal(token.machines, root);
    assert_ok(spki_digest(world.people.crt, root, &err), &err);
    assert_string_equal(token.people, root);
    assert_memory_equal(token.secret, "ed25519000000001", 16);
    assert_ok(join_token_derive_proof(token.secret, proof, &err), &err);
    assert_true(token_hash(proof, hash));
    assert_string_equal(text_at(command, "hash"), hash);
    assert_string_equal(text_at(command, "host"), "hv9");
    assert_string_equal(text_at(command, "role"), "agent");
    assert_true(json_is_true(json_object_get(command, "replace")));
    assert_int_equal(json_array_size(json_object_get(command, "dns")), 2);
    assert_string_equal(json_string_value(json_array_get(json_object_get(command, "addresses"), 0)),
                        "10.0.0.9");
    assert_int_equal(skein("token create --key @olga.key --root @root.pem --host hv9 --protected"),
                     0);
    expect_error("token create --key @olga.key --root @root.pem", 2, "--host is missing");
    expect_error("token create --key @olga.key --root @none.pem --host hv9", 1, "--root");
    expect_error("token create --host hv9 --root @root.pem", 2, "--key (or SKEIN_KEY) is missing");
    answer_with("POST", "/v1/tokens", 200, "{\"order\":\"token-revoke\"}");
    expect("token revoke --key @olga.key 0123456789ab", 0, "", "");
    _cleanup_json_ json_t *back = posted_command("olga");
    assert_string_equal(text_at(back, "token"), "0123456789ab");
    answer_with("GET", "/v1/tokens", 200,
                "{\"tokens\":[{\"id\":\"0123456789ab\",\"host\":\"hv9\",\"role\":\"agent\","
                "\"status\":\"open\",\"until\":\"2026-11-22T01:30:00Z\","
                "\"created\":{\"person\":\"olga\"}}]}");
    assert_int_equal(skein("token list"), 0);
    assert_says("0123456789ab");
}

static void test_common_mistakes_are_explained(void **unused _unused_)
{
    can_status();
    expect_error("host cordon hv3", 2, "a context applies only if you name it with --context");
    expect_error("policy auto --key @olga.key thermal-relief", 1,
                 "did you mean \"thermal_relief\"?");
    answer_with("GET", "/v1/timeline?limit=50&seconds=7", 200, "{\"records\":[]}");
    answer_with("GET", "/v1/timeline?limit=50&seconds=604800", 200, "{\"records\":[]}");
    assert_int_equal(skein("history --since 7"), 0);
    assert_string_equal(complained, "note: --since 7 means seconds; for days, write --since 7d\n");
    assert_int_equal(skein("history --since 7d"), 0);
    assert_string_equal(complained, "");
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        TEST(test_cordon_and_restore),
        TEST(test_prune_removes_only_tags_of_deleted_vms),
        TEST(test_a_command_outlasts_a_leader_change),
        TEST(test_config_dry_run),
        TEST(test_maintenance_wants_an_empty_host),
        TEST(test_drain_names_the_command_that_accepts_a_loss),
        TEST(test_drain_says_first_what_stays),
        TEST(test_drain_preview_shows_the_settings),
        TEST(test_drain_preview_names_an_offline_host),
        TEST(test_drain_signs_and_names_the_plan),
        TEST(test_drain_says_what_becomes_of_single_vms),
        TEST(test_drain_ends),
        TEST(test_unfinished_drain_does_not_advise_its_own_option),
        TEST(test_retiring_drain_deletes_copies_unless_the_version_forbids_it),
        TEST(test_start_from_a_failed_host_names_the_restart),
        TEST(test_drain_knows_what_moves_already),
        TEST(test_drain_follow_and_list_sign_nothing),
        TEST(test_alarm_acknowledge),
        TEST(test_freeze),
        TEST(test_hold),
        TEST(test_rollback),
        TEST(test_rules),
        TEST(test_tokens),
        TEST(test_copies_are_deleted_with_one_signature),
        TEST(test_durations),
        TEST(test_common_mistakes_are_explained),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
