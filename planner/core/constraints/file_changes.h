/* file_changes.h - how the copies of a VM's files will differ from their originals. Pure.
 *
 * The source reports the needs below, which every host meets. A plan states what they predict. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FILE_CHANGES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FILE_CHANGES_H

#include "planner/core/model/migration.h"
#include "planner/core/model/model.h"

/* "user@vda:NAME" changes unless an offer "users:NAME NAME..." has the name. Likewise for groups.
 */
#define NEED_USER "user"
#define NEED_GROUP "group"
#define OFFER_USERS "users"
#define OFFER_GROUPS "groups"
/* "acl@vda:DIRECTORY" changes if the host offers "no-acl:DIRECTORY". */
#define NEED_ACL "acl"
#define OFFER_NO_ACL "no-acl"
/* "owner@vda:WORD" changes if the host offers "lacks:WORD". */
#define NEED_STATIC_OWNER "owner"
/* "change@vda:WHAT" changes on every host. */
#define NEED_CHANGE "change"
#define CHANGE_HIDDEN_OWNER "hidden-owner"
#define CHANGE_REMEMBERED_OWNER "remembered-owner" /* only where libvirt restores no owner */
#define CHANGE_SYMBOLIC_LINK "symbolic-link"
#define CHANGE_OVERLAY "overlay" /* only in a full copy of a running VM */
#define CHANGE_PREALLOCATION "preallocation"
#define CHANGE_RAW_PREALLOCATION "raw-preallocation" /* only with a QEMU that punches holes */
#define CHANGE_GROWN "grown" /* the file is larger than the disk that the guest sees */
#define CHANGE_NVRAM_ACCESS "nvram-access"

#define FILE_CHANGES_OF_POOL_MOVE                                                                  \
    "the new file is not preallocated, and gets the old file's owner, group, mode and ACL only "   \
    "if the pool lets root set them, unlike NFS with root_squash"

/* Returns what a migration to the host changes because of this need, or NULL. The text does not
 * name the VM, so that VMs can share it. The caller frees it. */
char *file_changes_describe(const struct model_need *need, const struct model_host *to,
                            enum migrate_storage copy);

#endif
