/* A whole node whose hypervisor lives in a world with a clock of its own. */
#include "tests/lib/test.h"

#include "agent/core/node.h"
#include "tests/lib/plans.h"

#define WORLD ((msec)1000000000000) /* 2001-09-09T01:46:40Z */
#define SPEED 60

struct one {
    struct node_conf conf;
    Skein__HostDetail own;
    Skein__HostSummary own_summary;
    Skein__HostCapability own_capability;
    struct node *node;
    msec now;
    uint64_t observing; /* token of the observation that is asked for */
    uint64_t question;  /* of the evaluation; answered at the next tick */
    msec at;            /* what the last one was asked to plan for; 0: none was */
    json_t *answer;     /* of the API; owned */
    unsigned told;      /* hosts that got this one's capability */
    struct one *peer;   /* receives the frames that this node sends to it, or NULL */
    Skein__Frame *sent[64];
    size_t n_sent;
    char log[256]; /* the messages for the agent's log, one per line */
};

static bool is_capability(const struct effect *e)
{
    Skein__Frame *frame =
        e->kind == EFFECT_SEND ? skein__frame__unpack(NULL, e->len, e->data) : NULL;
    /* Without a host, the frame has only the protocol version. */
    bool is = frame != NULL && frame->kind_case == SKEIN__FRAME__KIND_CAPABILITY &&
              frame->capability->host != NULL;
    skein__frame__free_unpacked(frame, NULL);
    return is;
}

static void take_effects(struct one *o, struct effects *out)
{
    for (size_t i = 0; i < out->n; i++) {
        struct effect *e = &out->items[i];
        o->told += is_capability(e);
        if (e->kind == EFFECT_SEND && o->peer != NULL && strcmp(e->key, o->peer->conf.host) == 0) {
            assert_true(o->n_sent < ARRAY_SIZE(o->sent));
            o->sent[o->n_sent++] = skein__frame__unpack(NULL, e->len, e->data);
        }
        if (e->kind == EFFECT_JOB && e->job->kind == HV_OBSERVE)
            o->observing = e->job->id;
        if (e->kind == EFFECT_EVALUATE) {
            o->question = e->token;
            o->at = e->evaluation->at;
        }
        if (e->kind == EFFECT_NOTICE)
            snprintf(o->log + strlen(o->log), sizeof o->log - strlen(o->log), "%s\n", e->key);
        if (e->kind == EFFECT_ANSWER)
            o->answer = json_loadb((char *)e->data, e->len, 0, NULL);
    }
    effects_clear(out);
}

static void give(struct one *o, const struct event *event)
{
    struct effects out = {0};
    node_step(o->node, event, (struct moment){.mono = o->now, .wall = NOW + o->now}, &out);
    take_effects(o, &out);
}

static void tick_until(struct one *o, msec until)
{
    const struct evaluated quiet = {.nothing = (char *)"quiet"};
    for (; o->now < until; o->now += 100) {
        give(o, &(struct event){.kind = EVENT_TICK});
        struct event answer = {.kind = EVENT_EVALUATED, .token = o->question, .evaluated = &quiet};
        bool asked = o->question != 0;
        o->question = 0;
        if (asked)
            give(o, &answer);
    }
}

/* What the hypervisor says; late: the real milliseconds that its answer took. */
static void observed(struct one *o, msec late)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    struct hv_result r = {.job = o->observing, .kind = HV_OBSERVE, .detail = &detail};
    detail.summary = &summary;
    detail.capability = &capability;
    r.clock = (struct hv_clock){.wall = NOW + o->now,
                                .world = WORLD + SPEED * (o->now - late),
                                .speed_milli = SPEED * 1000};
    assert_int_not_equal(o->observing, 0);
    o->observing = 0;
    give(o, &(struct event){.kind = EVENT_HV, .result = &r});
}

