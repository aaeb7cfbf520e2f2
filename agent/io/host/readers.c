#include "agent/io/host/readers.h"

#include <dirent.h>
#include <limits.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "proto/base/util.h"

/* qemu-img and qemu-nbd are readers. RHEL calls its emulator qemu-kvm, and Debian has a link kvm.
 */
static bool is_emulator(const char *pid)
{
    static const char *const names[] = {"qemu-system-", "qemu-kvm\n", "kvm\n"};
    _cleanup_(freep) char *path = xasprintf("/proc/%s/comm", pid);
    _cleanup_(freep) char *name = probe_read_text(path);
    for (size_t i = 0; name != NULL && i < ARRAY_SIZE(names); i++)
        if (strncmp(name, names[i], strlen(names[i])) == 0)
            return true;
    return false;
}

static bool has_open(const char *pid, const char *path)
{
    _cleanup_(freep) char *directory = xasprintf("/proc/%s/fd", pid);
    DIR *files = opendir(directory);
    bool found = false;
    if (files == NULL)
        return false;
    for (const struct dirent *fd; !found && (fd = readdir(files)) != NULL;) {
        char target[PATH_MAX];
        ssize_t len = readlinkat(dirfd(files), fd->d_name, target, sizeof target);
        found = len == (ssize_t)strlen(path) && memcmp(target, path, (size_t)len) == 0;
    }
    closedir(files);
    return found;
}

bool readers_exist(const char *path)
{
    DIR *processes = opendir("/proc");
    bool found = false;
    if (processes == NULL)
        return false;
    for (const struct dirent *p; !found && (p = readdir(processes)) != NULL;) {
        long pid = strtol(p->d_name, NULL, 10);
        found = pid > 0 && pid != getpid() && !is_emulator(p->d_name) && has_open(p->d_name, path);
    }
    closedir(processes);
    return found;
}
