/* cluster_command.h - reads the signed commands that concern the whole cluster: backup, restore,
 * shutdown and start. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_CLUSTER_COMMAND_H
#define SKEIN_AGENT_CORE_ORDERS_CLUSTER_COMMAND_H

#include "agent/core/orders/command.h"

#define CLUSTER_BACKUP_BYTES_MAX (64 << 20)
/* Hosts act only while the signature is valid, which is one hour by default. */
#define CLUSTER_TIMEOUT_MAX_S 2700

/* The pointers are borrowed from the verified command. */
struct cluster_command {
    enum cluster_verb verb;
    char reason[COMMAND_REASON_MAX];

    /* A backup exceeds the size limit of a command, so a restore is sent in parts. */
    const char *part;
    size_t offset, size;      /* the part's offset in the file, and the size of the whole file */
    const json_t *hosts;      /* the names of the cluster's current hosts; may be NULL */
    bool replace, unverified; /* the options of skein cluster restore */

    msec timeout; /* of a shutdown */
    bool power_off, force;
};

int cluster_command_read(const struct trust_command *t, struct cluster_command *ret,
                         struct err *err);
/* False for all parts of a restore except the last one. */
bool cluster_command_is_final(const struct cluster_command *c);

#endif
