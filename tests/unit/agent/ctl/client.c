/* skein against a canned agent: a real HTTP server on a real socket, in a thread of its own. What
 * is printed is compared whole, so that a change of it is seen. */
#include "tests/unit/agent/ctl/canned_plan.h"

#include "agent/ctl/report/bundle_qemu_log.h"

/* ---- reading ---- */

static void test_status(void **unused _unused_)
{
    answer_with(
        "GET", "/v1/status", 200,
        "{\"cluster\":\"dc1\",\"host\":\"hv1\",\"planner\":{\"host\":\"hv2\",\"term\":4},"
        "\"voters\":[{\"host\":\"hv1\",\"up\":true},{\"host\":\"hv2\",\"up\":true},"
        "{\"host\":\"hv3\",\"up\":false}],\"hosts\":{\"up\":3},\"vms\":12,"
        "\"plans\":{\"PENDING_APPROVAL\":1},\"health\":[{\"code\":\"SKEIN_VOTER_DOWN\","
        "\"severity\":\"warning\",\"message\":\"hv1 does not reach voter hv3\"}],"
        "\"in_flight\":[{\"plan\":\"abcdef012345\",\"vm\":\"web1\",\"from\":\"hv3\","
        "\"to\":\"hv7\",\"state\":\"RUNNING\",\"percent\":62,\"eta_ms\":8000},"
        "{\"plan\":\"abcdef012345\",\"type\":\"wake\",\"host\":\"hv4\",\"state\":\"RUNNING\"}],"
        "\"waiting\":[{\"id\":\"123456789abc\",\"actions\":1,\"reason\":\"hv1 is hot\"}],"
        "\"idle_reason\":\"plan 123456789abc waits for an approval\",\"last_plan\":null}");
    expect("status", 0,
           "cluster  dc1, seen from hv1;  health WARNING\n"
           "leader   hv2 (term 4);  voters 2 of 3 up: hv1 hv2 hv3(down)\n"
           "hosts    3 up;  VMs 12\n"
           "plans    1 PENDING_APPROVAL\n"
           "  warning  SKEIN_VOTER_DOWN: hv1 does not reach voter hv3\n"
           "moving\n"
           "  web1  hv3 -> hv7  RUNNING  62 %  ~8 s  (plan abcdef012345)\n"
           "  wake hv4  RUNNING  (plan abcdef012345)\n"
           "waiting for an approval\n"
           "  123456789abc  1 move: hv1 is hot; try: skein plan approve 123456789abc\n"
           "idle: plan 123456789abc waits for an approval\n",
           "");
    assert_int_equal(skein("status -o json"), 0);
    _cleanup_json_ json_t *doc = json_loads(printed, 0, NULL);
    assert_string_equal(text_at(doc, "planner.host"), "hv2");
}

/* However bad it is, a screen holds it. */
static void test_status_stays_short(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:s, s:n, s:[], s:{s:i}, s:i, s:s, s:{s:s, s:s}}", "cluster", "dc1", "host", "hv1",
        "planner", "voters", "hosts", "offline", 900, "vms", 12000, "idle_reason",
        "no planner is elected", "last_plan", "id", "abc", "state", "FAILED");
    static const char *const lists[] = {"health", "in_flight", "waiting"};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        json_t *list = json_array();
        for (int k = 0; k < 100; k++)
            json_array_append_new(
                list, json_pack("{s:s, s:s}", "code", "SKEIN_HOST_SILENT", "severity", "error"));
        json_object_set_new(doc, lists[i], list);
    }
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    answer_with("GET", "/v1/status", 200, text);
    assert_int_equal(skein("status"), 0);
    size_t lines = 0;
    for (const char *p = printed; *p != '\0'; p++)
        lines += *p == '\n';
    assert_true(lines <= 24);
    assert_says("health ERROR");
    assert_says("and 95 more");
}

static void test_status_names_a_host_with_another_version(void **unused _unused_)
{
    answer_with("GET", "/v1/status", 200,
                "{\"versions\":[{\"version\":\"0.7.0\",\"hosts\":3,\"first_host\":\"hv1\"},"
                "{\"version\":\"0.6.0\",\"hosts\":1,\"first_host\":\"hv4\"}]}");
    assert_int_equal(skein("status"), 0);
    assert_says("\nversions 0.7.0 on hv1 and 2 more, 0.6.0 on hv4;");
}

static void test_hosts(void **unused _unused_)
{
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv3\",\"state\":\"standby\",\"phase\":\"booting\"}]}");
    assert_int_equal(skein("host list"), 0);
    assert_says("hv3  booting");
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv2\",\"state\":\"up\",\"planner\":true,\"vms\":3,"
                "\"in_flight\":1,\"cpu\":{\"cores\":16,\"used_cores\":3.25},"
                "\"memory\":{\"total_mib\":65536,\"used_mib\":1536,"
                "\"allocated_mib\":4096,\"capacity_mib\":64512},"
                "\"temperature\":{\"inlet_celsius\":24.5,\"cpu_celsius\":71},\"age_seconds\":1},"
                "{\"name\":\"hv1\",\"state\":\"offline\",\"age_seconds\":null}]}");
    expect("host list", 0,
           "HOST  STATE   VMS MOVES      CPU           MEMORY INLET C CPU C  SEEN      ALLOCATED\n"
           "hv1   offline   -     -    - / -            - / -       -     - never          - / -\n"
           "hv2 * up        3     1 3.3 / 16 1.5 GiB / 64 GiB    24.5    71   1 s 4 GiB / 63 GiB\n",
           "");
    expect("host list -o name", 0, "hv1\nhv2\n", "");
    assert_int_equal(skein("host list -o wide"), 0);
    assert_says("LIBVIRT");
}

