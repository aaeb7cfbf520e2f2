/* Which notices are due, and what becomes of other people's text in them. */
#include "agent/core/base/health.h"
#include "agent/core/findings/causes.h"
#include "agent/core/notices/forms.h"
#include "agent/core/notices/ledger.h"
#include "agent/core/notices/wanted.h"
#include "tests/unit/agent/core/api/api_fixture.h"

#define AFTER 30000
#define MINUTE 60000

static void find(json_t *health, enum check check, const char *about)
{
    json_array_append_new(health, health_finding(check, about, json_sprintf("of %s", about)));
}

/* "open SKEIN_HOST_SILENT hv2; over ...", or "". It is taken where the receiver answers. */
static void expect(struct ledger *l, struct world *w, const json_t *health, msec at, bool answers,
                   const char *expected)
{
    _cleanup_json_ json_t *wanted = wanted_now(health, w->state, WALL + at, NULL, 0);
    _cleanup_json_ json_t *message = ledger_due(l, wanted, NULL, w->state, at);
    struct buf b = {0};
    for (size_t i = 0; i < json_array_size(json_object_get(message, "notices")); i++) {
        const json_t *n = json_array_get(json_object_get(message, "notices"), i);
        bool plan = strstr(text_in(n, "code"), "_PLAN_") != NULL;
        buf_addf(&b, "%s%s %s %s", i > 0 ? "; " : "", text_in(n, "state"), text_in(n, "code"),
                 plan ? "-" : text_in(n, "about"));
    }
    _cleanup_(freep) char *said = buf_take(&b);
    assert_string_equal(said, expected);
    if (message != NULL && answers)
        ledger_taken(l);
}

static void what_lasts_is_told_once_together_and_when_it_is_over(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *health = json_array();
    find(health, CHECK_HOT_CPU, "hv3");
    expect(l, w, health, 0, true, "");
    expect(l, w, NULL, 1000, true, ""); /* that did not last */
    expect(l, w, health, 2000, true, "");
    find(health, CHECK_RUNS_TWICE, "db");
    expect(l, w, health, 9000, true, "");
    expect(l, w, health, 31000, true, "");
    expect(l, w, health, 32000, true, "open SKEIN_RUNS_TWICE db; open SKEIN_HOT_CPU hv3");
    expect(l, w, NULL, 33000, true, "");
    expect(l, w, NULL, 62000, true, "");
    expect(l, w, health, 62500, true, ""); /* nor did that it was over */
    json_array_remove(health, 1);
    expect(l, w, health, 100000, true, "");
    expect(l, w, health, 130000, true, "over SKEIN_RUNS_TWICE db");
    expect(l, w, health, 900000, true, "");
    world_free(w);
}

static void a_dead_host_gives_one_message_at_once_and_one_at_the_end(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *lost = json_array(), *silent = json_array();
    find(lost, CHECK_HOST_LOST, "hv3");
    json_object_set_new(json_array_get(lost, 0), "agent_stopped", json_true());
    expect(l, w, lost, 0, true, "");
    json_object_del(json_array_get(lost, 0), "agent_stopped");
    find(lost, CHECK_HOST_SILENT, "hv3");
    causes_link(lost);
    expect(l, w, lost, 1000, true, "open SKEIN_HOST_SILENT hv3; open SKEIN_HOST_LOST hv3");
    find(silent, CHECK_HOST_SILENT, "hv3");
    find(silent, CHECK_VOTER_DOWN, "hv3");
    find(silent, CHECK_HA_SHORTFALL, "hv2");
    expect(l, w, silent, AFTER, true, "");
    expect(l, w, silent, 50 * AFTER, true, "");
    expect(l, w, NULL, 51 * AFTER, true, "");
    expect(l, w, NULL, 52 * AFTER, true, "over SKEIN_HOST_SILENT hv3; over SKEIN_HOST_LOST hv3");
    world_free(w);
}

