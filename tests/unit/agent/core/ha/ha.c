/* The rules of the VM inventory: holders, losses, proofs and limits. After every change, the state
 * is replaced by its own image, and is then packed, so each test also covers both. */
#include "agent/core/ha/records_0_7.h"
#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/core/fleet/remembered.h"
#include "agent/core/ha/deleted.h"
#include "agent/core/ha/desired.h"
#include "agent/core/ha/failures.h"
#include "agent/core/ha/protection.h"
#include "agent/core/ha/single_copy.h"
#include "agent/core/ha/whole.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tests/lib/shell_run.h"

#define DB1 "00000001-0000-4000-8000-000000000000"
#define DB2 "00000002-0000-4000-8000-000000000000"
#define DB3 "00000003-0000-4000-8000-000000000000"
#define FINGERPRINT 77
#define MINUTE ((msec)60000)

struct fixture {
    const char *obstacle;
    struct ha *ha;
    struct ha_time now;
    uint64_t boot; /* of the next statement */
    size_t definition_bytes;
    const char *dictionary;     /* of the next definition; NULL: none */
    const char *name;           /* of the next reported VM; NULL: db1 */
    bool keeps_state;           /* no snapshot after each change */
    struct ha_rules rules;      /* in force if now points to them */
    Skein__VmFault fault;       /* of the next report */
    Skein__WrittenDisks *disks; /* of the next report */
    bool ended_here;            /* of the next report */
    struct err err;
};

static void leave_unused(struct fixture *f)
{
    ha_tidy(f->ha);
    ha_tidy(f->ha);
}

static struct ha_time next_entry(struct fixture *f)
{
    struct ha *restored = ha_new();
    Skein__InventoryImage *image = f->keeps_state ? NULL : ha_image(f->ha);
    assert_ok(ha_restore(restored, image, &f->err), &f->err);
    skein__inventory_image__free_unpacked(image, NULL);
    ha_free(f->keeps_state ? restored : f->ha);
    f->ha = f->keeps_state ? f->ha : restored;
    if (!f->keeps_state)
        leave_unused(f);
    f->now.index++;
    return f->now;
}

static int sign_as(struct fixture *f, unsigned roles, const char *text)
{
    _cleanup_(trust_command_done) struct trust_command t = {.person = "ada",
                                                            .roles = roles,
                                                            .issued_at = f->now.at,
                                                            .command = json_loads(text, 0, NULL)};
    _cleanup_(ha_command_done) struct ha_command c = {0};
    ProtobufCBinaryData envelope = {1, (uint8_t *)"e"};
    struct ha_time now = next_entry(f);
    int rc = ha_command_read(&t, &c, &f->err);
    return rc < 0 ? rc : ha_apply_command(f->ha, &c, &envelope, now, &f->err);
}

static int sign(struct fixture *f, const char *text)
{
    return sign_as(f, TRUST_ADMIN, text);
}

static uint64_t next_sequence(const struct fixture *f, const char *host)
{
    return ha_host(f->ha, host) != NULL ? ha_host(f->ha, host)->sequence + 1 : 1;
}

static int state(struct fixture *f, const char *host, Skein__HostStatement *m)
{
    struct ha_time now = next_entry(f);
    m->sequence = m->sequence != 0 ? m->sequence : next_sequence(f, host);
    m->boot = f->boot;
    return ha_apply_statement(f->ha, host, m, now, &f->err);
}

static void report_vm(struct fixture *f, const char *host, const char *uuid,
                      Skein__VmPresence presence, bool protect)
{
    Skein__HostSigned definition = SKEIN__HOST_SIGNED__INIT;
    Skein__VmReport r = SKEIN__VM_REPORT__INIT, *reports[] = {&r};
    Skein__HostStatement m = SKEIN__HOST_STATEMENT__INIT;
    _cleanup_(freep) uint8_t *payload = xcalloc(f->definition_bytes, 1);
    definition.host = (char *)host;
    definition.has_payload = r.has_fingerprint = 1;
    definition.payload = (ProtobufCBinaryData){f->definition_bytes, payload};
    definition.has_dictionary = f->dictionary != NULL;
    if (f->dictionary != NULL)
        definition.dictionary =
            (ProtobufCBinaryData){strlen(f->dictionary), (uint8_t *)f->dictionary};
    r.uuid = (char *)uuid;
    r.name = (char *)(f->name != NULL ? f->name : "db1");
    r.presence = presence;
    r.fault = f->fault;
    r.ended_here = f->ended_here;
    r.disks = f->disks;
    r.obstacle = (char *)f->obstacle;
    r.protect = protect;
    r.fingerprint = FINGERPRINT;
    r.definition = &definition;
    m.vms = reports;
    m.n_vms = 1;
    assert_ok(state(f, host, &m), &f->err);
}

static void report(struct fixture *f, const char *host, Skein__VmPresence presence)
{
    report_vm(f, host, DB1, presence, true);
}

static int claim_with(struct fixture *f, const char *host, Skein__ClaimKind kind, uint64_t sequence,
                      uint64_t fingerprint)
{
    Skein__VmClaim c = SKEIN__VM_CLAIM__INIT, *claims[] = {&c};
    Skein__HostStatement m = SKEIN__HOST_STATEMENT__INIT;
    c.uuid = (char *)DB1;
    c.kind = kind;
    c.fingerprint = fingerprint;
    m.claims = claims;
    m.n_claims = 1;
    m.sequence = sequence;
    return state(f, host, &m);
}

static int claim(struct fixture *f, const char *host, Skein__ClaimKind kind)
{
    return claim_with(f, host, kind, 0, FINGERPRINT);
}

static uint64_t lose(struct fixture *f, const char *host)
{
    struct ha_time now = next_entry(f);
    assert_true(ha_open_loss(f->ha, host, now));
    return ha_host(f->ha, host)->loss;
}

static int prove(struct fixture *f, const char *host, uint64_t loss, Skein__ProofKind kind)
{
    Skein__LossProof proof = SKEIN__LOSS_PROOF__INIT;
    proof.has_loss = proof.has_kind = 1;
    proof.loss = loss;
    proof.kind = kind;
    struct ha_time now = next_entry(f);
    return ha_prove_loss(f->ha, host, &proof, now, &f->err);
}

static void fence(struct fixture *f, const char *host)
{
    assert_ok(prove(f, host, lose(f, host), HA_PROOF(FENCE)), &f->err);
}

