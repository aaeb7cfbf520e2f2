#include "agent/io/host/probe.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/util.h"

#define FILE_MAX (256u << 10) /* /proc/self/mounts of a busy container host is far smaller */

#define LINKS_FOLLOWED 40 /* as the kernel */

/* The file's text, or NULL. */
char *probe_read_text(const char *path)
{
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    if (f == NULL)
        return NULL;
    _cleanup_(freep) char *text = xmalloc(FILE_MAX);
    size_t n = fread(text, 1, FILE_MAX - 1, f);
    if (ferror(f) != 0)
        return NULL;
    text[n] = '\0';
    return xrealloc(TAKE_PTR(text), n + 1, 1);
}

/* Digits with at most two decimals, as the kernel writes averages, in thousandths. */
static milli parse_average(const char *s)
{
    char *end;
    if (*s < '0' || *s > '9')
        return QUANTITY_UNKNOWN;
    long whole = strtol(s, &end, 10);
    long part = 0;
    if (*end == '.' && end[1] >= '0' && end[1] <= '9') {
        part = (end[1] - '0') * 100;
        if (end[2] >= '0' && end[2] <= '9')
            part += (end[2] - '0') * 10;
    }
    return whole > 100 ? QUANTITY_UNKNOWN : whole * 1000 + part;
}

milli probe_psi_parse(const char *text)
{
    if (strncmp(text, "some ", 5) != 0)
        return QUANTITY_UNKNOWN;
    const char *at = strstr(text, "avg10=");
    const char *end = strchrnul(text, '\n');
    return at != NULL && at < end ? parse_average(at + 6) : QUANTITY_UNKNOWN;
}

milli probe_read_psi(const char *path)
{
    _cleanup_(freep) char *text = probe_read_text(path);
    return text != NULL ? probe_psi_parse(text) : QUANTITY_UNKNOWN;
}

int64_t probe_available_parse(const char *meminfo)
{
    static const char key[] = "MemAvailable:";
    const char *at = strstr(meminfo, key);
    char kib[20], unit[3];
    if (at == NULL || (at != meminfo && at[-1] != '\n') ||
        sscanf(at + sizeof key - 1, " %19[0-9] %2s", kib, unit) != 2 || strcmp(unit, "kB") != 0)
        return QUANTITY_UNKNOWN;
    return (int64_t)(strtoull(kib, NULL, 10) / 1024);
}

static const char *skip_line(const char *text)
{
    const char *end = strchrnul(text, '\n');
    return end + (*end == '\n');
}

/* "NAME TYPE VALUE" at a line's begin; 0: there is none. */
static unsigned long long arc_value(const char *text, const char *name)
{
    size_t n = strlen(name);
    for (const char *line = text; *line != '\0'; line = skip_line(line)) {
        char value[20];
        if (strncmp(line, name, n) == 0 && line[n] == ' ' &&
            sscanf(line + n, "%*s %19[0-9]", value) == 1)
            return strtoull(value, NULL, 10);
    }
    return 0;
}

int64_t probe_arc_parse(const char *arcstats)
{
    unsigned long long size = arc_value(arcstats, "size"), least = arc_value(arcstats, "c_min");
    return size > least && least > 0 ? (int64_t)((size - least) >> 20) : 0;
}

int64_t probe_available_mib(void)
{
    _cleanup_(freep) char *text = probe_read_text("/proc/meminfo");
    _cleanup_(freep) char *arc = probe_read_text("/proc/spl/kstat/zfs/arcstats");
    int64_t available = text != NULL ? probe_available_parse(text) : QUANTITY_UNKNOWN;
    return available != QUANTITY_UNKNOWN && arc != NULL ? available + probe_arc_parse(arc)
                                                        : available;
}

uint64_t probe_merged_mib(void)
{
    _cleanup_(freep) char *pages = probe_read_text("/sys/kernel/mm/ksm/pages_sharing");
    uint64_t n = pages != NULL ? strtoull(pages, NULL, 10) : 0;
    return (n * (uint64_t)getpagesize()) >> 20;
}

char *probe_mounts(void)
{
    return probe_read_text("/proc/self/mounts");
}

static bool type_is_shared(const char *type)
{
    static const char *const shared[] = {
        "nfs",
        "nfs4",
        "cifs",
        "smb3",
        "ceph",
        "fuse.ceph",
        "fuse.ceph-fuse",
        "glusterfs",
        "fuse.glusterfs",
        "ocfs2",
        "gfs2",
        "gfs",
        "lustre",
        "gpfs",
        "beegfs",
        "fuse.moosefs",
        "fuse.mfs",
        "afs",
        "pvfs2",
        "fuse.quobyte",
        "acfs",
    };
    for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
        if (strcmp(type, shared[i]) == 0)
            return true;
    return false;
}