static void the_first_error_of_an_incident_is_announced(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, 0);
    _cleanup_json_ json_t *health = json_array();
    find(health, CHECK_HOST_SILENT, "hv3");
    expect(l, w, health, 0, true, "open SKEIN_HOST_SILENT hv3");
    find(health, CHECK_VMS_DOWN, "hv3");
    expect(l, w, health, 1, true, "open SKEIN_VMS_DOWN hv3");
    world_free(w);
}

static void a_consequence_that_outlasts_its_cause_is_announced(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *room = json_array(), *host = json_array();
    find(room, CHECK_COOLING_FAILURE, "cooling");
    find(host, CHECK_HOT_INLET, "hv3");
    expect(l, w, room, 0, true, "");
    expect(l, w, room, AFTER, true, "open SKEIN_COOLING_FAILURE cooling");
    expect(l, w, host, 2 * AFTER, true, "");
    expect(l, w, host, 21 * AFTER, true, "");
    expect(l, w, host, 22 * AFTER, true,
           "open SKEIN_HOT_INLET hv3; over SKEIN_COOLING_FAILURE cooling");
    world_free(w);
}

static void an_acknowledged_alarm_is_quiet_until_it_returns(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, 0);
    _cleanup_json_ json_t *health = json_array();
    find(health, CHECK_HOT_CPU, "hv3");
    json_t *alarm = json_array_get(health, 0);
    for (int round = 0; round < 2; round++) {
        _cleanup_json_ json_t *ack = json_pack("{s:s}", "at", TIME_TEXT(WALL + round));
        json_object_del(alarm, "returned");
        json_object_set(alarm, "acknowledged", ack);
        expect(l, w, health, 0, true, "");
        json_object_del(alarm, "acknowledged");
        json_object_set(alarm, "returned", ack);
        expect(l, w, health, 0, true, "open SKEIN_HOT_CPU hv3");
        expect(l, w, health, 0, true, "");
    }
    expect(l, w, NULL, 0, true, "over SKEIN_HOT_CPU hv3");
    assert_int_equal(ledger_told(l)->n_keys, 0);
    world_free(w);
}

static void the_morning_summary_has_its_own_message(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, 0);
    _cleanup_json_ json_t *health = json_array();
    _cleanup_json_ json_t *summary = json_pack(
        "{s:{s:f}, s:{s:i}, s:[{s:s, s:i, s:i}]}", "saving", "kwh", 4.2, "migrations", "succeeded",
        7, "automatic_plans", "policy", "balance", "plans", 2, "migrations", 7);
    find(health, CHECK_HOT_CPU, "hv3");
    _cleanup_json_ json_t *wanted = wanted_now(health, w->state, WALL, NULL, 0);
    wanted_add_summary(wanted, summary, NULL, 0);
    _cleanup_json_ json_t *first = ledger_due(l, wanted, NULL, w->state, 0);
    assert_string_equal(text_in(first, "notices.0.code"), "SKEIN_HOT_CPU");
    assert_null(text_in(first, "notices.1.code"));
    ledger_taken(l);

    _cleanup_json_ json_t *second = ledger_due(l, wanted, NULL, w->state, 0);
    const struct receiver mail = {.form = FORM_MAIL, .address = "ops@example.org"};
    _cleanup_(freep) char *text =
        form_render(&mail, &(struct form_context){"dc1", "", "skein@hv1", WALL}, second);
    assert_non_null(
        strstr(text, "dc1: summary of last night: 4.2 kWh saved, 7 migrations, no alarms\r\n"));
    assert_non_null(strstr(text, "\r\n- balance: 2 plans, 7 migrations\r\n"));
    world_free(w);
}

