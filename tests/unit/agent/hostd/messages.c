/* Every request, result and grant survives its encoding. The nested structs are initialised by
 * position, so that the compiler reports a new member, which proto/hostd.proto may need too. */
#include "tests/lib/test.h"

#include <sys/socket.h>
#include <unistd.h>

#include "agent/hostd/grant.h"
#include "agent/hostd/operations.h"
#include "agent/io/hostd/job_codec.h"
#include "proto/codec.h"

#define VM1 "00000000-0000-4000-8000-000000000001"
#define HOW                                                                                        \
    {                                                                                              \
        MIGRATE_STORAGE, MIGRATE_STORAGE_ALL, true, true, 3, true, true, 4, 5, 6, "vda", "fast",   \
            "192.0.2.1:22", 7, true, 8, 9, 10                                                      \
    }
#define MAP                                                                                        \
    {                                                                                              \
        "a=b", "c=d", "/e=/f", "g"                                                                 \
    }

static struct err err;

/* Returns a socket from which the message can be read. */
static int sent(const ProtobufCMessage *message)
{
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_true(hostd_send(pair[0], message, -1));
    close(pair[0]);
    return pair[1];
}

static int transmit(const Skein__Hostd__Request *request, Skein__Hostd__Request **ret)
{
    int fd = sent(&request->base), rc = hostd_receive_request(fd, ret, &err);
    close(fd);
    return rc;
}

static void assert_all_fields_set(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    for (const ProtobufCFieldDescriptor *f = type->fields;
         f != NULL && f < type->fields + type->n_fields; f++) {
        const void *value = (const char *)message + f->offset;
        bool is_set;
        if (f->type == PROTOBUF_C_TYPE_BOOL || f->type == PROTOBUF_C_TYPE_UINT32)
            is_set = *(const uint32_t *)value != 0;
        else if (f->type == PROTOBUF_C_TYPE_STRING && f->label != PROTOBUF_C_LABEL_REPEATED)
            is_set = or_empty(*(char *const *)value)[0] != '\0';
        else
            is_set = memcmp(value, &(void *){NULL}, sizeof(void *)) != 0;
        if (!is_set)
            fail_msg("%s.%s is not set", type->name, f->name);
    }
}

/* Sets the members that only select the operation. */
static void select_operation(struct hv_job *job, unsigned number)
{
    job->move.forget = operation_find(number)->forget;
    job->move.starts = number == HOSTD_OP(ADMIT_START);
    job->move.recover = number == HOSTD_OP(RECOVER_POSTCOPY);
    job->power_off = number == HOSTD_OP(POWER_OFF);
    job->ends_standby = number == HOSTD_OP(WAKE_VOTER);
    if (job->fence != NULL)
        job->fence->op = operation_find(number)->fence;
    if (number == HOSTD_OP(REPEAT_SHUTDOWN)) {
        skein__start_action__free_unpacked(TAKE_PTR(job->action), NULL);
        skein__vote__free_unpacked(TAKE_PTR(job->command), NULL);
    }
    if (number == HOSTD_OP(DEFINE_AND_START))
        replace_copy(&job->definition, "<domain/>");
}

static struct hv_job full_job(unsigned number)
{
    static const struct fence_call call = {
        FENCE_OP_LIST, "1", "space:lease", 5, {"192.0.2.1", "192.0.2.2"}, {"192.0.2.3:22"}, 2, 1};
    const struct operation *operation = operation_find(number);
    struct hv_job job = {.kind = operation->kind,
                         .move = {.uuid = VM1,
                                  .vm = "vm1",
                                  .to = "hv2",
                                  .migration_address = "192.0.2.2",
                                  .migration_ports = "1-2",
                                  .persistent = true,
                                  .how = HOW,
                                  .map = MAP,
                                  .unlocked = true,
                                  .handover = true,
                                  .discards = true,
                                  .restarts = true,
                                  .privileged = true,
                                  .arrived = true,
                                  .copy_stage = SKEIN__COPY_STAGE__COPY_WRITTEN,
                                  .keeps_copies = true,
                                  .autostart = true,
                                  .synchronous_writes = true,
                                  .loses_writes = true,
                                  .bandwidth_mib_s = 11,
                                  .first_downtime_ms = 12,
                                  .timeout_ms = 13,
                                  .run = 14,
                                  .sources = "192.0.2.1",
                                  .copy = "copy",
                                  .left = "/not\nUTF-8\xff",
                                  .released_by = "anna",
                                  .released = number == HOSTD_OP(RELEASE_FILE)},
                         .mac = "52:54:00:12:34:56",
                         .vm = codec_new_message(&skein__vm_detail__descriptor),
                         .fence = xmemdup(&call, sizeof call),
                         .facts = codec_new_message(&skein__manager_facts__descriptor),
                         .proof = codec_new_message(&skein__copy_proof__descriptor),
                         .sought = codec_new_message(&skein__sought__descriptor),
                         .unwanted = codec_new_message(&skein__unwanted_copies__descriptor),
                         .boot_guarded = xstrdup(VM1),
                         .sensors = codec_new_message(&skein__sensor_settings__descriptor),
                         .bmc_turns = codec_new_message(&skein__bmc_turns__descriptor),
                         .address_seal = xstrdup("seal")};
    if (number == HOSTD_OP(DESCRIBE) || number == HOSTD_OP(STORE_GATE))
        job.definition = xstrdup("two\nlines");
    if (operation->actions != 0 || operation->evidence == EVIDENCE_STANDBY)
        job.action = codec_new_message(&skein__start_action__descriptor);
    if (number != HOSTD_OP(DEFERRED_START))
        job.command = codec_new_message(&skein__vote__descriptor);
    select_operation(&job, number);
    return job;
}

