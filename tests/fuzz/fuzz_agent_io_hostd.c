/* Whatever an agent may write to the socket of skein-hostd: several requests in a row, which share
 * one ledger. Every signature is valid, and the hypervisor only records its jobs. */
#include <sys/socket.h>

#include "agent/core/ha/signed.h"
#include "agent/core/orders/roll_turn.h"
#include "proto/base/log.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/agent/hostd/guard_fixture.h"

#define INPUT_MAX 65536 /* fits into the socket's buffer */

static void take_job(Skein__Hostd__Request *request)
{
    _cleanup_(hv_result_done) struct hv_result result = {0};
    guard_authorize_and_run_job(&host.guard, request, NOW, &result);
    skein__hostd__job_result__free_unpacked(hostd_encode_result(&result), NULL);
}

static void take_roll(Skein__Hostd__Roll *roll)
{
    _cleanup_(decoded_freep) ProtobufCMessage *ask = NULL;
    static struct hv_findings findings;
    struct roll_task task;
    struct err err;
    hostd_decode_findings(roll->findings, &findings, &err);
    if (codec_unpack(&skein__roll_ask__descriptor, "roll", roll->ask.data, roll->ask.len, &ask,
                     &err) == 0)
        roll_verify_host_update_is_signed(&host_trust, "dc1", "hv1", NOW, (const void *)ask, &task,
                                          &err);
}

/* The remaining operations would use this machine, and are only decoded. Certificates have fuzzers
 * of their own. */
static void take(Skein__Hostd__Request *request)
{
    struct err err;
    if (operation_find(request->operation_case)->serve == NULL)
        take_job(request);
    else if (request->operation_case == HOSTD_OP(RECORD_CONSENT))
        guard_record_ha_enable_command(&host.guard, request->record_consent->command, NOW, &err);
    else if (request->operation_case == HOSTD_OP(SAVE_SETTINGS))
        settings_learn(host.settings, request->save_settings->settings, &host_trust, "dc1", NOW,
                       &err);
    else if (request->operation_case == HOSTD_OP(ROLL))
        take_roll(request->roll);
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
    for (struct err err = {0}; err.code != ERR_UNAVAILABLE;) {
        _cleanup_(hostd_request_freep) Skein__Hostd__Request *request = NULL;
        if (hostd_receive_request(pair[1], &request, &err) == 0)
            take(request);
    }
    close(pair[1]);
    host_done();
    return 0;
}
