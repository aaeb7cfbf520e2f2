#include "agent/ctl/orders/force.h"

#include "proto/canon.h"
#include "proto/cluster_version.h"
#include "proto/json_read.h"

static bool is_upgrade_unfinished(const struct cli *cli)
{
    _cleanup_json_ json_t *status = NULL;
    struct err ignored; /* the command itself reports an unreachable agent */
    if (cli_call(cli, "/v1/status", NULL, &status, &ignored) < 0)
        return false;
    return json_path_equals(status, "cluster_version.version",
                            cluster_version_name(CLUSTER_VERSION_0_7));
}

char *force_prepare(const struct cli *cli, const char *route, json_t *command, bool force)
{
    if (!force)
        return xstrdup(route);
    /* The member is part of the log entry, so it requires the cluster version. */
    if (is_upgrade_unfinished(cli))
        return xasprintf("%s?force=1", route);
    json_object_set_new(command, "force", json_true());
    return xstrdup(route);
}