static const Skein__VmRecord *db1(const struct fixture *f)
{
    return ha_vm(f->ha, DB1);
}

static int check_restart(struct fixture *f)
{
    return ha_check_restart(f->ha, db1(f), &f->err);
}

static void restart_on(struct fixture *f, const char *host)
{
    assert_ok(check_restart(f), &f->err);
    assert_ok(claim(f, host, HA_CLAIM(RESTART)), &f->err);
    report(f, host, HA_PRESENCE(RUNS));
}

/* db1 is protected and runs on hv1. */
static int set_up(void **ret)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    *f =
        (struct fixture){.ha = ha_new(), .now.at = 1000 * MINUTE, .boot = 1, .definition_bytes = 9};
    assert_ok(sign(f, "{\"type\": \"ha-enable\", \"until_revoked\": true}"), &f->err);
    report(f, "hv1", HA_PRESENCE(RUNS));
    *ret = f;
    return 0;
}

static int tear_down(void **arg)
{
    ha_free(((struct fixture *)*arg)->ha);
    free(*arg);
    return 0;
}

static void a_lost_protection_is_recorded_until_it_returns(void **arg)
{
    struct fixture *f = *arg;
    f->now.records_lost_protection = true;
    f->obstacle = HA_OBSTACLE_LOCAL_DISK;
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    assert_false(ha_vm(f->ha, DB2)->lost_protection);

    for (int i = 0; i < 2; i++) {
        report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), false);
        assert_true(db1(f)->lost_protection);
    }
    report(f, "hv1", HA_PRESENCE(RUNS));
    assert_false(db1(f)->lost_protection);

    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), false);
    assert_ok(sign(f, "{\"type\": \"ha-disable\"}"), &f->err);
    assert_false(db1(f)->lost_protection);
}

static int check_single_copy(struct fixture *f, const char *host, Skein__ClaimKind kind)
{
    Skein__VmClaim c = {.uuid = (char *)DB1, .kind = kind}, *claims[] = {&c};
    const Skein__HostStatement m = {.claims = claims, .n_claims = 1};
    return single_copy_check_claims(f->ha, host, &m, &f->err);
}

