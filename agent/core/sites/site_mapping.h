/* site_mapping.h - derives the map of a migration (planner/core/model/site_map.h) from the cluster
 * settings and the hosts' reports. A host uses its own copy of the settings, whose signatures it
 * has verified, so the leader cannot make it apply another map. Pure. */
#ifndef SKEIN_AGENT_CORE_SITES_SITE_MAPPING_H
#define SKEIN_AGENT_CORE_SITES_SITE_MAPPING_H

#include "agent/core/fleet/view.h"
#include "agent/core/orders/settings.h"
#include "agent/core/plan/plan.h"
#include "planner/core/model/site_map.h"

struct site_mapping_facts {
    const struct settings *settings;
    const struct view *view;
    const Skein__VmDetail *vm;
    /* NULL: unknown. The source passes no destination, and leaves it to that host to verify the
     * names and directories of its pools. */
    const Skein__HostCapability *from, *to;
};

/* Are the two hosts in different sites? */
bool site_mapping_crosses(const struct site_mapping_facts *facts, const char *from, const char *to);

/* The map is empty on failure. */
int site_mapping_make(const struct site_mapping_facts *facts, const char *from, const char *to,
                      bool copies_disks, struct site_map *ret, struct err *err);

/* ERR_CONFLICT unless the action has exactly the map that follows from the facts. ERR_INCOMPATIBLE:
 * there is no valid map, or one of the agents is too old to apply the map. */
int site_mapping_verify(const struct site_mapping_facts *facts, const struct plan_move *move,
                        struct err *err);

/* The same check on the source, with its own settings and capability. */
int site_mapping_verify_source(const struct node_conf *conf, const struct view *view,
                               const Skein__VmDetail *vm, const struct hv_move *move,
                               struct err *err);

/* For the doctor: sets move->map for a VM of this host, without the pools. */
void site_mapping_find_networks(const struct node_conf *conf, const struct view *view,
                                struct hv_move *move);

#endif
