#include "agent/io/host/storage/pool_storage.h"

#include <fcntl.h>
#include <inttypes.h>
#include <mntent.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/mounts.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* struct xfs_fsop_geom_v1, whose header only xfsprogs installs. */
struct xfs_geometry {
    uint32_t sizes[8];
    uint64_t counts[4];
    uint64_t uuid[2];
    uint32_t features[7];
};

#define XFS_GET_GEOMETRY _IOR('X', 100, struct xfs_geometry)

/* ---- the identity ---- */

static bool read_id(int fd, const struct probe_mount *mount, struct pool_storage *ret)
{
    /* These derive f_fsid from their UUID. Most other types use the device number. */
    static const char *const with_fsid[] = {"ext2", "ext3", "ext4", "btrfs", "tmpfs", NULL};
    if (texts_contain(with_fsid, mount->type)) {
        struct statvfs fs;
        if (fstatvfs(fd, &fs) < 0)
            return false;
        snprintf(ret->id, sizeof ret->id, "%lx", fs.f_fsid);
    } else if (strcmp(mount->type, "xfs") == 0) {
        struct xfs_geometry geometry = {0};
        if (ioctl(fd, XFS_GET_GEOMETRY, &geometry) < 0)
            return false;
        snprintf(ret->id, sizeof ret->id, "%016" PRIx64 "%016" PRIx64, geometry.uuid[0],
                 geometry.uuid[1]);
    } else if (!starts_with(mount->source, "/dev/")) { /* such as a ZFS dataset */
        snprintf(ret->id, sizeof ret->id, "%.255s", mount->source);
    }
    return true;
}

static bool has_files(const char *path)
{
    FOR_EACH_DIR_ENTRY (entry, directory, path)
        if (entry->d_type == DT_REG || entry->d_type == DT_UNKNOWN)
            return true;
    return false;
}

/* Returns where the path leads, without an access that could hang. */
static char *follow(const char *mounts, const char *path)
{
    return mounts_is_on_hung_fuse(mounts, path) ? xstrdup(path) : probe_follow(mounts, path);
}

enum pool_sight pool_storage_read(const char *mounts, const char *directory,
                                  struct pool_storage *ret)
{
    struct probe_mount mount;
    struct stat st;
    *ret = (struct pool_storage){0};
    if (mounts_is_on_hung_fuse(mounts, directory))
        return POOL_UNSEEN;
    _cleanup_(freep) char *real = probe_follow(mounts, directory);
    if (!probe_mount_of(mounts, real, &mount) || strcmp(mount.type, "autofs") == 0)
        return POOL_UNSEEN;
    memcpy(ret->mount_point, mount.target, sizeof ret->mount_point);
    if (mount.shared) {
        snprintf(ret->type, sizeof ret->type, "shared");
        probe_mount_identity(&mount, ret->id, sizeof ret->id);
        return POOL_SEEN;
    }
    if (mounts_is_on_hung_fuse(mounts, real))
        return POOL_UNSEEN;
    _cleanup_(closep) int fd = open(real, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0 || !read_id(fd, &mount, ret))
        return POOL_UNREADABLE;
    memcpy(ret->type, mount.type, sizeof ret->type);
    ret->inode = st.st_ino;
    ret->has_files = has_files(real);
    return POOL_SEEN;
}

static bool is_above(const char *upper, const char *lower)
{
    return strcmp(upper, lower) != 0 && files_is_below(lower, upper);
}

enum pool_change pool_storage_compare(const struct pool_storage *known,
                                      const struct pool_storage *now)
{
    bool is_same_fs = strcmp(known->type, now->type) == 0 && strcmp(known->id, now->id) == 0;
    if (strcmp(known->mount_point, now->mount_point) == 0) {
        /* The root file system cannot be missing, and a rollback gives it another identity. */
        if (strcmp(now->mount_point, "/") == 0)
            return POOL_SAME;
        return is_same_fs ? POOL_SAME : POOL_REPLACED;
    }
    /* Another way leads to the same directory, such as a bind mount of a service's sandbox. */
    if (is_same_fs && known->inode == now->inode)
        return POOL_SAME;
    if (is_above(known->mount_point, now->mount_point))
        return known->has_files ? POOL_COVERED : POOL_NEW_DISK;
    if (is_above(now->mount_point, known->mount_point))
        return POOL_UNMOUNTED;
    return POOL_REPLACED;
}

/* ---- mounts that are missing or dead ---- */

char *pool_storage_find_missing_mount(const char *mounts, const char *fstab, const char *directory)
{
    struct probe_mount mount;
    struct mntent entry;
    char line[4096];
    _cleanup_(freep) char *real = follow(mounts, directory), *text = xasprintf("%s\n", fstab);
    _cleanup_(fclosep) FILE *file = fmemopen(text, strlen(text), "r");
    if (file == NULL || !probe_mount_of(mounts, real, &mount))
        return NULL;
    while (getmntent_r(file, &entry, line, sizeof line) != NULL) {
        if (entry.mnt_dir[0] != '/' || hasmntopt(&entry, MNTOPT_NOAUTO) != NULL)
            continue;
        _cleanup_(freep) char *target = follow(mounts, entry.mnt_dir);
        bool holds_pool = strcmp(target, real) == 0 || is_above(target, real);
        if (holds_pool && is_above(mount.target, target))
            return TAKE_PTR(target);
    }
    return NULL;
}

char *pool_storage_find_dead_entry(const char *mounts, const char *directory)
{
    if (mounts_is_on_hung_fuse(mounts, directory) || probe_is_shared(mounts, directory))
        return NULL;
    _cleanup_(freep) char *real = probe_follow(mounts, directory);
    FOR_EACH_DIR_ENTRY (entry, stream, real) {
        if (entry->d_type == DT_REG || text_is(entry->d_name, ".") || text_is(entry->d_name, ".."))
            continue;
        _cleanup_(freep) char *path = xasprintf("%s/%s", real, entry->d_name);
        _cleanup_(freep) char *target =
            entry->d_type == DT_DIR ? xstrdup(path) : follow(mounts, path);
        if (mounts_is_dead(mounts, target))
            return TAKE_PTR(path);
    }
    return NULL;
}
