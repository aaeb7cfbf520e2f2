#include "agent/io/host/storage/kept_copies.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/limits.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "agent/io/host/storage/kept_deletions.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define SUFFIX ".kept"
#define SUFFIX_MAX 8 /* also of other files in the directory */
#define DEPTH_MAX 2  /* the directory, and the spools in it */
#define PRIVATE_MODE (S_IRUSR | S_IWUSR)
#define ACL_ATTRIBUTE "system.posix_acl_access"

/* It takes the place of the qcow2 header, the LUKS header or the partition table. */
static const char notice[KEPT_COPIES_NOTICE_BYTES] =
    "This is not a disk image. Skein keeps it to speed up a later migration (see skein copies).\n";
static const char incomplete_notice[KEPT_COPIES_NOTICE_BYTES] =
    "This is not a disk image. Skein keeps it to continue an unfinished transfer (see skein "
    "copies).\n";

/* ---- names ---- */

char *kept_copies_format_path(const char *disk, const char *uuid, const char *suffix)
{
    const char *name = strrchr(disk, '/') + 1;
    return xasprintf("%.*s" KEPT_COPIES_DIRECTORY "/%s_%s%s", (int)(name - disk), disk, uuid, name,
                     suffix);
}

static char *directory_of(const char *path)
{
    return xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
}

/* Fills the paths and the UUID, or returns false if the path is not that of a kept copy. */
static bool parse_path(const char *path, struct kept_copy *ret)
{
    if (path[0] != '/' || strlen(path) >= sizeof ret->path || !ends_with(path, SUFFIX))
        return false;
    _cleanup_(freep) char *directory = directory_of(path);
    const char *name = strrchr(path, '/') + 1;
    if (!ends_with(directory, "/" KEPT_COPIES_DIRECTORY))
        return false;
    if (strlen(name) <= UUID_SIZE + strlen(SUFFIX) || name[UUID_SIZE - 1] != '_')
        return false;
    snprintf(ret->path, sizeof ret->path, "%s", path);
    snprintf(ret->uuid, sizeof ret->uuid, "%.*s", UUID_SIZE - 1, name);
    snprintf(ret->disk, sizeof ret->disk, "%.*s%.*s",
             (int)(strlen(directory) - strlen(KEPT_COPIES_DIRECTORY)), directory,
             (int)(strlen(name) - UUID_SIZE - strlen(SUFFIX)), name + UUID_SIZE);
    return uuid_is_valid(ret->uuid);
}

bool kept_copies_has_path(const char *path)
{
    struct kept_copy copy;
    return parse_path(path, &copy);
}

