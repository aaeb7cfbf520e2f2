#include "agent/core/leader/upgrade.h"

#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/file_params.h"
#include "proto/json_read.h"

#define PROPOSAL_KEY "cluster version"
#define LOOK_EVERY_MS 1000
/* A connected agent reports its version with its first observation, which takes less time. */
#define FIRST_VERSIONS_MS 3000

static void propose_newest(struct leader *d, struct step *s)
{
    if (!term_is_busy(d->term, PROPOSAL_KEY))
        term_propose(d->term, s, PROPOSAL_KEY,
                     LEADER_ENTRY(CLUSTER_VERSION, cluster_version, CLUSTER_VERSION_NEWEST));
}

/* A cluster without a state does not wait for hosts of an unknown version that are down. The
 * handshake refuses them if they turn out to be older. Returns true while other work must wait. */
static bool start_new_cluster(struct leader *d, struct step *s, const struct view *view)
{
    _cleanup_json_ json_t *hosts = view_collect_host_names(view);
    json_object_del(hosts, d->conf->host);
    JSON_EACH_MEMBER (host, unused, hosts) {
        unsigned version = view_get_protocol_version(view, host);
        if (version >= CLUSTER_VERSION_NEWEST)
            continue;
        if (version != 0)
            return false; /* this cluster has to be upgraded like any other */
        const struct view_host *seen = view_find(view, host);
        if (seen != NULL && view_has_connection(seen))
            return s->now.mono - d->term->began < FIRST_VERSIONS_MS;
    }
    propose_newest(d, s); /* the entries of other work follow it in the log */
    return false;
}

bool upgrade_raise_version(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state)
{
    if (state_cluster_version(state) >= upgrade_get_own_version(d->conf))
        return false;
    if (state_term(state) == 0) /* no entry has been applied */
        return start_new_cluster(d, s, view);
    if (s->now.mono < d->upgrade_at || !term_knows_fleet(d->term, s, view))
        return false;
    d->upgrade_at = s->now.mono + LOOK_EVERY_MS;
    _cleanup_json_ json_t *remaining = upgrade_list_remaining_hosts(d->conf, view, state);
    if (json_array_size(remaining) == 0 && !file_params_delay_upgrade(d->conf, view, state))
        propose_newest(d, s);
    return false;
}