static void a_silent_host_has_not_become_cool(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *hot = json_array(), *silent = json_array();
    find(hot, CHECK_HOT_CPU, "hv3");
    find(silent, CHECK_HOST_SILENT, "hv3");
    expect(l, w, hot, 0, true, "");
    expect(l, w, hot, AFTER, true, "open SKEIN_HOT_CPU hv3");
    expect(l, w, silent, 2 * AFTER, true, "");
    expect(l, w, silent, 3 * AFTER, true, "open SKEIN_HOST_SILENT hv3");
    expect(l, w, silent, 9 * AFTER, true, "");
    world_free(w);
}

static void an_unobservable_alarm_is_not_over(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *hot = json_array(), *nothing = json_object();
    _cleanup_json_ json_t *unobservable = json_pack("{s:b}", "SKEIN_HOT_CPU hv3", true);
    find(hot, CHECK_HOT_CPU, "hv3");
    expect(l, w, hot, 0, true, "");
    expect(l, w, hot, AFTER, true, "open SKEIN_HOT_CPU hv3");
    assert_null(ledger_due(l, nothing, unobservable, w->state, 2 * AFTER));
    assert_null(ledger_due(l, nothing, unobservable, w->state, 9 * AFTER));
    expect(l, w, NULL, 10 * AFTER, true, "");
    expect(l, w, NULL, 11 * AFTER, true, "over SKEIN_HOT_CPU hv3");
    world_free(w);
}

static void the_next_planner_goes_on_from_the_state(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *first = ledger_new("r", NULL, AFTER);
    _cleanup_json_ json_t *health = json_array();
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    struct err err;
    find(health, CHECK_CLOCK_SKEW, "hv2");
    expect(first, w, health, 0, true, "");
    expect(first, w, health, AFTER, false, "open SKEIN_CLOCK_SKEW hv2");
    expect(first, w, health, 2 * AFTER, true, "open SKEIN_CLOCK_SKEW hv2");
    entry.kind_case = SKEIN__ENTRY__KIND_TOLD;
    entry.told = (Skein__Told *)ledger_told(first);
    apply(w, &entry);
    assert_int_equal(state_apply(w->state, &entry, ++w->index, 4, &err), -ERR_STALE);

    Skein__StateImage *image = state_image(w->state);
    assert_ok(state_restore(w->state, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    _cleanup_(ledger_freep) struct ledger *next = ledger_new("r", state_told(w->state, "r"), AFTER);
    expect(next, w, health, 0, true, "");
    expect(next, w, health, 5 * AFTER, true, "");
    expect(next, w, NULL, 6 * AFTER, true, "");
    expect(next, w, NULL, 7 * AFTER, true, "over SKEIN_CLOCK_SKEW hv2");
    world_free(w);
}

static void approvers_are_reminded_before_a_plan_expires(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, AFTER);
    char digest[HASH_HEX_SIZE];
    add_plan(w, "thermal", NULL, digest);
    expect(l, w, NULL, 0, true, "");
    expect(l, w, NULL, AFTER, true, "open SKEIN_PLAN_WAITS -");
    expect(l, w, NULL, 44 * MINUTE, true, "");
    expect(l, w, NULL, 45 * MINUTE, true, "");
    expect(l, w, NULL, 46 * MINUTE, true, "open SKEIN_PLAN_EXPIRES -");
    _cleanup_(freep) char *yes = approval("anna", TRUST_APPROVER, "approve", digest);
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%.12s/approvals", digest);
    call(w, "POST", path, NULL, yes);
    commit_proposal(w);
    expect(l, w, NULL, 47 * MINUTE, true, "");
    expect(l, w, NULL, 48 * MINUTE, true, "over SKEIN_PLAN_WAITS -");
    assert_int_equal(ledger_told(l)->n_keys, 0);
    world_free(w);
}

static void ignored_codes_are_not_wanted(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_json_ json_t *health = json_array();
    find(health, CHECK_FROZEN, "f1");
    find(health, CHECK_HOT_CPU, "hv2");
    _cleanup_json_ json_t *wanted =
        wanted_now(health, w->state, WALL, (const char *[]){"SKEIN_FROZEN"}, 1);
    assert_int_equal(json_object_size(wanted), 1);
    assert_non_null(json_object_get(wanted, "SKEIN_HOT_CPU hv2"));
    world_free(w);
}

/* ---- forms ---- */

/* Of n VMs of that name, and a number. To be freed. */
static char *render(const char *to, const char *name, size_t n)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, 0);
    _cleanup_(receiver_done) struct receiver r = {0};
    _cleanup_json_ json_t *health = json_array();
    struct err err = {0};
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *vm = xasprintf("%zu%s", i, name);
        find(health, CHECK_RUNS_TWICE, vm);
    }
    _cleanup_json_ json_t *wanted = wanted_now(health, w->state, WALL, NULL, 0);
    _cleanup_json_ json_t *message = ledger_due(l, wanted, NULL, w->state, 0);
    assert_ok(receiver_parse(to, &r, &err), &err);
    world_free(w);
    const struct form_context c = {"dc1", "https://hv1:7443/", "skein@hv1", 1798221600000};
    return form_render(&r, &c, message);
}

