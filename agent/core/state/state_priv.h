/* state_priv.h - what the parts of the replicated state share: state.c (lookups, applying),
 * state/plans.c (plans made and changed), state/votes.c (people's commands), state/actions.c
 * (permits and reports), state/power.c (hosts that sleep), state/voters.c (the next group of
 * voters), state/audit.c (heads of the audit logs), state/image.c. Not for others. */
#ifndef SKEIN_AGENT_CORE_STATE_STATE_PRIV_H
#define SKEIN_AGENT_CORE_STATE_STATE_PRIV_H

#include <stdio.h>

#include "agent/core/base/messages.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/state.h"
#include "agent/core/state/timeline.h"
#include "proto/codec.h"

struct state {
    const struct node_conf *conf;
    uint64_t index, term;
    enum cluster_version version;
    enum cluster_version announced_version; /* by a leader, while this agent does not vote */
    bool has_large_tables;                  /* see capacity.h */
    struct plan **plans;                    /* oldest first */
    size_t n_plans, cap_plans;
    Skein__RequestRecord **requests; /* oldest first */
    size_t n_requests, cap_requests;
    Skein__UsedCommand **used; /* oldest first */
    size_t n_used, cap_used;
    struct admin *admin;       /* owned */
    struct library *library;   /* owned */
    struct rulebook *rulebook; /* owned */
    struct settings *settings; /* owned */
    struct timeline *timeline; /* owned */
    struct tokens *tokens;     /* owned */
    struct ha *ha;             /* owned */
    Skein__AuditHead **heads;  /* sorted by host */
    size_t n_heads, cap_heads;
    Skein__Vote **orders; /* oldest first */
    size_t n_orders, cap_orders;
    json_t *signer_checks;    /* owned; a cache of state/automation.c, not replicated */
    struct trust *agreed;     /* owned; NULL: nothing is agreed on */
    Skein__HostPower **power; /* sorted by host */
    size_t n_power, cap_power;
    Skein__NightRecord *night; /* owned, or NULL */
    Skein__Told **told;        /* oldest first */
    size_t n_told, cap_told;
    Skein__Acknowledgement **acknowledgements; /* likewise */
    size_t n_acknowledgements;
    Skein__Alert **alerts; /* likewise */
    size_t n_alerts, cap_alerts;
    Skein__Reservation **reservations; /* likewise */
    size_t n_reservations, cap_reservations;
    Skein__StoppedVm **stopped_vms; /* sorted by UUID */
    size_t n_stopped_vms, cap_stopped_vms;
    bool records_stopped_vms; /* all voters do; see records_0_7.h */
    bool is_trial;            /* a copy for batch_try(), whose history is discarded */
    struct batch *accepted;   /* owned until state_take_batch(), or NULL */
    Skein__Roll *roll;        /* owned; NULL: there never was one */
    struct roll_terms roll_terms;
    struct Skein__FenceState *fence; /* owned; NULL: empty */
    Skein__ClusterRecord *cluster;   /* owned; NULL: empty */
    uint32_t speed_milli;            /* see state_timer(); 0 on real hosts */
    struct state_change last;
    struct voter_group next; /* number 0, or not the one after conf's: none is named */
};

static inline void set_text(char *to, size_t size, const char *from)
{
    snprintf(to, size, "%s", from != NULL ? from : "");
}

/* Describes the entry that is being applied in st->last. Either text may be NULL. */
static inline void note_applied(struct state *st, enum state_change_kind kind, const char *about,
                                const char *reason)
{
    st->last.kind = kind;
    set_text(st->last.about, sizeof st->last.about, about);
    set_text(st->last.reason, sizeof st->last.reason, reason);
}

/* ---- state.c ---- */

struct plan *state_find_plan(const struct state *st, const char *id); /* or NULL */
int state_need_plan(const struct state *st, const char *id, struct plan **ret, struct err *err);
Skein__RequestRecord *state_find_request(const struct state *st, const char *nonce);
/* The newest permit with this id, and where it stands. */
const Skein__Permit *state_find_permit(const struct state *st, const char *id,
                                       const struct plan **ret_plan,
                                       const struct plan_item **ret_item);

/* ---- state/plans.c ---- */

