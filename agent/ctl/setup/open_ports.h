/* open_ports.h - opens the cluster's ports on a host that runs firewalld, and closes them again.
 * A list of changes is a JSON array of {"zone": NAME, "permanent": BOOL, "ports": [RANGE...]}.
 * firewalld is never reloaded, because a reload drops other programs' runtime rules. */
#ifndef SKEIN_AGENT_CTL_SETUP_OPEN_PORTS_H
#define SKEIN_AGENT_CTL_SETUP_OPEN_PORTS_H

#include "agent/ctl/setup/undo.h"

/* Appends the changes that the order (host.h) requires. There are none without firewalld. */
int open_ports_find(const json_t *order, json_t *changes, struct err *err);
void open_ports_show(const json_t *changes, const char *verb);
int open_ports_apply(const json_t *changes, struct undo *undo, struct err *err);
/* Closes only the ports that setup opened. A failure is printed, and does not stop the undo. */
void open_ports_revert(const struct undo *undo);

#endif
