#include "agent/core/state/bulk_commands.h"

#include "agent/core/state/version.h"
#include "proto/json_read.h"

int bulk_command_check_version(const struct state *st, const json_t *command, struct err *err)
{
    static const struct {
        const char *type, *member, *what;
    } rows[] = {{"hold", "with", "holding several VMs at once"},
                {"release-all", "with", "releasing several VMs at once"},
                {"alarm-acknowledge", "with", "acknowledging several alarms at once"},
                {"spread", "start", "starting several VMs at once"},
                {"drain", "delete_copies", "deleting the kept copies in a drain"}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (json_path_equals(command, "type", rows[i].type) &&
            json_object_get(command, rows[i].member) != NULL)
            return state_require_cluster_version(st, CLUSTER_VERSION_0_8, rows[i].what, err);
    return 0;
}
