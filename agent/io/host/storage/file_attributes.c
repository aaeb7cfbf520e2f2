#include "agent/io/host/storage/file_attributes.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/fs.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define ACL_ATTRIBUTE "system.posix_acl_access"
#define REMEMBERED_OWNER_ATTRIBUTE "trusted.libvirt.security.dac" /* "+UID:+GID" */
#define ACL_ENTRIES_MAX 512 /* more than one block of ext4 holds */
#define LOOKUP_BYTES 65536  /* for a group with thousands of members */
#define AGENT_ACCOUNT "skein"
#define NO_ID UINT32_MAX

struct acl {
    struct posix_acl_xattr_header header;
    struct posix_acl_xattr_entry entries[ACL_ENTRIES_MAX];
};

/* ---- names ---- */

static char *name_of_user(uid_t id, struct account qemu)
{
    struct passwd entry, *found = NULL;
    if (id == qemu.user)
        return xstrdup(ATTRIBUTES_QEMU);
    _cleanup_(freep) char *buffer = xmalloc(LOOKUP_BYTES);
    getpwuid_r(id, &entry, buffer, LOOKUP_BYTES, &found);
    bool is_named = found != NULL && codec_text_ok(found->pw_name, CODEC_NAME_MAX / 2);
    return is_named ? xstrdup(found->pw_name) : xasprintf("+%u", id);
}

static char *name_of_group(gid_t id, struct account qemu)
{
    struct group entry, *found = NULL;
    if (id == qemu.group)
        return xstrdup(ATTRIBUTES_QEMU);
    _cleanup_(freep) char *buffer = xmalloc(LOOKUP_BYTES);
    getgrgid_r(id, &entry, buffer, LOOKUP_BYTES, &found);
    bool is_named = found != NULL && codec_text_ok(found->gr_name, CODEC_NAME_MAX / 2);
    return is_named ? xstrdup(found->gr_name) : xasprintf("+%u", id);
}

static uint32_t look_up(const char *name, bool is_group)
{
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;
    if (name[0] == '+')
        return (uint32_t)strtoul(name, NULL, 10);
    _cleanup_(freep) char *buffer = xmalloc(LOOKUP_BYTES);
    if (is_group) {
        getgrnam_r(name, &group, buffer, LOOKUP_BYTES, &found_group);
        return found_group != NULL ? found_group->gr_gid : NO_ID;
    }
    getpwnam_r(name, &user, buffer, LOOKUP_BYTES, &found_user);
    return found_user != NULL ? found_user->pw_uid : NO_ID;
}

/* The attributes pass through the agent, which must not give itself a VM's disk. */
static uint32_t map_name(const char *name, bool is_group, struct account qemu)
{
    if (name == NULL)
        return NO_ID;
    if (strcmp(name, ATTRIBUTES_QEMU) == 0)
        return is_group ? qemu.group : qemu.user;
    uint32_t id = look_up(name, is_group);
    return id == look_up(AGENT_ACCOUNT, is_group) ? NO_ID : id;
}

/* ---- the original ---- */

static void add_entry(Skein__FileAttributes *a, bool is_group, char *name, uint32_t permissions)
{
    Skein__AclEntry *entry =
        ARRAY_PUSH(a->acl, a->n_acl, codec_new_message(&skein__acl_entry__descriptor));
    entry->name = name;
    CODEC_SET(entry, is_group, is_group);
    CODEC_SET(entry, permissions, permissions);
}

/* With an ACL, the group bits of st_mode are the mask, and the group has an entry of its own. */
static void read_acl(const char *path, struct account qemu, Skein__FileAttributes *a)
{
    struct acl acl;
    ssize_t size = getxattr(path, ACL_ATTRIBUTE, &acl, sizeof acl);
    if (size < (ssize_t)sizeof acl.header)
        return;
    for (size_t i = 0; i < ((size_t)size - sizeof acl.header) / sizeof *acl.entries; i++) {
        unsigned tag = le16toh(acl.entries[i].e_tag), bits = le16toh(acl.entries[i].e_perm);
        uint32_t id = le32toh(acl.entries[i].e_id);
        if (tag == ACL_USER)
            add_entry(a, false, name_of_user(id, qemu), bits);
        else if (tag == ACL_GROUP)
            add_entry(a, true, name_of_group(id, qemu), bits);
        else if (tag == ACL_GROUP_OBJ)
            CODEC_SET(a, group_permissions, bits);
    }
}

