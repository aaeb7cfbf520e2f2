/* reservations.h - capacity that the leader holds for VMs that are about to be created, started or
 * migrated. Pure. The leader owns the reservations, and the replicated state has a copy for the
 * next leader.
 *
 * A reservation ends when its time is up, or when its host reports the VM as running. A VM that was
 * requested without a name is recognised by its size. */
#ifndef SKEIN_AGENT_CORE_MODEL_RESERVATIONS_H
#define SKEIN_AGENT_CORE_MODEL_RESERVATIONS_H

#include <jansson.h>

#include "agent/core/fleet/view.h"

#define RESERVATIONS_MAX 2048
#define RESERVATION_ID_SIZE 9
/* A reservation outlasts its plan by this time, in which the host reports the running VM. */
#define RESERVATION_HOLD_MS 10000
#define RESERVATIONS_REQUEST_BYTES (256u << 10) /* of the JSON of all VMs of one request */

struct reservations; /* opaque */

struct reservations *reservations_new(void);
void reservations_free(struct reservations *r);

/* What the reservations of one request have in common. */
struct reservation_terms {
    uint32_t id; /* random */
    msec until;  /* mono */
    bool is_group;
};

/* Replaces an earlier reservation for the same VM. vm is in the snapshot's format. */
void reservations_add(struct reservations *r, const struct view *view, const char *host, json_t *vm,
                      struct reservation_terms terms);
/* Ends the reservations with this ID whose VMs are not in the list, unless a plan holds them. */
void reservations_keep_only(struct reservations *r, uint32_t id, const json_t *vms, msec now);
/* The host of the VM's current reservation, or NULL. ret may be NULL. */
const char *reservations_find(const struct reservations *r, const json_t *vm, msec now,
                              struct reservation_terms *ret);
void reservations_id_text(uint32_t id, char ret[RESERVATION_ID_SIZE]);

/* A plan that starts or migrates a VM holds the VM's reservation on the destination. Call
 * reservations_unhold() first, and then reservations_hold() for each plan that has not ended. With
 * the plan "", the reservation is only extended. */
void reservations_unhold(struct reservations *r);
void reservations_hold(struct reservations *r, const char *uuid, const char *host, const char *plan,
                       msec until);
/* Ends the remaining reservations of the plan. Call this before reservations_unhold(). */
void reservations_release_for_plan(struct reservations *r, const char *plan);
/* The ID of the plan that holds the VM's reservation, or NULL. */
const char *reservations_holder(const struct reservations *r, const json_t *vm);
/* Stores the migrations of open plans as {UUID: {"host", "plan", "vm"}}, and takes ownership of
 * by_uuid. Each migration is listed as a reservation unless its VM already has one. The caller uses
 * `version` (initially 0) to detect changes. */
void reservations_set_planned_moves(struct reservations *r, json_t *by_uuid, uint64_t version);
json_t *reservations_get_planned_move(const struct reservations *r,
                                      const char *uuid); /* borrowed, or NULL */
uint64_t reservations_get_planned_moves_version(const struct reservations *r);
size_t reservations_count(const struct reservations *r);

/* Drops the reservations that have ended. Call this only when a new snapshot is taken for
 * placements: an older snapshot does not contain the VMs that have started since. */
void reservations_prune(struct reservations *r, const struct view *view, msec now);
/* [{"host", "vm"}], including ended reservations that were not pruned; a new reference. */
json_t *reservations_list(const struct reservations *r);
/* The same without the ended reservations, for use with a snapshot that is taken now. */
json_t *reservations_current(struct reservations *r, const struct view *view, msec now);
/* How many of the host's reserved VMs have started since the last pruning. */
size_t reservations_started(struct reservations *r, const struct view *view, const char *host);

/* Adds the current reservations to a snapshot, so that plans do not use the reserved capacity.
 * Reservations for migrations are omitted, because each would block its own plan.
 * planning/planned.c adds the reservations for the migrations of other plans. */
void reservations_put(struct reservations *r, const struct view *view, msec now, json_t *snapshot);

/* The current reservations as GET /v1/reservations lists them; a new reference. */
json_t *reservations_describe(struct reservations *r, const struct view *view, struct moment now);
/* Ends the reservations that have this ID, or whose VM or group has this name or UUID. *ret lists
 * them. */
int reservations_release(struct reservations *r, const struct view *view, struct moment now,
                         const char *name, json_t **ret, struct err *err);

/* Keeps the host out of standby until the given time, because a refused placement needs the host. A
 * time of 0 cancels this. The entry is not replicated, because the client retries its request. */
void reservations_block_host_standby(struct reservations *r, const char *host, msec until);
bool reservations_host_standby_is_blocked(const struct reservations *r, const char *host, msec now);

/* ---- replication ---- */

/* In a new term, replaces the reservations with the stored ones. Within a term, regularly finds the
 * changes whose proposals have failed, so that they are proposed again. */
void reservations_load(struct reservations *r, uint64_t term, Skein__Reservation *const *stored,
                       size_t n, struct moment now);
/* The changes since the previous call, or NULL. The caller frees the message. */
Skein__Reservations *reservations_take_changes(struct reservations *r, const struct view *view,
                                               struct moment now);

#endif