static void begin(struct one *o)
{
    static const char *const voters[] = {"hv1"}, *const policies[] = {"balance"};
    struct err err;
    *o = (struct one){.own = SKEIN__HOST_DETAIL__INIT,
                      .own_summary = SKEIN__HOST_SUMMARY__INIT,
                      .own_capability = SKEIN__HOST_CAPABILITY__INIT,
                      .now = 1000};
    o->own.summary = &o->own_summary;
    o->own.capability = &o->own_capability;
    o->own_summary.host = o->own_capability.host = (char *)"hv1";
    o->conf = (struct node_conf){.cluster = "c",
                                 .cluster_uuid = "u",
                                 .host = "hv1",
                                 .mesh_address = "hv1:7400",
                                 .voters = voters,
                                 .n_voters = 1,
                                 .own = &o->own,
                                 .policies = policies,
                                 .n_policies = 1,
                                 .observe_every = 1000,
                                 .summary_every = 1000,
                                 .detail_every = 1000,
                                 .evaluate_every = 1000,
                                 .stale_after = 15000,
                                 .simulated = true,
                                 .trust = &test_trust};
    assert_ok(node_new(&o->conf, 1, NULL, 0, &o->node, &err), &err);
    give(o, &(struct event){.kind = EVENT_ROLE, .term = 1, .leader = "hv1"});
}

static json_t *status(struct one *o)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.method = (char *)"GET";
    call.path = (char *)"/v1/status";
    give(o, &(struct event){.kind = EVENT_API, .token = 1, .call = &call});
    assert_non_null(o->answer);
    return TAKE_PTR(o->answer);
}

static void nothing_is_planned_before_the_worlds_time_is_known(void **state)
{
    (void)state;
    struct one o;
    begin(&o);
    tick_until(&o, 5000);
    assert_int_equal(o.at, 0);
    _cleanup_json_ json_t *before = status(&o);
    assert_true(json_is_null(json_object_get(json_object_get(before, "world"), "at")));
    assert_non_null(strstr(json_string_value(json_object_get(before, "idle_reason")), "not known"));
    observed(&o, 0);
    tick_until(&o, 5200);
    assert_in_range(o.at - WORLD, SPEED * 4900, SPEED * 5200);
    _cleanup_json_ json_t *after = status(&o);
    const json_t *world = json_object_get(after, "world");
    assert_int_equal(json_integer_value(json_object_get(world, "speed")), SPEED);
    assert_string_equal(json_string_value(json_object_get(world, "at")), "2001-09-09T01:51:52Z");
    node_free(o.node);
}

static void fail_next_poll(struct one *o)
{
    tick_until(o, o->now + 2000);
    struct hv_result r = {.job = o->observing, .kind = HV_OBSERVE};
    err_set(&r.err, ERR_TIMEOUT, "timeout");
    give(o, &(struct event){.kind = EVENT_HV, .result = &r});
}

static void an_outage_of_the_hypervisor_is_logged_once(void **state _unused_)
{
    struct one o;
    begin(&o);
    tick_until(&o, 2000);
    observed(&o, 0);
    assert_string_equal(o.log, "");
    fail_next_poll(&o);
    fail_next_poll(&o);
    tick_until(&o, o.now + 2000);
    observed(&o, 0);
    assert_string_equal(o.log,
                        "cannot query the hypervisor: timeout\nthe hypervisor responds again\n");
    node_free(o.node);
}

static void a_host_reports_a_hypervisor_that_has_never_responded(void **state _unused_)
{
    struct one o;
    begin(&o);
    fail_next_poll(&o);
    _cleanup_json_ json_t *answer = status(&o);
    const json_t *health = json_object_get(answer, "health");
    assert_non_null(json_find_object_by_string(health, "code", "SKEIN_HYPERVISOR_SILENT"));
    assert_null(json_find_object_by_string(health, "code", "SKEIN_HOST_SILENT"));
    node_free(o.node);
}

/* What was stamped before the world's speed was changed keeps its time. */
static void the_past_keeps_its_time(void **state)
{
    (void)state;
    const struct hv_past past = {.corners = {{3000, 300000}, {1000, 100000}}, .n = 2};
    const struct hv_clock clock = {
        .wall = 4000, .world = 900000, .speed_milli = 1000, .past = &past};
    assert_int_equal(hv_clock_at(&clock, 5000), 901000);
    assert_int_equal(hv_clock_at(&clock, 4000), 900000);
    assert_int_equal(hv_clock_at(&clock, 3500), 600000); /* it was changed in between */
    assert_int_equal(hv_clock_at(&clock, 2000), 200000);
    assert_int_equal(hv_clock_at(&clock, 500), 99500); /* nobody knows */
}

