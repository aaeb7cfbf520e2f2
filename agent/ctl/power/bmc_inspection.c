#include "agent/ctl/power/bmc_inspection.h"

#include "agent/setup/fence_devices.h"
#include "proto/base/shell.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static const char *explain_unchecked(const json_t *bmc, const json_t *inspection)
{
    if (!fence_value_is_true(text_or(bmc, "options." FENCE_OPTION_VERIFY, "yes")))
        return "the check is switched off";
    if (json_at(inspection, "verified") == NULL)
        return text_or(inspection, "error", text_of(inspection, "sensor_error"));
    if (json_at(bmc, "machine") == NULL)
        return "no agent reports the host's UUID or serial number";
    return "there is no UUID or serial number to compare";
}

static void print_inlet(FILE *out, const char *host, const json_t *inspection)
{
    const json_t *inlet = json_at(inspection, "inlet");
    const char *error = text_or(inspection, "sensor_error", text_at(inspection, "error"));
    if (inlet != NULL)
        fprintf(out, "  Inlet sensor: %s, %g °C (warning limit %g °C, critical limit %g °C)\n",
                text_of(inlet, "sensor"), json_number_value(json_at(inlet, "celsius")),
                json_number_value(json_at(inlet, "warning_celsius")),
                json_number_value(json_at(inlet, "critical_celsius")));
    else if (error != NULL)
        fprintf(out, "  Inlet sensor: unknown (%s)\n", error);
    else
        fprintf(
            out,
            "  Inlet sensor: none in the BMC. Detecting a cooling failure of the room needs one.\n"
            "  If skein host list shows no inlet temperature, run skein sensors on the host,\n"
            "  and then: %s\n",
            SHELL("skein host tag %s sensors.inlet=bmc/LABEL", host));
}

void bmc_inspection_print(FILE *out, const char *host, const json_t *bmc, const json_t *inspection)
{
    if (json_path_is_true(inspection, "verified"))
        fprintf(out, "%s: the BMC's identity is verified: it belongs to this host\n", host);
    else
        fprintf(out, "%s: the BMC's identity cannot be checked: %s\n", host,
                explain_unchecked(bmc, inspection));
    if (text_at(inspection, "system") != NULL)
        fprintf(out, "  System: %s\n", text_of(inspection, "system"));
    print_inlet(out, host, inspection);
}

void bmc_inspection_add_to_row(const json_t *inspection, json_t *row)
{
    static const char *const copied[] = {"system", "inlet", "sensor_error"};
    json_put_string(row, "identity",
                    json_path_is_true(inspection, "verified") ? "verified" : "unchecked");
    JSON_COPY_MEMBERS(row, inspection, copied);
}
