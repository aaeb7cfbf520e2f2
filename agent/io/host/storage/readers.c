#include "agent/io/host/storage/readers.h"

#include <limits.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

/* Returns true if the process is a QEMU system emulator, as opposed to qemu-img or qemu-nbd. The
 * emulator is called qemu-kvm on RHEL, and may be called kvm on Debian. */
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
    FOR_EACH_DIR_ENTRY (fd, files, directory) {
        char target[PATH_MAX];
        ssize_t len = readlinkat(dirfd(files), fd->d_name, target, sizeof target);
        if (len == (ssize_t)strlen(path) && memcmp(target, path, (size_t)len) == 0)
            return true;
    }
    return false;
}

bool file_is_open_in_other_process(const char *path)
{
    FOR_EACH_DIR_ENTRY (p, processes, "/proc") {
        long pid = strtol(p->d_name, NULL, 10);
        if (pid > 0 && pid != getpid() && !is_emulator(p->d_name) && has_open(p->d_name, path))
            return true;
    }
    return false;
}
