/* identity_dir.h - the identity directory, as a command opens it to change the roster or the
 * revocation list: locked, and up to date with the cluster if an agent answers. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_IDENTITY_DIR_H
#define SKEIN_AGENT_CTL_CERTIFICATES_IDENTITY_DIR_H

#include "agent/ctl/certificates/roster_preview.h"
#include "tls/authority/authority_sync.h"

struct identity_dir {
    /* The caller sets these members. */
    const struct cli *cli;
    const char *path;
    const struct pki_keys *keys; /* NULL: the root CA keys are not needed */
    bool needs_cluster;          /* fail unless an agent of this cluster answers */
    enum authority_sync_mode mode;
    struct roster_preview preview; /* its `to` also receives progress; `cli` is set on opening */

    struct authority a;
    bool is_connected;  /* an agent of this cluster has answered */
    bool was_outdated;  /* a roster of unknown origin has been replaced with the cluster's */
    char *first_roster; /* owned; the text before this command's change */
    bool is_locked;
    int lock;
};

/* Locks and reads the directory, and updates it from the cluster. Every roster that d->a signs
 * from then on is previewed first. Call it again after identity_dir_unlock(). */
int identity_dir_open(struct identity_dir *d, struct err *err);
/* Updates `a`, which has this directory open, from the cluster. Pointers into its roster become
 * invalid. */
int identity_dir_update(struct identity_dir *d, struct authority *a, struct err *err);
/* Warns if the directory has a roster change that is waiting for signatures. */
void identity_dir_warn_of_waiting_roster(const struct authority *a);
/* Lets other commands change the directory. Call it before a long wait. */
void identity_dir_unlock(struct identity_dir *d);
void identity_dir_done(struct identity_dir *d);

#endif
