#include "agent/io/managers/nova/server.h"

#include "proto/base/shell.h"
#include "proto/json_read.h"

#define SERVER_STATE "OS-EXT-STS:vm_state"

json_t *nova_server_essence(const json_t *server)
{
    static const char *const kept[] = {"id",        "name",      "tenant_id", "status",
                                       "flavor",    "locked",    SERVER_HOST, "locked_reason",
                                       SERVER_TASK, SERVER_STATE};
    json_t *essence = json_object();
    JSON_COPY_MEMBERS(essence, server, kept);
    return essence;
}

const json_t *nova_server_specs(const json_t *server)
{
    return json_object_get(json_object_get(server, "flavor"), "extra_specs");
}

bool nova_server_is_unknown(const json_t *server)
{
    return json_path_equals(server, "status", "UNKNOWN") &&
           json_path_equals(server, SERVER_STATE, "");
}

bool nova_server_runs(const json_t *server)
{
    return json_path_equals(server, SERVER_STATE, "active") ||
           json_path_equals(server, SERVER_STATE, "paused");
}

const char *nova_server_busy(const json_t *server)
{
    const char *task = json_string_by_key(server, SERVER_TASK);
    if (strncmp(task, "rebuild", 7) == 0) /* Nova has one word for both */
        return "rebuilding or evacuating";
    if (strncmp(task, "resize", 6) == 0)
        return "resizing or cold-migrating";
    if (task[0] != '\0')
        return task;
    if (json_path_equals(server, SERVER_STATE, "resized"))
        return "waiting for a resize to be confirmed";
    return json_path_equals(server, SERVER_STATE, "building") ? "building" : NULL;
}

char *nova_server_refusal(const json_t *server)
{
    const char *id = json_string_by_key(server, "id");
    /* Nova lets an admin pass a lock, and the credential is an admin's. */
    if (json_is_true(json_object_get(server, "locked"))) {
        const char *why = json_string_by_key(server, "locked_reason");
        int len = (int)MIN(strcspn(why, ";"), (size_t)80); /* a semicolon would begin the remedy */
        return xasprintf("the server is locked in Nova%s%.*s%s; %s", len > 0 ? " (" : "", len, why,
                         len > 0 ? ")" : "", SHELL("openstack server unlock %s", id));
    }
    if (nova_server_runs(server) || nova_server_busy(server) != NULL)
        return NULL;
    return xasprintf("the server's status in Nova is %.20s, but only active and paused servers can "
                     "be live-migrated; %s",
                     json_string_by_key(server, "status"),
                     SHELL("openstack server %s %s",
                           json_path_equals(server, SERVER_STATE, "stopped") ? "migrate" : "show",
                           id));
}
