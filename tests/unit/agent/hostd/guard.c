/* Which jobs skein-hostd runs for an agent that it does not trust. Each job passes the wire. */
#include "tests/lib/test.h"

#include <sys/socket.h>

#include "agent/core/ha/signed.h"
#include "tests/unit/agent/hostd/guard_fixture.h"

#define VM1 "00000000-0000-4000-8000-000000000001"
#define HOUR (60 * MINUTE)
#define COPY "vm1-vda-0123456789ab"

#define ACTION(type, more)                                                                         \
    "{\"id\":\"s1-1\",\"type\":\"" type "\",\"vm\":\"vm1\",\"uuid\":\"" VM1 "\"," more "}"
#define LEAVES                                                                                     \
    ACTION("migrate",                                                                              \
           "\"from\":\"hv1\",\"to\":\"hv2\",\"parameters\":{\"tls\":true,\"mode\":\"precopy\"}")
#define ARRIVES                                                                                    \
    ACTION("migrate",                                                                              \
           "\"from\":\"hv2\",\"to\":\"hv1\",\"parameters\":{\"tls\":true,\"mode\":\"precopy\"}")
#define STOPS ACTION("shutdown", "\"from\":\"hv1\",\"to\":\"hv1\"")
#define RESTARTS ACTION("start", "\"to\":\"hv1\",\"definition_digest\":\"00\"")
#define COPIES                                                                                     \
    ACTION("copy-storage",                                                                         \
           "\"from\":\"hv1\",\"to\":\"hv1\",\"parameters\":{\"mode\":\"storage\",\"tls\":true,"    \
           "\"disks\":[\"vda\"],\"pool\":\"fast\"}")
#define CONSENT "{\"type\":\"ha-enable\",\"until_revoked\":true}"
#define ORDER ORDER_OF("p")
#define ORDER_OF(policy)                                                                           \
    "{\"type\":\"order\",\"name\":\"night\",\"policy\":\"" policy "\",\"moves_per_hour\":3,"       \
    "\"until_revoked\":true,\"policy_digest\":\"" TEST_POLICY_DIGEST "\"}"

static msec wall, signed_at;
static const char *policy;
static struct err err;

static int set_up(void **state _unused_)
{
    host_init();
    wall = NOW;
    signed_at = NOW;
    policy = "p";
    return 0;
}

static int tear_down(void **state _unused_)
{
    host_done();
    return 0;
}

