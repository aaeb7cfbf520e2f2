/* passthrough.h - may a guest that has its host's own CPU keep running on another host? Pure.
 *
 * The destination's QEMU builds such a CPU again, from its own hardware, microcode, kernel and
 * version, and libvirt's manual warns of a hang or a crash unless these are identical.
 *
 * | The destination has                       | Result                                        |
 * |-------------------------------------------|-----------------------------------------------|
 * | another model, or lacks a feature         | Refused (processor.h)                         |
 * | another family, model number or stepping  | Refused                                       |
 * | older microcode, or an older QEMU         | Refused                                       |
 * | newer ones, and a feature list is unknown | Refused                                       |
 * | newer ones, and every feature             | Only for a VM that must leave (drawbacks.h)   |
 *
 * The features are those that QEMU can give to a guest, so they reflect the kernel too. Every
 * rolling update needs the last row. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_PASSTHROUGH_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_PASSTHROUGH_H

#include "planner/core/constraints/fit.h"

/* Returns true if the VM has its host's own CPU, and no tag exempts it from this check. */
bool passthrough_applies(const struct model_vm *vm);

/* These return the host's offer, which is interned, or NULL. */
const char *passthrough_find_microcode(const struct model_host *host);
const char *passthrough_find_signature(const struct model_host *host);

enum fit_code passthrough_check(const struct model *m, const struct model_vm *vm,
                                const struct model_host *from, const struct model_host *to,
                                struct fit_refusal *ret);

#endif
