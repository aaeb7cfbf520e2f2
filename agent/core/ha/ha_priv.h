/* ha_priv.h - what table.c (storage and queries), image.c (saving and packing), statement.c
 * (reports and claims) and loss.c (losses and signed commands) share. */
#ifndef SKEIN_AGENT_CORE_HA_HA_PRIV_H
#define SKEIN_AGENT_CORE_HA_HA_PRIV_H

#include "agent/core/ha/dictionaries.h"
#include "agent/core/ha/ha.h"
#include "proto/codec.h"

/* Sets an optional scalar field. A zero is left out, which keeps the image small. */
#define HA_SET(message, field, value)                                                              \
    do {                                                                                           \
        (message)->field = (value);                                                                \
        (message)->has_##field = (message)->field != 0;                                            \
    } while (0)

#define HA_HOUR_MS ((msec)3600000)
#define HA_DISK_BUCKETS 509 /* a few hundred VMs each in the largest clusters */

struct vm_set {
    Skein__VmRecord **items; /* sorted by UUID */
    size_t n, cap;
};

/* The record comes first, so that a pointer to it is a pointer to the whole. */
struct ha_host {
    Skein__HostRecord record;
    struct vm_set vms; /* borrowed */
};

/* The VM records while nothing uses them. The sets of VMs and the dictionaries are then empty. */
struct packed_vms {
    ProtobufCBinaryData image; /* owned: a compressed InventoryImage; empty: nothing is packed */
    size_t n;
    char *protected_uuids; /* owned: one per line */
};

struct ha {
    struct vm_set vms;                    /* owned */
    struct vm_set down, faulty, governed; /* borrowed */
    struct vm_set *by_disk;     /* HA_DISK_BUCKETS sets of borrowed records; NULL: all are empty */
    Skein__DeletedVm **deleted; /* owned (deleted.h) */
    size_t n_deleted;
    Skein__HostRecord **hosts; /* each is a struct ha_host; owned, sorted by name */
    size_t n_hosts, cap_hosts;
    struct dictionaries dictionaries;
    struct packed_vms packed;
    bool was_used; /* a VM record was read or changed since the last ha_tidy() */
    size_t record_bytes, definition_bytes, unprotected_bytes; /* the last two with dictionaries */
    Skein__Vote *consent_vote;                                /* owned; NULL: disabled */
    Skein__Vote *disable_vote; /* owned; the last "ha-disable"; NULL: none */
    struct ha_consent consent;
    uint64_t consent_revision, protected_revision;
    uint64_t outage; /* log index of the last recovery from a quorum loss */
    size_t n_protected;
    bool was_protected; /* the record that is being edited */
};

struct ha_host *ha_find_host(const struct ha *ha, const char *name); /* or NULL */
struct ha_host *ha_add_host(struct ha *ha, const char *name);        /* or the existing one */

/* Precedes every use of the sets of VMs, and unpacks the records if necessary. Queries call it too:
 * the content of the inventory stays the same. */
void ha_use_vms(const struct ha *ha);
void ha_insert_vm(struct ha *ha, Skein__VmRecord *vm); /* takes the record; changes no revision */
void ha_insert_host(struct ha *ha, const Skein__HostRecord *record);
void ha_free_vms_and_compact(struct ha *ha); /* leaves the counters as they are */

/* A record is changed between ha_edit() and ha_commit() or ha_delete(), which maintain the indexes,
 * the byte counts and the hosts' revisions. ha_edit() creates a stopped VM on host if necessary. */
Skein__VmRecord *ha_edit(struct ha *ha, const char *uuid, const char *host, struct ha_time now);
void ha_commit(struct ha *ha, Skein__VmRecord *vm, struct ha_time now);
void ha_delete(struct ha *ha, Skein__VmRecord *vm, struct ha_time now);

/* Returns the VMs that have a disk with this key, and some others that have disks. */
const struct vm_set *ha_get_disk_bucket(const struct ha *ha, uint64_t key);

void ha_set_state(Skein__VmRecord *vm, Skein__RecordState state, msec at);
void ha_drop_holder(Skein__VmRecord *vm, const char *host);
void ha_add_former_host(Skein__VmRecord *vm, const char *host);
/* The VM's definition has moved to this host. */
void ha_move_definition(Skein__VmRecord *vm, const char *host);
/* The running, unprotected VM has migrated to this host, which has not reported it yet. That host
 * replaces the source as the holder, with an unknown boot. */
void ha_hand_over(const struct ha *ha, Skein__VmRecord *vm, const char *host, struct ha_time now);
/* Makes each holder report again whether it runs the VM. */
void ha_doubt_holders(Skein__VmRecord *vm);
/* The holder's copy has ended without a shutdown. */
void ha_interrupt(Skein__VmRecord *vm, const Skein__HostRecord *host, Skein__ProofKind proof,
                  msec at);
/* Counts a crash on a healthy host, and marks the VM as interrupted if it may be restarted. */
void ha_handle_vm_crash(struct ha *ha, Skein__VmRecord *vm, const char *host, struct ha_time now);

/* Returns a host that may have this restored VM and has not reported since the restore, or NULL. */
const char *ha_find_unreported_host(const struct ha *ha, const Skein__VmRecord *vm);

/* ---- failures.c ---- */

void ha_record_host_failure(Skein__HostRecord *host, struct ha_time now);
void ha_record_quorum_outage(struct ha *ha, struct ha_time now);
/* Returns ERR_DENIED if the VM itself may be causing the host failures that interrupted it. */
int ha_reject_vm_causing_host_failures(const struct ha *ha, const Skein__VmRecord *vm,
                                       struct err *err);
/* Counts a crash of the VM. Returns false if the VM must not be restarted again. */
bool ha_count_crash_and_check_limit(Skein__VmRecord *vm, struct ha_time now);
/* Lets a VM that has just been recorded as crashed start again on its host, within the limit. */
void ha_restart_unprotected_after_crash(Skein__VmRecord *vm, struct ha_time now);
/* Schedules a restart of a VM that has no holders, as if an operator had requested the restart. */
void ha_schedule_restart(Skein__VmRecord *vm, struct ha_time now);
/* The same for a record that is not under edit. `user` may be NULL. */
void ha_request_restart(struct ha *ha, const char *uuid, const char *user, struct ha_time now);

#endif
