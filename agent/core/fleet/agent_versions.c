#include "agent/core/fleet/agent_versions.h"

#include "agent/core/fleet/view_priv.h"
#include "proto/base/version.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VERSION_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.+-~:_"
/* An agent redials at least every 15 s, so this covers one lost attempt. */
#define REFUSED_FOR_MS 40000

void agent_versions_set(struct view *view, const char *host, const char *version)
{
    json_object_del(view->refusals, host);
    if (view_find(view, host) == NULL)
        return;
    struct entry *e = view_get_entry(view, host);
    size_t len = strspn(version, VERSION_CHARACTERS); /* the text comes from a peer */
    free(e->agent_version);
    e->agent_version = len > 0 ? xasprintf("%.*s", (int)len, version) : NULL;
}

const char *agent_versions_get(const struct view_host *host)
{
    if (view_is_own(host))
        return skein_version;
    /* Without a connection, this agent would not notice an upgrade of a running host. */
    if (view_reachable(host) && !view_has_connection(host))
        return NULL;
    return entry_of(host)->agent_version;
}

json_t *agent_versions_count(const struct view *view)
{
    json_t *list = json_array();
    FOR_EACH_VIEW_HOST (host, view) {
        const char *version = agent_versions_get(host);
        if (version == NULL)
            continue;
        json_t *row = json_find_object_by_string(list, "version", version);
        if (row == NULL) {
            row = json_pack("{s:s, s:s}", "version", version, "first_host", host->name);
            json_array_append_new(list, row);
        }
        json_put_integer(row, "hosts", json_integer_at_path(row, "hosts") + 1);
    }
    return list;
}

/* ---- the handshake ---- */

/* A development build, such as 0.7.0~dev, counts as its release. */
static bool is_at_least(const char *version, enum cluster_version wanted)
{
    return strverscmp(version, cluster_version_name(wanted)) >= 0;
}

int agent_versions_check_peer(const char *host, const char *version, enum cluster_version cluster,
                              struct err *err)
{
    int len = (int)strspn(version, "0123456789.");
    _cleanup_(freep) char *release = xasprintf("%.*s", len, version);
    if (!is_at_least(release, CLUSTER_VERSION_0_7))
        return err_set(
            err, ERR_INCOMPATIBLE,
            "%s runs Skein %s, but a rolling upgrade starts from %s: stop skein-agent on "
            "all hosts, upgrade them, and start the agents; VMs keep running",
            host, len > 0 ? release : "of an unknown version",
            cluster_version_name(CLUSTER_VERSION_0_7));
    if (!is_at_least(release, cluster))
        return err_set(
            err, ERR_INCOMPATIBLE,
            "%s runs Skein %s, but the cluster has been upgraded to %s: upgrade Skein on "
            "that host; its VMs keep running",
            host, release, cluster_version_name(cluster));
    return 0;
}

void agent_versions_note_refusal(struct view *view, const char *host, const char *message,
                                 msec mono)
{
    if (view->refusals == NULL)
        view->refusals = json_object();
    json_object_set_new(view->refusals, host,
                        json_pack("{s:s, s:I}", "message", message, "mono", (json_int_t)mono));
}

static bool is_recent(const json_t *refusal, msec mono)
{
    return refusal != NULL && mono - json_integer_at_path(refusal, "mono") < REFUSED_FOR_MS;
}

bool agent_versions_is_refused(const struct view *view, const char *host, msec mono)
{
    return is_recent(json_object_get(view->refusals, host), mono);
}

json_t *agent_versions_list_refusals(const struct view *view, msec mono)
{
    json_t *list = json_object();
    JSON_EACH_MEMBER (host, refusal, view->refusals)
        if (is_recent(refusal, mono))
            json_object_set(list, host, json_object_get(refusal, "message"));
    return list;
}
