#include "agent/io/host/storage/device.h"

#include <ctype.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/format.h"
#include "proto/base/hash.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/codec.h"

#define DEPTH_MAX 8   /* devices upon devices */
#define SLAVES_MAX 64 /* paths of a map, disks of a volume */
#define LVM_UUID 68   /* "LVM-", the group's and the volume's; longer ones are parts of a volume */

/* The first line of a file below sysfs, without blanks around it; "" where there is none. */
__attribute__((format(printf, 3, 4))) static void read_line(char *ret, size_t size, const char *fmt,
                                                            ...)
{
    char path[PATH_MAX];
    FORMAT_ARGS(path, sizeof path, fmt);
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    if (f == NULL || fgets(ret, (int)size, f) == NULL)
        ret[0] = '\0';
    size_t n = strlen(ret), blank = strspn(ret, " \t");
    while (n > 0 && isspace((unsigned char)ret[n - 1]))
        ret[--n] = '\0';
    memmove(ret, ret + MIN(blank, n), n - MIN(blank, n) + 1);
}

/* ---- a disk ---- */

/* Is this name given to one device in the world? NAA 2, 5 and 6 hold the vendor's registered
 * number; targets that were not given one leave it 0. */
static bool is_unique(const char *wwid)
{
    const char *digits = strchr(wwid, '.');
    if (digits == NULL || digits[1 + strspn(digits + 1, "0-")] == '\0')
        return false;
    if (starts_with(wwid, "naa."))
        return digits[1] == '2' ||
               ((digits[1] == '5' || digits[1] == '6') && !starts_with(digits + 2, "000000"));
    return starts_with(wwid, "eui.") || starts_with(wwid, "uuid.");
}

static bool nvme_over_network(const char *sysfs, const char *name)
{
    static const char *const places[] = {"transport",
                                         "nvme*/transport"}; /* one controller, or many */
    bool found = false;
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        _cleanup_(freep) char *pattern = xasprintf("%s/block/%s/device/%s", sysfs, name, places[i]);
        glob_t paths = {0};
        if (glob(pattern, 0, NULL, &paths) == 0)
            for (size_t k = 0; k < paths.gl_pathc; k++) {
                char transport[32];
                read_line(transport, sizeof transport, "%s", paths.gl_pathv[k]);
                found = found || strcmp(transport, "tcp") == 0 || strcmp(transport, "rdma") == 0 ||
                        strcmp(transport, "fc") == 0;
            }
        globfree(&paths);
    }
    return found;
}

/* The kernel files a disk below the remote port or the session that it is reached by. */
static bool is_over_network(const char *sysfs, const char *name)
{
    char real[PATH_MAX];
    _cleanup_(freep) char *link = xasprintf("%s/block/%s", sysfs, name);
    if (starts_with(name, "nvme"))
        return nvme_over_network(sysfs, name);
    return realpath(link, real) != NULL &&
           (strstr(real, "/rport-") != NULL || strstr(real, "/session") != NULL);
}

static void identify_by_wwid(const char *sysfs, const char *name, struct device *ret)
{
    char wwid[sizeof ret->id];
    read_line(wwid, sizeof wwid, "%s/block/%s/device/wwid", sysfs, name);
    if (wwid[0] == '\0') /* of NVMe */
        read_line(wwid, sizeof wwid, "%s/block/%s/wwid", sysfs, name);
    ret->shared = is_over_network(sysfs, name);
    ret->scsi = starts_with(name, "sd");
    if (is_unique(wwid) && codec_text_ok(wwid, CODEC_NAME_MAX))
        memcpy(ret->id, wwid, sizeof wwid);
    else
        snprintf(ret->why, sizeof ret->why, "its identifier (%.80s) may not be unique",
                 codec_text_ok(wwid, CODEC_NAME_MAX) && wwid[0] != '\0' ? wwid : "none");
}