static void a_selected_vm_runs_once_even_without_protection(void **arg)
{
    struct fixture *f = *arg;
    f->obstacle = HA_OBSTACLE_NOT_SELECTED;
    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), false);
    assert_ok(check_single_copy(f, "hv2", HA_CLAIM(START)), &f->err);
    f->obstacle = HA_OBSTACLE_TRANSIENT;
    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), false);
    assert_err(check_single_copy(f, "hv2", HA_CLAIM(START)), &f->err, ERR_CONFLICT,
               "running on hv1");
    assert_ok(check_single_copy(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    assert_ok(check_single_copy(f, "hv1", HA_CLAIM(START)), &f->err);
    uint64_t loss = lose(f, "hv1");
    assert_err(check_single_copy(f, "hv2", HA_CLAIM(START)), &f->err, ERR_CONFLICT,
               "skein ha confirm hv1");
    assert_ok(prove(f, "hv1", loss, HA_PROOF(OPERATOR)), &f->err);
    assert_ok(check_single_copy(f, "hv2", HA_CLAIM(START)), &f->err);
}

static void time_alone_removes_no_holder(void **arg)
{
    struct fixture *f = *arg;
    lose(f, "hv1");
    f->now.at += 100000 * MINUTE;
    assert_err(claim(f, "hv2", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "may be running on hv1");
    assert_err(claim(f, "hv2", HA_CLAIM(RESTART)), &f->err, ERR_CONFLICT, "recorded as running");
    assert_err(sign(f, "{\"type\": \"ha-acknowledge\", \"uuids\": [\"" DB1 "\"]}"), &f->err,
               ERR_CONFLICT, "skein ha confirm hv1");
    assert_err(sign(f, "{\"type\": \"ha-acknowledge\", \"host\": \"hv1\"}"), &f->err, ERR_CONFLICT,
               "skein ha confirm hv1");
}

static void a_vm_that_failed_unprotected_stays_down(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    restart_on(f, "hv2");
    f->now.at += MINUTE;
    report_vm(f, "hv2", DB1, HA_PRESENCE(RUNS), false);
    fence(f, "hv2");
    f->boot++;
    report(f, "hv2", HA_PRESENCE(STOPPED));
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "not protected");
    report(f, "hv2", HA_PRESENCE(RUNS));
    assert_true(db1(f)->protect);
}

static void a_vm_that_failed_protected_regains_its_protection(void **arg)
{
    struct fixture *f = *arg;
    f->boot++;
    report_vm(f, "hv1", DB1, HA_PRESENCE(STOPPED), false); /* the storage is not mounted yet */
    f->now.at += MINUTE;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_ok(check_restart(f), &f->err);
}

static void one_host_gets_the_restart(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    assert_err(claim_with(f, "hv2", HA_CLAIM(RESTART), 0, FINGERPRINT + 1), &f->err, ERR_CONFLICT,
               "has changed");
    assert_ok(claim(f, "hv2", HA_CLAIM(RESTART)), &f->err);
    assert_err(claim(f, "hv3", HA_CLAIM(RESTART)), &f->err, ERR_CONFLICT, "running on hv2");
    report(f, "hv2", HA_PRESENCE(ABSENT)); /* the start has failed */
    restart_on(f, "hv3");
    assert_string_equal(db1(f)->host, "hv3");
}

static void a_proof_names_one_loss(void **arg)
{
    struct fixture *f = *arg;
    Skein__HostStatement alive = SKEIN__HOST_STATEMENT__INIT;
    uint64_t first = lose(f, "hv1");
    assert_ok(state(f, "hv1", &alive), &f->err);
    assert_err(prove(f, "hv1", first, HA_PROOF(OPERATOR)), &f->err, ERR_STALE, "is not lost");
    lose(f, "hv1");
    assert_err(prove(f, "hv1", first, HA_PROOF(OPERATOR)), &f->err, ERR_STALE, "has returned");
    assert_non_null(ha_holder(db1(f), "hv1"));
}

static void a_statement_from_before_the_proof_is_void(void **arg)
{
    struct fixture *f = *arg;
    uint64_t before_loss = next_sequence(f, "hv1"), loss = lose(f, "hv1");
    uint64_t before_proof = next_sequence(f, "hv1");
    assert_err(claim_with(f, "hv1", HA_CLAIM(START), before_loss, 0), &f->err, ERR_STALE, "date");
    assert_ok(prove(f, "hv1", loss, HA_PROOF(FENCE)), &f->err);
    assert_err(claim_with(f, "hv1", HA_CLAIM(START), before_proof, 0), &f->err, ERR_STALE, "date");
    assert_ok(check_restart(f), &f->err);
}

static void a_shutdown_differs_from_a_reboot(void **arg)
{
    struct fixture *f = *arg;
    f->boot++;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    restart_on(f, "hv1");
    report(f, "hv1", HA_PRESENCE(STOPPED));
    fence(f, "hv1");
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as stopped");
    assert_ok(sign(f, "{\"type\": \"ha-restart\", \"uuids\": [\"" DB1 "\"]}"), &f->err);
    restart_on(f, "hv2");
}

static void a_granted_start_counts_before_it_is_reported(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_ok(claim(f, "hv1", HA_CLAIM(START)), &f->err);
    fence(f, "hv1");
    assert_ok(check_restart(f), &f->err);
}

static void a_reinstalled_host_does_not_delete_its_vms(void **arg)
{
    struct fixture *f = *arg;
    f->boot++;
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_ok(check_restart(f), &f->err);
    assert_non_null(db1(f)->definition);
    report(f, "hv1", HA_PRESENCE(REMOVED)); /* as after a failed restart */
    assert_ok(check_restart(f), &f->err);
    assert_ok(sign(f, "{\"type\": \"ha-acknowledge\", \"uuids\": [\"" DB1 "\"]}"), &f->err);
    report(f, "hv1", HA_PRESENCE(REMOVED));
    assert_null(db1(f));
}

static void a_returning_host_cannot_start_its_old_definition(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    restart_on(f, "hv2");
    report(f, "hv2", HA_PRESENCE(STOPPED));
    assert_true(ha_is_superseded(db1(f), "hv1"));
    assert_err(claim(f, "hv1", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "is obsolete");
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_false(ha_is_superseded(db1(f), "hv1"));
    assert_string_equal(db1(f)->host, "hv2");
}

static void the_destination_dies_before_it_reports(void **arg)
{
    struct fixture *f = *arg;
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv1", HA_PRESENCE(ABSENT));
    fence(f, "hv2");
    assert_ok(check_restart(f), &f->err);
}

static void the_source_survives_a_migration(void **arg)
{
    struct fixture *f = *arg;
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    fence(f, "hv2");
    assert_err(check_restart(f), &f->err, ERR_UNAVAILABLE, "may still be running on hv1");
    report(f, "hv1", HA_PRESENCE(RUNS));
    assert_int_equal(db1(f)->state, HA_RECORD(RUNNING));
}

static void a_stopped_vm_cannot_arrive(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_err(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err, ERR_CONFLICT, "recorded as stopped");
    assert_ok(claim(f, "hv1", HA_CLAIM(START)), &f->err);
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
}

static void assert_stopped_on(const struct fixture *f, const char *host)
{
    assert_non_null(db1(f));
    assert_true(db1(f)->protect);
    assert_int_equal(db1(f)->state, HA_RECORD(STOPPED));
    assert_string_equal(db1(f)->host, host);
}

static void a_shutdown_before_a_migration_keeps_the_protection(void **arg)
{
    struct fixture *f = *arg;
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv1", HA_PRESENCE(STOPPED));
    report(f, "hv2", HA_PRESENCE(ABSENT));
    assert_stopped_on(f, "hv1");
}

/* db1 gets a desired state, and begins to migrate to hv2. */
static void begin_migration(struct fixture *f)
{
    report(f, "hv1", HA_PRESENCE(ABSENT));
    f->now.keeps_desired = true;
    report(f, "hv1", HA_PRESENCE(RUNS));
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
}

static void end_on_source(struct fixture *f, Skein__VmPresence presence)
{
    f->ended_here = true;
    report(f, "hv1", presence);
    f->ended_here = false;
}

static void a_stop_on_the_source_outlasts_the_loss_of_the_destination(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    end_on_source(f, HA_PRESENCE(STOPPED));
    assert_err(claim(f, "hv1", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "may be running on hv2");
    fence(f, "hv2");
    assert_stopped_on(f, "hv1");
    assert_int_equal(db1(f)->desired->target, DESIRED(OFF));
    assert_ok(claim(f, "hv1", HA_CLAIM(START)), &f->err);
}

static void a_deletion_on_the_source_outlasts_the_loss_of_the_destination(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    end_on_source(f, HA_PRESENCE(ABSENT));
    fence(f, "hv2");
    assert_stopped_on(f, "hv1");
    report(f, "hv2", HA_PRESENCE(ABSENT));
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_null(db1(f));
}

static void the_report_of_a_stop_can_follow_the_proof(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    fence(f, "hv2");
    end_on_source(f, HA_PRESENCE(STOPPED));
    assert_stopped_on(f, "hv1");
    assert_int_equal(db1(f)->desired->target, DESIRED(OFF));
}

static void a_vm_that_runs_in_spite_of_a_stop_is_restarted(void **arg)
{
    struct fixture *f = *arg;
    begin_migration(f);
    end_on_source(f, HA_PRESENCE(STOPPED));
    report(f, "hv2", HA_PRESENCE(RUNS));
    fence(f, "hv2");
    assert_ok(check_restart(f), &f->err);
}

static void a_shutdown_after_a_migration_keeps_the_protection(void **arg)
{
    struct fixture *f = *arg;
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv2", HA_PRESENCE(RUNS));
    report(f, "hv2", HA_PRESENCE(STOPPED));
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_stopped_on(f, "hv2");

    report(f, "hv2", HA_PRESENCE(RUNS));
    assert_ok(claim(f, "hv3", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv3", HA_PRESENCE(STOPPED)); /* before it could report that the VM runs */
    assert_false(ha_holder(db1(f), "hv2")->runs);
    report(f, "hv2", HA_PRESENCE(ABSENT));
    assert_stopped_on(f, "hv3");
}

static void the_command_to_restart_a_vm_quotes_its_name(void **arg)
{
    struct fixture *f = *arg;
    f->name = hostile_names[0];
    fence(f, "hv1");
    restart_on(f, "hv2");
    fence(f, "hv2");
    assert_err(check_restart(f), &f->err, ERR_DENIED, "skein ha restart");
    assert_command_passes(f->err.msg, "skein ha", f->name);
}

static void a_vm_that_may_kill_hosts_waits(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    restart_on(f, "hv2");
    f->now.at += 59 * MINUTE;
    fence(f, "hv2");
    assert_err(check_restart(f), &f->err, ERR_DENIED, "skein ha restart db1");
    assert_ok(sign(f, "{\"type\": \"ha-restart\", \"uuids\": [\"" DB1 "\"]}"), &f->err);
    restart_on(f, "hv3");
    assert_ok(prove(f, "hv3", lose(f, "hv3"), HA_PROOF(OPERATOR)), &f->err);
    restart_on(f, "hv4");
    f->now.at += 61 * MINUTE;
    fence(f, "hv4");
    assert_ok(check_restart(f), &f->err);
}

static void use_rules(struct fixture *f)
{
    f->rules = ha_read_vm_failure_settings(NULL);
    f->now.rules = &f->rules;
}

/* db1 was rescued from hv1, and hv2 has failed under it ten minutes later. db2 runs on hv3. */
static void fail_twice(struct fixture *f)
{
    use_rules(f);
    report_vm(f, "hv3", DB2, HA_PRESENCE(RUNS), true);
    fence(f, "hv1");
    restart_on(f, "hv2");
    f->now.at += 10 * MINUTE;
    fence(f, "hv2");
    assert_err(check_restart(f), &f->err, ERR_DENIED, "may be the cause");
}

static void a_failure_of_several_hosts_does_not_count(void **arg)
{
    struct fixture *f = *arg;
    fail_twice(f);
    f->now.at += 5000;
    lose(f, "hv3");
    restart_on(f, "hv4");
}

static void a_later_failure_of_another_host_excuses_nothing(void **arg)
{
    struct fixture *f = *arg;
    fail_twice(f);
    f->now.at += 5 * MINUTE;
    lose(f, "hv3");
    assert_err(check_restart(f), &f->err, ERR_DENIED, "may be the cause");
}

static void no_failure_before_the_return_of_the_quorum_counts(void **arg)
{
    struct fixture *f = *arg;
    fail_twice(f);
    f->rules.after_outage = true;
    for (int cut = 0; cut < 2 * HA_INTERRUPTIONS_MAX; cut++) {
        f->now.at += 2 * MINUTE;
        f->boot++;
        report(f, "hv2", HA_PRESENCE(STOPPED));
        restart_on(f, "hv2");
    }
}

static void a_crashed_vm_restarts_up_to_a_limit(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    for (int crash = 0; crash < 8; crash++) { /* only the crashes of one hour count */
        f->now.at += crash == 4 ? 61 * MINUTE : MINUTE;
        report(f, "hv1", HA_PRESENCE(CRASHED));
        assert_true(ha_vm_is_down_after_crash(db1(f)));
        restart_on(f, "hv1");
    }
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as crashed");
    assert_ok(sign(f, "{\"type\": \"ha-restart\", \"uuids\": [\"" DB1 "\"]}"), &f->err);
    restart_on(f, "hv1");
    report(f, "hv1", HA_PRESENCE(CRASHED));
    restart_on(f, "hv2");
    assert_true(ha_is_superseded(db1(f), "hv1"));
    report(f, "hv2", HA_PRESENCE(STOPPED));
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as stopped");
}

static void a_crash_stays_a_crash_with_older_voters_or_by_setting(void **arg)
{
    struct fixture *f = *arg;
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as crashed");
    use_rules(f);
    f->rules.crash_restarts = 0;
    report(f, "hv1", HA_PRESENCE(RUNS));
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as crashed");
    assert_ok(ha_validate_failure_setting(HA_CRASH_RESTARTS_KEY, "0", &f->err), &f->err);
    assert_err(ha_validate_failure_setting(HA_CRASH_RESTARTS_KEY, "11", &f->err), &f->err,
               ERR_INVALID, "to 10");
    assert_err(ha_validate_failure_setting(HA_ON_PANIC_KEY, "yes", &f->err), &f->err, ERR_INVALID,
               "alert or restart");
}

static void a_report_from_before_the_death_of_the_destination_is_void(void **arg)
{
    struct fixture *f = *arg;
    Skein__HostStatement delayed = SKEIN__HOST_STATEMENT__INIT;
    use_rules(f);
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    delayed.sequence = next_sequence(f, "hv1");
    fence(f, "hv2");
    assert_err(state(f, "hv1", &delayed), &f->err, ERR_STALE, "out of date");
    report(f, "hv1", HA_PRESENCE(ABSENT));
    restart_on(f, "hv3");
}

static void a_crash_of_the_source_of_a_migration_is_restarted(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_err(check_restart(f), &f->err, ERR_UNAVAILABLE, "may still be running on hv2");
    report(f, "hv2", HA_PRESENCE(ABSENT));
    restart_on(f, "hv1");
}

static void a_failed_restart_in_place_leaves_no_second_definition(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    report(f, "hv1", HA_PRESENCE(CRASHED));
    assert_ok(claim(f, "hv1", HA_CLAIM(RESTART)), &f->err);
    report(f, "hv1", HA_PRESENCE(STOPPED));
    restart_on(f, "hv2");
    assert_true(ha_is_superseded(db1(f), "hv1"));
}

/* The source has signed a report that the VM runs, and the VM has left since. */
static void a_late_report_of_the_source_does_not_hide_a_crash(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    Skein__HostStatement late = SKEIN__HOST_STATEMENT__INIT;
    late.sequence = next_sequence(f, "hv1");
    report(f, "hv2", HA_PRESENCE(RUNS));
    report(f, "hv2", HA_PRESENCE(CRASHED));
    assert_err(state(f, "hv1", &late), &f->err, ERR_STALE, "out of date");
    report(f, "hv1", HA_PRESENCE(ABSENT));
    restart_on(f, "hv2");
}

static void a_crash_in_a_migration_is_restarted_beyond_the_limit(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    for (size_t i = 0; i <= f->rules.crash_restarts; i++) {
        report(f, "hv1", HA_PRESENCE(CRASHED));
        restart_on(f, "hv1");
    }
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv2", HA_PRESENCE(CRASHED));
    report(f, "hv1", HA_PRESENCE(ABSENT));
    restart_on(f, "hv2");
}

static void only_a_panic_is_restarted_and_only_by_setting(void **arg)
{
    struct fixture *f = *arg;
    Skein__VmRecord *const *faulty;
    use_rules(f);
    f->fault = HA_FAULT(PANIC);
    report(f, "hv1", HA_PRESENCE(ACTIVE));
    next_entry(f);
    assert_int_equal(ha_list_faulty_vms(f->ha, &faulty), 1);
    assert_int_equal(db1(f)->state, HA_RECORD(RUNNING));
    f->rules.restarts_panicked = true;
    f->fault = HA_FAULT(IO_ERROR);
    report(f, "hv1", HA_PRESENCE(ACTIVE));
    assert_int_equal(db1(f)->state, HA_RECORD(RUNNING));
    f->fault = HA_FAULT(PANIC);
    report(f, "hv1", HA_PRESENCE(ACTIVE));
    assert_err(check_restart(f), &f->err, ERR_UNAVAILABLE, "may still be running on hv1");
    f->fault = HA_FAULT(NONE);
    report(f, "hv1", HA_PRESENCE(STOPPED));
    restart_on(f, "hv1");
    assert_int_equal(ha_list_faulty_vms(f->ha, &faulty), 0);
}

static void commands_need_their_role(void **arg)
{
    struct fixture *f = *arg;
    assert_err(sign_as(f, TRUST_OPERATOR, "{\"type\": \"ha-disable\"}"), &f->err, ERR_DENIED,
               "requires the admin role");
    assert_err(
        sign_as(f, TRUST_APPROVER, "{\"type\": \"ha-confirm\", \"host\": \"a\", \"loss\": 1}"),
        &f->err, ERR_DENIED, "operator or admin");
    assert_err(sign(f, "{\"type\": \"ha-confirm\", \"host\": \"hv1\"}"), &f->err, ERR_INVALID,
               "loss");
    lose(f, "hv1");
    assert_ok(sign(f, "{\"type\": \"ha-disable\"}"), &f->err);
    const Skein__InventorySync sync = SKEIN__INVENTORY_SYNC__INIT;
    Skein__InventorySynced *synced = ha_synced(f->ha, "hv1", &sync);
    assert_string_equal(synced->disable_command->verdict, "ha-disable");
    skein__inventory_synced__free_unpacked(synced, NULL);
    assert_false(db1(f)->protect || ha_is_lost(ha_host(f->ha, "hv1")));
    assert_ok(claim(f, "hv2", HA_CLAIM(START)), &f->err);
}

static void unprotected_vms_leave_space_for_protected_ones(void **arg)
{
    struct fixture *f = *arg;
    char uuid[UUID_SIZE];
    const size_t fitting = HA_DEFINITIONS_BYTES / HA_DEFINITION_BYTES_MAX;
    size_t stored[2] = {0};
    f->keeps_state = true;
    f->definition_bytes = HA_DEFINITION_BYTES_MAX;
    report(f, "hv1", HA_PRESENCE(ABSENT));
    for (unsigned i = 0; i < 2 * fitting; i++) {
        snprintf(uuid, sizeof uuid, "%08x-0000-4000-8000-000000000000", i + 2);
        report_vm(f, "hv1", uuid, HA_PRESENCE(RUNS), i >= fitting);
        stored[i >= fitting] += ha_vm(f->ha, uuid)->definition != NULL;
    }
    assert_int_equal(stored[0], HA_UNPROTECTED_BYTES / HA_DEFINITION_BYTES_MAX);
    assert_int_equal(stored[0] + stored[1], fitting);
    assert_false(ha_vm(f->ha, uuid)->protect);
    assert_string_equal(ha_vm(f->ha, uuid)->obstacle, HA_OBSTACLE_NO_SPACE);

    f->now.has_large_tables = true;
    report_vm(f, "hv1", uuid, HA_PRESENCE(RUNS), true);
    assert_true(ha_vm(f->ha, uuid)->protect);
}

static void assert_dictionary(const struct fixture *f, const char *uuid, const char *expected)
{
    const Skein__HostSigned *definition = ha_vm(f->ha, uuid)->definition;
    assert_int_equal(definition->dictionary.len, strlen(expected));
    assert_memory_equal(definition->dictionary.data, expected, strlen(expected));
}

static void a_dictionary_is_stored_once_while_it_is_used(void **arg)
{
    struct fixture *f = *arg;
    const size_t each = f->definition_bytes;
    f->dictionary = "first";
    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), true);
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    assert_int_equal(ha_definition_bytes(f->ha), 2 * each + strlen("first"));
    f->dictionary = "second";
    report_vm(f, "hv1", DB3, HA_PRESENCE(RUNS), true);
    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), true);
    next_entry(f);
    assert_int_equal(ha_definition_bytes(f->ha), 3 * each + strlen("first") + strlen("second"));
    assert_dictionary(f, DB1, "second");
    assert_dictionary(f, DB2, "first");
    assert_dictionary(f, DB3, "second");
    report_vm(f, "hv1", DB2, HA_PRESENCE(REMOVED), false);
    assert_int_equal(ha_definition_bytes(f->ha), 2 * each + strlen("second"));
}

static void only_unused_records_are_packed(void **arg)
{
    struct fixture *f = *arg;
    _cleanup_(buf_done) struct buf list = {0};
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    ha_tidy(f->ha);
    assert_false(ha_is_packed(f->ha));
    uint64_t revision = ha_revision(f->ha, "hv1");
    ha_tidy(f->ha);
    ha_list_protected(f->ha, &list);
    assert_string_equal(list.data, DB1 "\n");
    assert_true(ha_is_packed(f->ha));
    next_entry(f); /* the image of packed records */
    assert_non_null(ha_holder(db1(f), "hv1"));
    assert_int_equal(ha_revision(f->ha, "hv1"), revision);
    ha_pack_again(f->ha);
    assert_true(ha_is_packed(f->ha));

    Skein__VmRecord *const *down;
    fence(f, "hv1");
    leave_unused(f);
    assert_int_equal(ha_down_vms(f->ha, &down), 2);
}

/* ---- disks ---- */

enum { SITE_DISK = 0x10, WORLD_DISK = 0x21, OTHER_DISK = 0x31 }; /* the last bit is the scope */

static Skein__WrittenDisks one_disk(uint64_t *key, const char *site)
{
    Skein__WrittenDisks disks = SKEIN__WRITTEN_DISKS__INIT;
    disks.keys = key;
    disks.n_keys = 1;
    disks.site = (char *)site;
    return disks;
}

static void db1_writes_to(struct fixture *f, uint64_t key)
{
    Skein__WrittenDisks disks = one_disk(&key, "east");
    f->disks = &disks;
    report_vm(f, "hv1", DB1, HA_PRESENCE(RUNS), f->obstacle == NULL);
    f->disks = NULL;
}

static int start_on_disk(struct fixture *f, const char *host, const char *site, const char *uuid,
                         uint64_t key)
{
    Skein__WrittenDisks disks = one_disk(&key, site);
    Skein__VmClaim c = {.uuid = (char *)uuid, .kind = HA_CLAIM(START), .disks = &disks};
    Skein__VmClaim *claims[] = {&c};
    return state(f, host, &(Skein__HostStatement){.claims = claims, .n_claims = 1});
}

static void a_disk_has_one_writer(void **arg)
{
    struct fixture *f = *arg;
    _cleanup_(buf_done) struct buf list = {0};
    db1_writes_to(f, WORLD_DISK);
    assert_null(db1(f)->disks); /* a voter is older */
    f->now.with_disks = true;
    db1_writes_to(f, WORLD_DISK);
    ha_list_protected(f->ha, &list);
    assert_string_equal(list.data, DB1 "\n0000000000000021\n");
    assert_int_equal(ha_revision(f->ha, "hv9"), f->now.index);
    assert_err(start_on_disk(f, "hv2", "west", DB2, WORLD_DISK), &f->err, ERR_EXISTS,
               "may be running on hv1");

    /* A claim counts before its host has reported the VM. */
    assert_ok(start_on_disk(f, "hv2", NULL, DB2, OTHER_DISK), &f->err);
    assert_err(start_on_disk(f, "hv3", NULL, DB3, OTHER_DISK), &f->err, ERR_EXISTS, "on hv2");

    report(f, "hv1", HA_PRESENCE(STOPPED));
    assert_ok(start_on_disk(f, "hv3", NULL, DB3, WORLD_DISK), &f->err);
}

static void a_path_in_another_site_is_another_disk(void **arg)
{
    struct fixture *f = *arg;
    f->now.with_disks = true;
    db1_writes_to(f, SITE_DISK);
    assert_err(start_on_disk(f, "hv2", "east", DB2, SITE_DISK), &f->err, ERR_EXISTS, "on hv1");
    assert_err(start_on_disk(f, "hv2", NULL, DB2, SITE_DISK), &f->err, ERR_EXISTS, "on hv1");
    assert_ok(start_on_disk(f, "hv2", "west", DB2, SITE_DISK), &f->err);
}

static void a_vm_whose_disk_was_taken_over_does_not_restart(void **arg)
{
    struct fixture *f = *arg;
    f->now.with_disks = true;
    db1_writes_to(f, WORLD_DISK);
    uint64_t loss = lose(f, "hv1");
    assert_err(start_on_disk(f, "hv2", NULL, DB2, WORLD_DISK), &f->err, ERR_EXISTS,
               "skein ha confirm hv1");
    assert_ok(prove(f, "hv1", loss, HA_PROOF(FENCE)), &f->err);
    assert_ok(start_on_disk(f, "hv2", NULL, DB2, WORLD_DISK), &f->err);
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "the same disk");
    assert_err(claim(f, "hv2", HA_CLAIM(RESTART)), &f->err, ERR_CONFLICT, "the same disk");
    report_vm(f, "hv2", DB2, HA_PRESENCE(STOPPED), false);
    restart_on(f, "hv2");
}

