/* The check before a host goes away. hv1 is the only voter, and each host has 10 cores. */
#include "agent/core/planning/departure.h"

#include "agent/core/fence/fence_priv.h"
#include "agent/core/fleet/bmc_state.h"
#include "agent/core/planning/sleeping_voter.h"
#include "agent/core/planning/voter_safety.h"
#include "agent/core/sensors/bmc_result.h"
#include "agent/core/state/hosts.h"
#include "agent/core/term/probes.h"
#include "planner/core/model/manager.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "proto/machine.h"
#include "tests/lib/plans.h"
#include "tests/lib/test.h"

#define HOSTS 4

static const char *const names[HOSTS] = {"hv1", "hv2", "hv3", "hv4"};
static const struct node_conf conf = {
    .host = "hv1", .voters = names, .n_voters = 1, .stale_after = 15000};
static const struct step step = {.now = {.mono = 1000, .wall = 1000}, .conf = &conf};

struct cluster_facts {
    Skein__HostCapability hosts[HOSTS];
    uint32_t millicores; /* of the VM on each host */
    const char *leaving;
    bool is_stopped, autostarts; /* of the same VMs */
    uint64_t hold_until_ms;
    char *blocker;
};

static struct cluster_facts make_facts(const char *driver)
{
    struct cluster_facts f = {0};
    for (size_t i = 0; i < HOSTS; i++) {
        skein__host_capability__init(&f.hosts[i]);
        f.hosts[i].host = (char *)names[i];
        f.hosts[i].power = (char *)driver;
        CODEC_SET(&f.hosts[i], can_wake, 1);
        CODEC_SET(&f.hosts[i], standby_allowed, 1);
    }
    return f;
}

static struct view *make_view(struct cluster_facts *f)
{
    struct view *view = view_new();
    for (size_t i = 0; i < HOSTS; i++) {
        _cleanup_(freep) char *uuid = xasprintf("00000000-0000-4000-8000-%012zu", i);
        Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
        Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
        Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms = &vm;
        vm.uuid = vm.name = uuid;
        CODEC_SET(&vm, state,
                  f->is_stopped ? SKEIN__VM_STATE__VM_STOPPED : SKEIN__VM_STATE__VM_RUNNING);
        CODEC_SET(&vm, autostart, f->autostarts);
        CODEC_SET(&vm, hold_until_ms, f->hold_until_ms);
        vm.blockers = &f->blocker;
        vm.n_blockers = f->blocker != NULL;
        CODEC_SET(&vm, cpu_used_millicores, f->millicores);
        summary.host = f->hosts[i].host;
        CODEC_SET(&summary, cores, 10);
        CODEC_SET(&summary, state, SKEIN__HOST_STATE__HOST_UP);
        detail.summary = &summary;
        detail.capability = &f->hosts[i];
        detail.vms = &vms;
        detail.n_vms = 1;
        view_detail(view, &detail, step.now, i == 0);
        if (i > 0)
            view_peer(view, names[i], true, step.now);
    }
    return view;
}

/* Checks the departure of hv4. refusal is a part of the message, or NULL if hv4 may leave. */
static void expect(struct cluster_facts *f, enum departure_kind kind, const char *refusal)
{
    struct view *view = make_view(f);
    struct state *state = state_new(&conf);
    _cleanup_(departures_done) struct departures d = departures_open(&step, view, state);
    struct err err = {0};
    if (f->leaving != NULL)
        departures_add(&d, f->leaving);
    if (departure_check(&d, "hv4", kind, &err) == 0)
        departure_check_load(&d, "hv4", kind, &err);
    state_free(state);
    view_free(view);
    if (refusal == NULL || strstr(err.msg, refusal) == NULL)
        assert_string_equal(err.msg, refusal != NULL ? refusal : "");
}