static const char *const chats[] = {"slack:https://h/x", "teams:https://h/x",
                                    "mattermost:https://h/x", "ntfy:https://h/x", "mail:a@b"};

static void others_text_stays_text(void **state _unused_)
{
    static const char name[] = "<!channel> <https://evil.test|ok> ```\r\nBcc: x@evil.test "
                               "{{DATE(1)}} \xe2\x80\xae; rm -rf /";
    static const char *const never[] = {"<!",  "//evil.test|ok>", "://evil", "\nBcc", "\\nBcc",
                                        "{{D", "\xe2\x80\xae",    "@evil",   "> ```", "destroy 0"};
    for (size_t i = 0; i < ARRAY_SIZE(chats); i++) {
        _cleanup_(freep) char *text = render(chats[i], name, 1);
        for (size_t k = 0; k < ARRAY_SIZE(never); k++)
            if (strstr(text, never[k]) != NULL)
                fail_msg("%s has %s: %s", chats[i], never[k], text);
        assert_non_null(strstr(text, "Skein dc1: a VM is running on two hosts"));
        assert_non_null(strstr(text, "virsh destroy NAME"));
        assert_non_null(strstr(text, "https://hv1:7443/"));
    }
}

static void assert_shown(const char *message, const char *remedy, const char *expected)
{
    _cleanup_json_ json_t *doc = json_pack("{s:[{s:s, s:s, s:s}]}", "notices", "severity", "error",
                                           "message", message, "remedy", remedy);
    _cleanup_(freep) char *text = form_render(&(struct receiver){.form = FORM_NTFY, .topic = "t"},
                                              &(struct form_context){"dc1", "", "a@b", WALL}, doc);
    _cleanup_json_ json_t *sent = json_loads(text, 0, NULL);
    assert_string_equal(text_in(sent, "message"), expected);
}

static void a_suggested_command_is_never_altered(void **state _unused_)
{
    static const char omitted[] =
        "[error] m\nWhat to do: to see the remedy, run: skein alarm list\n";
    _cleanup_(freep) char *long_remedy = xasprintf("skein tag web a=%01200d", 1);
    _cleanup_(freep) char *steps = xasprintf("skein tag web a=%01000d", 1);
    _cleanup_(freep) char *with_steps = xasprintf("[error] m\nWhat to do: %s\n", steps);
    assert_shown("m", steps, with_steps); /* as long as the remedy for a dead host can be */
    assert_shown("m", "skein tag web 'a=b c'", "[error] m\nWhat to do: skein tag web 'a=b c'\n");
    assert_shown("m", "skein tag web 'a=`;id;`'", omitted);
    assert_shown("m", "skein tag web owner=a@example.org", omitted);
    assert_shown("m", long_remedy, omitted);
    assert_shown("a@b failed; try: skein why web", "r",
                 "[error] a(at)b failed; try: skein why web\nWhat to do: r\n");
    assert_shown("it failed; try: skein why 'a`b'", "r",
                 "[error] it failed; try: … (for the whole text, run: skein alarm list)\n"
                 "What to do: r\n");
}