static void an_unselected_vm_holds_its_disk_while_its_host_is_up(void **arg)
{
    struct fixture *f = *arg;
    f->now.with_disks = true;
    f->obstacle = HA_OBSTACLE_NOT_SELECTED;
    db1_writes_to(f, WORLD_DISK);
    assert_err(start_on_disk(f, "hv2", NULL, DB1, WORLD_DISK), &f->err, ERR_EXISTS, "on hv1");
    lose(f, "hv1");
    assert_ok(start_on_disk(f, "hv2", NULL, DB1, WORLD_DISK), &f->err);
}

static void only_deleted_vms_with_something_to_lose_are_remembered(void **arg)
{
    struct fixture *f = *arg;
    Skein__DeletedVm *const *deleted;
    f->now.with_disks = true;
    report(f, "hv1", HA_PRESENCE(REMOVED));
    assert_int_equal(deleted_list(f->ha, &deleted), 0);
    f->now.at += MINUTE;
    assert_ok(sign(f, "{\"type\": \"ha-enable\", \"until_revoked\": true, \"tags\": [\"gold\"]}"),
              &f->err);
    for (int i = 0; i < 2; i++) {
        db1_writes_to(f, WORLD_DISK);
        report(f, "hv1", HA_PRESENCE(REMOVED));
    }
    next_entry(f);
    assert_int_equal(deleted_list(f->ha, &deleted), 1);
    assert_string_equal(deleted[0]->name, "db1");
    assert_int_equal(deleted[0]->disks->keys[0], WORLD_DISK);
}

