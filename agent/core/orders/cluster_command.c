#include "agent/core/orders/cluster_command.h"

#include "agent/core/orders/admin.h"
#include "proto/backup_limit.h"
#include "proto/json_read.h"

static int read_restore(const json_t *command, struct cluster_command *c, struct err *err)
{
    int64_t offset, size;
    if (command_number(command, "offset", CLUSTER_BACKUP_BYTES_MAX, &offset, err) < 0 ||
        command_number(command, "size", CLUSTER_BACKUP_BYTES_MAX, &size, err) < 0 ||
        command_flag(command, "replace", &c->replace, err) < 0 ||
        command_flag(command, "unverified", &c->unverified, err) < 0)
        return -(int)err->code;
    c->part = text_of(command, "source");
    c->offset = (size_t)offset;
    c->size = (size_t)size;
    c->hosts = json_at(command, "hosts");
    if (c->part[0] == '\0' || c->offset + strlen(c->part) > c->size)
        return err_set(err, ERR_INVALID, "command: \"source\" is not a part of a backup");
    JSON_EACH_AT (i, host, c->hosts) {
        const char *name = json_string_value(host);
        if (name == NULL || !admin_is_host_name(name))
            return err_set(err, ERR_INVALID, "command: hosts[%zu] is not a valid host name", i);
    }
    return 0;
}

static int read_shutdown(const json_t *command, struct cluster_command *c, struct err *err)
{
    int64_t seconds;
    if (command_number(command, "timeout_seconds", CLUSTER_TIMEOUT_MAX_S, &seconds, err) < 0 ||
        command_flag(command, "power_off", &c->power_off, err) < 0 ||
        command_flag(command, "force", &c->force, err) < 0)
        return -(int)err->code;
    if (seconds == 0)
        return err_set(err, ERR_INVALID, "command: \"timeout_seconds\" is missing");
    c->timeout = seconds * 1000;
    return 0;
}

int cluster_command_parse(const struct trust_command *t, struct cluster_command *ret,
                          struct err *err)
{
    *ret = (struct cluster_command){0};
    int verb = command_validate(t, FAMILY_CLUSTER, ret->reason, err);
    if (verb < 0)
        return verb;
    ret->verb = (enum cluster_verb)verb;
    if (ret->verb == CLUSTER_RESTORE)
        return read_restore(t->command, ret, err);
    if (ret->verb == CLUSTER_SHUTDOWN)
        return read_shutdown(t->command, ret, err);
    return 0;
}

bool cluster_command_is_last_restore_chunk(const struct cluster_command *c)
{
    return c->verb != CLUSTER_RESTORE || c->offset + strlen(c->part) == c->size;
}
