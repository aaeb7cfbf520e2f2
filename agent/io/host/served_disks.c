#include "agent/io/host/served_disks.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define TCP_STATE_LISTEN "0A"

static const struct server {
    const char *prefix; /* of the name of the process, which the kernel cuts at 15 bytes */
    const char *service;
    bool needs_port; /* it is also used within one host, as by libvirt and for /dev/nbd0 */
} servers[] = {
    {"qemu-nbd", "NBD", true}, {"qemu-storage-da", "NBD", true},
    {"nbdkit", "NBD", true},   {"nbd-server", "NBD", true},
    {"smbd", "SMB", true},     {"ksmbd.mountd", "SMB", false},
    {"vblade", "AoE", false},  {"drbd_r_", "DRBD", false}, /* the receiver of a resource */
};

static void add_service(char ***list, size_t *n, const char *service)
{
    if (!texts_contain_n(*list, *n, service))
        ARRAY_PUSH(*list, *n, xstrdup(service));
}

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

static const char *find_service(const char *process)
{
    _cleanup_(freep) char *path = xasprintf("%s/comm", process);
    _cleanup_(freep) char *name = probe_read_text(path);
    for (size_t i = 0; name != NULL && i < ARRAY_SIZE(servers); i++) {
        if (!starts_with(name, servers[i].prefix))
            continue;
        if (!servers[i].needs_port || listens_for_others(process, "tcp") ||
            listens_for_others(process, "tcp6"))
            return servers[i].service;
    }
    return NULL;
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

void served_disks_add(const char *root, char ***list, size_t *n)
{
    _cleanup_(freep) char *processes = xasprintf("%s/proc", root);
    FOR_EACH_DIR_ENTRY (entry, dir, processes) {
        if (!consists_of(entry->d_name, DIGITS, SIZE_MAX))
            continue;
        _cleanup_(freep) char *process = xasprintf("%s/%s", processes, entry->d_name);
        const char *service = find_service(process);
        if (service != NULL)
            add_service(list, n, service);
    }
    if (has_nvme_target(root))
        add_service(list, n, "NVMe-oF");
}