static ProtobufCBinaryData signed_by_admin(json_t *command)
{
    _cleanup_(freep) char *made =
        test_envelope("ada", TRUST_ADMIN | TRUST_APPROVER, 1, NOW + HOUR, command);
    _cleanup_json_ json_t *envelope = json_loads(made, 0, NULL);
    char *text;
    json_object_set_new(envelope, "issued_at", json_integer(signed_at / 1000));
    assert_ok(canon_dump(envelope, &text, NULL, &err), &err);
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

/* A plan of the policy with this action, and a new permit. approval: NULL for none, "approve", or
 * the JSON of a standing order. */
static Skein__StartAction *plan(const char *class, const char *action, const char *approval)
{
    static unsigned permits;
    Skein__StartAction *a = codec_new_message(&skein__start_action__descriptor);
    _cleanup_json_ json_t *doc =
        json_pack("{s:{s:s, s:s}, s:s, s:s, s:s, s:i, s:[{s:[o]}]}", "policy", "name", policy,
                  "digest", TEST_POLICY_DIGEST, "class", class, "reason", "test", "snapshot_digest",
                  TEST_POLICY_DIGEST, "seed", 1, "steps", "actions", json_loads(action, 0, NULL));
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    if (policy[0] == '\0')
        json_object_set_new(doc, "policy", json_object());
    a->has_body = 1;
    assert_ok(canon_dump(doc, (char **)&a->body.data, &a->body.len, &err), &err);
    assert_ok(plan_body_parse(a->body.data, a->body.len, &body, &err), &err);
    a->approvals = xcalloc(1, sizeof *a->approvals);
    if (approval != NULL)
        a->approvals[a->n_approvals++] = signed_by_admin(
            approval[0] == '{' ? json_loads(approval, 0, NULL) : test_vote(approval, body->digest));
    Skein__Permit *p = a->permit = codec_new_message(&skein__permit__descriptor);
    p->id = xasprintf("%032x", ++permits);
    p->plan = xstrdup(body->id);
    p->digest = xstrdup(body->digest);
    p->action = xstrdup(body->moves->id);
    p->source = xstrdup(body->moves->from);
    p->destination = xstrdup(body->moves->to);
    CODEC_SET(p, issued_at_ms, NOW);
    CODEC_SET(p, expires_at_ms, NOW + 5000);
    return a;
}

static Skein__StartAction *approved(const char *action)
{
    return plan("balance", action, "approve");
}

/* Takes what the job owns. command is JSON, or NULL. */
static int run(struct hv_job job, const char *command)
{
    _cleanup_(hostd_request_freep) Skein__Hostd__Request *sent = NULL, *received = NULL;
    _cleanup_(hv_result_done) struct hv_result result = {0};
    int pair[2];
    snprintf(job.move.uuid, sizeof job.move.uuid, VM1);
    if (command != NULL) {
        ProtobufCBinaryData envelope = signed_by_admin(json_loads(command, 0, NULL));
        hv_job_attach_signed_command(&job, &envelope, NOW);
        free(envelope.data);
    }
    sent = hostd_encode_job(&job);
    hv_job_done(&job);
    if (sent == NULL)
        return err_set(&err, ERR_INVALID, "no operation");
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_true(hostd_send(pair[0], &sent->base, -1));
    assert_ok(hostd_receive_request(pair[1], &received, &err), &err);
    close(pair[0]);
    close(pair[1]);
    guard_authorize_and_run_job(&host.guard, received, wall, &result);
    err = result.err;
    return -(int)err.code;
}

#define RUN(...) run((struct hv_job){__VA_ARGS__}, NULL)
#define RUN_SIGNED(command, ...) run((struct hv_job){__VA_ARGS__}, command)
#define refused(call, code, part)                                                                  \
    do {                                                                                           \
        unsigned before = host.changes;                                                            \
        assert_err(call, &err, code, part);                                                        \
        assert_int_equal(host.changes, before);                                                    \
    } while (0)

static struct fence_call *fence(enum fence_op op)
{
    return xmemdup(&(struct fence_call){.op = op, .device = "1"}, sizeof(struct fence_call));
}

/* A new kind of job must be listed here before it can run without a signature. */
static void only_these_jobs_need_no_signature(void **state _unused_)
{
    static const enum hv_kind free_kinds[] = {
        HV_OBSERVE,  HV_LOOK,     HV_LOOK_REMOTE, HV_PRECHECK,   HV_EXAMINE, HV_BASELINE,
        HV_PROGRESS, HV_DESCRIBE, HV_DISK_LOOK,   HV_DEFINITION, HV_CLOSE,   HV_PROVE};

    for (enum hv_kind kind = 0; kind < HV_KINDS; kind++) {
        bool runs = RUN(.kind = kind, .fence = fence(FENCE_OP_OFF), .move.to = "hv2",
                        .move.forget = HV_FORGET_COPY) == 0;
        if (runs != ARRAY_CONTAINS(free_kinds, ARRAY_SIZE(free_kinds), kind))
            fail_msg("job %d: %s", (int)kind, runs ? "it runs" : err.msg);
    }
}

static void a_migration_gets_its_parameters_from_the_plan(void **state _unused_)
{
    refused(RUN(.kind = HV_MIGRATE, .action = plan("balance", LEAVES, NULL)), ERR_DENIED, "0 of 1");
    refused(RUN(.kind = HV_MIGRATE, .action = approved(ARRIVES)), ERR_DENIED, "does not include");
    refused(RUN(.kind = HV_SUSPEND, .action = approved(LEAVES)), ERR_DENIED, "does not include");
    assert_ok(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES), .move.to = "elsewhere",
                  .move.how.plain = true, .move.how.rdma = true,
                  .move.map.directories = "/pool=/etc"),
              &err);
    assert_string_equal(host.move.to, "hv2");
    assert_false(host.move.how.plain);
    assert_false(host.move.how.rdma);
    assert_string_equal(host.move.map.directories, "");
}

static void an_action_succeeds_once(void **state _unused_)
{
    host.fails_with = ERR_UNAVAILABLE;
    for (int i = 0; i < 2 * LEDGER_ATTEMPTS; i++)
        assert_err(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), &err, ERR_UNAVAILABLE,
                   "fails");
    host.fails_with = ERR_OK;
    assert_ok(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), &err);
    refused(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), ERR_DENIED, "already been used");
}

/* The VM has left although the job failed, and now comes back. */
static void the_next_action_ends_the_previous_one(void **state _unused_)
{
    host.fails_with = ERR_UNAVAILABLE;
    RUN(.kind = HV_MIGRATE, .action = approved(LEAVES));
    host.fails_with = ERR_OK;
    assert_ok(RUN(.kind = HV_ADMIT, .action = approved(ARRIVES)), &err);
    refused(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), ERR_DENIED, "already been used");
}

static void interrupted_attempts_are_limited(void **state _unused_)
{
    char name[LEDGER_NAME_SIZE];
    ledger_make_entry_name("digest", "s1-1", false, name);
    for (int i = 0; i < LEDGER_ATTEMPTS; i++)
        assert_ok(ledger_begin_attempt(host.ledger, name, &err), &err);
    assert_err(ledger_begin_attempt(host.ledger, name, &err), &err, ERR_DENIED,
               "already been used");
}