bool kept_copies_is_private(const char *path)
{
    struct stat st;
    if (lstat(path, &st) < 0 || !S_ISDIR(st.st_mode))
        return false;
    return st.st_uid == geteuid() && (st.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

int kept_copies_make_directory(const char *disk, struct err *err)
{
    _cleanup_(freep) char *parent = directory_of(disk);
    _cleanup_(freep) char *path = xasprintf("%s/" KEPT_COPIES_DIRECTORY, parent);
    if (mkdir(path, S_IRWXU) < 0 && errno != EEXIST)
        return err_set(err, ERR_IO, "cannot create %s: %s", path, strerror(errno));
    if (!kept_copies_is_private(path))
        return err_set(err, ERR_DENIED, "%s is not a directory that only root can enter", path);
    return 0;
}

bool kept_copies_can_add(const char *disk, const char *uuid)
{
    struct stat st;
    _cleanup_(freep) char *parent = directory_of(disk);
    _cleanup_(freep) char *store = xasprintf("%s/" KEPT_COPIES_DIRECTORY, parent);
    if (strlen(uuid) + strlen(strrchr(disk, '/')) + SUFFIX_MAX > NAME_MAX)
        return false;
    if (faccessat(AT_FDCWD, parent, W_OK, AT_EACCESS) < 0)
        return false;
    return lstat(store, &st) < 0 || kept_copies_is_private(store);
}

/* ---- the list ---- */

void kept_copies_done(struct kept_copies *copies)
{
    free(copies->items);
}

static int compare_ages(const void *a, const void *b)
{
    const struct kept_copy *x = a, *y = b;
    return x->since != y->since ? (x->since > y->since) - (x->since < y->since)
                                : strcmp(x->path, y->path);
}

static bool is_incomplete(const char *path)
{
    char first[KEPT_COPIES_NOTICE_BYTES];
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 || read(fd, first, sizeof first) != (ssize_t)sizeof first)
        return true;
    return memcmp(first, notice, sizeof first) != 0;
}

void kept_copies_list(const char *directory, struct kept_copies *copies)
{
    _cleanup_(freep) char *store = xasprintf("%s/" KEPT_COPIES_DIRECTORY, directory);
    FOR_EACH_DIR_ENTRY (entry, dir, store) {
        struct kept_copy copy;
        struct stat st;
        _cleanup_(freep) char *path = xasprintf("%s/%s", store, entry->d_name);
        if (!parse_path(path, &copy) || lstat(path, &st) < 0 || !S_ISREG(st.st_mode))
            continue;
        copy.device = st.st_dev;
        copy.bytes = (uint64_t)st.st_blocks * S_BLKSIZE;
        copy.since = (msec)st.st_mtime * 1000;
        copy.is_incomplete = is_incomplete(path);
        ARRAY_APPEND(copies->items, copies->n, copies->cap, copy);
    }
    ARRAY_SORT(copies->items, copies->n, compare_ages);
}

/* ---- keeping and taking ---- */

/* libvirt would refuse to start a VM with a file that seems to be lent to another one. */
static void forget_libvirt_owners(int fd)
{
    _cleanup_(freep) char *names = xmalloc(XATTR_LIST_MAX);
    ssize_t size = flistxattr(fd, names, XATTR_LIST_MAX);
    for (ssize_t at = 0; at < size; at += (ssize_t)strlen(names + at) + 1)
        if (starts_with(names + at, "trusted.libvirt."))
            fremovexattr(fd, names + at);
}

/* Returns -1 with errno set. */
static int write_notice(const char *path, const char text[KEPT_COPIES_NOTICE_BYTES])
{
    _cleanup_(closep) int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    return fd < 0 ? -1 : write_all(fd, text, KEPT_COPIES_NOTICE_BYTES);
}

/* This process may change and write only the files that it owns. Returns -1 with errno set. */
static int disable(const char *path, const char text[KEPT_COPIES_NOTICE_BYTES])
{
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 || fchown(fd, geteuid(), getegid()) < 0)
        return -1;
    fremovexattr(fd, ACL_ATTRIBUTE); /* the mode masks an ACL that remains */
    forget_libvirt_owners(fd);
    if (fchmod(fd, PRIVATE_MODE) < 0)
        return -1;
    return write_notice(path, text);
}

static int add(const char *disk, const char *uuid, const char text[KEPT_COPIES_NOTICE_BYTES],
               struct err *err)
{
    struct stat st;
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    if (lstat(disk, &st) < 0 || !S_ISREG(st.st_mode) || st.st_nlink != 1)
        return err_set(err, ERR_UNSUPPORTED, "%s is not a regular file with one name", disk);
    if (st.st_size == 0)
        return err_set(err, ERR_UNSUPPORTED, "%s is empty", disk);
    if (kept_copies_make_directory(disk, err) < 0)
        return -(int)err->code;
    /* The rename comes first, so that no crash leaves a damaged file under the disk's name. */
    if (rename(disk, path) < 0)
        return err_set(err, ERR_IO, "cannot rename %s: %s", disk, strerror(errno));
    _cleanup_(freep) char *parent = directory_of(disk);
    _cleanup_(closep) int directory = open(parent, O_RDONLY | O_CLOEXEC | O_DIRECTORY);
    if (directory < 0 || fsync(directory) < 0 || disable(path, text) < 0)
        unlink(path);
    return 0;
}

int kept_copies_add(const char *disk, const char *uuid, struct err *err)
{
    return add(disk, uuid, notice, err);
}

static void release_unwritten_space(int fd)
{
    off_t size = lseek(fd, 0, SEEK_END), hole = 0, data = 0;
    /* Unwritten space counts as data for as long as it is in the page cache. */
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    while (data < size && (hole = lseek(fd, data, SEEK_HOLE)) >= 0 && hole < size) {
        data = lseek(fd, hole, SEEK_DATA);
        if (data < 0)
            data = size;
        if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, hole, data - hole) < 0)
            return;
    }
}

