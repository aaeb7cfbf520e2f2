/* site_move.h - applies the map of a migration between sites (planner/core/model/site_map.h). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_MIGRATION_SITE_MOVE_H
#define SKEIN_AGENT_IO_LIBVIRT_MIGRATION_SITE_MOVE_H

#include "agent/io/libvirt/libvirt.h"

/* Source: adds the VM's running and persistent definition for the destination to the parameters of
 * a migration, if the map changes them. */
int site_move_add_definitions(struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                              const struct libvirt_disks *copied, virTypedParameterPtr *params,
                              int *n, int *max, struct err *err);

/* Source: the XML of a snapshot with the destination's networks, or unchanged if there is
 * NULL. The caller frees *ret. */
int site_move_map_snapshot(virConnectPtr there, const struct hv_move *move, const char *text,
                           char **ret, struct err *err);

/* Source: removes the mapped networks, and the needs that name a mapped network or pool, from a
 * shallow copy of a VM that has its own array of needs. The destination's agent checks those.
 * Returns the VM's new array of networks, which the caller frees. */
char **site_move_drop_mapped(const struct site_map *map, Skein__VmDetail *vm);

/* Source: replaces the sources of mapped disks and interfaces in a baseline by those that the
 * destination must report. Destination: adds the lines that such a baseline is compared with. */
void site_move_baseline(virDomainPtr dom, const struct hv_move *move, struct baseline *b);

#endif