static void tags_select_vms(void **arg _unused_)
{
    struct ha_consent consent = {.tags = {"tier=gold", "ha"}, .n_tags = 2};
    Skein__Tag tag = SKEIN__TAG__INIT, *tags[] = {&tag};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.tags = tags;
    vm.n_tags = 1;

    const struct {
        const char *key, *value;
        bool selected;
    } cases[] = {
        {"tier", "gold", true}, {"tier", "golden", false}, {"ha", "", true}, {"h", "", false}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        tag.key = (char *)cases[i].key;
        tag.value = (char *)cases[i].value;
        assert_int_equal(ha_consent_selects(&consent, &vm), cases[i].selected);
    }
}

/* Replaces the inventory by an empty one, and restores it from a backup. hv3 had no VMs. */
static void lose_and_restore(struct fixture *f)
{
    _cleanup_(ha_freep) struct ha *backup = f->ha;
    json_t *hosts = json_pack("[s, s]", "hv2", "hv3");
    f->ha = ha_new();
    struct ha_time now = next_entry(f);
    ha_import_backup(f->ha, backup, hosts, now);
    json_decref(hosts);
}

static void a_confirmation_does_not_fit_a_loss_of_the_next_log(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    uint64_t index = f->now.index, old = lose(f, "hv1");
    lose_and_restore(f);
    f->now.index = index;
    f->now.at += MINUTE;
    uint64_t current = lose(f, "hv1");
    assert_err(prove(f, "hv1", old, HA_PROOF(OPERATOR)), &f->err, ERR_STALE, "has returned");
    assert_true(current <= (uint64_t)CANON_NUMBER_MAX);
    assert_ok(prove(f, "hv1", current, HA_PROOF(OPERATOR)), &f->err);
}

