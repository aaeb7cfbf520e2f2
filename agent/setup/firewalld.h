/* firewalld.h - which TCP ports firewalld keeps closed, read from its D-Bus interface with busctl.
 * Pure: the caller supplies the function that runs the command. */
#ifndef SKEIN_AGENT_SETUP_FIREWALLD_H
#define SKEIN_AGENT_SETUP_FIREWALLD_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* systemd keeps this link while firewalld is running. */
#define FIREWALLD_RUNNING "/run/systemd/units/invocation:firewalld.service"

/* Runs argv, and stores its allocated output in *ret. */
typedef int firewalld_run(const char *const argv[], char **ret, struct err *err);

/* Adds to the JSON object zones a key for each zone that handles traffic from the addresses in
 * peers (a JSON array) when that traffic arrives on interface. Without peers, the result is the
 * interface's zone. */
int firewalld_zones_for(firewalld_run *run, const char *interface, const json_t *peers,
                        json_t *zones, struct err *err);

/* Adds the default zone and the active zones, except those for guests and containers. */
int firewalld_zones_in_use(firewalld_run *run, json_t *zones, struct err *err);

/* Returns in *ret the parts of wanted that the zone does not open for all peers. Both are JSON
 * arrays of ports and ranges, such as ["7440", "49152-49215"]. permanent: read the stored
 * configuration instead of the running one. */
int firewalld_closed(firewalld_run *run, const char *zone, bool permanent, const json_t *peers,
                     const json_t *wanted, json_t **ret, struct err *err);

#endif
