#include "agent/io/host/storage/sanlock.h"

#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

#define SOCKET "/run/sanlock/sanlock.sock"
#define PID_DIRECTORY "/run/libvirt/qemu"
#define OUTPUT_MAX (1u << 20)
#define QUERY_TIMEOUT_MS 3000
#define ACQUIRE_TIMEOUT_MS 300000 /* sanlock may wait for the lease to expire */
#define OWNER_NAME_MAX 47         /* sanlock 3.8 stores only this much of a host's name */
#define ACQUIRED "lease-acquired"

/* The output of "sanlock client ARGUMENTS", to be freed. NULL if the command has failed. */
static char *run(const char *const *argv, msec timeout, struct err *err)
{
    _cleanup_(freep) char *output = xmalloc(OUTPUT_MAX);
    int status = 0;
    if (command_run(argv, NULL, timeout, output, OUTPUT_MAX, &status, err) < 0)
        return NULL;
    if (status == 0)
        return TAKE_PTR(output);
    const char *text = text_trim(output), *line = strrchr(text, '\n');
    err_set(err, ERR_CONFLICT, "sanlock: %.200s", line != NULL ? line + 1 : text);
    return NULL;
}

/* The length of text up to its count-th colon or its end. sanlock escapes colons in paths. */
static size_t fields(const char *text, unsigned count)
{
    size_t i = 0;
    for (; text[i] != '\0' && text[i] != '\n' && text[i] != ' '; i++)
        if (text[i] == ':' && (i == 0 || text[i - 1] != '\\') && --count == 0)
            break;
    return i;
}

/* The directory in the third field of a lockspace or resource. To be freed. */
static char *directory_of(const char *text)
{
    size_t start = fields(text, 2), end = fields(text, 3);
    while (end > start && text[end - 1] != '/')
        end--;
    return xasprintf("%.*s", (int)(end - start), text + start);
}

/* Another host checks only that it shares the lockspace, so the lease must be stored beside it. */
static bool is_beside_lockspace(const char *status, const char *resource)
{
    _cleanup_(freep) char *start = xasprintf("\ns %.*s:", (int)fields(resource, 1), resource);
    const char *lockspace = strstr(status, start);
    if (lockspace == NULL)
        return false;
    _cleanup_(freep) char *a = directory_of(lockspace + strlen("\ns ")),
                          *b = directory_of(resource);
    return a[0] != '\0' && strcmp(a, b) == 0;
}

char *sanlock_lease_of(const char *status, long pid)
{
    const char *daemon = strstr(status, "our_host_name=");
    if (daemon == NULL || strstr(status, " use_watchdog=1\n") == NULL)
        return NULL;
    daemon += strlen("our_host_name=");
    _cleanup_(freep) char *holder = xasprintf(" p %ld\n", pid);
    for (const char *at = status; (at = strstr(at, "\nr ")) != NULL;) {
        at += strlen("\nr ");
        size_t len = fields(at, 4), end = fields(at, 5);
        if (end == len || strncmp(at + len, ":SH", strlen(":SH")) == 0 ||
            strncmp(at + end, holder, strlen(holder)) != 0 || !is_beside_lockspace(status, at))
            continue;
        char *lease = xasprintf("%.*s %.*s", (int)strcspn(daemon, " \n"), daemon, (int)len, at);
        if (codec_text_ok(lease, CODEC_NAME_MAX))
            return lease;
        free(lease);
    }
    return NULL;
}

bool sanlock_may_use_softdog(const char *root)
{
    _cleanup_(freep) char *socket = xasprintf("%s" SOCKET, root);
    _cleanup_(freep) char *module = xasprintf("%s/sys/module/softdog", root), *users = NULL;
    if (!file_exists(socket) || !file_exists(module))
        return false;
    /* A process that opens the device holds a reference. A built-in driver has no such count. */
    return file_read_in_dir(module, "refcnt", 32, &users, NULL) < 0 || strcmp(users, "0\n") != 0;
}

void sanlock_find_leases(Skein__HostDetail *detail)
{
    static const char *const argv[] = {"sanlock", "client", "status", "-D", NULL};
    struct err err;
    if (detail->n_vms == 0 || access(SOCKET, F_OK) < 0 || sanlock_may_use_softdog(""))
        return;
    _cleanup_(freep) char *status = run(argv, QUERY_TIMEOUT_MS, &err);
    for (size_t i = 0; status != NULL && i < detail->n_vms; i++) {
        Skein__VmDetail *vm = detail->vms[i];
        _cleanup_(freep) char *path = xasprintf(PID_DIRECTORY "/%s.pid", vm->name), *pid = NULL;
        if (vm->state == SKEIN__VM_STATE__VM_RUNNING && file_read(path, 32, &pid, NULL, &err) == 0)
            vm->lease = sanlock_lease_of(status, strtol(pid, NULL, 10));
    }
}

bool sanlock_host_status_lists_lease_owner(const char *hosts, const char *lease)
{
    int len = (int)strcspn(lease, " ");
    _cleanup_(freep) char *whole = xasprintf("owner_name=%.*s\n", len, lease),
                          *cut = xasprintf("owner_name=%.*s\n", MIN(len, OWNER_NAME_MAX), lease);
    return strstr(hosts, whole) != NULL || strstr(hosts, cut) != NULL;
}

int sanlock_try_lease(const char *lease, struct err *err)
{
    const char *resource = strchr(lease, ' ');
    if (resource == NULL)
        return err_set(err, ERR_INVALID, "the lease is malformed");
    if (access(SOCKET, F_OK) < 0)
        return err_set(err, ERR_UNSUPPORTED, "sanlock is not running on the fencer");
    resource++;
    _cleanup_(freep) char *lockspace = xasprintf("%.*s", (int)fields(resource, 1), resource);
    const char *const list[] = {"sanlock", "client", "host_status", "-s", lockspace, "-D", NULL};
    _cleanup_(freep) char *hosts = run(list, QUERY_TIMEOUT_MS, err);
    /* A lockspace on local storage has the same name and path, but other members. */
    if (hosts == NULL || !sanlock_host_status_lists_lease_owner(hosts, lease))
        return err_set(err, ERR_UNSUPPORTED,
                       "the fencer does not share the sanlock lockspace %s with the host",
                       lockspace);
    const char *const acquire[] = {"sanlock", "client",    "command", "-r", resource,
                                   "-c",      "/bin/echo", ACQUIRED,  NULL};
    _cleanup_(freep) char *output = run(acquire, ACQUIRE_TIMEOUT_MS, err);
    if (output == NULL)
        return -(int)err->code;
    return strstr(output, ACQUIRED) != NULL
               ? 0
               : err_set(err, ERR_CONFLICT, "sanlock did not confirm the lease");
}
