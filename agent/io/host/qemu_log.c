#include "agent/io/host/qemu_log.h"

#include "proto/base/util.h"
#include "tls/pki/file.h"

#define LOG_MAX (4u << 20) /* virtlogd rotates a log at 2 MiB */
#define START ": starting up libvirt version: "
#define END ": shutting down, reason="
#define VERSION ", qemu version: "

char *qemu_log_parse_version(const char *log)
{
    const char *start = NULL;
    for (const char *at = log; (at = strstr(at, START)) != NULL; at++)
        start = at;
    /* If that process has ended, the start of the current one was not logged. */
    if (start == NULL || strstr(start, END) != NULL)
        return NULL;
    const char *version = strstr(start, VERSION);
    if (version == NULL || version > start + strcspn(start, "\n"))
        return NULL;
    version += strlen(VERSION);
    size_t len = strspn(version, "0123456789."); /* the package's name follows without a space */
    bool is_plausible = len >= strlen("7.2.0") && len <= strlen("100.100.1000");
    return is_plausible ? xasprintf("%.*s", (int)len, version) : NULL;
}

char *qemu_log_read_version(const char *vm_name)
{
    _cleanup_(freep) char *path = xasprintf("/var/log/libvirt/qemu/%s.log", vm_name);
    _cleanup_(freep) char *log = NULL;
    return file_read(path, LOG_MAX, &log, NULL, NULL) == 0 ? qemu_log_parse_version(log) : NULL;
}
