/* start_gate.h - the files and the libvirt hook of the start gate. Calls block.
 *
 * libvirt runs the hook before it starts a VM. The hook asks the agent over a socket
 * (agent/io/daemon/host/agent_start_gate.h), and never calls libvirt. If the agent does not answer,
 * the hook refuses the VMs in the stored list and all incoming migrations, and lets other VMs
 * start.
 *
 * A second list has the VMs that are guarded after a boot. The hook defers their starts until the
 * agent has reached the voters, and asks the agent for some minutes more, because libvirt-guests
 * starts one VM after another.
 *
 * A third list has the VMs with local disks and autostart. During a boot, the hook gives the agent
 * some seconds to find out whether such a VM was restored elsewhere. Without an answer, it starts.
 *
 * A VM that has left with its disks has a record. A tool on this host may then miss the VM and
 * create it again, so the hook refuses another VM of that name while the cluster has the first. It
 * refuses the same UUID until the inventory shows that no other host has the VM. An old copy that
 * the hook has found during a boot gets the same record.
 *
 * While this host has an overlay from a move (agent/io/libvirt/storage/overlay.h), the hook refuses
 * a VM that would use its disk without it. That needs only the file records, and no agent. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_START_GATE_H
#define SKEIN_AGENT_IO_HYPERVISOR_START_GATE_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/core/base/disk_key.h"
#include "agent/setup/daemons.h"
#include "proto/base/err.h"

#define START_GATE_ARGUMENT "--start-gate-hook"

#define START_GATE_SOCKET "start-gate.sock" /* in the agent's own directory */
#define START_GATE_DIRECTORY "start-gate"   /* in the state directory */
/* Files in that directory. The first one exists only with high availability. */
#define START_GATE_PROTECTED "protected"
#define START_GATE_GUARDED "boot-guarded"
#define START_GATE_WERE_GUARDED "boot-ended" /* that list, as of the end of the last boot */
#define START_GATE_UNGUARDED "unguarded"     /* that list, while libvirt cannot run the hook */
#define START_GATE_CHECKED "boot-checked"
#define START_GATE_LIST_MAX (64u << 20)
/* Prefixes of files in that directory: overrides that are not in the audit log yet, and starts that
 * were refused during the boot. */
#define START_GATE_USED "used-"
#define START_GATE_DEFERRED "deferred-"
/* The prefix of a marker. The boot follows in which the hook has waited in vain for an answer. */
#define START_GATE_UNANSWERED "unanswered-"
/* The prefix of a record. The VM's name follows, and the file holds the VM's UUID. */
#define START_GATE_DEPARTED "departed-"
#define START_GATE_RETURNING " returning" /* follows the UUID; see start_gate_note_return() */
/* The hook refuses this VM, and creates the file START_GATE_PROBED if it can reach the agent
 * (agent/io/libvirt/vm/gate_probe.h). */
#define START_GATE_PROBE_NAME "skein-start-gate-probe"
#define START_GATE_PROBE_UUID "5ce1a000-6a7e-4000-8000-000000000001"
#define START_GATE_PROBED "probed"

/* The hook sends one line, "KIND LISTED UUID [DISK-KEY]...". The agent answers START_GATE_YES, or
 * the reason. */
#define START_GATE_YES "yes"
/* The line "gone - UUID NAME" asks whether the cluster no longer has this VM under that name. */
#define START_GATE_ASK_GONE "gone"
/* The line "free WHAT UUID" asks whether no other host is known to have this VM. WHAT is "defined",
 * or START_GATE_ONLY_RUNNING if a VM that is shut off there does not count. */
#define START_GATE_ASK_FREE "free"
#define START_GATE_ONLY_RUNNING "running"
/* With this WHAT, it asks whether the copy on this host is outdated, and START_GATE_UNKNOWN is a
 * third answer. */
#define START_GATE_AT_BOOT "boot"
#define START_GATE_UNKNOWN "unknown"

/* The hook's entry into the libvirt module. Adds the keys of the disks that the VM will write to.
 * Returns ERR_EXISTS if another VM on this host writes to one of them. */
typedef int start_gate_disk_check(const char *xml, struct disk_keys *keys, struct err *err);
/* Its other entry. Returns ERR_CONFLICT if the VM would start without the writes in an overlay. */
typedef int start_gate_overlay_check(const char *state_dir, const char *xml, struct err *err);

/* Stores the lists of an HV_GATE job, and ends the boot. Removes the hook if no list needs it. */
int start_gate_store(const char *state_dir, const char *protected, const char *boot_guarded,
                     struct err *err);
/* By a stored list, a departure or an overlay. The file records must be open. */
bool start_gate_is_needed(const char *state_dir);
/* Lets the hook recognize the next boot, even if no list is stored before it. */
int start_gate_expect_boot(const char *state_dir, struct err *err);
int start_gate_record_departure(const char *state_dir, const char *name, const char *uuid,
                                struct err *err);
/* A migration or Skein itself is bringing a departed VM back. That can leave a definition on the
 * other host, so from now on only a copy that runs there keeps the VM from starting here. */
void start_gate_note_return(const char *state_dir, const char *name, const char *uuid);
void start_gate_forget_departures(const char *state_dir);
bool start_gate_is_loaded(const char *state_dir); /* libvirt was reloaded for the installed hook */
/* Unless `at_once` is set, libvirt may use the hook only after its next start. */
int start_gate_install(const char *state_dir, bool at_once, struct err *err);
int start_gate_uninstall(struct err *err);

/* Returns {"overrides": [AUDIT FIELDS], "deferred": [UUID]}, and deletes the override files. */
json_t *start_gate_take_events(const char *state_dir);

/* Lets the VM with this name or UUID pass the gate once, within ten minutes. */
int start_gate_override(const char *state_dir, const char *vm, const char *user, struct err *err);

/* Call this first in main(). It does not return if libvirt started this process as the hook. */
void start_gate_main_if_asked(int argc, char **argv);

/* True until the agent has reached the voters and stored a list since the host booted. */
bool start_gate_is_booting(const char *state_dir);

/* STATE_DIR/start-gate/PREFIXNAME, to be freed. */
char *start_gate_path(const char *state_dir, const char *prefix, const char *name);

#endif
