/* Whatever a BMC responds, reading it ends, and requests only paths on the same server. */
#include "tests/fuzz/fuzz.h"
#include "tests/lib/redfish_replay.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_json_ json_t *resources = json_loadb((const char *)bytes, len, JSON_ALLOW_NUL, NULL);
    _cleanup_(machine_freep) Skein__Machine *host = machine_new(NULL, "SN4711", NULL);
    _cleanup_(redfish_done) struct redfish r = {.request = redfish_replay, .context = resources};
    struct redfish_system system = {0};
    struct err err;
    json_decref(redfish_dump(&r));
    redfish_select_system(&r, NULL, host, &system, &err);
    free(redfish_replay_sensors(&r, &system));
    return 0;
}