int state_apply_put(struct state *st, const Skein__PlanPut *put, struct err *err);
int state_apply_change(struct state *st, const Skein__PlanChange *change, struct err *err);
/* The transition must be allowed. */
void state_set(struct state *st, struct plan *p, Skein__PlanState to, const char *reason);

/* ---- state/votes.c ---- */

int state_apply_envelope(struct state *st, const Skein__EnvelopePut *put, struct err *err);
/* Its two halves: the first verifies the signature, and the second applies the command. */
int state_open_envelope(struct state *st, const Skein__EnvelopePut *put, struct trust_command *ret,
                        struct err *err);
int state_apply_opened(struct state *st, const struct trust_command *c,
                       const Skein__EnvelopePut *put, struct err *err);
int state_apply_token_use(struct state *st, const Skein__TokenUse *use, struct err *err);
int state_apply_close(struct state *st, const Skein__RequestClose *close, struct err *err);
/* state_gate without a verdict. */
int state_judge(const struct state *st, const struct plan *p, msec at, struct err *err);
void state_add_vote(struct plan *p, Skein__Vote *vote); /* takes vote */

Skein__Vote *state_vote_record(const struct gate_vote *v, const ProtobufCBinaryData *envelope,
                               msec at); /* new */

/* ---- state/orders.c ---- */

int state_apply_order(struct state *st, const struct gate_vote *v, const json_t *command,
                      const ProtobufCBinaryData *envelope, struct err *err);
int state_apply_order_remove(struct state *st, const struct gate_vote *v, struct err *err);
int state_apply_order_use(struct state *st, const Skein__OrderUse *use, struct err *err);
void state_forget_expired_orders(struct state *st, const char *policy);
void state_drop_order(struct state *st, const char *id); /* if there is such a one */
/* Removes the site drains that would undo a rollback of this plan. The ID may be NULL. */
void state_pause_site_drains(struct state *st, const char *rolled_back);

/* ---- state/roll.c ---- */

int state_apply_roll(struct state *st, const struct trust_command *t, const Skein__EnvelopePut *put,
                     struct err *err);
int state_apply_roll_step(struct state *st, const Skein__RollStep *step, struct err *err);
void state_roll_moved(struct state *st, const struct plan_move *m);
int state_roll_restore(struct state *st, const Skein__Roll *r, struct err *err);

/* ---- state/timeline.c ---- */

int state_apply_manual_move(struct state *st, const Skein__TimelineRecord *r, struct err *err);
int state_apply_deleted_copies(struct state *st, const Skein__DeletedCopies *deleted,
                               struct err *err);
void state_note_change(struct state *st); /* records st->last, if the timeline shows its kind */

/* ---- state/roots.c ---- */

int state_apply_roots(struct state *st, const Skein__Roots *roots, struct err *err);
/* Replaces the replicated root CAs, after verifying the new ones against any current ones. */
int state_verify_and_replace_root_cas(struct state *st, const Skein__Roots *roots, msec at,
                                      struct err *err);
void state_drop_roots(struct state *st);

/* ---- state/signatures.c ---- */

/* Ends the stored commands that the agreed roster and revocation list no longer authorize. */
void state_end_invalid_signatures(struct state *st);

/* ---- state/actions.c ---- */

int state_apply_permit(struct state *st, const Skein__Permit *t, struct err *err);
int state_apply_report(struct state *st, const Skein__ActionReport *r, struct err *err);

/* ---- state/fence.c ---- */

int state_apply_fence(struct state *st, const Skein__HostSigned *m, struct err *err);
int state_begin_fence_drill(struct state *st, const struct ha_command *c,
                            const ProtobufCBinaryData *envelope, struct err *err);
/* Keeps the device verifications. With keeps_limit, past power-offs still count for the hour. */
void state_clear_fence_operations(struct state *st, bool keeps_limit);
int state_fence_restore(struct state *st, const Skein__StateImage *m, struct err *err);

/* ---- state/power.c ---- */

/* What an action's report, just taken, says of a host's sleep; others change nothing. */
void state_power_reported(struct state *st, const struct plan_body *body, const struct plan_move *m,
                          const Skein__ActionReport *r);
/* Updates the host's failures after a new report of any action. */
void state_record_power_result(struct state *st, const struct plan_item *item);
int state_apply_night(struct state *st, const Skein__NightRecord *night, struct err *err);
int state_power_restore(struct state *st, const Skein__StateImage *m, struct err *err);