static void test_vms(void **unused _unused_)
{
    answer_with("GET", "/v1/vms", 200,
                "{\"partial\":true,\"vms\":[{\"name\":\"web1\",\"host\":\"hv1\","
                "\"state\":\"running\",\"vcpus\":4,\"memory_mib\":8192,\"moves_24h\":2}]}");
    expect("vm list", 0,
           "VM   HOST STATE   VCPUS CPU MEMORY DIRTY MIB/S MOVES 24H HELD UNTIL\n"
           "web1 hv1  running     4   -  8 GiB           -         2 \n",
           "warning: the leader is not responding; showing only this host's data\n");
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"db1\",\"tags\":{\"role\":\"db\"},"
                "\"hold_until\":\"2030-12-24T22:00:00Z\"},"
                "{\"name\":\"web1\",\"held_locally_until\":\"the backup ends\"}]}");
    assert_int_equal(skein("vm list"), 0);
    assert_says(" 2030-12-24T22:00:00Z\n");
    assert_says(" the backup ends\n");
    expect("vm ls --select role=db -o name", 0, "db1\n", "");
}

/* A verb of the first help screen also works after its noun. The help teaches the short name. */
static void test_verbs_follow_their_nouns(void **unused _unused_)
{
    static const char *const forms[] = {
        "vm migrate",     "vm why",          "vm history",   "vm doctor",      "host drain",
        "host restore",   "host why",        "host history", "host doctor",    "plan why",
        "plan report",    "policy why",      "rule why",     "cluster status", "cluster history",
        "cluster freeze", "cluster unfreeze"};
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        _cleanup_(freep) char *line = xasprintf("%s --help", forms[i]);
        _cleanup_(freep) char *usage = xasprintf("usage: skein %s ", strchr(forms[i], ' ') + 1);
        assert_int_equal(skein(line), 0);
        assert_says(usage);
    }
    expect_error("rule delete", 2, "skein rule remove: an argument is missing");
    expect_error("policy enable balance", 2, "did you mean \"auto\"?");
}

static void test_top(void **unused _unused_)
{
    answer_with("GET", "/v1/status", 200, "{\"cluster\":\"dc1\",\"host\":\"hv1\"}");
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv1\",\"cpu\":{\"cores\":16,\"used_cores\":4}},"
                "{\"name\":\"hv2\",\"cpu\":{\"cores\":4,\"used_cores\":3}},{\"name\":\"hv0\"}]}");
    answer_with("GET", "/v1/vms", 200,
                "{\"vms\":[{\"name\":\"a\",\"memory_mib\":1,\"cpu_used_cores\":2},"
                "{\"name\":\"b\",\"memory_mib\":2,\"cpu_used_cores\":1}]}");
    assert_int_equal(skein("top"), 0); /* no terminal: once */
    const char *hv1 = strstr(printed, "\nhv1"), *hv2 = strstr(printed, "\nhv2"),
               *hv0 = strstr(printed, "\nhv0");
    assert_true(hv2 != NULL && hv2 < hv1 && hv1 < hv0); /* the fullest first, the unknown last */
    assert_true(strstr(printed, "\na ") < strstr(printed, "\nb "));
    assert_int_equal(skein("top --sort memory --times 2 --every 1"), 0);
    assert_true(strstr(printed, "\nb ") < strstr(printed, "\na "));
    assert_int_equal(skein("top -o json"), 0);
    _cleanup_json_ json_t *doc = json_loads(printed, 0, NULL);
    assert_string_equal(text_at(doc, "status.cluster"), "dc1");
    assert_int_equal(json_array_size(json_object_get(doc, "hosts")), 3);
    expect_error("top --sort size", 2, "must be cpu, memory, heat or name");
    expect_error("top --times 0", 2, "--times");
}

static void test_plan_list(void **unused _unused_)
{
    answer_with("GET", "/v1/plans", 200,
                "{\"total\":1,\"plans\":[{\"id\":\"123456789abc\",\"state\":\"SUCCEEDED\","
                "\"class\":\"safety\",\"actions\":2,\"made_at\":null,\"reason\":\"hv1 is hot\"}]}");
    answer_with("GET", "/v1/plans?limit=3", 200, "{\"plans\":[]}");
    expect("plan list", 0,
           "PLAN         STATE     CLASS  MOVES MADE REASON\n"
           "123456789abc SUCCEEDED safety     2 -    hv1 is hot\n",
           "");
    expect("plan list --limit 3", 0, "", "there are no plans; try: skein status\n");
    expect_error("plan list --limit 0", 2, "--limit");
}

