/* services.h - libvirt's and the agent's units: in the order in which systemd lets them begin, and
 * back. No guest minds: libvirt's daemons may be started anew at any time. */
#ifndef SKEIN_AGENT_CTL_SETUP_SERVICES_H
#define SKEIN_AGENT_CTL_SETUP_SERVICES_H

#include "agent/ctl/setup/undo.h"
#include "agent/setup/daemons.h"

enum libvirt_kind services_kind(void);
bool services_has_unit(const char *unit); /* true if the unit is installed */

/* The running service of a manager that has libvirt's settings in its care, or NULL. */
const char *services_manager(void);

struct services {
    enum libvirt_kind kind;
    bool witness;     /* the host has no libvirt */
    bool listen;      /* the socket for other hosts has to be opened */
    bool serve;       /* who serves other hosts has files to read anew */
    bool qemu;        /* so has who runs the VMs */
    bool agent;       /* so has the agent, or it does not run */
    unsigned sockets; /* modular daemons: one bit for each socket unit that must be enabled */
};

/* ERR_UNSUPPORTED if the daemon that serves TLS is not installed, or is masked. */
int services_check(const struct services *s, struct err *err);

/* listen and agent by what runs now. */
void services_look(struct services *s);
bool services_needed(const struct services *s);
void services_show(const struct services *s);
int services_start(const struct services *s, struct undo *undo, struct err *err);

/* Before the files are put back, and after. */
int services_stop(const struct undo *undo, struct err *err);
int services_restore(const struct undo *undo, struct err *err);

#endif
