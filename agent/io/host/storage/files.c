#include "agent/io/host/storage/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/digest.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/fd.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define DEPTH_MAX 3
#define ENTRIES_MAX                                                                                \
    4096 /* looked at in all: a folder of a million files is nobody's store of media */

#define OTHERS_MAX 128
#define PATIENCE_S 1   /* with a file server, for one name */
#define QEMU_LOCKS 100 /* the first of the bytes that it locks in an open image */
#define QEMU_LOCKS_LEN 200
#define QEMU_WRITES 101 /* the byte of an image that it locks then (block/file-posix.c) */

static bool could_block(const char *mounts, const char *path)
{
    return mounts_is_on_hung_fuse(mounts, path) || probe_is_shared(mounts, path);
}

struct search {
    const char *mounts;
    bool others; /* the second round: files whose names do not tell what they are */
    char **found;
    size_t n, most, entries;
};

bool files_name(const char *path, char *ret, size_t size)
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    int n = snprintf(ret, size, "%s %lld", path, (long long)st.st_size);
    return n > 0 && (size_t)n < size;
}

/* Media, firmware and kernels, by how they are called. */
static bool is_named_so(const char *path)
{
    static const char *const ends[] = {".iso", ".fd", ".vfd", ".flp"};
    static const char *const starts[] = {"vmlinu", "initrd", "initramfs", "bzImage"};
    const char *name = strrchr(path, '/') + 1;
    size_t n = strlen(name);
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
        if (n > strlen(ends[i]) && strcasecmp(name + n - strlen(ends[i]), ends[i]) == 0)
            return true;
    for (size_t i = 0; i < ARRAY_SIZE(starts); i++)
        if (strncmp(name, starts[i], strlen(starts[i])) == 0)
            return true;
    return false;
}

static bool is_range_locked(const char *path, off_t start, off_t len)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = start, .l_len = len};
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    return fd < 0 || fcntl(fd, F_OFD_GETLK, &lock) < 0 || lock.l_type != F_UNLCK;
}

bool files_is_locked(const char *path)
{
    return is_range_locked(path, QEMU_LOCKS, QEMU_LOCKS_LEN);
}

bool files_is_at_rest(const char *path)
{
    return !is_range_locked(path, QEMU_WRITES, 1);
}

/* A file with another name may be a cloud-init seed or a base image, unless a VM writes to it. */
static void take(struct search *s, const char *path)
{
    char text[PATH_MAX + 32];
    if (s->n >= s->most || is_named_so(path) == s->others || !files_name(path, text, sizeof text))
        return;
    if (!texts_contain_n(s->found, s->n, text) && (!s->others || files_is_at_rest(path)))
        s->found[s->n++] = xstrdup(text);
}

static void look(struct search *s, const char *directory, dev_t device, int depth)
{
    char path[PATH_MAX];
    struct stat st;
    FOR_EACH_DIR_ENTRY (e, dir, directory) {
        if (s->entries++ >= ENTRIES_MAX)
            return;
        if (e->d_name[0] == '.' ||
            snprintf(path, sizeof path, "%s/%s", directory, e->d_name) >= (int)sizeof path ||
            (e->d_type != DT_REG && could_block(s->mounts, path)))
            continue;
        if (e->d_type != DT_DIR)
            take(s, path);
        else if (depth < DEPTH_MAX && lstat(path, &st) == 0 && st.st_dev == device)
            look(s, path, device, depth + 1);
    }
}

static void look_in(struct search *s, const char *const *folders, size_t n)
{
    struct stat st;
    for (size_t i = 0; i < n; i++)
        if (!could_block(s->mounts, folders[i]) && stat(folders[i], &st) == 0 &&
            S_ISDIR(st.st_mode))
            look(s, folders[i], st.st_dev, 0);
}

static const char *const of_packages[] = {"/usr/share/OVMF",
                                          "/usr/share/AAVMF",
                                          "/usr/share/ovmf",
                                          "/usr/share/edk2",
                                          "/usr/share/qemu",
                                          "/usr/share/virtio-win",
                                          "/boot"};
static const char *const of_people[] = {"/var/lib/libvirt/images",
                                        "/var/lib/libvirt/boot",
                                        "/var/lib/libvirt/iso",
                                        "/var/lib/libvirt/isos",
                                        "/srv/iso",
                                        "/srv/isos",
                                        "/opt/iso",
                                        "/opt/isos",
                                        "/iso",
                                        "/isos"};