static void a_restarted_vm_does_not_count_on_its_booting_host(void **arg)
{
    struct fixture *f = *arg;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    struct view *view = view_new();
    view_member(view, "hv1", &(struct view_member){0});
    struct view_host host = *view_find(view, "hv1");
    host.summary = &summary;
    host.n_vms = 1;
    const struct node_conf conf = {.host = "hv2"};
    assert_int_equal(remembered_count(f->ha, &host, &conf), -1);
    fence(f, "hv1");
    restart_on(f, "hv2");
    assert_int_equal(remembered_count(f->ha, &host, &conf), 0);
    CODEC_SET(&summary, vms, 1);
    assert_int_equal(remembered_count(f->ha, &host, &conf), -1);
    view_free(view);
}

static void report_nothing(struct fixture *f, const char *host)
{
    assert_ok(state(f, host, &(Skein__HostStatement)SKEIN__HOST_STATEMENT__INIT), &f->err);
}

static void a_restored_vm_waits_for_every_host(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    fence(f, "hv1");
    report_nothing(f, "hv2");
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "skein ha confirm hv3");
    assert_err(claim(f, "hv2", HA_CLAIM(RESTART)), &f->err, ERR_CONFLICT, "running on hv3");
    assert_err(claim(f, "hv2", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "running on hv3");
    lose(f, "hv3");
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "running on hv3");
    assert_ok(prove(f, "hv3", ha_host(f->ha, "hv3")->loss, HA_PROOF(OPERATOR)), &f->err);
    restart_on(f, "hv2");
}