static void an_action_is_finished_after_its_approval_has_expired(void **state _unused_)
{
    host.fails_with = ERR_UNAVAILABLE;
    RUN(.kind = HV_MIGRATE, .action = approved(LEAVES));
    host.fails_with = ERR_OK;
    wall = NOW + 2 * HOUR;
    refused(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), ERR_DENIED, "expired");
    refused(RUN(.kind = HV_MIGRATE, .move.recover = true), ERR_DENIED, "post-copy");
    assert_ok(RUN(.kind = HV_ABORT), &err);
    refused(RUN(.kind = HV_TIDY), ERR_CONFLICT, "not defined on hv2");
    host.there = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_STOPPED};
    refused(RUN(.kind = HV_DISCARD), ERR_CONFLICT, "not running on hv2");
    assert_ok(RUN(.kind = HV_TIDY), &err);
}

static void a_disk_move_deletes_only_its_own_files(void **state _unused_)
{
    refused(RUN(.kind = HV_DISK_COPY, .action = approved(COPIES), .move.copy = "database"),
            ERR_DENIED, "not the name of a disk copy");
    assert_ok(RUN(.kind = HV_DISK_COPY, .action = approved(COPIES), .move.copy = COPY), &err);
    assert_ok(RUN(.kind = HV_DISK_PIVOT), &err);
    refused(RUN(.kind = HV_DISK_TIDY, .move.left = "/pool/other"), ERR_DENIED, "not the disk");
    assert_ok(RUN(.kind = HV_DISK_TIDY, .move.left = OLD_DISK, .move.copy = "database"), &err);
    assert_string_equal(host.move.copy, COPY);
    assert_string_equal(host.move.left, OLD_DISK);
    assert_ok(RUN(.kind = HV_DISK_TIDY), &err);
    assert_string_equal(host.move.left, "");
    refused(RUN(.kind = HV_DISK_COPY, .action = approved(COPIES), .move.copy = COPY), ERR_DENIED,
            "already been used");
}

static void a_standing_order_stops_no_vm_and_stays_revoked(void **state _unused_)
{
    char digest[HASH_HEX_SIZE];
    refused(RUN(.kind = HV_SHUTDOWN, .action = plan("balance", STOPS, ORDER)), ERR_DENIED,
            "does not approve stopping");
    assert_ok(RUN(.kind = HV_ADMIT, .action = plan("balance", ARRIVES, ORDER)), &err);
    Skein__StartAction *action = plan("balance", LEAVES, ORDER);
    hash_sha256_hex(action->approvals->data, action->approvals->len, digest);
    settings_revoke(host.settings, digest, NOW);
    refused(RUN(.kind = HV_MIGRATE, .action = action), ERR_DENIED, "0 of 1");
}

static void only_a_recent_shutdown_is_repeated(void **state _unused_)
{
    refused(RUN(.kind = HV_SHUTDOWN), ERR_DENIED, "no approved plan");
    assert_ok(RUN(.kind = HV_SHUTDOWN, .action = plan("drain", STOPS, ORDER)), &err);
    wall += HOUR / 6;
    assert_ok(RUN(.kind = HV_SHUTDOWN), &err);
    wall += HOUR / 6;
    refused(RUN(.kind = HV_SHUTDOWN), ERR_EXPIRED, "is over");
    assert_ok(RUN(.kind = HV_ADMIT, .action = plan("balance", ARRIVES, ORDER)), &err);
    refused(RUN(.kind = HV_SHUTDOWN), ERR_DENIED, "does not include this job");
}

static void a_shipped_policy_cannot_pose_as_a_drain(void **state _unused_)
{
    assert_ok(RUN(.kind = HV_SHUTDOWN, .action = plan("drain", STOPS, ORDER)), &err);
    policy = "maintenance_drain";
    assert_ok(
        RUN(.kind = HV_SHUTDOWN, .action = plan("drain", STOPS, ORDER_OF("maintenance_drain"))),
        &err);
    policy = "balance";
    refused(RUN(.kind = HV_SHUTDOWN, .action = plan("drain", STOPS, ORDER_OF("balance"))),
            ERR_DENIED, "does not approve stopping");
}

/* Each class gives another plan. */
static void a_standing_order_keeps_its_hourly_limit(void **state _unused_)
{
#define MIGRATE(class) RUN(.kind = HV_MIGRATE, .action = plan(class, LEAVES, ORDER))
    assert_ok(MIGRATE("optimise"), &err);
    assert_ok(MIGRATE("thermal"), &err);
    host.fails_with = ERR_UNAVAILABLE;
    assert_err(MIGRATE("safety"), &err, ERR_UNAVAILABLE, "fails");
    host.fails_with = ERR_OK;
    wall = NOW + 50 * MINUTE;
    refused(MIGRATE("drain"), ERR_LIMIT, "standing order night: the signed limit of 3 per hour");
    assert_ok(MIGRATE("safety"), &err);
    wall = NOW + 59 * MINUTE;
    assert_ok(MIGRATE("drain"), &err);
}

