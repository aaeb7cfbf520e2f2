/* upgrade_hosts.c - the versions that the members support. The status also shows them. */
#include "agent/core/leader/upgrade.h"

#include "agent/core/state/hosts.h"
#include "proto/json_read.h"

unsigned upgrade_get_own_version(const struct node_conf *conf)
{
    const Skein__HostCapability *own = conf->own != NULL ? conf->own->capability : NULL;
    return own != NULL && own->has_speaks ? own->speaks : CLUSTER_VERSION_NEWEST;
}

/* Returns 0 if the version is unknown. */
static unsigned find_supported_version(const struct node_conf *conf, const struct view *view,
                                       const struct state *state, const char *host)
{
    if (text_is(host, conf->host))
        return upgrade_get_own_version(conf);
    const struct view_host *seen = view_find(view, host);
    const Skein__HostStatus *status = state_host_status(state, host);
    /* An earlier leader may have heard from a silent host later than this agent has. */
    bool is_silent = seen == NULL || !view_reachable(seen);
    /* An agent that does not lead may never have been connected to the host. */
    unsigned known = view_get_protocol_version(view, host);
    if ((is_silent || known == 0) && status != NULL && status->has_speaks)
        return status->speaks;
    return known;
}

/* Returns a new {HOST: true} with every host that the voters or this agent know. */
static json_t *collect_hosts(const struct node_conf *conf, const struct view *view,
                             const struct state *state)
{
    json_t *hosts = view_collect_host_names(view);
    for (size_t i = 0; i < conf->n_voters; i++)
        json_object_set_new(hosts, conf->voters[i], json_true());
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++)
        json_object_set_new(hosts, records[i]->host, json_true());
    return hosts;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

json_t *upgrade_list_remaining_hosts(const struct node_conf *conf, const struct view *view,
                                     const struct state *state)
{
    _cleanup_json_ json_t *hosts = collect_hosts(conf, view, state);
    _cleanup_(freep) const char **names = xcalloc(json_object_size(hosts) + 1, sizeof *names);
    size_t n_names = 0;
    JSON_EACH_MEMBER (host, unused, hosts) {
        if (!state_host_is_removed(state, host) &&
            find_supported_version(conf, view, state, host) < CLUSTER_VERSION_NEWEST)
            names[n_names++] = host;
    }
    qsort(names, n_names, sizeof *names, compare_names);
    json_t *remaining = json_array();
    for (size_t i = 0; i < n_names; i++)
        json_array_append_new(remaining, json_string(names[i]));
    return remaining;
}
