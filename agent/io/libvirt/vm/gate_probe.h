/* gate_probe.h - proves that libvirt can run the start gate. Thread-safe; calls block.
 *
 * A security module can deny the hook's shell, env or the agent, and only a call by libvirt itself
 * shows that. The probe asks libvirt to start a transient VM, which the hook recognizes and refuses
 * (start_gate.h). Its disk does not exist, so it cannot start even without the hook. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_GATE_PROBE_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_GATE_PROBE_H

#include "agent/io/libvirt/libvirt.h"

/* Probes the installed gate, unless nothing has changed since a recent success. Returns
 * ERR_INCOMPATIBLE if libvirt cannot run the gate, and another error if that is not known yet.
 * Unless `protects_vms` is set, the gate is only for the next boot, and need not be loaded yet. */
int gate_probe_verify(struct libvirt *lv, bool protects_vms, struct err *err);

/* Returns ERR_INCOMPATIBLE for some hours after libvirt has failed to run a gate for boots. */
int gate_probe_check_not_denied(struct err *err);

/* Succeeds only if libvirt is known to run the installed gate now, and probes it if necessary.
 * Returns ERR_INCOMPATIBLE if libvirt cannot run the gate, or has not loaded it. */
int gate_probe_check_runs(struct libvirt *lv, struct err *err);

/* Discards the result, because the gate has been removed. */
void gate_probe_forget(const struct libvirt *lv);

/* Returns why the gate of protected VMs does not work, or NULL. The caller frees the text. */
char *gate_probe_describe_failure(void);

#endif