bool files_is_below(const char *path, const char *folder)
{
    size_t n = strlen(folder);
    return n > 0 && strncmp(path, folder, n) == 0 && (folder[n - 1] == '/' || path[n] == '/');
}

static bool is_below_any(const char *path, const char *const *folders, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (files_is_below(path, folders[i]))
            return true;
    return false;
}

bool files_is_usual(const char *path)
{
    return is_below_any(path, of_packages, ARRAY_SIZE(of_packages)) ||
           is_below_any(path, of_people, ARRAY_SIZE(of_people));
}

char **files_list(const char *mounts, char *const *more, size_t n_more, size_t *ret_n)
{
    struct search s = {
        .mounts = mounts, .found = xcalloc(FILES_MAX, sizeof *s.found), .most = FILES_MAX};
    look_in(&s, of_packages, ARRAY_SIZE(of_packages));
    look_in(&s, of_people, ARRAY_SIZE(of_people));
    look_in(&s, (const char *const *)more, n_more);
    s.others = true;
    s.entries = 0;
    s.most = MIN(s.n + OTHERS_MAX, (size_t)FILES_MAX);
    look_in(&s, of_people, ARRAY_SIZE(of_people));
    look_in(&s, (const char *const *)more, n_more);
    qsort(s.found, s.n, sizeof *s.found, compare_texts);
    *ret_n = s.n;
    return s.found;
}

/* Also what is mounted only when somebody looks. */
static bool may_be_shared(const char *mounts, const char *path)
{
    struct probe_mount m;
    _cleanup_(freep) char *real = probe_follow(mounts, path);
    return probe_mount_of(mounts, real, &m) && (m.shared || strcmp(m.type, "autofs") == 0);
}

char *files_answer(const char *mounts, const char *path)
{
    char text[PATH_MAX + 32];
    if (path[0] != '/' || may_be_shared(mounts, path))
        return NULL;
    if (files_name(path, text, sizeof text))
        return xasprintf("file:%s", text);
    return access(path, F_OK) < 0 && errno == ENOENT ? xasprintf("absent:%s", path) : NULL;
}

static void add_offer(Skein__HostCapability *cap, const char *line)
{
    if (!codec_text_ok(line, CODEC_NAME_MAX) || texts_contain_n(cap->offers, cap->n_offers, line))
        return;
    ARRAY_PUSH(cap->offers, cap->n_offers, xstrdup(line));
}

void files_offer(const char *mounts, const char *path, Skein__HostCapability *cap)
{
    char digest[DIGEST_SIZE] = NEEDS_DIGEST_NONE;
    struct file_record record;
    _cleanup_(freep) char *answer = files_answer(mounts, path);
    if (answer != NULL)
        add_offer(cap, answer);
    if (answer == NULL || strncmp(answer, "file:", 5) != 0)
        return;
    if (files_is_at_rest(path)) {
        digest_file(path, digest);
        files_report(path, cap);
    }
    if (file_record_get(path, &record) && file_record_is_incoming_transfer(&record) &&
        strcmp(record.copy, digest) != 0)
        snprintf(digest, sizeof digest, NEEDS_DIGEST_PENDING);
    _cleanup_(freep) char *line = xasprintf("digest:%s %s", path, digest);
    add_offer(cap, line);
}

/* ---- files that a disk copy could overwrite ---- */

Skein__DiskFile *files_describe(const char *path)
{
    struct stat st;
    struct image image;
    struct file_record record;
    if (lstat(path, &st) < 0 && errno == ENOENT)
        return NULL;
    image_read(path, NULL, IMAGE_BLANK, &image);
    Skein__DiskFile *file = codec_new_message(&skein__disk_file__descriptor);
    file->path = xstrdup(path);
    file->format = xstrdup(image.format);
    CODEC_SET(file, capacity_bytes, image.capacity);
    CODEC_SET(file, allocated_mib, image.allocated >> 20);
    CODEC_SET(file, encrypted, image.encrypted);
    CODEC_SET(file, blank, image.blank);
    if (image.backing[0] != '\0')
        file->backing = xstrdup(codec_text_ok(image.backing, CODEC_NAME_MAX) ? image.backing : "?");
    bool is_volume = strncmp(path, "/dev/", 5) == 0;
    if (!file_record_get(path, &record))
        return file;
    /* Internal snapshots exist only in this file, unless it was copied byte for byte. */
    bool is_replaceable =
        record.is_verbatim || ((image.readable || is_volume) && image.snapshots == 0);
    if (is_replaceable && file_record_owns(path, record.uuid)) {
        file->owner = xstrdup(record.uuid);
        file->has_kept_for_site = file->kept_for_site = file_record_is_kept_for_site(&record);
    }
    return file;
}

