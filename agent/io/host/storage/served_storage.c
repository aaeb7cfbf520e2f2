#include "agent/io/host/storage/served_storage.h"

#include <sys/stat.h>

#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define PROCESS_NAME_MAX 128

enum service { CEPH, GLUSTER, NFS, ISCSI, SERVICES };

static const char *const service_names[SERVICES] = {"Ceph", "Gluster", "NFS", "iSCSI"};

/* Process names also reveal the daemons that cephadm and Rook run in containers. */
static const struct daemon {
    const char *name;
    enum service service;
} daemons[] = {
    {"ceph-osd", CEPH},      {"ceph-mon", CEPH},    {"ceph-mds", CEPH}, {"crimson-osd", CEPH},
    {"glusterfsd", GLUSTER}, {"ganesha.nfsd", NFS}, {"tgtd", ISCSI},    {"iscsi-scstd", ISCSI},
};

/* Distributions start the kernel's NFS server on installation, even if nothing is exported. */
static bool has_nfs_exports(const char *root)
{
    _cleanup_(freep) char *path = xasprintf("%s/var/lib/nfs/etab", root);
    struct stat st;
    return stat(path, &st) == 0 && st.st_size > 0;
}

static bool has_kernel_iscsi_target(const char *root)
{
    _cleanup_(freep) char *path = xasprintf("%s/sys/kernel/config/target/iscsi", root);
    FOR_EACH_DIR_ENTRY (entry, dir, path)
        if (starts_with(entry->d_name, "iqn.") || starts_with(entry->d_name, "eui.") ||
            starts_with(entry->d_name, "naa."))
            return true;
    return false;
}

const char *served_storage_of_process(const char *name, bool has_exports)
{
    const struct daemon *known = FIND_BY_TEXT(daemons, ARRAY_SIZE(daemons), name, name);
    if (known != NULL)
        return service_names[known->service];
    return strcmp(name, "nfsd") == 0 && has_exports ? service_names[NFS] : NULL;
}

static void examine_process(const char *root, const char *pid, bool has_exports,
                            bool served[SERVICES])
{
    _cleanup_(freep) char *path = xasprintf("%s/proc/%s/comm", root, pid), *text = NULL;
    if (file_read(path, PROCESS_NAME_MAX, &text, NULL, NULL) < 0)
        return;
    const char *service = served_storage_of_process(text_trim(text), has_exports);
    for (size_t i = 0; i < SERVICES; i++)
        served[i] |= service == service_names[i];
}

size_t served_storage_list(const char *root, char ***ret)
{
    _cleanup_(freep) char *processes = xasprintf("%s/proc", root);
    bool served[SERVICES] = {[ISCSI] = has_kernel_iscsi_target(root)};
    bool has_exports = has_nfs_exports(root);
    size_t n = 0;
    FOR_EACH_DIR_ENTRY (entry, dir, processes)
        if (consists_of(entry->d_name, DIGITS, SIZE_MAX))
            examine_process(root, entry->d_name, has_exports, served);
    *ret = xcalloc(SERVICES, sizeof **ret);
    for (size_t i = 0; i < SERVICES; i++)
        if (served[i])
            (*ret)[n++] = xstrdup(service_names[i]);
    return n;
}