/* An image that the kernel maps: Documentation/ABI/testing/sysfs-bus-rbd. Ids outlast renaming. */
static void identify_rbd(const char *sysfs, unsigned number, struct device *ret)
{
    char cluster[40], pool[24], image[64], snapshot[8], id[sizeof ret->id];
    _cleanup_(freep) char *at = xasprintf("%s/bus/rbd/devices/%u", sysfs, number);
    read_line(cluster, sizeof cluster, "%s/cluster_fsid", at);
    read_line(pool, sizeof pool, "%s/pool_id", at);
    read_line(image, sizeof image, "%s/image_id", at);
    read_line(snapshot, sizeof snapshot, "%s/current_snap", at);
    snprintf(id, sizeof id, "rbd.%s.%s.%s", cluster, pool, image);
    ret->shared = true;
    if (cluster[0] == '\0' || pool[0] == '\0' || image[0] == '\0' ||
        !codec_text_ok(id, CODEC_NAME_MAX))
        snprintf(ret->why, sizeof ret->why, "the kernel reports no ID for its RBD image");
    else if (strcmp(snapshot, "-") != 0)
        snprintf(ret->why, sizeof ret->why, "it is a snapshot of an RBD image");
    else
        memcpy(ret->id, id, sizeof id);
}

/* Other hosts may have the same data behind these, and sysfs does not tell which. Taken for a
 * host's own, such a disk would be copied onto itself. */
static bool identify_nameless(const char *name, struct device *ret)
{
    static const struct {
        const char *start, *what;
    } kinds[] = {{"drbd", "DRBD"}, {"nbd", "NBD"}, {"etherd!", "AoE"}, {"scini", "PowerFlex"}};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (starts_with(name, kinds[i].start)) {
            ret->shared = true;
            snprintf(ret->why, sizeof ret->why, "the kernel reports no identifier for %s devices",
                     kinds[i].what);
            return true;
        }
    return false;
}

static void identify_disk(const char *sysfs, const char *name, struct device *ret)
{
    if (starts_with(name, "rbd") && isdigit((unsigned char)name[3]))
        identify_rbd(sysfs, (unsigned)strtoul(name + 3, NULL, 10), ret);
    else
        identify_by_wwid(sysfs, name, ret);
}

/* ---- what is built upon others ---- */

struct slaves {
    size_t n, n_lvm;       /* n_lvm: logical volumes or their parts */
    bool shared;           /* one of them at least */
    char *ids[SLAVES_MAX]; /* sorted: "" comes first */
    struct device last;
};

static void identify(const char *sysfs, const char *name, int depth, struct device *ret);

static void slaves_done(struct slaves *s)
{
    for (size_t i = 0; i < s->n; i++)
        free(s->ids[i]);
}

static void slaves_read(const char *sysfs, const char *name, int depth, struct slaves *ret)
{
    _cleanup_(freep) char *path = xasprintf("%s/block/%s/slaves", sysfs, name);
    FOR_EACH_DIR_ENTRY (e, dir, path) {
        char uuid[16];
        if (e->d_name[0] == '.' || ret->n == SLAVES_MAX)
            continue;
        identify(sysfs, e->d_name, depth + 1, &ret->last);
        read_line(uuid, sizeof uuid, "%s/block/%s/dm/uuid", sysfs, e->d_name);
        ret->n_lvm += starts_with(uuid, "LVM-");
        ret->shared = ret->shared || ret->last.shared;
        ret->ids[ret->n++] = xstrdup(ret->last.id);
    }
    qsort(ret->ids, ret->n, sizeof *ret->ids, compare_texts);
}

static void identify_map(const struct slaves *s, struct device *ret)
{
    ret->shared = true;
    if (s->n == 0) {
        snprintf(ret->why, sizeof ret->why, "it has no working path");
    } else if (strcmp(s->ids[0], s->ids[s->n - 1]) != 0) {
        snprintf(ret->why, sizeof ret->why, "its paths lead to different devices");
    } else {
        ret->scsi = s->last.scsi;
        memcpy(ret->id, s->last.id, sizeof ret->id);
        memcpy(ret->why, s->last.why, sizeof ret->why);
    }
}

