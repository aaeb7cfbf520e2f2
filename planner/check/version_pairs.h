/* version_pairs.h - pairs of QEMU and libvirt versions between which a live migration fails. Pure.
 *
 * This is the checker's own statement of the refusals in docs/reference/qemu-defects.md. */
#ifndef SKEIN_PLANNER_CHECK_VERSION_PAIRS_H
#define SKEIN_PLANNER_CHECK_VERSION_PAIRS_H

#include "planner/check/world.h"

/* Returns why the VM cannot migrate between these hosts, or NULL. */
const char *version_pairs_problem(const struct world *w, int vm, int source, int destination);

/* Returns why the VM's disks cannot be copied from this host, or NULL. */
const char *version_pairs_copy_problem(const struct world *w, int vm, int source);

#endif
