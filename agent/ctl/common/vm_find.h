/* vm_find.h - the VM that a word on the command line means: its name, or its UUID. */
#ifndef SKEIN_AGENT_CTL_COMMON_VM_FIND_H
#define SKEIN_AGENT_CTL_COMMON_VM_FIND_H

#include <jansson.h>

#include "agent/ctl/common/cli.h"

/* list: of /v1/vms; *ret is borrowed from it. */
int vm_find(const json_t *list, const char *word, const json_t **ret, struct err *err);
/* The same in a response of /v1/vms, which is incomplete while there is no leader. */
int vm_find_in(const json_t *response, const char *word, const json_t **ret, struct err *err);

#endif