static void every_operation_has_a_row_and_keeps_its_fields(void **state _unused_)
{
    for (unsigned i = 0; i < skein__hostd__request__descriptor.n_fields; i++) {
        unsigned number = skein__hostd__request__descriptor.fields[i].id;
        const struct operation *operation = operation_find(number);
        assert_non_null(operation);
        assert_int_equal(operation->actions != 0, operation->evidence >= EVIDENCE_UNUSED_ACTION &&
                                                      operation->evidence <= EVIDENCE_GRANT);
        if (operation->serve != NULL) {
            assert_true(operation->evidence == EVIDENCE_NONE ||
                        operation->evidence >= EVIDENCE_SIGNED_CONTENT);
            continue;
        }
        _cleanup_(hv_job_done) struct hv_job job = full_job(number), decoded = {0};
        _cleanup_(hostd_request_freep) Skein__Hostd__Request *request = hostd_encode_job(&job),
                                                             *received = NULL, *again = NULL;
        assert_int_equal(request->operation_case, number);
        assert_all_fields_set(hostd_request_get_arguments(request));
        assert_ok(transmit(request, &received), &err);
        assert_ok(hostd_decode_job(received, job.kind, &decoded, &err), &err);
        select_operation(&decoded, number);
        again = hostd_encode_job(&decoded);
        assert_true(codec_equal(&request->base, &again->base));
    }
}

static void malformed_requests_are_refused(void **state _unused_)
{
    _cleanup_(hv_job_done) struct hv_job job = {0};
    Skein__Hostd__Request request = SKEIN__HOSTD__REQUEST__INIT, *received = NULL;
    assert_err(transmit(&request, &received), &err, ERR_INVALID, "does not know");

    Skein__Hostd__Look look = SKEIN__HOSTD__LOOK__INIT;
    request = hostd_request_wrap(&look.base);
    look.uuid = (char *)VM1 "0";
    assert_err(hostd_decode_job(&request, HV_LOOK, &job, &err), &err, ERR_INVALID, "too long");
    look.base.n_unknown_fields = 1;
    look.base.unknown_fields =
        &(ProtobufCMessageUnknownField){.tag = 9, .len = 1, .data = &(uint8_t){1}};
    assert_err(transmit(&request, &received), &err, ERR_INVALID, "does not know");

    Skein__Hostd__FenceProbe probe = SKEIN__HOSTD__FENCE_PROBE__INIT;
    request = hostd_request_wrap(&probe.base);
    probe.n_guests = FENCE_GUESTS_MAX + 1;
    assert_err(hostd_decode_job(&request, HV_FENCE, &job, &err), &err, ERR_INVALID, "malformed");
}

