/* changes.h - settings that are to be others: shown as diffs, then written. */
#ifndef SKEIN_AGENT_CTL_SETUP_CHANGES_H
#define SKEIN_AGENT_CTL_SETUP_CHANGES_H

#include <jansson.h>

#include "agent/ctl/setup/undo.h"
#include "agent/setup/daemons.h"

struct change {
    char *path, *text; /* owned */
};

struct changes {
    struct change *items; /* owned */
    size_t n;
    json_t *ports;           /* owned: changes of firewalld (open_ports.h) */
    bool serve, qemu, agent; /* whose files are among them: who has to read them anew */
};

/* What libvirt, QEMU, the agent and the resolver of names should read, by the order (host.h). */
int changes_find(const json_t *order, enum libvirt_kind kind, struct changes *ret, struct err *err);
void changes_done(struct changes *c);
int changes_show(const struct changes *c, struct err *err);
int changes_write(const struct changes *c, struct undo *undo, struct err *err);

#endif
