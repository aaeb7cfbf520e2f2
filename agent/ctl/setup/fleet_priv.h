/* fleet_priv.h - between fleet.c, which asks hosts and tells them, and its parts. */
#ifndef SKEIN_AGENT_CTL_SETUP_FLEET_PRIV_H
#define SKEIN_AGENT_CTL_SETUP_FLEET_PRIV_H

#include <jansson.h>

#include "agent/ctl/common/ssh.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/setup/settings.h"
#include "proto/base/util.h"
#include "proto/json_read.h"
#include "tls/authority/authority.h"

#define FLEET_NOTES "fleet.json"

struct fleet_host {
    const struct inventory_host *to;
    json_t *facts; /* owned: host_facts() there */
    char *name;    /* owned: in the cluster */
    char *address; /* owned */
    bool member;   /* it has certificates of this cluster that last */
};

struct fleet {
    const struct fleet_options *options;
    struct fleet_host *hosts; /* owned */
    size_t n, given;          /* the first ones were named; the others are members already */
    bool is_new;              /* the cluster is: until people agree, its identity is a trial */
    struct authority authority;
    json_t
        *notes; /* owned: {"hosts": {NAME: IP}, "voters": [NAME], "issuer": NAME, "ssh": {...}} */
};

int fleet_read_notes(const char *directory, json_t **ret, struct err *err);
int fleet_write_notes(const json_t *notes, const char *directory, struct err *err);

/* ---- fleet_context.c ---- */

/* Creates the admin's context, or adds the hosts to the existing one. */
void fleet_write_context(const struct fleet *f);

/* Returns an admin whose key is in the identity directory, preferably that of --admin, or NULL. */
const char *fleet_find_admin_with_private_key(const struct fleet *f);

/* ---- fleet_orders.c ---- */

int fleet_offer_orders(const struct ssh *ssh, const struct fleet *f, struct err *err);

/* ---- fleet_ha.c ---- */

/* Returns 1 if it has enabled high availability. */
int fleet_offer_ha(const struct ssh *ssh, const struct fleet *f, struct err *err);

/* ---- fleet_storage.c ---- */

/* Runs a command on the first host, and returns its JSON output or NULL. */
json_t *fleet_query_first_host(const struct ssh *ssh, const struct fleet *f, const char *command);
/* Signs the command with an admin's key, and passes it to `receiver` on the first host. */
int fleet_submit_signed(const struct ssh *ssh, const struct fleet *f, const char *receiver,
                        json_t *command, struct err *err);
/* Prints the storage settings that the options ask for. */
void fleet_print_storage_settings(const struct fleet *f);
/* Applies the storage options. For a new cluster, also proposes the settings that its VMs need.
 * Adds the settings that it has applied to the object `applied`. */
int fleet_apply_storage_settings(const struct ssh *ssh, const struct fleet *f, json_t *applied,
                                 struct err *err);

/* ---- fleet_known.c ---- */

/* How ssh gets to its hosts, into the notes; and from there, to those that are not named. */
void fleet_remember(struct fleet *f);
void fleet_recall(const json_t *notes, struct inventory *hosts);
/* Hosts of which only the name is said are reached as the last time. */
void fleet_recall_ways(const json_t *notes, struct inventory *hosts);
/* Members that do not answer and were not named; and machines that stand there twice. */
void fleet_leave_out(struct fleet *f, struct ssh_task *tasks);
/* These are members no more. */
void fleet_forget(json_t *notes, const struct inventory *hosts);
void fleet_forget_host(json_t *notes, const char *name);
/* Records the issuer's addresses, which the hosts' issuer.from must no longer name. */
void fleet_retire_issuer(json_t *notes);

/* ---- fleet_packages.c ---- */

/* Reads the data that fleet_install() sends to the hosts: the apt source for o->repository, or an
 * archive of the packages in o->packages or, by default, of any in the working directory. */
int fleet_read_packages(const struct fleet_options *o, struct buf *ret, struct err *err);
/* Without an archive apt may know them. */
int fleet_install(const struct ssh *ssh, const struct fleet_options *o, const struct buf *archive,
                  struct ssh_task *tasks, size_t n, struct err *err);

/* ---- fleet_report.c ---- */

/* The last task that has failed is the error; those before it are printed. */
int fleet_failures(struct ssh_task *tasks, size_t n, struct err *err);
/* Says how many VMs of the hosts that are no members yet have to be started anew, once. */
void fleet_show_block_disks(const struct ssh *ssh, const struct fleet *f);
/* Waits until the hosts are one cluster; then the doctor's words, and its own. */
int fleet_report(const struct ssh *ssh, const struct fleet *f, struct ssh_task *tasks,
                 struct err *err);

/* ---- fleet_plan.c ---- */

/* Who is who, and whether they can be one cluster. */
int fleet_meet(struct fleet *f, struct err *err);
/* What hv's own setup is told (host.h); certificates: make those that it lacks, which writes to the
 * identity's folder; else their place is held by what is public. */
int fleet_order(const struct fleet *f, const struct fleet_host *h, bool certificates, json_t **ret,
                struct err *err);

#endif
