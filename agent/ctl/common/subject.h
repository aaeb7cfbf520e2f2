/* subject.h - an operand that names either a host or a VM. */
#ifndef SKEIN_AGENT_CTL_COMMON_SUBJECT_H
#define SKEIN_AGENT_CTL_COMMON_SUBJECT_H

#include "agent/ctl/common/cli.h"

struct subject_ref {
    bool is_host;
    const char *name; /* not escaped */
    const char *id;   /* a host's name, or a VM's UUID */
    json_t *doc;      /* owned: the host or VM as the API lists it */
};

/* word is a name or a UUID; the prefixes "host/" and "vm/" resolve a name that a host and a VM
 * share. After ERR_NOT_FOUND, ret->is_host and ret->id (the word without its prefix) are set. */
int subject_find(const struct cli *cli, const char *word, struct subject_ref *ret, struct err *err);
void subject_ref_done(struct subject_ref *s);

/* Fails unless the agent lists a host of this name. */
int subject_check_host_exists(const struct cli *cli, const char *name, struct err *err);

#endif
