#include "planner/core/constraints/file_changes.h"

#include "planner/core/constraints/fit_network.h"
#include "planner/core/constraints/fit_storage.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

static bool has_name(const struct model_host *host, const char *prefix, const char *name)
{
    for (int i = 0; i < host->offers.n; i++) {
        const char *offer = host->offers.items[i];
        if (starts_with(offer, prefix) && list_has_word(offer + strlen(prefix), ' ', name))
            return true;
    }
    return false;
}

static bool has_offer(const struct model_host *host, const char *kind, const char *value)
{
    _cleanup_(freep) char *offer = xasprintf("%s:%s", kind, value);
    return texts_contain_n(host->offers.items, host->offers.n, offer);
}

static bool restores_owners(const struct model_host *host)
{
    return has_offer(host, OFFER_LACKS, "dynamic_ownership=0") &&
           has_offer(host, OFFER_LACKS, "remember_owner=0");
}

static bool is_change(const struct model_need *need, const char *what)
{
    return strcmp(need->kind, NEED_CHANGE) == 0 && strcmp(strchr(need->offer, ':') + 1, what) == 0;
}

/* A name that the source does not list comes from a directory service. The destination looks it up
 * when it creates the copy. */
static bool lacks_name(const struct model_need *need, const struct model_host *from,
                       const struct model_host *to)
{
    bool is_user = strcmp(need->kind, NEED_USER) == 0;
    if (!is_user && strcmp(need->kind, NEED_GROUP) != 0)
        return false;
    const char *prefix = is_user ? OFFER_USERS ":" : OFFER_GROUPS ":";
    const char *name = strchr(need->offer, ':') + 1;
    return has_name(from, prefix, name) && !has_name(to, prefix, name);
}

/* Returns the owner, group or ACL that a copy loses, or NULL. The caller frees the text. */
static char *describe_loss(const struct model_need *need, const struct model_host *from,
                           const struct model_host *to, bool copies_disks)
{
    const char *value = strchr(need->offer, ':') + 1;
    if (is_change(need, CHANGE_NVRAM_ACCESS))
        return xstrdup("the copy of the UEFI variables loses its ACL, and any owner or group other "
                       "than root and QEMU's");
    if (!copies_disks)
        return NULL;
    if (is_change(need, CHANGE_UNREADABLE_OWNER))
        return xasprintf("skein-hostd on %s lacks CAP_SYS_ADMIN, so it cannot read the owner that "
                         "libvirt remembers for disk %s",
                         from->name, need->of);
    if (is_change(need, CHANGE_REMEMBERED_OWNER) && !restores_owners(to))
        return xasprintf("after a shutdown, libvirt on %s does not give disk %s back to its owner "
                         "(dynamic_ownership, remember_owner)",
                         to->name, need->of);
    if (lacks_name(need, from, to))
        return xasprintf("%s has no local %s %s, so the copy of disk %s loses that owner or ACL "
                         "entry",
                         to->name, need->kind, value, need->of);
    if (strcmp(need->kind, NEED_ACL) == 0 && has_offer(to, OFFER_NO_ACL, value))
        return xasprintf("Skein cannot set ACLs in %s on %s, so the copy of disk %s has none",
                         value, to->name, need->of);
    if (strcmp(need->kind, NEED_STATIC_OWNER) == 0 && has_offer(to, OFFER_LACKS, value))
        return xasprintf("libvirt on %s changes the owner and group of disk %s (dynamic_ownership)",
                         to->name, need->of);
    return NULL;
}

enum fit_code file_changes_check(const struct fit_crossing *x, struct fit_refusal *ret)
{
    const struct model_vm *vm = x->vm;
    if (vm->accepts_attribute_loss || vm->carried || fit_network_source_is_absent(x->from))
        return FIT_OK;
    bool copies_disks = x->copy_storage && fit_has_local_disk(vm, x->from);
    for (int i = 0; i < vm->n_needs; i++) {
        _cleanup_(freep) char *loss = describe_loss(&vm->needs[i], x->from, x->to, copies_disks);
        if (loss != NULL)
            return fit_refuse(ret, FIT_FILE_ATTRIBUTES, "%s: %s", vm_label(vm), loss);
    }
    return FIT_OK;
}

char *file_changes_describe(const struct model_need *need, const struct model_host *from,
                            const struct model_host *to, enum migrate_storage copy)
{
    char *loss = describe_loss(need, from, to, copy != MIGRATE_STORAGE_NONE);
    if (loss != NULL || copy == MIGRATE_STORAGE_NONE)
        return loss;
    if (is_change(need, CHANGE_OVERLAY) && copy == MIGRATE_STORAGE_ALL)
        return xasprintf("disk %s is an overlay; its copy is one image that includes the data of "
                         "its backing files, which stay on the old host",
                         need->of);
    if (is_change(need, CHANGE_SYMBOLIC_LINK))
        return xasprintf("the path of disk %s is a symbolic link; the copy is a regular file at "
                         "that path, and the link and its target stay on the old host",
                         need->of);
    if (is_change(need, CHANGE_GROWN))
        return xasprintf("disk %s was enlarged while the VM was running, and its copy gets the old "
                         "size, which the guest still sees; to keep the new size, run virsh "
                         "blockresize first",
                         need->of);
    return NULL;
}
