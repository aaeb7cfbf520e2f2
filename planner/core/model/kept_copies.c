#include "planner/core/model/kept_copies.h"

#include "proto/base/texts.h"

const struct model_file *kept_copies_list_files(const struct model_vm *vm, struct model_file *whole,
                                                int *ret_n)
{
    *ret_n = vm->n_files;
    if (vm->n_files > 0 || vm->local_disk_mib <= 0)
        return vm->files;
    *whole = (struct model_file){.mib = vm->local_disk_mib,
                                 .by_difference = vm->by_difference,
                                 .kept_copies = vm->kept_copies,
                                 .n_kept_copies = vm->n_kept_copies};
    *ret_n = 1;
    return whole;
}

bool kept_copies_are_made(const struct model_vm *vm)
{
    struct model_file whole;
    int n;
    const struct model_file *files = kept_copies_list_files(vm, &whole, &n);
    for (int i = 0; i < n; i++)
        if (files[i].read_only != TRI_YES && files[i].by_difference != TRI_YES)
            return false;
    return true;
}

bool kept_copies_apply(const struct model_file *file, const struct migration_choice *how)
{
    if (file->by_difference != TRI_YES || how->mode == MIGRATE_STORAGE)
        return false;
    if (migration_is_verbatim_copy(how))
        return true;
    return migration_find_difference_obstacle(how) == NULL;
}

static int64_t usable_mib(const struct model_file *file, const struct model_kept_copy *copy)
{
    return MIN(MAX(copy->unchanged_mib, (int64_t)0), file->mib);
}

int64_t kept_copies_file_mib(const struct model_file *file, const struct model_host *host)
{
    for (int i = 0; i < file->n_kept_copies && file->by_difference == TRI_YES; i++)
        if (text_is(file->kept_copies[i].host, host->name))
            return usable_mib(file, &file->kept_copies[i]);
    return 0;
}

int64_t kept_copies_vm_mib(const struct model_vm *vm, const struct model_host *host)
{
    struct model_file whole;
    int n;
    const struct model_file *files = kept_copies_list_files(vm, &whole, &n);
    int64_t mib = 0;
    for (int i = 0; i < n; i++)
        mib = sat_add(mib, kept_copies_file_mib(&files[i], host));
    return mib;
}

int64_t kept_copies_best_mib(const struct model_vm *vm)
{
    struct model_file whole;
    int n;
    const struct model_file *files = kept_copies_list_files(vm, &whole, &n);
    int64_t mib = 0;
    for (int i = 0; i < n; i++) {
        int64_t best = 0;
        for (int k = 0; k < files[i].n_kept_copies && files[i].by_difference == TRI_YES; k++)
            best = MAX(best, usable_mib(&files[i], &files[i].kept_copies[k]));
        mib = sat_add(mib, best);
    }
    return mib;
}

int64_t kept_copies_forgone_mib(const struct model_vm *vm, const struct model_host *host)
{
    int64_t best = kept_copies_best_mib(vm);
    return best > 0 ? best - kept_copies_vm_mib(vm, host) : 0;
}
