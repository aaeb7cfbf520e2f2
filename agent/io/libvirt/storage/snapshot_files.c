#include "agent/io/libvirt/storage/snapshot_files.h"

#include <errno.h>
#include <sys/stat.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/file_data.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/libvirt/vm/state.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define TARGET "(snapshot)" /* stands for the disk's name in plans and messages */

static bool is_local(const struct host_pools *pools, const char *path)
{
    return path[0] == '/' && !state_is_shared(pools, path) && !host_shares_device(path);
}

/* A snapshot names a volume as "POOL/VOLUME". */
static char *resolve(virConnectPtr conn, const char *name)
{
    const char *slash = strchr(name, '/');
    if (slash == NULL || slash == name)
        return xstrdup(name);
    _cleanup_(freep) char *pool = xasprintf("%.*s", (int)(slash - name), name);
    return host_volume_path(conn, pool, slash + 1);
}

static bool is_current_disk(const Skein__VmDetail *vm, const char *path)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        if (text_is(vm->disks[i]->path, path))
            return true;
    return false;
}

static void mark_backing_files(Skein__VmDetail *vm, const char *path)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        for (size_t k = 0; k < vm->disks[i]->n_reads; k++)
            if (text_is(vm->disks[i]->reads[k]->path, path))
                CODEC_SET(vm->disks[i]->reads[k], of_snapshot, true);
}

static void add_file(Skein__VmDetail *vm, const char *path)
{
    struct stat st = {0};
    if (stat(path, &st) < 0 && errno == ENOENT) /* the snapshot is already incomplete */
        return;
    Skein__DiskImage *file = codec_new_message(&skein__disk_image__descriptor);
    file->target = xstrdup(TARGET);
    file->path = xml_clean(path);
    file->format = xstrdup("raw");
    CODEC_SET(file, allocated_mib, (file_data_bytes(path) + 0xfffff) >> 20);
    if (!S_ISREG(st.st_mode))
        file->unsupported = xstrdup("a snapshot that is not in a regular file");
    ARRAY_PUSH(vm->snapshot_files, vm->n_snapshot_files, file);
    mark_backing_files(vm, path);
}

/* The header is probed, and a guest can write any header to a raw disk. The files that it names
 * are therefore never copied, and can only cause a refusal. */
static void check_dependencies(const struct host_pools *pools, const Skein__VmDetail *vm,
                               Skein__DiskImage *file)
{
    struct image image;
    if (file->path == NULL || file->unsupported != NULL)
        return;
    if (!image_read(file->path, NULL, 0, &image))
        file->unsupported = xstrdup("a snapshot whose image the agent cannot read");
    else if (is_local(pools, image.data_file))
        file->unsupported = xstrdup("an external data file");
    else if (is_local(pools, image.backing) && !disk_uses_path(vm, image.backing))
        file->unsupported = xstrdup("a backing file that only a snapshot uses");
}

void snapshot_files_describe(virDomainPtr dom, const struct host_pools *pools, Skein__VmDetail *vm)
{
    _cleanup_(state_strings_done) struct state_strings names = {0};
    struct err ignored; /* state_describe() blocks a VM whose snapshots cannot be read */
    LIBVIRT_EACH (virDomainSnapshot, snapshot, virDomainListAllSnapshots, dom, 0) {
        _cleanup_(freep) char *text = virDomainSnapshotGetXMLDesc(snapshot, 0);
        if (text != NULL)
            state_snapshot_own_files(text, &names, &ignored);
    }
    for (size_t i = 0; i < names.n; i++) {
        _cleanup_(freep) char *path = resolve(virDomainGetConnect(dom), names.items[i]);
        if (path == NULL || !is_local(pools, path) || is_current_disk(vm, path))
            continue;
        if (FIND_POINTER_BY_TEXT(vm->snapshot_files, vm->n_snapshot_files, path, path) == NULL)
            add_file(vm, path);
    }
    for (size_t i = 0; i < vm->n_snapshot_files; i++)
        check_dependencies(pools, vm, vm->snapshot_files[i]);
}