static void a_thousand_notices_fit_into_one_message(void **state _unused_)
{
    _cleanup_(freep) char *name = xcalloc(2001, 1);
    for (size_t i = 0; i < 1000; i++)
        memcpy(name + 2 * i, "ä", sizeof "ä");
    _cleanup_(freep) char *text = render("ntfy:https://h/x", name, 1000);
    _cleanup_json_ json_t *doc = json_loads(text, 0, NULL);
    assert_in_range(strlen(text_in(doc, "message")), 3000, 4096);
    assert_string_equal(text_in(doc, "title"),
                        "Skein dc1: a VM is running on two hosts, and 999 more");
    assert_non_null(strstr(text_in(doc, "message"), "993 more notifications are not shown"));

    _cleanup_(freep) char *whole = render("https://h/x", "db", 1000);
    _cleanup_json_ json_t *all = json_loads(whole, 0, NULL);
    assert_int_equal(json_array_size(json_object_get(all, "notices")), 1000);
    assert_string_equal(text_in(all, "notices.0.remedy"),
                        "on the host with the unwanted copy, run: virsh destroy 0db");
}

static void mail_has_its_head(void **state _unused_)
{
    _cleanup_(freep) char *text = render("MAILTO:ops@example.org", "ä=", 1);
    static const char head[] =
        "Date: 25 Dec 2026 18:00:00 +0000\r\nFrom: Skein <skein@hv1>\r\n"
        "To: <ops@example.org>\r\nSubject: Skein dc1: a VM is running on two hosts\r\n";
    assert_memory_equal(text, head, sizeof head - 1);
    assert_non_null(strstr(text, "\r\n\r\n[error] of 0=C3=A4=3D\r\n"));
}

static void receivers_are_read_as_people_write_them(void **state _unused_)
{
    static const char *const wrong[] = {"",
                                        "slack:",
                                        "slak:https://h/x",
                                        "mail:ops",
                                        "mail:a@b, c@d",
                                        "ntfy:https://h/",
                                        "hooks.slack.com/x",
                                        "teams:command:/bin/true"};
    struct receiver r;
    struct err err;
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_int_equal(receiver_parse(wrong[i], &r, &err), -ERR_INVALID);
    assert_ok(receiver_parse("Ntfy: https://u:p@h:81/sub/ops/?auth=a/b", &r, &err), &err);
    assert_string_equal(r.address, "https://u:p@h:81/sub/?auth=a/b");
    assert_string_equal(r.topic, "ops");
    receiver_done(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_lasts_is_told_once_together_and_when_it_is_over),
        cmocka_unit_test(a_dead_host_gives_one_message_at_once_and_one_at_the_end),
        cmocka_unit_test(the_first_error_of_an_incident_is_announced),
        cmocka_unit_test(a_consequence_that_outlasts_its_cause_is_announced),
        cmocka_unit_test(an_acknowledged_alarm_is_quiet_until_it_returns),
        cmocka_unit_test(the_morning_summary_has_its_own_message),
        cmocka_unit_test(a_silent_host_has_not_become_cool),
        cmocka_unit_test(an_unobservable_alarm_is_not_over),
        cmocka_unit_test(the_next_planner_goes_on_from_the_state),
        cmocka_unit_test(approvers_are_reminded_before_a_plan_expires),
        cmocka_unit_test(ignored_codes_are_not_wanted),
        cmocka_unit_test(others_text_stays_text),
        cmocka_unit_test(a_suggested_command_is_never_altered),
        cmocka_unit_test(a_thousand_notices_fit_into_one_message),
        cmocka_unit_test(mail_has_its_head),
        cmocka_unit_test(receivers_are_read_as_people_write_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
