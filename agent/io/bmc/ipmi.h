/* ipmi.h - reads a BMC through FreeIPMI. A refused login is ERR_UNAUTHENTICATED, and silence is
 * ERR_UNAVAILABLE. `cache` is an existing directory for the sensor records. */
#ifndef SKEIN_AGENT_IO_BMC_IPMI_H
#define SKEIN_AGENT_IO_BMC_IPMI_H

#include <freeipmi/freeipmi.h>
#include <stdio.h>

#include "agent/setup/bmc_record.h"
#include "proto/machine.h"

struct ipmi_session {
    ipmi_ctx_t ctx;
    const struct bmc_record *record; /* borrowed; without an endpoint, /dev/ipmi0 is used */
    size_t way;                      /* the variant of the protocol that has worked */
};

/* Here, `cache` may be "". Close *ret even after a failure. */
int ipmi_session_open(const struct bmc_record *record, const char *cache, struct ipmi_session *ret,
                      struct err *err);
void ipmi_session_close(struct ipmi_session *session);

/* Prints the sensors in the line format of main.c, and fails unless all were read. May close the
 * session, because libipmimonitoring opens its own, and a BMC allows only a few. */
int ipmi_print_sensors(struct ipmi_session *session, const char *cache, FILE *out, struct err *err);

/* ---- ipmi_inventory.c ---- */

Skein__Machine *ipmi_identify(ipmi_ctx_t ctx); /* a new message, or NULL */
bool ipmi_reports_power_on(ipmi_ctx_t ctx);    /* false if the BMC does not answer */
/* Appends each sensor's "record" in hexadecimal, its "raw" reading and its asserted "states". */
int ipmi_dump_sensors(ipmi_ctx_t ctx, const char *cache, json_t *sensors, struct err *err);

#endif
