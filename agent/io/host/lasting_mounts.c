#include "agent/io/host/lasting_mounts.h"

#include "agent/io/host/probe.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define MOUNTS_MAX 128 /* which keeps the host's report small */

static bool is_within(const char *path, const char *directory)
{
    size_t n = strlen(directory);
    return strncmp(path, directory, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

static bool is_temporary(const char *path)
{
    static const char *const directories[] = {"/dev",
                                              "/media",
                                              "/proc",
                                              "/run",
                                              "/snap",
                                              "/sys",
                                              "/tmp",
                                              "/var/lib/docker",
                                              "/var/lib/containers",
                                              "/var/lib/incus",
                                              "/var/lib/kubelet",
                                              "/var/lib/lxd",
                                              "/var/snap",
                                              "/var/tmp"};
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
        if (is_within(path, directories[i]))
            return true;
    return strstr(path, "/.zfs/") != NULL; /* ZFS mounts a snapshot when it is read */
}

static bool holds_data(const struct probe_mount *m)
{
    static const char *const images[] = {"squashfs", "iso9660", "udf"};
    static const char *const without_device[] = {"autofs", "zfs", "fuse.zfs", "virtiofs"};
    if (m->shared || texts_contain_n(without_device, ARRAY_SIZE(without_device), m->type))
        return true;
    return starts_with(m->source, "/dev/") && !texts_contain_n(images, ARRAY_SIZE(images), m->type);
}

size_t lasting_mounts_list(const char *mounts, char ***ret)
{
    char **points = NULL, **automounts = NULL;
    size_t n = 0, n_automounts = 0;
    for (struct probe_mount m; probe_mount_next(&mounts, &m);) {
        if (!holds_data(&m) || is_temporary(m.target) || !codec_text_ok(m.target, CODEC_NAME_MAX))
            continue;
        /* What an automount provides is only mounted while it is in use. */
        bool is_on_demand = false;
        for (size_t i = 0; i < n_automounts; i++)
            is_on_demand |= is_within(m.target, automounts[i]);
        if (is_on_demand || texts_contain_n(points, n, m.target))
            continue;
        ARRAY_PUSH(points, n, xstrdup(m.target));
        if (strcmp(m.type, "autofs") == 0)
            ARRAY_PUSH(automounts, n_automounts, xstrdup(m.target));
    }
    texts_free(automounts, n_automounts);
    if (n > 0)
        qsort(points, n, sizeof *points, compare_texts);
    while (n > MOUNTS_MAX)
        free(points[--n]);
    *ret = points;
    return n;
}
