/* swtpm.h - the abilities of this host's TPM emulator. */
#ifndef SKEIN_AGENT_IO_HOST_SWTPM_H
#define SKEIN_AGENT_IO_HOST_SWTPM_H

#include <stdbool.h>

/* Returns the path of the installed program, or NULL. */
const char *swtpm_find(void);

/* Returns the output of "swtpm socket --print-capabilities", or "" if the program fails. Runs the
 * program only once for each version of its file. Thread-safe. The caller frees the result. */
char *swtpm_read_capabilities(const char *program);

/* feature is a name from that output, such as "cmdarg-migration". Pure. */
bool swtpm_has_feature(const char *capabilities, const char *feature);

#endif
