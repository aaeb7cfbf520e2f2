/* reporter.h - this host's side of the VM inventory (ha/ha.h). Pure; runs on every agent.
 *
 * The reporter compares its host's VMs with their records, and sends the differences to the leader
 * in signed statements, one at a time. All claims of this host go through the reporter too, so that
 * a release can never overtake a start: a VM is released only by an observation that began after
 * its last claim had ended. */
#ifndef SKEIN_AGENT_CORE_INVENTORY_REPORTER_H
#define SKEIN_AGENT_CORE_INVENTORY_REPORTER_H

#include "agent/core/base/disk_key.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

struct reporter; /* opaque */

struct reporter *reporter_new(const struct view *view); /* borrowed */
void reporter_free(struct reporter *r);

/* ---- for the start gate, restarts and fencing ---- */

/* False until the leader has answered once since this agent started. */
bool reporter_is_synced(const struct reporter *r);
/* False if the records may be outdated, for example because a statement has not been answered. */
bool reporter_is_current(const struct reporter *r);
/* The consent, verified against this host's roster. NULL: disabled, or not synced yet. */
const struct ha_consent *reporter_consent(const struct reporter *r);
const Skein__Vote *reporter_get_ha_enable_command(const struct reporter *r); /* with signature */
/* Returns the command that disabled HA, unverified, or NULL if the leader has not sent one. */
const Skein__Vote *reporter_get_ha_disable_command(const struct reporter *r);
/* Why this host does not accept the consent that the voters have; NULL if it does. */
const char *reporter_consent_problem(const struct reporter *r);
/* Returns the cluster shutdown or start in progress, or NULL. Its signature is not verified. */
const Skein__ClusterPower *reporter_get_cluster_shutdown_or_start(const struct reporter *r);
/* The records, as of the leader's last reply, of the VMs that are defined on this host or that name
 * this host. They have no definitions. Borrowed until the next event. */
const Skein__VmRecord *reporter_record(const struct reporter *r, const char *uuid); /* or NULL */
size_t reporter_records(const struct reporter *r, Skein__VmRecord *const **ret);

/* The UUIDs and disk keys that the start gate must refuse while it cannot ask the voters, one per
 * line and possibly repeated; "" if there are none. NULL: not known yet, so keep the stored list.
 * To be freed. */
char *reporter_gate_list(const struct reporter *r, const char *host);
/* Returns a list for base/boot_list.h, or NULL if it is not known yet. To be freed. A VM is guarded
 * if no lock would stop a second writer, and checked if autostart would use its local disks. */
char *reporter_list_boot_guarded(const struct reporter *r);
/* The hook is installed and this list is on disk. Only a listed VM is reported as protected. */
void reporter_gate_stored(struct reporter *r, const char *list);

/* Visits the records of the VMs that seem to have started with this host although they run on
 * another one (execution/late_copies.h). *cursor begins at 0. Returns NULL at the end. */
const Skein__VmRecord *reporter_next_late_copy(const struct reporter *r, const char *host,
                                               size_t *cursor);
/* The copy has been checked, so the next observation of it is reported. */
void reporter_end_late_copy(struct reporter *r, const char *uuid);

/* Asks the voters to make this host a holder, and returns a handle. fingerprint is the record's,
 * for HA_CLAIM(RESTART). The claim is repeated until it is decided or ended. */
uint64_t reporter_claim(struct reporter *r, struct step *s, const char *uuid, Skein__ClaimKind kind,
                        uint64_t fingerprint);
/* Claims the start of a VM that will write to these disks. ERR_EXISTS: one has another writer. */
uint64_t reporter_claim_start(struct reporter *r, struct step *s, const char *uuid,
                              const struct disk_keys *disks);
/* Claims the start of a VM of this host that a boot has caused (ha/single_copy.h). */
uint64_t reporter_claim_boot_start(struct reporter *r, struct step *s, const char *uuid);
/* 1: granted. 0: not decided yet. Negative: refused, and err says why. */
int reporter_claim_result(const struct reporter *r, uint64_t handle, struct err *err);
/* Call this for every handle: when libvirt lists the VM as active (as it does while the hook runs),
 * or when the start was given up. Until then the host does not release the VM. */
void reporter_claim_end(struct reporter *r, uint64_t handle);

/* ---- for the node ---- */

void reporter_leader(struct reporter *r, const char *leader); /* "": none */
void reporter_revision(struct reporter *r, uint64_t revision);
void reporter_on_leader_update(struct reporter *r,
                               const Skein__Bulletin *bulletin); /* handles the leader's update */
void reporter_observation_begins(struct reporter *r);
void reporter_observed(struct reporter *r, struct step *s); /* the view has the result */
void reporter_reply(struct reporter *r, struct step *s, const char *from,
                    const Skein__Reply *reply);
void reporter_hv(struct reporter *r, struct step *s, const struct hv_result *result);
void reporter_tick(struct reporter *r, struct step *s);
msec reporter_deadline(const struct reporter *r); /* mono */

#endif
