/* cluster_command.h - parses the signed backup, restore, shutdown and start commands. Pure. */
#ifndef SKEIN_AGENT_CORE_ORDERS_CLUSTER_COMMAND_H
#define SKEIN_AGENT_CORE_ORDERS_CLUSTER_COMMAND_H

#include "agent/core/orders/command.h"

/* A shutdown must finish while its signature is valid, which is one hour by default. */
#define CLUSTER_TIMEOUT_MAX_S 2700

/* A parsed cluster command. The pointers are borrowed from the verified command. */
struct cluster_command {
    enum cluster_verb verb;
    char reason[COMMAND_REASON_MAX];

    /* A backup exceeds the size limit of a command, so a restore is sent in parts. */
    const char *part;
    size_t offset, size;      /* the part's offset in the file, and the size of the whole file */
    const json_t *hosts;      /* the names of the cluster's current hosts; may be NULL */
    bool replace, unverified; /* the options of skein cluster restore */

    msec timeout; /* shutdown: how long the guests get to shut down */
    bool power_off, force;
};

int cluster_command_parse(const struct trust_command *t, struct cluster_command *ret,
                          struct err *err);
/* Returns false if the command is a part of a restore and more parts will follow. */
bool cluster_command_is_last_restore_chunk(const struct cluster_command *c);

#endif
