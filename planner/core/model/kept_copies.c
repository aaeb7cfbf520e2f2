#include "planner/core/model/kept_copies.h"

#include "proto/base/texts.h"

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
    int64_t mib = 0;
    for (int i = 0; i < vm->n_files; i++)
        mib = sat_add(mib, kept_copies_file_mib(&vm->files[i], host));
    return mib;
}

int64_t kept_copies_forgone_mib(const struct model_vm *vm, const struct model_host *host)
{
    int64_t mib = 0;
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++) {
        int64_t best = 0;
        for (int i = 0; i < file->n_kept_copies && file->by_difference == TRI_YES; i++)
            best = MAX(best, usable_mib(file, &file->kept_copies[i]));
        mib = sat_add(mib, best - kept_copies_file_mib(file, host));
    }
    return mib;
}
