/* late_copy.h - stops an outdated copy of a VM that has started with this host
 * (core/execution/late_copies.h).
 *
 * | The copy                                           | Result                                  |
 * |----------------------------------------------------|-----------------------------------------|
 * | was started or resumed by a user, or is transient  | ERR_CONFLICT, and it keeps running.     |
 * | has a job, or is paused                            | ERR_UNAVAILABLE                         |
 * | runs, within 15 minutes of the boot                | It is destroyed.                        |
 * | runs, later, so that users may need its data       | Its memory is saved.                    |
 * | cannot be saved                                    | It is paused, with ERR_UNAVAILABLE.     |
 *
 * A copy that has stopped loses its autostart flag, and no longer counts as the one that ran last.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_VM_LATE_COPY_H
#define SKEIN_AGENT_IO_LIBVIRT_VM_LATE_COPY_H

#include "agent/io/libvirt/libvirt.h"

struct late_copy_facts {
    msec boot_age;
    msec boot_age_at_start; /* of the VM's QEMU; INT64_MAX: not known */
    bool can_save;          /* the save directory is local, and has enough free space */
    msec libvirt_began;     /* the boot's age when libvirt first started; 0 if that is not known */
    bool had_autostart;     /* by then, so libvirt has started the VM, however long that took */
};

struct late_copy_facts late_copy_read_facts(virDomainPtr dom, const char *uuid);
int late_copy_stop(const struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                   struct late_copy_facts facts, struct err *err);

#endif
