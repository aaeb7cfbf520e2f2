/* settings.h - what the files of a host should say so that it can be a member, from what they say
 * now: own settings stay, but for those with which no VM could come, or anybody's could. Pure:
 * texts in, texts out; NULL is a file that is not there. What comes back is to be freed, and equal
 * to what came in where nothing is missing. */
#ifndef SKEIN_AGENT_SETUP_SETTINGS_H
#define SKEIN_AGENT_SETUP_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/setup/daemons.h"
#include "proto/base/err.h"

#define SETTINGS_MESH_PORT "7440"
#define SETTINGS_API_PORT "7443"
#define SETTINGS_ISSUER_PORT "7444"

struct settings_members {
    const char *const *names; /* whom libvirt is to let in: "O=dc1,OU=libvirt,CN=*" ... */
    size_t n_names;
    bool others;         /* it serves clients of another CA, which a new list would shut out */
    bool is_first_setup; /* it does not trust the cluster's CA yet */
};

/* libvirtd.conf or virtproxyd.conf. ERR_INVALID: libvirt itself refuses the file.
 * ERR_CONFLICT: trusting the cluster's CA would open libvirt to all of that CA's certificates. */
int settings_serve(const char *conf, const struct settings_members *members, char **ret,
                   struct err *err);
/* qemu.conf: a lock manager, and migrations that verify the other end. */
int settings_qemu(const char *conf, char **ret, struct err *err);
/* Returns true if this qemu.conf sets no lock manager, so settings_qemu() will enable virtlockd. */
bool settings_lacks_lock_manager(const char *conf);
/* /etc/default/libvirtd or /etc/sysconfig/libvirtd, of a libvirtd that opens its own sockets. */
char *settings_listen(const char *file);

/* /etc/hosts: a line for each of these whose name is not known there yet. */
struct settings_name {
    const char *name, *address;
};

char *settings_hosts(const char *file, const struct settings_name *names, size_t n);

/* Undoes the setup in one of these files that an admin has edited since. Reverts only the settings
 * that depend on the cluster's certificates, because the others may be the admin's by now.
 * `original` is the file before the setup. */
char *settings_revert(const char *edited, const char *original);

/* agent.conf of a host that has none. */
struct settings_agent {
    const char *cluster, *host, *address; /* address: of the host, without a port */
    const char *const *seeds, *const *voters;
    size_t n_seeds, n_voters;
    bool issues;        /* it is to issue certificates to hosts that join */
    bool witness;       /* it runs no VMs */
    const char *issuer; /* HOST:PORT, from which it renews its own; NULL: from nowhere */
    const char *qemu; /* where QEMU's certificates for migrations are; NULL: in the usual folder */
};

char *settings_agent(const struct settings_agent *a);

#endif
