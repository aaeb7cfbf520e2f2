/* site_link.h - keeps a migration within the budget of the link between two sites. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_MIGRATION_SITE_LINK_H
#define SKEIN_AGENT_IO_LIBVIRT_MIGRATION_SITE_LINK_H

#include "agent/io/libvirt/libvirt.h"

/* Starts to shape the migration's traffic if its link has a budget. A host that cannot shape
 * traffic relies on libvirt's limit, which is safe only if the migration is alone on the link. */
int site_link_begin(struct libvirt *lv, struct libvirt_move *self, const struct hv_move *move,
                    struct err *err);
/* Requires that self is no longer in lv->moves. */
void site_link_end(const struct libvirt_move *self);
/* For a VM without a job: removes the rules of a migration that outlived the agent. */
void site_link_tidy(struct libvirt *lv, const char *uuid);
/* Returns true if the VM's migration is shaped. Restores the rules if they have been removed. */
bool site_link_keep(struct libvirt *lv, const char *uuid);

/* The value of libvirt's bandwidth parameter, in MiB/s. 0 is no limit. */
uint64_t site_link_libvirt_limit(const struct hv_move *move, bool is_shaped, size_t n_disks);

#endif