/* Returns NULL if the table is full. */
Skein__HostPower *state_find_or_add_host(struct state *st, const char *host);
const struct plan *state_find_last_standby_plan(const struct state *st, const char *host);
void state_set_standby_origin(Skein__HostPower *record, const struct plan_body *body);

/* ---- state/hosts.c ---- */

int state_apply_host_changes(struct state *st, const Skein__HostChanges *m, struct err *err);
/* Applies a transition that an action or a signed command causes, if the record has a status. */
void state_set_host_phase(struct state *st, const char *host, Skein__HostPhase phase);

/* ---- state/version.c ---- */

int state_apply_cluster_version(struct state *st, uint32_t version, struct err *err);
int state_restore_cluster_version(struct state *st, const Skein__StateImage *image,
                                  struct err *err);
void state_learn_cluster_version(struct state *st, uint32_t version);

/* ---- state/desired.c ---- */

void state_desired_permitted(struct state *st, const struct plan *p, const struct plan_item *item);
void state_desired_reported(struct state *st, const struct plan_item *item);
int state_apply_releases(struct state *st, const Skein__VmReleases *m, struct err *err);
/* A plan of the class "start" may concern only VMs whose stop has ended. */
int state_check_start_plan(const struct state *st, const struct plan_body *body, struct err *err);

/* ---- state/records_0_7.c ---- */

/* Returns true once all voters have had version 0.7.0. */
bool state_follows_0_7_rules(const struct state *st);

/* ---- state/told.c ---- */

int state_apply_told(struct state *st, const Skein__Told *told, struct err *err);

/* ---- state/alarms.c ---- */

int state_apply_alarm_command(struct state *st, const struct trust_command *t,
                              const Skein__EnvelopePut *put, struct err *err);
int state_apply_alarm_change(struct state *st, const Skein__AlarmChange *change, struct err *err);
int state_restore_acknowledgements(struct state *st, const Skein__StateImage *m, struct err *err);

/* ---- state/alerts.c ---- */

int state_apply_alerts(struct state *st, const Skein__AlertsPut *put, struct err *err);
int state_alerts_restore(struct state *st, const Skein__StateImage *m, struct err *err);

/* ---- state/reservations.c ---- */

int state_apply_reservations(struct state *st, const Skein__Reservations *m, struct err *err);

/* ---- state/inventory.c ---- */

struct ha_time state_ha_time(const struct state *st); /* of the entry that is being applied */
int state_apply_statement(struct state *st, const Skein__Entry *entry, struct err *err);
int state_apply_lost(struct state *st, const Skein__Entry *entry, struct err *err);
int state_apply_ha(struct state *st, const struct trust_command *t, const Skein__EnvelopePut *put,
                   struct err *err);

/* ---- state/cluster.c ---- */

Skein__ClusterRecord *state_ensure_cluster_record(struct state *st);
void state_set_state_loss_time(struct state *st, msec at);
int state_apply_cluster_command(struct state *st, const struct trust_command *t,
                                const Skein__EnvelopePut *put, struct err *err);
int state_apply_shutdown_or_start_progress(struct state *st, const Skein__ClusterStep *step,
                                           struct err *err);
int state_load_cluster_record(struct state *st, const Skein__ClusterRecord *record,
                              struct err *err);

/* ---- state/restore.c ---- */

struct cluster_command;
int state_apply_backup_restore_chunk(struct state *st, const struct cluster_command *c,
                                     msec issued_at, struct err *err);
void state_expire_backup_upload(struct state *st); /* drops an abandoned backup upload */
/* Clears the "state lost" condition after an admin has restored a backup or accepted the loss. */
void state_clear_state_loss(struct state *st, msec issued_at);
int state_reject_stale_command(const struct state *st, const struct trust_command *c,
                               struct err *err);
/* Returns false for the standing order of a rolling update or site drain; a restore drops those. */
bool state_standing_order_is_restorable(const Skein__Vote *vote, struct order *ret);

/* ---- state/voters.c ---- */

int state_apply_voters(struct state *st, const Skein__VoterGroup *m, struct err *err);

/* ---- state/audit.c ---- */

int state_apply_head(struct state *st, const Skein__AuditHead *head, struct err *err);

#endif