static bool is_no_cow(const char *path)
{
    int flags = 0;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    return fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) != 0;
}

Skein__FileAttributes *file_attributes_read(const char *path, struct account qemu)
{
    struct stat st;
    if (path == NULL || stat(path, &st) < 0 || !S_ISREG(st.st_mode))
        return NULL;
    Skein__FileAttributes *a = codec_new_message(&skein__file_attributes__descriptor);
    a->owner = name_of_user(st.st_uid, qemu);
    a->group = name_of_group(st.st_gid, qemu);
    CODEC_SET(a, mode, st.st_mode & ACCESSPERMS);
    read_acl(path, qemu, a);
    a->has_no_cow = a->no_cow = is_no_cow(path);
    return a;
}

bool file_attributes_read_remembered_owner(const char *path, struct account qemu,
                                           Skein__FileAttributes *a)
{
    char text[32] = "", *end = NULL;
    if (getxattr(path, REMEMBERED_OWNER_ATTRIBUTE, text, sizeof text - 1) <= 0 || text[0] != '+')
        return false;
    uid_t user = (uid_t)strtoul(text, &end, 10);
    if (!starts_with(end, ":+"))
        return false;
    gid_t group = (gid_t)strtoul(end + 1, &end, 10);
    if (*end != '\0')
        return false;
    free(a->owner);
    free(a->group);
    a->owner = name_of_user(user, qemu);
    a->group = name_of_group(group, qemu);
    return true;
}

bool file_attributes_can_read_remembered_owners(void)
{
    return geteuid() == 0 && prctl(PR_CAPBSET_READ, CAP_SYS_ADMIN) == 1;
}

/* ---- the copy ---- */

const char *file_attributes_find_unknown_name(const Skein__FileAttributes *a, struct account qemu)
{
    if (a->owner != NULL && map_name(a->owner, false, qemu) == NO_ID)
        return a->owner;
    if (a->group != NULL && map_name(a->group, true, qemu) == NO_ID)
        return a->group;
    for (size_t i = 0; i < a->n_acl; i++)
        if (map_name(a->acl[i]->name, a->acl[i]->is_group, qemu) == NO_ID)
            return a->acl[i]->name;
    return NULL;
}

struct file_permissions file_attributes_map(const Skein__FileAttributes *a, struct account qemu)
{
    if (a == NULL)
        return (struct file_permissions){.mode = S_IRUSR | S_IWUSR};
    uint32_t user = map_name(a->owner, false, qemu), group = map_name(a->group, true, qemu);
    struct file_permissions p = {
        .owner = {user != NO_ID ? user : qemu.user, group != NO_ID ? group : 0},
        .mode = a->mode & ACCESSPERMS};
    if (a->has_group_permissions)
        p.mode &= ~(mode_t)S_IRWXG | a->group_permissions << 3;
    return p;
}

static int compare_entries(const void *a, const void *b)
{
    const struct posix_acl_xattr_entry *x = a, *y = b;
    if (x->e_tag != y->e_tag)
        return le16toh(x->e_tag) - le16toh(y->e_tag);
    return (le32toh(x->e_id) > le32toh(y->e_id)) - (le32toh(x->e_id) < le32toh(y->e_id));
}

static struct posix_acl_xattr_entry make_entry(uint16_t tag, uint32_t bits, uint32_t id)
{
    return (struct posix_acl_xattr_entry){htole16(tag), htole16(bits & S_IRWXO), htole32(id)};
}

/* Returns the size. The kernel takes an ACL of three entries as a plain mode. */
static size_t build_acl(const Skein__FileAttributes *a, struct account qemu, struct acl *ret)
{
    size_t n = 0;
    uint32_t group_bits = a->has_group_permissions ? a->group_permissions : a->mode >> 3;
    ret->header.a_version = htole32(POSIX_ACL_XATTR_VERSION);
    ret->entries[n++] = make_entry(ACL_USER_OBJ, a->mode >> 6, NO_ID);
    ret->entries[n++] = make_entry(ACL_GROUP_OBJ, group_bits, NO_ID);
    ret->entries[n++] = make_entry(ACL_OTHER, a->mode, NO_ID);
    if (a->has_group_permissions)
        ret->entries[n++] = make_entry(ACL_MASK, a->mode >> 3, NO_ID);
    for (size_t i = 0; i < a->n_acl && n < ACL_ENTRIES_MAX; i++) {
        const Skein__AclEntry *entry = a->acl[i];
        uint32_t id = map_name(entry->name, entry->is_group, qemu);
        if (id != NO_ID)
            ret->entries[n++] =
                make_entry(entry->is_group ? ACL_GROUP : ACL_USER, entry->permissions, id);
    }
    qsort(ret->entries, n, sizeof *ret->entries, compare_entries);
    return sizeof ret->header + n * sizeof *ret->entries;
}

