#include "agent/core/api/upgrade_status.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/leader/upgrade.h"
#include "proto/json_read.h"

/* A rolling upgrade normally ends within a working day. */
#define OVERDUE_MS ((msec)24 * 3600 * 1000)
#define NAMES_SHOWN 10

static void add_refusals(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *refusals = agent_versions_list_refusals(c->view, c->step->now.mono);
    JSON_EACH_MEMBER (host, message, refusals)
        api_add_finding(health, CHECK_AGENT_REFUSED, host, json_incref(message));
}

static bool has_older_leader(const struct api_context *c)
{
    unsigned version = view_get_protocol_version(c->view, c->leader);
    return version != 0 && version < CLUSTER_VERSION_NEWEST;
}

/* Returns how long the first upgraded agent has been running. */
static msec get_upgrade_age(const struct api_context *c)
{
    msec age = 0;
    FOR_EACH_VIEW_HOST (h, c->view) {
        if (h->summary == NULL || !h->summary->has_incarnation)
            continue;
        if (view_get_protocol_version(c->view, h->name) >= CLUSTER_VERSION_NEWEST)
            age = MAX(age, sat_sub(c->step->now.wall, (msec)h->summary->incarnation));
    }
    return age;
}

static void add_remaining_hosts(const struct api_context *c, const json_t *hosts, json_t *health)
{
    _cleanup_(buf_done) struct buf names = {0};
    size_t n_hosts = json_array_size(hosts);
    for (size_t i = 0; i < MIN(n_hosts, (size_t)NAMES_SHOWN); i++)
        buf_addf(&names, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(hosts, i)));
    if (n_hosts > NAMES_SHOWN)
        buf_addf(&names, " and %zu more", n_hosts - NAMES_SHOWN);
    json_t *message =
        json_sprintf("the cluster behaves as %s until all hosts run %s; still to upgrade: %s",
                     cluster_version_name(state_cluster_version(c->state)),
                     cluster_version_name(CLUSTER_VERSION_NEWEST), names.data);
    bool is_overdue = get_upgrade_age(c) >= OVERDUE_MS;
    api_add_finding(health, is_overdue ? CHECK_UPGRADE_OVERDUE : CHECK_UPGRADE_INCOMPLETE, "",
                    message);
}

void api_explain_older_leader(const struct api_context *c, json_t *body)
{
    json_t *error = json_object_get(body, "error");
    if (error == NULL || !has_older_leader(c))
        return;
    json_object_set_new(error, "message",
                        json_sprintf("%s (the leader %s runs an older version, and what is new in "
                                     "%s works once all hosts are upgraded)",
                                     text_of(error, "message"), c->leader,
                                     cluster_version_name(CLUSTER_VERSION_NEWEST)));
}

void api_put_upgrade(const struct api_context *c, json_t *status, json_t *health)
{
    add_refusals(c, health);
    /* Only the leader knows all hosts, and its status replaces this one. An older leader knows
     * nothing about the upgrade, so the upgraded agents speak for it. */
    if (!api_leads(c) && !has_older_leader(c)) {
        json_object_set_new(status, "cluster_version", json_null());
        return;
    }
    enum cluster_version version = state_cluster_version(c->state);
    json_t *remaining = version < CLUSTER_VERSION_NEWEST
                            ? upgrade_list_remaining_hosts(c->step->conf, c->view, c->state)
                            : json_array();
    if (json_array_size(remaining) > 0)
        add_remaining_hosts(c, remaining, health);
    json_object_set_new(status, "cluster_version",
                        json_pack("{s:s, s:o}", "version", cluster_version_name(version),
                                  "remaining_hosts", remaining));
}
