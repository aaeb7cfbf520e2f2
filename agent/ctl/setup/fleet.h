/* fleet.h - a whole fleet from a workstation: each host's certificates are made here, and its own
 * skein setup does the rest. The folder of the cluster's identity remembers the hosts (fleet.json),
 * so that a further one finds them. */
#ifndef SKEIN_AGENT_CTL_SETUP_FLEET_H
#define SKEIN_AGENT_CTL_SETUP_FLEET_H

#include "agent/ctl/setup/host.h"
#include "agent/setup/inventory.h"
#include "tls/authority/authority.h"

struct fleet_options {
    const char *directory;       /* of the identity; made when it is missing */
    const char *cluster, *admin; /* of a new one; cluster NULL: any, or "skein" */
    const char *passphrase_file; /* of a new admin's key; NULL: not encrypted */
    const char *packages;        /* a folder with *.deb or *.rpm; NULL: the hosts' repositories */
    const char *repository;      /* the URL of an apt repository, or NULL */
    const char *repository_key;  /* the file with that repository's public key */
    const char *network; /* the beginning of the hosts' addresses; NULL: where ssh arrives */
    const char *witness; /* the name of one of the hosts; may be NULL */
    /* The values for storage.local and storage.unlocked. If NULL, a new cluster's user is asked. */
    const char *storage_local, *storage_unlocked;
    bool approves_emergencies, declines_drains;
    bool enables_ha, declines_ha; /* with neither, a new cluster's user is asked */
    enum host_consent consent;
    const char *leaving;   /* an issuer that is being removed, and that another host replaces */
    const char *issuer;    /* the host that becomes the issuer, or NULL */
    const json_t *staying; /* with either: the list of GET /v1/hosts, which ssh must all reach */
};

/* hosts: those that the fleet has already are added. */
int fleet_setup(struct inventory *hosts, const struct fleet_options *o, struct err *err);
/* directory: of the identity, which forgets them. */
int fleet_undo(struct inventory *hosts, const char *directory, enum host_consent consent,
               bool is_forced, struct err *err);

/* Returns "ADDRESS:PORT", with an IPv6 address in brackets. The caller frees the text. */
char *fleet_with_port(const char *address, const char *port);

/* ---- for skein bmc ---- */

/* Gives the hosts the SSH settings with which skein setup reached them. directory may be "". */
void fleet_fill_ssh_settings(const char *directory, struct inventory *hosts);
/* Installs a fence agent's package and the package of a program that it needs, on this host. */
int fleet_install_fence_agent(const char *package, const char *dependency, struct err *err);

/* ---- for skein host remove ---- */

/* True if skein setup has recorded how ssh reaches this host. */
bool fleet_knows(const char *directory, const char *host);
/* Returns a new object whose keys are all such hosts. directory may be "". */
json_t *fleet_list_ssh_hosts(const char *directory);
/* Returns true if the other hosts' configuration names this host as their issuer. */
bool fleet_is_issuer(const char *directory, const char *host);
/* Removes the host from the list, so that skein setup leaves it alone. */
int fleet_drop(const char *directory, const char *host, struct err *err);
/* Undoes the host's setup and stops its agent. */
int fleet_stop(const char *directory, const char *host, struct err *err);
/* An issuer keeps the only copies of the certificates that it has issued or renewed. Copies those
 * of the host from each valid issuer into the identity directory, and fails if an issuer cannot be
 * asked. An issuer without SSH is skipped if the directory has `serial`, the host's present
 * certificate; pass NULL if the host is not trusted. */
int fleet_collect_renewals(const struct authority *a, const char *host, const char *serial,
                           struct err *err);

#endif