static void a_vm_that_has_moved_since_the_backup_is_not_started_again(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    fence(f, "hv1");
    report_nothing(f, "hv2");
    report(f, "hv3", HA_PRESENCE(RUNS));
    assert_string_equal(db1(f)->host, "hv3");
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as running");
}

static void a_restored_vm_stays_protected_until_every_host_has_reported(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    report(f, "hv1", HA_PRESENCE(ABSENT));
    report_nothing(f, "hv2");
    assert_true(db1(f)->protect);
    assert_err(claim(f, "hv2", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "may be running on hv3");
    report_nothing(f, "hv3");
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_null(db1(f));
}

/* After a restore, hv1 no longer has the VM, and hv3 is off without having reported. */
static void miss_vm(struct fixture *f)
{
    lose_and_restore(f);
    f->now.records_lost_protection = true;
    report_nothing(f, "hv2");
    fence(f, "hv3");
    report(f, "hv1", HA_PRESENCE(ABSENT));
}

static void a_missing_vm_is_kept_until_the_last_host_reports(void **arg)
{
    struct fixture *f = *arg;
    miss_vm(f);
    assert_true(ha_vm_is_missing(db1(f)));
    assert_string_equal(db1(f)->host, "hv3");
    assert_non_null(db1(f)->definition);
    assert_err(check_restart(f), &f->err, ERR_CONFLICT, "recorded as crashed");
    report(f, "hv3", HA_PRESENCE(ABSENT));
    assert_null(db1(f));
}

static void a_missing_vm_belongs_to_the_host_that_has_it(void **arg)
{
    struct fixture *f = *arg;
    miss_vm(f);
    report(f, "hv2", HA_PRESENCE(STOPPED));
    assert_string_equal(db1(f)->host, "hv2");
    assert_int_equal(db1(f)->state, HA_RECORD(STOPPED));
}

static void a_reported_vm_does_not_wait_for_unheard_hosts(void **arg)
{
    struct fixture *f = *arg;
    lose_and_restore(f);
    report(f, "hv1", HA_PRESENCE(RUNS));
    fence(f, "hv1");
    restart_on(f, "hv2");
}

/* Otherwise, hv1 would destroy the VM as a second copy. */
static void a_restore_forgets_former_hosts(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    restart_on(f, "hv2");
    assert_true(ha_is_superseded(db1(f), "hv1"));
    lose_and_restore(f);
    report(f, "hv1", HA_PRESENCE(RUNS));
    assert_false(ha_is_superseded(db1(f), "hv1"));
    assert_string_equal(db1(f)->host, "hv1");
}

static void a_parked_vm_starts_only_with_the_cluster(void **arg)
{
    struct fixture *f = *arg;
    report_vm(f, "hv1", DB2, HA_PRESENCE(STOPPED), true);
    struct ha_time now = next_entry(f);
    ha_stop_vms_with_cluster(f->ha, "ada", now);
    report(f, "hv1", HA_PRESENCE(STOPPED));
    f->boot++;
    assert_err(claim(f, "hv1", HA_CLAIM(START)), &f->err, ERR_CONFLICT, "skein cluster start");
    now = next_entry(f);
    ha_give_cluster_turn(f->ha, DB1, CLUSTER_TURN(START), "ada", now);
    ha_give_cluster_turn(f->ha, DB2, CLUSTER_TURN(START), "ada", now);
    restart_on(f, "hv2");
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(STOPPED));
}

static void a_restarting_vm_stops_with_the_cluster(void **arg)
{
    struct fixture *f = *arg;
    fence(f, "hv1");
    assert_ok(claim(f, "hv2", HA_CLAIM(RESTART)), &f->err);
    struct ha_time now = next_entry(f);
    ha_stop_vms_with_cluster(f->ha, "ada", now);
    assert_int_equal(db1(f)->parking, CLUSTER_TURN(WAIT));
}

static void a_vm_of_another_manager_is_not_parked(void **arg)
{
    struct fixture *f = *arg;
    f->obstacle = HA_OBSTACLE_MANAGED;
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    ha_stop_vms_with_cluster(f->ha, "ada", next_entry(f));
    assert_int_equal(db1(f)->parking, CLUSTER_TURN(WAIT));
    assert_int_equal(ha_vm(f->ha, DB2)->parking, CLUSTER_TURN(NONE));
}

