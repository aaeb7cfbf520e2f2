/* admin.h - what people have ordered of hosts, VMs and the whole: cordons, drains, maintenance,
 * freezes, holds. Part of the replicated state: deterministic, time comes from the entries. Every
 * record carries the signed command it stands for. A host without a record is up.
 *
 *   up -> cordoned -> draining -> maintenance      (each may follow each)
 *   cordoned -> up                                 uncordon
 *   draining, maintenance -> up                    restore: while VMs that left for the drain are
 *                                                  away, the record stays and they are brought home
 *
 * A move that these forbid gets no permit, is not confirmed, and is refused by both its agents. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ADMIN_H
#define SKEIN_AGENT_CORE_ORDERS_ADMIN_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/core/orders/command.h"
#include "agent/core/orders/fallbacks.h"
#include "agent/core/plan/plan.h"
#include "agent/core/plan/shared_limits.h"
#include "proto/skein.pb-c.h"

#define ADMIN_COMMAND_HOSTS 64 /* hosts that one command may name */
#define ADMIN_HOSTS_MAX (ROUTINE_CORDONS_MAX + RESERVED_CORDONS)
#define ADMIN_DEPARTURES_MAX 2000 /* of one host */
#define ADMIN_FREEZES_MAX 16
#define ADMIN_HOLDS_MAX 1000
#define ADMIN_FREEZE_MAX_S (30 * 86400)
#define ADMIN_HOLD_MAX_S (365 * 86400)
/* The release of a VM's holds is stored for at least this long, so that it outlasts the back-off
 * from any earlier failed migration. */
#define ADMIN_RELEASE_MIN_S 86400
#define ADMIN_ID_SIZE 13 /* of a freeze */
#define ADMIN_DRAIN_POLICY                                                                         \
    "maintenance_drain" /* what empties hosts; moves only while they drain                         \
                         */

/* What every move wants, and an admin may let a VM do without, for a time. */
#define ADMIN_WITHOUT(X)                                                                           \
    X(DISK_LOCK, "disk-lock") /* that excludes a second running copy */                            \
    X(TLS, "tls")             /* between the two QEMUs */

enum admin_without {

#define X(name, text) ADMIN_WITHOUT_##name,
    ADMIN_WITHOUT(X)
#undef X
        ADMIN_WITHOUT_COUNT
};

const char *admin_without_name(enum admin_without w);

const char *admin_verb_name(enum admin_verb v);

/* Letters, digits and what stands in host names; nothing that a log or path would mistake. */
bool admin_is_host_name(const char *name);

/* A verified command. */
struct admin_command {
    enum admin_verb verb;
    char person[128], key[HASH_HEX_SIZE], nonce[HASH_HEX_SIZE];
    unsigned roles;
    msec issued_at, expires_at;
    char reason[COMMAND_REASON_MAX];
    char hosts[ADMIN_COMMAND_HOSTS][256]; /* cordon ... restore; without doubles */
    size_t n_hosts;
    unsigned concurrency;          /* drain; 0: the fleet's limits */
    msec deadline;                 /* drain: wall; 0: none */
    struct fallbacks fallbacks;    /* drain */
    bool no_return;                /* restore: those who left stay where they are */
    msec until;                    /* freeze, hold: wall */
    bool keeps_ha;                 /* freeze: fencing and restarts continue */
    char id[HASH_HEX_SIZE];        /* unfreeze: a freeze's, or "" for every one */
    char vm[256], uuid[UUID_SIZE]; /* hold, release, except, include */
    msec metadata_until; /* release-all: expiry of the hold in the VM's metadata; 0: none */
    unsigned without;    /* except: a bit for each */
};

/* Reads what was verified: well formed, a role that may give it. */
int admin_read(const struct trust_command *c, struct admin_command *ret, struct err *err);

struct admin; /* opaque */

/* only: an agent that does not vote learns the orders of its own host alone, and judges by them
 * alone; NULL: it has all. Borrowed. */
struct admin *admin_new(const char *only);
void admin_set_only(struct admin *a, const char *only); /* it votes from now on, or no more */
void admin_free(struct admin *a);
DEFINE_CLEANUP(struct admin, admin_free)

/* 0, or refused with nothing changed. `at` and `with_reserves` are those of the log entry. */
int admin_apply(struct admin *a, const struct admin_command *c, const ProtobufCBinaryData *envelope,
                msec at, bool with_reserves, struct err *err);
/* Entries' times are what planners' clocks said: one of them may have been fast. What was agreed on
 * later is newer all the same: the hold is after that moment; and the newest hold's moment, or 0.
 */
