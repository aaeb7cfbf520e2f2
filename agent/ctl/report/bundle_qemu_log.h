/* bundle_qemu_log.h - a VM's QEMU log for a support bundle. */
#ifndef SKEIN_AGENT_CTL_REPORT_BUNDLE_QEMU_LOG_H
#define SKEIN_AGENT_CTL_REPORT_BUNDLE_QEMU_LOG_H

#include <stdio.h>

/* Copies the rest of `in`. Of QEMU's command lines, only the options that describe the virtual
 * hardware stay, because the others and the environment can have secrets. `in` may be positioned
 * anywhere, so the same applies to the text before the first line with a time. */
void bundle_copy_qemu_log(FILE *in, FILE *out);

#endif
