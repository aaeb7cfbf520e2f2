#include "planner/core/constraints/file_changes.h"

#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* A host that lists no names, as before 0.7.0, maps none either. */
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

static char *describe_missing_name(const struct model_need *need, const char *name,
                                   const struct model_host *to)
{
    return xasprintf("%s has no local %s %s, so the copy of disk %s loses that owner or ACL entry, "
                     "unless a directory service provides the name",
                     to->name, need->kind, name, need->of);
}

char *file_changes_describe(const struct model_need *need, const struct model_host *to,
                            enum migrate_storage copy)
{
    const char *value = strchr(need->offer, ':') + 1;
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_NVRAM_ACCESS) == 0)
        return xstrdup("the copy of the UEFI variables loses its ACL, and any owner or group other "
                       "than root and QEMU's");
    if (copy == MIGRATE_STORAGE_NONE)
        return NULL;
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_OVERLAY) == 0 && copy == MIGRATE_STORAGE_ALL)
        return xasprintf("disk %s is an overlay; its copy is one image that includes the data of "
                         "its backing files, which stay on the old host",
                         need->of);
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_HIDDEN_OWNER) == 0)
        return xstrdup("after a shutdown, the copy of a running VM's disk belongs to root, because "
                       "Skein cannot read the owner that libvirt remembers; see \"Owners, modes "
                       "and ACLs\" in the manual (reference/vm-inventory)");
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_REMEMBERED_OWNER) == 0 && !restores_owners(to))
        return xasprintf("after a shutdown, libvirt on %s does not give disk %s back to its owner "
                         "(dynamic_ownership, remember_owner)",
                         to->name, need->of);
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_SYMBOLIC_LINK) == 0)
        return xasprintf("the path of disk %s is a symbolic link; the copy is a regular file at "
                         "that path, and the link and its target stay on the old host",
                         need->of);
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_GROWN) == 0)
        return xasprintf("disk %s was enlarged while the VM was running, and its copy gets the old "
                         "size, which the guest still sees; to keep the new size, run virsh "
                         "blockresize first",
                         need->of);
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_PREALLOCATION) == 0)
        return xasprintf("disk %s is preallocated, but its copy may be sparse", need->of);
    if (strcmp(need->offer, NEED_CHANGE ":" CHANGE_RAW_PREALLOCATION) == 0 &&
        !migration_qemu_allocates_sparse_holes(to->qemu))
        return xasprintf("disk %s is preallocated, but QEMU on %s may make the unwritten parts of "
                         "its copy sparse",
                         need->of, to->name);
    if (strcmp(need->kind, NEED_USER) == 0 && !has_name(to, OFFER_USERS ":", value))
        return describe_missing_name(need, value, to);
    if (strcmp(need->kind, NEED_GROUP) == 0 && !has_name(to, OFFER_GROUPS ":", value))
        return describe_missing_name(need, value, to);
    if (strcmp(need->kind, NEED_ACL) == 0 && has_offer(to, OFFER_NO_ACL, value))
        return xasprintf("Skein cannot set ACLs in %s on %s, so the copy of disk %s has none",
                         value, to->name, need->of);
    if (strcmp(need->kind, NEED_STATIC_OWNER) == 0 && has_offer(to, OFFER_LACKS, value))
        return xasprintf("libvirt on %s changes the owner and group of disk %s (dynamic_ownership)",
                         to->name, need->of);
    return NULL;
}