/* Answers come late by a little, now more, now less: that is not the world's doing. */
static void the_clock_does_not_waver(void **state)
{
    (void)state;
    struct one o;
    begin(&o);
    tick_until(&o, 1500);
    observed(&o, 10);
    msec last = 0;
    for (int i = 0; i < 20; i++) {
        tick_until(&o, o.now + 1100);
        if (o.observing != 0)
            observed(&o, i % 3 * 40);
        assert_true(o.at > last && o.at <= WORLD + SPEED * o.now);
        last = o.at;
    }
    /* a world that was begun again is followed */
    tick_until(&o, o.now + 1100);
    observed(&o, -3600000);
    tick_until(&o, o.now + 2100);
    msec ago = WORLD + SPEED * (o.now + 3600000) - o.at;
    assert_true(ago >= 0 && ago < SPEED * 3000);
    node_free(o.node);
}

/* Otherwise a VM that crashes during an observation waits for the next periodic one. */
static void a_change_during_an_observation_causes_another(void **state)
{
    (void)state;
    struct one o;
    begin(&o);
    o.conf.observe_every = 3000;
    tick_until(&o, 1500);
    give(&o, &(struct event){.kind = EVENT_CHANGED});
    observed(&o, 0);
    tick_until(&o, o.now + 300);
    observed(&o, 0);
    tick_until(&o, o.now + 2900);
    assert_int_equal(o.observing, 0);
    node_free(o.node);
}

/* Returns the delay between a change and its observation on a host with n running migrations. */
static msec observation_delay_with_migrations(size_t n)
{
    struct one o;
    struct err err;
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    Skein__JournalRecord first = SKEIN__JOURNAL_RECORD__INIT;
    permit.id = permit.digest = first.plan = first.uuid = first.vm = first.action = (char *)"a";
    first.from = (char *)"hv1";
    first.to = (char *)"hv2";
    first.permit = &permit;
    CODEC_SET(&first, state, SKEIN__JOURNAL_STATE__JOURNAL_STARTED);
    Skein__JournalRecord second = first;
    second.uuid = second.vm = second.action = (char *)"b";
    const Skein__JournalRecord *journal[] = {&first, &second};
    begin(&o);
    node_free(o.node);
    o.conf.observe_every = 3000;
    o.conf.action_timeout = o.conf.request_timeout = 60000;
    assert_ok(node_new(&o.conf, 1, journal, n, &o.node, &err), &err);
    tick_until(&o, 1500);
    observed(&o, 0);
    msec changed_at = o.now;
    give(&o, &(struct event){.kind = EVENT_CHANGED});
    while (o.observing == 0)
        tick_until(&o, o.now + 100);
    node_free(o.node);
    return o.now - 100 - changed_at;
}

static void release_reservation(struct one *o, char *id)
{
    Skein__ReleaseReservation release = SKEIN__RELEASE_RESERVATION__INIT;
    Skein__Request request = SKEIN__REQUEST__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    release.id = id;
    CODEC_SET(&request, id, 1);
    request.kind_case = SKEIN__REQUEST__KIND_RELEASE;
    request.release = &release;
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = &request;
    give(o, &(struct event){.kind = EVENT_FRAME, .host = "hv2", .frame = &frame});
}

/* Returns the same delay on a destination of two migrations, of which `ended` end at once. */
static msec observation_delay_with_arrivals(size_t ended)
{
    struct one o;
    struct err err;
    Skein__Permit permit = SKEIN__PERMIT__INIT;
    Skein__JournalRecord first = SKEIN__JOURNAL_RECORD__INIT;
    permit.id = first.plan = first.uuid = first.vm = first.action = (char *)"a";
    first.from = (char *)"hv2";
    first.to = (char *)"hv1";
    first.permit = &permit;
    first.reservation = (char *)"0123456789abcdef0123456789abcdef";
    CODEC_SET(&first, state, SKEIN__JOURNAL_STATE__JOURNAL_RESERVED);
    CODEC_SET(&first, acts_as_destination, 1);
    Skein__JournalRecord second = first;
    second.uuid = second.vm = second.action = (char *)"b";
    second.reservation = (char *)"fedcba9876543210fedcba9876543210";
    const Skein__JournalRecord *journal[] = {&first, &second};
    begin(&o);
    node_free(o.node);
    o.conf.observe_every = 3000;
    assert_ok(node_new(&o.conf, 1, journal, 2, &o.node, &err), &err);
    tick_until(&o, 1500);
    observed(&o, 0);
    msec changed_at = o.now;
    give(&o, &(struct event){.kind = EVENT_CHANGED});
    for (size_t i = 0; i < ended; i++)
        release_reservation(&o, journal[i]->reservation);
    while (o.observing == 0)
        tick_until(&o, o.now + 100);
    node_free(o.node);
    return MAX(o.now - 100 - changed_at, (msec)0);
}

