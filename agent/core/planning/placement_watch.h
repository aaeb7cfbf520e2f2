/* placement_watch.h - detect which hosts have changed in a way that affects placements. Pure.
 *
 * A host's measurements are copied straight into the model. Everything else is hashed, and a host
 * whose hash changes must be read from a snapshot again. */
#ifndef SKEIN_AGENT_CORE_PLANNING_PLACEMENT_WATCH_H
#define SKEIN_AGENT_CORE_PLANNING_PLACEMENT_WATCH_H

#include "agent/core/planning/placement.h"
#include "planner/core/model/model.h"

struct placement_source {
    const struct planning *planning;
    const struct step *step;
    const struct view *view;
    const struct state *state;
};

struct host_watch {
    char *name;
    bool changed;
    uint64_t state_hash, detail_hash;
    struct view_revisions revisions; /* of the reports that were examined */
    /* Hashes of the UUIDs and NVRAM paths of the host's VMs. Hosts that share a key affect each
     * other in a snapshot. While `changed` is true, the list also has the keys of the model. */
    uint64_t *keys;
    size_t n_keys, cap_keys;
};

#define PLACEMENT_HASH_START 14695981039346656037U

void placement_hash(uint64_t *hash, const void *data, size_t len);
void placement_hash_rule(uint64_t *hash, const Skein__Rule *rule,
                         msec wall); /* the hash includes any suspension of the rule */

/* Examines the host's new reports, or with `again` its current reports. m may be NULL. */
void host_watch_scan(struct host_watch *w, const struct placement_source *from,
                     const struct view_host *host, bool again, struct model *m);
/* The model now shows the host as it was last scanned. */
void host_watch_settle(struct host_watch *w, const struct placement_source *from,
                       const struct view_host *host);
void host_watch_done(struct host_watch *w);

/* Adds to `wanted` every host that shares a key with a wanted host. */
void host_watch_add_related(const struct host_watch *all, size_t n, bool *wanted);

#endif
