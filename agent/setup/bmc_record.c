#include "agent/setup/bmc_record.h"

#include "proto/base/endpoint.h"
#include "proto/base/texts.h"

const struct fence_device *bmc_find_device(const struct fence_devices *devices)
{
    for (const struct fence_device *d = devices->items; d < devices->items + devices->n; d++) {
        bool is_part = strchr(d->name, '/') != NULL;
        if (!is_part && (fence_device_uses_ipmi(d) || fence_device_uses_redfish(d)))
            return d;
    }
    return NULL;
}

struct bmc_record bmc_record_from_device(const struct fence_device *device)
{
    const char *address = fence_device_get_or(device, "ip", "ipaddr", "");
    const char *port = fence_device_get(device, "ipport");
    struct buf endpoint = {0};
    if (strchr(address, ':') != NULL && address_is_ip(address))
        buf_addf(&endpoint, "[%s]", address);
    else
        buf_adds(&endpoint, address);
    if (port != NULL)
        buf_addf(&endpoint, ":%s", port);
    return (struct bmc_record){
        .protocol = fence_device_uses_redfish(device) ? BMC_REDFISH : BMC_IPMI,
        .endpoint = buf_take(&endpoint),
        .user = xstrdup(fence_device_get_or(device, "username", "login", "")),
        .password = xstrdup(fence_device_get_or(device, "password", "passwd", "")),
        .certificate = copy_or_null(fence_device_get(device, FENCE_OPTION_CERTIFICATE)),
        .insecure = fence_value_is_true(fence_device_get_or(device, "ssl_insecure", NULL, "0")),
    };
}

void bmc_record_done(struct bmc_record *record)
{
    free(record->endpoint);
    free(record->user);
    free(record->password);
    free(record->certificate);
    *record = (struct bmc_record){0};
}
