/* What the leader and the voters record for skein history. */
#include "agent/core/archive/events.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/timeline.h"
#include "tests/unit/agent/core/leader/leader_fixture.h"

#define UUID "00000000-0000-4000-8000-0000000000aa"

/* The leader receives a host's details, with the VM or without it. */
static void report(struct world *w, const char *host, bool has_vm, msec manual_move_ms)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    summary.host = capability.host = (char *)host;
    capability.has_speaks = vm.has_state = vm.has_manual_move_ms = 1;
    capability.speaks = VIEW_SPEAKS;
    vm.uuid = (char *)UUID;
    vm.name = (char *)"mail1";
    vm.manual_move_ms = (uint64_t)manual_move_ms;
    detail.summary = &summary;
    detail.capability = &capability;
    detail.vms = vms;
    detail.n_vms = has_vm;
    view_detail(w->voters[w->leader].view, &detail,
                (struct moment){.mono = w->now, .wall = wall(w)}, true);
}

static void a_manual_migration_is_recorded_once(void **state)
{
    (void)state;
    WITH_WORLD(1);
    Skein__TimelineRecord *const *records;
    w.views_frozen = true;
    for (int h = 0; h < HOSTS; h++)
        report(&w, host_names[h], h == 1, 0);
    world_run(&w, 5000);
    msec moved = wall(&w);
    report(&w, "hv3", true, moved); /* the source's report comes later */
    world_run(&w, 5000);
    report(&w, "hv2", false, 0);
    world_run(&w, 5000);
    restart_voter(&w, w.leader);
    elect(&w, w.leader);
    report(&w, "hv3", true, moved);
    world_run(&w, 5000);

    assert_int_equal(timeline_records(state_timeline(leaders_state(&w)), &records), 1);
    assert_string_equal(records[0]->vm, "mail1");
    assert_string_equal(records[0]->host, "hv2");
    assert_string_equal(records[0]->to, "hv3");
    assert_string_equal(records[0]->cause, "manual");

    report(&w, "hv3", true, 0); /* after an hour, the destination has forgotten the migration */
    const struct moment now = {.mono = w.now, .wall = wall(&w)};
    _cleanup_json_ json_t *vms =
        snapshot_vms(w.voters[w.leader].view, leaders_state(&w), &now, NULL);
    _cleanup_json_ json_t *at = canon_time((uint64_t)moved);
    const json_t *vm = json_array_get(vms, 0);
    assert_true(json_equal(json_object_get(vm, "last_move"), at));
    assert_string_equal(json_string_value(json_object_get(vm, "previous_host")), "hv2");
}

/* Returns the number of records after the leader has received these deletions from hv2. */
static size_t report_deletions(struct world *w, Skein__DeletedCopy **copies, size_t n)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__TimelineRecord *const *records;
    summary.host = capability.host = (char *)"hv2";
    CODEC_SET(&capability, speaks, VIEW_SPEAKS);
    capability.deleted_copies = copies;
    capability.n_deleted_copies = n;
    detail.summary = &summary;
    detail.capability = &capability;
    view_detail(w->voters[w->leader].view, &detail,
                (struct moment){.mono = w->now, .wall = wall(w)}, true);
    world_run(w, 5000);
    return timeline_records(state_timeline(leaders_state(w)), &records);
}

static void a_deleted_copy_is_recorded_once(void **state _unused_)
{
    WITH_WORLD(1);
    Skein__TimelineRecord *const *records;
    Skein__DeletedCopy old = SKEIN__DELETED_COPY__INIT;
    w.views_frozen = true;
    CODEC_SET(&old, at_ms, (uint64_t)wall(&w));
    CODEC_SET(&old, size_mib, 2048);
    old.uuid = (char *)UUID;
    old.name = (char *)"db.raw";
    old.reason = (char *)"its space was needed";
    Skein__DeletedCopy requested = old, *copies[] = {&old, &requested};
    requested.at_ms -= 60000; /* the host's clock was corrected */
    requested.person = (char *)"anna";

    assert_int_equal(report_deletions(&w, copies, 1), 1);
    restart_voter(&w, w.leader);
    elect(&w, w.leader);
    assert_int_equal(report_deletions(&w, copies, 1), 1);
    assert_int_equal(report_deletions(&w, copies, 2), 2);
    assert_int_equal(report_deletions(&w, copies + 1, 1), 2);

    timeline_records(state_timeline(leaders_state(&w)), &records);
    assert_string_equal(records[0]->event, "delete-copy");
    assert_string_equal(records[0]->host, "hv2");
    assert_string_equal(records[0]->cause, "cleanup");
    assert_non_null(strstr(records[0]->reason, "(2048 MiB) deleted, because its space"));
    assert_string_equal(records[1]->person, "anna");
}