static void a_result_keeps_its_members(void **state _unused_)
{
    static const struct hv_findings findings = {{{"CODE", true, "evidence", "remedy"}}, 1};
    static struct hv_result decoded;
    static struct hv_result result = {.err = {ERR_TLS, "message", "CAUSE"},
                                      .clock = {.wall = 1, .world = -2, .speed_milli = 3},
                                      .hung_mount = "/mnt",
                                      .seen = {true, SKEIN__VM_STATE__VM_PAUSED, true, true, true,
                                               4, "backup", true, true, true, 5, "user"},
                                      .progress = {true, true, true, 5, 6, 7, 8, UINT64_MAX, 10, 11,
                                                   12, 13, SKEIN__COPY_STAGE__COPY_WRITTEN, 19,
                                                   true},
                                      .stats = {14, 15, 16, 20},
                                      .disk = {true, HV_DISK_WHOLE, "/disk", 17, 18},
                                      .fence = {true, true, "alive", NULL},
                                      .obstacle = "OBSTACLE"};
    result.detail = codec_new_message(&skein__host_detail__descriptor);
    result.vm = codec_new_message(&skein__vm_detail__descriptor);
    result.definition = codec_new_message(&skein__vm_definition__descriptor);
    result.fence.devices = codec_new_message(&skein__fence_report__descriptor);
    result.findings = xmemdup(&findings, sizeof findings);
    result.address_seal = xstrdup("seal");
    result.proof = codec_new_message(&skein__copy_proof__descriptor);
    baseline_add(&result.baseline, "def", "name", "vm1");

    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        codec_new_message(&skein__hostd__reply__descriptor);
    reply->result = hostd_encode_result(&result);
    assert_all_fields_set(&reply->result->base);
    assert_all_fields_set(&reply->result->findings->items[0]->base);
    int fd = sent(&reply->base);
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *received = hostd_receive_reply(fd, NULL);
    close(fd);
    hostd_decode_result(received->result, &decoded);
    assert_non_null(decoded.fence.devices);
    Skein__Hostd__JobResult *again = hostd_encode_result(&decoded);
    assert_true(codec_equal(&reply->result->base, &again->base));
    skein__hostd__job_result__free_unpacked(again, NULL);
    hv_result_done(&result);
    hv_result_done(&decoded);
    decoded.obstacle = result.obstacle;
    assert_memory_equal(&decoded, &result, sizeof result);
}

static const struct grant full_grant = {PLAN_COPY_STORAGE,
                                        true,
                                        true,
                                        true,
                                        "permit",
                                        "tmp-use",
                                        19,
                                        {.uuid = VM1,
                                         .vm = "vm1",
                                         .to = "hv2",
                                         .migration_address = "192.0.2.2",
                                         .migration_ports = "1-2",
                                         .how = HOW,
                                         .map = MAP,
                                         .copy = "vm1-vda-0123456789ab",
                                         .left = "/pool/vm1.qcow2"}};

static void a_grant_keeps_its_members(void **state _unused_)
{
    static struct grant decoded;
    size_t len;
    _cleanup_(freep) uint8_t *bytes = grant_encode(&full_grant, &len);
    assert_true(grant_decode(bytes, len, &decoded));
    assert_memory_equal(&decoded, &full_grant, sizeof decoded);
    assert_false(grant_decode(bytes, len - 1, &decoded));
}

static void a_grant_of_version_0_4_is_read(void **state _unused_)
{
    /* The bytes other than 0 that this version's struct has on x86-64. */
    static const struct {
        size_t offset;
        const char *bytes;
    } parts[] = {{0, "\5"},
                 {4, "\1\1permit"},
                 {71, "tmp-use"},
                 {152, "00000000-0000-4000-8000-000000000001"},
                 {189, "vm1"},
                 {445, "hv2"},
                 {976, "\4"},
                 {980, "\1"},
                 {984, "\1"},
                 {988, "\3"},
                 {992, "\1"},
                 {996, "\4"},
                 {1000, "\5"},
                 {1004, "\6"},
                 {1008, "vda"},
                 {1136, "fast"},
                 {1264, "192.0.2.1:22"},
                 {1520, "\7"},
                 {1524, "\1"},
                 {1528, "\10"},
                 {1532, "\11"},
                 {1536, "\12"},
                 {1540, "a=b"},
                 {2052, "c=d"},
                 {2308, "/e=/f"},
                 {2820, "g"},
                 {3364, "vm1-vda-0123456789ab"},
                 {3620, "/pool/vm1.qcow2"}};

    uint8_t file[4144] = {0};
    struct grant decoded, expected = full_grant;
    expected.is_return = false;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
        memcpy(file + parts[i].offset, parts[i].bytes, strlen(parts[i].bytes) + 1);
    assert_false(grant_decode(file, sizeof file - 1, &decoded));
    assert_true(grant_decode(file, sizeof file, &decoded));
    expected.granted_at = 0;
    expected.move.how.xbzrle = expected.move.how.rdma = false;
    expected.move.migration_address[0] = expected.move.migration_ports[0] = '\0';
    size_t len, expected_len;
    _cleanup_(freep) uint8_t *bytes = grant_encode(&decoded, &len);
    _cleanup_(freep) uint8_t *expected_bytes = grant_encode(&expected, &expected_len);
    assert_int_equal(len, expected_len);
    assert_memory_equal(bytes, expected_bytes, len);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_operation_has_a_row_and_keeps_its_fields),
        cmocka_unit_test(malformed_requests_are_refused),
        cmocka_unit_test(a_result_keeps_its_members),
        cmocka_unit_test(a_grant_keeps_its_members),
        cmocka_unit_test(a_grant_of_version_0_4_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
