/* Which VMs a host reports as protected while the selection of high availability changes, and which
 * it holds back after a boot, and how it reports the end of a VM that has a second holder. The test
 * plays the leader and the hypervisor of one reporter. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/core/ha/protection.h"
#include "agent/core/inventory/reporter.h"
#include "proto/codec.h"

#define DB1 "00000001-0000-4000-8000-000000000000"
#define SECOND ((msec)1000)
#define OBSERVATION_INTERVAL (3 * SECOND)

/* An envelope is the selected tag. */
static int verify(void *arg _unused_, const uint8_t *envelope, size_t len, msec wall,
                  struct trust_command *ret, struct err *err _unused_)
{
    *ret =
        (struct trust_command){.person = "ada",
                               .roles = TRUST_ADMIN,
                               .issued_at = wall,
                               .expires_at = wall + SECOND,
                               .command = json_pack("{s:s, s:b, s:[s%]}", "type", "ha-enable",
                                                    "until_revoked", true, "tags", envelope, len)};
    return 0;
}

static int sign_as_host(const struct trust *trust _unused_, const char *host _unused_,
                        const uint8_t digest[HASH_SIZE] _unused_, msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = xstrdup("signed");
    return 0;
}

static const struct trust trust = {.verify = verify, .sign_as_host = sign_as_host};

struct fixture {
    struct node_conf conf;
    struct effects out;
    uint64_t rng, token, index, observations;
    struct step step;
    struct view *view;
    struct ha *ha;
    struct reporter *reporter;
    const char *tag; /* of db1, as its host knows it */
    uint64_t local_disk_mib;
    Skein__VmState state;
    bool is_deleted;
    const char *reason; /* for that state */
    bool ended_here;    /* in the last report */
    struct err err;
};

static struct ha_time next_entry(struct fixture *f)
{
    return (struct ha_time){.index = ++f->index, .at = f->step.now.wall};
}

static void read_definition(struct fixture *f, uint64_t job)
{
    static const char xml[] = "<domain/>";
    Skein__VmDefinition definition = SKEIN__VM_DEFINITION__INIT;
    definition.has_xml = 1;
    definition.xml = (ProtobufCBinaryData){strlen(xml), (uint8_t *)xml};
    reporter_hv(f->reporter, &f->step,
                &(struct hv_result){.kind = HV_DEFINITION, .job = job, .definition = &definition});
}

static void look(struct fixture *f, uint64_t job)
{
    struct hv_result result = {.kind = HV_LOOK, .job = job};
    snprintf(result.seen.reason, sizeof result.seen.reason, "%s", f->reason);
    reporter_hv(f->reporter, &f->step, &result);
}

static void answer_request(struct fixture *f, const struct effect *sent)
{
    Skein__Frame *frame = skein__frame__unpack(NULL, sent->len, sent->data);
    const Skein__InventorySync *sync = frame->request->inventory;
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    if (sync->statement != NULL) {
        assert_ok(
            host_signed_peek(sync->statement, &skein__host_statement__descriptor, &m, &f->err),
            &f->err);
        assert_ok(
            ha_apply_statement(f->ha, "hv1", (Skein__HostStatement *)m, next_entry(f), &f->err),
            &f->err);
        f->ended_here = ((Skein__HostStatement *)m)->vms[0]->ended_here;
    }
    Skein__Reply reply = SKEIN__REPLY__INIT;
    CODEC_SET(&reply, id, frame->request->id);
    reply.kind_case = SKEIN__REPLY__KIND_INVENTORY;
    reply.inventory = ha_synced(f->ha, "hv1", sync);
    reporter_reply(f->reporter, &f->step, "hv2", &reply);
    skein__inventory_synced__free_unpacked(reply.inventory, NULL);
    skein__frame__free_unpacked(frame, NULL);
}

/* Performs the effects, including those that the answers add. */
static void perform(struct fixture *f)
{
    for (size_t i = 0; i < f->out.n; i++) {
        const struct effect effect = f->out.items[i];
        if (effect.kind == EFFECT_JOB && f->reason != NULL)
            look(f, effect.token);
        else if (effect.kind == EFFECT_JOB)
            read_definition(f, effect.token);
        else if (effect.kind == EFFECT_SEND)
            answer_request(f, &effect);
    }
    effects_clear(&f->out);
    _cleanup_(freep) char *list = reporter_gate_list(f->reporter, "hv1");
    if (list != NULL)
        reporter_gate_stored(f->reporter, list);
}