static Skein__StartAction *restart(void)
{
    Skein__StartAction *a = plan("recovery", RESTARTS, NULL);
    Skein__VmDefinition d = SKEIN__VM_DEFINITION__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.uuid = (char *)VM1;
    d.vm = &vm;
    CODEC_SET(&d, xml, (ProtobufCBinaryData){strlen("<signed/>"), (uint8_t *)"<signed/>"});
    assert_ok(host_signed_make(&host_trust, "hv2", &d.base, NOW, &a->definition, &err), &err);
    return a;
}

static void a_restart_without_a_seal_is_not_privileged(void **state _unused_)
{
    refused(RUN(.kind = HV_START, .action = restart()), ERR_DENIED, "disabled");
    host.here.persistent = true;
    assert_ok(RUN_SIGNED(CONSENT, .kind = HV_START, .action = restart(),
                         .definition = xstrdup("<other/>"), .move.privileged = true),
              &err);
    assert_string_equal(host.definition, "<signed/>");
    assert_false(host.move.privileged);
    refused(RUN(.kind = HV_TIDY), ERR_DENIED, "was defined before");
}

static void a_restart_keeps_the_definition_of_a_local_vm(void **state _unused_)
{
    host.here = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_RUNNING};
    refused(RUN_SIGNED(CONSENT, .kind = HV_START, .action = restart(), .definition = xstrdup("")),
            ERR_EXISTS, "already active");
    host.here.state = SKEIN__VM_STATE__VM_STOPPED;
    assert_ok(RUN_SIGNED(CONSENT, .kind = HV_START, .action = restart()), &err);
    assert_string_equal(host.definition, "");
}

static int note_consent(void)
{
    Skein__Vote vote = SKEIN__VOTE__INIT;
    CODEC_SET(&vote, envelope, signed_by_admin(json_loads(CONSENT, 0, NULL)));
    int rc = guard_record_ha_enable_command(&host.guard, &vote, wall, &err);
    free(vote.envelope.data);
    return rc;
}

static void a_consent_ends_when_it_is_disabled_or_replaced(void **state _unused_)
{
#define RESTART_SIGNED_AT(time)                                                                    \
    (signed_at = (time), RUN_SIGNED(CONSENT, .kind = HV_START, .action = restart()))
    assert_ok(guard_record_ha_enable_command(&host.guard, NULL, wall, &err), &err);
    assert_ok(RESTART_SIGNED_AT(NOW - 2 * MINUTE), &err);
    signed_at = NOW - MINUTE;
    assert_ok(note_consent(), &err);
    refused(RESTART_SIGNED_AT(NOW - 2 * MINUTE), ERR_STALE, "disabled or enabled again");
    assert_err(note_consent(), &err, ERR_STALE, "disabled or enabled again");
    assert_ok(RESTART_SIGNED_AT(NOW - MINUTE), &err);
    assert_ok(guard_record_ha_enable_command(&host.guard, NULL, wall, &err), &err);
    refused(RESTART_SIGNED_AT(NOW - MINUTE), ERR_STALE, "disabled or enabled again");
    assert_err(note_consent(), &err, ERR_STALE, "disabled or enabled again");
    assert_ok(RESTART_SIGNED_AT(NOW), &err);
}

static void a_copy_is_destroyed_only_if_the_vm_runs_elsewhere(void **state _unused_)
{
    const struct hv_job job = {.kind = HV_FORGET, .move = {.to = "hv2", .forget = HV_FORGET_COPY}};
    refused(run(job, CONSENT), ERR_CONFLICT, "not running on hv2");
    host.there = (struct hv_seen){
        .present = true, .state = SKEIN__VM_STATE__VM_RUNNING, .reason = HV_REASON_POSTCOPY};
    refused(run(job, CONSENT), ERR_CONFLICT, "not running on hv2");
    host.there.reason[0] = '\0';
    assert_ok(run(job, CONSENT), &err);
}

static void a_host_is_powered_off_for_a_drill_or_by_a_fencer(void **state _unused_)
{
    static const char drill[] = "{\"type\":\"ha-drill\",\"host\":\"hv2\"}";
    static const char others[] =
        "{\"type\":\"ha-enable\",\"until_revoked\":true,\"fencers\":[\"hv3\"]}";
    static const char never[] =
        "{\"type\":\"ha-enable\",\"until_revoked\":true,\"fences_per_hour\":0}";
#define OFF(name) .kind = HV_FENCE, .fence = fence(FENCE_OP_OFF), .move.to = name
    refused(RUN_SIGNED(drill, OFF("hv3")), ERR_DENIED, "is for host hv2");
    assert_ok(RUN_SIGNED(drill, OFF("hv2")), &err);
    refused(RUN_SIGNED(drill, OFF("hv2")), ERR_DENIED, "already been used");
    refused(RUN_SIGNED(others, OFF("hv2")), ERR_DENIED, "not one of the fencers");
    assert_ok(RUN_SIGNED(CONSENT, OFF("hv2")), &err);
    refused(RUN_SIGNED(CONSENT, OFF("hv3")), ERR_LIMIT, "limit of 1 per hour");
    assert_ok(RUN_SIGNED(CONSENT, OFF("hv2")), &err);
    wall = NOW + 59 * MINUTE;
    assert_ok(RUN_SIGNED(CONSENT, OFF("hv3")), &err);
    refused(RUN_SIGNED(never, OFF("hv3")), ERR_LIMIT, "limit of 0 per hour");
}

