/* The data of a response from Prometheus. Only numbers and null become values. */
#include "agent/core/fleet/view.h"
#include "agent/core/model/external.h"
#include "proto/canon.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_json_ json_t *data = json_loadb(len > 0 ? (const char *)bytes : "", len, 0, NULL);
    struct view *view = view_new();
    view_peer(view, "hv1", true, (struct moment){.mono = 1000, .wall = 1800000000000});
    for (int scope = EXTERNAL_CLUSTER; scope <= EXTERNAL_VM; scope++) {
        _cleanup_json_ json_t *series = NULL;
        struct err err = {0};
        const char *subject;
        json_t *value;
        if (external_read((enum external_scope)scope, data, &series, &err) < 0)
            continue;
        _cleanup_json_ json_t *values =
            external_map_metrics_to_hosts_or_vms((enum external_scope)scope, series, view, &err);
        json_object_foreach(values, subject, value)
        {
            REQUIRE(json_is_integer(value) || json_is_null(value));
        }
    }
    view_free(view);
    return 0;
}
