/* file_changes.h - how the copies of a VM's files will differ from their originals. Pure.
 *
 * The source reports the needs below, which every host meets. A migration that would lose an owner,
 * a group or an ACL is refused unless its request accepts that. A plan states all differences. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FILE_CHANGES_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FILE_CHANGES_H

#include "planner/core/constraints/fit_sites.h"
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
#define CHANGE_UNREADABLE_OWNER "unreadable-owner"
#define CHANGE_REMEMBERED_OWNER "remembered-owner" /* only where libvirt restores no owner */
#define CHANGE_SYMBOLIC_LINK "symbolic-link"
#define CHANGE_OVERLAY "overlay" /* only in a full copy of a running VM */
#define CHANGE_GROWN "grown"     /* the file is larger than the disk that the guest sees */
#define CHANGE_NVRAM_ACCESS "nvram-access"

/* Refuses a migration whose copies would lose an owner, a group or an ACL. */
enum fit_code file_changes_check(const struct fit_crossing *x, struct fit_refusal *ret);

/* Returns what a migration to the host changes because of this need, or NULL. The text does not
 * name the VM, so that VMs can share it. The caller frees it. */
char *file_changes_describe(const struct model_need *need, const struct model_host *from,
                            const struct model_host *to, enum migrate_storage copy);

#endif
