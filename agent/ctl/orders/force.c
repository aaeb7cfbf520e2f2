#include "agent/ctl/orders/force.h"

#include "proto/canon.h"
#include "proto/cluster_version.h"
#include "proto/json_read.h"

/* The status of 0.7.0 has no cluster version, and that of an agent without a leader has null. */
static bool has_old_voters(const struct cli *cli)
{
    _cleanup_json_ json_t *status = NULL;
    struct err ignored; /* the command itself reports an unreachable agent */
    if (cli_call(cli, "/v1/status", NULL, &status, &ignored) < 0)
        return false;
    return json_object_get(status, "cluster_version") == NULL ||
           json_path_equals(status, "cluster_version.version",
                            cluster_version_name(CLUSTER_VERSION_0_7));
}

char *force_prepare(const struct cli *cli, const char *route, json_t *command, bool force)
{
    if (!force)
        return xstrdup(route);
    /* Voters of 0.7.0 refuse the member. */
    if (has_old_voters(cli))
        return xasprintf("%s?force=1", route);
    json_object_set_new(command, "force", json_true());
    return xstrdup(route);
}