void admin_hold_after(struct admin *a, const char *uuid, msec moment);
msec admin_newest_hold(const struct admin *a);
/* What has ended by then is forgotten. */
void admin_expire(struct admin *a, msec at);
/* Ends the exceptions, holds and freezes that are no longer valid. A shutdown stays. */
void admin_end_invalid(struct admin *a, vote_is_valid_fn *is_valid, void *arg);
/* A move of this plan has succeeded: who left for a drain is remembered, who came home is not. */
void admin_moved(struct admin *a, const struct plan *p, const struct plan_move *m);
/* A VM that other work moves off a draining host also returns, unless a user chose its new host. */
void admin_note_takeover(struct admin *a, const struct plan *p, const struct plan_move *m);
/* It is under way while its host is restored: it comes home, too, unless it stays after all. */
void admin_leaves(struct admin *a, const struct plan *p, const struct plan_move *m);
void admin_stayed(struct admin *a, const struct plan_move *m);
/* Records that the VM has left the source, so that admin_stayed() no longer cancels its return. */
void admin_confirm_departure(struct admin *a, const struct plan_move *m);

/* ---- drained for a while ---- */

#define ADMIN_SHUTDOWN "shutdown" /* a why; the others are ids of rolls */

/* Temporarily drains a host that is up or cordoned. admin_give_back() restores the previous state
 * unless a user has changed it, and does not migrate the VMs back. fallbacks may be NULL. */
void admin_take(struct admin *a, const char *host, const Skein__Vote *vote, const char *why,
                const struct fallbacks *fallbacks, msec at);
void admin_give_back(struct admin *a, const char *host, const char *why);
/* A rolling update has given the host up while its script may be running. The note lasts until the
 * host returns to service. */
void admin_note_unwatched_script(struct admin *a, const char *host);
/* The mark outlasts later orders, until the host returns to service or is updated again. */
void admin_mark_failed_update(struct admin *a, const char *host, bool has_failed);
bool admin_is_taken(const struct admin *a, const char *host, const char *why);
/* Nobody signs a shutdown: no VM leaves for it unless the host itself knows of it (verify.h). */
int admin_shutdown(struct admin *a, const Skein__HostShutdown *m, msec at, struct err *err);

/* ---- asked ---- */

size_t admin_hosts(const struct admin *a, Skein__HostAdmin *const **ret); /* sorted by name */
const Skein__HostAdmin *admin_host(const struct admin *a, const char *host);
Skein__HostState admin_host_state(const struct admin *a, const char *host); /* UP without record */
const char *admin_state_name(Skein__HostState s);                           /* "cordoned" */
bool admin_drains(const struct admin *a, const char *host); /* draining or in maintenance */
/* What a host's drain orders of this VM alone; NULL: nothing, the drain's fallback counts. */
const char *admin_fallback_of(const Skein__HostAdmin *r, const char *uuid);
size_t admin_freezes(const struct admin *a, Skein__Freeze *const **ret);
size_t admin_holds(const struct admin *a, Skein__Hold *const **ret); /* sorted by UUID */
/* Who ordered what this move does: to empty the host that it leaves, or to restore the one that it
 * comes home to; NULL: nobody that is known here. */
const Skein__Vote *admin_orderer(const struct admin *a, const struct plan_body *body,
                                 const struct plan_move *m);
/* That is in force at wall, or NULL. */
const Skein__Freeze *admin_freeze(const struct admin *a, msec wall);
const Skein__Hold *admin_hold(const struct admin *a, const char *uuid, msec wall);
/* Returns the VM's last "release-all", or NULL. A release ends every hold and cooldown that began
 * before its since_ms, and also the metadata hold that the release names. a may be NULL. */
const Skein__Hold *admin_find_last_hold_release(const struct admin *a, const char *uuid, msec wall);

/* The expiry times of the holds that a VM's host reports; 0 if absent or released. */
struct reported_holds {
    uint64_t metadata_ms; /* from the VM's metadata */
    uint64_t moved_ms;    /* the hold that follows a migration made outside Skein */
};

struct reported_holds admin_get_vm_hold_expiry_times(const struct admin *a,
                                                     const Skein__VmDetail *vm, msec wall);
size_t admin_exceptions(const struct admin *a, Skein__Hold *const **ret); /* sorted by UUID */
/* Has an admin excepted the VM from that, and does it last? */
bool admin_excepts(const struct admin *a, const char *uuid, enum admin_without what, msec wall);

/* May this move begin? A freeze stops all; a destination that takes nothing, what comes; a hold,
 * its VM: all but the classes that go over holds (safety, drain, user), and these too when the hold
 * is newer than the plan, whose approvers did not know of it. Moves of a drain that was taken back
 * end; one without TLS needs an admin's exception. made_at: of the plan; 0: not known. */
int admin_check_move(const struct admin *a, const struct plan_body *body, const struct plan_move *m,
                     msec made_at, msec wall, struct err *err);

/* ---- images ---- */

void admin_image(const struct admin *a, Skein__StateImage *image);
int admin_restore(struct admin *a, const Skein__StateImage *image, struct err *err);

/* For an agent that does not vote: records of that host, all freezes and holds. The caller frees
 * it. */
Skein__Bulletin *admin_bulletin(const struct admin *a, const char *host, uint64_t index);
/* The reader's side: replaces everything by what it says, where the commands verify as of the time
 * at which they were applied; others are left out. It only forbids, but for exceptions: one that
 * was taken back may be told by a lying planner until it would have ended. */
void admin_learn(struct admin *a, const Skein__Bulletin *bulletin, const struct trust *trust,
                 const char *cluster_uuid, msec wall);

#endif