static void commands_allow_only_what_they_name(void **state _unused_)
{
    static const char start[] = "{\"type\":\"cluster-start\"}";
    static const char shutdown[] = "{\"type\":\"cluster-shutdown\",\"timeout_seconds\":60}";
    static const char release[] = "{\"type\":\"leftover-release\",\"host\":\"hv1\",\"path\":\"/a\","
                                  "\"uuid\":\"" VM1 "\",\"since_ms\":7,\"runs_on\":\"hv1\"}";
    refused(RUN_SIGNED(start, .kind = HV_SHUTDOWN), ERR_DENIED, "something else");
    refused(RUN_SIGNED(shutdown, .kind = HV_STANDBY, .power_off = true), ERR_DENIED, "else");
    assert_ok(RUN_SIGNED(shutdown, .kind = HV_SHUTDOWN), &err);
    refused(RUN_SIGNED(release, .kind = HV_DISK_TIDY, .move.released = 7, .move.left = "/b"),
            ERR_DENIED, "another file");
    refused(RUN_SIGNED(release, .kind = HV_DISK_TIDY, .move.released = 7, .move.left = "/a",
                       .move.released_by = "bert"),
            ERR_DENIED, "another user");
    assert_ok(RUN_SIGNED(release, .kind = HV_DISK_TIDY, .move.released = 7, .move.left = "/a",
                         .move.released_by = "ada"),
              &err);
    wall = NOW + 2 * HOUR;
    refused(RUN_SIGNED(shutdown, .kind = HV_SHUTDOWN), ERR_EXPIRED, "expired");
    refused(RUN_SIGNED(start, .kind = HV_START, .definition = xstrdup("<x/>")), ERR_DENIED, "plan");
    assert_ok(RUN_SIGNED(start, .kind = HV_START), &err);
    refused(RUN_SIGNED(start, .kind = HV_START), ERR_DENIED, "already been used");
    ledger_record_deferred_start(host.ledger, VM1);
    assert_ok(RUN(.kind = HV_START), &err);
    refused(RUN(.kind = HV_START), ERR_DENIED, "nor a signed command");
}

static void observe_vm1(Skein__VmState state)
{
    Skein__VmDetail vm = {.uuid = (char *)VM1, .has_state = true, .state = state};
    const Skein__HostDetail seen = {.vms = (Skein__VmDetail *[]){&vm}, .n_vms = 1};
    ledger_note_running_vms(host.ledger, &seen, host.guard.boot);
}

static int start_without_approval(void)
{
    policy = "";
    return RUN(.kind = HV_START, .action = plan("start", ACTION("start", "\"to\":\"hv1\""), NULL));
}

static void only_a_vm_that_a_reboot_has_stopped_starts_without_approval(void **state _unused_)
{
    observe_vm1(SKEIN__VM_STATE__VM_RUNNING);
    refused(start_without_approval(), ERR_DENIED, "needs an approval");
    observe_vm1(SKEIN__VM_STATE__VM_STOPPED);
    host.guard.boot++;
    refused(start_without_approval(), ERR_DENIED, "needs an approval");
    observe_vm1(SKEIN__VM_STATE__VM_RUNNING);
    host.guard.boot++;
    observe_vm1(SKEIN__VM_STATE__VM_STOPPED);
    assert_ok(start_without_approval(), &err);
}

static void a_crashed_vm_starts_without_approval(void **state _unused_)
{
    Skein__VmDetail vm = {.uuid = (char *)VM1,
                          .has_state = true,
                          .state = SKEIN__VM_STATE__VM_STOPPED,
                          .crashed = true};
    const Skein__HostDetail seen = {.vms = (Skein__VmDetail *[]){&vm}, .n_vms = 1};
    observe_vm1(SKEIN__VM_STATE__VM_RUNNING);
    ledger_note_running_vms(host.ledger, &seen, host.guard.boot);
    assert_ok(start_without_approval(), &err);
}

static int return_without_approval(enum hv_kind kind, const char *action)
{
    policy = "";
    return RUN(.kind = kind, .action = plan("safety", action, NULL));
}