static void concurrent_migrations_delay_the_observation_of_a_change(void **state _unused_)
{
    assert_int_equal(observation_delay_with_migrations(1), 200);
    assert_int_equal(observation_delay_with_migrations(2), 1000);
    assert_int_equal(observation_delay_with_arrivals(0), 1000);
    assert_int_equal(observation_delay_with_arrivals(1), 0);
    assert_int_equal(observation_delay_with_arrivals(2), 0);
}

/* An agent that neither plans nor moves anything is woken for what is due alone; the planner, and
 * one whose caller waits, at every tick. */
static void at_rest_little_is_due(void **state)
{
    (void)state;
    struct one o;
    unsigned ticks = 0;
    begin(&o);
    assert_int_equal(node_deadline(o.node, o.now), o.now);
    give(&o, &(struct event){.kind = EVENT_ROLE, .term = 2, .leader = "hv2"});
    give(&o, &(struct event){.kind = EVENT_PEER_UP, .host = "hv2"});
    tick_until(&o, 2000);
    observed(&o, 0);
    for (msec end = o.now + 10000; o.now < end; o.now += 100) {
        if (node_deadline(o.node, o.now) > o.now)
            continue;
        give(&o, &(struct event){.kind = EVENT_TICK});
        ticks++;
        if (o.observing != 0)
            observed(&o, 0);
    }
    assert_in_range(ticks, 10, 50); /* of a hundred */
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.method = (char *)"GET";
    call.path = (char *)"/v1/plans"; /* the planner's to answer */
    give(&o, &(struct event){.kind = EVENT_API, .token = 2, .call = &call});
    assert_null(o.answer);
    assert_int_equal(node_deadline(o.node, o.now), o.now);
    node_free(o.node);
}

/* Who is linked before this host has looked at itself is told what it is like as soon as it has. */
static void all_links_bring_the_capability(void **state)
{
    (void)state;
    struct one o;
    begin(&o);
    give(&o, &(struct event){.kind = EVENT_PEER_UP, .host = "hv2"});
    tick_until(&o, 2000);
    assert_int_equal(o.told, 0);
    observed(&o, 0);
    assert_int_equal(o.told, 1);
    give(&o, &(struct event){.kind = EVENT_PEER_UP, .host = "hv3"});
    assert_int_equal(o.told, 2);
    tick_until(&o, 4000);
    observed(&o, 0);
    assert_int_equal(o.told, 2);
    node_free(o.node);
}

/* A move may be approved within seconds of a VM's start. */
static void a_new_path_is_looked_for_and_answered_at_once(void **state)
{
    (void)state;
    struct one o;
    char *paths[] = {(char *)"/opt/kernel"};
    Skein__Sought sought = SKEIN__SOUGHT__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    sought.paths = paths;
    sought.n_paths = 1;
    frame.kind_case = SKEIN__FRAME__KIND_SOUGHT;
    frame.sought = &sought;
    begin(&o);
    give(&o, &(struct event){.kind = EVENT_ROLE, .term = 2, .leader = "hv2"});
    give(&o, &(struct event){.kind = EVENT_PEER_UP, .host = "hv2"});
    tick_until(&o, 2000);
    observed(&o, 0);
    unsigned told = o.told;
    for (int again = 0; again < 2; again++) {
        give(&o, &(struct event){.kind = EVENT_FRAME, .host = "hv2", .frame = &frame});
        tick_until(&o, o.now + 100);
        assert_int_equal(o.observing != 0, !again);
        if (!again)
            observed(&o, 0);
        assert_int_equal(o.told, told + 1);
    }
    node_free(o.node);
}

/* A voter, over its own link. */
static void says_who_plans(struct one *o, const char *voter, uint64_t term, const char *planner)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    summary.host = (char *)voter;
    summary.planner = (char *)planner;
    summary.has_incarnation = summary.has_sequence = summary.has_term = 1;
    summary.incarnation = 1;
    summary.sequence = (uint64_t)o->now;
    summary.term = term;
    frame.kind_case = SKEIN__FRAME__KIND_SUMMARY;
    frame.summary = &summary;
    give(o, &(struct event){.kind = EVENT_FRAME, .host = voter, .frame = &frame});
}

