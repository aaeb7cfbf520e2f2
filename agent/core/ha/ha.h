/* ha.h - the replicated VM inventory, and the rules that keep a protected VM from running twice.
 * Part of the replicated state: deterministic, and time comes from the log entries.
 *
 * Every VM has a record, which its host updates with signed status reports ("statements"). The
 * record lists the VM's holders, which are the hosts on which the VM may be running.
 * - A protected VM starts on a host only after the voters have made that host a holder.
 * - A holder is removed only by its own statement or by a proof of loss, never by a timeout.
 * - A proof applies to one loss of a host. A new statement from that host ends the loss, and
 *   statements that were signed before the loss or the proof are refused.
 * - Only an interrupted VM is restarted automatically. A limited number of crashes count as
 *   interruptions. desired.h says when a stopped VM should run again.
 *
 * Returned records are borrowed until the next change, ha_tidy() or ha_pack_again(). */
#ifndef SKEIN_AGENT_CORE_HA_HA_H
#define SKEIN_AGENT_CORE_HA_HA_H

#include "agent/core/ha/command.h"
#include "agent/core/ha/signed.h"

/* These limits keep the Raft snapshot bounded. */
#define HA_HOSTS_MAX 10000
#define HA_VMS_MAX 200000
#define HA_RECORDS_BYTES (48u << 20)     /* without definitions; only very long names reach it */
#define HA_DEFINITIONS_BYTES (24u << 20) /* all signed definitions together */
#define HA_LARGE_DEFINITIONS_BYTES                                                                 \
    (192u << 20)                            /* the same with large tables (state/capacity.h)       \
                                             */
#define HA_UNPROTECTED_BYTES (8u << 20)     /* the part that unprotected VMs may use */
#define HA_DEFINITION_BYTES_MAX (64u << 10) /* one definition, compressed */
/* Every host's start gate lists all protected VMs as long as hosts times VMs stays below this. */
#define HA_SHARED_LIST_MAX 1000000
#define HA_STATEMENT_REPORTS_MAX 1000
#define HA_HOLDERS_MAX 4
#define HA_FORMER_HOSTS_MAX 8
#define HA_INTERRUPTIONS_MAX 5 /* within an hour; the VM then waits for an operator */

#define HA_RECORD(state) SKEIN__RECORD_STATE__RECORD_##state
#define HA_PRESENCE(presence) SKEIN__VM_PRESENCE__PRESENCE_##presence
#define HA_FAULT(fault) SKEIN__VM_FAULT__FAULT_##fault
#define HA_CLAIM(kind) SKEIN__CLAIM_KIND__CLAIM_##kind
#define HA_PROOF(kind) SKEIN__PROOF_KIND__PROOF_##kind

struct ha; /* opaque */
struct ha_rules;
struct library;
struct settings;

struct ha *ha_new(void);
void ha_free(struct ha *ha);
DEFINE_CLEANUP(struct ha, ha_free)

/* ---- queries ---- */

/* NULL: high availability is disabled. */
const struct ha_consent *ha_consent(const struct ha *ha);
const Skein__Vote *ha_consent_vote(const struct ha *ha); /* with the signed envelope */

const Skein__VmRecord *ha_vm(const struct ha *ha, const char *uuid);   /* or NULL */
size_t ha_vms(const struct ha *ha, Skein__VmRecord *const **ret);      /* sorted by UUID */
size_t ha_down_vms(const struct ha *ha, Skein__VmRecord *const **ret); /* interrupted or crashed */
/* Lists the VMs that have panicked or are paused by an I/O error, and returns their number. */
size_t ha_list_faulty_vms(const struct ha *ha, Skein__VmRecord *const **ret);
/* Lists the VMs whose desired state concerns a policy or a drain (desired_is_governed()). */
size_t ha_list_governed_vms(const struct ha *ha, Skein__VmRecord *const **ret);
/* The records that name this host as their host, a holder or a former host. */
size_t ha_vms_of(const struct ha *ha, const char *host, Skein__VmRecord *const **ret);
/* Appends the UUIDs of the protected VMs and the keys of their disks, one per line. */
void ha_list_protected(const struct ha *ha, struct buf *list);

const Skein__HostRecord *ha_host(const struct ha *ha, const char *host); /* or NULL */
size_t ha_hosts(const struct ha *ha, Skein__HostRecord *const **ret);    /* sorted by name */
/* Changes whenever something in ha_synced() changes, except for other hosts' records. */
uint64_t ha_revision(const struct ha *ha, const char *host);
bool ha_is_full(const struct ha *ha); /* no further VM is recorded */
size_t ha_definition_bytes(const struct ha *ha);
size_t ha_definition_bytes_max(bool has_large_tables);
/* These two do not unpack the records. */
size_t ha_count_vms(const struct ha *ha);
size_t ha_record_bytes(const struct ha *ha);
/* True once an entry has been applied that a voter older than 0.3.0 would ignore. */
bool ha_is_in_use(const struct ha *ha);