static void a_remaining_host_must_have_the_bmc(void **state _unused_)
{
    struct cluster_facts f = make_facts("bmc");
    f.hosts[2].bmcs = f.hosts[3].bmcs = (char **)names;
    f.hosts[3].n_bmcs = HOSTS;
    expect(&f, DEPARTURE_WAKE_TEST, "no host that stays up can wake it");
    expect(&f, DEPARTURE_UPDATE, NULL);
    f.hosts[2].n_bmcs = HOSTS;
    expect(&f, DEPARTURE_STANDBY, NULL);
    f.leaving = "hv3";
    expect(&f, DEPARTURE_STANDBY, "no host that stays up can wake it");
}

static void a_host_of_kubevirt_or_ovirt_needs_a_command(void **state _unused_)
{
    Skein__Managed managed = SKEIN__MANAGED__INIT;
    struct cluster_facts f = make_facts("bmc"), scripted = make_facts("command");
    f.hosts[2].bmcs = (char **)names;
    f.hosts[2].n_bmcs = HOSTS;
    f.hosts[3].managed = scripted.hosts[3].managed = &managed;
    managed.manager = (char *)MANAGER_NOVA;
    expect(&f, DEPARTURE_STANDBY, NULL);
    managed.manager = (char *)MANAGER_KUBEVIRT;
    expect(&f, DEPARTURE_STANDBY, "it belongs to KubeVirt");
    managed.manager = (char *)MANAGER_OVIRT;
    expect(&f, DEPARTURE_WAKE_TEST, "it belongs to oVirt");
    expect(&f, DEPARTURE_UPDATE, NULL);
    expect(&scripted, DEPARTURE_STANDBY, NULL);
}

static void the_bmc_must_respond_and_belong_to_the_host(void **state _unused_)
{
    struct cluster_facts f = make_facts("bmc");
    Skein__BmcStatus first = SKEIN__BMC_STATUS__INIT, second = first, *checks[] = {&first, &second};
    _cleanup_(machine_freep) Skein__Machine *own = machine_new(NULL, "SN4711", NULL);
    _cleanup_(machine_freep) Skein__Machine *other = machine_new(NULL, "SN4712", NULL);
    f.hosts[3].machine = own;
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
        checks[i]->host = f.hosts[3].host;
        CODEC_SET(checks[i], result, BMC_PENDING);
        f.hosts[i].bmcs = &checks[i]->host;
        f.hosts[i].bmc_statuses = &checks[i];
        f.hosts[i].n_bmcs = f.hosts[i].n_bmc_statuses = 1;
    }
    expect(&f, DEPARTURE_STANDBY, "not been checked yet");
    first.result = BMC_FAILED;
    expect(&f, DEPARTURE_WAKE_TEST, "the last check has failed");
    expect(&f, DEPARTURE_UPDATE, NULL);
    second.result = BMC_OK;
    expect(&f, DEPARTURE_STANDBY, NULL);
    CODEC_SET(&second, ambiguous, 1);
    expect(&f, DEPARTURE_STANDBY, "several systems");
    second.machine = own;
    expect(&f, DEPARTURE_STANDBY, NULL);
    first.machine = other;
    expect(&f, DEPARTURE_STANDBY, "another machine");
}

static bool hangs(struct cluster_facts *f, msec in_standby)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostStatus status = SKEIN__HOST_STATUS__INIT;
    Skein__HostPower record = SKEIN__HOST_POWER__INIT;
    detail.capability = &f->hosts[3];
    CODEC_SET(&status, phase, HOST_PHASE(STANDBY));
    CODEC_SET(&record, asleep, true);
    record.host = f->hosts[3].host;
    record.detail = &detail;
    record.status = &status;
    struct view *view = make_view(f);
    int rc = bmc_state_check_power_is_off(view, &record, in_standby, &(struct err){0});
    view_free(view);
    return rc < 0;
}

