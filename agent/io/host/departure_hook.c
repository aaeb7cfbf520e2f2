#include "agent/io/host/departure_hook.h"

#include "agent/io/base/command_run.h"
#include "proto/base/process.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

/* The host has already announced its standby. After 14 s of silence, it would count as asleep. */
#define TIMEOUT_MS 8000

int departure_hook_run(const char *hooks, const char *reason, const char *host, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/may-leave", hooks);
    const char *const argv[] = {path, reason, host, NULL};
    char output[1024] = "";
    struct err failure;
    int status = 0;
    if (!file_exists(path))
        return 0;
    if (command_check_owner(hooks, &failure) < 0 || command_check_owner(path, &failure) < 0 ||
        command_run(argv, NULL, TIMEOUT_MS, output, sizeof output, &status, &failure) < 0)
        return err_set(err, ERR_CONFLICT, "%s must stay up: %s", host, failure.msg);
    if (status == 0)
        return 0;
    const char *line = process_last_line(output);
    return err_set(err, ERR_CONFLICT, "%s must stay up: %s exited with status %d%s%s", host, path,
                   status, line[0] != '\0' ? ": " : "", line);
}