/* Both accept NULL. A proven loss stays open until the host returns. */
bool ha_is_lost(const Skein__HostRecord *host);
bool ha_is_proven_lost(const Skein__HostRecord *host);

const Skein__VmHolder *ha_holder(const Skein__VmRecord *vm, const char *host); /* or NULL */
bool ha_vm_is_down(const Skein__VmRecord *vm); /* interrupted or crashed */
bool ha_vm_runs_on_its_host(const Skein__VmRecord *vm);
Skein__VmFault ha_get_vm_fault(const Skein__VmRecord *vm); /* as reported by the VM's host */
/* True if the VM was interrupted on this host and belongs to another host now. */
bool ha_is_superseded(const Skein__VmRecord *vm, const char *host);
bool ha_record_is_complete(const Skein__VmRecord *vm); /* of a record from another agent */
const char *ha_proof_name(Skein__ProofKind kind);      /* "reboot", "operator", "fence" ... */
const char *ha_state_name(Skein__RecordState state);

/* 0 if the VM may be restarted now. ERR_UNAVAILABLE: a holder remains. ERR_DENIED: the VM waits for
 * an operator. ERR_CONFLICT: the VM is not interrupted or not protected. */
int ha_check_restart(const struct ha *ha, const Skein__VmRecord *vm, struct err *err);
/* Would a statement of this host with this claim be applied? ERR_CONFLICT names the other holder.
 */
int ha_check_claim(const struct ha *ha, const char *host, const Skein__VmClaim *claim,
                   struct err *err);
/* The reply to a host; free it with skein__inventory_synced__free_unpacked(). */
Skein__InventorySynced *ha_synced(const struct ha *ha, const char *host,
                                  const Skein__InventorySync *sync);

/* ---- changes: a function that fails changes nothing ---- */

struct ha_time {
    uint64_t index; /* of the log entry */
    msec at;
    const struct ha_rules *rules;    /* see failures.h; NULL: behave as version 0.3.0 did */
    bool has_large_tables;           /* see state/capacity.h */
    bool with_disks;                 /* see writers.h and deleted.h */
    bool records_lost_protection;    /* see protection.h */
    bool keeps_desired;              /* cluster version 0.8; see desired.h */
    bool awaits_cluster_start;       /* the cluster is shut down, or is starting */
    const struct library *library;   /* says which policies are on; may be NULL */
    const struct settings *settings; /* for the signed tags; may be NULL */
};

/* The caller has verified that host signed the statement. */
int ha_check_statement(const struct ha *ha, const char *host, const Skein__HostStatement *m,
                       struct err *err);
int ha_apply_statement(struct ha *ha, const char *host, const Skein__HostStatement *m,
                       struct ha_time now, struct err *err);
/* Returns false if the host is unknown or already lost, or if high availability is disabled. */
bool ha_open_loss(struct ha *ha, const char *host, struct ha_time now);
/* Removes the host from the holders of every VM. proof has loss, kind, by and message; the caller
 * has verified its origin. ERR_STALE: that loss is not open. ERR_EXISTS: it is already proven. */
int ha_prove_loss(struct ha *ha, const char *host, const Skein__LossProof *proof,
                  struct ha_time now, struct err *err);
/* The same for one VM, whose storage lease fences it. The caller has checked the loss. */
void ha_remove_holder(struct ha *ha, const char *uuid, const char *host, Skein__ProofKind proof,
                      struct ha_time now);
int ha_apply_command(struct ha *ha, const struct ha_command *c, const ProtobufCBinaryData *envelope,
                     struct ha_time now, struct err *err);

/* Compresses the VM records if none was used since the previous call. The next query unpacks them,
 * so callers see no difference. An idle voter that does not lead rarely needs the records. */
#define HA_TIDY_EVERY_MS 15000
void ha_tidy(struct ha *ha);
bool ha_is_packed(const struct ha *ha); /* also if there are no records */
/* After a change to packed records: packs them immediately if there are few. */
void ha_pack_again(struct ha *ha);

Skein__InventoryImage *ha_image(const struct ha *ha); /* NULL if there is nothing to store */
/* Into a new struct ha. image may be NULL. */
int ha_restore(struct ha *ha, const Skein__InventoryImage *image, struct err *err);

#endif