static void a_host_in_standby_whose_power_stays_on_hangs(void **state _unused_)
{
    const msec minute = 60000;
    struct cluster_facts f = make_facts("bmc");
    Skein__BmcStatus first = SKEIN__BMC_STATUS__INIT, second = first, *checks[] = {&first, &second};
    assert_false(hangs(&f, 11 * minute));
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
        checks[i]->host = f.hosts[3].host;
        CODEC_SET(checks[i], result, BMC_OK);
        CODEC_SET(checks[i], powered, true);
        f.hosts[i].bmc_statuses = &checks[i];
        f.hosts[i].n_bmc_statuses = 1;
    }
    assert_false(hangs(&f, 9 * minute));
    assert_true(hangs(&f, 11 * minute));
    second.powered = false; /* the first check may be older */
    assert_false(hangs(&f, 11 * minute));
    second.result = BMC_FAILED;
    assert_true(hangs(&f, 11 * minute));
    f.hosts[3].power = (char *)"suspend";
    assert_false(hangs(&f, 11 * minute));
}

static void expect_wakers(struct cluster_facts *f, const char *finding)
{
    struct view *view = make_view(f);
    struct state *state = state_new(&conf);
    _cleanup_(departures_done) struct departures d = departures_open(&step, view, state);
    struct err err = {0};
    departure_check_wakers(&d, "hv4", &err);
    state_free(state);
    view_free(view);
    assert_string_equal(err.msg, finding);
}

static void a_voter_without_the_bmc_matters_below_two_wakers(void **state _unused_)
{
    struct cluster_facts f = make_facts("bmc");
    f.hosts[1].bmcs = f.hosts[2].bmcs = (char **)names;
    expect_wakers(&f, "no running host can wake hv4");
    f.hosts[1].n_bmcs = HOSTS;
    expect_wakers(&f, "only hv2 can wake hv4, because voter hv1 does not store its BMC");
    f.hosts[2].n_bmcs = HOSTS;
    expect_wakers(&f, "");
}

static void own_work_keeps_a_host_up(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    f.autostarts = true;
    f.hold_until_ms = 2000;
    expect(&f, DEPARTURE_STANDBY, NULL);
    f.is_stopped = true;
    expect(&f, DEPARTURE_UPDATE, "is on hold");
    f.hold_until_ms = 999;
    expect(&f, DEPARTURE_UPDATE, NULL);
    expect(&f, DEPARTURE_WAKE_TEST, "a wake-up would start");
    f.blocker = (char *)"BACKUP: the VM has a local hold";
    expect(&f, DEPARTURE_STANDBY, "is on hold");
    f.hosts[3].own_work = (char *)"a backup runs";
    expect(&f, DEPARTURE_UPDATE, "hv4 must stay up: a backup runs");
}

static void expect_spread(const char *domain_of_hv4, const char *finding)
{
    const char *domains[HOSTS] = {"dc/a/1", "dc/a/2", "dc/b/1", domain_of_hv4};
    struct cluster_facts f = make_facts("command");
    struct node_conf three = conf;
    struct err err = {0};
    three.n_voters = 3;
    for (size_t i = 0; i < HOSTS; i++)
        f.hosts[i].failure_domain = (char *)domains[i];
    struct view *view = make_view(&f);
    const char *candidate;
    voter_safety_check_spread(&(struct step){.now = step.now, .conf = &three}, view, NULL,
                              &candidate, &err);
    view_free(view);
    assert_string_equal(err.msg, finding);
}

static void a_quorum_in_one_room_matters_if_it_is_avoidable(void **state _unused_)
{
    expect_spread("dc/b/2", "");
    expect_spread(
        "dc/c/1",
        "2 of 3 voters are in dc/a, so its failure would cost the quorum; hv4 could vote instead");
}

static void the_issuer_leaves_only_briefly(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    CODEC_SET(&f.hosts[3], issuer, 1);
    expect(&f, DEPARTURE_STANDBY, "issues");
    expect(&f, DEPARTURE_UPDATE, NULL);
}

