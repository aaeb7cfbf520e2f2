#include "agent/core/storage/shared_files.h"

#include "proto/canon.h"

#define UNEXAMINED "*" /* the keys of files begin with a slash */

static void note_shared_path(json_t *paths, const char *path, bool shared,
                             const Skein__VmDetail *vm)
{
    const char *name = path != NULL ? strrchr(path, '/') : NULL;
    if (shared && name != NULL)
        json_object_set_new(paths, name, json_string(vm->name != NULL ? vm->name : "?"));
}

json_t *shared_file_names(const struct view *view)
{
    json_t *paths = json_object();
    FOR_EACH_VIEW_HOST (host, view)
        for (size_t v = 0; v < host->n_vms; v++) {
            const Skein__VmDetail *vm = host->vms[v];
            /* The source describes an incoming VM, and a host that is gone never finishes. */
            if (vm->pending && vm->state != SKEIN__VM_STATE__VM_INCOMING &&
                view_contact(host) != CONTACT_LOST)
                json_object_set_new(paths, UNEXAMINED,
                                    json_string(vm->name != NULL ? vm->name : "?"));
            for (size_t i = 0; i < vm->n_disks; i++) {
                const Skein__DiskImage *disk = vm->disks[i];
                note_shared_path(paths, disk->path, disk->shared, vm);
                for (size_t k = 0; k < disk->n_reads; k++)
                    note_shared_path(paths, disk->reads[k]->path, disk->reads[k]->shared, vm);
            }
        }
    return paths;
}

const char *shared_file_user(const json_t *names, const char *path)
{
    const char *name = strrchr(path, '/');
    return name != NULL ? json_string_value(json_object_get(names, name)) : NULL;
}

const char *shared_file_unexamined_vm(const json_t *names)
{
    return json_string_value(json_object_get(names, UNEXAMINED));
}

/* Each of the two lists has a size limit, so the file may be in only one of them. */
static bool is_kept_for_site(const Skein__HostCapability *host, const char *path)
{
    for (size_t i = 0; i < host->n_disk_files; i++)
        if (host->disk_files[i]->kept_for_site && text_is(host->disk_files[i]->path, path))
            return true;
    for (size_t i = 0; i < host->n_leftovers; i++)
        if (host->leftovers[i]->copy != NULL && text_is(host->leftovers[i]->path, path))
            return true;
    return false;
}

int shared_files_check_return(const struct view *view, const struct disk_move *move,
                              struct err *err)
{
    const struct view_host *to = view_find(view, move->to);
    if (!move->how->between_sites || move->vm == NULL || to == NULL || to->capability == NULL)
        return 0;
    for (size_t i = 0; i < move->vm->n_disks; i++) {
        const Skein__DiskImage *disk = move->vm->disks[i];
        if (disk->path == NULL || !disk_is_copied(disk, move->how))
            continue;
        _cleanup_(freep) char *path = site_map_path(move->map, disk->path);
        if (!is_kept_for_site(to->capability, path))
            continue;
        _cleanup_json_ json_t *names = shared_file_names(view);
        const char *user = shared_file_user(names, path);
        if (user != NULL)
            return err_set_cause(err, ERR_INCOMPATIBLE, "DISK_IN_USE",
                                 "DISK_IN_USE: cannot replace %s on %s, because VM %s uses a file "
                                 "of that name on shared storage; if that is another file, delete "
                                 "the kept disk, and otherwise give VM %s its own copy",
                                 path, move->to, user, user);
        if (shared_file_unexamined_vm(names) != NULL)
            return err_set_cause(err, ERR_UNAVAILABLE, "UNKNOWN_VM_STATE",
                                 "UNKNOWN_VM_STATE: cannot replace %s on %s until the disks of VM "
                                 "%s are known; try again shortly",
                                 path, move->to, shared_file_unexamined_vm(names));
    }
    return 0;
}
