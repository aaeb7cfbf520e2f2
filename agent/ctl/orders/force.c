#include "agent/ctl/orders/force.h"

#include "agent/ctl/common/batch.h"
#include "proto/json_read.h"

char *force_prepare(const struct cli *cli, const char *route, json_t *command, bool force)
{
    if (!force)
        return xstrdup(route);
    /* The member is part of the log entry, so it requires the cluster version. */
    if (cluster_is_upgrading(cli))
        return xasprintf("%s?force=1", route);
    json_object_set_new(command, "force", json_true());
    return xstrdup(route);
}

void force_prepare_step(const struct cli *cli, json_t *step, bool force)
{
    _cleanup_(freep) char *route =
        force_prepare(cli, text_of(step, "route"), json_at(step, "command"), force);
    json_object_set_new(step, "route", json_string(route));
}