/* Describes an LVM volume from its device mapper name, "VG-LV", in which hyphens are doubled. */
static void describe_local_volume(const char *sysfs, const char *name, const char *uuid,
                                  struct device *ret)
{
    char called[256], counters[256];
    size_t n = 0, separators = 0;
    read_line(called, sizeof called, "%s/block/%s/dm/name", sysfs, name);
    read_line(counters, sizeof counters, "%s/block/%s/stat", sysfs, name);
    for (const char *c = called; *c != '\0'; c++) {
        if (c[0] == '-' && c[1] != '-') {
            called[n++] = '/';
            separators++;
            continue;
        }
        c += c[0] == '-';
        called[n++] = *c;
    }
    called[n] = '\0';
    if (separators != 1 || sscanf(counters, "%*s %*s %*s %*s %*s %*s %" SCNu64, &ret->written) != 1)
        return;
    snprintf(ret->volume_path, sizeof ret->volume_path, "/dev/%s", called);
    snprintf(ret->volume_uuid, sizeof ret->volume_uuid, "%.32s", uuid + LVM_UUID - 32);
}

static void identify_volume(const char *sysfs, const char *name, const char *uuid,
                            const struct slaves *s, struct device *ret)
{
    char called[128], hex[HASH_HEX_SIZE];
    uint8_t hash[HASH_SIZE];
    ret->shared = s->shared;
    ret->volume = true;
    if (s->n_lvm > 0 || strlen(uuid) != LVM_UUID) {
        snprintf(ret->why, sizeof ret->why,
                 "only one host at a time may use a thin, cached or mirrored volume, or one with "
                 "snapshots");
        return;
    }
    if (!s->shared)
        describe_local_volume(sysfs, name, uuid, ret);
    if (s->n == 0 || s->ids[0][0] == '\0') {
        snprintf(ret->why, sizeof ret->why, "an underlying disk has no unique identifier");
        return;
    }
    struct hash_run *run = hash_begin("skein.device/1");
    hash_more(run, uuid, strlen(uuid) + 1);
    for (size_t i = 0; i < s->n; i++)
        hash_more(run, s->ids[i], strlen(s->ids[i]) + 1);
    hash_done(run, hash);
    hash_hex(hash, hex);
    read_line(called, sizeof called, "%s/block/%s/dm/name", sysfs, name);
    if (called[0] != '\0' && codec_text_ok(called, CODEC_NAME_MAX))
        snprintf(ret->id, sizeof ret->id, "%s:%.16s", called, hex);
}

/* The kernel's own partitions stand in their disk's directory; kpartx makes devices of them. */
static void identify_partition(const struct device *disk, unsigned number, struct device *ret)
{
    *ret = (struct device){.shared = disk->shared, .partition = true, .sectors = ret->sectors};
    memcpy(ret->why, disk->why, sizeof ret->why);
    if (disk->id[0] != '\0')
        snprintf(ret->id, sizeof ret->id, "%.170s-part%u", disk->id, number);
}

static bool find_partition(const char *sysfs, const char *name, int depth, struct device *ret)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = xasprintf("%s/block/*/%s/partition", sysfs, name);
    bool is_one = glob(pattern, 0, NULL, &found) == 0;
    if (is_one) {
        char number[16], size[32], disk[256];
        struct device of;
        const char *at = found.gl_pathv[0];
        read_line(number, sizeof number, "%s", at);
        read_line(size, sizeof size, "%.*s/size", (int)(strrchr(at, '/') - at), at);
        at += strlen(sysfs) + strlen("/block/");
        snprintf(disk, sizeof disk, "%.*s", (int)strcspn(at, "/"), at);
        identify(sysfs, disk, depth + 1, &of);
        ret->sectors = strtoull(size, NULL, 10);
        identify_partition(&of, (unsigned)strtoul(number, NULL, 10), ret);
    }
    globfree(&found);
    return is_one;
}