static void a_return_undoes_only_an_approved_migration(void **state _unused_)
{
    refused(return_without_approval(HV_ADMIT, ARRIVES), ERR_DENIED, "needs an approval");
    policy = "p";
    assert_ok(RUN(.kind = HV_ADMIT, .action = approved(ARRIVES)), &err);
    refused(return_without_approval(HV_ADMIT, ARRIVES), ERR_DENIED, "needs an approval");
    refused(
        return_without_approval(HV_MIGRATE, ACTION("migrate", "\"from\":\"hv1\",\"to\":\"hv3\"")),
        ERR_DENIED, "needs an approval");
    host.fails_with = ERR_UNAVAILABLE;
    assert_err(return_without_approval(HV_MIGRATE, LEAVES), &err, ERR_UNAVAILABLE, "fails");
    host.fails_with = ERR_OK;
    assert_ok(return_without_approval(HV_MIGRATE, LEAVES), &err);
    refused(return_without_approval(HV_ADMIT, ARRIVES), ERR_DENIED, "needs an approval");
}

static void a_late_copy_is_stopped_only_if_another_host_has_the_vm(void **state _unused_)
{
#define LATE_COPY .kind = HV_FORGET, .move.to = "hv2", .move.forget = HV_FORGET_LATE_COPY
    host.there = (struct hv_seen){.present = false};
    refused(RUN(LATE_COPY), ERR_CONFLICT, "not defined on hv2");
    host.there = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_STOPPED};
    assert_ok(RUN(LATE_COPY), &err);
}

static void malformed_jobs_are_refused(void **state _unused_)
{
    refused(RUN(.kind = HV_KINDS), ERR_INVALID, "no operation");
    refused(RUN(.kind = HV_FENCE), ERR_INVALID, "no operation");
    refused(RUN(.kind = HV_PRECHECK, .move.how.mode = MIGRATE_MODE_COUNT), ERR_INVALID,
            "malformed");
}

#define LEAVES_WITH(parameters)                                                                    \
    ACTION("migrate", "\"from\":\"hv1\",\"to\":\"hv2\",\"parameters\":{" parameters "}")
#define PLAIN LEAVES_WITH("\"tls\":false,\"mode\":\"precopy\"")
#define EXCEPTION(uuid, without)                                                                   \
    "{\"type\":\"except\",\"uuid\":\"" uuid "\",\"without\":[\"" without                           \
    "\"],\"seconds\":600,\"reason\":\"test\"}"

static void plain_text_needs_an_exception_for_the_vm(void **state _unused_)
{
    const char *const useless[] = {NULL, CONSENT, EXCEPTION(VM1, "disk-lock"),
                                   EXCEPTION("00000000-0000-4000-8000-000000000002", "tls")};
    for (size_t i = 0; i < ARRAY_SIZE(useless); i++)
        refused(RUN_SIGNED(useless[i], .kind = HV_MIGRATE, .action = plan("balance", PLAIN, ORDER)),
                ERR_DENIED, "over TLS");
    refused(RUN(.kind = HV_TUNE, .action = approved(PLAIN)), ERR_DENIED, "over TLS");
    wall = NOW + 10 * MINUTE;
    refused(RUN_SIGNED(EXCEPTION(VM1, "tls"), .kind = HV_MIGRATE, .action = approved(PLAIN)),
            ERR_DENIED, "over TLS");
    wall--;
    assert_ok(RUN_SIGNED(EXCEPTION(VM1, "tls"), .kind = HV_MIGRATE, .action = approved(PLAIN)),
              &err);
    assert_true(host.move.how.plain);
}

/* The hypervisor fails, so that the approval stays unused. */
static bool may_send(const char *action, const char *address, const char *seal)
{
    struct hv_job job = {
        .kind = HV_MIGRATE, .action = approved(action), .address_seal = copy_or_null(seal)};
    snprintf(job.move.migration_address, sizeof job.move.migration_address, "%s", address);
    host.fails_with = ERR_UNAVAILABLE;
    if (run(job, EXCEPTION(VM1, "tls")) == -ERR_UNAVAILABLE)
        return strcmp(host.move.migration_address, address) == 0;
    assert_non_null(strstr(err.msg, "migration address"));
    return false;
}

static void plain_text_goes_only_to_a_proven_address(void **state _unused_)
{
    assert_false(may_send(PLAIN, "192.0.2.2", NULL));
    assert_false(may_send(PLAIN, "192.0.2.2", "forged"));
    assert_true(may_send(PLAIN, "", NULL));
    assert_true(may_send(PLAIN, RESOLVED_ADDRESS, NULL));
    assert_true(may_send(PLAIN, "192.0.2.2", "sealed 192.0.2.2"));
    assert_false(may_send(PLAIN, "192.0.2.9", "sealed 192.0.2.2"));
}

