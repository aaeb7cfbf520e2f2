/* privileges.c - implements the host callbacks of definition/xml_privileges.h. */
#include <errno.h>
#include <unistd.h>

#include "agent/io/definition/xml_privileges.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"

#define CHAIN_MAX 32

struct known_host {
    virConnectPtr conn;
    struct host_pools pools;
    char *capabilities;
};

/* Returns true if the file, after resolving symbolic links, is directly in a pool's directory. */
static bool is_pool_file(const struct known_host *host, const char *path)
{
    _cleanup_(freep) char *real = host_follow(&host->pools, path);
    const char *slash = strrchr(real, '/');
    for (size_t i = 0; slash != NULL && i < host->pools.n; i++) {
        const struct pool_xml *pool = &host->pools.items[i].xml;
        if (pool->path[0] != '/' || strncmp(pool->path, "/dev", strlen("/dev")) == 0)
            continue;
        _cleanup_(freep) char *directory = host_follow(&host->pools, pool->path);
        if (strlen(directory) == (size_t)(slash - real) &&
            strncmp(real, directory, strlen(directory)) == 0)
            return true;
    }
    return false;
}

static bool is_pool_device(const struct known_host *host, const char *path)
{
    _cleanup_volume_ virStorageVolPtr volume = virStorageVolLookupByPath(host->conn, path);
    virStorageVolInfo info;
    return volume != NULL && virStorageVolGetInfo(volume, &info) == 0 &&
           info.type == VIR_STORAGE_VOL_BLOCK;
}

/* A guest can write a qcow2 header to its raw disk that names any host file as the backing file.
 * libvirt would follow that header for a second VM, so the whole chain must be in the pools. */
static bool file_is_in_pool(void *arg, const char *path, const char *format)
{
    struct image image, overlay;
    for (int depth = 0; depth < CHAIN_MAX; depth++) {
        bool is_raw = format != NULL && strcmp(format, "raw") == 0;
        if (!is_pool_file(arg, path))
            return (is_raw || (format == NULL && depth == 0)) && is_pool_device(arg, path);
        if (is_raw)
            return true;
        image_read(path, format, 0, &image);
        if (!image.readable) /* a missing file is fine: libvirt creates NVRAM files */
            return access(path, F_OK) < 0 && errno == ENOENT;
        if (image.format[0] == '\0' || image.unsupported[0] != '\0')
            return false;
        if (image.backing[0] == '\0')
            return true;
        overlay = image;
        path = overlay.backing;
        format = overlay.backing_format[0] != '\0' ? overlay.backing_format : NULL;
    }
    return false;
}

static bool volume_is_in_pool(void *arg, const char *pool, const char *volume, const char *format)
{
    const struct known_host *host = arg;
    _cleanup_(freep) char *path = host_volume_path(host->conn, pool, volume);
    if (path != NULL && path[0] != '/') /* a network volume, such as an RBD image */
        return format == NULL || strcmp(format, "raw") == 0;
    return path != NULL && file_is_in_pool(arg, path, format);
}

static bool has_emulator(void *arg, const char *path)
{
    const struct known_host *host = arg;
    _cleanup_(freep) char *element = xasprintf("<emulator>%s</emulator>", path);
    return strchr(path, '<') == NULL && strstr(host->capabilities, element) != NULL;
}

int libvirt_reject_host_privileged_xml(virConnectPtr conn, const char *vm, const char *definition,
                                       struct err *err)
{
    _cleanup_(freep) char *capabilities = virConnectGetCapabilities(conn);
    struct known_host known = {.conn = conn, .capabilities = capabilities};
    const struct privileges_host host = {&known, file_is_in_pool, volume_is_in_pool, has_emulator};
    struct err found = {0};
    if (capabilities == NULL)
        return libvirt_error(err, "reading the host's capabilities");
    if (host_pools_read(conn, &known.pools, err) < 0)
        return -(int)err->code;
    int rc = xml_check_host_access(definition, &host, NULL, &found);
    host_pools_done(&known.pools);
    if (rc != -ERR_DENIED)
        return rc == 0 ? 0 : err_set(err, found.code, "%s", found.msg);
    return err_set(err, ERR_DENIED,
                   "the definition of VM %s has %s, so as many admins as the roster threshold must "
                   "approve it; repeat the command with --privileged",
                   vm, found.msg);
}