static void test_plan_show(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *plan = plan_json(body_json("hv3: inlet 41 C"), "PENDING_APPROVAL", digest);
    json_object_set_new(plan, "plan_progress",
                        json_pack("{s:s, s:s, s:o, s:o}", "state", "blocked", "code", "approval",
                                  "message",
                                  json_sprintf("plan %.12s waits for an approval", digest),
                                  "remedy", json_sprintf("run: skein plan approve %.12s", digest)));
    can_plan(plan, digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show %.12s", digest);
    _cleanup_(freep) char *want = xasprintf(
        "plan %.12s  PENDING_APPROVAL  (safety, thermal_relief)\n"
        "why: hv3: inlet 41 C\n"
        "made 2026-11-22T01:30:00Z by planner; expires 2026-11-22T02:30:00Z\n"
        "  web1  hv3 -> hv7  8 GiB  ~14 s  downtime ~60 ms  (hot inlet)\n"
        "approvals: 0 of 1\n"
        "\n"
        "not moved\n"
        "  db1  -> hv7  MEMORY  db1 needs 8192 MiB, hv7 has 2048 MiB (possible if: free "
        "6144 MiB on hv7)\n"
        "blocked (approval): plan %.12s waits for an approval; run: skein plan approve %.12s\n",
        digest, digest, digest);
    expect(line, 0, want, "");
    _cleanup_(freep) char *wide = xasprintf("%s -o wide", line);
    assert_int_equal(skein(wide), 0);
    assert_says("HOST VMS    MEMORY           VCPUS    CPU USED\n"
                "hv3  4 -> 3 32 GiB -> 24 GiB 16 -> 12 -\n");
    assert_says("1 move in 1 step, 8 GiB, ~14 s; 1 not moved\n");
    assert_says(digest);

    json_t *body = body_json("by hand");
    json_t *action =
        json_array_get(json_at(json_array_get(json_at(body, "steps"), 0), "actions"), 0);
    json_object_set_new(action, "parameters", json_pack("{s:b, s:b}", "tls", 0, "rdma", 1));
    can_plan(plan_json(body, "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *show_rdma = xasprintf("plan show %.12s", digest);
    assert_int_equal(skein(show_rdma), 0);
    assert_says("sends memory over RDMA");
}

/* In any locale: tables measure characters, not bytes. */
static void test_characters_of_several_bytes(void **unused _unused_)
{
    answer_with("GET", "/v1/plans", 200,
                "{\"plans\":[{\"id\":\"1\",\"reason\":\"71.5 \u00b0C \u2265 70 \u00b0C\"}]}");
    assert_int_equal(skein("plan list"), 0);
    assert_says("71.5 \xc2\xb0"
                "C \xe2\x89\xa5 70");
}

static void test_plan_counts_a_refused_vm_once(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *body = body_json("hot"), *refused = json_object_get(body, "refused");
    json_t *second = json_deep_copy(json_array_get(refused, 0));
    json_object_set_new(second, "host", json_string("hv8"));
    json_array_append_new(refused, second);
    can_plan(plan_json(body, "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show -o wide %.12s", digest);
    assert_int_equal(skein(line), 0);
    assert_says("; 1 not moved\n");
}

static void test_plan_explain(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_plan(plan_json(body_json("hot"), "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *line = xasprintf("plan explain --vm db1 %.12s", digest);
    _cleanup_(freep) char *want = xasprintf(
        "plan %.12s: hot\n"
        "\n"
        "not moved\n"
        "  db1  -> hv7  MEMORY  db1 needs 8192 MiB, hv7 has 2048 MiB (possible if: free 6144 "
        "MiB on hv7)\n",
        digest);
    expect(line, 0, want, "");
    _cleanup_(freep) char *other = xasprintf("plan explain --vm mail1 %.12s", digest);
    assert_int_equal(skein(other), 0);
    assert_says("nothing was refused for mail1");
}

/* Text from elsewhere does not reach the terminal as commands. */
static void test_text_is_tidied(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    can_plan(plan_json(body_json("\x1b[2Jhot\xc2\x9b"), "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show %.12s", digest);
    assert_int_equal(skein(line), 0);
    assert_says("why: \\u001b[2Jhot\\u009b\n");
    char text[] = "a\x1b\x7f\xc2\x85\xe2\x80\xae\xe2\x81\xa6\xc3\xa9";
    assert_true(text_tidy(text));
    assert_string_equal(text, "a?????\xc3\xa9");
    assert_false(text_tidy(text));
    /* two names that look alike: a space of no width, a byte order mark, a soft hyphen, a tag */
    char names[] = "w\xe2\x80\x8b"
                   "eb\xef\xbb\xbf\xc2\xad\xf3\xa0\x81\xa1 \xe2\x86\x92 \xf0\x9f\x90\xa6";
    assert_true(text_tidy(names));
    assert_string_equal(names, "w?eb??? \xe2\x86\x92 \xf0\x9f\x90\xa6");
}

static void test_unencrypted_moves_are_shown(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *body = body_json("hot");
    json_t *action =
        json_array_get(json_at(json_array_get(json_object_get(body, "steps"), 0), "actions"), 0);
    json_object_set_new(json_object_get(action, "parameters"), "tls", json_false());
    can_plan(plan_json(body, "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show %.12s", digest);
    assert_int_equal(skein(line), 0);
    assert_says("NOT ENCRYPTED (hot inlet)");
}

static void test_deadlines_are_shown(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *body = body_json("hot");
    json_t *action =
        json_array_get(json_at(json_array_get(json_object_get(body, "steps"), 0), "actions"), 0);
    json_object_set_new(json_object_get(action, "parameters"), "deadline_s", json_integer(300));
    can_plan(plan_json(body, "PENDING_APPROVAL", digest), digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show %.12s", digest);
    assert_int_equal(skein(line), 0);
    assert_says(", at most 5 min");
}

static void test_follow(void **unused _unused_)
{
    char digest[HASH_HEX_SIZE], path[64];
    json_t *doc = plan_json(body_json("hot"), "SUCCEEDED", digest);
    json_object_set_new(doc, "results",
                        json_pack("[{s:s, s:s, s:i, s:i}]", "action", "s1-1", "state", "SUCCEEDED",
                                  "duration_ms", 12400, "downtime_ms", 48));
    can_plan(doc, digest, path);
    _cleanup_(freep) char *line = xasprintf("plan show -f %.12s", digest);
    _cleanup_(freep) char *end = xasprintf("\nweb1  hv3 -> hv7  SUCCEEDED  12 s  downtime 48 ms\n"
                                           "plan %.12s  SUCCEEDED\n",
                                           digest);
    assert_int_equal(skein(line), 0);
    assert_says(end);
}

static void test_report(void **unused _unused_)
{
    answer_with(
        "GET", "/v1/report", 200,
        "{\"id\":\"123456789abc\",\"state\":\"SUCCEEDED\",\"why\":\"hv1 is hot\","
        "\"class\":\"safety\",\"policy\":\"thermal_relief\",\"made_at\":\"2026-11-22T01:30:00Z\","
        "\"author\":\"planner\",\"approvals\":[{\"person\":\"anna\",\"role\":\"approver\","
        "\"verdict\":\"approve\",\"at\":\"2026-11-22T01:31:00Z\"}],"
        "\"started_at\":\"2026-11-22T01:31:01Z\",\"ended_at\":\"2026-11-22T01:31:13Z\","
        "\"moves\":[{\"vm\":\"web1\",\"from\":\"hv3\",\"to\":\"hv7\",\"state\":\"SUCCEEDED\","
        "\"duration_ms\":12000,\"downtime_ms\":48,\"transferred_mib\":8300,"
        "\"predicted\":{\"duration_ms\":14000,\"downtime_ms\":60,\"transferred_mib\":8192}}],"
        "\"totals\":{\"actions\":1,\"succeeded\":1,\"duration_ms\":12000,\"downtime_max_ms\":48,"
        "\"transferred_mib\":8300,\"predicted\":{\"duration_ms\":14000}}}");
    expect("report", 0,
           "plan 123456789abc  SUCCEEDED\n"
           "why   hv1 is hot\n"
           "what  class safety, policy thermal_relief, made 2026-11-22T01:30:00Z by planner\n"
           "who   approved by anna (approver) at 2026-11-22T01:31:00Z\n"
           "when  2026-11-22T01:31:01Z to 2026-11-22T01:31:13Z\n"
           "\n"
           "VM   FROM TO  STATE            TOOK         PAUSE          COPIED\n"
           "web1 hv3  hv7 SUCCEEDED 12 s (14 s) 48 ms (60 ms) 8.1 GiB (8 GiB)\n"
           "\n"
           "1 of 1 moved; took 12 s (14 s), longest downtime 48 ms, copied 8.1 GiB\n",
           "");
    answer_with("GET", "/v1/report", 200,
                "{\"moves\":[{\"vm\":\"web1\",\"state\":\"FAILED\",\"duration_ms\":300400,"
                "\"deadline_s\":300,\"predicted\":{\"duration_ms\":14000}}]}");
    assert_int_equal(skein("report"), 0);
    assert_says("5 min (14 s, at most 5 min)");
    answer_with("GET", "/v1/report", 200,
                "{\"moves\":[{\"reason\":\"drain\",\"zstd_level\":3,\"parallel\":4},"
                "{\"code\":\"TIMEOUT\",\"message\":\"slow\",\"rdma\":true}]}");
    assert_int_equal(skein("report"), 0);
    assert_says("drain; compresses memory with zstd level 3 on 4 connections");
    assert_says("TIMEOUT: slow; sends memory over RDMA");
    assert_int_equal(skein("report -o html"), 0);
    assert_says("<td>drain; compresses memory with zstd level 3 on 4 connections</td>");
    answer_with("GET", "/v1/report", 200,
                "{\"moves\":[{\"reason\":\"late\",\"downtime_ms\":650,\"downtime_limit_ms\":500},"
                "{\"reason\":\"fast\",\"tls\":false},"
                "{\"reason\":\"exact\",\"downtime_ms\":500,\"downtime_limit_ms\":500}]}");
    assert_int_equal(skein("report"), 0);
    assert_says("late; exceeded the downtime limit of 500 ms\n");
    assert_says("exact\n");
    assert_says("fast; without TLS\n");
}

/* What guests and policies are called makes no markup. */
static void test_report_as_a_page(void **unused _unused_)
{
    answer_with(
        "GET", "/v1/report", 200,
        "{\"id\":\"123456789abc\",\"state\":\"PARTIAL\",\"why\":\"<b>hot</b> & bright\","
        "\"approvals\":[{\"person\":\"anna\",\"role\":\"approver\",\"verdict\":\"approve\","
        "\"at\":\"2026-11-22T01:31:00.250Z\"}],\"started_at\":\"2026-11-22T01:31:00Z\","
        "\"moves\":[{\"vm\":\"web1\",\"from\":\"hv3\",\"to\":\"hv7\",\"state\":\"SUCCEEDED\","
        "\"approvers\":\"anna\",\"reason\":\"cooler\",\"virsh\":\"virsh migrate 'web1'\","
        "\"started_at\":\"2026-11-22T01:31:10Z\",\"duration_ms\":20000,\"downtime_ms\":48,"
        "\"transferred_mib\":8300,\"predicted\":{\"duration_ms\":14000,\"downtime_ms\":60,"
        "\"transferred_mib\":8192}},{\"vm\":\"web2\",\"state\":\"FAILED\",\"code\":\"TIMEOUT\","
        "\"message\":\"too long\",\"evidence\":\"hv3: running\",\"failure\":{\"kind\":"
        "\"timed-out\",\"cause\":\"a busy guest\",\"remedy\":\"wait\"}}],"
        "\"totals\":{\"actions\":2,\"succeeded\":1,\"duration_ms\":40000}}");
    assert_int_equal(skein("report -o html"), 0);
    assert_says("&lt;b&gt;hot&lt;/b&gt; &amp; bright");
    assert_says("<dt>approved</dt><dd>anna (approver), 2026-11-22 01:31:00 UTC</dd>");
    assert_says("<td>web1</td><td>hv3</td><td>hv7</td><td class=\"state SUCCEEDED\">");
    assert_says("<i style=\"margin-left: 25%; width: 50%\">"); /* of the plan's time */
    assert_says("20 s <small>(14 s)</small></td>");
    assert_says("48 ms <small>(60 ms)</small></td>");
    assert_says("8.1 GiB <small>(8 GiB)</small></td><td>anna</td><td>cooler</td>");
    assert_says("<code>virsh migrate 'web1'</code>");
    assert_says(
        "TIMEOUT: too long<br>Evidence: hv3: running<br>Usual cause: a busy guest<br>Remedy: wait");
}

static void test_month(void **unused _unused_)
{
    answer_with("GET", "/v1/plans", 200,
                "{\"plans\":[{\"id\":\"123456789abc\",\"made_at\":\"2026-11-22T01:30:00Z\"},"
                "{\"id\":\"223456789abc\",\"made_at\":\"2026-11-23T01:30:00Z\"},"
                "{\"id\":\"323456789abc\",\"made_at\":\"2026-10-22T01:30:00Z\"}]}");
    answer_with("GET", "/v1/plans/123456789abc/report", 200,
                "{\"state\":\"SUCCEEDED\",\"class\":\"safety\",\"moves\":[{\"state\":\"SUCCEEDED\","
                "\"duration_ms\":10000,\"downtime_ms\":50,\"transferred_mib\":1024,"
                "\"predicted\":{\"duration_ms\":12000}},{\"state\":\"SUCCEEDED\","
                "\"duration_ms\":20000,\"downtime_ms\":90,\"transferred_mib\":1024,"
                "\"predicted\":{\"duration_ms\":10000}}]}");
    answer_with("GET", "/v1/plans/223456789abc/report", 200,
                "{\"state\":\"FAILED\",\"class\":\"drain\",\"moves\":[{\"state\":\"FAILED\","
                "\"failure\":{\"kind\":\"connection\"}},{\"state\":\"CANCELLED\"}]}");
    expect("report --month 2026-11", 0,
           "month     2026-11: 2 plans, 4 moves\n"
           "plans     SUCCEEDED 1 FAILED 1\n"
           "classes   safety 1 drain 1\n"
           "moves     SUCCEEDED 2 FAILED 1 CANCELLED 1\n"
           "failures  connection 1\n"
           "success   66 %\n"
           "took      10 s (median), longest 20 s\n"
           "pause     50 ms (median), longest 90 ms\n"
           "copied    2 GiB\n"
           "predicted 20 % off (median)\n",
           "");
    expect("report --month 2026-09", 0, "month     2026-09: 0 plans, 0 moves\n", "");
    assert_int_equal(skein("report --month 2026-13"), 2);
    assert_int_equal(skein("report --month 2026-11 -o html"), 0);
    assert_int_equal(skein("report --month 2026-11 123456789abc"), 2);
}

static void assert_file_has(const char *directory, const char *name, const char *text)
{
    char bytes[8192] = "";
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    FILE *f = fopen(path, "re");
    if (f == NULL)
        fail_msg("%s is not there", path);
    size_t n = fread(bytes, 1, sizeof bytes - 1, f);
    fclose(f);
    bytes[n] = '\0';
    if (strstr(bytes, text) == NULL)
        fail_msg("%s has no \"%s\": %s", path, text, bytes);
}

static void test_support_bundle(void **unused _unused_)
{
    char directory[] = "/tmp/skein-bundle-XXXXXX";
    assert_non_null(mkdtemp(directory));
    _cleanup_(freep) char *line = xasprintf("support-bundle --to %s 123456789abc", directory);
    answer_with("GET", "/v1/status", 200, "{\"host\":\"hv1\"}");
    assert_int_equal(skein(line), 1); /* no such plan: nothing is written */
    answer_with("GET", "/v1/plans/123456789abc", 200,
                "{\"id\":\"123456789abc\",\"body\":{\"steps\":[{\"actions\":"
                "[{\"definition\":\"<domain/>\"}]}]}}");
    answer_with("GET", "/v1/snapshots/00ff", 200, "{\"schema\":\"skein.snapshot/1\"}");
    answer_with(
        "GET", "/v1/plans/123456789abc/report", 200,
        "{\"id\":\"123456789abc\",\"state\":\"FAILED\",\"snapshot_digest\":\"00ff\","
        "\"made_at\":\"2026-11-22T01:30:00Z\",\"approvals\":[{\"person\":\"anna\","
        "\"verdict\":\"approve\",\"at\":\"2026-11-22T01:31:00Z\"}],"
        "\"why\":\"hv1 is hot\",\"moves\":[{\"vm\":\"web1\",\"from\":\"hv3\",\"to\":\"hv7\","
        "\"started_at\":\"2026-11-22T01:32:00Z\",\"ended_at\":\"2026-11-22T01:33:00Z\","
        "\"state\":\"FAILED\",\"code\":\"TIMEOUT\",\"message\":\"too long\","
        "\"evidence\":\"hv3: running; hv7: absent\","
        "\"failure\":{\"kind\":\"timeout\",\"cause\":\"a busy guest\",\"remedy\":\"wait\"}}]}");
    answer_with("GET", "/v1/audit?limit=1000", 200,
                "{\"entries\":[{\"seq\":1,\"record\":{\"plan\":\"123456789abc\",\"event\":\"a\"}},"
                "{\"seq\":2,\"record\":{\"plan\":\"other\",\"event\":\"b\"}}]}");
    assert_int_equal(skein(line), 0); /* what is not canned is missing, and said */
    assert_file_has(directory, "plan.json", "123456789abc");
    assert_file_has(directory, "plan.json", "{}"); /* the action, without its definition */
    assert_file_has(directory, "report.json", "\"too long\"");
    assert_file_has(directory, "report.html", "web1");
    assert_file_has(directory, "snapshot.json", "skein.snapshot/1");
    assert_file_has(directory, "hv1-status.json", "hv1");
    assert_file_has(directory, "hv1-audit.json", "\"seq\": 1");
    assert_file_has(directory, "post-mortem.md", "evidence: hv3: running; hv7: absent");
    assert_file_has(directory, "post-mortem.md", "usual cause: a busy guest");
    assert_file_has(directory, "post-mortem.md", "What was the root cause");
    assert_file_has(directory, "post-mortem.md",
                    "- 2026-11-22T01:30:00Z: the plan was made\n"
                    "- 2026-11-22T01:31:00Z: approved by anna\n"
                    "- 2026-11-22T01:32:00Z: web1 leaves hv3\n"
                    "- 2026-11-22T01:33:00Z: web1: FAILED\n");

    /* What the others send comes beside it, and replaces nothing. */
    _cleanup_(freep) char *ssh = xasprintf("%s/ssh", directory);
    _cleanup_(freep) char *path = xasprintf("%s:%s", directory, getenv("PATH"));
    FILE *f = fopen(ssh, "we");
    assert_non_null(f);
    fputs("#!/bin/sh\nd=$(mktemp -d)\necho \"there: $5\" >\"$d/$4-journal.txt\"\n"
          "echo other >\"$d/plan.json\"\ntar -C \"$d\" -c . && rm -r \"$d\"\n",
          f);
    fclose(f);
    assert_int_equal(chmod(ssh, 0755), 0);
    assert_int_equal(setenv("PATH", path, 1), 0);
    _cleanup_(freep) char *both = xasprintf("support-bundle --ssh --to %s 123456789abc", directory);
    assert_int_equal(skein(both), 0);
    assert_int_equal(setenv("PATH", path + strlen(directory) + 1, 1), 0);
    assert_file_has(directory, "hv3-journal.txt", "skein support-bundle");
    assert_file_has(directory, "hv7-journal.txt", "123456789abc");
    assert_file_has(directory, "plan.json", "123456789abc");
    _cleanup_(freep) char *remove_all = xasprintf("rm -r %s", directory);
    assert_int_equal(system(remove_all), 0);
}

static void test_support_bundle_hides_qemu_arguments(void **unused _unused_)
{
    char log[] = "ken=1' \\\n"
                 "2026-11-22 01:30:00.000+0000: starting up libvirt version: 9.0.0\n"
                 "TOKEN=2 \\\n"
                 "-cpu qemu64 \\\n"
                 "-append 'token=3\n"
                 "token=4' \\\n"
                 "-fw_cfg name=opt/a,string=5 \\\n"
                 "-msg timestamp=on\n"
                 "qemu: Assertion failed.\n";
    _cleanup_(freep) char *text = NULL;
    size_t len;
    FILE *in = fmemopen(log, strlen(log), "r"), *out = open_memstream(&text, &len);
    bundle_copy_qemu_log(in, out);
    fclose(in);
    fclose(out);
    assert_string_equal(text, "(hidden)\n"
                              "2026-11-22 01:30:00.000+0000: starting up libvirt version: 9.0.0\n"
                              "(hidden)\n"
                              "-cpu qemu64 \\\n"
                              "(hidden)\n"
                              "qemu: Assertion failed.\n");
}

static void test_audit(void **unused _unused_)
{
    answer_with("GET", "/v1/audit/verify?after=0", 200,
                "{\"intact\":true,\"entries\":12,\"root\":\"00ff\"}");
    expect("audit verify", 0, "intact: 12 records, root 00ff\n", "");
    answer_with("GET", "/v1/audit/verify?after=0", 200,
                "{\"intact\":false,\"entries\":7,\"root\":\"00ff\",\"broken_seq\":8,"
                "\"message\":\"the record was changed\"}");
    expect_error("audit verify", 1, "corrupt at record 8: the record was changed");
    answer_with("GET", "/v1/audit/verify?after=0", 200,
                "{\"intact\":true,\"entries\":8,\"total\":9,\"root\":\"aa\"}");
    answer_with(
        "GET", "/v1/audit/verify?after=8", 200,
        "{\"intact\":true,\"entries\":9,\"total\":9,\"previous_root\":\"aa\",\"root\":\"bb\"}");
    expect("audit verify", 0, "intact: 9 records, root bb\n", "");
    answer_with(
        "GET", "/v1/audit/verify?after=8", 200,
        "{\"intact\":true,\"entries\":9,\"total\":9,\"previous_root\":\"cc\",\"root\":\"bb\"}");
    expect_error("audit verify", 1, "the first 8 records were changed");
    answer_with("GET", "/v1/audit?limit=100", 200,
                "{\"entries\":[{\"seq\":3,\"at\":\"2026-11-22T01:30:00Z\",\"record\":{\"at\":\"x\","
                "\"event\":\"plan.made\",\"plan\":\"123456789abc\",\"host\":\"hv1\","
                "\"policy\":\"thermal_relief\"}}]}");
    expect("audit list", 0,
           "SEQ AT                   EVENT     PLAN         DETAILS\n"
           "  3 2026-11-22T01:30:00Z plan.made 123456789abc policy=thermal_relief\n",
           "");
    answer_with("GET", "/v1/audit/export", 200, "{\"checkpoint\":{\"body\":{\"size\":2}}}");
    answer_with("GET", "/v1/audit?from=1&limit=500", 200,
                "{\"entries\":[{\"seq\":1,\"text\":\"a\"},{\"seq\":2,\"text\":\"b\"},"
                "{\"seq\":3,\"text\":\"later than the checkpoint\"}]}");
    expect("audit export", 0, "{\"blocks\":[],\"checkpoint\":{\"body\":{\"size\":2}}}\na\nb\n", "");
    answer_with("GET", "/v1/audit/export", 200, "{\"checkpoint\":{\"body\":{\"size\":4}}}");
    answer_with("GET", "/v1/audit?from=4&limit=500", 200, "{\"entries\":[]}");
    assert_int_equal(skein("audit export"), 1);
    assert_non_null(strstr(complained, "the agent has no record 4"));
    answer_with("GET", "/v1/audit/proof?seq=3", 200, "{\"seq\":3}");
    expect("audit prove 3", 0, "{\"seq\":3}\n", "");
    answer_with(
        "GET", "/v1/audit?from=1&limit=500", 200,
        "{\"entries\":[{\"seq\":1,\"record\":{\"plan\":\"abcdef012345\",\"action\":\"a1\"}},"
        "{\"seq\":3,\"record\":{\"plan\":\"abcdef012345\",\"action\":\"a2\"}}]}");
    expect("audit prove --plan abcdef --action a2", 0, "{\"seq\":3}\n", "");
    expect_error("audit prove --plan abcdef --action a3", 1, "no matching record");
    expect_error("audit prove", 2, "one of SEQ, --plan and --from");
    expect_error("audit verify --cosigned 1", 2, "only be used with exported files");
}

static void test_events(void **unused _unused_)
{
    answer_with(
        "GET", "/v1/events/recent?limit=20", 200,
        "{\"events\":[{\"host\":\"hv2\",\"seq\":7,\"record\":{\"at\":"
        "\"2026-11-22T01:30:00Z\",\"event\":\"move.started\",\"plan\":\"abcdef012345\"}}]}");
    expect("events", 0,
           "2026-11-22T01:30:00Z     hv2          move.started         plan=abcdef012345\n", "");
    expect("events -o json", 0,
           "{\"host\":\"hv2\",\"record\":{\"at\":\"2026-11-22T01:30:00Z\",\"event\":"
           "\"move.started\",\"plan\":\"abcdef012345\"},\"seq\":7}\n",
           "");
    expect_error("events --limit 501", 2, "from 1 to 500");
}

/* ---- what agents may answer ---- */

static void test_odd_answers(void **unused _unused_)
{
    static const struct {
        unsigned status;
        const char *body, *part;
        int exit;
    } cases[] = {
        {200, "not JSON", "not a JSON object", 1},
        {200, "[]", "not a JSON object", 1},
        {200, "{\"a\":1,\"a\":2}", "not a JSON object", 1},
        {500, "{}", "status 500 without an error message", 1},
        {503, "{\"error\":{\"code\":\"UNAVAILABLE\",\"message\":\"no planner; try: later\"}}",
         "error: UNAVAILABLE: no planner; try: later", 1},
        {400, "{\"error\":{\"code\":\"NEW_CODE\",\"message\":\"x\"}}", "error: UNKNOWN: x", 1},
        {405, "{\"error\":{\"code\":\"UNSUPPORTED\",\"message\":\"x\"}}", "UNSUPPORTED: x", 3},
        {403, "{\"error\":{\"code\":\"DENIED\",\"message\":\"a\\u001b[2Jb\\nc\"}}",
         "error: DENIED: a [2Jb c", 1},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        forget_answers();
        answer_with("GET", "/v1/status", cases[i].status, cases[i].body);
        expect_error("status", cases[i].exit, cases[i].part);
    }
    answer_with("GET", "/v1/status", 200, "{}"); /* nothing is known */
    assert_int_equal(skein("status"), 0);
    answer_with("GET", "/v1/hosts", 200, "{\"hosts\":[{},7,null]}");
    assert_int_equal(skein("host list"), 0);
    answer_with("GET", "/v1/plans/abc", 200, "{\"body\":[]}");
    assert_int_equal(skein("plan show abc"), 0);
    expect_error("plan approve --yes --key @anna.key abc", 1, "is not a plan");
}

static void test_no_agent(void **unused _unused_)
{
    expect_error("status --socket @nowhere.sock", 1, "error: UNAVAILABLE: no agent answers at ");
    expect_error("--socket @nowhere.sock status", 1, "No such file or directory; try: ");
}

/* ---- usage ---- */

static void test_usage(void **unused _unused_)
{
    expect_error("", 2, "missing command");
    expect_error("staus", 2, "did you mean \"status\"?");
    expect_error("stat", 2, "did you mean \"status\"?");
    expect_error("cordon hv1", 2, "did you mean \"host cordon\"?");
    expect_error("--socket x tag web1 a=b", 2, "did you mean \"vm tag\" or \"host tag\"?");
    expect_error("hosts", 2, "did you mean \"host list\"?");
    expect_error("explain web1", 2, "did you mean \"why\"?");
    expect_error("backup file", 2, "did you mean \"cluster backup\"?");
    expect_error("xyzzy", 2, "see skein --help");
    expect_error("host add --limit group", 2, "name the hosts to add");
    expect_error("vm hold", 2, "skein vm hold: specify a VM; see skein vm hold --help");
    expect_error("vm hold", 2, "skein vm hold: specify a VM; see skein vm hold --help");
    expect_error("vm list db3", 2, "skein why db3");
    expect_error("plan", 2, "missing command");
    expect_error("plan shwo", 2, "did you mean \"show\"?");
    expect_error("plan show", 2, "an argument is missing");
    expect_error("plan show abc def", 2, "unexpected argument \"def\"");
    expect_error("plan approve abc def", 2, "run it once for each");
    expect_error("rule set --vms web5 web13 apart", 2, "with commas: --vms web5,web13");
    expect_error("vm hold --until 2099-01-01 web1", 2, "write --for ");
    expect_error("plan show ../status", 2, "is not a plan ID");
    expect_error("plan show ABC", 2, "is not a plan ID");
    expect_error("status --sokcet x", 2, "did you mean --socket?");
    expect_error("status --socket", 2, "--socket requires a value");
    expect_error("status -x", 2, "unknown option -x");
    expect_error("status -o wide", 2, "only these formats: table, json");
    expect_error("--socket", 2, "missing command");
    expect_error("--sokcet x status", 2, "unknown option \"--sokcet\"");
    assert_int_equal(calls, 0); /* nothing was asked of the agent */
}

/* What all commands take is understood wherever it stands. */
static void test_options_before_the_command(void **unused _unused_)
{
    answer_with("GET", "/v1/hosts", 200, "{\"hosts\":[]}");
    answer_with("GET", "/v1/plans", 200, "{\"plans\":[]}");
    assert_int_equal(skein("-o json host list"), 0);
    assert_says("\"hosts\"");
    assert_int_equal(skein("--output=json plan -o json list"), 0);
    assert_says("\"plans\"");
    expect_error("--url http://hv1 status", 2, "must start with https://");
    expect_error("--url=https://127.0.0.1:1 --tls-ca @none.pem plan list", 1, "error: ");
    assert_int_equal(skein("--socket @nowhere.sock --help"), 0);
}

static void test_help(void **unused _unused_)
{
    static const char *const commands[] = {"status",
                                           "host list",
                                           "vm list",
                                           "plan list",
                                           "plan show",
                                           "plan explain",
                                           "plan approve",
                                           "plan reject",
                                           "plan cancel",
                                           "plan make",
                                           "plan verify",
                                           "migrate",
                                           "report",
                                           "audit list",
                                           "audit verify",
                                           "audit export",
                                           "audit prove",
                                           "events",
                                           "policy",
                                           "init",
                                           "cert",
                                           "version",
                                           "plan pause",
                                           "plan resume",
                                           "plan rollback",
                                           "host cordon",
                                           "host uncordon",
                                           "drain",
                                           "host maintenance",
                                           "restore",
                                           "freeze",
                                           "unfreeze",
                                           "vm hold",
                                           "top",
                                           "plan replay"};
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        _cleanup_(freep) char *line = xasprintf("%s --help", commands[i]);
        assert_int_equal(skein(line), 0);
        assert_says("usage: skein ");
        assert_string_equal(complained, "");
    }
    assert_int_equal(skein("--help"), 0);
    assert_says("Exit status: 0 success");
}

/* ---- quantities ---- */

static void test_actions_have_a_name(void **unused _unused_)
{
    static const char *const cases[][2] = {
        {"{\"vm\":\"web1\",\"from\":\"hv1\",\"to\":\"hv2\"}", "web1   hv1 -> hv2"},
        {"{\"type\":\"shutdown\",\"vm\":\"web1\",\"from\":\"hv1\"}", "web1   hv1 -> (shutdown)"},
        {"{\"type\":\"standby\",\"host\":\"hv4\"}", "standby hv4"},
        {"{\"type\":\"wake\",\"host\":\"hv4\"}", "wake hv4"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *action = json_loads(cases[i][0], 0, NULL);
        _cleanup_(freep) char *text = text_action(action, 5);
        assert_string_equal(text, cases[i][1]);
    }
}

static void test_lines_break_between_words(void **unused _unused_)
{
    char text[] = "dr\xc3\xa4n: 1 % of it, extraordinarily long", exact[] = "123 567 901",
         none[] = "";
    text_break(text, 8);
    assert_string_equal(text, "dr\xc3\xa4n: 1\n% of it,\nextraordinarily\nlong");
    text_break(exact, 7);
    assert_string_equal(exact, "123 567\n901");
    text_break(none, 1);
    assert_string_equal(none, "");
}

static void test_quantities(void **unused _unused_)
{
    static const struct {
        int64_t value;
        const char *mib, *ms;
    } cases[] = {
        {0, "0 MiB", "0 ms"},
        {999, "999 MiB", "999 ms"},
        {1024, "1 GiB", "1 s"},
        {1536, "1.5 GiB", "1.5 s"},
        {14000, "14 GiB", "14 s"},
        {150000, "146 GiB", "2.5 min"},
        {3145728, "3 TiB", "52 min"},
        {QUANTITY_UNKNOWN, "-", "-"},
        {INT64_MAX, "8796093022208 TiB", "106751991167 days"},
    };

    char text[TEXT_SIZE];
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_string_equal(text_mib(cases[i].value, text), cases[i].mib);
        assert_string_equal(text_ms(cases[i].value, text), cases[i].ms);
    }
    assert_string_equal(text_milli(71500, text), "71.5");
    assert_string_equal(text_milli(-3000, text), "-3");
    assert_string_equal(text_ago(1000, 15000, text), "14 s ago");
    assert_string_equal(text_ago(9000, 1000, text), "0 s ago"); /* clocks differ */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_status),
        TEST(test_status_stays_short),
        TEST(test_status_names_a_host_with_another_version),
        TEST(test_hosts),
        TEST(test_vms),
        TEST(test_verbs_follow_their_nouns),
        TEST(test_top),
        TEST(test_plan_list),
        TEST(test_plan_show),
        TEST(test_characters_of_several_bytes),
        TEST(test_plan_counts_a_refused_vm_once),
        TEST(test_plan_explain),
        TEST(test_text_is_tidied),
        TEST(test_unencrypted_moves_are_shown),
        TEST(test_deadlines_are_shown),
        TEST(test_follow),
        TEST(test_report),
        TEST(test_report_as_a_page),
        TEST(test_month),
        TEST(test_support_bundle),
        TEST(test_support_bundle_hides_qemu_arguments),
        TEST(test_audit),
        TEST(test_events),
        TEST(test_odd_answers),
        TEST(test_no_agent),
        TEST(test_usage),
        TEST(test_options_before_the_command),
        TEST(test_help),
        TEST(test_actions_have_a_name),
        TEST(test_lines_break_between_words),
        TEST(test_quantities),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