static void observe(struct fixture *f)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__Tag tag = SKEIN__TAG__INIT, *tags[] = {&tag};
    tag.key = (char *)f->tag;
    tag.value = (char *)"yes";
    vm.uuid = (char *)DB1;
    vm.name = (char *)"db1";
    CODEC_SET(&vm, state, f->state);
    CODEC_SET(&vm, local_disk_mib, f->local_disk_mib);
    vm.tags = tags;
    vm.n_tags = 1;
    summary.host = (char *)"hv1";
    CODEC_SET(&summary, incarnation, 1);
    CODEC_SET(&summary, sequence, ++f->observations);
    detail.summary = &summary;
    detail.vms = vms;
    detail.n_vms = f->is_deleted ? 0 : 1;
    reporter_observation_begins(f->reporter);
    view_detail(f->view, &detail, f->step.now, true);
    reporter_observed(f->reporter, &f->step);
    perform(f);
}

static void select_tag(struct fixture *f, const char *tag)
{
    _cleanup_(trust_command_done) struct trust_command signed_command = {0};
    _cleanup_(ha_command_done) struct ha_command command = {0};
    const ProtobufCBinaryData envelope = {strlen(tag), (uint8_t *)tag};
    verify(NULL, envelope.data, envelope.len, f->step.now.wall, &signed_command, &f->err);
    assert_ok(ha_command_read(&signed_command, &command, &f->err), &f->err);
    assert_ok(ha_apply_command(f->ha, &command, &envelope, next_entry(f), &f->err), &f->err);
    reporter_revision(f->reporter, f->index);
    reporter_tick(f->reporter, &f->step);
    perform(f);
}

/* Returns the time of the first observation after which db1 is protected or not as given, or -1. */
static msec time_until(struct fixture *f, bool is_protected, msec limit)
{
    for (msec passed = OBSERVATION_INTERVAL; passed <= limit; passed += OBSERVATION_INTERVAL) {
        f->step.now.mono += OBSERVATION_INTERVAL;
        f->step.now.wall += OBSERVATION_INTERVAL;
        observe(f);
        const Skein__VmRecord *vm = ha_vm(f->ha, DB1);
        if (vm != NULL && (vm->protect != 0) == is_protected)
            return passed;
    }
    return -1;
}

/* db1 has been protected by the tag "gold" for a while. */
static int set_up(void **ret)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    f->conf = (struct node_conf){.host = "hv1", .cluster_uuid = "", .boot = 1, .trust = &trust};
    f->step = (struct step){.now = {.mono = SECOND, .wall = 1795000000000},
                            .conf = &f->conf,
                            .out = &f->out,
                            .rng = &f->rng,
                            .next_token = &f->token};
    f->view = view_new();
    f->ha = ha_new();
    f->reporter = reporter_new(f->view);
    f->tag = "gold";
    f->state = SKEIN__VM_STATE__VM_RUNNING;
    reporter_leader(f->reporter, "hv2");
    select_tag(f, "gold");
    assert_in_range(time_until(f, true, 30 * SECOND), 1, 30 * SECOND);
    assert_int_equal(time_until(f, false, 300 * SECOND), -1);
    *ret = f;
    return 0;
}

static int tear_down(void **arg)
{
    struct fixture *f = *arg;
    reporter_free(f->reporter);
    ha_free(f->ha);
    view_free(f->view);
    free(f);
    return 0;
}

static void a_deselected_vm_loses_its_protection_after_90_seconds(void **arg)
{
    struct fixture *f = *arg;
    select_tag(f, "critical");
    assert_int_equal(time_until(f, false, 300 * SECOND), 90 * SECOND);
    assert_string_equal(ha_vm(f->ha, DB1)->obstacle, HA_OBSTACLE_NOT_SELECTED);
}

static void a_vm_whose_new_tag_arrives_in_time_stays_protected(void **arg)
{
    struct fixture *f = *arg;
    select_tag(f, "critical");
    assert_int_equal(time_until(f, false, 87 * SECOND), -1);
    f->tag = "critical";
    assert_int_equal(time_until(f, false, 300 * SECOND), -1);
}

