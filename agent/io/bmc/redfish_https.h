/* redfish_https.h - the transport for redfish.h. A BMC's TLS handshake is slow, so all requests
 * share one connection, which integrations/rest.h deliberately never does. */
#ifndef SKEIN_AGENT_IO_BMC_REDFISH_HTTPS_H
#define SKEIN_AGENT_IO_BMC_REDFISH_HTTPS_H

#include "agent/io/bmc/redfish.h"
#include "agent/setup/bmc_record.h"

/* Borrows the record. No request lasts beyond `timeout` from now. Close *ret even after a failure.
 */
int redfish_https_open(const struct bmc_record *bmc, msec timeout, struct redfish *ret,
                       struct err *err);
void redfish_https_close(struct redfish *r);

#endif