static void identify(const char *sysfs, const char *name, int depth, struct device *ret)
{
    char uuid[192], size[32];
    unsigned number;
    _cleanup_(slaves_done) struct slaves s = {0};
    *ret = (struct device){0};
    read_line(size, sizeof size, "%s/block/%s/size", sysfs, name);
    ret->sectors = strtoull(size, NULL, 10);
    if (depth > DEPTH_MAX || (size[0] == '\0' && find_partition(sysfs, name, depth, ret)))
        return;
    if (identify_nameless(name, ret)) /* DRBD has its own disk as a slave */
        return;
    slaves_read(sysfs, name, depth, &s);
    read_line(uuid, sizeof uuid, "%s/block/%s/dm/uuid", sysfs, name);
    if (starts_with(uuid, "mpath-")) {
        identify_map(&s, ret);
    } else if (starts_with(uuid, "LVM-")) {
        identify_volume(sysfs, name, uuid, &s, ret);
    } else if (s.n == 1 && sscanf(uuid, "part%u-", &number) == 1) {
        identify_partition(&s.last, number, ret);
    } else if (s.n == 0) {
        identify_disk(sysfs, name, ret);
    } else {
        ret->shared = s.shared;
        snprintf(ret->why, sizeof ret->why, "it is neither a whole disk nor a logical volume");
    }
}

/* What a VM may be given: a partition is no such thing, though a volume group may lie on it. */
void device_identify(const char *sysfs, const char *name, struct device *ret)
{
    identify(sysfs, name, 0, ret);
    if (!ret->partition)
        return;
    ret->id[0] = '\0';
    snprintf(ret->why, sizeof ret->why, "it is a partition, not a whole disk");
}

bool device_find(const char *sysfs, const char *path, struct device *ret)
{
    struct stat st;
    char real[PATH_MAX];
    if (stat(path, &st) < 0 || !S_ISBLK(st.st_mode))
        return false;
    _cleanup_(freep) char *link =
        xasprintf("%s/dev/block/%u:%u", sysfs, major(st.st_rdev), minor(st.st_rdev));
    if (realpath(link, real) == NULL)
        return false;
    device_identify(sysfs, strrchr(real, '/') + 1, ret);
    return true;
}

/* ---- all ---- */

/* Paths of a map, disks of a volume group: what is built upon them is told of. */
static bool is_built_upon(const char *sysfs, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/block/%s/holders", sysfs, name);
    FOR_EACH_DIR_ENTRY (e, dir, path)
        if (e->d_name[0] != '.')
            return true;
    return false;
}

char **device_list(const char *sysfs, size_t *ret_n)
{
    char **ids = NULL;
    size_t n = 0, cap = 0, kept = 0;
    _cleanup_(freep) char *path = xasprintf("%s/block", sysfs);
    FOR_EACH_DIR_ENTRY (e, dir, path) {
        struct device d;
        if (e->d_name[0] == '.' || is_built_upon(sysfs, e->d_name))
            continue;
        device_identify(sysfs, e->d_name, &d);
        if (!d.shared || d.id[0] == '\0')
            continue;
        ARRAY_APPEND(ids, n, cap, xstrdup(d.id));
    }
    ARRAY_SORT(ids, n, compare_texts);
    for (size_t i = 0; i < n; i++) {
        if (kept < DEVICES_MAX && (kept == 0 || strcmp(ids[kept - 1], ids[i]) != 0))
            ids[kept++] = ids[i];
        else
            free(ids[i]);
    }
    *ret_n = kept;
    return ids;
}

uint64_t device_names(const char *sysfs)
{
    /* The hashes are added up, so that the order of the devices does not affect the result. */
    uint64_t sum = 0;
    _cleanup_(freep) char *path = xasprintf("%s/block", sysfs);
    FOR_EACH_DIR_ENTRY (e, dir, path)
        sum += hash_fnv(HASH_FNV_START, e->d_name, strlen(e->d_name));
    return sum;
}
