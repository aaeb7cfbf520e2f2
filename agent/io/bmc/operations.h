/* operations.h - what skein-bmc does, for either protocol. */
#ifndef SKEIN_AGENT_IO_BMC_OPERATIONS_H
#define SKEIN_AGENT_IO_BMC_OPERATIONS_H

#include <stdio.h>

#include "agent/setup/bmc_record.h"
#include "proto/base/units.h"
#include "proto/machine.h"

struct bmc_target {
    struct bmc_record record;
    const struct fence_device *device; /* that the record is from, or NULL */
    Skein__Machine *host;              /* the machine that it must belong to, or NULL */
    json_t *tags;                      /* of that host, or NULL */
    const char *cache;                 /* a directory */
    msec timeout;
};

/* Prints the sensors, and fails unless all were read. ERR_CONFLICT: it is not the host's BMC.
 * Once the machine is accepted, sets "verified" and, unless it is the only one, "system" in
 * `found`. */
int bmc_print_sensors(const struct bmc_target *t, FILE *out, json_t *found, struct err *err);

/* Logs in, and sets the "machine" that the record switches, and "ambiguous" and "powered" as in
 * BmcStatus. */
int bmc_get_status(const struct bmc_target *t, json_t *result, struct err *err);
/* Like bmc_print_sensors(), but sets the "inlet" sensor with its limits, or "sensor_error". */
int bmc_inspect(const struct bmc_target *t, json_t *result, struct err *err);
/* Redfish only. ERR_EXISTS: the power was not off. */
int bmc_wake(const struct bmc_target *t, json_t *result, struct err *err);
/* Sets "redfish" or "ipmi" to the BMC's responses, without secrets and identifiers. */
int bmc_dump(const struct bmc_target *t, json_t *result, struct err *err);

#endif
