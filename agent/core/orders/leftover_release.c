#include "agent/core/orders/leftover_release.h"

#include <stdio.h>

#define TYPE "leftover-release"

int leftover_release_read(const struct trust_command *c, const char *host,
                          struct leftover_release *ret, struct err *err)
{
    struct leftover_release r = {0};
    char named[HV_NAME_MAX];
    const json_t *o = c->command;
    if (command_type(c) == NULL || strcmp(command_type(c), TYPE) != 0)
        return err_set(err, ERR_INVALID, "command: the type is not \"" TYPE "\"");
    int rc = command_validate(c, FAMILY_SHELL, r.reason, err);
    if (rc == -ERR_DENIED)
        return err_set(err, ERR_DENIED,
                       "%s has no role that may release disks; this requires the operator or "
                       "admin role",
                       c->person);
    if (rc < 0 || command_text(o, "host", true, named, sizeof named, err) < 0 ||
        command_text(o, "path", true, r.path, sizeof r.path, err) < 0 ||
        command_text(o, "uuid", true, r.uuid, sizeof r.uuid, err) < 0 ||
        command_text(o, "runs_on", true, r.runs_on, sizeof r.runs_on, err) < 0 ||
        command_number(o, "since_ms", TIME_MAX, &r.since, err) < 0)
        return -(int)err->code;
    if (strcmp(named, host) != 0)
        return err_set(err, ERR_DENIED, "the command releases a file on %s, not on %s", named,
                       host);
    if (r.since <= 0 || !uuid_is_valid(r.uuid))
        return err_set(err, ERR_INVALID,
                       "command: expected a positive \"since_ms\" and a VM's \"uuid\"");
    snprintf(r.person, sizeof r.person, "%s", c->person);
    memcpy(r.digest, c->digest, sizeof r.digest);
    *ret = r;
    return 0;
}
