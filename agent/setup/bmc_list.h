/* bmc_list.h - reads the list of BMCs that skein bmc add takes. Pure.
 *
 *     hv1  ipmi://192.0.2.201
 *     hv2  redfish://admin@bmc2.example.com:8443  password="two words"
 *
 * The result maps each host to {"agent": FENCE_AGENT, "options": {OPTION: VALUE}}.
 * Errors never quote a value, because it could be a password. */
#ifndef SKEIN_AGENT_SETUP_BMC_LIST_H
#define SKEIN_AGENT_SETUP_BMC_LIST_H

#include <jansson.h>

#include "agent/setup/fence_devices.h"

/* Both functions add to the object `bmcs`. */
int bmc_list_parse(const char *text, json_t *bmcs, struct err *err);
int bmc_list_parse_line(const char *line, json_t *bmcs, struct err *err);

/* Stores a BMC of the list in `devices`, as the device with this name. */
int bmc_list_put_device(const json_t *bmc, const char *name, struct fence_devices *devices,
                        struct err *err);

#endif
