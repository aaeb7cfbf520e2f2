#include "tls/pki/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/util.h"

#define KEY_FILE_MAX (1 << 20)

static int fill(int fd, const void *data, size_t len, mode_t mode, gid_t group)
{
    if (group != FILE_ANY_GROUP && fchown(fd, (uid_t)-1, group) < 0)
        return -1;
    return fchmod(fd, mode) < 0 || write_all(fd, data, len) < 0 ? -1 : 0;
}

/* A rename is durable only once its directory is. */
static int sync_parent(const char *path)
{
    _cleanup_(freep) char *dir = xstrdup(path);
    char *slash = strrchr(dir, '/');
    if (slash != NULL)
        slash[slash == dir] = '\0';
    _cleanup_(closep) int fd = open(slash != NULL ? dir : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || fsync(fd) < 0 ? -1 : 0;
}

/* A new file inherits its directory's SELinux label, which is wrong for files like /etc/hosts. */
static void copy_label(const char *from, int to)
{
    char label[256];
    ssize_t n = lgetxattr(from, FILE_SELINUX_LABEL, label, sizeof label);
    if (n > 0)
        fsetxattr(to, FILE_SELINUX_LABEL, label, (size_t)n, 0);
}

static int replace_file(const char *path, const void *data, size_t len, mode_t mode, gid_t group,
                        bool syncs, struct err *err)
{
    _cleanup_(freep) char *temporary = xasprintf("%s.XXXXXX", path);
    _cleanup_(closep) int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return file_io_error(err, path);
    copy_label(path, fd);
    int rc = fill(fd, data, len, mode, group);
    if (rc == 0 && syncs)
        rc = fsync(fd);
    if (rc == 0)
        rc = rename(temporary, path);
    if (rc == 0 && syncs)
        rc = sync_parent(path);
    if (rc == 0)
        return 0;
    rc = file_io_error(err, path);
    unlink(temporary);
    return rc;
}

int file_write(const char *path, const void *data, size_t len, mode_t mode, gid_t group,
               struct err *err)
{
    return replace_file(path, data, len, mode, group, true, err);
}

int file_write_unsynced(const char *path, const void *data, size_t len, mode_t mode,
                        struct err *err)
{
    return replace_file(path, data, len, mode, FILE_ANY_GROUP, false, err);
}

int file_write_world_readable(const char *path, const char *text, struct err *err)
{
    return file_write(path, text, strlen(text), FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
}

int file_read_in_dir(const char *directory, const char *name, size_t max, char **ret,
                     struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    return file_read(path, max, ret, NULL, err);
}

int file_write_world_readable_in_dir(const char *directory, const char *name, const char *text,
                                     struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    return file_write_world_readable(path, text, err);
}

int file_write_key(const char *path, const char *pem, mode_t mode, gid_t group, struct err *err)
{
    _cleanup_(freep) char *old = NULL;
    size_t len = 0;
    int rc = file_read(path, KEY_FILE_MAX, &old, &len, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    rc = 0;
    bool keep = old != NULL && strcmp(old, pem) != 0;
    for (unsigned n = 1; keep; n++) {
        _cleanup_(freep) char *copy = xasprintf("%s.replaced-%u", path, n);
        keep = file_exists(copy);
        if (!keep)
            rc = file_write(copy, old, len, FILE_KEY_MODE, FILE_ANY_GROUP, err);
    }
    if (old != NULL)
        explicit_bzero(old, len);
    else if (err != NULL)
        *err = (struct err){0};
    return rc < 0 ? rc : file_write(path, pem, strlen(pem), mode, group, err);
}

int file_make_directory(const char *path, mode_t mode, struct err *err)
{
    _cleanup_(freep) char *partial = xstrdup(path);
    for (char *p = partial; *p != '\0';) {
        p += strspn(p, "/");
        p += strcspn(p, "/");
        char saved = *p;
        *p = '\0';
        struct stat st;
        bool last = saved == '\0' || p[1 + strspn(p + 1, "/")] == '\0';
        bool made = mkdir(partial, last ? mode : 0755) == 0;
        if (!made && (errno != EEXIST || stat(partial, &st) < 0 || !S_ISDIR(st.st_mode))) {
            if (errno == EEXIST)
                errno = ENOTDIR;
            return file_io_error(err, partial);
        }
        if (made && last && chmod(partial, mode) < 0) /* whatever the umask */
            return file_io_error(err, partial);
        *p = saved;
    }
    return 0;
}

bool file_exists(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0;
}
