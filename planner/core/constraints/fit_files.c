#include "planner/core/constraints/fit_files.h"

#include "planner/core/constraints/needs.h"
#include "planner/core/model/migration.h"
#include "planner/core/model/site_map.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* Returns true if the text has the form "KIND:PATH WORD" for this kind and path. */
static bool is_about(const char *text, const char *kind, const char *path)
{
    size_t n = strlen(kind);
    return strncmp(text, kind, n) == 0 && strncmp(text + n, path, strlen(path)) == 0 &&
           strrchr(text, ' ') == text + n + strlen(path);
}

/* Returns true if the host has the file. An "absent:" entry overrides the older file list. */
static bool has_file(const struct model_host *h, const char *path)
{
    bool is_listed = false;
    for (int i = 0; i < h->offers.n; i++) {
        const char *offer = h->offers.items[i];
        if (strncmp(offer, "absent:", 7) == 0 && strcmp(offer + 7, path) == 0)
            return false;
        is_listed = is_listed || is_about(offer, "file:", path);
    }
    return is_listed;
}

const struct model_storage *fit_files_find_pool(const struct model_file *file,
                                                const struct model_host *h)
{
    const struct site_map_host offers = {h->name, h->offers.items, (size_t)h->offers.n};
    /* Only a writable pool volume may get a different directory on the destination. */
    bool keeps_path = file->pool == NULL || file->read_only == TRI_YES;
    for (int i = 0; i < h->n_storage && file->directory != NULL; i++) {
        const struct model_storage *s = &h->storage[i];
        if (s->shared != TRI_NO || (file->pool != NULL && s->name != file->pool))
            continue;
        const char *directory = site_map_directory_of(&offers, s->name);
        if (directory != NULL && (!keeps_path || strcmp(directory, file->directory) == 0))
            return s;
    }
    return NULL;
}

/* ---- read-only files ---- */

bool fit_vm_has_read_only_file(const struct model_vm *vm)
{
    return FIND_BY_VALUE(vm->files, vm->n_files, read_only, TRI_YES) != NULL;
}

static bool accepts_file(const struct model_host *h, const struct model_file *file)
{
    return texts_contain_n(h->offers.items, h->offers.n, MIGRATION_ACCEPTS_FILES) &&
           fit_files_find_pool(file, h) != NULL;
}

static bool is_need_of(const struct model_need *need, const struct model_file *file)
{
    return file->read_only == TRI_YES && (is_about(need->offer, "file:", file->path) ||
                                          is_about(need->offer, "same:", file->path));
}

static bool is_met(const struct model_vm *vm, int need, const struct model_host *h)
{
    struct model_vm one = *vm;
    one.n_needs = need + 1;
    return needs_check(&one, h, &need, NULL) == FIT_OK;
}

bool fit_copy_would_send_file(const struct model_vm *vm, const struct model_file *file,
                              const struct model_host *h)
{
    if (file->read_only != TRI_YES)
        return true;
    if (!accepts_file(h, file))
        return false;
    for (int i = 0; i < vm->n_needs; i++)
        if (is_need_of(&vm->needs[i], file) && !is_met(vm, i, h))
            return true;
    return !has_file(h, file->path);
}

/* Returns true if the migration may send files: within a site, or if the VM has a local disk. */
static bool may_send(const struct model_vm *vm, const struct model_host *from,
                     const struct model_host *h)
{
    return from->site == h->site || fit_has_local_disk(vm, from);
}

bool fit_vm_needs_file_copy(const struct model_vm *vm, const struct model_host *from,
                            const struct model_host *h)
{
    for (int i = 0; i < vm->n_files && may_send(vm, from, h); i++)
        if (fit_copy_would_send_file(vm, &vm->files[i], h))
            return true;
    return fit_has_local_disk(vm, from);
}

bool fit_disk_copy_provides_required_file(const struct model_vm *vm, const struct model_need *need,
                                          const struct model_host *from, const struct model_host *h)
{
    for (int i = 0; i < vm->n_files; i++)
        if (is_need_of(need, &vm->files[i]))
            return may_send(vm, from, h) && accepts_file(h, &vm->files[i]);
    return false;
}

/* ---- refusals ---- */

