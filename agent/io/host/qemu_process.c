#include "agent/io/host/qemu_process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "agent/io/host/probe.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

char *qemu_process_read_arguments(pid_t pid)
{
    _cleanup_(freep) char *path = xasprintf("/proc/%d/cmdline", (int)pid), *argument = NULL;
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    struct buf all = {0};
    size_t size = 0;
    while (getdelim(&argument, &size, '\0', file) > 0)
        buf_addf(&all, "%s\n", argument);
    return buf_take(&all);
}

char *qemu_process_get_pid_file(const char *name)
{
    static const char special[] = "<>&\"'";
    static const char *const entities[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&apos;"};
    struct buf path = {0};
    buf_adds(&path, QEMU_RUN_DIRECTORY "/");
    for (const char *c = name; *c != '\0'; c++) {
        const char *found = strchr(special, *c);
        if (found != NULL)
            buf_adds(&path, entities[found - special]);
        else
            buf_add(&path, c, 1);
    }
    buf_adds(&path, ".pid");
    return buf_take(&path);
}

int qemu_process_find(const char *name, const char *uuid, pid_t *ret, struct err *err)
{
    _cleanup_(freep) char *path = qemu_process_get_pid_file(name);
    _cleanup_(freep) char *text = probe_read_text(path);
    if (text == NULL)
        return err_set(err, ERR_NOT_FOUND, "QEMU has no PID file in " QEMU_RUN_DIRECTORY);
    pid_t pid = (pid_t)strtol(text, NULL, 10);
    _cleanup_(freep) char *arguments = qemu_process_read_arguments(pid);
    if (arguments == NULL || strstr(arguments, uuid) == NULL)
        return err_set(err, ERR_NOT_FOUND, "QEMU's process is not visible in /proc");
    *ret = pid;
    return 0;
}

void qemu_process_read_account(pid_t pid, uid_t *ret_user, gid_t *ret_group)
{
    _cleanup_(freep) char *path = xasprintf("/proc/%d/status", (int)pid);
    _cleanup_(freep) char *status = probe_read_text(path);
    const char *user = status != NULL ? strstr(status, "\nUid:") : NULL;
    const char *group = status != NULL ? strstr(status, "\nGid:") : NULL;
    if (user == NULL || group == NULL)
        return;
    *ret_user = (uid_t)strtoul(user + strlen("\nUid:"), NULL, 10);
    *ret_group = (gid_t)strtoul(group + strlen("\nGid:"), NULL, 10);
}

static void add_file(struct open_files *files, const char *name, const struct statx *st)
{
    struct open_file file = {.fd = (int)strtol(name, NULL, 10)};
    if (S_ISREG(st->stx_mode))
        file.identity = (struct file_identity){
            .device = makedev(st->stx_dev_major, st->stx_dev_minor), .inode = st->stx_ino};
    else if (S_ISBLK(st->stx_mode))
        file.identity = (struct file_identity){
            .is_device = true, .device = makedev(st->stx_rdev_major, st->stx_rdev_minor)};
    else
        return;
    ARRAY_APPEND(files->items, files->n, files->cap, file);
}

int qemu_process_list_files(pid_t pid, struct open_files *ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/proc/%d/fd", (int)pid);
    _cleanup_(freep) char *program = xasprintf("/proc/%d/exe", (int)pid);
    char first;
    /* This link has the same protection as the descriptors, and involves no file's permissions. */
    if (readlink(program, &first, 1) < 0 || access(path, R_OK) < 0)
        return err_set(err, ERR_DENIED, "QEMU's descriptors are unreadable (%s)",
                       errno == EACCES ? "Skein lacks CAP_SYS_PTRACE" : strerror(errno));
    *ret = (struct open_files){0};
    FOR_EACH_DIR_ENTRY (entry, dir, path) {
        struct statx st;
        if (statx(dirfd(dir), entry->d_name, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &st) == 0)
            add_file(ret, entry->d_name, &st);
    }
    return 0;
}

void open_files_done(struct open_files *files)
{
    free(files->items);
    *files = (struct open_files){0};
}