/* All voters lost their stores and begin anew, in a term long past: who does not vote follows. */
static void voters_that_begin_anew_are_followed(void **state)
{
    (void)state;
    static const char *const voters[] = {"hv2", "hv3"};
    struct one o;
    begin(&o);
    node_free(o.node);
    o.conf.voters = voters;
    o.conf.n_voters = 2;
    struct err err;
    assert_ok(node_new(&o.conf, 1, NULL, 0, &o.node, &err), &err);
    says_who_plans(&o, "hv2", 5, "hv2");
    assert_string_equal(node_planner(o.node), "hv2");
    o.now += 5000;
    says_who_plans(&o, "hv3", 2, "hv3"); /* it is behind */
    assert_string_equal(node_planner(o.node), "hv2");
    o.now += 10000;
    says_who_plans(&o, "hv2", 5, "hv2");
    o.now += 15000;
    says_who_plans(&o, "hv3", 2, "hv3"); /* still: hv2 speaks of term 5 */
    assert_string_equal(node_planner(o.node), "hv2");
    o.now += 10000;
    says_who_plans(&o, "hv3", 2, "hv3");
    assert_string_equal(node_planner(o.node), "hv3");
    says_who_plans(&o, "hv2", 3, "hv2");
    assert_string_equal(node_planner(o.node), "hv2");
    node_free(o.node);
}

/* Delivers the sent frames to the peer, and returns the number of leader announcements. */
static unsigned deliver(struct one *o, bool lose_announcements)
{
    unsigned announcements = 0;
    for (size_t i = 0; i < o->n_sent; i++) {
        bool announcement = o->sent[i]->kind_case == SKEIN__FRAME__KIND_SUMMARY;
        announcements += announcement;
        if (!announcement || !lose_announcements)
            give(o->peer,
                 &(struct event){.kind = EVENT_FRAME, .host = o->conf.host, .frame = o->sent[i]});
        skein__frame__free_unpacked(o->sent[i], NULL);
    }
    o->n_sent = 0;
    return announcements;
}

/* Runs the leader and its peer for a duration, and returns the number of leader announcements. */
static unsigned run_pair(struct one *leader, msec duration)
{
    unsigned announcements = 0;
    for (msec end = leader->now + duration; leader->now < end;) {
        tick_until(leader, leader->now + 100);
        tick_until(leader->peer, leader->now);
        deliver(leader->peer, false);
        announcements += deliver(leader, false);
    }
    deliver(leader->peer, false);
    return announcements;
}

static void a_lost_leader_announcement_is_repeated(void **state)
{
    (void)state;
    struct one leader, follower;
    struct err err;
    begin(&leader);
    begin(&follower);
    node_free(follower.node);
    follower.conf.host = follower.own_summary.host = follower.own_capability.host = (char *)"hv4";
    follower.conf.mesh_address = "hv4:7400";
    assert_ok(node_new(&follower.conf, 2, NULL, 0, &follower.node, &err), &err);
    leader.peer = &follower;
    follower.peer = &leader;
    give(&leader, &(struct event){.kind = EVENT_PEER_UP, .host = "hv4"});
    give(&follower, &(struct event){.kind = EVENT_PEER_UP, .host = "hv1"});
    assert_int_equal(deliver(&leader, true), 1);
    tick_until(&follower, 1500);
    observed(&follower, 0);
    assert_string_equal(node_planner(follower.node), "");

    run_pair(&leader, 10000);
    assert_string_equal(node_planner(follower.node), "hv1");
    assert_int_equal(run_pair(&leader, 10000), 0);
    deliver(&leader, false);
    leader.peer = follower.peer = NULL;
    node_free(leader.node);
    node_free(follower.node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_planned_before_the_worlds_time_is_known),
        cmocka_unit_test(the_clock_does_not_waver),
        cmocka_unit_test(an_outage_of_the_hypervisor_is_logged_once),
        cmocka_unit_test(a_host_reports_a_hypervisor_that_has_never_responded),
        cmocka_unit_test(the_past_keeps_its_time),
        cmocka_unit_test(a_change_during_an_observation_causes_another),
        cmocka_unit_test(concurrent_migrations_delay_the_observation_of_a_change),
        cmocka_unit_test(at_rest_little_is_due),
        cmocka_unit_test(a_new_path_is_looked_for_and_answered_at_once),
        cmocka_unit_test(all_links_bring_the_capability),
        cmocka_unit_test(voters_that_begin_anew_are_followed),
        cmocka_unit_test(a_lost_leader_announcement_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