static void removing_the_new_tag_ends_the_protection_at_once(void **arg)
{
    struct fixture *f = *arg;
    select_tag(f, "critical");
    f->tag = "critical";
    assert_int_equal(time_until(f, false, 9 * SECOND), -1);
    f->tag = "test";
    assert_int_equal(time_until(f, false, 300 * SECOND), OBSERVATION_INTERVAL);
}

static void a_new_selection_does_not_protect_an_unselected_vm(void **arg)
{
    struct fixture *f = *arg;
    f->tag = "test";
    assert_int_equal(time_until(f, false, 300 * SECOND), OBSERVATION_INTERVAL);
    select_tag(f, "critical");
    assert_int_equal(time_until(f, true, 300 * SECOND), -1);
}

/* db1 is shut off on hv3, and starts with this host. Returns the host of its record afterwards. */
static const char *boot_beside_stopped_vm(struct fixture *f)
{
    Skein__VmReport vm = SKEIN__VM_REPORT__INIT, *list[] = {&vm};
    Skein__HostStatement statement = SKEIN__HOST_STATEMENT__INIT;
    reporter_free(f->reporter);
    ha_free(f->ha);
    f->ha = ha_new();
    f->reporter = reporter_new(f->view);
    vm.uuid = (char *)DB1;
    vm.presence = HA_PRESENCE(STOPPED);
    statement.sequence = 1;
    statement.vms = list;
    statement.n_vms = 1;
    assert_ok(ha_apply_statement(f->ha, "hv3", &statement, next_entry(f), &f->err), &f->err);
    reporter_leader(f->reporter, "hv2");
    assert_int_equal(time_until(f, true, 1800 * SECOND), -1);
    return ha_vm(f->ha, DB1)->host;
}

static void a_copy_with_its_own_disks_does_not_take_the_record(void **arg)
{
    struct fixture *f = *arg;
    assert_string_equal(boot_beside_stopped_vm(f), "hv1");
    f->local_disk_mib = 1024;
    assert_string_equal(boot_beside_stopped_vm(f), "hv3");
    assert_non_null(reporter_next_late_copy(f->reporter, "hv1", &(size_t){0}));
}

static void begin_migration(struct fixture *f)
{
    Skein__VmClaim claim = {.uuid = (char *)DB1, .kind = HA_CLAIM(INCOMING)};
    const Skein__HostStatement statement = {
        .sequence = 1, .claims = (Skein__VmClaim *[]){&claim}, .n_claims = 1};
    assert_ok(ha_apply_statement(f->ha, "hv2", &statement, next_entry(f), &f->err), &f->err);
    reporter_revision(f->reporter, f->index);
    time_until(f, false, 9 * SECOND);
}

static bool reports_end_here(struct fixture *f, const char *reason)
{
    f->state = SKEIN__VM_STATE__VM_STOPPED;
    f->reason = reason;
    time_until(f, false, 9 * SECOND);
    assert_null(ha_holder(ha_vm(f->ha, DB1), "hv1"));
    return f->ended_here;
}

static void a_shutdown_during_a_migration_has_ended_here(void **arg)
{
    begin_migration(*arg);
    assert_true(reports_end_here(*arg, HV_REASON_SHUT_DOWN));
}

static void a_deletion_during_a_migration_has_ended_here(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    f->is_deleted = true;
    assert_true(reports_end_here(f, HV_REASON_DESTROYED));
}

static void a_migrated_vm_has_not_ended_here(void **arg)
{
    begin_migration(*arg);
    assert_false(reports_end_here(*arg, HV_REASON_MIGRATED));
}

static void the_removal_of_a_paused_copy_is_no_end(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    f->state = SKEIN__VM_STATE__VM_PAUSED;
    time_until(f, false, 9 * SECOND);
    assert_false(reports_end_here(f, HV_REASON_DESTROYED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_deselected_vm_loses_its_protection_after_90_seconds),
        TEST(a_vm_whose_new_tag_arrives_in_time_stays_protected),
        TEST(removing_the_new_tag_ends_the_protection_at_once),
        TEST(a_new_selection_does_not_protect_an_unselected_vm),
        TEST(a_copy_with_its_own_disks_does_not_take_the_record),
        TEST(a_shutdown_during_a_migration_has_ended_here),
        TEST(a_deletion_during_a_migration_has_ended_here),
        TEST(a_migrated_vm_has_not_ended_here),
        TEST(the_removal_of_a_paused_copy_is_no_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