static void a_host_that_has_sealed_its_address_is_held_to_it(void **state _unused_)
{
    assert_true(may_send(LEAVES, "192.0.2.9", NULL));
    assert_true(may_send(LEAVES, "192.0.2.2", "sealed 192.0.2.2"));
    assert_false(may_send(LEAVES, "192.0.2.9", NULL));
    assert_true(may_send(LEAVES, "192.0.2.2", NULL));
    assert_true(may_send(LEAVES, "", "sealed "));
    assert_false(may_send(LEAVES, "192.0.2.2", NULL));
}

static void the_agent_tunes_a_migration_within_its_plan(void **state _unused_)
{
    static const char action[] = LEAVES_WITH(
        "\"tls\":true,\"mode\":\"postcopy\",\"bandwidth_mib_s\":50,\"downtime_ms\":300");
    const struct hv_move *m = &host.move;
    host.here.persistent = true;
    assert_ok(RUN(.kind = HV_MIGRATE, .action = approved(action),
                  .address_seal = xstrdup("sealed 192.0.2.2"),
                  .move = {.migration_address = "192.0.2.2",
                           .migration_ports = "1-2",
                           .handover = true,
                           .synchronous_writes = true,
                           .first_downtime_ms = 100,
                           .timeout_ms = 7}),
              &err);
    assert_true(m->persistent && m->handover && m->synchronous_writes && !m->recover);
    assert_true(m->bandwidth_mib_s == 50 && m->first_downtime_ms == 100 && m->timeout_ms == 7);
    assert_ok(RUN(.kind = HV_TUNE, .move = {.bandwidth_mib_s = 20, .first_downtime_ms = 900}),
              &err);
    assert_true(m->bandwidth_mib_s == 20 && m->first_downtime_ms == 300);
    assert_ok(RUN(.kind = HV_MIGRATE, .move = {.recover = true, .migration_address = "192.0.2.9"}),
              &err);
    assert_true(m->recover && m->persistent);
    assert_string_equal(m->migration_address, "192.0.2.2");
    assert_string_equal(m->migration_ports, "1-2");
    assert_ok(RUN(.kind = HV_TRANSFER, .move.arrived = true), &err);
    assert_true(m->arrived);
    assert_ok(
        RUN(.kind = HV_HANDOVER, .move = {.arrived = true, .discards = true, .persistent = true}),
        &err);
    assert_true(!m->arrived && m->discards && m->persistent);
    assert_ok(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES), .move.how.parallel = 2), &err);
    assert_int_equal(m->how.parallel, 2);
}

static void the_firewall_opens_only_for_an_arriving_vm(void **state _unused_)
{
    const struct hv_job job = {
        .kind = HV_OPEN, .move = {.sources = "192.0.2.2 198.51.100.2", .timeout_ms = UINT32_MAX}};
    refused(run(job, NULL), ERR_DENIED, "no approved plan");
    assert_ok(RUN(.kind = HV_MIGRATE, .action = approved(LEAVES)), &err);
    refused(run(job, NULL), ERR_DENIED, "does not include");
    assert_ok(RUN(.kind = HV_ADMIT, .action = approved(ARRIVES),
                  .vm = codec_new_message(&skein__vm_detail__descriptor)),
              &err);
    assert_true(host.has_vm && !host.move.starts);
    assert_string_equal(host.move.to, "hv1");
    refused(RUN(.kind = HV_OPEN, .move.sources = "::1 ::2 ::3"), ERR_DENIED, "two addresses");
    assert_ok(run(job, NULL), &err);
    assert_string_equal(host.move.sources, job.move.sources);
    assert_int_equal(host.move.timeout_ms, 5 * MINUTE);
    wall = NOW + HOUR;
    refused(run(job, NULL), ERR_CONFLICT, "no longer arriving");
    host.here = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_INCOMING};
    assert_ok(run(job, NULL), &err);
}

static void only_an_admin_removes_the_start_gate(void **state _unused_)
{
    static const char disable[] = "{\"type\":\"ha-disable\"}";
    Skein__Hostd__StoreGate without_list = SKEIN__HOSTD__STORE_GATE__INIT;
    Skein__Hostd__Request request = hostd_request_wrap(&without_list.base);
    struct hv_result result;
    guard_authorize_and_run_job(&host.guard, &request, wall, &result);
    assert_int_equal(result.err.code, ERR_INVALID);
    assert_ok(RUN(.kind = HV_GATE, .definition = xstrdup(VM1 "\n")), &err);
    assert_ok(note_consent(), &err);
    refused(RUN_SIGNED(CONSENT, .kind = HV_GATE), ERR_DENIED, "ha disable");
    assert_ok(guard_record_ha_enable_command(&host.guard, NULL, wall, &err), &err);
    refused(RUN(.kind = HV_GATE), ERR_DENIED, "ha disable");
    signed_at = NOW - MINUTE;
    refused(RUN_SIGNED(disable, .kind = HV_GATE), ERR_DENIED, "ha disable");
    signed_at = NOW;
    wall = NOW + 48 * HOUR; /* the host was down */
    assert_ok(RUN_SIGNED(disable, .kind = HV_GATE), &err);
    host.guard.state_dir = "/nonexistent";
    assert_ok(RUN(.kind = HV_GATE), &err);
}