static void only_replicated_storage_survives_an_update(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    char *service = (char *)"Ceph";
    f.hosts[2].serves = f.hosts[3].serves = &service;
    f.hosts[2].n_serves = f.hosts[3].n_serves = 1;
    expect(&f, DEPARTURE_STANDBY, "serves Ceph");
    expect(&f, DEPARTURE_UPDATE, NULL);
    f.leaving = "hv3";
    expect(&f, DEPARTURE_UPDATE, "hv3, which does too, is away");
    expect(&f, DEPARTURE_MAINTENANCE, "hv3, which does too, is away");
    service = (char *)"NFS";
    expect(&f, DEPARTURE_MAINTENANCE, "serves NFS");
    expect(&f, DEPARTURE_UPDATE, "skein host tag hv4 storage.served=ignore");
    Skein__Tag *tag = codec_new_tag(DEPARTURE_STORAGE_TAG, "ignore");
    f.hosts[3].tags = &tag;
    f.hosts[3].n_tags = 1;
    expect(&f, DEPARTURE_STANDBY, NULL);
    skein__tag__free_unpacked(tag, NULL);
}

static void maintenance_stops_no_other_guest(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    f.hosts[3].own_work = (char *)"it runs a package manager";
    expect(&f, DEPARTURE_MAINTENANCE, NULL);
    f.hosts[3].other_guest = (char *)"it runs a container of Incus";
    expect(&f, DEPARTURE_MAINTENANCE, "Incus");
}

static void expect_manager(Skein__HostCapability *capability, const char *refusal)
{
    struct err err = {0};
    departure_check_manager(&(struct view_host){.name = "hv4", .capability = capability}, &err);
    if (refusal == NULL || strstr(err.msg, refusal) == NULL)
        assert_string_equal(err.msg, refusal != NULL ? refusal : "");
}

static void a_manager_must_not_start_vms_on_the_host(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    Skein__Managed managed = SKEIN__MANAGED__INIT;
    managed.manager = (char *)"KubeVirt";
    CODEC_SET(&managed, member, 1);
    f.hosts[3].managed = &managed;
    expect(&f, DEPARTURE_MAINTENANCE, "kubectl cordon");
    managed.closed = (char *)"the node is cordoned";
    expect(&f, DEPARTURE_MAINTENANCE, NULL);
    managed.problem = (char *)"the token has expired";
    expect(&f, DEPARTURE_MAINTENANCE, "it is not known");

    /* The maintenance itself closes a host of oVirt, so only its end waits. */
    managed.manager = (char *)"oVirt";
    managed.closed = managed.problem = NULL;
    expect(&f, DEPARTURE_MAINTENANCE, NULL);
    expect_manager(&f.hosts[3], "can still start VMs on hv4");
    managed.closed = (char *)"its status in oVirt is maintenance";
    expect_manager(&f.hosts[3], NULL);
}

static void a_silent_guest_keeps_its_former_host_up(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    Skein__SilentGuest guest = SKEIN__SILENT_GUEST__INIT, *guests = &guest;
    guest.uuid = (char *)"00000000-0000-4000-8000-000000000001";
    guest.host = (char *)"hv2";
    f.hosts[3].silent_guests = &guests;
    f.hosts[3].n_silent_guests = 1;
    expect(&f, DEPARTURE_STANDBY, "has not answered since it left for hv2");
    expect(&f, DEPARTURE_UPDATE, "has not answered");
    expect(&f, DEPARTURE_MAINTENANCE, "has not answered");
    f.is_stopped = true;
    expect(&f, DEPARTURE_MAINTENANCE, NULL);
}

