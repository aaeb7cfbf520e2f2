#include "agent/io/host/storage/served_storage.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define PROCESS_NAME_MAX 128
#define TCP_STATE_LISTEN "0A"

enum service { CEPH, GLUSTER, NFS, ISCSI, NBD, SMB, AOE, DRBD, NVME, SERVICES };

static const char *const service_names[SERVICES] = {"Ceph", "Gluster", "NFS",  "iSCSI",  "NBD",
                                                    "SMB",  "AoE",     "DRBD", "NVMe-oF"};

/* Process names also reveal the daemons that cephadm and Rook run in containers. */
static const struct daemon {
    const char *name;
    enum service service;
} daemons[] = {
    {"ceph-osd", CEPH},      {"ceph-mon", CEPH},    {"ceph-mds", CEPH}, {"crimson-osd", CEPH},
    {"glusterfsd", GLUSTER}, {"ganesha.nfsd", NFS}, {"tgtd", ISCSI},    {"iscsi-scstd", ISCSI},
};

/* Servers of single disks and shares. */
static const struct server {
    const char *prefix; /* of the name of the process, which the kernel cuts at 15 bytes */
    enum service service;
    bool needs_port; /* it is also used within one host, as by libvirt and for /dev/nbd0 */
} servers[] = {
    {"qemu-nbd", NBD, true}, {"qemu-storage-da", NBD, true},
    {"nbdkit", NBD, true},   {"nbd-server", NBD, true},
    {"smbd", SMB, true},     {"ksmbd.mountd", SMB, false},
    {"vblade", AOE, false},  {"drbd_r_", DRBD, false}, /* the receiver of a resource */
};

/* ---- the kernel's servers ---- */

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

static bool has_entry(const char *path)
{
    FOR_EACH_DIR_ENTRY (entry, dir, path)
        if (entry->d_name[0] != '.')
            return true;
    return false;
}

/* The kernel's target exports a subsystem once a port links to it. */
static bool has_nvme_target(const char *root)
{
    _cleanup_(freep) char *ports = xasprintf("%s/sys/kernel/config/nvmet/ports", root);
    FOR_EACH_DIR_ENTRY (port, dir, ports) {
        _cleanup_(freep) char *path = xasprintf("%s/%s/subsystems", ports, port->d_name);
        if (port->d_name[0] != '.' && has_entry(path))
            return true;
    }
    return false;
}

/* ---- processes ---- */

/* The kernel prints an address in hexadecimal, as 32-bit words in the host's byte order. */
static bool is_loopback(const char *address)
{
    if (strlen(address) == strlen("0100007F"))
        return ends_with(address, "7F");
    return strcmp(address, "00000000000000000000000001000000") == 0;
}

static bool has_socket(const char *process, const char *inode)
{
    _cleanup_(freep) char *files = xasprintf("%s/fd", process);
    _cleanup_(freep) char *wanted = xasprintf("socket:[%s]", inode);
    FOR_EACH_DIR_ENTRY (entry, dir, files) {
        char target[64] = "";
        if (readlinkat(dirfd(dir), entry->d_name, target, sizeof target - 1) > 0 &&
            strcmp(target, wanted) == 0)
            return true;
    }
    return false;
}

/* `table` is tcp or tcp6; see proc_net(5). The process's own table covers a container's network. */
static bool listens_for_others(const char *process, const char *table)
{
    _cleanup_(freep) char *path = xasprintf("%s/net/%s", process, table), *line = NULL;
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    size_t size = 0;
    while (file != NULL && getline(&line, &size, file) > 0) {
        char address[33], state[3], inode[21];
        if (sscanf(line, "%*s %32[0-9A-F]:%*s %*s %2s %*s %*s %*s %*s %*s %20s", address, state,
                   inode) != 3)
            continue;
        if (strcmp(state, TCP_STATE_LISTEN) != 0 || is_loopback(address))
            continue;
        if (has_socket(process, inode))
            return true;
    }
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
    _cleanup_(freep) char *process = xasprintf("%s/proc/%s", root, pid);
    _cleanup_(freep) char *path = xasprintf("%s/comm", process), *text = NULL;
    if (file_read(path, PROCESS_NAME_MAX, &text, NULL, NULL) < 0)
        return;
    const char *name = text_trim(text);
    const char *service = served_storage_of_process(name, has_exports);
    for (size_t i = 0; i < SERVICES; i++)
        served[i] |= service == service_names[i];
    for (const struct server *s = servers; s < servers + ARRAY_SIZE(servers); s++) {
        if (!starts_with(name, s->prefix))
            continue;
        if (!s->needs_port || listens_for_others(process, "tcp") ||
            listens_for_others(process, "tcp6"))
            served[s->service] = true;
    }
}

size_t served_storage_list(const char *root, char ***ret)
{
    _cleanup_(freep) char *processes = xasprintf("%s/proc", root);
    bool served[SERVICES] = {
        [ISCSI] = has_kernel_iscsi_target(root), [NVME] = has_nvme_target(root)};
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