int file_attributes_set_acl(const char *path, const Skein__FileAttributes *a, struct account qemu,
                            struct err *err)
{
    struct acl acl;
    struct stat st;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(err, ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (!a->has_group_permissions && fgetxattr(fd, ACL_ATTRIBUTE, NULL, 0) < 0)
        return 0;
    size_t size = build_acl(a, qemu, &acl);
    /* Only the owner may set an ACL. */
    if (fchown(fd, geteuid(), (gid_t)-1) < 0)
        return err_set(err, ERR_IO, "cannot set the ACL of %s: %s", path, strerror(errno));
    int error = fsetxattr(fd, ACL_ATTRIBUTE, &acl, size, 0) < 0 ? errno : 0;
    if (fchown(fd, st.st_uid, (gid_t)-1) < 0)
        error = errno;
    if (error != 0)
        return err_set(err, ERR_IO, "cannot set the ACL of %s: %s", path, strerror(error));
    return 0;
}

bool file_attributes_match(const char *path, const Skein__FileAttributes *a,
                           struct file_permissions p, struct account qemu)
{
    struct stat st;
    struct acl present, wanted;
    if (stat(path, &st) < 0 || st.st_uid != p.owner.user || st.st_gid != p.owner.group)
        return false;
    ssize_t size = getxattr(path, ACL_ATTRIBUTE, &present, sizeof present);
    if (size < 0 && errno != ENODATA && errno != EOPNOTSUPP)
        return false;
    if (!a->has_group_permissions)
        return size < 0 && (st.st_mode & ACCESSPERMS) == p.mode;
    return size == (ssize_t)build_acl(a, qemu, &wanted) &&
           memcmp(&present, &wanted, (size_t)size) == 0;
}

int file_attributes_set_permissions(const char *path, struct file_permissions p, struct err *err)
{
    struct stat st;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(err, ERR_IO, "cannot open %s: %s", path, strerror(errno));
    if (!S_ISREG(st.st_mode) || st.st_nlink != 1)
        return err_set(err, ERR_INVALID, "%s is not a regular file with a single name", path);
    /* Only the owner may set the mode. */
    if (fchown(fd, geteuid(), (gid_t)-1) < 0 || fchmod(fd, p.mode) < 0 ||
        fchown(fd, p.owner.user, p.owner.group) < 0)
        return err_set(err, ERR_IO, "cannot set the owner and mode of %s: %s", path,
                       strerror(errno));
    return 0;
}

bool file_attributes_can_set_acl(const char *directory)
{
    struct statvfs fs;
    if (statvfs(directory, &fs) < 0 || (fs.f_flag & ST_RDONLY) != 0) /* such as ProtectHome */
        return false;
    return getxattr(directory, ACL_ATTRIBUTE, NULL, 0) >= 0 || errno != EOPNOTSUPP;
}

/* This process cannot override permissions, so it owns the file for a moment. */
int file_attributes_open_for_writing(const char *path)
{
    struct stat st;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) < 0 || fchown(fd, geteuid(), (gid_t)-1) < 0)
        return -1;
    _cleanup_(freep) char *same = xasprintf("/proc/self/fd/%d", fd);
    int writer = fchmod(fd, st.st_mode | S_IWUSR) < 0 ? -1 : open(same, O_RDWR | O_CLOEXEC);
    if (fchmod(fd, st.st_mode) == 0 && fchown(fd, st.st_uid, (gid_t)-1) == 0)
        return writer;
    closep(&writer);
    return -1;
}

int file_attributes_allocate(const char *path, uint64_t bytes, struct err *err)
{
    struct stat st;
    if (stat(path, &st) == 0 && (uint64_t)st.st_blocks * 512 >= bytes)
        return 0;
    _cleanup_(closep) int fd = file_attributes_open_for_writing(path);
    if (fd >= 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)bytes) == 0)
        return 0;
    if (errno == EOPNOTSUPP) /* such as ZFS, which reserves no space for any file */
        return 0;
    return err_set(err, ERR_IO, "cannot preallocate %s: %s", path, strerror(errno));
}
