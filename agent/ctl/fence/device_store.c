#include "agent/ctl/fence/device_store.h"

#include <errno.h>
#include <unistd.h>

#include "proto/base/installed.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

int device_store_load(const char *path, struct fence_devices *ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (access(path, F_OK) < 0 && errno == ENOENT)
        return 0;
    if (file_read_text(path, FENCE_FILE_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    return fence_devices_parse(text, ret, err) < 0 ? err_wrap(err, "%s", path) : 0;
}

int device_store_save(const char *directory, const char *path, const struct fence_devices *devices,
                      struct err *err)
{
    _cleanup_(freep) char *text = fence_devices_format(devices);
    if (devices->n == 0)
        return unlink(path) == 0 ? 0 : err_set(err, ERR_IO, "cannot remove %s: %m", path);
    if (file_make_directory(directory, 0700, err) < 0)
        return -(int)err->code;
    return file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

int device_query_start(const struct fence_device *device, struct run *ret, struct err *err)
{
    _cleanup_(freep) char *wrappers = installed_path("lib/skein");
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(device, "status", wrappers);
    const char *const argv[] = {command.wrapper != NULL ? command.wrapper : command.program, NULL};
    if (access(command.program, X_OK) < 0)
        return err_set(err, ERR_NOT_FOUND,
                       "cannot run %s (%m); check the name, and install the package fence-agents",
                       command.program);
    for (char **variable = command.variables; *variable != NULL; variable++)
        putenv(*variable);
    int rc = run_start(argv, command.input, strlen(command.input), ret, err);
    if (command.variables[0] != NULL) {
        unsetenv("IPMI_PASSWORD");
        unsetenv("SKEIN_IPMI_KG");
    }
    return rc;
}

int device_query_end(const struct fence_device *device, struct run *run, bool *ret_on,
                     struct err *err)
{
    _cleanup_(freep) char *out = NULL, *errors = NULL;
    int status = run_end(run, &out, &errors);
    _cleanup_(freep) char *output = xasprintf("%s\n%s", errors, out);
    const char *unknown = strstr(output, "unknown option '");
    if (unknown != NULL) {
        unknown += strlen("unknown option '");
        return err_set(err, ERR_INVALID, "%s has no option %.*s; see: man %s", device->agent,
                       (int)strcspn(unknown, "='\n"), unknown, device->agent);
    }
    return fence_command_result(device, status, output, ret_on, err);
}
