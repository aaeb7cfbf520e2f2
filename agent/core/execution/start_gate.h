/* start_gate.h - decides whether libvirt may start a VM on this host. Pure.
 *
 * A protected VM may start, and any VM may migrate in, only after the voters have recorded this
 * host as a holder. An unprotected VM starts even if no voter is reachable. The gate also writes
 * the list of protected VMs to disk, for libvirt's hook to use while the agent is down. It removes
 * local copies of VMs that were restarted on other hosts (execution/obsolete.h).
 *
 * After a boot, the gate also holds back the VMs that have shared disks without locks, whether or
 * not high availability is enabled, because they may have been started elsewhere meanwhile. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_START_GATE_H
#define SKEIN_AGENT_CORE_EXECUTION_START_GATE_H

#include "agent/core/inventory/reporter.h"

/* Marks the tokens of the hook's questions among those of EVENT_API. A GET with such a token is an
 * ordinary call of the API. */
#define START_GATE_TOKEN (UINT64_C(1) << 59)

static inline bool start_gate_is_token(uint64_t token)
{
    return token >> 59 == 1;
}

struct start_gate; /* opaque */

/* All arguments are borrowed for the object's life. */
struct start_gate *start_gate_new(const struct view *view, const struct state *state,
                                  struct reporter *reporter);
void start_gate_free(struct start_gate *g);

/* call->path is the VM's UUID, and call->method is "start" or "incoming". call->query is "listed"
 * if the stored list has the VM, "boot" if the VM is guarded because the host has just booted, and
 * otherwise "managed" if another manager owns the VM.
 * call->body has the keys of the disks that a start will write to (disk_key_append()).
 * The answer (EFFECT_ANSWER) is {} or {"refusal": TEXT}.
 * The method "deferred" reports a start that was refused during the boot, and has no answer. */
void start_gate_ask(struct start_gate *g, struct step *s, uint64_t token,
                    const Skein__ApiCall *call, bool has_leader);
/* Call it at each tick, and after the reporter has received a reply. */
void start_gate_tick(struct start_gate *g, struct step *s);
void start_gate_hv(struct start_gate *g, struct step *s, const struct hv_result *result);
/* Returns why libvirt cannot run a gate that only guards boots, or NULL. */
const char *start_gate_get_boot_denial(const struct start_gate *g);
bool start_gate_is_stopping_vms(const struct start_gate *g); /* for a cluster shutdown */
bool start_gate_waits(const struct start_gate *g);           /* it needs frequent ticks */

#endif
