#include "agent/core/fleet/agent_versions.h"

#include "agent/core/fleet/view_priv.h"
#include "proto/base/version.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VERSION_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.+-~:_"

void agent_versions_set(struct view *view, const char *host, const char *version)
{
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