/* A field of a mounts line, its octal escapes undone, up to size; returns where it ends. */
static const char *mount_field(const char *s, char *ret, size_t size)
{
    size_t n = 0;
    while (*s != '\0' && *s != ' ' && *s != '\n') {
        int c = (unsigned char)*s++;
        char octal[4];
        if (c == '\\' && sscanf(s, "%3[0-7]", octal) == 1 && strtol(octal, NULL, 8) < 256) {
            c = (int)strtol(octal, NULL, 8);
            s += strlen(octal);
        }
        if (n + 1 < size)
            ret[n++] = (char)c;
    }
    ret[n] = '\0';
    return *s == ' ' ? s + 1 : s;
}

static bool is_below(const char *path, const char *target)
{
    size_t n = strlen(target);
    if (strcmp(target, "/") == 0)
        return true;
    return strncmp(path, target, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

static void read_server_address(const char *options, struct probe_mount *m)
{
    static const char key[] = ",addr=";
    m->address[0] = '\0';
    if (strncmp(m->type, "nfs", 3) != 0)
        return;
    const char *option = memmem(options, strcspn(options, " \n"), key, strlen(key));
    if (option == NULL)
        return;
    const char *value = option + strlen(key);
    snprintf(m->address, sizeof m->address, "%.*s", (int)strcspn(value, ", \n"), value);
}

bool probe_mount_next(const char **at, struct probe_mount *ret)
{
    if (**at == '\0')
        return false;
    const char *s = mount_field(*at, ret->source, sizeof ret->source);
    s = mount_field(s, ret->target, sizeof ret->target);
    s = mount_field(s, ret->type, sizeof ret->type);
    read_server_address(s, ret);
    ret->shared = type_is_shared(ret->type);
    *at = skip_line(*at);
    return true;
}

bool probe_mount_of(const char *mounts, const char *path, struct probe_mount *ret)
{
    char target[sizeof ret->target];
    const char *best = "";
    for (size_t longest = 0; *mounts != '\0'; mounts = skip_line(mounts)) {
        const char *source_end = mounts + strcspn(mounts, " \n");
        mount_field(source_end + (*source_end == ' '), target, sizeof target);
        /* of equal targets the later line covers the earlier */
        if (is_below(path, target) && strlen(target) >= longest) {
            longest = strlen(target);
            best = mounts;
        }
    }
    return probe_mount_next(&best, ret);
}

char *probe_host_mountinfo(void)
{
    return probe_read_text("/proc/1/mountinfo");
}

/* A line is "ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS [TAG]... - TYPE SOURCE SUPER_OPTIONS", as
 * proc(5) describes. Both lists of options begin with "ro" or "rw". */
bool probe_is_read_only(const char *mountinfo, const char *mount_point)
{
    enum { FIELDS_TO_MOUNT_POINT = 5, FIELDS_TO_SUPER_OPTIONS = 3 };

    char field[PATH_MAX];
    bool is_read_only = false;
    for (; *mountinfo != '\0'; mountinfo = skip_line(mountinfo)) {
        const char *s = mountinfo;
        for (int i = 0; i < FIELDS_TO_MOUNT_POINT; i++)
            s = mount_field(s, field, sizeof field);
        if (strcmp(field, mount_point) != 0)
            continue;
        s = mount_field(s, field, sizeof field);
        bool is_mount_read_only = strncmp(field, "ro", 2) == 0;
        while (field[0] != '\0' && strcmp(field, "-") != 0)
            s = mount_field(s, field, sizeof field);
        for (int i = 0; i < FIELDS_TO_SUPER_OPTIONS; i++)
            s = mount_field(s, field, sizeof field);
        /* A later line covers an earlier one. */
        is_read_only = is_mount_read_only || strncmp(field, "ro", 2) == 0;
    }
    return is_read_only;
}

char *probe_follow(const char *mounts, const char *path)
{
    char done[PATH_MAX] = "", link[PATH_MAX];
    _cleanup_(freep) char *text = xstrdup(path);
    const char *rest = text;
    size_t len = 0;
    for (int links = 0; *(rest += strspn(rest, "/")) != '\0';) {
        struct probe_mount m;
        size_t n = strcspn(rest, "/"), parent = len;
        if (len + n + 2 > sizeof done || links > LINKS_FOLLOWED)
            return xstrdup(path);
        if (n == 2 && strncmp(rest, "..", 2) == 0)
            len = len > 0 ? (size_t)(strrchr(done, '/') - done) : 0;
        else if (n != 1 || *rest != '.')
            len += (size_t)snprintf(done + len, sizeof done - len, "/%.*s", (int)n, rest);
        done[len] = '\0';
        rest += n;
        bool known = probe_mount_of(mounts, done, &m);
        if (known && m.shared)
            return xasprintf("%s%s", done, rest);
        bool automatic = known && strcmp(m.type, "autofs") == 0; /* a look would mount it */
        ssize_t got = len > parent && !automatic ? readlink(done, link, sizeof link) : -1;
        if (got <= 0)
            continue;
        char *next = xasprintf("%.*s%s", (int)got, link, rest);
        free(text);
        rest = text = next;
        done[len = link[0] == '/' ? 0 : parent] = '\0';
        links++;
    }
    return xstrdup(len > 0 ? done : "/");
}

bool probe_is_shared(const char *mounts, const char *path)
{
    struct probe_mount m;
    _cleanup_(freep) char *real = probe_follow(mounts, path);
    return probe_mount_of(mounts, real, &m) && m.shared;
}

/* What names the file system itself: all servers of a cluster have the same. */
static const char *own_name(const struct probe_mount *m, const char *kind)
{
    const char *path = strstr(m->source, ":/");
    const char *user_end = strchr(m->source, '@'), *equals = strstr(m->source, "=/");
    /* "USER@FSID.NAME=/PATH": each host may have its own user. */
    if (strcmp(kind, "ceph") == 0 && user_end != NULL && equals != NULL && user_end < equals &&
        (path == NULL || equals < path))
        return user_end + 1;
    if (strcmp(kind, "glusterfs") == 0) /* any of its hosts: "hv1:/vms" */
        path = strchr(m->source, ':');
    bool any_server = strcmp(kind, "glusterfs") == 0 || strcmp(kind, "ceph") == 0;
    return any_server && path != NULL ? path + 1 + (path[1] == '/') : m->source;
}

void probe_mount_identity(const struct probe_mount *m, char *ret, size_t size)
{
    const char *kind = strncmp(m->type, "fuse.", 5) == 0 ? m->type + 5 : m->type;
    if (strcmp(kind, "nfs4") == 0)
        kind = "nfs";
    else if (strncmp(kind, "ceph", 4) == 0)
        kind = "ceph";
    const char *name = own_name(m, kind);
    size_t n = strlen(name);
    while (n > 1 && name[n - 1] == '/')
        n--;
    int len = snprintf(ret, size, "%s %.*s on %s", kind, (int)n, name, m->target);
    if (len < 0 || (size_t)len >= size)
        ret[0] = '\0';
}

bool probe_mount_identity_by_address(const struct probe_mount *m, char *ret, size_t size)
{
    const char *export = strstr(m->source, ":/");
    /* A loopback address stands for another server on each host. */
    bool is_loopback = strncmp(m->address, "127.", 4) == 0 || strcmp(m->address, "::1") == 0;
    if (m->address[0] == '\0' || is_loopback || export == NULL)
        return false;
    struct probe_mount numeric = *m;
    int len = snprintf(numeric.source, sizeof numeric.source,
                       strchr(m->address, ':') != NULL ? "[%s]%s" : "%s%s", m->address, export);
    if ((size_t)len >= sizeof numeric.source || strcmp(numeric.source, m->source) == 0)
        return false;
    probe_mount_identity(&numeric, ret, size);
    return ret[0] != '\0';
}

static bool starts_with(const char *file, const char *start)
{
    _cleanup_(freep) char *text = probe_read_text(file);
    return text != NULL && strncmp(text, start, strlen(start)) == 0;
}

bool probe_multipath(const char *sysfs, const char *path, struct probe_multipath *ret)
{
    char real[PATH_MAX];
    const char *name = realpath(path, real) != NULL ? strrchr(real, '/') : strrchr(path, '/');
    if (name == NULL || strncmp(name, "/dm-", 4) != 0)
        return false;
    _cleanup_(freep) char *uuid = xasprintf("%s/block%s/dm/uuid", sysfs, name);
    _cleanup_(freep) char *slaves = xasprintf("%s/block%s/slaves", sysfs, name);
    DIR *dir = starts_with(uuid, "mpath-") ? opendir(slaves) : NULL;
    if (dir == NULL)
        return false;
    *ret = (struct probe_multipath){0};
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (e->d_name[0] == '.')
            continue;
        _cleanup_(freep) char *state = xasprintf("%s/%s/device/state", slaves, e->d_name);
        ret->all++;
        ret->up += starts_with(state, "running");
    }
    closedir(dir);
    return true;
}
