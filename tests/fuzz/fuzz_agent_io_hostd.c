/* Whatever an agent may write to the socket of skein-hostd: several requests in a row, which share
 * one ledger. Every signature is valid, and the hypervisor only records its jobs. */
#include <sys/socket.h>

#include "agent/core/ha/signed.h"
#include "agent/core/orders/roll_turn.h"
#include "proto/base/log.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/agent/hostd/guard_fixture.h"

#define INPUT_MAX 65536 /* fits into the socket's buffer */

/* The seeds stay useful when a struct changes its size. */
static void resize(struct hostd_message *m, size_t part, size_t size)
{
    uint8_t *resized = xcalloc(1, size + 1);
    if (m->parts[part].data != NULL)
        memcpy(resized, m->parts[part].data, MIN(m->parts[part].len, size));
    free(m->parts[part].data);
    m->parts[part] = (ProtobufCBinaryData){size, resized};
}

static void take_job(struct hostd_message *m)
{
    _cleanup_(hv_job_done) struct hv_job job = {0};
    _cleanup_(hv_result_done) struct hv_result result = {0};
    _cleanup_(hostd_message_done) struct hostd_message reply = {0};
    struct err err;
    resize(m, 0, sizeof job);
    if (hostd_message_unpack_job(m, &job, &err) < 0)
        return;
    guard_authorize_and_run_job(&host.guard, &job, NOW, &result);
    hostd_message_pack_job_result(&reply, &result);
}

static void take_consent(const struct hostd_message *m)
{
    _cleanup_(decoded_freep) ProtobufCMessage *vote = NULL;
    struct err err;
    if (hostd_request_unpack_protobuf(m, 0, &skein__vote__descriptor, &vote, &err) == 0)
        guard_record_ha_enable_command(&host.guard, (const Skein__Vote *)vote, NOW, &err);
}

/* The other calls that take a message. Those with certificates have fuzzers of their own. */
static void take_other(struct hostd_message *m)
{
    _cleanup_(decoded_freep) ProtobufCMessage *message = NULL;
    static struct hv_findings findings;
    struct roll_task task;
    struct err err;
    bool is_roll = m->call == HOSTD_ROLL;
    hostd_request_unpack_protobuf(
        m, 0, is_roll ? &skein__roll_ask__descriptor : &skein__settings__descriptor, &message,
        &err);
    if (message != NULL && is_roll)
        roll_verify_host_update_is_signed(&host_trust, "dc1", "hv1", NOW, (const void *)message,
                                          &task, &err);
    else if (message != NULL)
        settings_learn(host.settings, (const void *)message, &host_trust, "dc1", NOW, &err);
    resize(m, 1, sizeof findings);
    hostd_message_unpack_findings(m, 1, &findings);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    int pair[2];
    log_init("fuzz", LOG_LEVEL_ERROR);
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    REQUIRE(write_all(pair[0], bytes, MIN(len, (size_t)INPUT_MAX)) == 0);
    close(pair[0]);
    host_init();
    host.there = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_RUNNING};
    for (;;) {
        _cleanup_(hostd_message_done) struct hostd_message m = {0};
        if (!hostd_receive(pair[1], &m, NULL))
            break;
        if (m.call == HOSTD_JOB)
            take_job(&m);
        else if (m.call == HOSTD_CONSENT)
            take_consent(&m);
        else
            take_other(&m);
    }
    close(pair[1]);
    host_done();
    return 0;
}