static void only_a_wake_up_needs_no_approval(void **state _unused_)
{
#define POWER(type, name) "{\"id\":\"s1-1\",\"type\":\"" type "\",\"host\":\"" name "\"}"
    static const char off[] =
        "{\"type\":\"cluster-shutdown\",\"timeout_seconds\":60,\"power_off\":true}";
    refused(RUN(.kind = HV_STANDBY, .action = plan("balance", POWER("standby", "hv1"), NULL)),
            ERR_DENIED, "0 of 1");
    assert_ok(RUN(.kind = HV_STANDBY, .action = approved(POWER("standby", "hv1"))), &err);
    assert_false(host.power_off);
    assert_ok(RUN_SIGNED(off, .kind = HV_STANDBY, .power_off = true), &err);
    assert_true(host.power_off);
    policy = "";
    Skein__StartAction *wake = plan("wake", POWER("wake", "hv2"), NULL);
    replace_copy(&wake->permit->source, "hv1");
    refused(RUN(.kind = HV_STANDBY, .action = CODEC_COPY(wake)), ERR_DENIED, "does not include");
    assert_ok(RUN(.kind = HV_WAKE, .action = wake, .mac = "52:54:00:12:34:56"), &err);
    assert_int_equal(host.kind, HV_WAKE);
    assert_string_equal(host.move.to, "hv2");
    assert_string_equal(host.mac, "52:54:00:12:34:56");
}

static void a_voter_is_woken_with_the_approval_of_its_standby(void **state _unused_)
{
#define WAKE_VOTER(name, standby)                                                                  \
    RUN(.kind = HV_WAKE, .ends_standby = true, .move.to = name, .action = standby)
    refused(WAKE_VOTER("hv2", NULL), ERR_DENIED, "");
    refused(WAKE_VOTER("hv2", plan("balance", POWER("standby", "hv2"), NULL)), ERR_DENIED,
            "0 of 1");
    refused(WAKE_VOTER("hv3", approved(POWER("standby", "hv2"))), ERR_DENIED, "hv3");
    refused(WAKE_VOTER("hv2", approved(LEAVES)), ERR_DENIED, "hv2");

    /* The approval has expired by then, and the command may have to be repeated. */
    Skein__StartAction *standby = approved(POWER("standby", "hv2"));
    wall = NOW + 48 * HOUR;
    assert_ok(WAKE_VOTER("hv2", CODEC_COPY(standby)), &err);
    assert_ok(WAKE_VOTER("hv2", standby), &err);
    assert_int_equal(host.kind, HV_WAKE);
    assert_string_equal(host.move.to, "hv2");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_these_jobs_need_no_signature),
        TEST(a_migration_gets_its_parameters_from_the_plan),
        TEST(an_action_succeeds_once),
        TEST(the_next_action_ends_the_previous_one),
        TEST(interrupted_attempts_are_limited),
        TEST(an_action_is_finished_after_its_approval_has_expired),
        TEST(a_disk_move_deletes_only_its_own_files),
        TEST(a_standing_order_stops_no_vm_and_stays_revoked),
        TEST(only_a_recent_shutdown_is_repeated),
        TEST(only_a_vm_that_a_reboot_has_stopped_starts_without_approval),
        TEST(a_crashed_vm_starts_without_approval),
        TEST(a_return_undoes_only_an_approved_migration),
        TEST(a_late_copy_is_stopped_only_if_another_host_has_the_vm),
        TEST(a_shipped_policy_cannot_pose_as_a_drain),
        TEST(a_standing_order_keeps_its_hourly_limit),
        TEST(a_restart_without_a_seal_is_not_privileged),
        TEST(a_restart_keeps_the_definition_of_a_local_vm),
        TEST(a_consent_ends_when_it_is_disabled_or_replaced),
        TEST(a_copy_is_destroyed_only_if_the_vm_runs_elsewhere),
        TEST(a_host_is_powered_off_for_a_drill_or_by_a_fencer),
        TEST(commands_allow_only_what_they_name),
        TEST(malformed_jobs_are_refused),
        TEST(plain_text_needs_an_exception_for_the_vm),
        TEST(plain_text_goes_only_to_a_proven_address),
        TEST(a_host_that_has_sealed_its_address_is_held_to_it),
        TEST(the_agent_tunes_a_migration_within_its_plan),
        TEST(the_firewall_opens_only_for_an_arriving_vm),
        TEST(only_an_admin_removes_the_start_gate),
        TEST(only_a_wake_up_needs_no_approval),
        TEST(a_voter_is_woken_with_the_approval_of_its_standby),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