int kept_copies_add_unfinished(const char *disk, const char *uuid, struct err *err)
{
    if (add(disk, uuid, incomplete_notice, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    _cleanup_(closep) int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0)
        release_unwritten_space(fd);
    return 0;
}

int kept_copies_create(const char *disk, const char *uuid, char **ret_path, struct err *err)
{
    struct stat st;
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    if (kept_copies_make_directory(disk, err) < 0)
        return -(int)err->code;
    /* A backup tool may have linked the file, and its other name must not change. */
    if (lstat(path, &st) == 0 && (!S_ISREG(st.st_mode) || st.st_nlink != 1))
        unlink(path);
    _cleanup_(closep) int fd =
        open(path, O_RDONLY | O_CLOEXEC | O_CREAT | O_NOFOLLOW, PRIVATE_MODE);
    if (fd < 0 || disable(path, incomplete_notice) < 0)
        return err_set(err, ERR_IO, "cannot be created: %s", strerror(errno));
    *ret_path = TAKE_PTR(path);
    return 0;
}

void kept_copies_mark_complete(const char *path)
{
    write_notice(path, notice); /* after a failure, the copy only looks incomplete */
}

uint64_t kept_copies_measure(const char *disk, const char *uuid)
{
    struct stat st;
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    return lstat(path, &st) == 0 ? (uint64_t)st.st_blocks * S_BLKSIZE : 0;
}

/* Returns -1 with errno set. */
static int copy_access(int from, int to)
{
    struct stat st;
    _cleanup_(freep) char *acl = xmalloc(XATTR_SIZE_MAX);
    ssize_t size = fgetxattr(from, ACL_ATTRIBUTE, acl, XATTR_SIZE_MAX);
    if (fstat(from, &st) < 0 || fchmod(to, st.st_mode & ACCESSPERMS) < 0)
        return -1;
    if (size > 0 && fsetxattr(to, ACL_ATTRIBUTE, acl, (size_t)size, 0) < 0)
        return -1;
    return fchown(to, st.st_uid, st.st_gid);
}

static void discard(const char *path, const char *reason)
{
    kept_copies_delete(path, &(struct kept_deletion){.reason = reason, .waits = true},
                       &(struct err){0});
}

void kept_copies_take(const char *disk, const char *uuid)
{
    struct stat st;
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    _cleanup_(freep) char *store = directory_of(path);
    if (!kept_copies_is_private(store) || lstat(path, &st) < 0)
        return;
    /* A backup tool may have linked the file, and its other name must not change. */
    if (!S_ISREG(st.st_mode) || st.st_nlink != 1 || disable(path, notice) < 0) {
        discard(path, "a move could not use it");
        return;
    }
    _cleanup_(closep) int empty = open(disk, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    _cleanup_(closep) int kept = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (copy_access(empty, kept) < 0 || rename(path, disk) < 0)
        discard(path, "a move could not use it");
}

void kept_copies_forget(const char *disk, const char *uuid)
{
    _cleanup_(freep) char *path = kept_copies_format_path(disk, uuid, SUFFIX);
    discard(path, "a move sent the whole disk");
}

/* ---- deleting ---- */

static void *close_file(void *arg)
{
    _cleanup_(freep) int *fd = arg;
    close(*fd);
    return NULL;
}

/* The last close frees the blocks, which takes seconds for a large file. */
static void close_in_background(int fd)
{
    pthread_t thread;
    int *arg = xmemdup(&fd, sizeof fd);
    if (pthread_create(&thread, NULL, close_file, arg) == 0)
        pthread_detach(thread);
    else
        close_file(arg);
}

int kept_copies_delete(const char *path, const struct kept_deletion *how, struct err *err)
{
    struct kept_copy copy = {0};
    struct stat st;
    if (!parse_path(path, &copy))
        return err_set(err, ERR_INVALID, "%s is not a kept copy", path);
    if (lstat(path, &st) == 0)
        copy.bytes = (uint64_t)st.st_blocks * S_BLKSIZE;
    int fd = how->waits ? -1 : open(path, O_PATH | O_CLOEXEC | O_NOFOLLOW);
    int error = unlink(path) < 0 ? errno : 0;
    if (fd >= 0)
        close_in_background(fd);
    if (error != 0 && error != ENOENT)
        return err_set(err, ERR_IO, "cannot delete %s: %s", path, strerror(error));
    if (error == 0)
        kept_deletions_add(&copy, how, clock_wall());
    return error == 0;
}

static int remove_entry(const char *path, const struct stat *st _unused_, int kind _unused_,
                        struct FTW *position _unused_)
{
    return remove(path);
}

int kept_copies_delete_all(const char *directory, struct err *err)
{
    _cleanup_(freep) char *store = xasprintf("%s/" KEPT_COPIES_DIRECTORY, directory);
    if (!kept_copies_is_private(store))
        return 0;
    if (nftw(store, remove_entry, DEPTH_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) < 0)
        return err_set(err, ERR_IO, "cannot delete %s: %s", store, strerror(errno));
    return 1;
}