/* Returns the only migration that is new for the archive, without its document. */
static struct archive_event collect_migration(struct world *w, struct archive_collector *collector,
                                              size_t n_events)
{
    _cleanup_(archive_events_done) struct archive_events events = {0};
    const struct hv_clock clock = {0};
    for (int round = 0; round < 2; round++) /* the second round finds nothing new */
        assert_true(archive_collect_events(collector, leaders_state(w), w->voters[w->leader].view,
                                           &clock, &events));
    assert_int_equal(events.n, n_events);
    assert_int_equal(events.items[0].kind, ARCHIVED_MIGRATION);
    return (struct archive_event){.id = events.items[0].id, .version = events.items[0].version};
}

static void a_migration_outlives_its_plan(void **state)
{
    (void)state;
    WITH_WORLD(2);
    Skein__TimelineRecord *const *records;
    char id[PLAN_ID_SIZE];
    run_to_ongoing(&w);
    run_until(&w, S(SUCCEEDED), 60000);
    memcpy(id, newest(&w)->body->id, sizeof id);
    _cleanup_(archive_collector_reset) struct archive_collector collector = {0};
    struct archive_event from_plan = collect_migration(&w, &collector, 2); /* and its report */
    const struct test_move move = {0, 1, "hv2", "hv3"};
    for (unsigned i = 0; i < STATE_ENDED_MAX; i++) {
        size_t len;
        _cleanup_(freep) char *body = test_body("alpha", "safety", i + 1, NULL, &move, 1, &len);
        commit(&w, test_put(wall(&w), body, len, NULL, NULL));
        catch_up(&w, w.leader);
        commit(&w, test_change(wall(&w), newest(&w)->body->id, S(SUPERSEDED)));
        catch_up(&w, w.leader);
    }
    restart_voter(&w, w.leader);

    assert_null(state_plan(leaders_state(&w), id));
    assert_int_equal(timeline_records(state_timeline(leaders_state(&w)), &records), 1);
    assert_string_equal(records[0]->plan, id);
    assert_string_equal(records[0]->state, "SUCCEEDED");
    assert_string_equal(records[0]->approvers, "anna");
    assert_string_equal(records[0]->policy, "alpha");
    struct archive_event from_timeline = collect_migration(&w, &collector, 1);
    assert_true(from_timeline.id == from_plan.id && from_timeline.version < from_plan.version);
}

static void the_oldest_records_are_dropped(void **state)
{
    (void)state;
    struct timeline *t = timeline_new();
    Skein__TimelineRecord *const *records;
    Skein__TimelineRecord manual = SKEIN__TIMELINE_RECORD__INIT, *list[] = {&manual};
    Skein__StateImage image = SKEIN__STATE_IMAGE__INIT;
    _cleanup_(freep) struct admin_command *freeze = xcalloc(1, sizeof *freeze);
    freeze->verb = ADMIN_FREEZE;
    manual.uuid = (char *)UUID;
    manual.to = (char *)"hv1";
    manual.cause = (char *)"manual";
    image.timeline = list;
    image.n_timeline = 1;
    timeline_note_command(t, freeze, NOW);
    timeline_restore(t, &image);
    for (int i = 1; i < TIMELINE_MAX; i++)
        timeline_note_command(t, freeze, NOW + i);
    assert_int_equal(timeline_records(t, &records), TIMELINE_MAX);
    assert_ptr_equal(timeline_manual_move(t, UUID), records[0]);
    timeline_note_command(t, freeze, NOW);
    assert_int_equal(timeline_records(t, &records), TIMELINE_MAX);
    assert_null(timeline_manual_move(t, UUID));
    for (int i = 0; i < 2 * TIMELINE_MAX; i++)
        timeline_note_command(t, freeze, NOW + i);
    assert_int_equal(timeline_records(t, &records), TIMELINE_MAX);
    for (int i = 0; i < TIMELINE_MAX; i++)
        assert_int_equal(records[i]->at_ms, NOW + TIMELINE_MAX + i);
    timeline_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_manual_migration_is_recorded_once),
        cmocka_unit_test(a_deleted_copy_is_recorded_once),
        cmocka_unit_test(a_migration_outlives_its_plan),
        cmocka_unit_test(the_oldest_records_are_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
