#include "agent/io/host/last_run.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"

static char *path_of(const char *state_dir, const char *uuid)
{
    return xasprintf("%s/last-run/%s", state_dir, uuid);
}

void last_run_record_vm_running_now(const char *state_dir, const char *uuid)
{
    if (state_dir == NULL)
        return;
    _cleanup_(freep) char *directory = path_of(state_dir, ""), *path = path_of(state_dir, uuid);
    mkdir(directory, 0700);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    futimens(fd, NULL);
    close(fd);
}

msec last_run_get_time(const char *state_dir, const char *uuid)
{
    struct stat st;
    if (state_dir == NULL)
        return 0;
    _cleanup_(freep) char *path = path_of(state_dir, uuid);
    if (stat(path, &st) < 0)
        return 0;
    return (msec)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
}

void last_run_delete(const char *state_dir, const char *uuid)
{
    if (state_dir == NULL)
        return;
    _cleanup_(freep) char *path = path_of(state_dir, uuid);
    unlink(path);
}
