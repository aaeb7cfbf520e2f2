/* reporter_priv.h - what reporter.c (requests and claims) and reporter_vms.c (what to report about
 * each VM) share. */
#ifndef SKEIN_AGENT_CORE_INVENTORY_REPORTER_PRIV_H
#define SKEIN_AGENT_CORE_INVENTORY_REPORTER_PRIV_H

#include "agent/core/inventory/reporter.h"
#include "planner/core/model/model.h"
#include "proto/codec.h"

/* What is known about the end of a VM's last run on this host. */
enum run_end {
    END_UNKNOWN, /* it may have migrated */
    END_UNASKED, /* it ran when it was last active, so the hypervisor's reason will tell */
    END_HERE,    /* it was shut down or destroyed */
};

/* A VM that is on this host, or that has disappeared and still has a record. */
struct local_vm {
    char uuid[UUID_SIZE];
    Skein__VmPresence presence;
    Skein__VmFault fault;
    uint64_t observed;       /* the last observation that listed it */
    Skein__VmDetail *detail; /* owned: without measurements; NULL if the VM has disappeared */
    uint64_t fingerprint;    /* of the current definition and detail */
    struct disk_keys disks;
    enum tri is_unlocked; /* a shared disk has no lock, as of the last description */

    /* From the last HV_DEFINITION job. */
    uint64_t read_fingerprint; /* 0: never read */
    const char *read_obstacle;
    Skein__HostSigned *definition; /* owned; NULL: it could not be read */
    msec read_again_at;            /* mono; not before */

    bool was_seen_off; /* since this agent started */
    bool may_be_late;  /* it may have started with this host, and has not been reported as active */
    bool is_leaving;   /* by a migration, when it was last listed */
    bool was_deleted;  /* this agent has seen it disappear, and not by a migration */
    msec gone_at;      /* mono: when it disappeared */
    enum run_end end;
    uint64_t end_job; /* of HV_LOOK; 0: none */

    bool recorded_as_running;
    uint64_t down_since_ms; /* of the last interruption in the VM's record */
    uint64_t doubted_in;    /* the number of observations that had begun when that was revoked */

    msec ungated_since;   /* mono: since when it waits for the start gate; 0: it does not */
    msec offered_at;      /* mono: when its definition was last sent */
    uint64_t selected_by; /* the consent_number of the last consent that selected it; 0: none */
};

enum claim_state { CLAIM_WAITING, CLAIM_GRANTED, CLAIM_REFUSED };

struct claim {
    uint64_t handle;
    char uuid[UUID_SIZE];
    Skein__ClaimKind kind;
    uint64_t fingerprint;
    struct disk_keys disks; /* of a start */
    bool at_boot;
    enum claim_state state;
    struct err refusal;
    bool ended;
    uint64_t ended_in; /* the number of observations that had begun by then */
};

struct reporter {
    const struct view *view;
    char leader[HV_NAME_MAX];
    char *site; /* owned: of this host; NULL: none */

    struct local_vm *vms; /* sorted by UUID */
    size_t n_vms, cap_vms;
    uint64_t begun, observed; /* the numbers of the last observation that began, and that worked */
    uint64_t boot;            /* of this host, as of the last observation */
    bool compared;            /* an observation has been taken before */
    uint64_t job;             /* of HV_DEFINITION; 0: none */
    char job_uuid[UUID_SIZE];
    uint64_t job_fingerprint;
    ProtobufCBinaryData dictionary; /* owned: for the next definition; empty: none yet */

    Skein__InventorySynced *synced; /* owned, its records sorted by UUID; NULL: none yet */
    bool has_foreign;               /* it was asked for the records of other hosts' VMs too */
    bool outdated;                  /* it must be requested again before the next statement */
    uint64_t announced;             /* a newer revision that has been heard of; 0: none */
    msec synced_at;                 /* mono */
    struct ha_consent *consent;     /* owned; NULL: none, or not accepted */
    struct err consent_problem;
    uint64_t consent_number; /* counts the consents that the leader has sent */
    msec tags_due_by; /* mono: until then, tags may be older than the consent; 0: that has passed */
    uint64_t consent_trust;   /* the trust number that it was verified with */
    struct buf all_protected; /* as from ha_list_protected() ... */
    uint64_t all_revision;    /* ... as of this revision */
    char *gate_list;          /* owned: what is on disk; NULL: nothing */

    struct claim *claims;
    size_t n_claims, cap_claims;
    uint64_t last_handle;

    uint64_t request, request_claim; /* the token, and the claim that it carries; 0: none */
    bool request_is_statement;
    msec request_deadline;   /* mono */
    bool dirty;              /* something has changed since the last comparison */
    msec next_at, backoff;   /* mono: reports wait until then; how long after the next failure */
    msec claim_next_at;      /* mono: claims wait until then */
    uint64_t applied_digest; /* of the reports of the last statement that was applied */
    uint64_t request_digest; /* likewise, of the one that is under way */
    msec repeat_at;          /* mono: the same reports are not sent again before */
};

struct local_vm *reporter_vms_find(const struct reporter *r, const char *uuid); /* or NULL */
/* Takes the view's newest observation of this host. */
void reporter_vms_observe(struct reporter *r, const struct step *s);
/* Starts a job for the next definition that must be read, if there is one. */
void reporter_vms_read(struct reporter *r, struct step *s);
/* Adds the reports that are due to m, which owns them afterwards. */
void reporter_vms_report(struct reporter *r, const struct step *s, Skein__HostStatement *m);
void reporter_vms_free(struct reporter *r);
uint64_t reporter_digest(const ProtobufCMessage *message);
/* The result borrows from both arguments. */
Skein__WrittenDisks reporter_describe_disks(const struct reporter *r, const struct disk_keys *keys);

/* ---- reporter_ends.c ---- */

/* Call this once the VM's presence has been updated. */
void reporter_ends_observe(struct local_vm *vm, const Skein__VmDetail *observed);
/* Returns true while the VM's report must wait for the reason of its end. `record` may be NULL. */
bool reporter_ends_is_pending(const struct local_vm *vm, const Skein__VmRecord *record);
void reporter_ends_ask(struct reporter *r, struct step *s);
void reporter_ends_take(struct reporter *r, const struct hv_result *result);

#endif