static void a_drill_needs_the_identity_of_the_bmc(void **state _unused_)
{
    struct cluster_facts f = make_facts("bmc");
    Skein__BmcStatus status = SKEIN__BMC_STATUS__INIT, *statuses = &status;
    _cleanup_(machine_freep) Skein__Machine *own = machine_new(NULL, "SN4711", NULL);
    _cleanup_(machine_freep) Skein__Machine *other = machine_new(NULL, "SN4712", NULL);

    const struct {
        enum bmc_result result;
        Skein__Machine *machine;
        int rc;
    } cases[] = {{BMC_PENDING, NULL, -ERR_STALE},
                 {BMC_OK, other, -ERR_CONFLICT},
                 {BMC_OK, own, 0},
                 {BMC_OK, NULL, 0}};

    f.hosts[3].machine = own;
    f.hosts[0].bmc_statuses = &statuses;
    f.hosts[0].n_bmc_statuses = 1;
    status.host = f.hosts[3].host;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err;
        CODEC_SET(&status, result, cases[i].result);
        status.machine = cases[i].machine;
        struct view *view = make_view(&f);
        assert_int_equal(fence_drill_check_identity(view, "hv1", "hv4", &err), cases[i].rc);
        assert_int_equal(fence_drill_check_identity(view, "hv1", "hv3", &err), 0);
        view_free(view);
    }
}

static void the_remaining_hosts_must_carry_the_load(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    f.millicores = 6000;
    expect(&f, DEPARTURE_STANDBY, NULL);
    f.leaving = "hv3";
    expect(&f, DEPARTURE_STANDBY, "need 120 %");
    expect(&f, DEPARTURE_UPDATE, "need 120 %");
}

static void a_packet_needs_a_working_card_and_a_sender_in_its_subnet(void **state _unused_)
{
    struct cluster_facts f = make_facts("off");
    Skein__WakeCard card = SKEIN__WAKE_CARD__INIT;
    f.hosts[3].power = (char *)"suspend";
    f.hosts[3].wake_card = &card;
    f.hosts[3].wake_mac = (char *)"52:54:00:00:00:04";
    card.network = (char *)"192.0.2.0/24";
    f.hosts[0].broadcast_network = (char *)"198.51.100.0/24";
    expect(&f, DEPARTURE_WAKE_TEST, "same subnet");
    f.hosts[0].broadcast_network = card.network;
    expect(&f, DEPARTURE_STANDBY, NULL);
    card.obstacle = (char *)"the card eno1 has no link";
    expect(&f, DEPARTURE_WAKE_TEST, "eno1 has no link");
    expect(&f, DEPARTURE_UPDATE, NULL);
}

static void another_guest_keeps_a_host_up(void **state _unused_)
{
    struct cluster_facts f = make_facts("command");
    f.hosts[3].other_guest = (char *)"it runs the guest desktop";
    expect(&f, DEPARTURE_STANDBY, "desktop");
    expect(&f, DEPARTURE_WAKE_TEST, "desktop");
    expect(&f, DEPARTURE_UPDATE, "desktop, or run: skein host tag hv4 update.other_guests=ignore");
    Skein__Tag tag = SKEIN__TAG__INIT, *tags = &tag;
    tag.key = (char *)"update.other_guests";
    tag.value = (char *)"ignore";
    f.hosts[3].tags = &tags;
    f.hosts[3].n_tags = 1;
    expect(&f, DEPARTURE_UPDATE, NULL);
    expect(&f, DEPARTURE_STANDBY, "desktop");
}

static void one_host_stays_awake_in_a_segment_without_a_voter(void **unused _unused_)
{
    struct cluster_facts f = make_facts("suspend");
    for (size_t i = 1; i < HOSTS; i++) {
        f.hosts[i].segment = (char *)"rack2";
        f.hosts[i].wake_mac = (char *)"52:54:00:00:00:01";
    }
    struct view *view = make_view(&f);
    struct state *state = state_new(&conf);
    _cleanup_(departures_done) struct departures d = departures_open(&step, view, state);
    _cleanup_json_ json_t *obstacles = departure_list_standby_obstacles(&d);
    assert_int_equal(json_object_size(obstacles), 1);
    assert_string_equal(text_of(obstacles, "hv3"), "it is needed to wake hv2");
    state_free(state);
    view_free(view);
}

