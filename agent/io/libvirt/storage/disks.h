/* disks.h - the disks of VMs and the files that their copies create or leave behind.
 * The decisions are in agent/core/storage/disk_check.h; these functions supply facts and act. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_H

#include "agent/io/definition/xml_disk.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"

/* The migration parameter that keeps a disk copy sparse, and the first libvirt version with it. */
#define DISKS_DETECT_ZEROES "migrate_disks_detect_zeroes"
#define DISKS_DETECT_ZEROES_SINCE 10009000

/* ---- disks_describe.c ---- */

/* Parses the definition, resolves volumes, and follows backing files that only image headers name.
 */
int disks_read_chains(virConnectPtr conn, const char *mounts, const char *text,
                      struct disk_chains *ret, struct err *err);
/* Fills d->vm->disks with the facts that change only together with the definition. */
void disks_describe(virDomainPtr dom, const char *text, const struct host_pools *pools,
                    struct domain_xml *d);
/* Updates the sizes and checksums in vm->disks, and adds the needs and blockers that follow. */
void disks_refresh(const struct host_pools *pools, Skein__VmDetail *vm);
/* Returns true if the VM must be described again. libvirt has no event for an external snapshot or
 * a checkpoint, so *stamp tracks the files in which libvirt stores them, and the local images. */
bool disks_outdated(const char *name, const Skein__VmDetail *vm, uint64_t *stamp);

/* Returns ERR_UNAVAILABLE if a shared mount that the VM's disks use does not respond. */
int disks_verify_mounts(const Skein__VmDetail *vm, struct err *err);

/* ---- disks_copy.c ---- */

/* Source: checks the mounts, and that the copies lose nothing. */
int disks_precheck(struct subject *s, const struct hv_move *move, struct err *err);
/* Source: adds the same checks to the doctor's findings. */
void disks_examine(struct subject *s, struct hv_findings *f);
/* On the source: records the disks that the migration will leave behind. */
int disks_leaving(struct subject *s, const struct hv_move *move, struct err *err);
/* On the source: records one such file. `keep` and `copy` are described in file_records.h. */
int disks_record_original(const struct hv_move *move, const char *path, enum file_kind kind,
                          const char *keep, const char *copy, struct err *err);
/* On the source: adds the migration parameters with which QEMU keeps raw images sparse. */
int disks_add_sparse_params(const struct subject *s, const struct hv_move *move,
                            virTypedParameterPtr *params, int *n, int *max, struct err *err);
/* Source: the migration has failed. Drops those records if the VM is still here. */
void disks_stayed(virDomainPtr dom, const struct hv_move *move);
/* Source: the VM has left, and the originals that are still in progress are obsolete. */
int disks_left(virConnectPtr conn, const struct hv_move *move, struct err *err);
/* Call this before a new migration, whose outcome says nothing about the files of an earlier one.
 */
void disks_close_records(const char *uuid);

/* Destination: writes the files of a shut-off VM that are arriving or have just arrived to disk,
 * which libvirt does not do. This also shows that their source is still at work. */
int disks_sync_incoming_files(const char *uuid, struct err *err);
/* Destination: the VM has stayed on its source, so the files created for it are obsolete. */
int disks_discard(virConnectPtr conn, const char *uuid, struct err *err);

/* ---- disks_prepare.c ---- */

/* Call this after libvirt failed to create an image. Returns true if QEMU's benchmark of the LUKS
 * key derivation was too short for the kernel's CPU accounting, which a retry can cure. */
bool disks_retry_creation(unsigned *attempts);

/* Destination: checks the paths of the copied disks, and creates thin, and if necessary encrypted,
 * images there. libvirt would write into any existing file, or allocate a new one in full. */
int disks_prepare(virConnectPtr conn, const struct host_pools *pools,
                  const Skein__HostCapability *cap, const Skein__VmDetail *vm,
                  const struct hv_move *move, struct err *err);

/* ---- leftovers.c ---- */

#define LEFTOVERS_BACKING_REASON "other images may depend on it"

/* Serializes the creation and deletion of files. Returns ERR_UNAVAILABLE after a short wait. */
int leftovers_lock(struct err *err);
void leftovers_unlock(void);

/* Returns the active directory or LVM pool that directly contains `path`, or NULL. */
const struct host_pool *leftovers_pool_of(const struct host_pools *pools, const char *path);
/* Sets *ret to a description of the VM, image or process that uses path, or to NULL. The VM with
 * the UUID except, which may be NULL, does not count. The caller frees *ret. */
int leftovers_find_user(virConnectPtr conn, const struct host_pools *pools, const char *path,
                        const char *except, char **ret, struct err *err);
/* Like leftovers_find_user(), but considers only VMs as users of the file. */
int leftovers_find_vm_using_file(virConnectPtr conn, const struct host_pools *pools,
                                 const char *path, const char *except, char **ret, struct err *err);
/* Deletes the file without any check. A file that does not exist is not an error. */
int leftovers_delete_volume(virConnectPtr conn, const struct host_pool *pool, const char *path,
                            struct err *err);
/* Deletes the file of a record, or turns it into a kept copy, unless there is a reason to leave it
 * or something uses it. The record is not stored or removed. Requires the lock. */
int leftovers_delete_unused(virConnectPtr conn, const struct host_pools *pools,
                            struct file_record *record, struct err *err);
/* Deletes an obsolete file and its record if that is safe. Otherwise it stores the record, and
 * the error gives the reason. Requires the lock. */
int leftovers_remove(virConnectPtr conn, const struct host_pools *pools, struct file_record *record,
                     struct err *err);

/* Adds the pool directories to the host's capability, and announces support for read-only files. */
void leftovers_offer_directories(const struct host_pools *pools, Skein__HostCapability *cap);

/* What one observation keeps for the next. */
struct leftovers_cache {
    Skein__HostCapability *files; /* only the lists of files, and the findings about overlays */
    uint64_t generation;          /* of the records */
    msec scanned_at, retried_at;
};

bool leftovers_scan_is_due(const struct leftovers_cache *cache);
/* Updates the records, deletes obsolete files, and examines the files in the local pools. */
void leftovers_scan(const struct libvirt_call *call, const struct host_pools *pools,
                    const Skein__HostDetail *detail, struct leftovers_cache *cache);
/* Adds the leftovers and unused files of the last scan, and the hung mounts. */
void leftovers_report(const struct host_pools *pools, const struct leftovers_cache *cache,
                      Skein__HostCapability *cap);
void leftovers_cache_done(struct leftovers_cache *cache);

/* ---- leftovers_release.c ---- */

/* Deletes the released file move->left. Unless that is a kept copy, the VM must run with its own
 * copy on move->to, or on this host if move->to is empty. */
int leftovers_release(struct libvirt *lv, virConnectPtr conn, const struct hv_move *move,
                      struct err *err);

#endif