void files_report(const char *path, Skein__HostCapability *cap)
{
    if (FIND_POINTER_BY_TEXT(cap->disk_files, cap->n_disk_files, path, path) != NULL)
        return;
    Skein__DiskFile *file = codec_text_ok(path, CODEC_NAME_MAX) ? files_describe(path) : NULL;
    if (file == NULL)
        return;
    ARRAY_PUSH(cap->disk_files, cap->n_disk_files, file);
}

/* ---- files that were removed under a running VM ---- */

/* A folder that is missing, too, may be one that only libvirt sees, in its container; and a service
 * has a /tmp of its own. */
bool files_is_gone(const char *path)
{
    if (access(path, F_OK) == 0 || errno != ENOENT || strncmp(path, "/tmp/", 5) == 0 ||
        strncmp(path, "/var/tmp/", 9) == 0)
        return false;
    _cleanup_(freep) char *folder = xasprintf("%.*s", (int)(strrchr(path, '/') - path + 1), path);
    return access(folder, F_OK) == 0;
}

static void *look_far(void *path)
{
    return files_is_gone(path) ? path : NULL;
}

bool files_is_gone_far(const char *path)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static pthread_t thread;
    static char *asked; /* by thread, which has not been joined yet; or NULL */
    struct timespec until;
    void *gone = NULL;
    pthread_mutex_lock(&lock);
    if (asked != NULL && pthread_tryjoin_np(thread, NULL) == 0)
        free(TAKE_PTR(asked));
    if (asked == NULL) {
        asked = xstrdup(path);
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += PATIENCE_S;
        if (pthread_create(&thread, NULL, look_far, asked) != 0 ||
            pthread_timedjoin_np(thread, &gone, &until) == 0)
            free(TAKE_PTR(asked));
    }
    pthread_mutex_unlock(&lock);
    return gone != NULL;
}

/* ---- ways to shared storage ---- */

static void take_link(struct search *s, const char *path)
{
    if (s->n < s->most)
        s->found[s->n++] = xstrdup(path);
}

static void look_for_links(struct search *s, const char *directory)
{
    char path[PATH_MAX];
    if (mounts_is_on_hung_fuse(s->mounts, directory))
        return;
    if (may_be_shared(s->mounts, directory)) {
        take_link(s, directory);
        return;
    }
    _cleanup_(closedirp) DIR *dir = opendir(directory);
    if (dir == NULL)
        return;
    s->entries = 0;
    for (const struct dirent *e; (e = readdir(dir)) != NULL && s->entries++ < ENTRIES_MAX;)
        if (e->d_name[0] != '.' && e->d_type != DT_REG &&
            snprintf(path, sizeof path, "%s/%s", directory[1] != '\0' ? directory : "", e->d_name) <
                (int)sizeof path &&
            !mounts_is_on_hung_fuse(s->mounts, path) && may_be_shared(s->mounts, path))
            take_link(s, path);
}

char **files_links_in(const char *mounts, const char *const *folders, size_t n, size_t *ret_n)
{
    struct search s = {.mounts = mounts, .most = FILES_LINKS_MAX + 1};
    s.found = xcalloc(s.most, sizeof *s.found);
    for (size_t i = 0; i < n; i++)
        look_for_links(&s, folders[i]);
    *ret_n = s.n;
    if (s.n <= FILES_LINKS_MAX)
        return s.found;
    texts_free(s.found, s.n);
    *ret_n = 0;
    return NULL;
}

char **files_links(const char *mounts, size_t *ret_n)
{
    static const char *const usual[] = {"/",
                                        "/srv",
                                        "/mnt",
                                        "/opt",
                                        "/data",
                                        "/var/lib/libvirt",
                                        "/var/lib/libvirt/images",
                                        "/var/lib/nova",
                                        "/var/lib/one",
                                        "/var/lib/one/datastores"};
    return files_links_in(mounts, usual, ARRAY_SIZE(usual), ret_n);
}