static void one_of_three_voters_may_sleep(void **unused _unused_)
{
    struct cluster_facts f = make_facts("command");
    struct node_conf three = conf;
    three.n_voters = 3;
    three.trust = &test_trust;
    const struct step s = {.now = step.now, .conf = &three};
    struct view *view = make_view(&f);
    struct state *state = state_new(&three);
    _cleanup_(departures_done) struct departures d = departures_open(&s, view, state);

    static const enum departure_kind kinds[] = {DEPARTURE_STANDBY, DEPARTURE_WAKE_TEST};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct err err = {0};
        assert_ok(sleeping_voter_check_conditions(&d, "hv3", kinds[i], &err), &err);
    }
    state_free(state);
    view_free(view);
}

/* hv1 leads three voters, and checks the update of hv2. hv3 never answers. */
static void a_voter_is_silent_only_after_repeated_questions(void **state _unused_)
{
    static const struct {
        msec after;
        enum err_code code;
    } looks[] = {{0, ERR_STALE},          {1000, ERR_STALE},       {1000, ERR_UNAVAILABLE},
                 {1000, ERR_UNAVAILABLE}, {1000, ERR_UNAVAILABLE}, /* a new round */
                 {5000, ERR_STALE}};                               /* no question in that time */

    struct cluster_facts f = make_facts("command");
    struct node_conf three = conf;
    three.n_voters = 3;
    struct effects out = {0};
    uint64_t token = 0;
    struct step s = {.now = step.now, .conf = &three, .out = &out, .next_token = &token};
    struct view *view = make_view(&f);
    struct state *st = state_new(&three);
    _cleanup_(probes_done) struct probes probes = {0};
    msec since = 0;
    for (size_t i = 0; i < ARRAY_SIZE(looks); i++) {
        struct err err = {0};
        s.now.mono += looks[i].after;
        const struct probe_round round = probes_continue_round(&probes, &s, &since);
        _cleanup_(departures_done) struct departures d = departures_open(&s, view, st);
        d.answers = &round;
        assert_int_equal(departure_check(&d, "hv2", DEPARTURE_UPDATE, &err), -(int)looks[i].code);
        assert_int_equal(strstr(err.msg, "no quorum, because voter hv3 does not answer") != NULL,
                         looks[i].code == ERR_UNAVAILABLE);
    }
    effects_clear(&out);
    state_free(st);
    view_free(view);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_of_three_voters_may_sleep),
        cmocka_unit_test(a_packet_needs_a_working_card_and_a_sender_in_its_subnet),
        cmocka_unit_test(another_guest_keeps_a_host_up),
        cmocka_unit_test(a_host_in_standby_whose_power_stays_on_hangs),
        cmocka_unit_test(own_work_keeps_a_host_up),
        cmocka_unit_test(a_quorum_in_one_room_matters_if_it_is_avoidable),
        cmocka_unit_test(a_remaining_host_must_have_the_bmc),
        cmocka_unit_test(a_host_of_kubevirt_or_ovirt_needs_a_command),
        cmocka_unit_test(the_bmc_must_respond_and_belong_to_the_host),
        cmocka_unit_test(a_voter_without_the_bmc_matters_below_two_wakers),
        cmocka_unit_test(the_issuer_leaves_only_briefly),
        cmocka_unit_test(only_replicated_storage_survives_an_update),
        cmocka_unit_test(maintenance_stops_no_other_guest),
        cmocka_unit_test(a_manager_must_not_start_vms_on_the_host),
        cmocka_unit_test(a_silent_guest_keeps_its_former_host_up),
        cmocka_unit_test(a_drill_needs_the_identity_of_the_bmc),
        cmocka_unit_test(the_remaining_hosts_must_carry_the_load),
        cmocka_unit_test(one_host_stays_awake_in_a_segment_without_a_voter),
        cmocka_unit_test(a_voter_is_silent_only_after_repeated_questions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
