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

static const char *find_agent_option(const struct fence_device *device)
{
    static const char *const options[] = {"password_script", "passwd_script", "hexadecimal_kg",
                                          "target"};
    for (size_t i = 0; i < ARRAY_SIZE(options); i++)
        if (fence_device_get(device, options[i]) != NULL)
            return options[i];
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
        .system = copy_or_null(fence_device_get(device, "systems_uri")),
        .cipher = strtol(fence_device_get_or(device, "cipher", NULL, "0"), NULL, 10),
        .verifies_identity =
            fence_value_is_true(fence_device_get_or(device, FENCE_OPTION_VERIFY, NULL, "yes")),
        .agent_option = find_agent_option(device),
    };
}

void bmc_record_done(struct bmc_record *record)
{
    free(record->endpoint);
    free(record->user);
    free(record->password);
    free(record->certificate);
    free(record->system);
    *record = (struct bmc_record){0};
}

static bool adds_system(const char *longer, const char *shorter)
{
    return ends_with(shorter, " ") && starts_with_nocase(longer, shorter) &&
           longer[strlen(shorter)] == '/';
}

bool bmc_targets_overlap(const char *a, const char *b)
{
    return strcasecmp(a, b) == 0 || adds_system(a, b) || adds_system(b, a);
}