/* Converts a refusal that an agent has reported as "CODE: MESSAGE; REMEDY" into *ret. */
static enum fit_code refuse_as_agent(const char *text, struct fit_refusal *ret)
{
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(text, ":"), text);
    enum fit_code code = fit_code_from_name(name);
    const char *message = text + strlen(name) + strspn(text + strlen(name), ": ");
    const char *remedy = strstr(message, "; ");
    if (code == FIT_COUNT || code == FIT_OK)
        code = FIT_BLOCKED;
    if (remedy == NULL)
        return fit_refuse(ret, code, "%s", message);
    fit_refuse(ret, code, "%.*s", (int)(remedy - message), message);
    return fit_relax(ret, code, NULL, QUANTITY_UNKNOWN, NULL, "%s", remedy + 2);
}

enum fit_code fit_files_refuse_pool(const struct model_storage *pool, const struct model_host *h,
                                    struct fit_refusal *ret)
{
    _cleanup_(freep) char *text =
        xasprintf("%s: pool %s on %s takes no disks: %s", fit_code_name(FIT_STORAGE), pool->name,
                  h->name, pool->fault);
    return refuse_as_agent(text, ret);
}

/* Checks that the host can receive the disk, in a storage pool or in a pre-created image. */
static enum fit_code check_disk(const struct model_vm *vm, const struct model_file *file,
                                const struct model_host *h, struct fit_refusal *ret)
{
    if (file->needs_holes == TRI_YES && migration_qemu_allocates_sparse_holes(h->qemu)) {
        fit_refuse(ret, FIT_DISK_LOSS, "QEMU %s on %s would allocate the holes of disk %s of %s",
                   h->qemu, h->name, file->disk, vm_label(vm));
        return fit_relax(ret, FIT_DISK_LOSS, NULL, QUANTITY_UNKNOWN, NULL,
                         "set discard='unmap' on the disk and restart the VM, or use skein migrate "
                         "--accept-loss thin-provisioning");
    }
    if (file->directory == NULL || fit_files_find_pool(file, h) != NULL ||
        (file->pool == NULL && has_file(h, file->path)))
        return FIT_OK;
    if (file->pool != NULL)
        fit_refuse(ret, FIT_STORAGE, "%s has no active local pool %s for disk %s of %s", h->name,
                   file->pool, file->disk, vm_label(vm));
    else
        fit_refuse(ret, FIT_STORAGE, "%s has no active local pool in %s for disk %s of %s", h->name,
                   file->directory, file->disk, vm_label(vm));
    return fit_relax(ret, FIT_STORAGE, NULL, QUANTITY_UNKNOWN, NULL,
                     "define and start that pool on %s (virsh pool-define-as)", h->name);
}

enum fit_code fit_check_file_copies(const struct model_vm *vm, const struct model_host *from,
                                    const struct model_host *h, struct fit_refusal *ret)
{
    enum fit_code code = FIT_OK;
    if (vm->n_files == 0 || from->site != h->site || !fit_vm_needs_file_copy(vm, from, h))
        return FIT_OK;
    for (int i = 0; i < vm->n_files; i++) {
        const struct model_storage *pool = fit_files_find_pool(&vm->files[i], h);
        if (pool != NULL && pool->fault != NULL && fit_copy_would_send_file(vm, &vm->files[i], h))
            return fit_files_refuse_pool(pool, h, ret);
    }
    for (int i = 0; i < vm->copy_refusals.n; i++) {
        const char *text = vm->copy_refusals.items[i];
        size_t n = strcspn(text, " ");
        if (text[n] == ' ' &&
            (text[0] == '*' || (strncmp(text, h->name, n) == 0 && h->name[n] == '\0')))
            return refuse_as_agent(text + n + 1, ret);
    }
    for (int i = 0; i < vm->n_files && code == FIT_OK; i++)
        if (vm->files[i].read_only != TRI_YES)
            code = check_disk(vm, &vm->files[i], h, ret);
    return code;
}

void fit_files_drop_user_waived_checks(struct model_vm *vm, inventory_set accepted)
{
    /* The request was already checked with its accepted losses, so drop the agents' refusals. */
    if (accepted != 0)
        vm->copy_refusals.n = 0;
    for (int i = 0; i < vm->n_files; i++) {
        struct model_file *f = &vm->files[i];
        if (inventory_has(accepted, ITEM_THIN_PROVISIONING))
            f->needs_holes = TRI_NO;
        if (inventory_has(accepted, ITEM_DESTINATION_FILES) && f->read_only != TRI_YES)
            f->directory = NULL;
    }
}
