/* kept_prepare.h - the destination's side of preparing a copy. The source patches the kept copies
 * themselves, so no file appears under a disk's name, and an interruption leaves nothing to tidy.
 */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_PREPARE_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_KEPT_PREPARE_H

#include "agent/io/libvirt/libvirt.h"

/* Starts a receiver for each of the VM's local disks. Unlike a move, this takes no space from other
 * kept copies. */
int kept_prepare_receive(struct libvirt *lv, const struct hv_move *move, const Skein__VmDetail *vm,
                         struct err *err);

#endif