static void a_crash_in_a_migration_is_recorded_without_restarts(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    f->now.with_disks = true;
    f->rules.crash_restarts = 0;
    assert_ok(claim(f, "hv2", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv1", HA_PRESENCE(CRASHED));
    report(f, "hv2", HA_PRESENCE(RUNS));
    assert_int_equal(db1(f)->state, HA_RECORD(RUNNING));

    assert_ok(claim(f, "hv1", HA_CLAIM(INCOMING)), &f->err);
    report(f, "hv2", HA_PRESENCE(CRASHED));
    report(f, "hv1", HA_PRESENCE(ABSENT));
    assert_int_equal(db1(f)->state, HA_RECORD(CRASHED));
}

static void an_unreachable_source_does_not_hide_a_crash(void **arg)
{
    struct fixture *f = *arg;
    use_rules(f);
    f->now.with_disks = f->now.records_lost_protection = true;
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    report_vm(f, "hv2", DB2, HA_PRESENCE(RUNS), false);
    report_vm(f, "hv2", DB2, HA_PRESENCE(CRASHED), false);
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(CRASHED));
    assert_false(ha_holder(ha_vm(f->ha, DB2), "hv1")->runs); /* hv1 is asked again */
    report_vm(f, "hv1", DB2, HA_PRESENCE(ABSENT), false);
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(CRASHED));
    assert_string_equal(ha_vm(f->ha, DB2)->host, "hv2");

    /* The crash of a source does not affect a VM that has arrived. */
    report_vm(f, "hv2", DB2, HA_PRESENCE(RUNS), false);
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    report_vm(f, "hv2", DB2, HA_PRESENCE(CRASHED), false);
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(RUNNING));
}

static void a_vm_that_does_not_start_with_the_cluster_is_down(void **arg)
{
    struct fixture *f = *arg;
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    struct ha_time now = next_entry(f);
    ha_stop_vms_with_cluster(f->ha, "ada", now);
    report_vm(f, "hv1", DB2, HA_PRESENCE(STOPPED), false);
    now = next_entry(f);
    ha_give_cluster_turn(f->ha, DB2, CLUSTER_TURN(START), "ada", now);
    records_0_7_note_failed_start(f->ha, DB2, now);
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(INTERRUPTED));
    report_vm(f, "hv1", DB2, HA_PRESENCE(RUNS), false);
    records_0_7_note_failed_start(f->ha, DB2, now);
    assert_int_equal(ha_vm(f->ha, DB2)->state, HA_RECORD(RUNNING));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(time_alone_removes_no_holder),
        TEST(a_lost_protection_is_recorded_until_it_returns),
        TEST(a_confirmation_does_not_fit_a_loss_of_the_next_log),
        TEST(a_restored_vm_waits_for_every_host),
        TEST(a_restarted_vm_does_not_count_on_its_booting_host),
        TEST(a_vm_that_has_moved_since_the_backup_is_not_started_again),
        TEST(a_missing_vm_is_kept_until_the_last_host_reports),
        TEST(a_missing_vm_belongs_to_the_host_that_has_it),
        TEST(a_reported_vm_does_not_wait_for_unheard_hosts),
        TEST(a_restored_vm_stays_protected_until_every_host_has_reported),
        TEST(a_restore_forgets_former_hosts),
        TEST(a_parked_vm_starts_only_with_the_cluster),
        TEST(a_vm_of_another_manager_is_not_parked),
        TEST(a_vm_that_failed_unprotected_stays_down),
        TEST(a_vm_that_failed_protected_regains_its_protection),
        TEST(one_host_gets_the_restart),
        TEST(a_proof_names_one_loss),
        TEST(a_statement_from_before_the_proof_is_void),
        TEST(a_shutdown_differs_from_a_reboot),
        TEST(a_granted_start_counts_before_it_is_reported),
        TEST(a_reinstalled_host_does_not_delete_its_vms),
        TEST(a_returning_host_cannot_start_its_old_definition),
        TEST(the_destination_dies_before_it_reports),
        TEST(the_source_survives_a_migration),
        TEST(a_stop_on_the_source_outlasts_the_loss_of_the_destination),
        TEST(a_deletion_on_the_source_outlasts_the_loss_of_the_destination),
        TEST(the_report_of_a_stop_can_follow_the_proof),
        TEST(a_vm_that_runs_in_spite_of_a_stop_is_restarted),
        TEST(a_stopped_vm_cannot_arrive),
        TEST(a_shutdown_before_a_migration_keeps_the_protection),
        TEST(a_shutdown_after_a_migration_keeps_the_protection),
        TEST(a_vm_that_may_kill_hosts_waits),
        TEST(the_command_to_restart_a_vm_quotes_its_name),
        TEST(a_failure_of_several_hosts_does_not_count),
        TEST(a_later_failure_of_another_host_excuses_nothing),
        TEST(no_failure_before_the_return_of_the_quorum_counts),
        TEST(a_crashed_vm_restarts_up_to_a_limit),
        TEST(a_crash_stays_a_crash_with_older_voters_or_by_setting),
        TEST(a_report_from_before_the_death_of_the_destination_is_void),
        TEST(a_crash_of_the_source_of_a_migration_is_restarted),
        TEST(a_crash_in_a_migration_is_restarted_beyond_the_limit),
        TEST(a_late_report_of_the_source_does_not_hide_a_crash),
        TEST(a_restarting_vm_stops_with_the_cluster),
        TEST(a_failed_restart_in_place_leaves_no_second_definition),
        TEST(only_a_panic_is_restarted_and_only_by_setting),
        TEST(a_selected_vm_runs_once_even_without_protection),
        TEST(a_disk_has_one_writer),
        TEST(a_path_in_another_site_is_another_disk),
        TEST(a_vm_whose_disk_was_taken_over_does_not_restart),
        TEST(an_unselected_vm_holds_its_disk_while_its_host_is_up),
        TEST(only_deleted_vms_with_something_to_lose_are_remembered),
        TEST(commands_need_their_role),
        TEST(unprotected_vms_leave_space_for_protected_ones),
        TEST(a_dictionary_is_stored_once_while_it_is_used),
        TEST(only_unused_records_are_packed),
        cmocka_unit_test(tags_select_vms),
        TEST(a_crash_in_a_migration_is_recorded_without_restarts),
        TEST(an_unreachable_source_does_not_hide_a_crash),
        TEST(a_vm_that_does_not_start_with_the_cluster_is_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
